//! `rookeeper acl`.

use anyhow::Result;
use harness::Workspace;
use harness::client::Session;
use rustix::process::Signal;
use serde_json::json;
use wire::CreateMode;

use crate::commands::runbooks::beside;

const APP: &str = "--auth digest:app:secret";
const OPEN: &str = "world:anyone:cdrwa";

fn with_tree() -> Workspace {
    let here = Workspace::with(|it| it.line("forceSync=no"));
    here.stdout("for path in /app/a/x /app/a-b /app/b; do rookeeper create -p $path v; done");
    here
}

/// All ACLs, as the superuser sees them.
fn acls(here: &Workspace) -> String {
    here.stdout("rookeeper acl get -R / --config zoo.cfg")
}

fn app_entry() -> String {
    format!("digest:{}", tree::DigestScheme::default().identity("app:secret"))
}

#[test]
fn a_subtree_gets_its_acl_once() {
    let here = with_tree();
    let before = acls(&here);
    let set = format!("rookeeper acl set -R /app auth::cdrwa {APP} --observe 0");

    let plan = here.stdout(&format!("{set} --dry-run"));
    assert!(plan.contains("5, such as /app: world:anyone:cdrwa -> auth::cdrwa"), "{plan}");
    assert_eq!(acls(&here), before);

    here.expect(&set, 0, "new znodes do not inherit");
    let entry = format!("{}:cdrwa", app_entry());
    assert_eq!(acls(&here).matches(&entry).count(), 5);
    assert_eq!(here.stdout(&format!("rookeeper acl get /app {APP}")), format!("/app  {entry}\n"));

    let again = here.json(&format!("{set} --json"), 0);
    assert_eq!((&again["plan"]["unchanged"], &again["outcome"]["set"]), (&json!(5), &json!(0)));
}

#[test]
fn a_change_that_cannot_be_whole_writes_nothing() {
    let here = with_tree();
    here.stdout(
        "rookeeper create --acl world:anyone:r /app/b/fixed
         rookeeper create --acl world:anyone:c /app/a/hidden",
    );
    let before = acls(&here);

    for (arguments, exit_code, cause) in [
        ("-R /app/b world:anyone:ra", 1, "/app/b/fixed; this client lacks ADMIN"),
        ("-R /app/a world:anyone:ra", 1, "/app/a/hidden; this client lacks READ"),
        ("/app auth::cdrwa", 1, "`auth` needs a login"),
        ("/app world:anyone:a,ip:nonsense:r", 1, "rejects the ACL"),
        ("/app world:anyone:rx", 2, "does not have the form"),
        ("/app digest:app:hunter2:cdrwa", 2, "locks that user out"),
        ("/app auth:app:hunter2:cdrwa", 2, "takes no name"),
        ("/none world:anyone:a", 1, "does not exist"),
        ("/app --from acls.json", 2, "cannot be used with"),
    ] {
        let output = here.run(&format!("rookeeper acl set {arguments}"), exit_code);
        assert!(!output.expect_stderr(cause).stderr.contains("hunter2"));
    }
    assert_eq!(acls(&here), before);
}

#[test]
fn a_lockout_needs_its_flag() {
    let here = with_tree();
    let before = acls(&here);
    let set = |rest: &str| format!("rookeeper acl set -R {rest} {APP} --observe 0 --force");

    let other_password = tree::DigestScheme::default().identity("app:other");
    for acl in ["auth::cdrw", "ip:192.0.2.1:cdrwa", &format!("digest:{other_password}:cdrwa")] {
        here.expect(&set(&format!("/app {acl}")), 1, "would lock you out");
    }
    for acl in ["ip:127.0.0.0/8:a", &format!("{}:a", app_entry())] {
        here.stdout(&set(&format!("/app {acl} --dry-run")));
    }
    assert_eq!(acls(&here), before);

    // The parent's new ACL does not keep the command from the children.
    here.stdout(&set("/app ip:192.0.2.1:r --allow-lockout"));
    assert_eq!(acls(&here).matches("ip:192.0.2.1:r").count(), 5);
    here.stdout("rookeeper acl set -R /app ip:192.0.2.2:r --config zoo.cfg --observe 0");
}

