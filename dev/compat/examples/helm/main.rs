//! Runs the Helm chart without a cluster: Helm renders it, and this suite does the work of
//! Kubernetes. Podman runs the pods, which needs root on Debian 12.
//!
//! `cargo run -p compat --example helm` tests the release build, or the binary in `ROOKEEPER_BIN`.
//! Arguments select tests, as with `cargo test`.

/// Lists functions with their names.
macro_rules! scenarios {
    ($($test:ident),* $(,)?) => { &[$((concat!(module_path!(), "::", stringify!($test)), $test)),*] };
}

mod cluster;
mod storage;
mod writer;

mod backup;
mod lifecycle;
mod scaling;
mod tls;
mod upgrade;
mod volumes;

use std::process::ExitCode;

use anyhow::Result;
use compat::container::enter_engine;
use libtest_mimic::{Arguments, Trial};

use crate::cluster::Cluster;

/// A test and its name.
type Scenario = (&'static str, fn(&mut Cluster<'_>) -> Result<()>);

fn trial(name: &str, test: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name, || test().map_err(|error| format!("{error:#}").into()))
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::from_args();
    xtask::fetch::program(&xtask::fetch::pins::HELM)?;
    enter_engine()?;
    let mut trials = Vec::new();
    for (name, test) in [
        backup::SCENARIOS,
        lifecycle::SCENARIOS,
        scaling::SCENARIOS,
        tls::SCENARIOS,
        upgrade::SCENARIOS,
        volumes::SCENARIOS,
    ]
    .concat()
    {
        trials.push(trial(name, move || cluster::run(name, test)));
    }
    Ok(libtest_mimic::run(&arguments, trials).exit_code())
}
