//! Handshakes in memory, with generated certificates. `tests/security` has the stores of
//! keytool and openssl.

use std::fs;
use std::path::PathBuf;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CrlDistributionPoint,
    CrlIssuingDistributionPoint, CrlScope, CustomExtension, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, NameConstraints,
    RevokedCertParams, date_time_ymd,
};
use rustls::Connection;
use tempfile::TempDir;
use x509_parser::asn1_rs::Tag;

use crate::certificate::name_text;
use crate::der::{Element, encode};
use crate::verify::ocsp;
use crate::{
    CertificateInfo, Context, Error, Purpose, Settings, Side, describe, fuzz, peer_subject,
};

struct Party {
    issuer: Issuer<'static, KeyPair>,
    der: Vec<u8>,
    chain: String,
}

impl Party {
    fn new(name: &str, by: Option<&Party>, edit: impl FnOnce(&mut CertificateParams)) -> Self {
        let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        edit(&mut params);
        let key = KeyPair::generate().unwrap();
        let (certificate, rest) = match by {
            Some(by) => (params.signed_by(&key, &by.issuer), by.chain.as_str()),
            None => (params.self_signed(&key), ""),
        };
        let certificate = certificate.unwrap();
        let chain = certificate.pem() + rest;
        Self { issuer: Issuer::new(params, key), der: certificate.der().to_vec(), chain }
    }

    fn key_store(&self) -> String {
        self.issuer.key().serialize_pem() + &self.chain
    }
}

fn as_ca(params: &mut CertificateParams) {
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
}

fn expire(params: &mut CertificateParams) {
    params.not_after = date_time_ymd(2001, 1, 1);
}

fn parse(purpose: Purpose, lines: &str) -> Result<Settings, Error> {
    let pairs = || lines.split_whitespace().filter_map(|line| line.split_once('='));
    Settings::parse(purpose, &|key| pairs().find(|pair| pair.0 == key).map(|pair| pair.1.into()))
}

struct Endpoint {
    dir: TempDir,
    context: Context,
}

fn endpoint(purpose: Purpose, own: Option<&Party>, trusted: &str, extra: &str) -> Endpoint {
    let dir = TempDir::new().unwrap();
    let (prefix, path) = (purpose.prefix(), dir.path().display());
    fs::write(dir.path().join("trust"), trusted).unwrap();
    let mut lines = format!("{extra} {prefix}trustStore.location={path}/trust");
    if let Some(own) = own {
        fs::write(dir.path().join("keys"), own.key_store()).unwrap();
        lines += &format!(" {prefix}keyStore.location={path}/keys");
    }
    let context = Context::load(parse(purpose, &lines).unwrap()).unwrap();
    Endpoint { dir, context }
}

/// Returns the client's subject as the server sees it, or the first side's cause of failure.
fn handshake(client: &Endpoint, server: &Endpoint, host: &str) -> Result<Option<String>, String> {
    let address = [127, 0, 0, 1].into();
    let mut from = Connection::from(client.context.connect(host, address).unwrap());
    let mut to = Connection::from(server.context.accept(address).unwrap());
    for _ in 0..5 {
        let mut bytes = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut bytes).unwrap();
        }
        let mut unread = &bytes[..];
        while !unread.is_empty() {
            to.read_tls(&mut unread).unwrap();
            to.process_new_packets().map_err(|error| describe(&error))?;
        }
        (from, to) = (to, from);
    }
    assert!(!from.is_handshaking() && !to.is_handshaking());
    Ok(peer_subject(&from))
}

/// Connects `client` to a client port that trusts `trusted`.
fn admit(client: Option<&Party>, trusted: &str, extra: &str) -> Result<Option<String>, String> {
    let own = Party::new("server", None, |_| {});
    let server = endpoint(Purpose::ClientPort, Some(&own), trusted, extra);
    handshake(&endpoint(Purpose::Client, client, &own.chain, ""), &server, "localhost")
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, impl ToString>, cause: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(cause), "{error}");
}

#[test]
fn a_client_offers_the_curves_in_the_order_of_java() {
    use rustls::NamedGroup::{X25519, X25519MLKEM768, secp256r1, secp384r1, secp521r1};

    let client = endpoint(Purpose::Client, None, &Party::new("root", None, as_ca).chain, "");
    let mut connection = client.context.connect("localhost", [127, 0, 0, 1].into()).unwrap();
    let mut bytes = Vec::new();
    connection.write_tls(&mut bytes).unwrap();

    let mut acceptor = rustls::server::Acceptor::default();
    acceptor.read_tls(&mut &bytes[..]).unwrap();
    let accepted = acceptor.accept().unwrap().unwrap();
    let expected = [X25519MLKEM768, X25519, secp256r1, secp384r1, secp521r1];
    assert_eq!(accepted.client_hello().named_groups().unwrap(), expected);
}

