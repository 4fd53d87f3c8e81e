//! What `doctor` says beside the newest Apache ZooKeeper, and that no setting of it is unknown.

use anyhow::{Context, Result, ensure};
use compat::{JAVA, Kind, Release, Server, Settings, Workspace, class_path, java, javac};
use compat::{ports, process};
use xtask::fetch::pins::JARS;

use crate::tls_support::{DEADLINE, Pki};

const NEWEST: Kind = Kind::Java(Release::V3_10);

/// The prefixes of other names, and a line of `envi`.
const NO_SETTINGS: [&str; 4] =
    ["zookeeper.", "zookeeper.ssl.", "zookeeper.ssl.quorum.", "zookeeper.version"];

/// The class path of the newest pinned release, so that the test follows a new pin by itself.
fn newest_class_path() -> Result<String> {
    let release = |artifact: &str| {
        let version = artifact.strip_prefix("org.apache.zookeeper:zookeeper:")?;
        version.split('.').map(|part| part.parse().ok()).collect::<Option<Vec<u32>>>()
    };
    let newest = JARS.iter().max_by_key(|jars| release(jars.artifacts[0]));
    Ok(class_path(newest.context("no jar is pinned")?.name))
}

#[test]
fn the_table_has_every_property_of_the_newest_jar() -> Result<()> {
    let classes = javac::compile(&newest_class_path()?, &["PropertyNames"])?;

    let mut names = String::new();
    let add = |line: &str| names += &format!("{line}\n");
    let status = process::run_lines(&mut java(&classes, "PropertyNames"), DEADLINE, add)?;
    ensure!(status.success(), "PropertyNames: {status}");

    for name in ["zookeeper.snapCount", "zookeeper.ssl.quorum.server.trustStore.location"] {
        ensure!(names.lines().any(|it| it == name), "{name} was not found in the jar:\n{names}");
    }
    let is_unknown = |name: &&str| server::config::table::find_property(name).is_none();
    let unknown: Vec<_> =
        names.lines().filter(|it| !NO_SETTINGS.contains(it)).filter(is_unknown).collect();
    ensure!(unknown.is_empty(), "honor or refuse these, and add them to the table: {unknown:?}");
    Ok(())
}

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

/// Such a server answers no question of `doctor`, which has no client certificate.
#[test]
fn doctor_recognizes_3_10_that_serves_only_tls() -> Result<()> {
    let (here, pki) = (Workspace::without_server(), Pki::new()?);
    let (mut settings, secure) = pki.settings("ssl.trustStore.type=PEM")?;
    std::fs::write(pki.path("zoo.cfg"), format!("dataDir=data\n{}\n", settings.lines.join("\n")))?;
    settings.keeps_config = true;
    let java = Server::spawn(NEWEST, &settings)?;
    java.wait_for_log(&format!("bound to port {}", secure.port()))?;

    let report = here.stdout(&format!("cd {}; rookeeper doctor zoo.cfg", pki.folder().display()));

    ensure!(report.contains("defaults that differ from ZooKeeper 3.10"), "{report}");
    Ok(())
}
