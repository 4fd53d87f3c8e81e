//! Tests with npm's `node-zookeeper-client`.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use compat::ensemble::Ensemble;
use compat::script::{self, Target};
use compat::{Kind, Server, Settings, ours, workspace};

/// Number of behaviors that the program checks.
const BEHAVIORS: usize = 30;

#[test]
fn javascript_client_works_with_one_server() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(Kind::under_test(), &Settings::new(folder.path()))?;
    check(&server.addr().to_string(), &mut server)
}

/// The client fails over when its server is killed.
#[test]
fn javascript_client_works_with_three_servers() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    check(&ensemble.connect_string(), &mut ensemble)
}

fn check(servers: &str, target: &mut (impl Target + Send)) -> Result<()> {
    let mut node = Command::new("node");
    node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("node/client.js")).arg(servers);
    node.env("NODE_PATH", workspace::cache().join("node/node_modules"));
    let passed = script::run(&mut node, target)?;
    ensure!(
        passed.len() == BEHAVIORS,
        "the program passed an unexpected number of checks: {passed:#?}"
    );
    Ok(())
}
