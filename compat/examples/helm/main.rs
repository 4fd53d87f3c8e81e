//! Runs the Helm chart without a cluster: Helm renders it, and this suite does the work of
//! Kubernetes. It needs root, overlayfs and `mmdebstrap`.
//!
//! `cargo run -p compat --example helm` tests the release build, or the binary in `ROOKEEPER_BIN`.
//! Arguments select tests, as with `cargo test`.

/// Lists functions with their names.
macro_rules! scenarios {
    ($($test:ident),* $(,)?) => { &[$((concat!(module_path!(), "::", stringify!($test)), $test)),*] };
}

mod chart;
mod cluster;
mod storage;
mod writer;

mod backup;
mod lifecycle;
mod scaling;
mod templates;
mod tls;

use std::process::ExitCode;

use anyhow::Result;
use compat::container::Image;
use libtest_mimic::{Arguments, Trial};

use crate::cluster::Cluster;

/// A test and its name.
type Scenario = (&'static str, fn(&mut Cluster<'_>) -> Result<()>);

fn trial(name: &str, test: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name, || test().map_err(|error| format!("{error:#}").into()))
}

fn main() -> Result<ExitCode> {
    let image = Image::build()?;
    let mut trials: Vec<_> =
        templates::CHECKS.iter().map(|(name, test)| trial(name, *test)).collect();
    for (name, test) in
        [backup::SCENARIOS, lifecycle::SCENARIOS, scaling::SCENARIOS, tls::SCENARIOS].concat()
    {
        let image = image.clone();
        trials.push(trial(name, move || cluster::run(&image, name, test)));
    }
    Ok(libtest_mimic::run(&Arguments::from_args(), trials).exit_code())
}
