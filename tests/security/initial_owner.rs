//! `rookeeper.initialOwner` restricts the built-in znodes of a new tree, and of no other.

use std::path::Path;

use anyhow::{Result, ensure};
use harness::client::{Session, create_body};
use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Server, Settings};
use wire::{CreateMode, ErrorCode, OpCode};

fn with_owner(folder: &Path) -> Settings {
    let digest = tree::DigestScheme::default().identity("super:secret");
    Settings::new(folder)
        .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
        .line(format!("DigestAuthenticationProvider.superDigest={digest}"))
        .line("rookeeper.initialOwner=app")
}

fn is_closed(server: &Server) -> Result<bool> {
    let create = create_body("/a-", None, CreateMode::PersistentSequential);
    let reply = Session::open(server.addr(), 30_000)?.call(OpCode::Create, &create)?;
    Ok(reply.header.err == ErrorCode::NoAuth.code())
}

#[test]
fn a_new_tree_is_restricted_once() -> Result<()> {
    let mut server = Server::temporary(Kind::rookeeper(), with_owner)?;
    ensure!(is_closed(&server)?);
    server.restart()?;
    ensure!(is_closed(&server)?);

    let open = ["shell", "--auth", "digest:super:secret", "setAcl", "/", "world:anyone:cdrwa"];
    server.run(open).expect_exit(0);
    server.restart()?;
    ensure!(!is_closed(&server)?);
    Ok(())
}

#[test]
fn a_tree_that_has_been_used_stays_open() -> Result<()> {
    let mut earlier = Server::temporary(Kind::rookeeper(), |folder| Settings::new(folder))?;
    earlier.run(["create", "/used"]).expect_exit(0);
    earlier.run(["delete", "/used"]).expect_exit(0);
    earlier.kill9()?;

    ensure!(!is_closed(&Server::start(Kind::rookeeper(), &with_owner(earlier.folder()))?)?);
    Ok(())
}

#[test]
fn a_java_member_applies_the_initial_acls() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), JAVA];
    let mut ensemble = Ensemble::of(&kinds).observers(1).settings(with_owner).start()?;
    ensure!(is_closed(&ensemble[3])?);

    let acl = ensemble[3].run(["shell", "--auth", "digest:super:secret", "getAcl", "/"]);
    acl.expect_exit(0).expect_stdout("'sasl,'app");

    // Java replays the transactions, which have no session, from its own log.
    ensemble[3].restart()?;
    ensemble.leader()?;
    ensure!(is_closed(&ensemble[3])?);
    Ok(())
}
