//! Stdout and the exit code of each subcommand, for one success and one failure.

use harness::Workspace;

/// A subcommand; arguments that succeed, and the start of their stdout; arguments that fail, the
/// exit code and the start of stdout. An empty start means that nothing is printed.
type Row = (&'static str, (&'static str, &'static str), (&'static str, i32, &'static str));

/// The rows run in this order, on one server.
#[rustfmt::skip]
const ROWS: &[Row] = &[
    ("create", ("-p /a/b one", "/a/b\n"), ("/a/b one", 1, "")),
    ("set", ("/a/b two", ""), ("/none two", 1, "")),
    ("get", ("/a/b", "two"), ("/a/b --server $CLOSED", 125, "")),
    ("ls", ("/a", "b\n"), ("/none", 1, "")),
    ("stat", ("/a", "cZxid = 0x2\n"), ("/none", 1, "")),
    ("shell", ("--json sync /a", "{\"path\":\"/a\"}\n"), ("--json get /none", 1, "")),
    ("tree", ("/a", "/a\n└── b\n\n1 znodes\n"), ("/none", 1, "")),
    ("du", ("/a", "MEMORY  ZNODES"), ("--snapshot none", 1, "")),
    ("find", ("/a b", "/a/b\n"), ("/a --delete", 2, "")),
    ("cp", ("--json /a /c", "{\"copied\":2,\"path\":\"/c\"}\n"), ("/none /d", 1, "")),
    ("mv", ("--json /c /d", "{\"moved\":2,\"path\":\"/d\"}\n"), ("/d /d/e", 1, "")),
    ("diff", ("/a /d", ""), ("/a /d/b", 1, "! .\n< /b\n")),
    ("export", ("--json /a a.json", "{\"exported\":2,"), ("/a --counters --no-counters", 2, "")),
    ("import", ("--json a.json /e", "{\"imported\":2,"), ("none /f", 1, "")),
    ("acl", ("get /a", "/a  world:anyone:cdrwa\n"), ("set /none world:anyone:r", 1, "")),
    ("delete", ("-r /e", ""), ("/a", 1, "")),
    ("lock", ("/lock -- echo held", "held\n"), ("/lock", 2, "")),
    ("elect", ("/elect -- echo leads", "leads\n"), ("/elect -- ./none", 127, "")),
    ("service", ("register s host:1 -- echo up", "up\n"), ("pick s", 1, "")),
    ("config", ("set app key=value", ""), ("apply app none.yml", 125, "")),
    ("queue", ("put /queue item", ""), ("take /empty --wait 0", 124, "")),
    ("job", ("assign /jobs one data", ""), ("work /jobs", 2, "")),
    ("member", ("join /group me -- echo in", "in\n"), ("join /group me -- ./none", 127, "")),
    ("barrier", ("set /barrier", ""), ("wait /barrier --wait 0", 124, "")),
    ("name", ("bind db host:1", ""), ("resolve none", 1, "")),
    ("count", ("/count 2", "2\n"), ("/a/b", 125, "")),
    ("status", ("", "ID  ADDRESS"), ("--server $CLOSED", 125, "ID  ADDRESS")),
    ("sessions", ("--config zoo.cfg --interval 0.1", "SESSION"), ("--server $CLOSED", 125, "")),
    ("top", ("--config zoo.cfg --interval 0.1 -n 1", "sessions: "), ("--server $CLOSED", 125, "")),
    ("limits", ("--config zoo.cfg", ""), ("remove none --config zoo.cfg", 1, "")),
    ("4lw", ("srvr", "Zookeeper version: "), ("srvr --server $CLOSED", 125, "")),
    ("certs", ("--client app", "# Client app"), ("--client app", 1, "")),
    ("doctor", ("zoo.cfg", "Rookeeper would start"), ("none.cfg", 2, "")),
    ("backup", ("--config zoo.cfg a.tar", ""), ("--config zoo.cfg a.tar", 1, "")),
    ("restore", ("--data-dir restored a.tar", ""), ("--check a.json", 1, "")),
    ("history", ("/a/b --at 0x3 --archive a.tar", "one"), ("/a --archive none", 1, "")),
    ("undo", ("/a --to 0x3 --config zoo.cfg", "Undo /a on "), ("/a --to 0x3", 2, "")),
    ("purge", ("--config zoo.cfg -n 3", ""), ("none -n 3", 1, "Usage:\nPurgeTxnLog")),
    ("txnlog", ("data/version-2/log.1", "ZooKeeper Transactional Log File"), ("none", 1, "")),
    ("snapshot", ("$SNAPSHOT", "ZNode Details"), ("none", 2, "")),
    ("snapshot-diff", ("-l $SNAPSHOT -r $SNAPSHOT -b 0 -n 0", "Successfully parsed"), ("", 2, "usage: ")),
    ("snapshot-sum", ("$SNAPSHOT / 0", " /\n"), ("none / 0", 2, "")),
    ("version", ("", "rookeeper "), ("none", 2, "")),
    ("man", ("", ".ie"), ("a.json/pages", 1, "")),
    ("completions", ("bash", "_rookeeper() {"), ("none", 2, "")),
];

/// Failures of the subcommands that run until a signal, or need an ensemble or a stopped server.
/// The fixtures of the releases have their successes.
const FAILURES: &[(&str, &str, i32)] = &[
    ("server", "none.cfg", 2),
    ("ensemble", "--dir zoo.cfg --port ${ROOKEEPER_SERVER#*:}", 1),
    ("console", "--listen $ROOKEEPER_SERVER", 1),
    ("watch", "/a --server $CLOSED", 125),
    ("trace", "--server $CLOSED", 125),
    ("cluster", "list", 1),
    ("recover", "resync zoo.cfg", 1),
    ("bench", "fill --server $CLOSED", 1),
];

/// Returns a description of the result if it is not the expected one.
fn find_difference(workspace: &Workspace, line: &str, code: i32, start: &str) -> Option<String> {
    let script = format!("SNAPSHOT=data/version-2/snapshot.0; rookeeper {line}");
    let output = workspace.command(&script).output().unwrap();

    let is_expected = output.status.code() == Some(code)
        && output.stdout.starts_with(start.as_bytes())
        && output.stdout.is_empty() == start.is_empty();
    (!is_expected).then(|| format!("{line}: {output:?}"))
}

#[test]
fn each_subcommand_keeps_its_output_and_exit_codes() {
    let workspace = Workspace::new();
    let mut differences = Vec::new();
    let mut check = |name, arguments, code, start| {
        let line = format!("{name} {arguments}");
        differences.extend(find_difference(&workspace, &line, code, start));
    };

    for &(name, success, failure) in ROWS {
        check(name, success.0, 0, success.1);
        check(name, failure.0, failure.1, failure.2);
    }
    for &(name, arguments, code) in FAILURES {
        check(name, arguments, code, "");
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn each_subcommand_has_a_row() {
    let help = Workspace::without_server().stdout("rookeeper --help");
    let listed = help.lines().take_while(|line| *line != "Options:");
    let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());

    for name in names.filter(|name| !["", "help"].contains(name)) {
        let has_row = ROWS.iter().any(|row| row.0 == name);
        assert!(has_row || FAILURES.iter().any(|row| row.0 == name), "{name}");
    }
}
