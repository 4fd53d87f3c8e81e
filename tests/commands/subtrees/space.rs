//! `rookeeper du` and `rookeeper find`.

use base::Prng;
use harness::Workspace;
use harness::client::Session;
use ops::space::{CLEANUP_RATE, Cleanup, CleanupOutcome, Filter, Range};
use rookeeper_client::Client;
use serde_json::json;
use wire::CreateMode;

/// Dates all earlier changes, and lets them pass the age `+0s`.
pub(crate) const DATE_CHANGES: &str = "rookeeper create -s /dated- ''; sleep 0.01";

pub(crate) fn open(here: &Workspace) -> Session {
    Session::open(here.address.parse().unwrap(), 40_000).unwrap()
}

pub(crate) fn create_all(session: &mut Session, paths: &str) {
    for path in paths.split(' ') {
        session.create(path, b"", CreateMode::Persistent).unwrap();
    }
}

#[test]
fn many_empty_znodes_outrank_one_with_data() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/app /app/many /app/many/locks");
    session.create("/app/one", &[b'x'; 100], CreateMode::Persistent).unwrap();
    for _ in 0..20 {
        session.create("/app/many/locks/", b"", CreateMode::EphemeralSequential).unwrap();
    }

    let report = here.json("rookeeper du /app --limit 1 --json", 0);
    let first = &report["subtrees"][0];
    assert_eq!(first["path"], "/app/many");
    assert_eq!([&first["znodes"], &first["ephemerals"], &report["omitted"]], [22, 20, 1]);
    let widest = json!({ "path": "/app/many/locks", "children": 20, "list_bytes": 280 });
    assert_eq!(report["total"]["widest"], widest);

    let by_data = here.stdout("rookeeper du /app --sort data");
    assert!(by_data.lines().nth(1).unwrap().contains("/app/one"), "{by_data}");
    let in_shell = here.json("rookeeper shell --json du /app", 0);
    assert_eq!(in_shell[1], json!({ "path": "/app/many", "znodes": 22, "bytes": 0 }));
}

#[test]
fn files_give_the_sums_of_a_walk() {
    let here = Workspace::with(|it| it.line("snapCount=200").line("forceSync=no"));
    let du = "rookeeper du /app --depth 9 --limit 999 --json";
    let mut random = Prng::new(7);
    let mut session = open(&here);
    // One multi creates both, so the parent's zxids do not show that it has a child.
    here.write(
        "app.json",
        r#"[{"path":"","text":""},{"path":"/multi","text":""},{"path":"/multi/child","text":""}]"#,
    );
    here.stdout("rookeeper import app.json /app");

    for _ in 0..6 {
        std::mem::replace(&mut session, open(&here)).close().unwrap();
        for _ in 0..170 {
            change_at_random(&mut session, &mut random);
        }

        let walked = here.json(du, 0);
        here.stdout("rookeeper backup --full-speed --config zoo.cfg - | gzip > backup.tar.gz");
        for source in ["--data-dir data", "--archive backup.tar.gz", "--config zoo.cfg"] {
            assert_eq!(here.json(&format!("{du} {source}"), 0), walked, "{source}");
        }
    }

    here.stdout("rookeeper restore --data-dir new backup.tar.gz");
    let walked = &here.json(du, 0)["total"];
    let persistent = walked["znodes"].as_u64().unwrap() - walked["ephemerals"].as_u64().unwrap();
    let restored = here.json(&format!("{du} --snapshot new/version-2/snapshot.*"), 0);
    assert_eq!(restored["total"]["znodes"], persistent);

    let summary = here.stdout("rookeeper snapshot-sum new/version-2/snapshot.* '' 1");
    assert!(summary.starts_with(" \n   children: ") && summary.contains("-- /app\n"), "{summary}");

    here.expect(&format!("{du} --data-dir new"), 1, "--data-log-dir");
    here.expect(&format!("head -c 999 backup.tar.gz > cut; {du} --archive cut"), 1, "archive");
    here.expect(&format!("{du} --snapshot zoo.cfg"), 1, "zoo.cfg");
    here.expect("rookeeper du /absent --data-dir data", 1, "Node does not exist");
}

