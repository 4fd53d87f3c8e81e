//! `rookeeper undo`. `undo_workloads.rs` has random workloads, and Apache ZooKeeper.

use harness::Workspace;
use harness::ensemble::Ensemble;
use wire::CreateMode;

use crate::commands::subtrees::interruptions::run_disturbed;
use crate::commands::subtrees::space::open;

/// With this line, ACLs apply to the undo.
pub(crate) const NO_OPERATORS: &str = "rookeeper.localOperators=false";

/// Runs a script, and returns the command that undoes whatever follows it.
pub(crate) fn undo_after(here: &Workspace, script: &str) -> String {
    here.stdout(script);
    let zxid = open(here).ping().unwrap().header.zxid;
    format!("rookeeper undo --config zoo.cfg --full-speed --to {zxid}")
}

#[test]
fn a_plan_is_applied_on_request_in_one_transaction_and_can_be_reverted() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create -p /app/a/b old; rookeeper create /app/db one");
    here.stdout(
        "rookeeper rm -r /app/a; rookeeper set /app/db other; rookeeper create /app/new ''",
    );
    let damaged = here.stdout("rookeeper export /app");
    let plan = here.stdout(&format!("unset ROOKEEPER_SERVER; {undo} /app"));
    for part in ["create   /app/a/b", "(5 bytes -> 3 bytes)", "keep     /app/new", "will be new"] {
        assert!(plan.contains(part), "{plan}");
    }
    assert_eq!(here.stdout("rookeeper export /app"), damaged);

    let outcome = here.json(&format!("{undo} /app --yes --json"), 0);
    let mut session = open(&here);
    let [created, set] = ["/app/a/b", "/app/db"].map(|it| session.get_data(it, false).unwrap());
    assert_eq!([created.0.unwrap(), set.0.unwrap()], [b"old", b"one"]);
    assert_eq!(created.1.czxid, set.1.mzxid);
    assert!(here.stdout(&format!("{undo} /app --yes")).contains("Nothing to write"));

    let before = &outcome["before"];
    here.stdout(&format!("rookeeper undo /app --data-dir data --to {before} --prune --yes"));
    assert_eq!(here.stdout("rookeeper export /app"), damaged);
}

// C-209
#[test]
fn a_restored_queue_repeats_no_number() {
    let here = Workspace::new();
    here.write("q.json", r#"[{"path":"","text":""},{"path":"/n-0299999999","text":""}]"#);
    let undo = undo_after(&here, "rookeeper import q.json /q");
    here.stdout("rookeeper create -s /q/n- ''; rookeeper rm -r /q");
    assert!(!here.stdout(&format!("{undo} /q --no-counters")).contains("counter"));
    assert_eq!(here.json(&format!("{undo} /q --yes --json"), 0)["requests"], 1);
    here.stdout("rookeeper create -s /q/n- ''");
    assert_eq!(here.stdout("rookeeper ls /q"), "n-0299999999\nn-0300000001\n");
}

#[test]
fn ephemeral_and_unreadable_znodes_are_left_alone_and_reported() {
    let here = Workspace::with(|settings| settings.line(NO_OPERATORS));
    let undo = undo_after(&here, "for p in a/child b c; do rookeeper create -p /app/$p old; done");
    here.stdout(
        "rookeeper rm -r /app; rookeeper create -p /app/lock ''; rookeeper shell create -e /app/a new
         rookeeper shell create -e /app/lock/e; rookeeper create --acl world:anyone:w /app/b new",
    );
    here.expect(&format!("{undo} /app --prune --yes"), 1, "has taken its place (2 skipped in all)");
    let left = "rookeeper get /app/a; rookeeper get /app/c; rookeeper ls /app/lock";
    assert_eq!(here.stdout(left), "newolde\n");
}

#[test]
fn a_concurrent_change_stops_the_undo_and_is_named() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create -p /app/gone old; rookeeper create /app/db old");
    here.stdout("rookeeper rm /app/gone; rookeeper set /app/db bad; rookeeper create /app/new ''");
    for (change, message) in [
        ("set /app/db other", "/app/db was changed"),
        ("create /app/gone other", "/app/gone was created"),
        ("create /app/new/child other", "/app/new got a child"),
        ("rm /app/new/child", "/app/new/child was deleted"),
    ] {
        let mut change = here.command(&format!("rookeeper {change}"));
        let change = move |_| assert!(change.output().unwrap().status.success());
        let (output, _) = run_disturbed(&here, &format!("{undo} /app --prune --yes"), 0, change);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains(message) && stderr.contains("nothing was written"), "{stderr}");
        assert_eq!(
            (output.status.code(), &*here.stdout("rookeeper get /app/db")),
            (Some(1), "other")
        );
    }
}

