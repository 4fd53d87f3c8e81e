//! Runs small programs on each supported release of the Java client, and on ZkClient and Curator.

use anyhow::{Result, ensure};
use harness::{Conditions, Kind, Settings, Switch, TestBed, class_path, java, javac, load, script};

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
    let mut bed = TestBed::for_failover(&Kind::under_test(), conditions("3.9"), load::settings)?;
    let mut java = java(&classes, "Reconnect");
    let passed = script::run(bed.endpoint().pass_to(&mut java), &mut bed)?;
    ensure!(passed.len() == 7, "{passed:#?}");
    Ok(())
}

/// The run's conditions, as far as `client` supports them. Java has had TLS since 3.5.
fn conditions(client: &str) -> Conditions {
    match client {
        "3.4" | "zkclient" => Conditions::current().without(&[Switch::Tls]),
        _ => Conditions::current(),
    }
}

/// Runs a program with the libraries of `client` against new servers.
fn check(client: &str, (program, behaviors): Program) -> Result<()> {
    let mut java = java(&compile(client)?, program);
    let mut bed = TestBed::single(&Kind::under_test(), conditions(client), |folder| {
        Settings::new(folder)
            .line("extendedTypesEnabled=true")
            .property("znode.container.checkIntervalMs=200")
    })?;

    let passed = script::run(bed.endpoint().pass_to(&mut java), &mut bed)?;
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
