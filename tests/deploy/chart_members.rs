//! How the Helm chart's programs read the members, against local servers.

use std::time::Duration;

use cli::common::connection::ConnectionOptions;
use harness::{ChildProcess, Workspace, ports};
use image::{Members, read_committed_members};

fn read_members(workspace: &Workspace, timeout_s: u64) -> Result<Option<Members>, String> {
    let mut connection = ConnectionOptions::for_server(workspace.address.clone());
    connection.timeout = Some(Duration::from_secs(timeout_s));
    read_committed_members(&connection)
}

#[test]
fn the_members_are_those_that_a_quorum_has_committed() {
    let (mut workspace, port) = (Workspace::without_server(), ports::free_with(3, &[707, 1707]));
    workspace.address = format!("localhost:{port}");
    let script = format!("exec rookeeper ensemble --port {port}");
    let mut ensemble = ChildProcess::start(&mut workspace.command(&script)).unwrap();
    ensemble.wait_for_line("`rookeeper cluster` is allowed").unwrap();
    workspace.stdout("timeout 60 sh -c 'until rookeeper status; do sleep 0.1; done'");
    let removal = workspace.stdout("rookeeper cluster remove --json 3");
    let removal: serde_json::Value = serde_json::from_str(&removal).unwrap();

    let members = read_members(&workspace, 60).unwrap().unwrap();
    ensemble.request("kill 2", "server 2 exited").unwrap();
    let without_quorum = read_members(&workspace, 1).unwrap_err();

    let lines: Vec<String> = serde_json::from_value(removal["lines"].clone()).unwrap();
    assert_eq!(lines.len(), 2);
    assert_eq!(members.lines, lines.join("\n") + "\n");
    assert_eq!(members.version, removal["version"]);
    assert!(without_quorum.starts_with("cannot read the members: "), "{without_quorum}");
}

#[test]
fn a_standalone_server_has_no_members() {
    assert_eq!(read_members(&Workspace::new(), 60), Ok(None));
}