#[test]
fn a_large_undo_is_split_and_keeps_its_names_from_other_clients() {
    let here = Workspace::new();
    let mut session = open(&here);
    session.create("/q", b"", CreateMode::Persistent).unwrap();
    let item = session.create("/q/n-", b"", CreateMode::PersistentSequential).unwrap();
    session.create("/q/n-", b"", CreateMode::PersistentSequential).unwrap();
    let longest = vec![7; 0xf_ffff - 20 - item.len()];
    session.set_data(&item, &longest).unwrap();
    let undo = undo_after(&here, "");
    here.stdout("rookeeper rm -r /q");
    let mut put = here.command("rookeeper create -s /q/n- ''");
    let put = move |_| assert!(put.output().unwrap().status.success());
    let (output, _) = run_disturbed(&here, &format!("{undo} /q --yes"), 1, put);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(session.children("/q", false).unwrap().len(), 3);
    assert!(session.get_data(&item, false).unwrap().0 == Some(longest));
}

#[test]
fn an_undo_keeps_its_session_while_its_plan_waits_for_a_pager() {
    let here = Workspace::new();
    let mut session = open(&here);
    session.create("/app", b"", CreateMode::Persistent).unwrap();
    // The plan must not fit in a pipe.
    for number in 0..20 {
        session.create(&format!("/app/{number:010000}x"), b"", CreateMode::Persistent).unwrap();
    }
    let undo = undo_after(&here, "");
    here.stdout("rookeeper rm -r /app");

    let pager = "{ read -r title; sleep 8; tail -n 1; }";
    assert_eq!(here.stdout(&format!("{undo} /app --timeout 4 --yes | {pager}")), "Applied.\n");
    assert_eq!(open(&here).children("/app", false).unwrap().len(), 20);
}

#[test]
fn acls_and_lifetimes_return_below_a_chroot() {
    let here =
        Workspace::with(|settings| settings.line("extendedTypesEnabled=true").line(NO_OPERATORS));
    let login = "export ROOKEEPER_AUTH=digest:u:p";
    let create = "rookeeper create -p --acl auth::cdrwa /app/own ''; rookeeper shell create -c /app/own/c
                  rookeeper shell create -t 600000 /app/own/t; rookeeper shell setAcl /app auth::ra";
    let undo = undo_after(&here, &format!("{login}; {create}; rookeeper export /app then.json"));
    here.stdout(&format!(
        "{login}; rookeeper shell setAcl /app auth::cdrwa; rookeeper rm -r /app/own"
    ));
    here.expect(&format!("{undo} /app --yes"), 1, "Insufficient permission");
    let output = here.run(&format!("{login}; {undo} / --server $ROOKEEPER_SERVER/app --yes"), 0);
    assert!(output.stdout.contains("container)") && output.stdout.contains("TTL 600000 ms)"));
    assert_eq!(output.stderr.matches("gets an interim ACL").count(), 1, "{}", output.stderr);
    here.stdout(&format!("{login}; rookeeper export /app | cmp - then.json"));
    let log = here.stdout("rookeeper txnlog data/version-2/log.1");
    assert_eq!(["createContainer", "createTTL"].map(|it| log.matches(it).count()), [2, 2], "{log}");
}

#[test]
fn old_data_is_not_written_under_an_acl_that_may_be_another() {
    let here = Workspace::with(|settings| settings.line(NO_OPERATORS));
    let create = "rookeeper create --acl auth::rw /secret";
    let undo = undo_after(&here, &format!("{create} old --auth digest:u:first"));
    here.stdout(&format!("rookeeper rm /secret; {create} new --auth digest:u:second"));
    here.expect(&format!("{undo} /secret --yes --auth digest:u:second"), 1, "needs ADMIN");
    assert_eq!(here.stdout("rookeeper get /secret --auth digest:u:second"), "new");
}

#[test]
fn what_cannot_be_undone_is_refused_with_its_cause() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create -p /a/b/c ''");
    here.stdout("rookeeper rm -r /a");
    here.expect(&format!("{undo} /a/b/c --yes"), 1, "because /a does not exist");
    here.expect(&format!("{undo} /zookeeper/config --yes"), 1, "belongs to the ensemble");
    here.expect(&format!("{undo} /a --server $CLOSED --yes"), 125, &here.closed);
    let remote = "unset ROOKEEPER_SERVER; rookeeper undo /a --to -1m --url http://$CLOSED";
    here.expect(remote, 2, "name the servers with --server");
    here.expect(&format!("{undo} /typo --yes"), 1, "nothing to restore");
}

