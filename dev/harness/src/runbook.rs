//! The commands of `docs/operations/incidents.md`, for the tests that execute them.

use std::fs;
use std::path::Path;

use crate::Workspace;
use crate::processes::workspace;

/// The script in the runbook that starts with this text.
///
/// # Panics
/// Panics if the page has no such script.
#[must_use]
pub fn documented(start: &str) -> String {
    let page = workspace::root().join("docs/operations/incidents.md");
    let text = fs::read_to_string(page).expect("the runbook can be read");

    let script = text.split("```").map(str::trim).find(|block| block.starts_with(start));
    script.unwrap_or_else(|| panic!("no script in the runbook starts with {start:?}")).to_owned()
}

/// The factor for the size of each incident, which `ROOKEEPER_INCIDENT_SCALE` sets.
///
/// # Panics
/// Panics if the variable is not a number.
#[must_use]
pub fn scale() -> usize {
    workspace::size("ROOKEEPER_INCIDENT_SCALE", 1, 1).expect("the scale is a number")
}

/// Runs "The tree is too large" on the member in `folder`, beside an application at `root`. Cleanups
/// of that root and of the application's `directory` must be refused, and one of `/locks` must work.
///
/// # Panics
/// Panics if a command has another result.
pub fn clean_up_beside(folder: &Path, application: &str, root: &str, directory: &str) {
    let here = Workspace::without_server();
    let on_member = |line: &str| {
        format!("unset ROOKEEPER_SERVER; cd '{}'; {}", folder.display(), line.replace("+7d", "+0s"))
    };
    let run = |line: &str| here.stdout(&on_member(line));

    // This create also dates the application's earlier changes.
    run("rookeeper create -p /locks/order-1 '' --config zoo.cfg; sleep 0.01");
    let table = run("rookeeper du --config zoo.cfg");
    assert!(table.lines().any(|it| it.contains(root) && it.ends_with(application)), "{table}");

    let script = documented("rookeeper du");
    let apply = script.lines().find(|it| it.ends_with("--yes")).expect("one step deletes");
    let on_root = apply.replace("/locks --maxdepth 1", root);
    // Curator stores an address in the znodes that it creates without data.
    let inside = apply.replace("/locks", directory).replace(" --empty", "");
    for line in [on_root, inside] {
        here.expect(&on_member(&line), 1, &format!("{application} owns"));
    }

    // As in an operator's shell, a gap in this member's history does not end the runbook.
    let output = run(&format!("set +o pipefail; {script}"));
    assert!(output.contains("Deleted 1 znodes"), "{output}");
    let undo = output.lines().find(|it| it.contains("--deleted-by")).expect("it prints an undo");
    run(&format!("{undo} --yes; rookeeper stat /locks/order-1 --config zoo.cfg"));
}
