//! How the Helm chart's programs read the members, against local servers.

use harness::{ChildProcess, Workspace, ports};
use image::{Members, read_committed_members};

fn read_members(workspace: &Workspace, options: &str) -> Result<Option<Members>, String> {
    let mut command = workspace.command(&format!("exec rookeeper \"$@\" {options}"));
    read_committed_members(command.arg("sh"))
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

    let members = read_members(&workspace, "").unwrap().unwrap();
    ensemble.request("kill 2", "server 2 exited").unwrap();
    let without_quorum = read_members(&workspace, "--timeout 1").unwrap_err();

    let lines: Vec<String> = serde_json::from_value(removal["lines"].clone()).unwrap();
    assert_eq!(lines.len(), 2);
    assert_eq!(members.lines, lines.join("\n") + "\n");
    assert_eq!(members.version, removal["version"]);
    assert!(without_quorum.starts_with("cannot read the members: "), "{without_quorum}");
}

#[test]
fn a_standalone_server_has_no_members() {
    assert_eq!(read_members(&Workspace::new(), ""), Ok(None));
}
