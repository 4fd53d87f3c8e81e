//! Copies of subtrees on Rookeeper and on Apache ZooKeeper, and the file that `export` writes.

use std::fs;
use std::os::unix::process::ExitStatusExt;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::faults::strace;
use harness::{ChildProcess, JAVA, Kind, Release, Runner, Server, Settings, ours};
use wire::CreateMode;

use crate::commands::shell::session::our_shell;

/// Runs lines that must all succeed, and returns stdout and stderr.
fn run(server: &Server, lines: &str) -> Result<String> {
    let mut shell = ChildProcess::start(our_shell(server).arg("--stop-on-error"))?;
    shell.send_line(&format!("{lines}\nquit"))?;
    let (status, output) = shell.finish()?;
    ensure!(status.success(), "{lines}: {output}");
    Ok(output)
}

// C-145
fn check_counters(kind: Kind) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(kind, &Settings::new(folder.path()))?;
    let file = folder.path().join("export.json").display().to_string();
    let entries = r#"[{"path":"","text":"","acl":["world:anyone:cdr"]},
        {"path":"/q","text":"","acl":["world:anyone:cr"],"counter":1234},
        {"path":"/q/n-0000000007","text":""}]"#;
    fs::write(&file, entries)?;
    let output = run(&server, &format!("addWatch /\nimport {file} /a\nsync /"))?;
    ensure!(output.contains("NodeCreated path:/a/q/n-0000000007"), "{output}");
    ensure!(!output.contains("rookeeper-interim"), "a watcher saw an interim znode: {output}");
    ensure!(output.contains("/a/q gets an interim ACL"), "{output}");
    ensure!(!output.contains("/a gets an interim ACL") && !output.contains("TTL"), "{output}");

    run(&server, &format!("cp /a /b\nexport /b {file}\nimport {file} /c\ndiff --counters /a /c"))?;
    // The counters also survive a replay of the log.
    server.restart()?;
    let mut session = Session::open(server.addr(), 30_000)?;
    for root in ["/a", "/b", "/c"] {
        let path =
            session.create(&format!("{root}/q/n-"), b"", CreateMode::PersistentSequential)?;
        ensure!(path.ends_with("n-0000001234"), "{path}");
        ensure!(session.children(&format!("{root}/q"), false)?.len() == 2);
    }
    ensure!(!server.log().contains("igests are not matching"), "{}", server.log_tail());
    Ok(())
}

#[test]
fn counters_are_kept_on_rookeeper() -> Result<()> {
    check_counters(Kind::rookeeper())
}

#[test]
fn counters_are_kept_on_apache_zookeeper() -> Result<()> {
    check_counters(Kind::Java(Release::V3_9))
}

// C-209
#[test]
fn java_follows_and_replays_a_counter_that_was_raised_in_one_step() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&JAVA]).start()?;
    let members = ensemble.leader_first()?;
    let (leader, follower) = (members[0], members[1]);
    ensemble[follower].kill9()?;
    ensemble[follower].restart_as(JAVA)?;
    ensemble.wait_for_write(follower)?;
    let file = ensemble.folder(leader).join("export.json").display().to_string();
    fs::write(&file, r#"[{"path":"","text":""},{"path":"/n-0299999999","text":""}]"#)?;
    run(&ensemble[follower], &format!("import {file} /a\nmv /a /q"))?;
    ensemble.assert_same_tree(&members)?;
    ensure!(ensemble.metric(follower, "zk_digest_mismatches_count")? == 0, "{}", ensemble.logs());
    ensemble[leader].wait_for_txn("/q/n-0299999999")?;
    ensemble.kill_all()?;

    // Java compares its digest with that of each transaction that it replays.
    let folder = tempfile::tempdir()?;
    let settings = Settings::new(folder.path()).data_dir(ensemble[leader].data_dir());
    let java = Server::start(JAVA, &settings)?;
    ensure!(run(&java, "create -s /q/n-")?.contains("/q/n-0300000000"));
    ensure!(java.metric("zk_digest_mismatches_count")? == 0, "{}", java.log_tail());
    let refusal = our_shell(&java).args(["cp", "/q", "/r"]).output()?.stderr;
    ensure!(String::from_utf8(refusal)?.contains("too large to reach without a Rookeeper leader"));
    ensure!(run(&java, "stat /r").is_err());
    Ok(())
}

// C-146, C-257
#[test]
fn a_copy_says_that_apache_zookeeper_does_not_reveal_types() -> Result<()> {
    let server = Server::temporary(Kind::Java(Release::V3_9), |folder| {
        Settings::new(folder).line("extendedTypesEnabled=true")
    })?;
    run(&server, "create -t 600000 /ttl")?;
    for line in ["export /ttl", "cp /ttl /copy", "mv /ttl /moved"] {
        let output = run(&server, line)?;
        ensure!(output.contains("does not reveal container and TTL znodes"), "{line}: {output}");
    }
    Ok(())
}

#[test]
fn an_interrupted_export_leaves_a_whole_file() -> Result<()> {
    let server = crate::commands::shell::session::start()?;
    let file = server.folder().join("export.json");
    run(&server, "create /a data")?;
    let new = our_shell(&server).args(["export", "/a"]).output()?.stdout;
    // The system calls of the export's steps, and which call of that kind each is.
    let steps = [("fchmod", 1), ("fsync", 1), ("/^rename", 1), ("fsync", 2)];
    for ((call, when), signal) in steps.into_iter().flat_map(|it| [2, 15, 9].map(|n| (it, n))) {
        fs::write(&file, "old")?;
        let inject = format!("inject={call}:signal={signal}:when={when}");
        let Settings { wrapper, env, .. } =
            strace::traced(Settings::new(server.folder()), &["-o", "/dev/null", "-e", &inject]);
        let (mut traced, shell) = (Runner::new(&wrapper[0]), our_shell(&server));
        traced.args(&wrapper[1..]).envs(env).arg(shell.get_program()).args(shell.get_args());
        let status = traced.args(["export", "/a"]).arg(&file).output()?.status;
        let content = fs::read(&file)?;
        // A test that runs in the background inherits an ignored SIGINT.
        let has_ignored_it = signal == 2 && status.success() && content == new;
        ensure!(status.signal() == Some(signal) || has_ignored_it, "{inject}: {status}");
        ensure!(content == b"old" || content == new, "{inject}: {content:?}");
    }
    Ok(())
}