#[test]
fn chains_and_directly_trusted_certificates_are_accepted() {
    let root = Party::new("root", None, as_ca);
    let middle = Party::new("middle", Some(&root), as_ca);
    let app = Party::new("app", Some(&middle), |_| {});
    let twin = Party::new("root", None, as_ca);
    for extra in ["", "ssl.enabledProtocols=TLSv1.2"] {
        let trusted = format!("{}{}", root.chain, twin.chain);
        assert_eq!(admit(Some(&app), &trusted, extra), Ok(Some("CN=app".into())));
    }
    let pinned = Party::new("pinned", None, |_| {});
    assert_eq!(admit(Some(&pinned), &pinned.chain, ""), Ok(Some("CN=pinned".into())));
    assert_eq!(admit(Some(&middle), &root.chain, ""), Ok(Some("CN=middle".into())));
}

#[test]
fn each_fault_of_a_chain_is_refused() {
    let root = Party::new("root", None, as_ca);
    let check = |by: &Party, edit: fn(&mut CertificateParams), cause| {
        assert_refused(admit(Some(&Party::new("app", Some(by), edit)), &root.chain, ""), cause);
    };
    let middle = |edit: fn(&mut CertificateParams)| {
        Party::new("middle", Some(&root), |params| {
            as_ca(params);
            edit(params);
        })
    };
    check(&root, expire, "it expired");
    // C-067: being in the trust store does not excuse the dates.
    let pinned = Party::new("pinned", None, expire);
    assert_refused(admit(Some(&pinned), &pinned.chain, ""), "it expired");
    check(&root, |p| p.not_before = date_time_ymd(2999, 1, 1), "not valid before");
    check(&root, |p| p.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth], "usage");
    check(&root, |p| p.key_usages = vec![KeyUsagePurpose::KeyEncipherment], "usage");
    let critical = |params: &mut CertificateParams| {
        params.custom_extensions.push(CustomExtension::from_oid_content(&[1, 2, 3], vec![5, 0]));
        params.custom_extensions[0].set_criticality(true);
    };
    check(&root, critical, "unsupported extension");
    check(&Party::new("other", None, as_ca), |_| {}, "does not lead to the trust store");
    check(&Party::new("root", None, as_ca), |_| {}, "has another key");
    check(&Party::new("leaf", Some(&root), |_| {}), |_| {}, "is not a CA");
    check(&middle(expire), |_| {}, "\"CN=middle\" expired");
    check(&middle(|p| p.key_usages = vec![KeyUsagePurpose::CrlSign]), |_| {}, "may not sign");
    let last = middle(|p| p.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)));
    check(&Party::new("below", Some(&last), as_ca), |_| {}, "fewer CAs");
    let confined = middle(|params| {
        let permitted_subtrees = vec![GeneralSubtree::DnsName("example.test".into())];
        params.name_constraints =
            Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    });
    check(&confined, |_| {}, "name constraints");
    let pinned = Party::new("pinned", None, |p| p.is_ca = IsCa::ExplicitNoCa);
    let issued = Party::new("app", Some(&pinned), |_| {});
    assert_refused(admit(Some(&issued), &pinned.chain, ""), "is not a CA");
}

#[test]
fn client_auth_decides_whether_a_certificate_is_needed() {
    let (root, stranger) = (Party::new("root", None, as_ca), Party::new("x", None, |_| {}));
    assert_refused(admit(None, &root.chain, ""), "sent no certificate");
    assert_eq!(admit(None, &root.chain, "ssl.clientAuth=want"), Ok(None));
    assert_refused(admit(Some(&stranger), &root.chain, "ssl.clientAuth=WANT"), "trust store");
    assert_eq!(admit(Some(&stranger), &root.chain, "ssl.clientAuth=none"), Ok(None));
}

