//! What `cp`, `mv`, `export` and `import` keep, refuse and report.
//! `copies_beside_java.rs` has the cases that also run on Apache ZooKeeper.

use harness::Workspace;

/// `/q` has the items `c` and `d`, with the numbers 2 and 3.
const QUEUE: &str =
    "rookeeper queue put /q a b c d; rookeeper queue take /q; rookeeper queue take /q";

fn next_number(workspace: &Workspace, parent: &str) -> u32 {
    let path = workspace.stdout(&format!("rookeeper create -s {parent}/ ''"));
    path.trim().rsplit('/').next().unwrap().parse().unwrap()
}

#[test]
fn a_copied_queue_takes_new_items_in_order() {
    let here = Workspace::new();
    here.stdout(QUEUE);
    here.stdout(
        "rookeeper shell export /q | rookeeper shell import - /imported
         rookeeper shell cp /q /copied; rookeeper shell mv /q /moved",
    );
    for queue in ["/imported", "/copied", "/moved"] {
        let script = format!(
            "rookeeper queue put {queue} e; for n in 1 2 3; do rookeeper queue take {queue}; done"
        );
        assert_eq!(here.stdout(&script), "c\nd\ne\n", "{queue}");
    }
}

#[test]
fn an_export_states_the_counter_of_a_sequential_parent() {
    let here = Workspace::new();
    here.stdout(QUEUE);
    let counter = |options: &str| {
        here.json(&format!("rookeeper shell export {options} /q"), 0)[0]["counter"].as_u64()
    };
    assert_eq!([counter(""), counter("--counters")], [Some(4); 2]);
    here.stdout("rookeeper delete /q/queue-0000000003");
    assert_eq!([counter(""), counter("--no-counters")], [Some(4), None]);
    here.expect("rookeeper shell export --counters --no-counters /q", 2, "only one of");
}

#[test]
fn an_emptied_queue_keeps_its_counter_on_request() {
    let here = Workspace::new();
    here.stdout("rookeeper queue put /q a; rookeeper queue take /q");
    here.expect(
        "rookeeper shell cp /q /reset",
        0,
        "restart at 0 in the copy of an emptied parent: /q;",
    );
    here.stdout("rookeeper shell diff /q /reset");
    assert_eq!(
        here.run("rookeeper shell diff --counters /q /reset", 1).stdout,
        "! . (counter 1 and 0)\n"
    );
    here.stdout(
        "rookeeper shell cp --counters /q /copied; rookeeper shell diff --counters /q /copied
         rookeeper shell export --counters /q | rookeeper shell import - /imported
         rookeeper shell mv --counters /q /moved",
    );
    assert_eq!(["/imported", "/moved"].map(|it| next_number(&here, it)), [1, 1]);
}

#[test]
fn ephemeral_sequential_children_count() {
    let here = Workspace::new();
    here.stdout("rookeeper lock /lock -- rookeeper shell cp /lock /copy");
    assert_eq!(next_number(&here, "/copy"), 1);
}

#[test]
fn the_counter_of_an_existing_target_is_raised_and_never_lowered() {
    let here = Workspace::new();
    here.stdout(QUEUE);
    here.stdout("rookeeper create -p /low/other ''; rookeeper queue put /high 0 1 2 3 4 5");
    here.stdout("rookeeper shell cp -f /q /low; rookeeper shell cp -f /q /low");
    here.expect("rookeeper shell cp -f /q /high", 0, "/high: the counter will be 6, not 4");
    assert_eq!(["/low", "/high"].map(|it| next_number(&here, it)), [4, 6]);
}

#[test]
fn a_queue_that_lost_its_counter_is_reported_and_can_be_repaired() {
    let here = Workspace::new();
    here.stdout("for id in a a; do rookeeper job remove /j $id; rookeeper job assign /j $id; done");
    here.stdout("rookeeper shell cp --no-counters /j /lost");
    here.expect("rookeeper shell cp /lost /copy", 0, "/copy/waiting: the counter is not above");
    // The report is gone, so only the name of the new item collides.
    here.expect(
        "rookeeper delete /lost/reports/a; rookeeper job assign /lost a",
        125,
        "NodeExists",
    );
    here.stdout("rookeeper shell export --no-counters /lost | rookeeper shell import -f - /lost");
    assert_eq!(next_number(&here, "/lost/waiting"), 2);
}

