//! Commands under root leave files that the server's user can use.

use anyhow::{Context, Result};
use harness::{Workspace, workspace};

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

/// nss_wrapper stands for LDAP: the owner and its group are in no file of `/etc`.
#[test]
fn the_owner_has_the_groups_that_the_system_gives_it() -> Result<()> {
    let mut here = Workspace::new();
    here.server.as_mut().context("no server")?.terminate()?;

    // Only a root that has other users can run the rest.
    let give = "chmod 755 .; chown -R 54321 data && chown 0:54322 zoo.cfg || echo refused";
    if here.stdout(give).contains("refused") {
        return Ok(());
    }

    here.write("passwd", "zoo:x:54321:54321::/:/bin/sh\n");
    here.write("group", "zoo:x:54321:\nreaders:x:54322:zoo\n");
    let library = format!("deb/usr/lib/{}-linux-gnu/libnss_wrapper.so", std::env::consts::ARCH);
    let directory = format!(
        "LD_PRELOAD={} NSS_WRAPPER_PASSWD=passwd NSS_WRAPPER_GROUP=group",
        workspace::cache().join(library).display()
    );

    here.run("chmod 640 zoo.cfg; rookeeper doctor --config zoo.cfg", 2);
    let verdict = here.stdout(&format!("{directory} rookeeper doctor --config zoo.cfg"));
    assert!(verdict.contains("would start."), "{verdict}");
    Ok(())
}
