//! Subtrees and their history in the console of `rookeeper server`, for an anonymous tab.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use harness::client::Session;
use harness::{ChildProcess, Workspace, ports};
use serde_json::{Value, json};

use crate::console::api::Tab;

struct Development {
    here: Workspace,
    server: SocketAddr,
    console: SocketAddr,
    tab: Tab,
    _process: ChildProcess,
}

impl Development {
    fn start(options: &str) -> Result<Development> {
        let here = Workspace::without_server();
        let [server, console] =
            [(); 2].map(|()| SocketAddr::from(([127, 0, 0, 1], ports::free(1))));
        let flag = format!("-Dzookeeper.rookeeper.consolePort={}", console.port());
        let command = format!("exec rookeeper server {flag} --port {} {options}", server.port());
        let mut process = here.command(&command).start()?;
        process.wait_for_line("console is at")?;

        let tab = Tab::new(console, "localhost", "").open()?;
        Ok(Development { here, server, console, tab, _process: process })
    }

    fn run(&self, script: &str) -> String {
        self.here.stdout(&format!("ROOKEEPER_SERVER={}; {script}", self.server))
    }

    /// Runs commands of the shell in one session, which has signed in.
    fn shell(&self, lines: &str) {
        self.here.write("lines", lines.replace("; ", "\n"));
        self.run("rookeeper shell --stop-on-error --auth digest:ann:pw < lines");
    }

    fn history(&self, path: &str) -> Result<Value> {
        self.tab.call("history", &json!({"path": path}))
    }

    fn undo(&self, mut request: Value) -> Result<Value> {
        request["fingerprint"] = self.tab.call("undo", &request)?["fingerprint"].take();
        let applied = self.tab.call("undo", &request)?;
        ensure!(applied["isApplied"] == true, "{applied}");
        Ok(applied)
    }

    /// Presses Restore for the first entry.
    fn restore(&self, history: &Value) -> Result<Value> {
        let Value::Object(entry) = &history["deleted"][0] else { anyhow::bail!("{history}") };
        let (path, to, session) = (&entry["path"], &entry["before"], &entry["session"]);
        self.undo(json!({"path": path, "to": to, "deletedBy": session, "missingOnly": true}))
    }
}

#[test]
fn a_restore_is_whole_although_other_clients_have_worked_in_the_subtree() -> Result<()> {
    let it = Development::start("")?;
    it.run("for name in a b c queue/item; do rookeeper create -p /app/t/$name value; done");
    let [mut deleter, mut consumer] = [(); 2].map(|()| Session::open(it.server, 30_000).unwrap());

    ["a", "b"].iter().try_for_each(|name| deleter.delete(&format!("/app/t/{name}")))?;
    consumer.delete("/app/t/queue/item")?;
    ["/c", "/queue", ""].iter().try_for_each(|name| deleter.delete(&format!("/app/t{name}")))?;
    it.run("rookeeper create -p /app/t/lock");

    let history = it.history("/app")?;
    ensure!(history["deleted"][0]["others"]["count"] == 1, "{history}");
    ensure!(it.restore(&history)?["created"] == 4);
    ensure!(it.run("rookeeper ls /app/t; rookeeper ls /app/t/queue") == "a\nb\nc\nlock\nqueue\n");
    ensure!(it.history("/app")?["deleted"] == json!([]));
    Ok(())
}

#[test]
fn parents_that_a_client_has_created_again_get_their_data_and_acls_back() -> Result<()> {
    let it = Development::start("")?;
    it.shell("create /app; create /app/t a world:anyone:cdr; create /app/t/locks b");
    it.shell("create /app/t/own old; deleteall /app/t");
    it.run("rookeeper create -p /app/t/locks; rookeeper create /app/t/own new");

    let restored = it.restore(&it.history("/app")?)?;
    ensure!(restored["created"] == 2 && restored["preempted"] == 1, "{restored}");
    ensure!(it.run("for path in t t/locks t/own; do rookeeper get /app/$path; done") == "abnew");
    ensure!(it.run("rookeeper shell getAcl /app/t").contains(": cdr\n"));
    ensure!(it.history("/app")?["deleted"] == json!([]));
    Ok(())
}

#[test]
fn a_repeated_deletion_is_undone_to_the_last_data_of_each_znode() -> Result<()> {
    let it = Development::start("")?;
    it.run("for name in a b; do rookeeper create -p /app/t/$name old; done");
    let mut deleter = Session::open(it.server, 30_000)?;

    ["a", "b"].iter().try_for_each(|name| deleter.delete(&format!("/app/t/{name}")))?;
    it.run("rookeeper create /app/t/a new; rookeeper create /app/t/b");
    ["/a", "/b", ""].iter().try_for_each(|name| deleter.delete(&format!("/app/t{name}")))?;

    it.restore(&it.history("/app")?)?;
    ensure!(it.run("rookeeper get /app/t/a; rookeeper get /app/t/b") == "newold");
    Ok(())
}