#[test]
fn names_are_checked_as_the_settings_select() {
    let own = Party::new("zk", None, |_| {});
    let side = |purpose, extra| endpoint(purpose, Some(&own), &own.chain, extra);
    let port = side(Purpose::ClientPort, "");
    assert_refused(handshake(&side(Purpose::Client, ""), &port, "other"), "not for other");
    assert_refused(handshake(&side(Purpose::Client, ""), &port, "127.0.0.1"), "not for");
    handshake(&side(Purpose::Client, "ssl.hostnameVerification=false"), &port, "other").unwrap();
    // C-064
    let port = side(Purpose::ClientPort, "ssl.clientHostnameVerification=true");
    assert_refused(handshake(&side(Purpose::Client, ""), &port, "localhost"), "not for 127.0.0.1");

    let (lax, strict) = (side(Purpose::Quorum, ""), side(Purpose::Quorum, "fips-mode=false"));
    // C-170
    handshake(&lax, &lax, "localhost").unwrap();
    assert_refused(handshake(&lax, &lax, "other"), "not for other");
    handshake(&strict, &lax, "localhost").unwrap();
    assert_refused(handshake(&strict, &lax, "other"), "not for 127.0.0.1 or other");
    let no_dns = side(Purpose::Quorum, "fips-mode=false ssl.quorum.allowReverseDnsLookup=false");
    assert_refused(handshake(&lax, &no_dns, "localhost"), "not for 127.0.0.1");
    assert!(lax.context.may_block() && !no_dns.context.may_block());
}

#[test]
fn the_common_name_counts_only_without_alternative_names() {
    let info = |name, entries: &[&str]| {
        let entries: Vec<_> = entries.iter().map(|&entry| entry.to_owned()).collect();
        let names = CertificateParams::new(entries).unwrap().subject_alt_names;
        CertificateInfo::parse(&Party::new(name, None, |p| p.subject_alt_names = names).der)
            .unwrap()
    };
    assert!(info("ZK1", &[]).matches_host("zk1") && info("::1", &[]).matches_host("[::1]"));
    let named = info("zk1", &["zk-*.a.test", "10.0.0.1"]);
    assert!(named.matches_host("ZK-2.a.test") && named.matches_host("10.0.0.1"));
    for host in ["zk1", "zk-2.b.a.test", "zk-2.a.test.evil", "10.0.0.2"] {
        assert!(!named.matches_host(host), "{host}");
    }
}

#[test]
fn names_are_written_as_java_writes_them() {
    let text = |parts: &[(u8, Tag, &[u8])]| {
        let part = |&(kind, tag, value): &(u8, Tag, &[u8])| {
            let fields = [encode(Tag::Oid, &[0x55, 4, kind]), encode(tag, value)];
            encode(Tag::Set, &encode(Tag::Sequence, &fields.concat()))
        };
        name_text(&encode(Tag::Sequence, &parts.iter().flat_map(part).collect::<Vec<_>>())).unwrap()
    };
    let (cn, o, utf8) = (3, 10, Tag::Utf8String);
    let latin1 = (cn, Tag::TeletexString, &b"J\xfcrgen"[..]);
    assert_eq!(text(&[(o, utf8, b"Rook, Inc."), latin1]), "CN=Jürgen,O=Rook\\, Inc.");
    assert_eq!(text(&[(cn, utf8, b" a#b=c \0 ")]), "CN=\\ a\\#b\\=c \\00\\ ");
    assert_eq!(text(&[(cn, Tag::BmpString, b"\0a\0\xfc")]), "CN=aü");
    assert_eq!(text(&[(5, Tag::PrintableString, b"42")]), "2.5.4.5=#13023432");
    assert_eq!(text(&[(cn, Tag::Integer, b"\x01")]), "CN=#020101");
}

/// C-066
#[test]
fn the_client_port_takes_both_versions_unless_it_is_restricted() {
    let (old, new) = (&rustls::version::TLS12, &rustls::version::TLS13);
    for (line, versions) in [
        ("", &[new, old][..]),
        ("ssl.protocol=TLSv1.2", &[new, old]),
        ("ssl.protocol=TLSv1.3", &[new]),
        ("ssl.ciphersuites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", &[old]),
    ] {
        let lines = format!("ssl.keyStore.location=a ssl.clientAuth=none {line}");
        assert_eq!(parse(Purpose::ClientPort, &lines).unwrap().versions(), versions, "{line}");
    }
}

