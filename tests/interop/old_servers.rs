//! The commands and the server beside ZooKeeper 3.4 (C-221).

use harness::client::{Session, create_body, multi_body};
use harness::ensemble::Ensemble;
use harness::{Kind, Release, Server, Settings, Workspace};
use wire::{CreateMode, ErrorCode, OpCode};

const OLD: Kind = Kind::Java(Release::V3_4);

#[test]
fn a_log_without_a_snapshot_is_taken_over_and_handed_back() {
    for old in [OLD, Kind::Java(Release::V3_4_14)] {
        let mut here = Workspace::without_server();
        let settings = Settings::new(here.folder.path()).line("snapshot.trust.empty=true");
        let mut server = Server::start(old.clone(), &settings).unwrap();
        here.address = server.addr().to_string();
        here.stdout("rookeeper create /a 1; test -z $(find data -name 'snapshot.*')");
        server.restart_as(Kind::rookeeper()).unwrap();
        here.stdout("rookeeper create /b 2; rookeeper mv /a /c; rookeeper config set app key=3");
        server.restart_as(old).unwrap();
        let read = "rookeeper get /c; rookeeper get /b; rookeeper config get app key";
        assert_eq!(here.stdout(read), "123\n");
    }
}

#[test]
fn an_old_member_gets_every_write_in_either_role() {
    for kinds in [[OLD, Kind::rookeeper()], [Kind::rookeeper(), OLD]] {
        let mut here = Workspace::without_server();
        let mut ensemble = Ensemble::of(&kinds).start().unwrap();
        let ours = if kinds[0] == OLD { 2 } else { 1 };
        here.address = ensemble.addr(ours).to_string();
        here.stdout("rookeeper create /x y; rookeeper config set app a=1 b=2");
        here.stdout("rookeeper lock /locks/a -- true");
        here.expect("rookeeper create --container /c", 1, "ZooKeeper 3.5");

        // Encoded again as a create, this invalid path would be too long for an old leader.
        let mut body = create_body(&"/".repeat(400_000), None, CreateMode::Persistent);
        body[5..400_004].fill(0xff);
        let mut session = Session::open(ensemble.addr(ours), 30_000).unwrap();
        let refused = session.call(OpCode::Create2, &body).unwrap();
        assert_eq!(refused.header.err, ErrorCode::BadArguments.code());
        session.close().unwrap();

        ensemble.assert_same_tree(&[1, 2]).unwrap();
        here.stdout("rookeeper status --timeout 30");
        let doctor = format!("rookeeper doctor {}/zoo.cfg", ensemble.folder(ours).display());
        let report = here.stdout(&doctor);
        assert!(report.contains("avoid container") && report.contains("diff / /"), "{report}");
    }
}

#[test]
fn an_old_server_follows_and_replays_the_longest_transactions() {
    let old = Kind::Java(Release::V3_4_14);
    // Of two voters the second leads, and commits nothing that the first has not read.
    let mut ensemble = Ensemble::of(&[old.clone(), Kind::rookeeper()]).start().unwrap();
    assert_eq!(ensemble.leader().unwrap(), 2);
    let mut session = Session::open(ensemble.addr(2), 30_000).unwrap();

    // In the log, the multi takes 36 bytes and each create 60, apart from the data. The request
    // lacks the sequence numbers, and so stays below `jute.maxbuffer`.
    for (excess, code) in [(1, ErrorCode::BadArguments.code()), (0, 0)] {
        let data = vec![0; 0xf_ffff + 1024 + excess - 36 - 200 * 60];
        let parts = (0..200).map(|n| {
            create_body("/n", (n == 0).then_some(&data[..]), CreateMode::EphemeralSequential)
        });
        let reply = session.call(OpCode::Multi, &multi_body(OpCode::Create, parts)).unwrap();
        assert_eq!(reply.header.err, code);
    }

    // These paths have 1.2 MB.
    for n in 0..24 {
        session.create(&format!("/{n:050000}"), b"", CreateMode::Ephemeral).unwrap();
    }
    session.create("/kept", b"", CreateMode::Persistent).unwrap();
    session.close().unwrap();
    ensemble.assert_same_tree(&[1, 2]).unwrap();

    // A clean stop could write a snapshot, which would hide the log.
    ensemble.kill(&[2]).unwrap();
    ensemble[2].restart_as(old).unwrap();
    let mut session = ensemble.session(2).unwrap();
    assert_eq!(session.children("/", false).unwrap(), ["kept", "zookeeper"]);
}

#[test]
fn commands_work_or_name_the_release_that_they_need() {
    let mut here = Workspace::without_server();
    let server = Server::start(OLD, &Settings::new(here.folder.path())).unwrap();
    here.address = server.addr().to_string();
    for line in [
        "shell create /x y",
        "create -p /a/b/c 1",
        "create -s /a/n- 2",
        "cp /a /copy",
        "diff /a /copy",
        "mv /copy /moved",
        "tree /moved",
        "rm -r /moved",
        "lock /locks/a -- true",
        "elect /leader -- true",
        "barrier enter /barrier 1 -- true",
        "queue put /mails hello",
        "queue take /mails",
        "config set app a=1 b=2",
        "config get app b",
        "name bind db 1",
        "name number invoices",
        "service register orders 127.0.0.1:80 -- true",
        "status",
    ] {
        here.stdout(&format!("rookeeper {line}"));
    }
    for (line, release) in [
        ("watch /a", "3.6"),
        ("cluster list", "3.5"),
        ("shell create -c /c", "3.5"),
        ("shell getAllChildrenNumber /", "3.6"),
        ("shell config", "3.5"),
        ("bench load --mix multi-read=1 --keys 10 --seconds 1 --server $ROOKEEPER_SERVER", "3.6"),
        ("shell whoami", "3.7"),
    ] {
        here.expect(&format!("rookeeper {line}"), 1, &format!("needs ZooKeeper {release}"));
    }
}
