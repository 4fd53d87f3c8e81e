//! Directories that another process uses. These tests do not rely on lock release, because a child
//! process briefly inherits every lock while it starts.

#![cfg(target_os = "linux")]

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use storage::{DataDirectory, DirectoryOptions};

fn open(dir: &Path) -> Result<DataDirectory, String> {
    let options = DirectoryOptions {
        data_dir: dir.to_owned(),
        data_log_dir: dir.to_owned(),
        autocreate: true,
    };
    DataDirectory::open(&options).map_err(|e| e.to_string())
}

fn refused(dir: &Path) -> String {
    open(dir).expect_err("the directory must be refused")
}

/// A child process that runs until this value is dropped.
struct IdleProcess(Child);

impl IdleProcess {
    fn start(script: &str, arguments: &[&str]) -> IdleProcess {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{script}; echo ready; read line")]);
        command.args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("sh starts");
        let mut line = String::new();
        let output = child.stdout.as_mut().expect("its output is a pipe");
        BufReader::new(output).read_line(&mut line).expect("the script prints a line");
        assert_eq!(line, "ready\n");
        IdleProcess(child)
    }
}

impl Drop for IdleProcess {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

#[test]
fn process_writing_to_the_directory_is_detected() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("version-2")).unwrap();
    let log = dir.path().join("version-2/log.1");
    let log = log.to_str().unwrap();
    {
        let writer = IdleProcess::start("exec 3>>\"$0\"", &[log]);
        let message = refused(dir.path());
        assert!(message.contains(&format!("process {}", writer.0.id())), "{message}");
    }
    let _reader = IdleProcess::start("exec 3<\"$0\"", &[log]);
    open(dir.path()).unwrap();
}

#[test]
fn idle_java_server_is_detected_by_command_line_or_pid_file() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    fs::create_dir_all(data.join("version-2")).unwrap();
    let config = dir.path().join("zoo.cfg");
    fs::write(&config, format!("tickTime=2000\ndataDir = {}\n", data.display())).unwrap();
    let main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    let java = IdleProcess::start("true", &[main, config.to_str().unwrap()]);
    let message = refused(&data);
    assert!(message.contains(&format!("process {}", java.0.id())), "{message}");
    let other = dir.path().join("other");
    fs::create_dir_all(other.join("version-2")).unwrap();
    fs::write(other.join("zookeeper_server.pid"), format!("{}", java.0.id())).unwrap();
    // A stale pid file, whose process id now belongs to a server with another directory.
    open(&other).unwrap();
    let unknown = IdleProcess::start("true", &[main]);
    fs::write(other.join("zookeeper_server.pid"), format!("{}", unknown.0.id())).unwrap();
    assert!(refused(&other).contains("zookeeper_server.pid"));
    drop((java, unknown));
    open(&other).unwrap();
    open(&data).unwrap();
}
