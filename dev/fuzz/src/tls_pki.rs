//! Targets for PKCS12 stores, encrypted keys, CRLs and certification paths.
//!
//! The keys are fixed and Ed25519 signs deterministically, so a saved corpus stays valid. The saved
//! corpora of `pkcs12` and `encrypted-pem` start from OpenSSL's files with the empty password.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer,
    CrlDistributionPoint, CrlIssuingDistributionPoint, CustomExtension, DnType, IsCa, KeyIdMethod,
    KeyPair, RevocationReason, RevokedCertParams, date_time_ymd,
};

use crate::tls_input::{element, sequence};

type Authority = CertifiedIssuer<'static, KeyPair>;

static ROOT: LazyLock<Authority> =
    LazyLock::new(|| Authority::self_signed(params("root", &[]), key(1)).expect("a root"));

/// A leaf, followed by an issuer with each kind of constraint.
static CHAIN: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let policy = b"\x06\x02\x2a\x03";
    let policies = (32, sequence(&[&sequence(&[policy])]));
    let bases: [(u8, &[u8]); 5] = [
        (0x81, b"a.test"),
        (0x82, b"a.test"),
        (0x86, b".a.test"),
        (0x87, &[0; 8]),
        (0xa4, b"\x30\0"),
    ];
    let permitted = bases.map(|(tag, base)| sequence(&[&element(tag, &[base])])).concat();
    let excluded = element(0xa1, &[&sequence(&[b"\x82\x06b.test"])]);
    let limits = [
        (30, sequence(&[&element(0xa0, &[&permitted]), &excluded])),
        policies.clone(),
        (33, sequence(&[&sequence(&[policy, policy])])),
        (36, sequence(&[b"\x80\x01\0"])),
    ];
    let middle = Authority::signed_by(params("middle", &limits), key(2), &ROOT).expect("a CA");
    let names = sequence(&[b"\x81\x08x@a.test\x86\x0ds://x.a.test/\x87\x04\x0a\0\0\x01"]);
    let leaf = params("*.a.test", &[(17, names), policies]).signed_by(&key(3), &middle);
    [leaf.expect("a leaf").der().to_vec(), middle.der().to_vec()].concat()
});

fn key_der(seed: u8) -> Vec<u8> {
    sequence(&[b"\x02\x01\0\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20", &[seed; 32]])
}

fn key(seed: u8) -> KeyPair {
    KeyPair::try_from(key_der(seed)).expect("an Ed25519 key")
}

/// Each extension is given by its number below 2.5.29, and its value.
fn params(name: &str, extensions: &[(u64, Vec<u8>)]) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    for (number, value) in extensions {
        let extension = CustomExtension::from_oid_content(&[2, 5, 29, *number], value.clone());
        params.custom_extensions.push(extension);
    }
    params
}

pub(crate) fn path(bytes: &[u8]) {
    if let Some(signed) = tls::fuzz::path(bytes, ROOT.der()) {
        assert!(CHAIN.windows(signed.len()).any(|it| it == signed), "a forged leaf is accepted");
    }
}

pub(crate) fn paths() -> Vec<Vec<u8>> {
    assert!(tls::fuzz::path(&CHAIN, ROOT.der()).is_some(), "the example is refused");
    vec![CHAIN.clone(), [&CHAIN[..], ROOT.der()].concat()]
}

pub(crate) fn crl(bytes: &[u8]) {
    tls::fuzz::crl(bytes, ROOT.der());
}

pub(crate) fn crls() -> Vec<Vec<u8>> {
    let revoke = |serial: u64| RevokedCertParams {
        serial_number: serial.into(),
        revocation_time: date_time_ymd(2020, 1, 1),
        reason_code: Some(RevocationReason::Superseded),
        invalidity_date: None,
    };
    let distribution_point = CrlDistributionPoint { uris: vec!["file:/crl".into()] };
    let params = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(2999, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: Some(CrlIssuingDistributionPoint {
            distribution_point,
            scope: None,
        }),
        revoked_certs: vec![revoke(1), revoke(255)],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    let list = params.signed_by(&ROOT).expect("a CRL");
    let examples = vec![list.der().to_vec(), list.pem().expect("a CRL").into_bytes()];
    assert!(examples.iter().all(|it| tls::fuzz::crl(it, ROOT.der())), "an example is refused");
    examples
}

pub(crate) fn pkcs12(bytes: &[u8]) {
    tls::fuzz::pkcs12(bytes);
}

/// A store with indefinite lengths and without a MAC, so that mutations reach its content.
pub(crate) fn pkcs12_files() -> Vec<Vec<u8>> {
    let open = |identifier, content: &[u8]| [&[identifier, 0x80], content, &[0, 0]].concat();
    let typed = |arcs: &[u8], value: &[u8]| {
        let oid = element(6, &[b"\x2a\x86\x48\x86\xf7\x0d\x01", arcs]);
        open(0x30, &[oid, open(0xa0, value)].concat())
    };
    let data = |list: &[u8]| typed(&[7, 1], &open(0x24, &element(4, &[&open(0x30, list)])));
    let certificate = typed(&[9, 22, 1], &element(4, &[ROOT.der()]));
    let bags = [typed(&[12, 10, 1, 1], &key_der(1)), typed(&[12, 10, 1, 3], &certificate)];
    let store = open(0x30, &[vec![2, 1, 3], data(&data(&bags.concat()))].concat());
    assert!(tls::fuzz::pkcs12(&store), "the example is refused");
    vec![store]
}

/// The input is tried as a file, and as the content of a key's block.
pub(crate) fn encrypted_pem(bytes: &[u8]) {
    let (label, content) = ("ENCRYPTED PRIVATE KEY-----", BASE64_STANDARD.encode(bytes));
    let file = format!("-----BEGIN {label}\n{content}\n-----END {label}\n{}", ROOT.pem());
    tls::fuzz::encrypted_pem(file.as_bytes());
    tls::fuzz::encrypted_pem(bytes);
}

pub(crate) fn key_files() -> Vec<Vec<u8>> {
    let file = (key(1).serialize_pem() + &ROOT.pem()).into_bytes();
    assert!(tls::fuzz::encrypted_pem(&file), "the example is refused");
    vec![file]
}
