//! The application loads of `rookeeper bench`, which need a server that stores znodes.

use crate::Workspace;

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
