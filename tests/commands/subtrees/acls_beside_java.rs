//! `rookeeper acl` beside Curator clients, and on Apache ZooKeeper.

use std::fs;

use anyhow::{Context, Result};
use harness::ensemble::Ensemble;
use harness::{
    Endpoint, ForeignClient, Kind, Release, Server, Settings, Workspace, ours, workspace,
};

const SUPERUSER: &str =
    "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The code blocks of the page in one language.
fn blocks(language: &str) -> Result<Vec<String>> {
    let page = fs::read_to_string(workspace::root().join("docs/operations/securing-a-tree.md"))?;
    let blocks = page.split("```").filter_map(|it| it.strip_prefix(language)?.strip_prefix('\n'));
    Ok(blocks.map(str::to_owned).collect())
}

/// The number of znodes depends on who waits for the lock.
fn without_counts(text: &str) -> String {
    text.replace(|it: char| it.is_ascii_digit(), "")
}

#[test]
fn the_page_secures_a_tree_beside_curator_clients() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).customize(|_, it| it.line(SUPERUSER)).start()?;
    let mut here = Workspace::without_server();
    here.address = ensemble.connect_string();
    here.stdout("rookeeper create -p /app/orders; rookeeper create /app/lock");

    let [login, look, dry_run, set, finish, go_back] = &blocks("sh")?[..] else { panic!("steps") };
    let [open, _, closed] = &blocks("text")?[..] else { panic!("outputs") };
    let variable = dry_run.lines().next().context("the step is empty")?;
    let run = |step: &str, exit_code| {
        let script = format!("{login}{variable}\n{step}").replace("PASSWORD", "test");
        here.run(&script.replace("--observe 1m", "--observe 2"), exit_code).stdout
    };

    let servers = Endpoint::plain(&here.address);
    let mut app = ForeignClient::in_java("curator", "Secured", &servers, here.folder.path())?;
    let forgotten = app.call("start old open")?;
    let prepared = app.call("start a login")?;
    assert_eq!(without_counts(&run(look, 0)), without_counts(open));

    let report = run(dry_run, 1);
    for part in ["1 would be refused, 1 would pass", &forgotten, "needs write on /app/orders"] {
        assert!(report.contains(part), "{part}: {report}");
    }
    assert!(!report.contains(&prepared), "{report}");

    app.call("stop old")?;
    app.call("start b login")?;
    let report = run(set, 0);
    assert!(report.contains("0 would be refused, 2 would pass"), "{report}");
    here.expect("rookeeper get /app/orders", 1, "permission denied");

    for (old, new) in [("a", "c"), ("b", "d")] {
        app.call(&format!("start {new} private"))?;
        app.call(&format!("stop {old}"))?;
    }
    let report = run(finish, 0);
    assert!(without_counts(&report).ends_with(&without_counts(closed)), "{report}");

    run(go_back, 0);
    here.stdout("rookeeper acl get /app/orders | grep world:anyone:cdrwa");
    app.call("check c")?;
    app.call("check d")?;
    app.shutdown()
}

#[test]
fn the_page_quotes_the_clients() -> Result<()> {
    let source = fs::read_to_string(workspace::root().join("dev/clients/java/Secured.java"))?;
    let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");

    let blocks = blocks("java")?;
    assert_eq!(blocks.len(), 2);
    for block in blocks {
        assert!(words(&source).contains(&words(&block)), "{block}");
    }
    Ok(())
}

fn check_on_java(release: Release) -> Result<()> {
    let server = Server::temporary(Kind::Java(release), |folder| Settings::new(folder))?;
    let mut here = Workspace::without_server();
    here.address = server.addr().to_string();
    here.stdout("rookeeper create -p /app/a/b; rookeeper acl get -R /app --json > acls.json");

    let set = "rookeeper acl set -R /app --auth digest:app:secret --observe 0.1";
    here.expect(&format!("{set} ip:192.0.2.1:cdrwa"), 1, "would lock you out");
    here.expect(&format!("{set} nonsense:a:cdrwa"), 1, "rejects the ACL");
    here.expect(&format!("{set} auth::cdrwa --dry-run"), 1, "not checked");

    let report = here.stdout(&format!("{set} auth::cdrwa"));
    assert!(report.contains("not checked") && report.contains("changed: 3"), "{report}");
    here.expect("rookeeper get /app/a/b", 1, "permission denied");
    assert!(here.stdout(&format!("{set} auth::cdrwa")).contains("changed: 0"));

    here.stdout(
        "rookeeper acl set --from acls.json --auth digest:app:secret
         rookeeper acl get -R /app --json | cmp - acls.json",
    );
    Ok(())
}

#[test]
fn acls_are_set_and_put_back_on_apache_zookeeper() -> Result<()> {
    check_on_java(Release::V3_9)
}

#[test]
fn acls_are_set_and_put_back_on_a_server_without_who_am_i() -> Result<()> {
    check_on_java(Release::V3_4_14)
}