#[test]
fn the_history_of_another_ensemble_is_refused_whichever_is_ahead() {
    let (production, test) = (Workspace::new(), Workspace::new());
    let undo = undo_after(&test, "rookeeper create -p /app/test ''");
    test.stdout("rookeeper backup --config zoo.cfg b.tar");
    let there = format!("ROOKEEPER_SERVER={}", production.address);
    let undo = format!("{there} {undo} /app --prune --yes");
    test.expect(&undo, 1, "another ensemble: the servers are only at");
    production
        .stdout("for n in $(seq 9); do rookeeper ls /; done; rookeeper create -p /app/real ''");
    test.expect(&undo, 1, "another ensemble: it ends at");
    test.expect(&undo.replace("--config zoo.cfg", "--archive b.tar"), 1, "the creation of /app");
    test.stdout("for n in $(seq 20); do rookeeper ls /; done");
    test.expect(&undo.replace("--prune", ""), 1, "the servers are only at");
    assert_eq!(production.stdout("rookeeper ls /app"), "real\n");
    test.stdout(&format!("{undo} --other-ensemble"));
    assert_eq!(production.stdout("rookeeper ls /app"), "test\n");
}

#[test]
fn no_value_is_readable_under_the_acl_of_the_other_at_any_step() {
    let here = Workspace::new();
    let admin = "--auth digest:admin:p";
    let set = |acl: &str, value: &str| {
        format!(
            "rookeeper shell -e {admin} setAcl /db {acl},auth::cdrwa; rookeeper set {admin} /db {value}"
        )
    };
    let acl_of = |user: &str| {
        format!("digest:{}:r", tree::DigestScheme::default().identity(&format!("{user}:p")))
    };
    here.stdout("rookeeper create /db ''");
    for (old_acl, refused) in
        [("world:anyone:r".to_owned(), "ann:new"), (acl_of("ann"), "ann:new bob:old")]
    {
        let undo = undo_after(
            &here,
            &format!("{}; rookeeper export {admin} /db db.json", set(&old_acl, "old")),
        );
        let check = format!(
            "for it in {refused}; do test \"$(rookeeper get /db --auth digest:${{it%:*}}:p)\" != ${{it#*:}}; done"
        );
        for command in [format!("{undo} /db --yes"), "rookeeper import -f db.json /db".into()] {
            for write in 0.. {
                here.stdout(&set(&acl_of("bob"), "new"));
                let mut check = here.command(&check);
                let check = move |_| {
                    assert!(check.output().unwrap().status.success(), "before write {write}")
                };
                let (output, is_reached) =
                    run_disturbed(&here, &format!("{command} {admin}"), write, check);
                assert!(output.status.success(), "{output:?}");
                here.stdout(&format!("rookeeper export {admin} /db | cmp - db.json"));
                if !is_reached {
                    break;
                }
            }
        }
    }
}

#[test]
fn an_excluded_subtree_stays_with_its_ancestors() {
    let here = Workspace::new();
    let undo = undo_after(&here, "for p in live live2; do rookeeper create -p /app/$p old; done");
    here.stdout(
        "for p in live live2; do rookeeper set /app/$p new; rookeeper create -p /app/x/$p ''; done",
    );
    here.expect(&format!("{undo} /app --exclude /app/lvie --yes"), 1, "no such descendant");
    here.stdout(&format!("{undo} /app --exclude /app/live --exclude /app/x/live --prune --yes"));
    assert_eq!(
        here.stdout("rookeeper get /app/live; rookeeper get /app/live2; rookeeper ls /app/x"),
        "newoldlive\n"
    );
}

#[test]
fn unknown_counters_and_unknown_clients_are_no_success() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create /q ''");
    here.stdout("rookeeper rm /q; rookeeper backup --history --config zoo.cfg b.tar");
    let piped = undo.replace("--config zoo.cfg", "--archive -") + " /q < b.tar";
    here.expect(&piped, 1, "sequence numbers may recur");
    here.stdout(&format!("{piped} --no-counters"));
    here.stdout(
        "cp -r data copy; cd copy/version-2; rm -f rookeeper.writers; mkdir rookeeper.writers",
    );
    here.expect("rookeeper history /q --data-dir copy", 1, "cannot read a record of clients");
}

#[test]
fn the_printed_command_covers_a_loop_of_deletes_and_no_lock() {
    let here = Workspace::new();
    here.stdout(
        "for n in 1 2 3; do rookeeper create -p /app/$n ''; done
         for n in 1 2 3; do rookeeper rm /app/$n; done; rookeeper lock /app -- true
         $(rookeeper history /app -r --config zoo.cfg 2>&1 | grep 'rookeeper undo') --yes",
    );
    assert_eq!(here.stdout("rookeeper ls /app"), "1\n2\n3\n");
}

