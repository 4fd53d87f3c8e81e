//! npm's `node-zookeeper-client`.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use compat::ensemble::Ensemble;
use compat::script::{self, Served};
use compat::workspace;
use compat::{Kind, Server, Settings};

/// How many behaviours the program checks.
const BEHAVIOURS: usize = 30;

#[test]
fn the_javascript_client_finds_what_it_knows() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(Kind::under_test(), &Settings::new(folder.path()))?;
    check(&server.addr().to_string(), &mut server)
}

/// Its server dies, and it goes on with another.
#[test]
fn the_javascript_client_finds_the_same_with_three_servers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&vec![Kind::under_test(); 3], folder.path())?;
    check(&ensemble.addrs(), &mut ensemble)
}

fn check(servers: &str, served: &mut (impl Served + Send)) -> Result<()> {
    let mut node = Command::new("node");
    node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("node/client.js")).arg(servers);
    node.env("NODE_PATH", workspace::cache().join("node/node_modules"));
    let held = script::run(&mut node, served)?;
    ensure!(held.len() == BEHAVIOURS, "the program checks other behaviours than it did: {held:#?}");
    Ok(())
}
