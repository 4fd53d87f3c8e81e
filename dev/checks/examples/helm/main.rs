//! Runs the Helm chart on a Kubernetes node of its own, which needs root on Debian 12.
//!
//! `cargo run -p checks --example helm` tests the release build, or the binary in `ROOKEEPER_BIN`.
//! Arguments select scenarios, as with `cargo test`. They run side by side, each in a namespace
//! that enforces the `restricted` Pod Security Standard.

/// Lists functions with their names.
macro_rules! scenarios {
    ($($test:ident),* $(,)?) => { &[$((concat!(module_path!(), "::", stringify!($test)), $test)),*] };
}

mod namespace;

mod claims;
mod pods;
mod release;
mod writer;

mod availability;
mod backup;
mod scaling;
mod tls;
mod upgrade;
mod values;
mod volumes;

use std::process::ExitCode;
use std::time::Instant;

use anyhow::Result;
use harness::container::node;
use libtest_mimic::{Arguments, Trial};
use xtask::fetch::{self, pins};

use crate::namespace::Namespace;

/// Scenarios mostly wait for probes and DNS, so their number does not follow that of the cores.
const CONCURRENT_SCENARIOS: usize = 9;

/// A test and its name.
type Scenario = (&'static str, fn(&Namespace) -> Result<()>);

fn trial(index: usize, (name, test): Scenario) -> Trial {
    Trial::test(name, move || {
        let started = Instant::now();
        let result = Namespace::run(&format!("test-{index}"), test);
        let outcome = result.as_ref().map_or_else(|error| format!("{error:#}"), |()| "ok".into());
        println!("{name} took {} s: {outcome}", started.elapsed().as_secs());
        result.map_err(|error| format!("{error:#}").into())
    })
}

fn main() -> Result<ExitCode> {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CONCURRENT_SCENARIOS);
    if !arguments.list {
        let conda = fetch::conda_environment("kubernetes", pins::KUBERNETES)?;
        node::enter(&conda, &fetch::containerd()?)?;
    }
    // The longest come first.
    let scenarios = [
        tls::SCENARIOS,
        upgrade::SCENARIOS,
        scaling::SCENARIOS,
        availability::SCENARIOS,
        volumes::SCENARIOS,
        backup::SCENARIOS,
        values::SCENARIOS,
    ];
    let trials = scenarios.concat().into_iter().enumerate().map(|(index, it)| trial(index, it));
    Ok(libtest_mimic::run(&arguments, trials.collect()).exit_code())
}
