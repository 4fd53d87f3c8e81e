//! `rookeeper get`, `set`, `create`, `delete`, `ls`, `stat` and `watch`.

use harness::{ChildProcess, Workspace};
use serde_json::json;

#[test]
fn values_pass_through_pipes_unchanged() {
    let workspace = Workspace::new();
    workspace.write("bytes", (0..=255).chain(*b"\r\n").collect::<Vec<u8>>());
    assert_eq!(
        workspace.stdout("rookeeper create /a < bytes; rookeeper get /a | cmp - bytes"),
        "/a\n"
    );
    assert_eq!(workspace.stdout("rookeeper set /a -5; rookeeper get /a"), "-5");
    assert_eq!(workspace.stdout("rookeeper set /a - < bytes; rookeeper get /a | cmp - bytes"), "");
}

#[test]
fn results_are_plain_lines_or_json() {
    let workspace = Workspace::new();
    assert_eq!(workspace.stdout("rookeeper create -ps /a/b/n- one"), "/a/b/n-0000000000\n");
    assert_eq!(workspace.json("rookeeper create --json /a/c two", 0), json!({ "path": "/a/c" }));
    assert_eq!(workspace.stdout("rookeeper ls /a"), "b\nc\n");
    assert_eq!(workspace.stdout("rookeeper ls -R /a/b"), "/a/b\n/a/b/n-0000000000\n");
    assert_eq!(workspace.json("rookeeper ls --json /a", 0)["children"], json!(["b", "c"]));
    assert_eq!(workspace.json("rookeeper set --json -v 0 /a/c three", 0)["stat"]["dataVersion"], 1);
    assert_eq!(workspace.json("rookeeper get --json /a/c", 0)["text"], "three");
    assert!(workspace.stdout("rookeeper stat /a/c").contains("dataLength = 5\n"));
    assert_eq!(workspace.json("rookeeper delete --json -r /a", 0)["deleted"], 4);
}

#[test]
fn a_failure_prints_only_on_stderr() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create -p /a/b kept");
    workspace.write("large", vec![b'x'; 2 << 20]);
    for (command, exit_code, message) in [
        ("get --json /missing", 1, "/missing: the znode does not exist"),
        ("set /missing x", 1, "rookeeper create"),
        ("set -v 7 /a/b x", 1, "does not match the expected version"),
        ("set /a/b two words", 2, "argument 4 is one too many"),
        ("set /a/b < large", 125, "2097152 bytes"),
        ("create /a/b x", 1, "already exists"),
        ("create /x/y", 1, "-p creates parents"),
        ("create --acl world:anyone:rx /x", 2, "scheme:id:cdrwa"),
        ("delete /a", 1, "-r deletes them"),
        ("delete -r /", 2, "cannot be deleted"),
        ("ls a", 2, "must start with /"),
    ] {
        let output = workspace.run(&format!("rookeeper {command}"), exit_code);
        assert!(output.stderr.contains(message), "{command}: {}", output.stderr);
        assert_eq!(output.stdout, "", "{command}");
    }
    assert_eq!(workspace.stdout("rookeeper get /a/b"), "kept");
}

#[test]
fn watch_prints_each_change() {
    let workspace = Workspace::new();
    let mut watch =
        ChildProcess::start(&mut workspace.command("exec rookeeper watch -r -n 4 /a")).unwrap();
    watch.wait_for_line("watching /a").unwrap();
    workspace.stdout("rookeeper create -p /a/b; rookeeper set /a/b x; rookeeper delete /a/b");
    let (status, output) = watch.finish().unwrap();
    assert!(status.success(), "{output}");
    assert_eq!(output, "watching /a\nCreated /a\nCreated /a/b\nDataChanged /a/b\nDeleted /a/b");
}

#[test]
fn set_empties_a_value_only_on_request() {
    let here = Workspace::new();
    for value in ["''", "-"] {
        here.stdout("rookeeper delete -r /db || true; rookeeper create /db kept");

        here.expect("rookeeper set /db $UNSET < /dev/null", 2, "standard input is empty");
        assert_eq!(here.stdout("rookeeper get /db").trim(), "kept");

        here.stdout(&format!("rookeeper set /db {value} < /dev/null"));
        assert_eq!(here.stdout("rookeeper get /db").trim(), "");
    }
}
