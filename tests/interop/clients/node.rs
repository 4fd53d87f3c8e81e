//! Tests with npm's `node-zookeeper-client`.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::test_bed::SECURITY;
use harness::{Conditions, Kind, Settings, TestBed, load, script, workspace};

/// Number of behaviors that the program checks.
const BEHAVIORS: usize = 30;

#[test]
fn javascript_client_works_with_one_server() -> Result<()> {
    check(TestBed::single(&Kind::under_test(), conditions(), |it| Settings::new(it))?)
}

/// The client fails over when its server is killed.
#[test]
fn javascript_client_works_with_three_servers() -> Result<()> {
    check(TestBed::for_failover(&Kind::under_test(), conditions(), load::settings)?)
}

/// This client has neither TLS nor SASL.
fn conditions() -> Conditions {
    Conditions::current().without(SECURITY)
}

fn check(mut bed: TestBed) -> Result<()> {
    let mut node = Command::new("node");
    node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("dev/clients/node/client.js"));
    node.env("NODE_PATH", workspace::cache().join("node/node_modules"));
    let passed = script::run(bed.endpoint().pass_to(&mut node), &mut bed)?;
    ensure!(
        passed.len() == BEHAVIORS,
        "the program passed an unexpected number of checks: {passed:#?}"
    );
    Ok(())
}
