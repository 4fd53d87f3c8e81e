//! What a new user guesses either works, or its error says what to type.

use harness::{Workspace, ports};
use serde_json::{Value, json};

/// The arguments, the exit code, and a part of stderr. `hunter2` stands for a value or a password.
#[rustfmt::skip]
const HINTS: &[(&str, i32, &str)] = &[
    // Commands of the relatives.
    ("chmod 600 /x", 2, "`rookeeper acl set PATH ACL`"),
    ("monitor", 2, "`rookeeper trace`"),
    ("getAcl /x", 2, "`rookeeper shell getAcl "),
    ("setacl /x hunter2", 2, "`rookeeper shell setAcl "),
    ("ruok", 2, "`rookeeper 4lw ruok`"),
    ("put /x hunter2", 2, "`rookeeper set PATH VALUE`"),
    ("deleteall /x", 2, "`rookeeper delete -r PATH`"),
    ("rmr /x", 2, "`rookeeper delete -r PATH`"),
    ("snapshot save b.db", 2, "`rookeeper backup --config ZOO.CFG ARCHIVE`"),
    ("snapshot restore b.db", 2, "`rookeeper restore --config ZOO.CFG ARCHIVE`"),
    ("snapshot status b.db", 2, "`rookeeper restore --check ARCHIVE`"),
    ("backup save b.db", 2, "the archive is the only operand"),
    ("addauth digest ann:hunter2", 2, "--auth digest:USER:PASSWORD"),
    ("start", 2, "`rookeeper server`"),
    ("members", 2, "`rookeeper cluster list`"),
    ("member list", 2, "`rookeeper cluster list`"),
    ("transfer-leader", 2, "`rookeeper cluster transfer-leader`"),
    ("GET /x", 2, "`rookeeper get` in lowercase"),
    ("craete /x", 2, "did you mean `rookeeper create`?"),
    ("ann:hunter2", 2, "`rookeeper --help` lists"),
    ("frobnicate", 2, "`rookeeper --help` lists"),
    ("queue push /x hunter2", 2, "the commands of `rookeeper queue` are: put, take"),
    ("member add 4", 2, "`rookeeper cluster --help`"),
    ("quota /x", 2, "`rookeeper shell setquota"),
    ("limits conf/zoo.cfg", 2, "write --config"),
    ("limits list", 2, "`rookeeper limits` alone"),

    // Their options.
    ("create -e /x hunter2", 2, "`create -e PATH` in `rookeeper shell`"),
    ("create -t 5000 /x", 2, "write --ttl"),
    ("get -s /x", 2, "`rookeeper stat PATH`"),
    ("ls -w /x", 2, "`rookeeper watch PATH`"),
    ("rm -rf /x", 2, "delete never asks"),
    ("cp -r /x /y", 2, "always takes the whole subtree"),
    ("get /x -server $CLOSED", 2, "write --server, with two dashes"),
    ("--server $CLOSED get /x", 2, "write --server after the command"),
    ("-server $CLOSED ls /", 2, "write --server after the command"),
    ("get /x --endpoints=$CLOSED", 2, "`--server HOST:PORT`"),
    ("get /x --user=ann:hunter2", 2, "`--auth digest:USER:PASSWORD`"),
    ("status -o json", 2, "write --json"),
    ("ls / -w json", 2, "write --json"),
    ("ls / --port 1", 2, "Usage: rookeeper ls [OPTIONS]"),
    ("history /x -p", 2, "write --diff"),
    ("limits --server $CLOSED", 2, "`--config zoo.cfg`"),
    ("create /x --acl world:anyone:read", 2, "r for read"),
    ("barrier set /x --json", 2, "has no JSON"),
    ("set /x -y", 2, "put `--` before a value"),
    ("console --port 1", 2, "`--listen 127.0.0.1:PORT`"),
    ("console --listen 1", 2, "an address and a port"),
    ("set -p /new/a hunter2", 2, "`rookeeper create -p PATH VALUE`"),
    ("rm -r --dry-run", 2, "`rookeeper ls -R PATH`"),
    ("delete -rn /x", 2, "`rookeeper ls -R PATH`"),
    ("cp --dry-run /x /y", 2, "`rookeeper diff SOURCE TARGET`"),
    ("restore --dry-run a.tar", 2, "`rookeeper restore --check ARCHIVE`"),
    ("set --dry-run /x hunter2", 2, "has no dry run"),
    ("status -w", 2, "`rookeeper console` the members"),
    ("cluster list --watch", 2, "`rookeeper console` the members"),
    ("top -w", 2, "keeps printing"),
    ("tree -w /x", 2, "`rookeeper watch -r PATH`"),
    ("service list -w", 2, "`rookeeper service watch`"),
    ("shell ls /app --server $CLOSED", 1, "--server is an option of the shell, so write it before"),
    ("shell ls /app -server $CLOSED", 1, "--server is an option of the shell"),
    ("shell get /app --auth=digest:ann:hunter2", 1, "--auth is an option of the shell"),
    ("shell du /app --json", 2, "--json is an option of the shell"),

    // One word too few.
    ("doctor", 2, "`rookeeper doctor --config conf/zoo.cfg`"),
    ("doctor --all", 2, "`rookeeper doctor 2181 rookeeper-data`"),
    ("recover resync", 2, "for example: `rookeeper recover resync --config conf/zoo.cfg`"),
    ("cp /x", 2, "for example: `rookeeper cp "),

    // One word too many.
    ("create /x hello hunter2", 2, "quote a value that has spaces"),
    ("create /x hello digest:ann:hunter2:r", 2, "write --acl before an ACL"),
    ("delete /x 3", 2, "write --version"),
    ("lock /x echo hunter2", 2, "`rookeeper lock ... -- COMMAND`"),
    ("get /x --auth digest:ann hunter2", 2, "as one word"),
    ("status $CLOSED", 2, "`--server HOST:PORT`"),
    ("status conf/zoo.cfg", 2, "write --config"),
    ("undo /x 10m", 2, "write --to"),
    ("watch /x -- echo hunter2", 2, "runs no command"),
    ("restore a.tar data", 2, "write --data-dir"),
    ("certs localhost", 2, "write --member"),
    ("import /x a.json", 2, "the order is `rookeeper import FILE TARGET`"),
    ("count get /x", 2, "the order is `rookeeper count PATH DIFFERENCE`"),
    ("ls /x /y", 2, "takes one path"),
    ("ensemble 5", 2, "`--servers N`"),

    // Paths, addresses and units.
    ("get .", 2, "there is no current znode"),
    ("get /x//y", 2, "one slash"),
    ("ls /config/", 2, "leave out the slash at the end"),
    ("create /x/ hunter2", 2, "leave out the slash at the end"),
    ("cp /x /y/", 2, "leave out the slash at the end"),
    ("lock /x/", 2, "leave out the slash at the end"),
    ("service list --root /x/", 2, "leave out the slash at the end"),
    ("ls --server $CLOSED/x/", 2, "leave out the slash at the end"),
    ("config get app/", 2, "leave out the slash"),
    ("bench clear /x/", 2, "leave out the slash at the end"),
    ("get $CLOSED/x", 2, "`--server HOST:PORT`"),
    ("get 'C:/Program Files/Git/x'", 2, "MSYS_NO_PATHCONV=1"),
    ("get /x --server ${CLOSED#*:}", 2, "a port needs its host"),
    ("get /x --server http://$CLOSED", 2, "without a scheme"),
    ("get /x --server \"$CLOSED $CLOSED\"", 2, "separate servers with commas"),
    ("count /x --server ${CLOSED#*:}", 125, "a port needs its host"),
    ("shell -server ${CLOSED#*:} ls /", 1, "a port needs its host"),
    ("bench fill --server ${CLOSED#*:}", 2, "a port needs its host"),
    ("diff /x /y --right-server ${CLOSED#*:}", 2, "a port needs its host"),
    ("barrier wait /x --wait 5x", 2, "such as 500ms, 30s"),

    // A server.
    ("server ${CLOSED#*:}", 2, "write --port before it"),
    ("server -p ${CLOSED#*:}", 2, "write --port in place of -p"),
    ("server start", 2, "a command of zkServer.sh"),
    ("server --port 1 zoo.cfg", 2, "set clientPort"),
    ("server --port 1 data", 2, "`rookeeper server PORT DATADIR`"),
    ("server --data-dir data", 2, "`rookeeper server PORT DATADIR`"),
    ("server --port 1 --temporary", 2, "takes no --port"),
    ("server --config a.cfg b.cfg", 2, "takes the place of the operands"),
    ("server -Da=b --config none.cfg", 2, "none.cfg: cannot be read"),
];

