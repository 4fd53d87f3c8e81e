//! The `snapshot` and `restore` commands.

use std::fs;
use std::io::Write;

use anyhow::{Context, Result, ensure};
use harness::admin::{
    DEADLINE, SUPER, command, connect_admin, request, settings, start, start_ensemble,
};
use harness::client::{Session, encoded};
use harness::ensemble::Ensemble;
use harness::http::Reply;
use harness::{JAVA, Kind, Server, Settings, wait_until};
use wire::{Acl, CreateMode, Id, OpCode, Perms, SetAclRequest};

const UNLIMITED: &str = "admin.rateLimiterIntervalInMS=0";

fn snapshot(server: &Server, headers: &str) -> Result<Reply> {
    request(server, "GET /commands/snapshot", headers, b"")
}

fn metric(server: &Server, name: &str) -> Result<i64> {
    command(server, "mntr")?.json()?[name].as_i64().with_context(|| name.to_owned())
}

/// Starts a server on a streamed snapshot, and returns the children of its root.
fn children_in(snapshot: &Reply, kind: Kind) -> Result<Vec<String>> {
    ensure!(snapshot.status == 200, "{}", snapshot.text());
    ensure!(snapshot.header("snapshot_size") == Some(&*snapshot.body.len().to_string()));
    let zxid = snapshot.header("last_zxid").and_then(|it| it.strip_prefix("0x")).context("zxid")?;
    let folder = tempfile::tempdir()?;
    let settings = Settings::new(folder.path());
    fs::create_dir_all(settings.data_dir.join("version-2"))?;
    fs::write(settings.data_dir.join(format!("version-2/snapshot.{zxid}")), &snapshot.body)?;
    let server = Server::start(kind, &settings)?;
    let mut children = Session::open(server.addr(), 10_000)?.children("/", false)?;
    children.sort();
    Ok(children)
}

#[test]
fn a_streamed_snapshot_starts_a_java_server() -> Result<()> {
    let server = start(Kind::rookeeper(), UNLIMITED)?;
    ensure!(children_in(&snapshot(&server, SUPER)?, Kind::rookeeper())? == ["zookeeper"]);
    let mut session = Session::open(server.addr(), 10_000)?;
    for path in ["/a", "/b"] {
        session.create(path, &vec![7; 900_000], CreateMode::Persistent)?;
    }
    let streamed = snapshot(&server, SUPER)?;
    session.delete("/a")?;
    ensure!(command(&server, "lsnp")?.json()?["zxid"] == "3");
    ensure!(children_in(&streamed, JAVA)? == ["a", "b", "zookeeper"]);
    Ok(())
}

#[test]
fn every_member_streams_a_snapshot_while_snapshots_are_due() -> Result<()> {
    let lines = || format!("{UNLIMITED} snapCount=2");
    let (_folder, members) = start_ensemble(&Kind::rookeeper(), lines)?;
    for (n, member) in members.iter().enumerate() {
        ensure!(snapshot(member, SUPER)?.status == 200);
        Session::open(member.addr(), 10_000)?.create(
            &format!("/{n}"),
            b"",
            CreateMode::Persistent,
        )?;
        ensure!(
            children_in(&snapshot(member, SUPER)?, Kind::rookeeper())?.contains(&n.to_string())
        );
    }
    Ok(())
}

/// CVE-2024-51504, CVE-2025-58457
#[test]
fn snapshot_needs_the_right_to_read_and_trusts_no_header() -> Result<()> {
    let lines = format!("{UNLIMITED} IPAuthenticationProvider.usexforwardedfor=true");
    let server = start(Kind::rookeeper(), &lines)?;
    let digest = |login| Id::new("digest", tree::DigestScheme::default().identity(login));
    let acl = vec![
        Acl { perms: Perms::ALL, id: digest("root:pw") },
        Acl { perms: Perms::ALL - Perms::READ, id: digest("most:pw") },
        Acl { perms: Perms::ALL, id: Id::new("ip", "127.0.0.9") },
    ];
    let body = encoded(&SetAclRequest { path: "/".into(), acl: Some(acl), version: -1 });
    Session::open(server.addr(), 10_000)?.call(OpCode::SetAcl, &body)?.into_body()?;
    for (credentials, status) in [
        ("digest root:pw", 200),
        ("digest root:wrong", 403),
        ("digest most:pw", 403),
        ("ip 127.0.0.9\r\nX-Forwarded-For: 127.0.0.9", 403),
        ("x509", 401),
    ] {
        let reply = snapshot(&server, &format!("Authorization: {credentials}\r\n"))?;
        ensure!(reply.status == status, "{credentials}: {}", reply.status);
    }
    Ok(())
}

