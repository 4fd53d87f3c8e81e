//! Runs the client library's examples unchanged.

use anyhow::{Error, Result, ensure};
use harness::library::client::{Case, Fixture, block_on, expect};

#[expect(dead_code, reason = "the example's main is not called")]
#[path = "../../../crates/client/examples/configuration.rs"]
mod configuration;
#[expect(dead_code, reason = "the example's main is not called")]
#[path = "../../../crates/client/examples/lock.rs"]
mod lock;
#[expect(dead_code, reason = "the example's main is not called")]
#[path = "../../../crates/client/examples/servers.rs"]
mod servers;

pub const CASES: &[(&str, &str, Case)] = &[
    ("configuration_example_runs", "/configuration-example", configuration_example_runs),
    ("lock_example_runs", "/lock-example", lock_example_runs),
    ("servers_example_runs", "/servers-example", servers_example_runs),
];

fn configuration_example_runs(fixture: &mut Fixture) -> Result<()> {
    let servers = fixture.connect_string();
    let colors = block_on(async { configuration::run(&servers).await.map_err(Error::from_boxed) })?;
    ensure!(colors.last().is_some_and(|last| last == "colour=red"), "{colors:?}");
    Ok(())
}

fn lock_example_runs(fixture: &mut Fixture) -> Result<()> {
    let servers = fixture.connect_string();
    let count = block_on(async { lock::run(&servers).await.map_err(Error::from_boxed) })?;
    expect(&count, &20)
}

fn servers_example_runs(fixture: &mut Fixture) -> Result<()> {
    let servers = fixture.connect_string();
    let all = block_on(async { servers::run(&servers).await.map_err(Error::from_boxed) })?;
    expect(&all, &["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80"].map(String::from).to_vec())
}
