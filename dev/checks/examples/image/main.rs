//! Runs the container image with Podman. It needs root on Debian 12, and micromamba.
//!
//! `cargo run -p checks --example image` tests the release build, the binary in `ROOKEEPER_BIN` or
//! the archive in `ROOKEEPER_ARCHIVE`. Arguments select tests, as with `cargo test`.

mod bitnami;
mod compose;
mod confluent;
mod engine;
mod official;
mod volumes;

use std::process::ExitCode;

use anyhow::Result;
use harness::container::enter_engine;
use harness::network::Network;
use libtest_mimic::{Arguments, Trial};

use crate::engine::Engine;

/// A test and its name.
type Scenario = (&'static str, fn(&Engine) -> Result<()>);

/// Three members, and a second address for one of them.
const HOSTS: usize = 4;

fn trial(name: &str, test: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name, || test().map_err(|error| format!("{error:#}").into()))
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::from_args();
    compose::fetch()?;
    enter_engine()?;
    let mut trials: Vec<_> =
        compose::CHECKS.iter().map(|(name, test)| trial(name, *test)).collect();
    for (name, scenario) in
        [official::SCENARIOS, bitnami::SCENARIOS, confluent::SCENARIOS, volumes::SCENARIOS].concat()
    {
        let run = move |network: &Network| scenario(&Engine::new(network)?);
        trials.push(trial(name, move || Network::run_isolated_as_root(name, HOSTS, run)));
    }
    Ok(libtest_mimic::run(&arguments, trials).exit_code())
}