/// C-172. Java's verdicts depend on the update of the JDK, so the differential test omits these.
#[test]
fn wildcards_do_not_escape_name_constraints() {
    let root = Party::new("root", None, as_ca);
    let confined = Party::new("middle", Some(&root), |params| {
        as_ca(params);
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName(".a.test".into())],
            excluded_subtrees: vec![GeneralSubtree::DnsName("x.a.test".into())],
        });
    });
    let check = |name| {
        let app = Party::new(name, Some(&confined), |params| params.subject_alt_names.clear());
        admit(Some(&app), &root.chain, "")
    };
    check("*.y.a.test").unwrap();
    for name in ["*.b.test", "*.a.test", "zk.*.a.test", "*a.test", "a.test"] {
        assert_refused(check(name), "outside the name constraints");
    }
}

/// C-060, C-062
#[test]
fn unusable_settings_are_refused_and_passwords_are_hidden() {
    let client = |lines| parse(Purpose::Client, lines);
    let cbc = "ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA";
    assert_refused(client(cbc), "add one of TLS_AES_128_GCM_SHA256");
    let mixed = parse(Purpose::Client, &format!("{cbc},TLS_AES_256_GCM_SHA384")).unwrap();
    assert_eq!((mixed.suites.len(), mixed.notices.len()), (1, 1));
    assert_refused(client("ssl.protocol=TLSv1.1"), "use TLSv1.3 or TLSv1.2");
    assert_refused(client("ssl.crl=yes"), "ssl.crl: use true or false");
    assert_refused(client("ssl.context.supplier.class=A"), "Java classes");
    assert_refused(client("ssl.keyStore.location=a ssl.keyStore.type=BCFKS"), "use JKS");
    assert_refused(parse(Purpose::ClientPort, ""), "ssl.keyStore.location: not set");
    assert_refused(parse(Purpose::Quorum, "ssl.quorum.keyStore.location=a"), "trustStore");
    let secret = client("ssl.keyStore.location=a ssl.keyStore.password=hunter2").unwrap();
    assert!(!format!("{secret:?}").contains("hunter2"));
}

/// C-063
#[test]
fn a_broken_store_is_reported_once_and_the_old_one_stays() {
    let (old, new) = (Party::new("old", None, |_| {}), Party::new("new", None, |_| {}));
    let server = endpoint(Purpose::ClientPort, Some(&old), &old.chain, "");
    let subject = || server.context.key_chains(Side::Server)[0][0].subject.clone();
    let path: PathBuf = server.dir.path().join("keys");
    assert_eq!(server.context.reload(), []);
    fs::write(&path, old.issuer.key().serialize_pem() + &new.chain).unwrap();
    assert_refused(server.context.reload().remove(0), "does not match its certificate");
    assert_eq!((server.context.reload(), subject()), (vec![], "CN=old".into()));
    fs::write(&path, new.key_store()).unwrap();
    assert_eq!((server.context.reload(), subject()), (vec![Ok(path)], "CN=new".into()));
}

#[test]
fn pem_files_may_be_joined_without_a_newline() {
    let (first, second) = (Party::new("a", None, as_ca), Party::new("b", None, as_ca));
    for mark in ["", "\u{feff}"] {
        let joined = format!("{mark}{}{mark}{}", first.chain.trim_end(), second.chain);
        let client = endpoint(Purpose::Client, None, &joined, "");
        assert_eq!(client.context.trusted_certificates(Side::Client).len(), 2);
    }
}

