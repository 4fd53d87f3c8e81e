//! Runs small programs on each supported release of the Java client, and on ZkClient and Curator.

use anyhow::{Result, ensure};
use compat::ensemble::Ensemble;
use compat::{Kind, Server, Settings, class_path, java, javac, ours, script};

/// A program's name and the number of behaviors that it checks.
type Program = (&'static str, usize);

const CLASSIC: Program = ("Classic", 44);
const RECONNECT: Program = ("Reconnect", 7);
const FLEET: Program = ("Fleet", 20);
const MODERN: Program = ("Modern", 24);

#[test]
fn classic_program_on_client_3_4() -> Result<()> {
    check("3.4", CLASSIC)
}

#[test]
fn reconnect_program_on_client_3_4() -> Result<()> {
    check("3.4", RECONNECT)
}

#[test]
fn fleet_program_on_client_3_4() -> Result<()> {
    check("3.4", FLEET)
}

#[test]
fn classic_program_on_client_3_8() -> Result<()> {
    check("3.8", CLASSIC)
}

#[test]
fn reconnect_program_on_client_3_8() -> Result<()> {
    check("3.8", RECONNECT)
}

#[test]
fn fleet_program_on_client_3_8() -> Result<()> {
    check("3.8", FLEET)
}

#[test]
fn modern_program_on_client_3_8() -> Result<()> {
    check("3.8", MODERN)
}

#[test]
fn classic_program_on_client_3_9() -> Result<()> {
    check("3.9", CLASSIC)
}

#[test]
fn reconnect_program_on_client_3_9() -> Result<()> {
    check("3.9", RECONNECT)
}

#[test]
fn fleet_program_on_client_3_9() -> Result<()> {
    check("3.9", FLEET)
}

#[test]
fn modern_program_on_client_3_9() -> Result<()> {
    check("3.9", MODERN)
}

#[test]
fn programs_on_zkclient() -> Result<()> {
    check("zkclient", ("OnZkClient", 15))
}

#[test]
fn programs_on_curator() -> Result<()> {
    check("curator", ("OnCurator", 22))
}

/// The client fails over when its server is killed.
#[test]
fn a_program_moves_to_another_server() -> Result<()> {
    let classes = compile("3.9")?;
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let mut java = java(&classes, "Reconnect");
    let passed = script::run(java.arg(ensemble.connect_string()), &mut ensemble)?;
    ensure!(passed.len() == 7, "{passed:#?}");
    Ok(())
}

/// Runs a program with the libraries of `client` against a new server.
fn check(client: &str, (program, behaviors): Program) -> Result<()> {
    let (classes, folder) = (compile(client)?, tempfile::tempdir()?);
    let settings = Settings::new(folder.path())
        .line("extendedTypesEnabled=true")
        .property("znode.container.checkIntervalMs=200");
    let mut server = Server::start(Kind::under_test(), &settings)?;
    let passed = script::run(java(&classes, program).arg(server.addr().to_string()), &mut server)?;
    ensure!(
        passed.len() == behaviors,
        "{program} passed an unexpected number of checks: {passed:#?}"
    );
    Ok(())
}

/// Compiles all programs for `client` together, so that its tests share one run of `javac`.
/// Returns the class path.
fn compile(client: &str) -> Result<String> {
    let sources: &[&str] = match client {
        "zkclient" => &["Check", "OnZkClient"],
        "curator" => &["Check", "OnCurator"],
        "3.4" => &["Check", "Classic", "Reconnect", "Fleet"],
        _ => &["Check", "Classic", "Reconnect", "Fleet", "Modern"],
    };
    javac::compile(&class_path(client), sources)
}