#[test]
fn a_hash_of_another_algorithm_is_a_lockout() {
    let here = Workspace::with(|it| it.line("DigestAuthenticationProvider.digestAlg=SHA-256"));
    let set = |acl: &str| format!("rookeeper acl set /app {acl}:cdrwa {APP} --observe 0");
    here.stdout("rookeeper create /app");

    here.expect(&set(&app_entry()), 1, "would lock you out");
    here.stdout(&set("auth:"));
    assert!(here.stdout(&set("auth:")).contains("Znodes changed: 0"));
}

#[test]
fn only_the_servers_own_subtree_is_left_out() {
    let here = with_tree();
    let set = "rookeeper acl set -R / world:anyone:ra --observe 0";
    here.stdout("rookeeper create /app/zookeeper");

    here.stdout(&format!("{set} --server $ROOKEEPER_SERVER/app"));
    assert!(acls(&here).contains("/app/zookeeper  world:anyone:ra\n"));

    here.expect(set, 0, "/zookeeper keeps its ACLs");
    let after = acls(&here);
    assert!(after.starts_with("/  world:anyone:ra\n"), "{after}");
    assert!(after.contains(&format!("\n/zookeeper  {OPEN}\n")), "{after}");
}

#[test]
fn saved_acls_return_except_on_new_znodes() {
    let here = with_tree();
    here.stdout(
        "export ROOKEEPER_AUTH=digest:app:secret
         rookeeper acl set /app/a auth::cdrwa,world:anyone:r --observe 0
         rookeeper acl get -R /app --json > acls.json
         rookeeper acl set -R /app auth::cdrwa --observe 0
         rookeeper set /app/a live; rookeeper rm /app/a-b
         rookeeper rm /app/b; rookeeper create --acl auth::cdrwa /app/b private",
    );

    let result = here.json(&format!("rookeeper acl set --from - {APP} --json < acls.json"), 0);
    assert_eq!(result["check"], "not needed");
    assert_eq!(result["plan"]["recreated"]["samples"], json!(["/app/b"]));
    assert_eq!(result["plan"]["deleted"]["samples"], json!(["/app/a-b"]));

    let own = app_entry();
    assert_eq!(
        here.stdout(&format!("rookeeper acl get -R /app {APP}")),
        format!(
            "/app  {OPEN}\n/app/a  {own}:cdrwa,world:anyone:r\n/app/a/x  {OPEN}\n/app/b  {own}:cdrwa\n"
        )
    );
    assert_eq!(here.stdout("rookeeper get /app/a"), "live");

    let elsewhere = "rookeeper acl set --from acls.json --server $ROOKEEPER_SERVER/app";
    here.expect(elsewhere, 1, "another ensemble or chroot");
}

#[test]
fn a_masked_or_unreadable_acl_is_neither_saved_nor_set_silently() {
    let here = with_tree();
    here.stdout(&format!(
        "rookeeper acl set /app/a auth::cdrwa,world:anyone:r {APP} --observe 0
         rookeeper acl set /app/b auth::cdrwa {APP} --observe 0"
    ));
    let before = acls(&here);

    here.expect("rookeeper acl get /app/a", 0, "digest hashes show as x");
    here.expect("rookeeper acl get -R /app", 1, "Insufficient permission : /app/b");
    here.expect("rookeeper acl get -R /app --json > acls.json", 1, "not saved");

    here.stdout("rookeeper acl set /app world:anyone:ra --observe 0");
    here.expect(&format!("rookeeper acl set --from acls.json {APP}"), 1, "hashes: /app/a, /app/b");
    assert_eq!(acls(&here), before);
}

