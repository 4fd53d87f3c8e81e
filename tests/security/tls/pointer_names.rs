//! Host name checks of members whose address has several PTR names, as that of a pod has.

use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::{fs, thread};

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::network::Network;
use harness::ours;
use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, Packet, PacketFlag, QTYPE, ResourceRecord, TYPE};

use crate::security::tls::quorum::{respawn, settings};
use crate::security::tls::support::{Pki, wait_for_log};

/// The PTR names of 127.0.0.1, in their order. The second one does not resolve back.
const NAMES: [&str; 3] = ["service.test", "forged.test", "member.test"];

fn answer(query: &[u8]) -> Result<Vec<u8>> {
    let mut reply = Packet::parse(query)?.into_reply();
    reply.set_flags(PacketFlag::RECURSION_AVAILABLE);

    for question in reply.questions.clone() {
        let last_byte = if question.qname.to_string() == "forged.test" { 9 } else { 1 };
        let records = match question.qtype {
            QTYPE::TYPE(TYPE::PTR) => {
                NAMES.map(|it| RData::PTR(PTR(Name::new_unchecked(it)))).into()
            }
            QTYPE::TYPE(TYPE::A) => vec![RData::A(Ipv4Addr::new(127, 0, 0, last_byte).into())],
            _ => Vec::new(),
        };
        let record = |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, 0, data);
        reply.answers.extend(records.into_iter().map(record));
    }
    Ok(reply.build_bytes_vec_compressed()?)
}

/// Starts the name server of this network namespace. Returns a wrapper for programs that use it.
fn start_name_server(folder: &Path) -> Result<Vec<String>> {
    ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success());
    let socket = UdpSocket::bind("127.0.0.1:53")?;
    thread::spawn(move || -> Result<()> {
        let mut query = [0; 512];
        loop {
            let (length, client) = socket.recv_from(&mut query)?;
            socket.send_to(&answer(&query[..length])?, client)?;
        }
    });

    fs::write(folder.join("resolv.conf"), "nameserver 127.0.0.1\n")?;
    fs::write(folder.join("hosts"), "")?;
    let script = format!(
        "for name in resolv.conf hosts; do mount --bind {}/$name /etc/$name; done; exec \"$@\"",
        folder.display()
    );
    Ok(["unshare", "--mount", "sh", "-ec", &script, "sh"].map(String::from).into())
}

#[test]
fn any_name_counts_that_resolves_back() -> Result<()> {
    Network::run_isolated(0, |_| {
        let pki = Pki::new()?;
        pki.issue("member", "ca", "subjectAltName=DNS:member.test")?;
        pki.issue("forged", "ca", "subjectAltName=DNS:forged.test")?;
        let wrapper = start_name_server(pki.folder())?;

        // Without FIPS mode, the side that connects also looks its peer's address up.
        let of_member = |folder: &Path| harness::Settings {
            wrapper: wrapper.clone(),
            ..settings(&pki, folder, "sslQuorum=true fips-mode=false")
        };
        let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
        ensure!(!ensemble.logs().contains("refused: it is for"), "{}", ensemble.logs());

        let store = format!("ssl.quorum.keyStore.location={}", pki.path("forged.pem").display());
        respawn(&mut ensemble[3], &store)?;
        wait_for_log(&ensemble[1], "not for 127.0.0.1 or service.test")?;
        ensemble.wait_for_write(1)?;
        ensure!(ensemble.mode(3).is_none(), "the member with the forged name has joined");
        Ok(())
    })
}
