//! The undo that a cleanup prints, and other bulk commands, beside a busy application.

use harness::Workspace;
use harness::faults::slow_disk::with_fsync_delay;
use wire::CreateMode;

use crate::commands::data::undo::undo_after;
use crate::commands::runbooks::beside;
use crate::commands::subtrees::interruptions::run_after_change;
use crate::commands::subtrees::space::{DATE_CHANGES, create_all, open};

/// Runs a cleanup, and returns the command that applies its undo.
fn clean(here: &Workspace, find: &str) -> String {
    here.stdout(DATE_CHANGES);
    let report = here.json(&format!("{find} --empty --mtime +0s --delete --yes --json"), 0);
    format!("{} --yes", report["undo"].as_str().unwrap())
}

#[test]
fn the_undo_needs_no_credentials_and_no_chroot() {
    let here = Workspace::new();
    let login = "--auth digest:app:hunter2";
    here.stdout(&format!(
        "for path in /app /app/t /app/t/old; do rookeeper create {login} --acl auth::cdrwa $path; done
         rookeeper create -p /app/app/t {login}"
    ));

    let chroot = "ROOKEEPER_SERVER=$ROOKEEPER_SERVER/app";
    for place in [format!("/t {login}"), "/app/t --config zoo.cfg".to_owned()] {
        for variable in [chroot, "ROOKEEPER_SERVER=$CLOSED", "env -u ROOKEEPER_SERVER"] {
            let undo = clean(&here, &format!("{chroot} rookeeper find {place}"));
            assert!(!undo.contains("hunter2"), "{undo}");

            here.stdout(&format!("{variable} {undo}"));
            assert_eq!(here.stdout(&format!("rookeeper ls /app/t {login}")), "old\n");
        }
    }
}

#[test]
fn the_undo_revives_only_the_cleanups_znodes_and_their_ancestors() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper create /app kept; rookeeper create -p /app/t/locks/old ''
         rookeeper create -p /app/t/queue/item x; rookeeper create /app/other x",
    );

    for deleted in ["/app/t/queue", "/app"] {
        let undo = clean(&here, "rookeeper find /app/t");
        here.stdout(&format!("rookeeper rm -r {deleted}; {undo}"));
        assert_eq!(here.stdout("rookeeper find /app/t --childless"), "/app/t/locks/old\n");
    }
    assert_eq!(here.stdout("rookeeper ls /app; rookeeper get /app"), "t\nkept");
}

#[test]
fn a_session_without_deletes_is_no_success() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create -p /t/old");
    here.stdout("rookeeper rm /t/old");
    here.expect(&format!("{undo} /t --missing-only --deleted-by 0x7"), 1, "session 0x7 has");
}

#[test]
fn missing_znodes_return_whatever_appears_or_vanishes_after_the_plan() {
    let here = Workspace::new();
    let mut session = open(&here);
    create_all(&mut session, "/t /t/a /t/a/x /t/b /t/b/x /t/c /t/d /t/d/e /t/d/e/f");
    session.set_data("/t/c", &vec![7; 0xf_ffff - 24]).unwrap();
    let undo = undo_after(&here, "rookeeper rm /t/a/x; rookeeper rm /t/b/x");
    let before = here.stdout("rookeeper ls -R /t");
    here.stdout("for name in a b c d/e/f; do rookeeper rm /t/$name; done");

    let change = "rookeeper create /t/a new; rookeeper create /t/c new; rookeeper rm -r /t/d";
    run_after_change(&here, &format!("{undo} /t --missing-only --yes"), 0, change, 0);
    assert_eq!(here.stdout("rookeeper ls -R /t"), before);
    assert_eq!(here.stdout("rookeeper get /t/a; rookeeper get /t/c"), "newnew");
    assert!(here.stdout("rookeeper create -s /t/a/n- ''").contains("n-0000000001"));
}

#[test]
fn a_parent_that_has_vanished_returns_together_with_its_child() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create -p /t/a/x");
    here.stdout("rookeeper rm /t/a/x");
    run_after_change(&here, &format!("{undo} /t --missing-only --yes"), 0, "rookeeper rm /t/a", 0);

    // Otherwise an application that removes empty parents could come between the two.
    let [parent, child] = ["/t/a", "/t/a/x"].map(|it| open(&here).get_data(it, false).unwrap().1);
    assert_eq!(parent.czxid, child.czxid);
}

#[test]
fn unrelated_writes_in_flight_do_not_look_like_another_ensemble() {
    let here = Workspace::with(|it| with_fsync_delay(it, 30_000));
    let undo = undo_after(&here, "rookeeper create -p /t/old; rookeeper create /busy");
    here.stdout("rookeeper rm /t/old");

    let mut session = open(&here);
    let write = || drop(session.create("/busy/", b"", CreateMode::PersistentSequential).unwrap());
    let plans = format!("for n in $(seq 10); do {undo} /t --server $ROOKEEPER_SERVER/; done");
    assert_eq!(beside(write, || here.stdout(&plans)).matches("create   /t/old").count(), 10);
}

#[test]
fn a_forced_copy_overwrites_what_appears_after_its_plan() {
    let here = Workspace::new();
    here.stdout(
        "for name in a b; do rookeeper create -p /from/$name copied; done
         rookeeper create -p /to/b old",
    );

    let change = "rookeeper create /to/a new; rookeeper rm /to/b";
    run_after_change(&here, "rookeeper cp -f /from /to", 0, change, 0);
    here.stdout("rookeeper diff /from /to");
}

#[test]
fn a_recursive_delete_finishes_beside_a_consumer() {
    let here = Workspace::new();
    create_all(&mut open(&here), "/q /q/1 /q/2 /q/2/x /q/3");

    run_after_change(&here, "rookeeper rm -r /q", 0, "rookeeper rm /q/1", 0);
    assert_eq!(here.stdout("rookeeper ls /"), "zookeeper\n");
}