fn change_at_random(session: &mut Session, random: &mut Prng) {
    let mut pick = |count| random.pick(count);
    let names: String = (0..=pick(3)).map(|_| ["/a", "/a-b", "/b"][pick(3)]).collect();
    let path = format!("/app{names}");
    let data = vec![0; pick(400)];

    // Many of these fail, which the log records too.
    let _ = match pick(7) {
        0 | 1 => session.create(&path, &data, CreateMode::Persistent).map(drop),
        2 => session.create(&path, &data, CreateMode::Ephemeral).map(drop),
        3 => session.set_data(&path, &data).map(drop),
        _ => session.delete(&path),
    };
}

#[test]
fn listings_go_on_past_an_unreadable_znode() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper create -p /app/a-secret/inner x; rookeeper create -p /app/open/last x
         rookeeper shell setAcl /app/a-secret world:anyone:a",
    );

    for command in ["tree /", "ls -R /", "shell tree /", "shell find / last", "shell grep /app x"] {
        let outcome = here.run(&format!("rookeeper {command}"), 1);
        assert!(outcome.stdout.contains("last"), "{command}: {}", outcome.stdout);
        assert!(outcome.stderr.contains("Insufficient permission : /app/a-secret;"), "{command}");
    }

    let as_in_apache = here.run("rookeeper shell ls -R /app", 1);
    assert!(as_in_apache.stdout.ends_with("/app/open\n"), "{}", as_in_apache.stdout);
}

#[test]
fn what_an_acl_hides_is_named_and_fails_the_command() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper create -p /app/secret/inner ''; rookeeper create /app/visible ''
         rookeeper shell setAcl /app/secret world:anyone:a",
    );

    let report = here.json("rookeeper du /app --json", 1);
    assert_eq!(report["unreadable"], json!({ "count": 1, "samples": ["/app/secret"] }));
    assert_eq!(here.run("rookeeper find /app -empty", 1).stdout, "/app/visible\n");
    here.expect("rookeeper shell du /app", 1, "Insufficient permission : /app/secret");
}

#[test]
fn each_test_selects_its_znodes() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/t /t/dir /t/dir/a /t/dir/ab /t/used /t/used/x");
    session.create("/t/big", &[0; 2000], CreateMode::Persistent).unwrap();
    session.create("/t/live", b"x", CreateMode::Ephemeral).unwrap();
    session.delete("/t/used/x").unwrap();

    let find = |tests: &str| {
        here.stdout(&format!("sleep 0.01; rookeeper find /t {tests}")).trim().replace('\n', " ")
    };
    for (tests, expected) in [
        ("a", "/t/dir/a /t/dir/ab"),
        ("-name a", "/t/dir/a"),
        ("--empty", "/t/used /t/dir/a /t/dir/ab"),
        ("--childless --maxdepth 1", "/t/big /t/live /t/used"),
        ("--children +1 --children -3", "/t/dir"),
        ("-size +1k", "/t/big"),
        ("-size 1k", "/t/live"),
        ("-size -1k -type f", "/t/dir/a /t/dir/ab"),
        ("--type ephemeral", "/t/live"),
        ("-type d -mindepth 1", "/t/dir /t/used"),
        ("-mtime +1d", ""),
        ("-mmin -600 -type d", "/t /t/dir /t/used"),
        // Nothing dates the deletion of the last child.
        ("-mtime +0s -type d", "/t /t/dir"),
        ("-mtime -0s", "/t/used"),
    ] {
        assert_eq!(find(tests), expected, "{tests}");
    }

    here.stdout(DATE_CHANGES);
    assert_eq!(find("-mtime +0s -type d --json"), r#"["/t","/t/dir","/t/used"]"#);
}

#[test]
fn dangerous_cleanups_are_refused() {
    let here = Workspace::new();
    for (arguments, message) in [
        ("/ --mtime +1d", "cannot be cleaned up"),
        ("/zookeeper/quota --mtime +1d", "cannot be cleaned up"),
        ("/quota --mtime +1d --server $ROOKEEPER_SERVER/zookeeper", "cannot be cleaned up"),
        ("/app --empty", "needs a minimum age"),
        ("/app --mtime -1d", "needs a minimum age"),
        ("/app --mtime 0", "needs a minimum age"),
    ] {
        here.expect(&format!("rookeeper find {arguments} --delete --yes"), 2, message);
    }
}

