//! The shell in scripts, and `zkCleanup.sh`.

use harness::Workspace;

#[test]
fn with_json_any_failed_line_sets_the_exit_code() {
    let workspace = Workspace::new();
    workspace.write("script", "create /missing/a 1\ncreate /later 1\nquit\n");
    workspace.run("rookeeper shell --json < script", 1);
    workspace.stdout("rookeeper delete /later");
    // Apache's shell exits with the code of the last command.
    workspace.run("rookeeper shell < script", 0);
}

#[test]
fn stop_on_error_skips_the_rest_of_a_script() {
    let workspace = Workspace::new();
    workspace.write("script", "# setup\ncreate /missing/a 1\ncreate /later 1\n");
    workspace.expect("rookeeper shell --stop-on-error < script", 1, "stopped at line 2");
    workspace.run("rookeeper stat /later", 1);
}

#[test]
fn failures_that_apache_ignores_fail_with_json() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create -p /a/b; rookeeper shell setAcl /a world:anyone:r");
    for command in ["setquota -n 0 /a", "listquota /a", "delquota /a", "addauth unknown x"] {
        workspace.run(&format!("rookeeper shell --json {command}"), 1);
        workspace.run(&format!("rookeeper shell {command}"), 0);
    }
}

/// C-253
#[test]
fn an_acl_with_an_invalid_part_is_a_failure() {
    let workspace = Workspace::new();
    workspace.run("rookeeper shell --json create /c x world:anyone:cdrwa,junk", 1);
    workspace.run("rookeeper stat /c", 1);

    // The default mode applies the rest, as Apache's shell does.
    for command in ["create /c x", "setAcl /c", "setAcl -R /c"] {
        let script = format!("rookeeper shell {command} world:anyone:cdrwa,junk");
        workspace.expect(&script, 1, "only the valid parts of the ACL were set");
    }
}

#[test]
fn a_closed_output_is_a_failure_with_json() {
    let workspace = Workspace::new();
    // The value is larger than a pipe's buffer, so the write must see the closed pipe.
    workspace.stdout("printf '%0500000d' 0 | rookeeper create /large");
    workspace.write("script", "get /large\ncreate /later\n");
    workspace.run("rookeeper shell --json < script | head -c 1", 141);
    workspace.run("rookeeper get /large | head -c 1", 141);
    workspace.run("rookeeper stat /later", 1);
    // Apache's shell runs the rest of the script.
    workspace.stdout("rookeeper shell < script | head -c 1; rookeeper stat /later");
}

#[test]
fn extra_words_get_a_warning() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create /w");
    workspace.expect(
        r#"rookeeper shell <<< 'set /w {"a": 1}'"#,
        0,
        "set ignores the extra words `(hidden)`",
    );
    workspace.expect(
        "rookeeper shell deleteall /w /x",
        0,
        "deleteall ignores the extra words `/x`",
    );
    workspace.expect("rookeeper shell mv /a /b /c", 2, "does not take the extra words `/c`");
    workspace.expect(r#"rookeeper shell <<< 'create /q "a'"#, 0, "a quote is not closed");
}

#[test]
fn the_last_line_of_a_piped_shell_is_the_last_result() {
    let workspace = Workspace::new();
    assert_eq!(workspace.stdout("rookeeper shell <<< 'ls /' | tail -1"), "[zookeeper]\n");
}

#[test]
fn a_script_saved_on_windows_can_have_comments_and_exit() {
    let workspace = Workspace::new();
    workspace.write(
        "script",
        "\u{feff}# comment\r\n  # another\r\ncreate /a #1\r\nexit\r\ndelete /a\r\n",
    );
    workspace.stdout("rookeeper shell --json < script");
    assert_eq!(workspace.stdout("rookeeper get /a"), "#1");
}

/// C-242
#[test]
fn a_pasted_space_is_named_and_creates_nothing() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create /source ''");
    for (space, name) in [
        ("\u{a0}", "no-break space (U+00A0)"),
        ("\u{3000}", "full-width space (U+3000)"),
        ("\u{200b}", "zero-width space (U+200B)"),
    ] {
        for (line, exit_code) in [
            ("create~/a~x", 127),
            ("~create /a x", 127),
            ("create /a~x", 1),
            ("create -s /a~ x", 1),
            ("create -e~/a x", 1),
            ("create /a~x\nredo 0", 1),
            ("cp /source /a~", 1),
            ("mv /source /a~", 1),
            ("get /source~", 1),
        ] {
            workspace.write("script", line.replace('~', space));
            workspace.expect("rookeeper shell < script", exit_code, name);
        }
    }
    assert_eq!(workspace.stdout("rookeeper ls /"), "source\nzookeeper\n");
}

#[test]
fn values_and_quoted_paths_keep_their_spaces() {
    let workspace = Workspace::new();
    workspace.write("script", "\u{a0}\ncreate '/a\u{3000}b' 1\u{a0}kg\nget /a\u{3000}b\n");
    workspace.stdout("rookeeper shell --stop-on-error < script");
    assert_eq!(workspace.stdout("rookeeper get '/a\u{3000}b'"), "1\u{a0}kg");
}