#[test]
fn a_wrong_guess_is_told_what_to_type() {
    let here = Workspace::without_server();
    let mut differences = Vec::new();

    for (arguments, exit_code, hint) in HINTS {
        let output = here.command(&format!("rookeeper {arguments}")).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);

        let is_useless =
            ["hunter2", "(hidden)", "as a value, use"].iter().any(|it| stderr.contains(it));
        if output.status.code() != Some(*exit_code) || !stderr.contains(hint) || is_useless {
            differences.push(format!("{arguments}: {}: {stderr}", output.status));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn a_refusal_of_the_server_says_what_to_type() {
    let here = Workspace::new();
    for (command, operands, exit_code) in
        [("get", "/", 1), ("count", "/x", 125), ("shell", "ls /", 1)]
    {
        let script = format!("rookeeper {command} --auth ann:hunter2 {operands}");
        let output = here.run(&script, exit_code);
        assert!(output.stderr.contains("--auth digest:USER:PASSWORD"), "{}", output.stderr);
        assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
    }
    here.expect("rookeeper shell -e <<< $'addauth ann hunter2\\nls /'", 1, "`addauth digest USER:");
    here.expect("rookeeper shell du /zookeeper/", 1, "leave out the slash at the end");
    here.expect("rookeeper shell cat /", 127, "Did you mean `get`?");
    here.expect("rookeeper create /zookeeper x", 1, "`rookeeper set` changes its data");
    here.expect("rookeeper ls '/zoo*'", 1, "`rookeeper find PATH PATTERN`");
}

#[test]
fn the_commands_in_the_hints_do_what_was_meant() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /new/a v; rookeeper create -p /other/a w");
    assert_eq!(here.stdout("rookeeper ls -R /new"), "/new\n/new/a\n");
    assert!(here.run("rookeeper diff /new /other", 1).stdout.contains("/a"));

    here.stdout("rookeeper backup --config zoo.cfg b.db; rookeeper restore --check b.db");
    here.stdout("rookeeper delete -r /new");
    here.expect("rookeeper stat /new", 1, "/new");

    // The value only looks like an option of the shell.
    here.stdout("rookeeper shell set -- /other/a --server");
    assert_eq!(here.stdout("rookeeper get /other/a"), "--server");
}

#[test]
fn each_command_of_the_shell_is_a_subcommand_or_gets_a_hint() {
    let here = Workspace::without_server();
    for command in cli::shell::all_commands() {
        let usage = command.usage();
        let name = usage.split(' ').next().unwrap();
        let output = here.command(&format!("rookeeper {name} --help")).output().unwrap();

        let stderr = String::from_utf8_lossy(&output.stderr);
        let has_hint = stderr.contains("tip: ") && !stderr.contains("lists the commands");
        assert!(name == "help" || output.status.success() || has_hint, "{name}: {stderr}");
    }
}

#[test]
fn version_is_a_command_too() {
    let here = Workspace::without_server();
    assert_eq!(here.stdout("rookeeper version"), here.stdout("rookeeper --version"));
}

#[test]
fn a_plain_server_on_any_port_has_ttls_and_answers_health_checks() {
    let here = Workspace::without_server();
    let port = ports::free(1);
    let mut server =
        here.command(&format!("exec rookeeper server --port {port} 2>&1")).start().unwrap();
    server.wait_for_line("binding to port").unwrap();
    let run = |command: &str| format!("ROOKEEPER_SERVER=127.0.0.1:{port} rookeeper {command}");

    assert_eq!(here.stdout(&run("4lw ruok")), "imok\n");
    assert!(here.stdout(&run("4lw conf")).contains("rookeeper-data"));
    here.expect(&run("4lw dump"), 1, "-Dzookeeper.4lw.commands.whitelist=");
    assert_eq!(here.stdout(&run("create --ttl 1h /a x")), "/a\n");

    let second = format!("rookeeper server --port {}", ports::free(1));
    here.expect(&second, 1, "its data is in the current directory");

    // The log has each TTL in milliseconds.
    here.stdout(&run("create --ttl 3600 /b x"));
    let dump = here.stdout("rookeeper txnlog rookeeper-data/version-2/log.1");
    assert_eq!(dump.matches("3600000").count(), 2, "{dump}");
}

#[test]
fn each_time_option_takes_a_unit() {
    let here = Workspace::new();
    here.stdout("rookeeper barrier set /barrier --timeout 1m");

    for (command, exit_code) in [
        ("barrier wait /barrier --wait 50ms", 124),
        ("queue put /later --kind delay --delay 1h item", 0),
        ("queue take /later --kind delay --wait 0s", 124),
        ("job work /jobs --wait 50ms --grace 1s -- true", 124),
        ("lock /lock --wait 1m -- true", 0),
        ("member join /group --heartbeat 500ms -- true", 0),
        ("sessions --config zoo.cfg --interval 100ms", 0),
        ("status --timeout 30s", 0),
        ("certs --client app --days 30d", 0),
        ("bench load --seconds 50ms --warm-up 0s --keys 10 -c 1", 0),
    ] {
        here.run(&format!("rookeeper {command}"), exit_code);
    }
}

#[test]
fn each_command_with_a_result_prints_json() {
    let here = Workspace::new();
    here.stdout(
        "rookeeper job assign /jobs one input; rookeeper queue put /queue item
         rookeeper name bind db host:1 --metadata role=main; rookeeper config set app a=1
         rookeeper create -p /group/me 'two\twords'; echo b=2 > app.properties",
    );

    let rule = "limits set slow address=192.0.2.1 requestsPerSecond=5 --config zoo.cfg";
    for (command, pointer, expected) in [
        ("count /count 2", "/value", json!(2)),
        (
            "member list /group",
            "",
            json!({ "id": "me", "path": "/group/me", "text": "two\twords" }),
        ),
        ("job list /jobs", "/state", json!("waiting")),
        ("queue take /queue", "/text", json!("item")),
        ("name resolve db", "/metadata/role", json!("main")),
        ("name list", "/name", json!("db")),
        ("name number bills", "/name", json!("bills")),
        ("config get app", "/settings", json!({ "a": "1" })),
        ("config get app a", "/value", json!("1")),
        ("config apply app app.properties", "", json!({ "change": "added", "key": "b" })),
        ("limits --config zoo.cfg", "", json!([])),
        (rule, "/0/requestsPerSecond", json!(5)),
        ("limits --config zoo.cfg", "/0/addresses", json!(["192.0.2.1/32"])),
    ] {
        let result = here.json(&format!("rookeeper {command} --json"), 0);
        assert_eq!(result.pointer(pointer), Some(&expected), "{command}: {result}");
    }

    let pick = "rookeeper service register orders host:1 -- rookeeper service pick orders --json";
    assert_eq!(here.json(pick, 0)["port"], 1);

    let _service = here.command("exec rookeeper service register orders host:1").start().unwrap();
    for (command, pointer, expected) in [
        ("member watch /group", "/change", json!("joined")),
        ("job watch /jobs", "/id", json!("one")),
        ("name watch db", "/addresses", json!(["host:1"])),
        ("config watch app", "/settings/b", json!("2")),
        ("service watch orders", "/instance/address", json!("host")),
    ] {
        let mut watch = here.command(&format!("exec rookeeper {command} --json")).start().unwrap();
        let change: Value = serde_json::from_str(&watch.wait_for_line("{").unwrap()).unwrap();
        assert_eq!(change.pointer(pointer), Some(&expected), "{command}: {change}");
    }
}
