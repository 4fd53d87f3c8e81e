//! Runs the container image in namespaces. It needs root, overlayfs and `mmdebstrap`.
//!
//! `cargo run -p compat --example image` tests the release build, the binary in `ROOKEEPER_BIN` or
//! the archive in `ROOKEEPER_ARCHIVE`. Arguments select tests, as with `cargo test`.

mod bitnami;
mod engine;
mod official;
mod volumes;

use std::process::ExitCode;

use anyhow::Result;
use compat::container::Image;
use compat::network::Network;
use libtest_mimic::{Arguments, Trial};

use crate::engine::Engine;

/// A test and its name.
type Scenario = (&'static str, fn(&Engine) -> Result<()>);

/// Three members, and a second address for one of them.
const HOSTS: usize = 4;

fn main() -> Result<ExitCode> {
    let image = Image::build()?;
    let scenarios = [official::SCENARIOS, bitnami::SCENARIOS, volumes::SCENARIOS].concat();
    let trials = scenarios.into_iter().map(|(name, scenario)| {
        let image = image.clone();
        Trial::test(name, move || {
            let run = |network: &Network| scenario(&Engine::new(&image, network)?);
            Network::run_isolated_as_root(name, HOSTS, run).map_err(|it| format!("{it:#}").into())
        })
    });
    Ok(libtest_mimic::run(&Arguments::from_args(), trials.collect()).exit_code())
}