/// C-109
#[test]
fn both_commands_are_rate_limited_and_can_be_disabled() -> Result<()> {
    let statuses = |server: &Server| -> Result<[u16; 2]> {
        let restore = request(server, "POST /commands/restore", SUPER, b"junk")?;
        Ok([snapshot(server, SUPER)?.status, restore.status])
    };
    let server = start(Kind::rookeeper(), "admin.rateLimiterIntervalInMS=2000000000")?;
    ensure!(snapshot(&server, "")?.status == 401, "a refused login uses no turn");
    ensure!([statuses(&server)?, statuses(&server)?] == [[200, 500], [429, 429]]);
    for name in ["snapshot_rate_limited_count", "restore_rate_limited_count", "restore_error_count"]
    {
        ensure!(metric(&server, name)? == 1, "{name}");
    }
    let lines = "admin.snapshot.enabled=false admin.restore.enabled=false";
    ensure!(statuses(&start(Kind::rookeeper(), lines)?)? == [503, 503]);
    Ok(())
}

/// Posts in chunks after `Expect: 100-continue`. Returns all statuses, and the last body.
fn restore_in_chunks(server: &Server, headers: &str, body: &[u8]) -> Result<(Vec<u16>, String)> {
    let mut socket = connect_admin(server)?;
    let head = "POST /commands/restore HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n";
    write!(socket, "{head}{headers}Transfer-Encoding: chunked\r\n\r\n")?;
    let first = Reply::read(&mut socket)?;
    if first.status != 100 {
        return Ok((vec![first.status], first.text()));
    }
    for chunk in body.chunks(100).chain([&[][..]]) {
        socket
            .write_all(&[format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat())?;
    }
    let last = Reply::read(&mut socket)?;
    Ok((vec![100, last.status], last.text()))
}

/// C-108
#[test]
fn restore_authenticates_before_it_reads_a_bounded_body() -> Result<()> {
    let lines = format!("{UNLIMITED} rookeeper.restoreMaxBytes=2000");
    let server = start(Kind::rookeeper(), &lines)?;
    let file = snapshot(&server, SUPER)?.body;
    let anybody = "Authorization: digest any:body\r\n";
    ensure!(restore_in_chunks(&server, anybody, &file)?.0 == [403]);
    ensure!(restore_in_chunks(&server, SUPER, &[0; 2001])?.0 == [100, 413]);
    ensure!(request(&server, "POST /commands/restore", SUPER, &[0; 2001])?.status == 413);
    ensure!(restore_in_chunks(&server, SUPER, b"")?.0 == [100, 500]);
    let (statuses, text) = restore_in_chunks(&server, SUPER, &file)?;
    ensure!(statuses == [100, 200] && text.contains("last_zxid"), "{text}");
    ensure!(!server.data_dir().join("rookeeper.restore.tmp").exists());
    Ok(())
}

fn restore(server: &Server, file: &[u8]) -> Result<Reply> {
    request(server, "POST /commands/restore", SUPER, file)
}

fn wait_for_children(server: &Server, expected: &[&str]) -> Result<()> {
    wait_until("the server has these znodes", DEADLINE, || {
        let session = Session::open(server.addr(), 10_000);
        let mut children = session.and_then(|mut it| it.children("/", false)).unwrap_or_default();
        children.sort();
        Ok(children == expected)
    })
}

/// Returns a snapshot with `/kept` and an ephemeral znode, and then creates `/later`.
fn snapshot_before_a_write(server: &Server) -> Result<Vec<u8>> {
    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/kept", b"", CreateMode::Persistent)?;
    session.create("/ephemeral", b"", CreateMode::Ephemeral)?;
    let file = snapshot(server, SUPER)?.body;
    session.create("/later", b"", CreateMode::Persistent)?;
    Ok(file)
}

/// C-108
#[test]
fn a_standalone_restore_is_durable_and_a_damaged_one_changes_nothing() -> Result<()> {
    let mut server = start(Kind::rookeeper(), UNLIMITED)?;
    let file = snapshot_before_a_write(&server)?;
    ensure!(restore(&server, &file[..file.len() / 2])?.status == 500);
    wait_for_children(&server, &["ephemeral", "kept", "later", "zookeeper"])?;
    let reply = restore(&server, &file)?;
    ensure!(reply.json()?["last_zxid"] == (1_i64 << 32) + 1, "{}", reply.text());
    Session::open(server.addr(), 10_000)?.create("/new", b"", CreateMode::Persistent)?;
    let left_by_crash = server.data_dir().join("rookeeper.restore.tmp");
    fs::write(&left_by_crash, &file)?;
    for kind in [Kind::rookeeper(), JAVA] {
        server.kill9()?;
        server.restart_as(kind)?;
        wait_for_children(&server, &["kept", "new", "zookeeper"])?;
        ensure!(!left_by_crash.exists());
    }
    Ok(())
}

/// C-108
#[test]
fn any_voter_restores_the_whole_ensemble_and_an_absent_member_resyncs() -> Result<()> {
    let kinds = vec![Kind::rookeeper(); 3];
    let mut ensemble = Ensemble::of(&kinds).settings(|it| settings(it, UNLIMITED)).start()?;
    let leader = ensemble.leader()?;
    let (follower, absent) = (ensemble.next(leader), ensemble.previous(leader));
    let file = snapshot_before_a_write(&ensemble[leader])?;
    wait_for_children(&ensemble[absent], &["ephemeral", "kept", "later", "zookeeper"])?;
    ensemble[absent].kill9()?;
    let mut last = 0;
    for member in [leader, follower] {
        let reply = restore(&ensemble[member], &file)?;
        let zxid = reply.json()?["last_zxid"].as_i64().with_context(|| reply.text())?;
        ensure!(zxid > std::mem::replace(&mut last, zxid));
        wait_for_children(&ensemble[follower], &["kept", "zookeeper"])?;
    }
    ensemble[follower].kill9()?;
    ensemble[absent].respawn()?;
    [leader, absent]
        .iter()
        .try_for_each(|member| wait_for_children(&ensemble[*member], &["kept", "zookeeper"]))
}

/// ZooKeeper's manual has the operator move the files first.
#[test]
fn a_restore_works_after_the_files_were_moved_away() -> Result<()> {
    let mut standalone = start(Kind::rookeeper(), UNLIMITED)?;
    let kinds = vec![Kind::rookeeper(); 3];
    let mut ensemble = Ensemble::of(&kinds).settings(|it| settings(it, UNLIMITED)).start()?;
    for mut servers in [vec![&mut standalone], ensemble.servers.values_mut().collect()] {
        let file = snapshot_before_a_write(servers[0])?;
        for server in &servers {
            server.wait_for_txn("/later")?;
            // A member acknowledges only what is in place, so its disk must be idle before the
            // move.
            ensure!(snapshot(server, SUPER)?.status == 200);
        }
        for server in &servers {
            fs::rename(server.files(), server.data_dir().join("moved"))?;
        }
        let reply = restore(servers[0], &file)?;
        ensure!(reply.status == 200, "{}\n{}", reply.text(), servers[0].log_tail());
        servers.iter().try_for_each(|it| wait_for_children(it, &["kept", "zookeeper"]))?;
        servers.iter_mut().try_for_each(|it| it.kill9())?;
        servers.iter_mut().try_for_each(|it| it.respawn())?;
        servers.iter().try_for_each(|it| wait_for_children(it, &["kept", "zookeeper"]))?;
    }
    Ok(())
}

/// Only the leader is connected to the Java observer, so the follower must ask the leader (C-108).
#[test]
fn restore_is_refused_beside_a_java_member() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), JAVA];
    let ensemble = Ensemble::of(&kinds).settings(|it| settings(it, "")).observers(1).start()?;
    let leader = ensemble.leader()?;
    let (leader, follower) = (&ensemble[leader], &ensemble[ensemble.next(leader)]);
    let file = snapshot_before_a_write(leader)?;
    let mut session = Session::open(follower.addr(), 30_000)?;
    for (server, expected) in [(leader, &[409][..]), (leader, &[409]), (follower, &[100, 409])] {
        let (statuses, text) = restore_in_chunks(server, SUPER, &file)?;
        ensure!(statuses == expected && text.contains("rookeeper restore"), "{statuses:?} {text}");
    }
    session.create("/same-session", b"", CreateMode::Persistent)?;
    wait_for_children(leader, &["ephemeral", "kept", "later", "same-session", "zookeeper"])
}
