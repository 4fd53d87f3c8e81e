//! Valid inputs for the parsers of the `tls` crate.

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};

fn certificate() -> rcgen::Certificate {
    let names = ["*.example.test", "10.0.0.1"].map(String::from);
    let mut params = CertificateParams::new(names).expect("valid names");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
    params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate")
}

/// A DER element of less than 64 KiB.
pub(crate) fn element(identifier: u8, fields: &[&[u8]]) -> Vec<u8> {
    let content = fields.concat();
    let [high, low] = u16::try_from(content.len()).expect("a short element").to_be_bytes();
    let header: &[u8] = match (high, low) {
        (0, ..128) => &[identifier, low],
        (0, _) => &[identifier, 0x81, low],
        _ => &[identifier, 0x82, high, low],
    };
    [header, &content].concat()
}

pub(crate) fn sequence(fields: &[&[u8]]) -> Vec<u8> {
    element(0x30, fields)
}

fn encrypted_key() -> Vec<u8> {
    let algorithm = sequence(&[b"\x06\x0a\x2b\x06\x01\x04\x01\x2a\x02\x11\x01\x01\x05\x00"]);
    sequence(&[&algorithm, &element(4, &[&[7; 60]])])
}

pub(crate) fn certificates() -> Vec<Vec<u8>> {
    let name = sequence(&[&element(0x31, &[&sequence(&[b"\x06\x03\x55\x04\x03\x1e\x02\0a"])])]);
    vec![certificate().der().to_vec(), name]
}

pub(crate) fn pem_files() -> Vec<Vec<u8>> {
    vec![certificate().pem().into_bytes()]
}

pub(crate) fn jks_files() -> Vec<Vec<u8>> {
    let sized = |bytes: &[u8]| [&(bytes.len() as u64).to_be_bytes()[4..], bytes].concat();
    let (head, alias_and_time) =
        (b"\xfe\xed\xfe\xed\0\0\0\x02\0\0\0\x02", b"\0\x01a\0\0\0\0\0\0\0\0");
    let certificate = [b"\0\x05X.509".to_vec(), sized(b"certificate")].concat();
    let key =
        [&b"\0\0\0\x01"[..], alias_and_time, &sized(&encrypted_key()), b"\0\0\0\x01"].concat();
    vec![[&head[..], &key, &certificate, b"\0\0\0\x02", alias_and_time, &certificate].concat()]
}

pub(crate) fn ocsp_responses() -> Vec<Vec<u8>> {
    let (time, hash) = (element(0x18, &[b"20260101000000Z"]), element(4, &[&[1; 20]]));
    let algorithm = sequence(&[b"\x06\x05\x2b\x0e\x03\x02\x1a\x05\x00"]);
    let id = sequence(&[&algorithm, &hash, &hash, b"\x02\x01\x07"]);
    let extension = sequence(&[b"\x06\x02\x2a\x03", b"\x01\x01\0", &hash]);
    let extensions = element(0xa1, &[&sequence(&[&extension])]);
    let answer = sequence(&[&id, b"\x80\0", &time, &element(0xa0, &[&time]), &extensions]);

    let data = sequence(&[&element(0xa2, &[&hash]), &time, &sequence(&[&answer]), &extensions]);
    let responders = element(0xa0, &[&sequence(&[certificate().der()])]);
    let basic = element(4, &[&sequence(&[&data, &algorithm, b"\x03\x02\0\x01", &responders])]);
    let body = sequence(&[b"\x06\x09\x2b\x06\x01\x05\x05\x07\x30\x01\x01", &basic]);
    vec![sequence(&[b"\x0a\x01\0", &element(0xa0, &[&body])])]
}
