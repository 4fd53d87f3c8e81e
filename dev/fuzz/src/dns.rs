//! The fuzz target for DNS replies, which the TLS name check and the search for KDCs parse.

use std::hint::black_box;

use simple_dns::rdata::{PTR, RData, SRV};
use simple_dns::{CLASS, Name, Packet, ResourceRecord};

/// Parses the input as a reply, and formats the names that `platform::dns` takes from one.
pub(crate) fn reply(bytes: &[u8]) {
    let Ok(packet) = Packet::parse(bytes) else { return };

    for answer in &packet.answers {
        let name = match &answer.rdata {
            RData::PTR(pointer) => &pointer.0,
            RData::SRV(service) => &service.target,
            _ => continue,
        };
        black_box(name.to_string());
    }
}

pub(crate) fn replies() -> Vec<Vec<u8>> {
    let host = Name::new_unchecked("kdc.example.org");
    let service = SRV { priority: 0, weight: 1, port: 88, target: host.clone() };
    let records = [
        ("_kerberos._udp.example.org", RData::SRV(service)),
        ("1.2.0.192.in-addr.arpa", RData::PTR(PTR(host))),
    ];

    let encode = |(name, data)| {
        // The second copy of a record has compressed names.
        let record = ResourceRecord::new(Name::new_unchecked(name), CLASS::IN, 60, data);
        let mut packet = Packet::new_reply(1);
        packet.answers.extend([record.clone(), record]);
        packet.build_bytes_vec_compressed().expect("a valid reply")
    };
    records.map(encode).into()
}