/// Checks a client that names its CRL as `prefix`, a directory and `name`. The file is `a b.crl`.
fn admit_with_crl(prefix: &str, name: &str, mark: &str) -> Result<Option<String>, String> {
    let (dir, root) = (TempDir::new().unwrap(), Party::new("root", None, as_ca));
    let crl = rcgen::CertificateRevocationListParams {
        this_update: date_time_ymd(2001, 1, 1),
        next_update: date_time_ymd(4001, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: Vec::new(),
        key_identifier_method: rcgen::KeyIdMethod::Sha256,
    };
    let pem = crl.signed_by(&root.issuer).unwrap().pem().unwrap();
    fs::write(dir.path().join("a b.crl"), format!("{mark}{pem}")).unwrap();
    let uris = vec![format!("{prefix}{}/{name}", dir.path().display())];
    let client = Party::new("app", Some(&root), |params| {
        params.crl_distribution_points = vec![rcgen::CrlDistributionPoint { uris }];
    });
    admit(Some(&client), &root.chain, "ssl.crl=true")
}

#[test]
fn a_crl_is_found_at_each_form_of_a_file_url() {
    for prefix in ["file:", "file://", "file://localhost"] {
        for name in ["a b.crl", "a%20b.crl"] {
            assert_eq!(admit_with_crl(prefix, name, "").err(), None, "{prefix} {name}");
        }
    }
}

#[test]
fn a_crl_may_have_a_byte_order_mark() {
    admit_with_crl("file:", "a b.crl", "\u{feff}").unwrap();
}

/// A JKS file with one trusted certificate.
fn jks_trust_store(der: &[u8], password: &str) -> Vec<u8> {
    let length = u32::try_from(der.len()).unwrap().to_be_bytes();
    let header = [0xfeed_feed, 2, 1, 2].map(u32::to_be_bytes).concat();
    let body = [&header[..], &[0; 10], b"\0\x05X.509", &length, der].concat();
    let password: Vec<_> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let signed = [&password[..], b"Mighty Aphrodite", &body].concat();
    [&body[..], digest(&SHA1_FOR_LEGACY_USE_ONLY, &signed).as_ref()].concat()
}

#[test]
fn a_password_file_may_have_a_byte_order_mark_and_any_line_ending() {
    let (dir, root) = (TempDir::new().unwrap(), Party::new("root", None, as_ca));
    let path = dir.path().display();
    let lines = format!("ssl.trustStore.location={path}/jks ssl.trustStore.passwordPath={path}/pw");
    let load = |password: &str, saved: &[u8]| {
        fs::write(dir.path().join("jks"), jks_trust_store(&root.der, password)).unwrap();
        fs::write(dir.path().join("pw"), saved).unwrap();
        Context::load(parse(Purpose::Client, &lines).unwrap())
    };
    for saved in ["pw", "pw\n", "pw\r\n", "\u{feff}pw\n\n"] {
        load("pw", saved.as_bytes()).unwrap();
    }
    load("pw", b"\xff\xfep\0w\0\r\0\n\0").unwrap();
    load("pw\r", b"pw\r\n").unwrap();
    assert_refused(load("pw", b"other\r\n"), "the password is wrong");
}

#[test]
fn damaged_certificates_do_not_panic() {
    let party = Party::new("app", None, as_ca);
    let longest = [0x30, 0x0a, 0x30, 0x88, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff];
    for parser in [fuzz::certificate, fuzz::ocsp, fuzz::pem] {
        parser(&longest);
    }
    for at in 0..party.der.len() {
        for byte in [0, 0x1f, 0x80, 0xff] {
            let mut der = party.der.clone();
            der[at] = byte;
            for parser in [fuzz::certificate, fuzz::jks, fuzz::ocsp, fuzz::pem] {
                parser(&der);
            }
        }
    }
}

/// Encodes an element of any class.
pub(crate) fn element(identifier: u8, content: &[u8]) -> Vec<u8> {
    let mut encoded = encode(Tag::OctetString, content);
    encoded[0] = identifier;
    encoded
}

/// One copy of `whole` for each element in it, in which that element has no content. The lengths
/// around it are right, which a random change of bytes rarely achieves.
fn empty_each_element(whole: Element<'_>) -> Vec<Vec<u8>> {
    let mut variants = vec![element(whole.identifier(), b"")];
    let fields = whole.fields().unwrap_or_default();

    for (at, field) in fields.iter().enumerate() {
        for emptied in empty_each_element(*field) {
            let mut parts: Vec<&[u8]> = fields.iter().map(|it| it.raw).collect();
            parts[at] = &emptied;
            variants.push(element(whole.identifier(), &parts.concat()));
        }
    }
    variants
}

#[test]
fn empty_elements_do_not_panic() {
    let ca = Party::new("ca", None, |params| {
        as_ca(params);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("localhost".into())],
            excluded_subtrees: Vec::new(),
        });
    });
    let leaf = Party::new("app", Some(&ca), |_| {});

    let revoked = RevokedCertParams {
        serial_number: 7.into(),
        revocation_time: date_time_ymd(2020, 1, 1),
        reason_code: None,
        invalidity_date: None,
    };
    let crl = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(2100, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: Some(CrlIssuingDistributionPoint {
            distribution_point: CrlDistributionPoint { uris: vec!["file:/crl".into()] },
            scope: Some(CrlScope::UserCertsOnly),
        }),
        revoked_certs: vec![revoked],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    let crl = crl.signed_by(&ca.issuer).unwrap();
    assert!(fuzz::crl(crl.der(), &ca.der));

    let response = ocsp::tests::response(b"\x01\x01\x00\x04\x01a");
    for whole in [&ca.der[..], crl.der(), &response] {
        let variants = empty_each_element(Element::parse(whole).unwrap());
        assert!(variants.len() > 30, "only {} elements", variants.len());

        for der in variants {
            fuzz::certificate(&der);
            fuzz::path(&[&leaf.der[..], &der].concat(), &ca.der);
            fuzz::crl(&der, &ca.der);
            fuzz::ocsp(&der);
        }
    }
}

