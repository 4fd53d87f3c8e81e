//! No setting of the newest Apache ZooKeeper is unknown, and it is recognized behind TLS.

use anyhow::{Context, Result, ensure};
use devtools::pins::JARS;
use harness::process;
use harness::{Kind, Release, Server, Workspace, class_path, java, javac};

use crate::security::tls::support::{DEADLINE, Pki};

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