#[test]
fn a_gap_in_the_history_does_not_hide_another_ensemble() {
    let (production, mut test) = (Workspace::new(), Workspace::new());
    let undo = undo_after(&test, "rookeeper create /app test");
    for _ in 0..3 {
        let server = test.server.as_mut().unwrap();
        server.terminate().and_then(|_| server.restart()).unwrap();
        test.stdout("rookeeper ls /");
    }
    test.stdout("rm $(ls -tr data/version-2/log.* | sed -n 2p)");
    production.stdout("rookeeper ls /; rookeeper ls /; rookeeper create /app real");
    let undo = format!("ROOKEEPER_SERVER={} {undo} /app --yes", production.address);
    test.expect(&undo, 1, "another ensemble");
    assert_eq!(production.stdout("rookeeper get /app"), "real");
}

#[test]
fn an_archive_fits_the_ensemble_with_its_id_and_no_other() -> anyhow::Result<()> {
    let start = || Ensemble::of(&harness::ours(2)).start();
    let (own, other, mut here) = (start()?, start()?, Workspace::without_server());
    here.address = own.addr(1).to_string();
    let config = own.folder(1).join("zoo.cfg");
    let undo = undo_after(&here, "rookeeper create /app old");
    here.stdout(&format!("rookeeper backup --config {} b.tar", config.display()));
    let undo = undo.replace("--config zoo.cfg", "--archive b.tar") + " /app --yes";
    let recreate = "for n in $(seq 9); do rookeeper ls /; done; rookeeper create -p /app/new ''";
    here.stdout(&format!("rookeeper rm /app; {recreate}; {undo} --prune"));
    here.address = other.addr(1).to_string();
    here.expect(&format!("{recreate}; {undo}"), 1, "another ensemble: its id is");
    Ok(())
}

#[test]
fn an_interim_acl_gives_other_clients_of_the_address_no_way_to_a_secret() {
    let here = Workspace::new();
    let owner = "export ROOKEEPER_AUTH=digest:a:p";
    let create = "rookeeper create --acl auth::cdrwa /s secret; rookeeper create /s/child ''";
    let undo = undo_after(&here, &format!("{owner}; {create}; rookeeper export /s s.json"));
    for command in [format!("{undo} /s --yes"), "rookeeper import s.json /s".into()] {
        for write in 0.. {
            here.stdout(&format!("{owner}; rookeeper rm -r /s"));
            let mut seize = here.command("rookeeper shell -e setAcl /s world:anyone:r");
            let seize = move |_| assert!(!seize.output().unwrap().status.success(), "{write}");
            let (output, is_reached) = run_disturbed(&here, &command, write, seize);
            assert!(output.status.success(), "{output:?}");
            here.stdout(&format!("{owner}; rookeeper export /s | cmp - s.json"));
            if !is_reached {
                break;
            }
        }
    }
}

#[test]
fn a_variable_that_lists_the_member_leaves_the_operator_its_rights() {
    let here = Workspace::new();
    let undo = undo_after(&here, "rookeeper create --acl ip:192.0.2.1:r /locked old");
    here.stdout("rookeeper shell --config zoo.cfg set /locked new");
    here.stdout(&format!("ROOKEEPER_SERVER=$CLOSED,$ROOKEEPER_SERVER {undo} /locked --yes"));
    assert!(here.stdout("rookeeper shell --config zoo.cfg get /locked").contains("old"));
}

#[test]
fn the_printed_commands_cover_an_accident_beside_a_consumer_and_a_whole_multi() {
    let here = Workspace::new();
    here.stdout(
        "for n in 1 2 3 4; do rookeeper create -p /s/queue/$n ''; done
         rookeeper create -p /s/cfg/a ''; rookeeper rm -r /s/cfg
         seq -f 'delete /s/queue/%g' 4 | rookeeper shell",
    );
    let hints = "rookeeper history /s -r --config zoo.cfg 2>&1 | grep 'rookeeper undo'";
    let applied = here.stdout(&format!("$({hints} | grep /s/cfg) --yes"));
    assert!(!applied.contains("--prune"), "{applied}");
    assert_eq!(here.stdout("rookeeper ls /s/cfg; rookeeper ls /s/queue"), "a\n");
    // That undo was a multi.
    assert_eq!(here.stdout(&format!("$({hints} | tail -1) --yes >&2; rookeeper ls /s")), "queue\n");
}
