//! Shell tests: Apache's `ZooKeeperMain` and `rookeeper shell`, with single commands and whole
//! sessions.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use harness::{ChildProcess, Kind, Release, Runner, Server, Settings, java};

/// Input lines, each with text that its output must contain.
const SESSION: &[(&str, &str)] = &[
    ("create /a one", "Created /a"),
    ("create -s /a/s- x", "Created /a/s-0000000000"),
    ("create -s /a/s- y", "Created /a/s-0000000001"),
    ("create -e /e e", "Created /e"),
    ("create -c /cont", "Created /cont"),
    ("create -t 60000 /ttl x", "Created /ttl"),
    ("get /a", "one"),
    ("get -s /a", "numChildren = 2"),
    ("set -s /a two", "dataVersion = 1"),
    ("set -v 0 /a three", "version No is not valid : /a"),
    ("stat /a", "pZxid = 0x"),
    ("ls /a", "[s-0000000000, s-0000000001]"),
    ("ls -R /", "/a/s-0000000001"),
    ("ls -s /a", "cversion = 2"),
    ("ls -w /a", "[s-0000000000, s-0000000001]"),
    ("create /a/kid", "type:NodeChildrenChanged path:/a"),
    ("get -w /a", "two"),
    ("set /a four", "type:NodeDataChanged path:/a"),
    ("stat -w /later", "Node does not exist: /later"),
    ("create /later", "type:NodeCreated path:/later"),
    ("delete /a", "Node not empty: /a"),
    ("deleteall /a", ""),
    ("get /a", "Node does not exist: /a"),
    ("create /a/b", "Node does not exist: /a/b"),
    ("getAcl /e", ": cdrwa"),
    ("setAcl -s /e world:anyone:r", "aclVersion = 1"),
    ("getAcl /e", ": r"),
    ("set /e x", "Insufficient permission : /e"),
    ("addauth digest u:p", ""),
    ("create /acl d auth::cdrwa", "Created /acl"),
    ("getAcl /acl", "'digest,'u:"),
    ("whoami", "digest: u"),
    ("getAllChildrenNumber /", "] 8"),
    ("getEphemerals", "[/e]"),
    ("setquota -n 5 /later", ""),
    (
        "listquota /later",
        "Output quota for /later count=5,bytes=-1=;byteHardLimit=-1;countHardLimit=-1",
    ),
    ("delquota /later", ""),
    ("listquota /later", "quota for /later does not exist"),
    ("sync /", "Sync is OK"),
    ("addWatch -m PERSISTENT_RECURSIVE /later", ""),
    ("create /later/x y", "type:NodeCreated path:/later/x"),
    ("removewatches /later", "type:PersistentWatchRemoved path:/later"),
    ("config", ""),
    ("reconfig -remove 1", "Reconfig is disabled"),
];

/// A session with the shell of 3.4.
const OLD_SESSION: &[(&str, &str)] = &[
    ("create /o one", "Created /o"),
    ("create -s /o/s- x", "Created /o/s-0000000000"),
    ("create -e /o/e x", "Created /o/e"),
    ("get /o", "numChildren = 2"),
    ("set /o two", "dataVersion = 1"),
    ("ls /o watch", "s-0000000000"),
    ("create /o/kid x", "type:NodeChildrenChanged path:/o"),
    ("ls2 /o", "numChildren = 3"),
    ("delete /o", "Node not empty: /o"),
    ("getAcl /o", ": cdrwa"),
    ("rmr /o", ""),
    ("get /o", "Node does not exist: /o"),
];

#[test]
fn a_session_with_the_shell_of_3_9() -> Result<()> {
    run_session(Release::V3_9, SESSION)
}

#[test]
fn a_session_with_the_shell_of_3_4() -> Result<()> {
    run_session(Release::V3_4, OLD_SESSION)
}

#[test]
fn one_command_at_a_time() -> Result<()> {
    check_single_commands(|server| shell(Release::V3_9, server))
}

#[test]
fn one_command_at_a_time_with_ours() -> Result<()> {
    check_single_commands(|server| our_shell(server).into())
}

fn check_single_commands(shell: impl Fn(&Server) -> Command) -> Result<()> {
    let server = start()?;
    for (line, answer, code) in [
        ("create /one x", "Created /one", 0),
        ("ls /", "[one, zookeeper]", 0),
        ("get /gone", "Node does not exist: /gone", 1),
        ("nonsense", "Command not found nonsense", 127),
    ] {
        let (status, output) =
            ChildProcess::start(shell(&server).args(line.split(' ')))?.finish()?;
        assert!(output.contains(answer), "{line}: {output}");
        assert_eq!(status.code(), Some(code), "{line}: {output}");
    }
    Ok(())
}

/// Redirected output contains only the export, without connection messages.
#[test]
fn an_export_can_be_imported_again() -> Result<()> {
    let server = start()?;
    let run = |arguments: &[&str]| {
        let mut shell = Runner::rookeeper();
        shell.arg("shell").args(arguments);
        shell.env("ROOKEEPER_SERVER", server.addr().to_string()).output()
    };
    run(&["create", "/a", "x"])?;
    let file = server.folder().join("exported");
    std::fs::write(&file, run(&["export", "/a"])?.stdout)?;
    let imported = run(&["import", &file.display().to_string(), "/b"])?;
    assert!(imported.status.success(), "{}", String::from_utf8_lossy(&imported.stderr));
    let copy = String::from_utf8(run(&["get", "/b"])?.stdout)?;
    assert!(copy.ends_with("\nx\n"), "{copy}");
    Ok(())
}

fn run_session(release: Release, session: &[(&str, &str)]) -> Result<()> {
    let server = start()?;
    let mut shell = ChildProcess::start(&mut shell(release, &server))?;
    shell.wait_for_line("state:SyncConnected")?;
    for (line, answer) in session {
        shell.send_line(line)?;
        if !answer.is_empty() {
            shell.wait_for_line(answer).with_context(|| format!("command `{line}`"))?;
        }
    }
    shell.send_line("quit")?;
    shell.finish()?;
    Ok(())
}

pub fn start() -> Result<Server> {
    let settings = |folder: &Path| Settings::new(folder).line("extendedTypesEnabled=true");
    Server::temporary(Kind::under_test(), settings)
}

pub fn our_shell(server: &Server) -> Runner {
    let mut shell = Runner::rookeeper();
    shell.args(["shell", "-server", &server.addr().to_string()]);
    shell
}

fn shell(release: Release, server: &Server) -> Command {
    let mut java = java(&release.class_path(), "org.apache.zookeeper.ZooKeeperMain");
    java.args(["-server", &server.addr().to_string()]);
    java
}
