//! Commands under root leave files that the server's user can use.

use anyhow::{Context, Result};
use compat::Workspace;

#[test]
fn root_writes_as_the_owner_of_the_directory_or_prints_the_chown() -> Result<()> {
    let mut here = Workspace::new();
    here.stdout("chmod 755 .; rookeeper create /kept ''; rookeeper backup --config zoo.cfg a.tar");
    here.server.as_mut().context("no server")?.terminate()?;

    // Only a root that has other users can run the rest.
    if here
        .stdout("type chown; mkdir new; chown 54321:54321 new || echo refused")
        .contains("refused")
    {
        return Ok(());
    }

    for dir in ["new/missing", "new"] {
        let restore = format!("rm -rf new/*; rookeeper restore --data-dir {dir} a.tar");
        assert_eq!(here.run(&restore, 0).stderr.contains("chown"), dir != "new");
        assert_eq!(here.stdout("find new ! -uid 54321 -o ! -gid 54321"), "");
    }

    here.expect("rookeeper restore --data-dir roots a.tar", 0, "chown -R USER /");
    here.stdout("mkdir -m 700 closed; mkdir closed/volume; chown 54321 closed/volume");
    here.expect("rookeeper restore --data-dir closed/volume a.tar", 0, "chown -R 54321 /");

    // The server has run as root on another user's volume.
    let recover = "rookeeper recover accept-restored --config zoo.cfg";
    here.expect(&format!("chown 54321 data data/version-2; {recover}"), 0, "chown -R 54321 /");
    let verdict = here.stdout("rookeeper doctor --config zoo.cfg");
    assert!(verdict.contains("would start as root."), "{verdict}");

    here.stdout(&format!("chown -R 54321 data; chmod 600 zoo.cfg; {recover}"));
    here.stdout("rookeeper txnlog -r -y $(find data -path '*/version-2/log.*' -print -quit)");
    assert_eq!(here.stdout("find data ! -uid 54321"), "");

    let verdict = here.run("rookeeper doctor --config zoo.cfg", 2).stdout;
    assert!(verdict.contains("would not start as the owner"), "{verdict}");

    here.stdout("chmod 644 zoo.cfg; chmod 0 data/version-2/rookeeper.lock");
    let report = here.stdout("rookeeper doctor --config zoo.cfg");
    assert!(report.contains("chown it to the server's user"), "{report}");
    Ok(())
}
