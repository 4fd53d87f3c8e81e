//! Help, completions and man pages.

use harness::Workspace;

/// Checks `command --help` and every subcommand that it lists. Returns the number of commands.
fn check_help(workspace: &Workspace, command: &str, missing: &mut Vec<String>) -> usize {
    let help = workspace.stdout(&format!("{command} --help"));
    let is_example = |line: &str| line.contains(command) && !line.starts_with("Usage:");
    if !help.lines().any(is_example) {
        missing.push(command.to_owned());
    }
    let listed = help.lines().skip_while(|line| !["Commands:", "Run servers:"].contains(line));
    let listed = listed.take_while(|line| !["Arguments:", "Options:"].contains(line));
    let rows = listed.filter_map(|line| line.strip_prefix("  "));
    let names =
        rows.filter_map(|row| row.split(' ').next()).filter(|name| !["", "help"].contains(name));
    1 + names
        .map(|name| check_help(workspace, &format!("{command} {name}"), missing))
        .sum::<usize>()
}

#[test]
fn every_subcommand_has_help_with_an_example() {
    let mut missing = Vec::new();
    let count = check_help(&Workspace::without_server(), "rookeeper", &mut missing);
    assert!(count > 60, "only {count} commands were found");
    assert!(missing.is_empty(), "no example in the help of {missing:?}");
}

#[test]
fn each_way_to_the_main_help_shows_the_groups() {
    let workspace = Workspace::without_server();
    for (arguments, exit_code) in [("--help", 0), ("-h", 0), ("help", 0), ("2>&1", 2)] {
        let help = workspace.run(&format!("rookeeper {arguments}"), exit_code).stdout;
        assert!(help.contains("\n\nWork with subtrees:\n  tree "), "{help}");
    }
    assert!(workspace.stdout("rookeeper help export").contains("Usage: rookeeper export"));
}

#[test]
fn the_help_of_a_command_begins_with_its_examples_and_only_names_the_options_of_tls() {
    let workspace = Workspace::without_server();
    let short = workspace.stdout("rookeeper get --help");

    assert!(short.lines().count() <= 36, "{short}");
    assert!(short.find("Examples:").unwrap() < short.find("Arguments:").unwrap(), "{short}");
    assert!(short.contains("without an added newline") && short.contains("--keytab"), "{short}");
    assert!(short.contains("`rookeeper help get`") && !short.contains("Kerberos"), "{short}");
    assert!(workspace.stdout("rookeeper help get").contains("Kerberos"));
}

#[test]
fn the_shell_explains_a_command_without_a_server() {
    let workspace = Workspace::without_server();
    for words in ["help create", "create --help"] {
        let output = workspace.run(&format!("rookeeper shell {words}"), 0);
        assert!(output.stdout.starts_with("Create a znode"), "{}", output.stdout);
        assert!(output.stdout.contains("Ephemeral: deleted when this session ends"));
        assert_eq!(output.stderr, "");
    }
}

#[test]
fn bash_completes_subcommands_and_options() {
    let workspace = Workspace::without_server();
    let complete = |words: &str| {
        workspace.stdout(&format!(
            "source <(rookeeper completions bash); COMP_WORDS=({words}); \
             COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             _rookeeper rookeeper ${{COMP_WORDS[-1]}} ${{COMP_WORDS[-2]}}; echo ${{COMPREPLY[@]}}"
        ))
    };
    assert_eq!(complete("rookeeper statu"), "status\n");
    assert_eq!(complete("rookeeper export --no"), "--no-counters\n");
    assert_eq!(complete("rookeeper shell --sto"), "--stop-on-error\n");
}

#[test]
fn each_subcommand_has_a_man_page() {
    let workspace = Workspace::without_server();
    assert!(workspace.stdout("rookeeper man").contains(".TH rookeeper 1"));
    let page = workspace.stdout("rookeeper man pages; cat pages/rookeeper-bench-fill.1");
    assert!(page.contains("Znodes to create"), "{page}");
}

#[test]
fn completions_offer_no_hidden_command() {
    let script = Workspace::without_server().stdout("rookeeper completions bash");
    assert!(script.contains("restore") && !script.contains("read-setting"));
}