#[test]
fn anonymous_access_is_listed_by_subtree() {
    let here = with_tree();
    here.stdout(&format!(
        "rookeeper acl set -R /app auth::cdrwa {APP} --observe 0
         rookeeper acl set /app/a-b auth::cdrwa,world:anyone:r,ip:10.0.0.0/8:rw {APP}
         for path in /app/a/1/below /app/a/2; do rookeeper create -p $path {APP}; done"
    ));

    let listing = here.stdout("rookeeper acl anonymous /app --config zoo.cfg");
    let expected = "\
ZNODES  ANONYMOUS CLIENTS MAY               SUBTREE
4       nothing                             /app
1       read; write from 10.0.0.0/8         /app/a-b
3       read, write, create, delete, admin  /app/a/1 and 1 more beside it
";
    assert_eq!(listing, expected);

    let partial = here.json("rookeeper acl anonymous --json", 1);
    assert_eq!(partial["unreadable"]["samples"], json!(["/app"]));
}

#[test]
fn a_client_that_would_break_stops_the_change() -> Result<()> {
    let here = with_tree();
    let before = acls(&here);
    let open = || Session::open(here.address.parse()?, 30_000);
    let (mut watcher, mut member, _idle) = (open()?, open()?, open()?);
    watcher.get_data("/app/a/x", true)?;
    member.auth_digest("app:secret")?;
    member.get_data("/app/a/x", true)?;

    let set = format!("rookeeper acl set -R /app auth::cdrwa {APP} --config zoo.cfg --observe 0.2");
    let result = here.json(&format!("{set} --dry-run --json"), 1);
    let clients = &result["clients"];
    let [refused] = &clients["refused"].as_array().unwrap()[..] else { panic!("{result}") };
    assert_eq!(refused["session"]["id"], watcher.id.to_string());
    assert_eq!(refused["refusals"][0]["path"], "/app/a/x");
    assert_eq!(
        clients["passed"].as_u64().unwrap() + clients["idle"].as_array().unwrap().len() as u64,
        2
    );

    here.expect(&set, 1, "would break clients");
    assert_eq!(acls(&here), before);

    assert!(here.stdout(&format!("{set} --force")).contains("watch /app/a/x needs read"));
    assert!(watcher.get_data("/app/a/x", false).is_err());
    member.get_data("/app/a/x", false).map(drop)
}

#[test]
fn the_silent_holder_of_a_lock_stops_the_change() -> Result<()> {
    let here = with_tree();
    let mut holder = Session::open(here.address.parse()?, 30_000)?;
    holder.create("/app/b/lock", b"", CreateMode::Ephemeral)?;

    let set = format!("rookeeper acl set -R /app auth::cdrwa {APP} --config zoo.cfg --observe 0.1");
    let report = here.run(&set, 1).stdout;
    assert!(report.contains("ephemeral /app/b/lock needs delete on /app/b"), "{report}");
    Ok(())
}

#[test]
fn a_client_that_is_refused_already_does_not_stop_the_change() -> Result<()> {
    let here = with_tree();
    let mut stray = Session::open(here.address.parse()?, 30_000)?;
    stray.get_data("/app/b", true)?;
    let set = format!("rookeeper acl set -R /app {APP} --config zoo.cfg --observe 0.1");
    here.stdout(&format!("{set} auth::cdrwa --force"));

    here.stdout(&format!("{set} auth::cdrwa,ip:192.0.2.1:r"));
    Ok(())
}

#[test]
fn the_clients_of_a_large_file_are_checked_or_nothing_is_changed() -> Result<()> {
    let here = with_tree();
    let mut client = Session::open(here.address.parse()?, 30_000)?;
    let path = |number| format!("/app/b/{number:0>2000}");
    for number in 0..300 {
        client.create(&path(number), b"", CreateMode::Persistent)?;
    }
    client.get_data(&path(299), true)?;

    let operator = format!("{APP} --config zoo.cfg");
    here.stdout(&format!(
        "rookeeper acl set -R /app auth::cdrwa {operator} --observe 0
         rookeeper acl get -R /app --json {operator} > closed.json
         rookeeper acl set -R /app {OPEN} {operator} --observe 0"
    ));
    let restore = format!("rookeeper acl set --from closed.json {operator} --observe 0.1");
    here.expect(&restore, 1, "would break clients");

    // Now no parent changes with its children, so it cannot stand for them.
    here.stdout(&format!("rookeeper acl set /app/b auth::cdrwa {operator} --observe 0"));
    here.expect(&restore, 1, "is not complete");
    client.get_data(&path(299), false).map(drop)
}

