//! A recursive delete that meets another client, and its undo.

use harness::Workspace;

use crate::commands::data::undo::undo_after;
use crate::commands::subtrees::interruptions::run_after_change;
use crate::commands::subtrees::space::{create_all, open};

#[test]
fn a_new_child_leaves_only_its_ancestors_and_the_printed_undo_brings_back_the_rest() {
    let here = Workspace::new();
    here.stdout("for name in a/1 a/2 b/1 b/2; do rookeeper create -p /t/$name $name; done");

    let change = "rookeeper create /t/b/new; rookeeper set /t/a/1 later";
    let stderr = run_after_change(&here, "rookeeper rm -r /t", 0, change, 1);
    assert!(stderr.contains("/t/b; another client has added a child"), "{stderr}");
    assert!(stderr.contains("5 of 7 znodes were deleted"), "{stderr}");
    assert_eq!(here.stdout("rookeeper ls -R /t"), "/t\n/t/b\n/t/b/new\n");

    here.stdout(&format!("{} --yes", stderr.lines().last().unwrap()));
    assert_eq!(here.stdout("rookeeper ls /t/b; rookeeper get /t/a/1"), "1\n2\nnew\nlater");
}

#[test]
fn the_undo_of_a_session_has_what_others_have_written_before_its_deletes() {
    let here = Workspace::with(|it| it.line("extendedTypesEnabled=true"));
    let undo = undo_after(&here, "rookeeper create -p /t/set old; rookeeper create /t/own old");
    here.stdout(
        "rookeeper set /t/set new; rookeeper shell setAcl /t/set world:anyone:ra
         rookeeper create --container /t/c; rookeeper create -s /t/c/n- item
         rookeeper create --ttl 600 /t/ttl",
    );
    let expected = here.stdout("rookeeper export --counters /t");

    let lines = "set /t/own wrong\ncreate /t/c/temporary\ndeleteall /t";
    here.stdout(&format!("rookeeper shell --stop-on-error <<< '{lines}'"));
    let last = here.stdout("rookeeper history /t --config zoo.cfg --json | tail -n 1");
    let session = &serde_json::from_str::<serde_json::Value>(&last).unwrap()["session"];
    here.stdout(&format!("{undo} /t --missing-only --deleted-by {session} --yes"));

    let without_counters =
        |text: &str| Vec::from_iter(text.lines().filter(|it| !it.contains("counter"))).join("");
    let restored = here.run("rookeeper export --counters /t", 0);
    assert_eq!(without_counters(&restored.stdout), without_counters(&expected));
    assert!(restored.stderr.contains("become persistent: /t/c, /t/ttl"), "{}", restored.stderr);
    assert_eq!(here.stdout("rookeeper create -s /t/c/n-"), "/t/c/n-0000000002\n");
}

#[test]
fn deleteall_stops_at_its_first_failure_and_counts() {
    let here = Workspace::new();
    here.stdout("for name in 1 2 3 4; do rookeeper create -p /t/$name; done");

    let command = "rookeeper shell --stop-on-error deleteall -b 2 /t";
    let stderr = run_after_change(&here, command, 1, "rookeeper create /t/1/new", 1);
    assert!(stderr.contains("2 of 5 znodes were deleted"), "{stderr}");
    assert_eq!(here.stdout("rookeeper ls /t"), "1\n2\n");
}

#[test]
fn a_long_deletion_prints_its_undo_before_it_starts() {
    let here = Workspace::new();
    let names = Vec::from_iter((0..1000).map(|it| format!("/t/{it}")));
    create_all(&mut open(&here), &format!("/t {}", names.join(" ")));

    let stderr = here.run("rookeeper rm -r /t", 0).stderr;
    assert!(stderr.starts_with("deleting 1001 znodes; to bring them back"), "{stderr}");
    here.stdout(&format!("{} --yes", stderr.lines().last().unwrap()));
    assert_eq!(here.stdout("rookeeper ls /t").lines().count(), 1000);
}