#[test]
fn a_file_without_counters_gets_them_above_its_highest_children() {
    let here = Workspace::new();
    let paths = ["", "/n-0000001200", "/n-0000000007", "/backup-1798248040"];
    let entries = paths.map(|path| format!(r#"{{"path":"{path}","text":""}}"#));
    here.write("old.json", format!("[{}]", entries.join(",")));
    here.expect("rookeeper shell import old.json /a", 0, "/a/backup-1798248040, which look like");
    here.expect("rookeeper shell import --counters old.json /b", 0, "exported without --counters");
    here.stdout("rookeeper shell import old.json /");
    assert_eq!(["/a", "/b", ""].map(|it| next_number(&here, it)), [1201; 3]);
}

// C-209
#[test]
fn a_large_counter_is_raised_in_one_step_with_admin_permission() {
    let here = Workspace::new();
    let item = r#"{"path":"/n-0299999999","text":""}"#;
    here.write(
        "large.json",
        format!(r#"[{{"path":"","text":"","acl":["world:anyone:cdrw"]}},{item}]"#),
    );
    here.stdout("rookeeper import large.json /a; rookeeper mv /a /b");
    assert_eq!(next_number(&here, "/b"), 300_000_000);

    here.stdout("rookeeper create --acl world:anyone:cdrw /c ''");
    here.expect("rookeeper import -f large.json /c", 1, "too large to reach without ADMIN");
    here.write("small.json", r#"[{"path":"","text":"","counter":600}]"#);
    here.stdout("rookeeper import -f small.json /c");
    assert_eq!(next_number(&here, "/c"), 600);
}

// C-145
#[test]
fn a_counter_out_of_reach_is_refused_before_the_first_write() {
    let here = Workspace::new();
    for entries in [
        r#"{"path":"/q","text":"","counter":2147483648}"#,
        r#"{"path":"/q","text":""},{"path":"/q/n-2147483647","text":""}"#,
    ] {
        here.write("file.json", format!(r#"[{{"path":"","text":""}},{entries}]"#));
        here.expect("rookeeper shell import file.json /t", 1, "/t/q would overflow");
        assert_eq!(here.stdout("rookeeper ls /"), "zookeeper\n");
    }
    // In a live source, a number above the counter is only a name.
    here.stdout(
        "rookeeper shell import --no-counters file.json /t; rookeeper shell cp /t /u
         rookeeper shell export /t | rookeeper shell import - /v; rookeeper shell diff /u /v",
    );
}

#[test]
fn nothing_is_copied_onto_an_ephemeral() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper create -p /from/a new; rookeeper create /from/e new; rookeeper create /to old",
    );
    here.stdout("rookeeper shell export /from file.json; rookeeper shell create -e /to/e old");
    for command in ["cp -f /from", "mv -f /from", "import -f file.json"] {
        here.expect(
            &format!("rookeeper shell {command} /to"),
            1,
            "/to/e is ephemeral; nothing was",
        );
    }
    here.expect("rookeeper shell cp -f /from/a /to/e", 1, "/to/e is ephemeral");
    assert_eq!(here.stdout("for p in /to /to/e /from/e; do rookeeper get $p; done"), "oldoldnew");
}

#[test]
fn a_move_cannot_delete_its_own_copy_or_the_quotas() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /a/b/b data");
    here.expect("rookeeper shell mv -f /a/b /a", 1, "onto its ancestor");
    here.expect("rookeeper shell mv /zookeeper /z", 1, "cannot be deleted or moved");
    assert_eq!(here.stdout("rookeeper get /a/b/b"), "data");
}

#[test]
fn an_interim_acl_is_used_only_where_needed_and_named_after_an_error() {
    let here = Workspace::with(|settings| settings.property("zookeeper.enforceQuota=true"));
    let shell = "rookeeper shell --auth digest:u:p";
    here.stdout(&format!("rookeeper create -p /a/b/c data; {shell} setAcl /a auth::cdrwa"));
    assert_eq!(here.run(&format!("{shell} cp /a /own"), 0).stderr, "copied 3 znodes to /own\n");

    here.stdout(&format!("{shell} setAcl /a/b world:anyone:r"));
    here.stdout("rookeeper create /small ''; rookeeper shell setquota -N 3 /small");
    let message = "/small/a/b may keep an interim ACL instead of world:anyone:r";
    here.expect(&format!("{shell} cp /a /small/a"), 1, message);
    here.stdout(&format!(
        "{shell} delquota /small; {shell} cp -f /a /small/a; {shell} diff /a /small/a"
    ));
}

#[test]
fn an_unreadable_target_is_left_alone_and_the_rest_is_written() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /from/a new; rookeeper create /from/b new");
    here.stdout("rookeeper create -p --acl world:anyone:w /to/a old");
    here.expect("rookeeper shell mv -f /from /to", 1, "such as /to/a, are unreadable");
    assert_eq!(here.stdout("rookeeper get /to/b; rookeeper get /from/a"), "newnew");
}

#[test]
fn an_export_replaces_its_file_only_when_it_is_complete() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper create /a $(printf %04000d 0); echo old > file; chmod 640 file; ln -s file link",
    );
    here.expect("trap '' XFSZ; ulimit -f 1; rookeeper shell export /a link", 1, "File too large");
    assert_eq!(here.stdout("cat file; find . -name '.export*'"), "old\n");
    let modes =
        "rookeeper shell export /a link; rookeeper shell export /a new; stat -c %a file new";
    assert_eq!(here.stdout(modes), "640\n600\n");
    here.stdout("cmp file new; rookeeper shell export /a /dev/stdout | cmp - new");
}

