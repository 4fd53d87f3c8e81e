//! Secrets must not be logged, and unimplemented services must not open ports.

use harness::client::encoded;
use harness::ports;
use wire::{Acl, AuthPacket, ErrorCode, Id, OpCode, Perms, ReplyHeader, RequestHeader};

use crate::server::known_faults::{Fixture, create, digest, error_of, open, write};

/// CVE-2026-24308: neither secret configuration values nor client credentials may be logged.
#[test]
fn cve_2026_24308_no_secret_is_logged_at_trace_level() {
    const SUPER: &str = "D/InIHSb7yEEbrWz8b9l71RjZJU=";
    const USER: &str = "5w9W4eL3797Y4Wq8AcKUPPk8ha4=";
    let mut fixture = Fixture::new()
        .property(&format!("zookeeper.DigestAuthenticationProvider.superDigest=super:{SUPER}"))
        .property("zookeeper.ssl.keyStore.password=hunter-two")
        .line("ssl.trustStore.password=hunter-three")
        .line("ssl.quorum.keyStore.password=hunter-four")
        .line("my.own.password=hunter-five");
    fixture.settings.env.push(("RUST_LOG".into(), "trace".into()));
    let mut server = fixture.start();
    let mut session = open(&server);
    session.auth_digest("user:secret").unwrap();
    session.auth_digest("super:test-is-not-the-password").unwrap();
    let acl = [digest(Perms::ALL, "user:5w9W4eL3797Y4Wq8AcKUPPk8ha4="), Acl::world(Perms::READ)];
    assert_eq!(write(&mut session, &create("/n", &acl, 0)), 0);
    let mut impostor = open(&server);
    impostor.auth_digest("no-colon-hunter-six").unwrap();
    impostor.ping().unwrap();
    for word in ["conf", "envi", "cons", "dump", "mntr"] {
        let answer = server.four_letter(word).unwrap();
        assert!(!answer.contains("hunter") && !answer.contains(SUPER), "{word}: {answer}");
    }
    let renewed = session.reconnect(server.addr()).unwrap();
    server.terminate().unwrap();
    let log = server.log();
    let password: String = renewed.password.iter().map(|byte| format!("{byte:02x}")).collect();
    for secret in ["hunter", "secret", "test-is-not-the-password", SUPER, USER, &password] {
        let line = log.lines().find(|line| line.contains(secret));
        assert_eq!(line, None, "{secret} is in the log");
    }
    assert!(log.contains("ssl.keyStore.password"), "the log does not name the key:\n{log}");
}

/// The `ip` scheme ignores the client's credentials and uses the socket's address.
#[test]
fn an_address_cannot_be_claimed() {
    let fixture = Fixture::new();
    let server = fixture.start();
    let acl = [Acl { perms: Perms::ALL, id: Id::new("ip", "10.0.0.1") }];
    assert_eq!(write(&mut open(&server), &create("/theirs", &acl, 0)), 0);
    let mut impostor = open(&server);
    let packet = AuthPacket { kind: 0, scheme: Some("ip".into()), auth: Some(b"10.0.0.1") };
    let header = RequestHeader { xid: ReplyHeader::AUTH_XID, op: OpCode::Auth.code() };
    impostor.connection.queue(header, &encoded(&packet));
    impostor.connection.flush().unwrap();
    assert_eq!(impostor.reply().unwrap().header.err, 0);
    assert_eq!(error_of(impostor.get_data("/theirs", false)), Some(ErrorCode::NoAuth));
    let identities = impostor.call(OpCode::WhoAmI, &[]).unwrap();
    let identities = String::from_utf8_lossy(&identities.body).into_owned();
    assert!(identities.contains("127.0.0.1") && !identities.contains("10.0.0.1"), "{identities}");
}

/// CVE-2018-8012, 2023-44981, 2024-51504, 2025-58457, 2026-24281: these concern quorum ports, the
/// admin server and TLS. A standalone server without a key store or an `admin.*` key has none of
/// them, so it must listen only on its client port.
#[test]
fn cve_2024_51504_no_port_is_open_but_the_clients() {
    let folder = tempfile::tempdir().unwrap();
    let mut settings = harness::Settings::new(folder.path());
    settings.lines.retain(|line| !line.starts_with("admin."));
    settings.lines.push(format!("secureClientPort={}", ports::free(1)));
    let server = harness::Server::start(harness::Kind::rookeeper(), &settings).unwrap();
    assert_eq!(ports::of_process(server.pid()), [server.addr().port()]);
}
