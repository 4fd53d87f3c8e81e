//! The shell's commands for subtrees, as subcommands.

use harness::Workspace;
use serde_json::json;

#[test]
fn subtrees_are_listed_copied_compared_and_removed() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create -p /app/db/host-1 a");
    for (command, exit_code, stdout) in [
        ("tree /app -L 1", 0, "/app\n└── db\n\n1 znodes\n"),
        ("find /app -- -1", 0, "/app/db/host-1\n"),
        ("cp /app /copy", 0, ""),
        ("diff /app /copy", 0, ""),
        ("rm /copy/db/host-1", 0, ""),
        ("diff /app /copy", 1, "< /db/host-1\n"),
        ("mv /app /copy", 1, ""),
        ("mv -f /app /copy", 0, ""),
        ("find / 'host-*'", 0, "/copy/db/host-1\n"),
        ("rm /copy", 1, ""),
        ("rm -r /copy", 0, ""),
        ("ls /", 0, "zookeeper\n"),
    ] {
        let output = workspace.run(&format!("rookeeper {command}"), exit_code);
        assert_eq!(output.stdout, stdout, "{command}");
    }
    for (command, value) in [
        ("create -p /a/b", json!({ "path": "/a/b" })),
        ("tree /a", json!(["/a", "/a/b"])),
        ("cp /a /b", json!({ "path": "/b", "copied": 2 })),
        ("mv /b /c", json!({ "path": "/c", "moved": 2 })),
        ("export /c file", json!({ "path": "/c", "exported": 2 })),
        ("import file /d", json!({ "path": "/d", "imported": 2 })),
    ] {
        assert_eq!(workspace.json(&format!("rookeeper {command} --json"), 0), value);
    }
    assert_eq!(workspace.stdout("rookeeper shell --json cp /a /e"), "");
}

#[test]
fn an_export_is_piped_to_another_server() {
    let (source, target) = (Workspace::new(), Workspace::new());
    let other = &target.address;
    source.stdout("rookeeper create -p /app/db a");
    source.stdout(&format!("rookeeper export /app | rookeeper import - /new --server {other}"));
    assert_eq!(target.stdout("rookeeper get /new/db"), "a");
    source.stdout(&format!("rookeeper diff /app /new --right-server {other}"));
}

#[test]
fn failures_have_the_exit_codes_of_the_other_subcommands() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create -p --auth digest:u:p --acl auth::cdrwa /app/secret");
    for (command, exit_code, message) in [
        ("export /app file --auth digest:u:p", 0, "exported 2 znodes"),
        ("export /app", 1, "no permission to read 1 znodes"),
        ("tree /missing", 1, "rookeeper: Node does not exist: /missing"),
        ("tree / --auth unknown:x", 1, "rejected the credentials"),
        ("tree app", 2, "[PATH]"),
        ("tree -L deep /", 2, "<DEPTH>"),
        ("cp /app", 2, "<TARGET>"),
        ("cp --counters --no-counters /app /copy", 2, "only one of"),
        ("diff --right-server 127.0.0.1:x /app /app", 2, "--right-server"),
        ("tree / --timeout 3600 --server $CLOSED", 125, "Connection refused"),
    ] {
        workspace.expect(&format!("rookeeper {command}"), exit_code, message);
    }
}