#[test]
fn a_forced_copy_opens_no_protected_znode() {
    let here = Workspace::new();
    let owner = "--auth digest:u:p";
    here.stdout(
        "rookeeper create -p /from/a new; rookeeper create /from/b new; rookeeper create /to",
    );
    here.stdout(&format!("rookeeper create /to/a old --acl auth::cdrwa {owner}"));

    for command in ["cp", "cp", "mv"] {
        let script = format!("rookeeper {command} -f /from /to {owner}");
        here.expect(&script, 0, "keep their restricted ACL, where the source's is open: /to/a\n");
        here.expect("rookeeper get /to/a", 1, "permission denied");
    }
    assert_eq!(here.stdout(&format!("rookeeper get /to/a {owner}; rookeeper get /to/b")), "newnew");
}

#[test]
fn a_copy_below_a_missing_parent_names_that_parent() {
    let here = Workspace::new();
    here.stdout("rookeeper create /a; rookeeper export /a a.json");
    for command in ["cp /a", "mv /a", "import a.json"] {
        let stderr = here.run(&format!("rookeeper {command} /no/such"), 1).stderr;
        assert!(
            stderr.ends_with(": /no\nnothing was written; create this parent first\n"),
            "{stderr}"
        );
    }
}

#[test]
fn a_copy_that_stops_says_how_much_it_has_written() {
    let here = Workspace::with(|settings| settings.property("zookeeper.enforceQuota=true"));
    here.stdout("rookeeper create -p /a/1/2/3/4; rookeeper create /small");
    here.stdout("rookeeper shell setquota -N 4 /small");

    here.expect("rookeeper cp /a /small/a", 1, "incomplete: 3 of 5 znodes were written; remove");
    assert_eq!(here.stdout("rookeeper find /small --childless"), "/small/a/1/2\n");
}

#[test]
fn nothing_differs_at_or_below_an_unreadable_znode() {
    let here = Workspace::new();
    here.stdout("for p in a/x/y a/x-z b/x/y; do rookeeper create -p /$p; done");
    here.stdout("rookeeper shell setAcl /b/x world:anyone:c");

    let outcome = here.run("rookeeper diff /a /b", 1);
    assert_eq!(outcome.stdout, "< /x-z\n");
    assert!(outcome.stderr.contains("not compared: "), "{}", outcome.stderr);
}

#[test]
fn a_forced_copy_names_a_znode_that_it_opens() {
    let here = Workspace::new();
    here.stdout("rookeeper create --acl world:anyone:r /from new");
    here.stdout("rookeeper create --acl ip:127.0.0.1:cdrwa /to old");
    here.expect("rookeeper cp -f /from /to", 0, "opens these znodes to everyone: /to\n");
}