#[test]
fn an_unknown_command_gets_a_hint() {
    let workspace = Workspace::new();
    workspace.expect(
        "rookeeper shell craete /a",
        127,
        "Command not found craete\nDid you mean `create`?",
    );
    workspace.expect("rookeeper shell help rmr", 1, "use `deleteall`");
}

#[test]
fn the_syntax_of_3_4_works_and_names_its_replacement() {
    let workspace = Workspace::new();
    for (line, exit_code, stdout, stderr) in [
        ("create /a -5", 0, "", "Created /a"),
        ("create /a/b x", 0, "", "Created /a/b"),
        ("ls2 /a", 0, "[b]\ncZxid", "use `ls -s`"),
        ("ls2 /a watch", 0, "[b]\ncZxid", "'ls [-w] path'"),
        ("set /a one 0", 0, "", "'set [-v version] path data'"),
        ("set /a two -1", 0, "", "'set [-v version] path data'"),
        ("set /a stale 0", 1, "", "version No is not valid"),
        ("get /a watch", 0, "\ntwo\n", "'get [-s] [-w] path'"),
        ("stat /a watch", 0, "dataVersion = 2", "'stat [-w] path'"),
        ("delete /a/b 7", 1, "", "version No is not valid"),
        ("delete /a/b 0", 0, "", "'delete [-v version] path'"),
        ("create /a/b x", 0, "", "Created /a/b"),
        ("rmr /a", 0, "", "use `deleteall`"),
        ("ls / watch", 0, "[zookeeper]", "'ls [-w] path'"),
    ] {
        let output = workspace.run(&format!("rookeeper shell <<< '{line}'"), exit_code);
        assert!(output.stdout.contains("state:SyncConnected"), "{line}: {}", output.stdout);
        assert!(output.stdout.contains(stdout), "{line}: {}", output.stdout);
        assert!(output.stderr.contains(stderr), "{line}: {}", output.stderr);
    }
}

/// The expected text is that of Apache's shell with `JLine` 2.14.6 and 3.25.1.
#[test]
fn a_flag_prints_prompts_on_a_pipe() {
    let workspace = Workspace::new();
    let shell = |version: u8, option: &str| {
        format!("CLIENT_JVMFLAGS=-Drookeeper.jline={version} rookeeper shell {option} <<< 'ls /'")
    };

    for (version, echo) in [(2, "ls /\n"), (3, "")] {
        let output = workspace.stdout(&shell(version, "--wait-for-connection"));
        let server = output.lines().next().unwrap().strip_prefix("Connecting to ").unwrap();
        let prompt = format!("[zk: {server}(CONNECTED)");
        let end = format!("\n{prompt} 0] {echo}[zookeeper]\n{prompt} 1] ");
        assert!(output.ends_with(&end), "{output}");
    }

    assert_eq!(workspace.json(&shell(2, "--json"), 0)["children"][0], "zookeeper");
}

#[test]
fn stored_text_cannot_forge_a_row() {
    let workspace = Workspace::new();
    workspace.stdout(r"rookeeper shell create /a $'x\e[2J\ry' $'world:anyone:r,digest:a\nb:c:r'");
    assert_eq!(workspace.stdout("rookeeper shell grep /a x"), "/a: x\\u{1b}[2J\\ry\n");
    assert!(workspace.stdout("rookeeper shell getAcl /a").contains("'digest,'a\\nb:"));
}

#[test]
fn cleanup_purges_only_the_directory_that_is_named() {
    let mut workspace = Workspace::new();
    workspace.server.take().unwrap().terminate().unwrap();
    workspace.stdout(
        "mkdir conf; printf 'dataDir=%s/data\\n' $PWD > conf/zoo.cfg; cd data/version-2; \
         for n in 1 2 3; do cp snapshot.0 snapshot.$n; done; cp -R .. ../../other",
    );
    workspace.stdout("$SCRIPTS/zkCleanup.sh --config conf other -n 3");
    workspace.stdout("test ! -e other/version-2/snapshot.0; test -e data/version-2/snapshot.0");
    workspace.stdout(
        "$SCRIPTS/zkCleanup.sh --config conf data -n 3; test ! -e data/version-2/snapshot.0",
    );
    workspace.expect("$SCRIPTS/zkCleanup.sh --config other -n 3", 1, "cannot read dataDir");
}

#[test]
fn a_word_that_was_not_parsed_is_not_repeated() {
    let workspace = Workspace::new();
    for (command, exit_code) in [
        ("shell addauth digest ann hunter2", 0),
        ("shell <<< 'addauth digest ann /hunter2'", 0),
        ("config set app password:hunter2", 2),
        ("config set app key= hunter2", 2),
    ] {
        let stderr = workspace.run(&format!("rookeeper {command}"), exit_code).stderr;
        assert!(stderr.contains("(hidden)") && !stderr.contains("hunter2"), "{command}: {stderr}");
    }
}