#[test]
fn clients_are_checked_under_a_chroot() -> Result<()> {
    let here = Workspace::with(|it| {
        it.line("DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=")
    });
    here.stdout("rookeeper create -p /app/a");
    let mut watcher = Session::open(here.address.parse()?, 30_000)?;
    watcher.get_data("/app/a", true)?;

    let set = "rookeeper acl set /a auth::cdrwa --server $ROOKEEPER_SERVER/app --observe 0.1";
    here.expect(&format!("{set} --auth digest:super:test"), 1, "would break clients");

    // Without the right to trace, only a dry run fails.
    here.expect(&format!("{set} {APP} --dry-run"), 1, "not checked");
    assert!(here.stdout(&format!("{set} {APP}")).contains("Clients not checked"));
    Ok(())
}

/// Changes the tree between the plan of `acl set` and its first write. Returns its output.
fn change_during_check(here: &Workspace, arguments: &str, change: &str) -> Result<(bool, String)> {
    let script = format!("exec rookeeper acl set {arguments} --config zoo.cfg --observe 2 -f 2>&1");
    let mut command = here.command(&script).start()?;
    command.wait_for_line("Znodes to change")?;

    command.signal(Signal::STOP)?;
    here.stdout(change);
    command.signal(Signal::CONT)?;

    let (status, output) = command.finish()?;
    Ok((status.success(), output))
}

#[test]
fn znodes_that_come_and_go_during_a_change_do_not_stay_open() -> Result<()> {
    let here = with_tree();
    let change =
        "printf 'delete /app/a-b\ndelete /app/b\ncreate /app/b\ncreate /app/c\ncreate /app/c/d\n' |
                  rookeeper shell --stop-on-error";

    let (is_success, output) = change_during_check(&here, "-R /app ip:192.0.2.1:r", change)?;
    assert!(is_success && output.contains("them meanwhile: /app/c, /app/c/d"), "{output}");
    assert_eq!(acls(&here).matches("ip:192.0.2.1:r").count(), 6);
    Ok(())
}

#[test]
fn a_restore_keeps_what_other_clients_have_done_meanwhile() -> Result<()> {
    let here = with_tree();
    here.stdout("rookeeper acl get -R /app --json | sed s/cdrwa/ra/ > acls.json");
    let change = "printf 'setAcl /app/a world:anyone:r\ndelete /app/b\ncreate /app/b\n' |
                  rookeeper shell --stop-on-error";

    let (is_success, output) = change_during_check(&here, "--from acls.json", change)?;
    assert!(!is_success && output.ends_with("changed the ACL meanwhile: /app/a"), "{output}");

    let after = acls(&here);
    for line in
        ["/app/a  world:anyone:r\n", "/app/a/x  world:anyone:ra\n", "/app/b  world:anyone:cdrwa\n"]
    {
        assert!(after.contains(line), "{after}");
    }
    Ok(())
}

#[test]
fn a_change_ends_beside_a_client_that_keeps_creating_open_znodes() -> Result<()> {
    let here = with_tree();
    let mut client = Session::open(here.address.parse()?, 30_000)?;
    client.auth_digest("app:secret")?;
    for number in 0..1500 {
        client.create(&format!("/app/a/{number}"), b"", CreateMode::Persistent)?;
    }

    let mut last = client.create("/app/b/n-", b"", CreateMode::EphemeralSequential)?;
    let replace = || {
        let next = client.create("/app/b/n-", b"", CreateMode::EphemeralSequential).unwrap();
        client.delete(&std::mem::replace(&mut last, next)).unwrap();
    };
    beside(replace, || {
        here.stdout(&format!("rookeeper acl set -R /app auth::cdrwa {APP} --observe 0"))
    });

    assert!(!here.stdout(&format!("rookeeper acl get -R /app/a {APP}")).contains(OPEN));
    Ok(())
}
