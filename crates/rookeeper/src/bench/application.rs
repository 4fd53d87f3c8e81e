//! `kafka` and `clickhouse`.

use std::time::Duration;

use bench::{Application, ApplicationLoad, BenchError, Target};
use command::outln;

use super::output::Progress;
use super::{Servers, duration};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// Number of sessions, each on its own connection.
    #[arg(short, long, default_value_t = 32)]
    connections: usize,
    /// Outstanding requests per connection.
    #[arg(short = 'p', long, default_value_t = 4)]
    outstanding: usize,
    /// Duration of the measurement in seconds, excluding the warm-up.
    #[arg(long, default_value = "10", value_parser = duration::parse)]
    seconds: Duration,
    /// Seconds of warm-up, which is not measured.
    #[arg(long, value_name = "SECONDS", default_value = "3", value_parser = duration::parse)]
    warm_up: Duration,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn run(
    application: Application,
    options: &Options,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let load = ApplicationLoad {
        target,
        application,
        connections: options.connections,
        outstanding: options.outstanding,
        duration: options.seconds,
        warm_up: options.warm_up,
    };
    let report = bench::run_application(&load, &mut |sample| progress.update(sample))?;
    progress.end();

    if options.json {
        outln!("{}", report.json());
    } else {
        outln!("{}", report.table().trim_end());
    }
    Ok(())
}