#[test]
fn an_undo_from_the_delete_of_a_directory_has_its_descendants() -> Result<()> {
    let it = Development::start("")?;
    it.run("rookeeper create -p /app/a/b/c value; rookeeper create /app/a/earlier");
    it.shell("delete /app/a/earlier; deleteall -b 1 /app/a/b");

    let to = it.history("/app")?["changes"][0]["before"].take();
    it.undo(json!({"path": "/app", "to": to, "prune": true}))?;
    ensure!(it.run("rookeeper ls /app/a; rookeeper get /app/a/b/c") == "b\nvalue");
    Ok(())
}

#[test]
fn a_raised_counter_hides_nothing() -> Result<()> {
    let it = Development::start("")?;
    it.run("rookeeper queue put /q a b; rookeeper queue take /q; rookeeper rm -r /q");

    let history = it.history("/q")?;
    it.restore(&history)?;
    let plan =
        it.tab.call("undo", &json!({"path": "/q", "to": history["deleted"][0]["before"]}))?;
    ensure!(plan["failure"].is_null(), "{plan}");
    Ok(())
}

#[test]
fn a_protected_ancestor_hides_the_history_below_it() -> Result<()> {
    let it = Development::start("")?;
    it.shell("create /p x auth::cdrwa; create /p/a; create /p/a/b secret; deleteall /p/a");

    for step in ["sync /", "delete /p"] {
        it.shell(step);
        let history = it.history("/p/a/b")?;
        ensure!(history["total"] == 0 && history["deleted"] == json!([]), "{history}");
        ensure!(it.tab.outcome("undo", &json!({"path": "/p/a/b", "to": "0x5"}))? == "NoAuth");

        let probe = json!({"path": "/p/a/b", "to": "0x5", "deletedBy": "0x1", "missingOnly": true});
        ensure!(it.tab.outcome("undo", &probe)? == "NoAuth");
    }
    Ok(())
}

#[test]
fn a_busy_hidden_znode_displaces_no_change_and_prevents_no_undo_of_its_siblings() -> Result<()> {
    let it = Development::start("")?;
    it.shell("create /app; create /app/a; create /app/b; create /app/hidden x auth::cdrwa");
    it.shell(&["set /app/hidden y"; 250].join("; "));
    let history = it.history("/app")?;
    ensure!(history["total"] == 3 && history["changes"][2]["path"] == "/app", "{history}");

    let selection = json!({"path": "/app", "selected": "/app/a\n/app/b", "znodes": 2});
    ensure!(it.tab.call("can-undo", &selection)?["state"] == "yes");
    let deleted = it.tab.call("delete", &selection)?;
    let (to, session) = (&deleted["before"], &deleted["session"]);
    it.undo(json!({"path": "/app", "to": to, "deletedBy": session, "missingOnly": true}))?;
    ensure!(it.run("rookeeper ls /app") == "a\nb\nhidden\n");
    Ok(())
}

#[test]
fn no_change_after_a_preview_is_overwritten() -> Result<()> {
    let it = Development::start("")?;
    it.run("rookeeper create /from new; rookeeper create /to old");
    let file = BASE64.encode(it.run("rookeeper export /from"));

    for (operation, mut request) in [
        ("copy", json!({"path": "/from", "target": "/to", "isMove": true, "overwrite": true})),
        ("import", json!({"path": "/to", "file": file, "overwrite": true})),
    ] {
        let mut preview = it.tab.call(&format!("preview-{operation}"), &request)?;
        request["fingerprint"] = preview["fingerprint"].take();
        it.run("rookeeper rm /to; rookeeper create /to later");

        ensure!(it.tab.outcome(operation, &request)? == "BadVersion", "{operation}");
        ensure!(it.run("rookeeper get /to; rookeeper get /from") == "laternew");
    }
    Ok(())
}

#[test]
fn only_a_direct_browser_of_a_server_on_loopback_closes_sessions() -> Result<()> {
    for (options, header, expected) in [
        ("", "", "ok"),
        ("", "X-Forwarded-For: 192.0.2.1\r\n", "NoAuth"),
        ("--listen 0.0.0.0", "", "NoAuth"),
    ] {
        let it = Development::start(options)?;
        let mut victim = Session::open(it.server, 30_000)?;
        let tab = Tab::new(it.console, "localhost", "").with_headers(header).open()?;

        let outcome = tab.outcome("close-session", &json!({"id": victim.id.to_string()}))?;
        ensure!(outcome == expected, "{options} {header}: {outcome}");
        ensure!(victim.ping().is_err() == (expected == "ok"));
    }
    Ok(())
}
