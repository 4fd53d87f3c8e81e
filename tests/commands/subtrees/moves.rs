//! What `mv` keeps that a copy does not, and what it does beside other clients.

use std::time::Duration;

use harness::Workspace;
use rookeeper_client::{Client, Lifetime};

use crate::commands::subtrees::interruptions::run_after_change;

const TYPES: &str = "rookeeper create /from; rookeeper create --container /from/c
    rookeeper create /from/c/x; rookeeper create --ttl 600 /from/t
    rookeeper create /from/q; rookeeper rm $(rookeeper create -s /from/q/n-)";

fn with_types() -> Workspace {
    let here = Workspace::with(|it| it.line("extendedTypesEnabled=true"));
    here.stdout(TYPES);
    here
}

fn lifetimes<const N: usize>(here: &Workspace, paths: [&str; N]) -> Vec<Lifetime> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let all = runtime.block_on(async {
        Client::connect(&here.address).await.unwrap().metadata_each(paths).await
    });
    all.into_iter().map(|it| it.unwrap().lifetime.unwrap()).collect()
}

// C-257
#[test]
fn a_move_keeps_types_and_all_counters() {
    let here = with_types();
    assert_eq!(here.run("rookeeper mv /from /to", 0).stderr, "copied 5 znodes to /to\n");

    let expected =
        [Lifetime::Container, Lifetime::Ttl(Duration::from_secs(600)), Lifetime::Persistent];
    assert_eq!(lifetimes(&here, ["/to/c", "/to/t", "/to/q"]), expected);
    assert_eq!(here.stdout("rookeeper create -s /to/q/n-"), "/to/q/n-0000000001\n");
}

// C-146
#[test]
fn a_copy_is_persistent_and_names_what_was_not() {
    let here = with_types();
    for command in ["export /from", "cp /from /to"] {
        here.expect(&format!("rookeeper {command}"), 0, "become persistent: /from/c, /from/t\n");
    }
    assert_eq!(lifetimes(&here, ["/to/c", "/to/t"]), [Lifetime::Persistent; 2]);
}

#[test]
fn no_persistent_znode_is_moved_onto_one_that_will_vanish() {
    let here = with_types();
    here.stdout("rookeeper create /kept value; rookeeper create /existing");
    for target in ["/from/c", "/from/t"] {
        here.expect(&format!("rookeeper mv -f /kept {target}"), 1, "nothing was written");
    }
    here.expect("rookeeper mv -f /from/t /existing", 0, "keep their own type: /existing");
}

#[test]
fn a_parent_that_is_reaped_before_its_child_is_created_again() {
    let here = with_types();
    here.stdout("rookeeper rm $(rookeeper create -s /from/c/n-)");

    // The writes before the child's create the parent and raise its counter.
    run_after_change(&here, "rookeeper mv /from/c /to", 2, "rookeeper rm /to", 0);
    assert_eq!(lifetimes(&here, ["/to", "/to/x"]), [Lifetime::Container, Lifetime::Persistent]);
    assert_eq!(here.stdout("rookeeper create -s /to/n-"), "/to/n-0000000002\n");
}

#[test]
fn a_znode_that_changes_after_its_copy_stays_in_the_source() {
    for change in [
        "rookeeper set /from/a new",
        "rookeeper rm /from/a; rookeeper create /from/a new",
        "rookeeper shell setAcl /from/a world:anyone:r",
        "rookeeper rm $(rookeeper create -s /from/a/id-)",
    ] {
        let here = Workspace::new();
        here.stdout("rookeeper create -p /from/a old; rookeeper create /from/b old");

        let stderr = run_after_change(&here, "rookeeper mv /from /to", 0, change, 1);
        assert!(stderr.contains("another client has changed /from/a"), "{stderr}");
        assert!(stderr.contains("1 of 3 znodes were deleted; repeat it with -f"), "{stderr}");

        let expected = here.stdout("rookeeper export /from/a");
        here.stdout("rookeeper mv -f /from /to");
        assert_eq!(here.stdout("rookeeper export /to/a"), expected);
        assert_eq!(
            here.stdout("rookeeper ls -R /to; rookeeper ls /"),
            "/to\n/to/a\n/to/b\nto\nzookeeper\n"
        );
    }
}

#[test]
fn an_item_that_is_taken_after_its_copy_is_named() {
    let here = with_types();
    let change = "rookeeper rm -r /from/c; rookeeper rm /from/t";
    let stderr = run_after_change(&here, "rookeeper mv /from /to", 0, change, 1);
    assert!(stderr.ends_with("so the target has them: /from/t, /from/c/x\n"), "{stderr}");
    assert_eq!(here.stdout("rookeeper ls /"), "to\nzookeeper\n");
}

#[test]
fn a_parent_that_a_client_creates_again_does_not_replace_its_moved_data() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /from/locks value");
    run_after_change(&here, "rookeeper mv /from /to", 0, "rookeeper create /from/new", 1);

    here.stdout("rookeeper create -p /from/locks/a");
    here.expect("rookeeper mv -f /from /to", 0, "an empty source since: /to/locks\n");
    assert_eq!(here.stdout("rookeeper get /to/locks"), "value");

    here.stdout("rookeeper create -p /staging/locks; rookeeper mv -f /staging /to");
    assert_eq!(here.stdout("rookeeper get /to/locks"), "");
}
