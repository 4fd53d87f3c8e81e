//! The connection options and variables, in every kind of command.

use harness::{ChildProcess, Workspace};

#[test]
fn the_shell_uses_only_the_server_that_is_named() {
    let (default, named) = (Workspace::new(), Workspace::new());
    default.stdout("rookeeper create /app");
    for option in ["--server=", "--server ", "-server=", "-server "] {
        named.stdout("rookeeper create /app");
        default.stdout(&format!("rookeeper shell {option}{} --json deleteall /app", named.address));
        named.run("rookeeper stat /app", 1);
    }
    default.stdout("rookeeper stat /app");
}

#[test]
fn an_invalid_option_does_nothing_and_exits_with_2() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create /app");
    for (command, message) in [
        ("shell --sever=$CLOSED deleteall /app", "--sever"),
        ("shell -sever $CLOSED deleteall /app", "--sever"),
        ("shell -timeout soon deleteall /app", "soon"),
        ("shell --auth nocolon deleteall /app", "SCHEME:ID"),
        ("shell -client-configuration missing deleteall /app", "missing"),
        ("shell mv --force /app /other", "--force"),
        ("delete --force /app", "--force"),
        ("bench clear --force /app", "--force"),
        ("bench clear --server $ROOKEEPER_SERVER/chroot /app", "chroot"),
    ] {
        workspace.expect(&format!("rookeeper {command}"), 2, message);
    }
    workspace.stdout("rookeeper stat /app");
}

#[test]
fn credentials_come_from_the_option_or_the_variable() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create --auth digest:u:p --acl auth::cdrwa /bench secret");
    for (command, arguments) in [
        ("get", "/bench"),
        ("shell", "get /bench"),
        ("shell", "<<< $'connect\\nget /bench'"),
        ("bench fill", "--keys 2 -c 2"),
        ("bench watches", "--count 2"),
    ] {
        workspace.run(&format!("rookeeper {command} {arguments}"), 1);
        workspace.stdout(&format!("rookeeper {command} --auth digest:u:p {arguments}"));
        workspace.stdout(&format!("ROOKEEPER_AUTH=digest:u:p rookeeper {command} {arguments}"));
    }
    for command in ["ls", "shell ls /", "bench sessions --count 1"] {
        let script = format!("ROOKEEPER_AUTH=unknown:x rookeeper {command}");
        workspace.expect(&script, 1, "rejected the credentials");
    }
}

#[test]
fn a_shell_command_fails_also_if_the_credentials_were_rejected_before_it() {
    // The second command begins after the rejection, and only its exit code counts.
    let script = "rookeeper shell --auth unknown:x <<< $'ls /\\nls /'";
    Workspace::new().expect(script, 1, "rejected the credentials");
}

#[test]
fn a_refused_connection_is_reported_without_waiting_for_the_timeout() {
    let workspace = Workspace::without_server();
    let message = format!("cannot connect to {}: Connection refused", workspace.closed);
    workspace.expect("rookeeper get --timeout 3600 /a", 125, &message);
    let shell = "exec rookeeper shell --timeout 3600 -waitforconnection ls /";
    ChildProcess::start(&mut workspace.command(shell)).unwrap().wait_for_line(&message).unwrap();
}

#[test]
fn a_rejected_option_does_not_repeat_a_password() {
    let workspace = Workspace::without_server();
    for script in [
        "rookeeper get / --auth hunter2",
        "rookeeper get / --auth digest ann:hunter2",
        "rookeeper get --auth=digest:ann hunter2",
        "rookeeper sessions --auth digest ann:hunter2",
        "ROOKEEPER_AUTH=hunter2 rookeeper shell",
        "rookeeper backup --url http://ann:hunter2@$CLOSED backup.tar",
    ] {
        let stderr = workspace.run(script, 2).stderr;
        let is_hidden = stderr.contains("(hidden)") || stderr.contains("is one too many");
        assert!(is_hidden && !stderr.contains("hunter2"), "{script}: {stderr}");
    }
}

#[test]
fn a_word_after_a_secret_key_is_not_repeated() {
    let script = "rookeeper get /x -D zookeeper.ssl.keyStore.password hunter2";
    let stderr = Workspace::without_server().run(script, 2).stderr;
    assert!(stderr.contains("`-D NAME=VALUE`") && !stderr.contains("hunter2"), "{stderr}");
}

/// A unit test covers the values that clap rejects, for every option.
#[test]
fn a_later_error_repeats_no_password() {
    let here = Workspace::new();
    for command in [
        "create /a x --acl",
        "ls / --trust-store",
        "ls / --jaas",
        "lock /a --acl",
        "history /a --config",
        "history /a --config zoo.cfg --clients-from",
        "console --admin-url",
        "console --ensemble a=$CLOSED\\ --admin-url=",
        "shell -e setAcl /",
        "limits --config zoo.cfg set a",
        "doctor",
        "server",
        "purge",
    ] {
        for value in ["digest:a:hunter2:cdrwa", "digest:a:hunter2", "http://a:hunter2@$CLOSED"] {
            let script = format!("! rookeeper {command} {value} 2>&1").replace("= ", "=");
            let output = here.stdout(&script);
            assert!(!output.contains("hunter2"), "{script}: {output}");
        }
    }
}
