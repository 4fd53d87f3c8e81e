//! The shell in scripts, and `zkCleanup.sh`.

use crate::Workspace;

#[test]
fn with_json_any_failed_line_sets_the_exit_code() {
    let here = Workspace::new();
    here.write("script", "create /missing/a 1\ncreate /later 1\nquit\n");
    here.run("rookeeper shell --json < script", 1);
    here.stdout("rookeeper delete /later");
    // Apache's shell exits with the code of the last command.
    here.run("rookeeper shell < script", 0);
}

#[test]
fn stop_on_error_skips_the_rest_of_a_script() {
    let here = Workspace::new();
    here.write("script", "# setup\ncreate /missing/a 1\ncreate /later 1\n");
    here.expect("rookeeper shell --stop-on-error < script", 1, "stopped at line 2");
    here.run("rookeeper stat /later", 1);
}

#[test]
fn failures_that_apache_forgives_fail_with_json() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /a/b; rookeeper shell setAcl /a world:anyone:r");
    for command in [
        "deleteall /a",
        "setAcl -R /a world:anyone:r",
        "setquota -n 0 /a",
        "listquota /a",
        "delquota /a",
        "addauth unknown x",
        "create /c x world:anyone:cdrwa,junk",
    ] {
        here.run(&format!("rookeeper shell --json {command}"), 1);
        here.run(&format!("rookeeper shell {command}"), 0);
    }
}

#[test]
fn a_closed_output_is_a_failure_with_json() {
    let here = Workspace::new();
    // The value is larger than a pipe's buffer, so the write must see the closed pipe.
    here.stdout("printf '%0500000d' 0 | rookeeper create /large");
    here.write("script", "get /large\ncreate /later\n");
    here.run("rookeeper shell --json < script | head -c 1", 141);
    here.run("rookeeper get /large | head -c 1", 141);
    here.run("rookeeper stat /later", 1);
    // Apache's shell runs the rest of the script.
    here.stdout("rookeeper shell < script | head -c 1; rookeeper stat /later");
}

#[test]
fn extra_words_get_a_warning() {
    let here = Workspace::new();
    here.stdout("rookeeper create /w");
    here.expect(r#"rookeeper shell <<< 'set /w {"a": 1}'"#, 0, "set ignores the extra words `1}`");
    here.expect("rookeeper shell deleteall /w /x", 0, "deleteall ignores the extra words `/x`");
}

#[test]
fn the_last_line_of_a_piped_shell_is_the_last_result() {
    let here = Workspace::new();
    assert_eq!(here.stdout("rookeeper shell <<< 'ls /' | tail -1"), "[zookeeper]\n");
}

#[test]
fn a_script_saved_on_windows_can_have_comments_and_exit() {
    let here = Workspace::new();
    here.write(
        "script",
        "\u{feff}# comment\r\n  # another\r\ncreate /a #1\r\nexit\r\ndelete /a\r\n",
    );
    here.stdout("rookeeper shell --json < script");
    assert_eq!(here.stdout("rookeeper get /a"), "#1");
}

#[test]
fn an_unknown_command_gets_a_hint() {
    let here = Workspace::new();
    here.expect(
        "rookeeper shell craete /a",
        127,
        "Command not found craete\nDid you mean `create`?",
    );
    here.expect("rookeeper shell rmr /a", 127, "use `deleteall`");
}

#[test]
fn stored_text_cannot_forge_a_row() {
    let here = Workspace::new();
    here.stdout(r"rookeeper create --acl $'world:anyone:r,digest:a\nb:c:r' /a $'x\e[2J\ry'");
    assert_eq!(here.stdout("rookeeper shell grep /a x"), "/a: x\\u{1b}[2J\\ry\n");
    assert!(here.stdout("rookeeper shell getAcl /a").contains("'digest,'a\\nb:"));
}

#[test]
fn cleanup_purges_only_the_directory_that_is_named() {
    let mut here = Workspace::new();
    here.server.take().unwrap().terminate().unwrap();
    here.stdout(
        "mkdir conf; printf 'dataDir=%s/data\\n' $PWD > conf/zoo.cfg; cd data/version-2; \
         for n in 1 2 3; do cp snapshot.0 snapshot.$n; done; cp -R .. ../../other",
    );
    here.stdout("$SCRIPTS/zkCleanup.sh --config conf other -n 3");
    here.stdout("test ! -e other/version-2/snapshot.0; test -e data/version-2/snapshot.0");
    here.stdout(
        "$SCRIPTS/zkCleanup.sh --config conf data -n 3; test ! -e data/version-2/snapshot.0",
    );
    here.expect("$SCRIPTS/zkCleanup.sh --config other -n 3", 1, "cannot read dataDir");
}
