//! Who may run the admin commands that need a login (C-180, C-247).

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use harness::admin::{SUPER, call_all, command, request, set_acl, settings, start};
use harness::client::Session;
use harness::http::Reply;
use harness::{Kind, Server};
use wire::{Acl, CreateMode, CreateRequest, Id, OpCode, Perms};

const UNLIMITED: &str = "admin.rateLimiterIntervalInMS=0";

fn snapshot(server: &Server, credentials: &str) -> Result<Reply> {
    request(server, "GET /commands/snapshot", &format!("Authorization: {credentials}\r\n"), b"")
}

fn check(server: &Server, credentials: &str, status: u16) -> Result<()> {
    let reply = snapshot(server, credentials)?;
    ensure!(reply.status == status, "{credentials}: {} {}", reply.status, reply.text());
    ensure!(status != 403 || reply.text().contains("superDigest"), "{}", reply.text());
    Ok(())
}

fn digest_entry(login: &str, perms: i32) -> Acl<'static> {
    Acl { perms, id: Id::new("digest", tree::DigestScheme::default().identity(login)) }
}

fn create_with(path: &str, data: &[u8], acl: Vec<Acl<'_>>) -> Vec<u8> {
    let op = OpCode::Create;
    let flags = CreateMode::Persistent as i32;
    let request =
        CreateRequest { op, path: path.into(), data: Some(data), acl: Some(acl), flags, ttl_ms: 0 };

    let mut body = Vec::new();
    request.write(&mut body);
    body
}

#[test]
fn the_acl_of_the_root_grants_no_command() -> Result<()> {
    for skip_acl in ["skipACL=no", "skipACL=yes"] {
        let server = start(Kind::rookeeper(), &format!("{UNLIMITED} {skip_acl}"))?;
        let empty = snapshot(&server, "digest super:secret")?.body;

        let mut session = Session::open(server.addr(), 30_000)?;
        session.create("/kept", b"", CreateMode::Persistent)?;
        let by_address = Acl { perms: Perms::ALL, id: Id::new("ip", "127.0.0.1") };
        set_acl(&mut session, "/", vec![by_address, digest_entry("ann:pw", Perms::ALL)])?;

        for (line, body) in [
            ("GET /commands/history?path=/kept", &b""[..]),
            ("POST /commands/shed", br#"{"percentage":0}"#),
            ("POST /commands/restore", &empty),
        ] {
            for headers in ["Authorization: ip\r\n", "Authorization: digest ann:pw\r\n"] {
                let reply = request(&server, line, headers, body)?;
                ensure!(reply.status == 403 && reply.text().contains("superDigest"), "{line}");
            }
            ensure!(session.exists("/kept", false)?.is_some());
            ensure!(request(&server, line, SUPER, body)?.status == 200, "{line}");
        }
    }
    Ok(())
}

#[test]
fn a_snapshot_needs_the_right_to_read_every_znode() -> Result<()> {
    let lines = format!("{UNLIMITED} forceSync=no snapshot.compression.method=gz");
    let server = start(Kind::rookeeper(), &lines)?;
    let mut session = Session::open(server.addr(), 30_000)?;

    // The protected znode's ACL is not in the first slice that the server checks.
    let open = |n| {
        let other =
            Acl { perms: Perms::ALL, id: Id::new("ip", format!("10.0.{}.{}", n / 256, n % 256)) };
        create_with(&format!("/{n}"), b"", vec![Acl::world(Perms::READ), other])
    };
    call_all(&mut session, OpCode::Create, (0..1500).map(open))?;
    check(&server, "ip", 200)?;

    let acl = vec![digest_entry("owner:pw", Perms::ALL), digest_entry("reader:pw", Perms::READ)];
    session.call(OpCode::Create, &create_with("/private", b"", acl))?.into_body()?;
    let last_snapshot = command(&server, "lsnp")?.text();
    check(&server, "ip", 403)?;
    check(&server, "digest owner:wrong", 403)?;
    // The snapshot has the hash of the owner's password.
    check(&server, "digest reader:pw", 403)?;
    ensure!(command(&server, "lsnp")?.text() == last_snapshot, "a refusal writes nothing");

    check(&server, "digest owner:pw", 200)?;
    check(&server, "digest super:secret", 200)?;
    session.delete("/private")?;
    check(&server, "ip", 200)
}

#[test]
fn a_snapshot_has_no_protected_value_that_was_written_after_the_request() -> Result<()> {
    const SECRET: &[u8] = b"protected-value";

    let server = start(Kind::rookeeper(), &format!("{UNLIMITED} forceSync=no"))?;
    let mut session = Session::open(server.addr(), 30_000)?;
    let create = create_with("/private", SECRET, vec![digest_entry("owner:pw", Perms::ALL)]);

    let is_done = AtomicBool::new(false);
    let write = || -> Result<()> {
        while !is_done.load(Ordering::Relaxed) {
            session.call(OpCode::Create, &create)?.into_body()?;
            session.delete("/private")?;
        }
        Ok(())
    };
    let download = |_| {
        let body = snapshot(&server, "ip")?.body;
        ensure!(!body.windows(SECRET.len()).any(|it| it == SECRET), "the value has leaked");
        Ok(())
    };

    std::thread::scope(|scope| {
        let writer = scope.spawn(write);
        let downloaded = (0..50).try_for_each(download);
        is_done.store(true, Ordering::Relaxed);
        writer.join().unwrap().and(downloaded)
    })
}

#[test]
fn required_sasl_closes_the_open_acl_to_other_schemes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let jaas = folder.path().join("jaas.conf");
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    std::fs::write(&jaas, format!("Server {{ {module} required user_ann=\"secret\"; }};"))?;
    for skip_acl in ["skipACL=no", "skipACL=yes"] {
        let settings = settings(folder.path(), UNLIMITED)
            .line(skip_acl)
            .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
            .line("sessionRequireClientSASLAuth=true")
            .property(format!("java.security.auth.login.config={}", jaas.display()));
        let server = Server::start(Kind::rookeeper(), &settings)?;
        server.wait_for_log("serves clients")?;
        check(&server, "ip", 403)?;
        check(&server, "digest in:vented", 403)?;
        check(&server, "sasl ann", 401)?;
        check(&server, "digest super:secret", 200)?;
        ensure!(command(&server, "monitor")?.status == 200);
    }
    Ok(())
}

#[test]
fn only_an_identity_of_the_enforced_scheme_gets_a_snapshot() -> Result<()> {
    let lines = format!("{UNLIMITED} enforce.auth.enabled=true enforce.auth.schemes=digest");
    let server = start(Kind::rookeeper(), &lines)?;
    check(&server, "digest any:one", 200)?;
    check(&server, "ip", 403)?;

    let mut session = Session::open(server.addr(), 30_000)?;
    session.auth_digest("any:one")?;
    set_acl(&mut session, "/", vec![Acl { perms: Perms::ALL, id: Id::new("ip", "127.0.0.1") }])?;
    check(&server, "ip", 403)
}
