//! The loads of `rookeeper bench`, which need a server that stores znodes.

use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;
use std::time::Duration;

use harness::{Workspace, wait_until};
use rustix::process::{Pid, Signal, kill_process};

/// Runs a short load, and returns the kinds of requests that it measured.
fn measured_operations(application: &str) -> Vec<String> {
    let workspace = Workspace::new();
    let options = "-c 3 -p 8 --seconds 1 --warm-up 0 --json";
    let report = workspace.json(&format!("rookeeper bench {application} {options}"), 0);
    assert_eq!(workspace.stdout("rookeeper ls /"), "zookeeper\n");
    report["by_operation"].as_object().unwrap().keys().cloned().collect()
}

#[test]
fn the_kafka_load_passes_its_checks() {
    assert_eq!(measured_operations("kafka --partitions 14"), ["get", "multi-set", "set"]);
}

#[test]
fn the_clickhouse_load_passes_its_checks() {
    assert_eq!(measured_operations("clickhouse --parts 5"), ["children", "get", "multi"]);
}

#[test]
fn impossible_sizes_are_refused() {
    let workspace = Workspace::without_server();
    workspace.expect("rookeeper bench kafka --partitions 31", 1, "one partition per connection");
    workspace.expect("rookeeper bench clickhouse --parts 0", 1, "must have a part");
}

#[test]
fn an_interrupted_run_removes_its_znodes() {
    let workspace = Workspace::new();
    for (arguments, awaited, signal) in [
        ("load --keys 5 --mix create=1 --rate 200 --seconds 600", "/bench/n.*/c", Signal::INT),
        ("kafka --partitions 14 -c 3 --seconds 600", "state", Signal::TERM),
        ("fan-out --watchers 2 --events 1000000", "watched", Signal::TERM),
        ("watches --count 2 --hold", "/bench/r.*/", Signal::INT),
    ] {
        // A background job inherits an ignored SIGINT.
        let script = format!("exec env --default-signal rookeeper bench {arguments}");
        let mut run = workspace.command(&script).stdin(Stdio::piped()).spawn().unwrap();
        let _open_input = run.stdin.take();
        let has_begun = format!("rookeeper find / | grep -c '{awaited}'");
        workspace.stdout(&format!("until {has_begun}; do test $SECONDS -lt 60; done"));

        kill_process(Pid::from_child(&run), signal).unwrap();
        assert_eq!(run.wait().unwrap().signal(), Some(signal.as_raw()), "{arguments}");
        assert_eq!(workspace.stdout("rookeeper ls /"), "zookeeper\n", "{arguments}");
    }
}

#[test]
fn a_further_signal_ends_a_cleanup_that_hangs() {
    let mut workspace = Workspace::new();
    let script = "exec rookeeper bench watches --count 2 --hold --timeout 600";
    let mut run = workspace.command(script).stdin(Stdio::piped()).spawn().unwrap();
    workspace
        .stdout("until rookeeper find / | grep -c '/bench/r.*/'; do test $SECONDS -lt 60; done");
    workspace.server.as_mut().unwrap().signal(Signal::STOP).unwrap();

    let has_ended = || {
        kill_process(Pid::from_child(&run), Signal::TERM)?;
        Ok(run.try_wait()?.is_some())
    };
    wait_until("the run ends", Duration::from_secs(20), has_ended).unwrap();
    assert_eq!(run.wait().unwrap().signal(), Some(Signal::TERM.as_raw()));
}