/// Adds a store for one side to `extra`, and returns the folder that holds it.
fn side_store(key: &str, content: &str, extra: &mut String) -> TempDir {
    let dir = TempDir::new().unwrap();
    fs::write(dir.path().join("store"), content).unwrap();
    *extra += &format!(" {key}.location={}/store", dir.path().display());
    dir
}

#[test]
fn the_trust_store_of_the_accepting_side_replaces_the_shared_one() {
    let (public, private) = (Party::new("public", None, as_ca), Party::new("private", None, as_ca));
    let mut extra = String::new();
    let _dir = side_store("ssl.server.trustStore", &private.chain, &mut extra);

    let admit = |ca| admit(Some(&Party::new("app", Some(ca), |_| {})), &public.chain, &extra);

    assert_eq!(admit(&private), Ok(Some("CN=app".into())));
    assert_refused(admit(&public), "does not lead to the trust store");
}

#[test]
fn members_use_the_stores_of_each_side_and_reload_them() {
    let (public, private) = (Party::new("public", None, as_ca), Party::new("private", None, as_ca));
    let issue =
        |name, ca, usage| Party::new(name, Some(ca), |p| p.extended_key_usages = vec![usage]);
    let server = issue("server", &public, ExtendedKeyUsagePurpose::ServerAuth);
    let dialer = issue("dialer", &private, ExtendedKeyUsagePurpose::ClientAuth);
    let mut extra = String::new();
    let keys = side_store("ssl.quorum.client.keyStore", &dialer.key_store(), &mut extra);
    let trust = side_store("ssl.quorum.server.trustStore", &private.chain, &mut extra);
    extra += " ssl.quorum.clientHostnameVerification=false";
    let member = endpoint(Purpose::Quorum, Some(&server), &public.chain, &extra);

    assert_refused(handshake(&member, &member, "other"), "not for other");
    assert_eq!(handshake(&member, &member, "localhost"), Ok(Some("CN=dialer".into())));
    assert_eq!(member.context.check_own_trust(Side::Server), Ok(()));
    assert_eq!(member.context.check_own_trust(Side::Client), Ok(()));

    let next_ca = Party::new("next", None, as_ca);
    let renewed = issue("renewed", &next_ca, ExtendedKeyUsagePurpose::ClientAuth);
    fs::write(keys.path().join("store"), renewed.key_store()).unwrap();
    assert_eq!(member.context.reload(), [Ok(keys.path().join("store"))]);
    assert_refused(handshake(&member, &member, "localhost"), "does not lead to the trust store");

    fs::write(trust.path().join("store"), &next_ca.chain).unwrap();
    assert_eq!(member.context.reload(), [Ok(trust.path().join("store"))]);
    assert_eq!(handshake(&member, &member, "localhost"), Ok(Some("CN=renewed".into())));
}

#[test]
fn a_store_for_one_side_stands_alone() {
    let own = Party::new("zk", None, |_| {});
    let mut extra = "ssl.keyStore.location=/missing ssl.keyStore.password=shared".to_owned();
    let _dir = side_store("ssl.client.keyStore", &own.key_store(), &mut extra);

    let client = endpoint(Purpose::Client, None, &own.chain, &extra);

    let store = client.context.settings().key_store_of(Side::Client).unwrap();
    assert_eq!(store.password, crate::Password::Text(String::new()));
    let port = "ssl.keyStore.location=a ssl.server.trustStore.location=/missing";
    let error =
        Context::load(Settings { key_store: None, ..parse(Purpose::ClientPort, port).unwrap() });
    assert_refused(error, "ssl.server.trustStore.location");
}

/// A name that is listed and not read would be ignored without a warning.
#[test]
fn the_listed_properties_are_those_that_are_read() {
    let read = std::cell::RefCell::new(std::collections::BTreeSet::new());

    Settings::parse(Purpose::Quorum, &|key| {
        read.borrow_mut().extend(key.strip_prefix("ssl.quorum.").map(str::to_owned));
        key.ends_with(".location").then(|| "file".to_owned())
    })
    .unwrap();

    assert_eq!(read.into_inner(), crate::property_names().collect());
}