#[test]
fn a_cleanup_takes_only_persistent_leaves_and_can_be_undone() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/app /app/t /app/t/held /app/t/it's /app/t/old");
    session.create("/app/t/held/lock", b"", CreateMode::Ephemeral).unwrap();
    here.stdout(DATE_CHANGES);
    let before = here.stdout("rookeeper ls -R /app");

    let find = "rookeeper find /t --server $ROOKEEPER_SERVER/app -Djute.maxbuffer=50 \
                -mtime +0s -delete";
    let plan = here.stdout(find);
    for part in ["Delete 2 of the 5", "Keep 1 that are ephemeral", "kazoo", "Nothing was changed"] {
        assert!(plan.contains(part), "{plan}");
    }
    assert_eq!(here.stdout("rookeeper ls -R /app"), before);

    let report = here.json(&format!("{find} --yes --json"), 0);
    assert_eq!(report["outcome"]["deleted"], 2);
    assert_eq!(here.stdout("rookeeper ls /app/t"), "held\n");

    here.stdout(&format!("{} --yes", report["undo"].as_str().unwrap()));
    assert_eq!(here.stdout("rookeeper ls -R /app"), before);
}

#[test]
fn a_denied_delete_does_not_keep_the_rest_of_its_batch() {
    let here = Workspace::new();
    create_all(&mut open(&here), "/t /t/a /t/fixed /t/fixed/x /t/z");
    here.stdout(&format!("rookeeper shell setAcl /t/fixed world:anyone:r; {DATE_CHANGES}"));

    let cleanup = "rookeeper find /t -mtime +0s -delete --yes";
    here.expect(cleanup, 1, "no permission to delete 1 znodes, such as /t/fixed/x");
    assert_eq!(here.stdout("rookeeper ls /t"), "fixed\n");
}

#[test]
fn a_subtree_that_changes_after_the_plan_stays_whole() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/t");
    for name in ["held", "idle", "set", "used"] {
        create_all(&mut session, &format!("/t/{name} /t/{name}/a /t/{name}/b"));
    }
    here.stdout(DATE_CHANGES);

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let client = runtime.block_on(async { Client::connect(&here.address).await }).unwrap();
    let age_ms = Range::parse_days("+0s").unwrap();
    let filter = Filter { age_ms, takes_subtrees: true, ..Filter::default() };
    let cleanup =
        runtime.block_on(Cleanup::plan(&client, &client, "/t", &filter, &mut |_, _| {})).unwrap();

    create_all(&mut session, "/t/held/a/lock /t/used/b/lock");
    session.delete("/t/used/b/lock").unwrap();
    session.set_data("/t/set/a", b"").unwrap();

    let mut outcome = CleanupOutcome::default();
    runtime.block_on(cleanup.apply(&client, CLEANUP_RATE, &mut |it| outcome = it.clone())).unwrap();
    assert_eq!([outcome.deleted, outcome.changed], [3, 9]);
    assert_eq!(here.stdout("rookeeper ls -R /t").lines().count(), 11);
}

#[test]
fn a_znode_that_changes_after_the_plan_stays() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/t /t/gone /t/held /t/idle /t/new /t/set /t/used");
    here.stdout(DATE_CHANGES);

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let client = runtime.block_on(async { Client::connect(&here.address).await }).unwrap();
    let filter = Filter { age_ms: Range::parse_days("+0s").unwrap(), ..Filter::default() };
    let cleanup =
        runtime.block_on(Cleanup::plan(&client, &client, "/t", &filter, &mut |_, _| {})).unwrap();

    create_all(&mut session, "/t/held/lock /t/used/lock");
    for path in ["/t/gone", "/t/new", "/t/used/lock"] {
        session.delete(path).unwrap();
    }
    session.create("/t/new", b"", CreateMode::Ephemeral).unwrap();
    session.set_data("/t/set", b"").unwrap();

    let mut outcome = CleanupOutcome::default();
    runtime.block_on(cleanup.apply(&client, CLEANUP_RATE, &mut |it| outcome = it.clone())).unwrap();
    assert_eq!([outcome.deleted, outcome.changed], [1, 5]);
    assert_eq!(here.stdout("rookeeper ls /t"), "held\nnew\nset\nused\n");
}
