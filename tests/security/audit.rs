//! The audit log, beside Apache ZooKeeper's.

use std::fs;
use std::path::Path;

use harness::client::{Session, create_body};
use harness::ensemble::{Ensemble, TIMEOUT};
use harness::small_disk::SmallDisk;
use harness::standalone::{folder, settings, start};
use harness::{Kind, Release, Server, Settings, assert_soon, ours, wait_until};
use rustix::process::Signal;
use wire::{
    Acl, CheckVersionRequest, CreateMode, CreateRequest, DeleteRequest, Id, OpCode, Perms,
    ReconfigRequest, SetAclRequest, SetDataRequest, WriteRequest,
};

/// The fields of each audit line, after its level. Session ids are masked, and users sorted.
fn audit_lines(log: &str) -> Vec<String> {
    let normalize = |field: &str| match field.split_once('=').unwrap() {
        ("session", _) => "session".to_owned(),
        ("user", users) => {
            let mut users: Vec<&str> = users.split(',').collect();
            users.sort_unstable();
            format!("user={}", users.join(","))
        }
        _ => field.to_owned(),
    };
    let parse = |line: &str| {
        let (prefix, fields) = line.split_at(line.find("session=").or_else(|| line.find("user="))?);
        let level = if prefix.contains("ERROR") { "ERROR" } else { "INFO" };
        Some(format!("{level} {}", fields.split('\t').map(normalize).collect::<Vec<_>>().join(" ")))
    };
    log.lines().filter(|line| line.contains("\toperation=")).filter_map(parse).collect()
}

fn create(path: &'static str, mode: CreateMode) -> WriteRequest<'static> {
    let (op, ttl_ms) = match mode {
        CreateMode::Container => (OpCode::CreateContainer, -1),
        CreateMode::PersistentWithTtl | CreateMode::PersistentSequentialWithTtl => {
            (OpCode::CreateTtl, 600_000)
        }
        CreateMode::Ephemeral => (OpCode::Create2, -1),
        _ => (OpCode::Create, -1),
    };
    let (path, acl, flags) = (path.into(), Some(vec![Acl::world(Perms::ALL)]), mode as i32);
    WriteRequest::Create(CreateRequest { op, path, data: Some(b"secret"), acl, flags, ttl_ms })
}

/// Each audited operation, once to succeed and once to fail.
fn writes() -> Vec<WriteRequest<'static>> {
    let set = |path: &'static str| {
        WriteRequest::SetData(SetDataRequest {
            path: path.into(),
            data: Some(b"secret"),
            version: -1,
        })
    };
    let delete =
        |path: &'static str| WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 });
    let set_acl = |path: &'static str| {
        let entries = [
            (Perms::ALL, "auth", ""),
            (3, "ip", "10.0.0.1"),
            (16, "digest", "bob:5w9W4eL3797Y4Wq8AcKUPPk8ha4="),
        ];
        let acl = entries.map(|(perms, scheme, id)| Acl { perms, id: Id::new(scheme, id) });
        WriteRequest::SetAcl(SetAclRequest {
            path: path.into(),
            acl: Some(acl.into()),
            version: -1,
        })
    };
    let check = WriteRequest::Check(CheckVersionRequest { path: "/a".into(), version: -1 });
    let (plain, sequential) = (CreateMode::Persistent, CreateMode::PersistentSequential);
    vec![
        create("/a", plain),
        create("/a", plain),
        create("/s", sequential),
        create("/missing/s", sequential),
        create("/e", CreateMode::Ephemeral),
        create("/es", CreateMode::EphemeralSequential),
        delete("/e"),
        delete("/e"),
        create("/c", CreateMode::Container),
        create("/t", CreateMode::PersistentWithTtl),
        create("/ts", CreateMode::PersistentSequentialWithTtl),
        set("/a"),
        set("/missing"),
        set_acl("/a"),
        set_acl("/missing"),
        WriteRequest::Multi(vec![create("/m", plain), create("/ms", sequential), check, set("/m")]),
        WriteRequest::Multi(vec![delete("/m")]),
        WriteRequest::Multi(vec![set("/a"), delete("/missing")]),
        WriteRequest::Multi(Vec::new()),
        WriteRequest::Reconfig(ReconfigRequest {
            joining_servers: None,
            leaving_servers: Some("9".into()),
            new_members: None,
            config_id: -1,
        }),
    ]
}

