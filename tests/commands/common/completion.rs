//! The Tab key in bash completes the paths of znodes.

use std::net::TcpListener;

use harness::Workspace;
use harness::client::Session;
use wire::CreateMode;

/// Calls the function that the script registers, as bash does, and returns its completions. Bash
/// replaces the last word of `line`.
fn complete(here: &Workspace, line: &str) -> Vec<String> {
    let script = r#"
        source <(rookeeper completions bash)
        function=$(complete -p rookeeper | sed 's/.*-F \([^ ]*\).*/\1/')
        COMP_POINT=${#COMP_LINE}; word=${COMP_LINE##* }
        read -ra COMP_WORDS <<< "${COMP_LINE% *}"; COMP_CWORD=${#COMP_WORDS[@]}; COMP_WORDS+=("$word")
        HOME=$PWD $function "${COMP_WORDS[0]}" "$word" "${COMP_WORDS[-2]}" || true
        for reply in "${COMPREPLY[@]}"; do printf '%s\n' "$reply"; done"#;

    let mut bash = here.command(script);
    let output = bash.env("COMP_LINE", format!("~/rookeeper {line}")).run().expect_exit(0);
    output.stdout.lines().map(str::to_owned).collect()
}

#[test]
fn a_path_is_completed_from_the_server_and_a_file_is_not() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /config/db ''; rookeeper create /consumers ''");

    for command in ["get", "cp /a", "queue take", "shell getAcl", "service list --root"] {
        assert_eq!(complete(&here, &format!("{command} /con")), ["/config", "/consumers"]);
    }
    assert_eq!(complete(&here, "ls "), ["/config", "/consumers", "/zookeeper"]);
    assert_eq!(complete(&here, "delete -r /config/"), ["/config/db"]);
    assert_eq!(complete(&here, &format!("get --server {}/config /", here.address)), ["/db"]);

    for command in ["export /a", "import", "get /a --trust-store", "lock /a --", "set /a"] {
        let replies = complete(&here, &format!("{command} /con"));
        assert!(!replies.iter().any(|it| it == "/consumers"), "{command}: {replies:?}");
    }
}

#[test]
fn the_shell_expands_no_name() {
    let here = Workspace::new();
    let names =
        ["$(touch made)", "*", "`touch made`", "a b", "a;touch made", "it's", "{a,b}", "数据"];
    let mut session = Session::open(here.address.parse().unwrap(), 30_000).unwrap();
    session.create("/x", b"", CreateMode::Persistent).unwrap();
    for name in names.iter().chain(&["reversed\u{202e}"]) {
        session.create(&format!("/x/{name}"), b"", CreateMode::Persistent).unwrap();
    }

    let words = complete(&here, "get /x/").join(" ");
    let read_back = here.stdout(&format!("printf '%s\\n' {words}"));
    assert_eq!(Vec::from_iter(read_back.lines()), names.map(|name| format!("/x/{name}")));
    assert!(!here.folder.path().join("made").exists());

    assert_eq!(complete(&here, "get /x/a\\"), ["/x/a\\ b", "/x/a\\;touch\\ made"]);
    assert!(complete(&here, "get \"/x/`").is_empty(), "the shell would run the rest");
}

#[test]
fn completion_gives_up_on_a_server_that_does_not_answer() {
    let here = Workspace::without_server();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();

    for server in [silent.local_addr().unwrap().to_string(), here.closed.clone()] {
        assert!(complete(&here, &format!("get --timeout 1h --server {server} /")).is_empty());
    }
}
