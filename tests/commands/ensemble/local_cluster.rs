//! The `cluster` commands against `rookeeper ensemble`.

use harness::{ChildProcess, Workspace, ports};
use rustix::process::Signal;

#[test]
fn members_change_without_credentials_and_acls_still_hold() {
    let (mut workspace, port) = (Workspace::without_server(), ports::free_with(4, &[707, 1707]));
    workspace.address = format!("localhost:{port}");
    let start = |first_line| {
        let script = format!("exec rookeeper ensemble --observers 1 --port {port}");
        let mut ensemble = ChildProcess::start(&mut workspace.command(&script)).unwrap();
        ensemble.wait_for_line(first_line).unwrap();
        ensemble.wait_for_line("`rookeeper cluster` is allowed").unwrap();
        workspace.stdout("timeout 60 sh -c 'until rookeeper status; do sleep 0.1; done'");
        ensemble
    };
    let mut ensemble = start("server 3 is process");
    workspace.stdout("rookeeper create --auth digest:u:p --acl auth::cdrwa /secret kept");
    workspace.expect("rookeeper get /secret", 1, "permission denied");
    workspace.stdout(
        "rookeeper rm /secret; $(rookeeper history /secret 2>&1 | grep 'rookeeper undo') --yes",
    );
    workspace.stdout(&format!("rookeeper create /elsewhere --server localhost:{}", port + 1));
    harness::assert_soon("another member's client is named", || {
        workspace.stdout("rookeeper history /elsewhere").contains("127.0.0.1:")
    });
    let by_file = workspace.stdout("rookeeper history /elsewhere --config */server-3/zoo.cfg");
    assert!(by_file.contains("127.0.0.1:"), "{by_file}");
    workspace.stdout("rookeeper cluster transfer-leader");
    workspace.stdout("rookeeper cluster promote 4; rookeeper cluster remove 3");
    ensemble.request("restart 3", "server 3 is process").unwrap();
    let line = format!("server.3=127.0.0.1:{}:{};{}", port + 709, port + 1709, port + 2);
    workspace.stdout(&format!("rookeeper cluster add '{line}'; rookeeper cluster remove 2"));
    workspace.stdout("rookeeper cluster remove 3; rookeeper cluster remove 4");
    for id in 2..=4 {
        ensemble.request(&format!("kill {id}"), &format!("server {id} exited")).unwrap();
    }
    workspace.stdout("rookeeper create /only-on-1");
    ensemble.signal(Signal::TERM).unwrap();
    ensemble.finish().unwrap();

    // The next run has the members of its options again, and the writes of the single voter.
    let _ensemble = start("server 3 waits");
    workspace.stdout("rookeeper stat /only-on-1");
    assert_eq!(workspace.stdout("rookeeper get --auth digest:u:p /secret"), "kept");
    let members = workspace.stdout("rookeeper cluster list");
    assert!(members.contains("2   participant") && members.contains("4   observer"), "{members}");
    workspace.stdout("rookeeper cluster remove 4");
}