fn audited(kind: Kind) -> Vec<String> {
    let folder = folder();
    let settings = settings(&folder).line("audit.enable=true").line("extendedTypesEnabled=true");
    let mut server = Server::start(kind, &settings).unwrap();
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.auth_digest("alice:password").unwrap();
    for write in writes() {
        session.write(&write).unwrap();
    }
    session.get_data("/a", false).unwrap();
    session.close().unwrap();
    server.terminate().unwrap();
    audit_lines(&server.log())
}

#[test]
fn audit_lines_equal_javas() {
    let (java, ours) = (audited(Kind::Java(Release::V3_9)), audited(Kind::under_test()));
    assert_eq!(ours.len(), 24, "{ours:#?}");
    assert_eq!(ours, java);
}

/// The log's filter and rate limit do not apply, and a client cannot hide by disconnecting.
#[test]
fn every_write_is_audited_once() {
    let of_member = |dir: &Path| {
        let mut settings = Settings::new(dir).line("audit.enable=true");
        settings.env.push(("RUST_LOG".into(), "off".into()));
        settings
    };
    let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start().unwrap();
    let members = ensemble.leader_first().unwrap();
    let (leader, follower) = (members[0], members[1]);
    let mut session = Session::open(ensemble.addr(follower), 30_000).unwrap();
    for _ in 0..300 {
        session.create("/n", b"", CreateMode::PersistentSequential).unwrap();
    }
    // The last write commits only after its connection has closed.
    ensemble[leader].signal(Signal::STOP).unwrap();
    session.queue(OpCode::Create, &create_body("/n", None, CreateMode::PersistentSequential));
    session.connection.flush().unwrap();
    let ask = |word| ensemble[follower].four_letter(word).unwrap();
    assert_soon("the write is in flight", || {
        ensemble[follower].status().unwrap().get("Outstanding").ok() == Some(1)
    });
    drop(session);
    assert_soon("the connection has closed", || !ask("cons").contains("sid="));
    ensemble[leader].signal(Signal::CONT).unwrap();
    let count =
        |member| ensemble[member].log().matches("=persistent_sequential\tresult=success").count();
    assert_soon("all writes are audited", || count(follower) == 301);
    assert_eq!(count(leader), 0);
}

#[test]
fn audit_settings_are_honored_or_stop_the_start() {
    let folder = folder();
    let path = folder.path().join("audit.log");
    let to_file = format!("rookeeper.audit.file={}", path.display());
    let enabled = settings(&folder).line("audit.enable=true");
    for (line, reason) in [
        ("audit.enable=yes", "write true or false"),
        ("audit.impl.class=com.example.Logger", "Java classes cannot be loaded"),
        (&format!("{to_file}/missing"), "cannot open the audit log"),
    ] {
        let failure =
            Server::start_expecting_failure(&Kind::under_test(), &enabled.clone().line(line));
        let log = failure.unwrap().log;
        assert!(log.contains(reason), "{log}");
    }
    let enabled = enabled.line(to_file);
    let unusable = enabled.clone().line("dataLogDir=/dev/null");
    Server::start_expecting_failure(&Kind::under_test(), &unusable).unwrap();
    let mut server = start(&enabled);
    server.terminate().unwrap();
    assert_eq!(audit_lines(&server.log()), [""; 0]);
    let lines = audit_lines(&fs::read_to_string(path).unwrap());
    let events: Vec<&str> =
        lines.iter().map(|it| it.split_once("operation=server").unwrap().1).collect();
    assert_eq!(events, ["Start result=failure", "Start result=success", "Stop result=invoked"]);
}

#[test]
fn lines_wait_while_the_disk_is_full() {
    const WRITES: usize = 300;
    let (folder, mount) = (folder(), folder());
    let disk = SmallDisk::mount(mount.path(), 1).unwrap();
    let path = disk.path().join("audit.log");
    let lines = format!("audit.enable=true\nrookeeper.audit.file={}", path.display());
    let server = start(&settings(&folder).line(lines));
    let mut session = Session::open(server.addr(), 30_000).unwrap();

    disk.fill(0).unwrap();
    for _ in 0..WRITES {
        session.create("/n", b"", CreateMode::PersistentSequential).unwrap();
    }
    server.wait_for_log("No space left").unwrap();
    disk.free_space().unwrap();

    let creates = || {
        let log = fs::read_to_string(&path).unwrap();
        log.lines().filter(|line| line.contains("\toperation=create\t")).count()
    };
    wait_until("all lines are written", TIMEOUT, || Ok(creates() == WRITES)).unwrap();
}
