//! `rookeeper find --subtrees`.

use harness::Workspace;
use harness::runbook::documented;
use wire::CreateMode;

use crate::commands::subtrees::space::{DATE_CHANGES, create_all, open};

const CLEAN: &str = "rookeeper find /m --subtrees --mtime +0s --delete";

/// What Curator's `InterProcessSemaphoreMutex` leaves behind, for each name.
fn leave_mutexes(here: &Workspace, names: &str) {
    let mut session = open(here);
    create_all(&mut session, "/m");
    for name in names.split(' ') {
        create_all(&mut session, &format!("/m/{name} /m/{name}/locks /m/{name}/leases"));
    }
}

#[test]
fn a_child_goes_only_if_all_of_it_is_unused() {
    let here = Workspace::new();
    leave_mutexes(&here, "a a-b data held hidden");
    let mut holder = open(&here);
    holder.create("/m/held/leases/l", b"", CreateMode::Ephemeral).unwrap();
    here.stdout(
        "rookeeper set /m/data/locks x; rookeeper shell setAcl /m/hidden/locks world:anyone:a",
    );
    here.stdout(DATE_CHANGES);
    let before = here.run("rookeeper ls -R /m", 1).stdout;

    let today = "rookeeper find /m --maxdepth 1 --empty --mtime +0s --delete --yes";
    assert!(here.stdout(today).contains("Nothing to delete"));
    assert_eq!(here.run("rookeeper find /m --subtrees", 1).stdout, "/m/a\n/m/a-b\n");

    let report = here.json(&format!("{today} --subtrees --json"), 1);
    let plan = &report["plan"];
    assert_eq!([&plan["planned"], &plan["subtrees"], &report["outcome"]["deleted"]], [6, 2, 6]);
    assert_eq!([&plan["kept_with_data"], &plan["kept_ephemeral"]], [1, 1]);
    assert_eq!(here.stdout("rookeeper ls /m"), "data\nheld\nhidden\n");
    assert_eq!(here.stdout("rookeeper ls /m/held"), "leases\nlocks\n");

    let undo = report["undo"].as_str().unwrap();
    here.stdout(&format!("{undo} --yes"));
    assert_eq!(here.run("rookeeper ls -R /m", 1).stdout, before);
}

#[test]
fn the_runbook_plans_the_mutexes() {
    let here = Workspace::new();
    leave_mutexes(&here, "a b");
    here.stdout(DATE_CHANGES);

    let command = documented("rookeeper find").replace("/mutexes", "/m").replace("+7d", "+0s");
    assert!(here.stdout(&command).contains("They form 2 whole subtrees"));
}

#[test]
fn one_young_znode_keeps_its_subtree() {
    let here = Workspace::new();
    leave_mutexes(&here, "old used");
    here.stdout(&format!("{DATE_CHANGES}; sleep 3"));

    let used = "rookeeper create /m/used/leases/l ''; rookeeper rm /m/used/leases/l";
    here.stdout(&format!("{used}; {} --yes", CLEAN.replace("+0s", "+2s")));
    assert_eq!(here.stdout("rookeeper ls /m"), "used\n");
    assert_eq!(here.stdout("rookeeper ls /m/used"), "leases\nlocks\n");
}

#[test]
fn name_and_depth_test_the_top_of_a_subtree() {
    let here = Workspace::new();
    create_all(
        &mut open(&here),
        "/m /m/c /m/c/job-1 /m/c/job-1/job-2 /m/c/keep /m/job-3 /m/job-3/x",
    );

    for (tests, expected) in [
        ("", "/m/c /m/job-3"),
        ("--name 'job-*'", "/m/job-3 /m/c/job-1"),
        ("--name 'job-*' --maxdepth 1", "/m/job-3"),
        ("--mindepth 2", "/m/c/job-1 /m/c/keep /m/job-3/x"),
    ] {
        let found = here.stdout(&format!("rookeeper find /m --subtrees {tests}"));
        assert_eq!(Vec::from_iter(found.lines()).join(" "), expected, "{tests}");
    }
    here.expect("rookeeper find /m --subtrees --childless", 2, "cannot be used with");
}

#[test]
fn an_application_inside_a_subtree_stops_the_cleanup() {
    let here = Workspace::new();
    create_all(
        &mut open(&here),
        "/m /m/a /m/a/kafka /m/a/kafka/brokers /m/a/kafka/controller_epoch",
    );
    here.stdout(DATE_CHANGES);

    here.expect(&format!("{CLEAN} --maxdepth 1 --yes"), 1, "Kafka owns 1 of");
    assert_eq!(here.stdout("rookeeper ls /m"), "a\n");
}

#[test]
fn a_subtree_beyond_one_request_is_skipped_and_reported() {
    let here = Workspace::new();
    leave_mutexes(&here, "large small");
    let children = (0..60).map(|number| format!("/m/large/{number:09000}"));
    create_all(&mut open(&here), &Vec::from_iter(children).join(" "));
    here.stdout(DATE_CHANGES);

    here.expect(&format!("{CLEAN} --yes"), 1, "too large for one atomic request, such as /m/large");
    assert_eq!(here.stdout("rookeeper ls /m"), "large\n");
    assert_eq!(here.stdout("rookeeper ls /m/large").lines().count(), 62);
}
