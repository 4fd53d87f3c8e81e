//! The machine on which the gate runs the tests of `cargo test` lacks what it should.

use std::path::Path;

use anyhow::{Result, ensure};
use xtask::ci::bare;

#[test]
fn the_bare_machine_has_only_the_build_tools() -> Result<()> {
    let unshare = "./unshare --map-root-user true";
    let folder = tempfile::tempdir()?;
    // A copy, so that the namespace is what fails, not the search for the program.
    std::fs::copy("/usr/bin/unshare", folder.path().join("unshare"))?;

    for (script, succeeds) in [
        ("cargo --version && cc --version && make --version", true),
        ("./unshare --version", true),
        (unshare, false),
        ("test $(id -u) = 0", false),
        ("env | grep -E '^(LANG|LC_)'", false),
        ("command -v java || command -v python3 || test -e /usr/bin/python3", false),
        ("test -e \"$0/java\"", false),
    ] {
        let mut shell = bare::command(Path::new("bash"))?;
        shell.args(["-c", &format!("cd \"$1\"; {script}")]);
        let output = shell.arg(xtask::workspace::cache()).arg(folder.path()).output()?;
        ensure!(output.status.success() == succeeds, "{script}: {output:?}");
    }
    Ok(())
}
