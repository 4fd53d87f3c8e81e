//! What `doctor` says beside the newest Apache ZooKeeper.

use anyhow::{Context, Result, ensure};
use harness::ports;
use harness::{JAVA, Kind, Release, Server, Settings, Workspace};

const NEWEST: Kind = Kind::Java(Release::V3_10);

#[test]
fn doctor_cannot_check_an_unknown_protection() -> Result<()> {
    let here = Workspace::without_server();
    let settings = Settings::new(here.folder.path())
        .line("ssl.pinnedKeys=s3cret")
        .property("zookeeper.audit.readsToo=true");
    let mut java = Server::start(NEWEST, &settings)?;

    let report = here.stdout("rookeeper doctor zoo.cfg");

    ensure!(!report.contains("all carry over") && !report.contains("s3cret"), "{report}");
    let (verdict, points) = report.split_once("\nnot checked\n").context(report.clone())?;
    ensure!(verdict.contains("would start, but not everything was checked"), "{report}");
    for key in ["ssl.pinnedKeys", "-Dzookeeper.audit.readsToo"] {
        ensure!(points.matches(&format!("{key} looks like a protection")).count() == 1, "{report}");
    }

    java.terminate()?;
    let report = here.stdout("rookeeper doctor zoo.cfg");
    ensure!(report.contains("ssl.pinnedKeys looks like a protection"), "{report}");
    Ok(())
}

/// C-234
#[test]
fn doctor_names_the_defaults_of_3_10_and_the_ports_that_would_open() -> Result<()> {
    let here = Workspace::without_server();
    let port = ports::free(1);
    let mut settings = Settings::new(here.folder.path()).line(format!("admin.serverPort={port}"));
    settings.lines.retain(|line| !line.starts_with("admin.enableServer"));
    let mut java = Server::start(NEWEST, &settings)?;

    let report = here.stdout("rookeeper doctor zoo.cfg");

    for text in [
        &format!("! port {port} will open"),
        "for 3.10's behavior, set admin.enableServer=false",
        "-Dznode.container.maxNeverUsedIntervalMs=300000",
    ] {
        ensure!(report.contains(text), "no {text:?} in\n{report}");
    }
    ensure!(!report.contains("all carry over"), "{report}");

    let report = here.stdout("rookeeper doctor -Dzookeeper.admin.enableServer=false zoo.cfg");
    ensure!(report.contains("all carry over") && !report.contains("admin port opens"), "{report}");

    java.restart_as(JAVA)?;
    let report = here.stdout("rookeeper doctor zoo.cfg");
    ensure!(!report.contains("3.10's behavior"), "{report}");
    Ok(())
}
