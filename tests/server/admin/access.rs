//! Who may run admin commands where the client port enforces authentication (C-180).

use anyhow::{Result, ensure};
use harness::admin::{command, request, set_acl, settings, start};
use harness::client::Session;
use harness::{Kind, Server};
use wire::{Acl, Id, Perms};

const UNLIMITED: &str = "admin.rateLimiterIntervalInMS=0";

fn check(server: &Server, credentials: &str, status: u16) -> Result<()> {
    let headers = format!("Authorization: {credentials}\r\n");
    let snapshot = request(server, "GET /commands/snapshot", &headers, b"")?;
    let shed = request(server, "POST /commands/shed", &headers, br#"{"percentage":0}"#)?;
    ensure!([snapshot.status, shed.status] == [status; 2], "{credentials}: {}", shed.text());
    Ok(())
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
fn the_enforced_scheme_and_named_identities_are_authorized() -> Result<()> {
    let lines = format!("{UNLIMITED} enforce.auth.enabled=true enforce.auth.schemes=digest");
    let server = start(Kind::rookeeper(), &lines)?;
    check(&server, "digest any:one", 200)?;
    check(&server, "ip", 403)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.auth_digest("any:one")?;
    set_acl(&mut session, "/", vec![Acl { perms: Perms::ALL, id: Id::new("ip", "127.0.0.1") }])?;
    check(&server, "ip", 200)
}
