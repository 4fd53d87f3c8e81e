//! `load`, `fill` and `clear`.

use std::time::Duration;

use bench::{BenchError, Keys, Limit, Mix, Pace, Target, TreeShape};
use command::outln;

use super::output::Progress;
use super::{Servers, duration};

/// The default limit on outstanding requests per connection in an open-loop run.
const OPEN_LOOP_OUTSTANDING: usize = 128;

#[derive(clap::Args)]
struct Tree {
    /// Znodes to create or to choose from, as a count.
    #[arg(long, default_value_t = 10_000)]
    keys: u32,
    /// Tree shape: flat (one parent), deep (16 levels), or production (paths, names and values as
    /// in the snapshot of a large deployment).
    #[arg(long, default_value = "flat")]
    tree: TreeShape,
    /// Size of each value in bytes [default: 100; the production shape has its own sizes].
    #[arg(long)]
    value_bytes: Option<usize>,
}

impl Tree {
    fn keys(&self) -> Keys {
        Keys { count: self.keys, shape: self.tree, value_bytes: self.value_bytes }
    }
}

#[derive(clap::Args)]
pub(crate) struct Load {
    #[command(flatten)]
    pub(super) servers: Servers,
    #[command(flatten)]
    tree: Tree,

    /// Operations with their weights: get, set, exists, children, create, create-sequential,
    /// create-ephemeral, delete, sync, multi, multi-set, multi-read, check.
    #[arg(long, value_name = "OPERATION=WEIGHT,…", default_value = "get=100")]
    mix: Mix,
    /// Number of sessions, each on its own connection.
    #[arg(short, long, default_value_t = 1)]
    connections: usize,
    /// Outstanding requests per connection [default: 1; with --rate, up to 128].
    #[arg(short = 'p', long)]
    outstanding: Option<usize>,
    /// Number of operations in each multi, multi-set and multi-read.
    #[arg(long, default_value_t = 10)]
    multi_size: u32,

    /// Duration of the measurement in seconds, excluding the warm-up.
    #[arg(long, default_value = "10", value_parser = duration::parse)]
    seconds: Duration,
    /// Measure this many operations instead of a fixed duration.
    #[arg(long, conflicts_with = "seconds")]
    operations: Option<u64>,
    /// Seconds of warm-up, which is not measured [default: 1; 0 with --operations].
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    warm_up: Option<Duration>,
    /// Send this many requests per second on a fixed schedule (open loop). Latency is measured from
    /// the scheduled time.
    #[arg(long, value_name = "PER_SECOND", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Random seed for choosing keys and operations.
    #[arg(long, default_value_t = 1)]
    seed: u64,

    /// Use a subtree created by `fill`, and keep it. The key count and shape are read from the
    /// subtree.
    #[arg(long, value_name = "PATH", value_parser = cli::common::session::parse_path)]
    at: Option<String>,
    /// Keep the subtree after the run, and print its path.
    #[arg(long)]
    keep: bool,
    /// Check only the format of replies, not their values. Use this with `bench null`.
    #[arg(long)]
    unchecked_values: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

impl Load {
    fn into_load(self, target: Target) -> bench::Load {
        let (limit, warm_up) = match self.operations {
            Some(count) => (Limit::Operations(count), Duration::ZERO),
            None => (Limit::Time(self.seconds), Duration::from_secs(1)),
        };
        let (pace, outstanding) = match self.rate {
            Some(per_second) => (Pace::Open { per_second }, OPEN_LOOP_OUTSTANDING),
            None => (Pace::Closed, 1),
        };

        bench::Load {
            target,
            mix: self.mix,
            connections: self.connections,
            outstanding: self.outstanding.unwrap_or(outstanding),
            keys: self.tree.keys(),
            pace,
            limit,
            warm_up: self.warm_up.unwrap_or(warm_up),
            multi_size: self.multi_size,
            seed: self.seed,
            at: self.at,
            keep: self.keep,
            unchecked_values: self.unchecked_values,
        }
    }
}

pub(super) fn load(
    arguments: Load,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let json = arguments.json;
    let kept = arguments.keep || arguments.at.is_some();
    let load = arguments.into_load(target);
    let report = bench::run_with_progress(&load, &mut |sample| progress.update(sample))?;
    progress.end();

    if json {
        outln!("{}", report.json());
        return Ok(());
    }
    outln!("{}", report.table().trim_end());
    if kept {
        outln!("{}", report.path);
    }
    Ok(())
}

#[derive(clap::Args)]
pub(crate) struct Fill {
    #[command(flatten)]
    pub(super) servers: Servers,
    #[command(flatten)]
    tree: Tree,
    /// Number of sessions, each on its own connection.
    #[arg(short, long, default_value_t = 32)]
    connections: usize,
    /// Outstanding requests per connection.
    #[arg(short = 'p', long, default_value_t = 16)]
    outstanding: usize,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn fill(
    arguments: &Fill,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let fill = bench::Fill {
        target,
        keys: arguments.tree.keys(),
        connections: arguments.connections,
        outstanding: arguments.outstanding,
    };
    let report = bench::fill(&fill, &mut |sample| progress.update(sample))?;
    progress.end();

    if arguments.json {
        outln!("{}", report.json());
    } else {
        outln!("{}", report.table().trim_end());
        outln!("{}", report.path);
    }
    Ok(())
}

#[derive(clap::Args)]
pub(crate) struct Clear {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// Root path of the subtree to delete.
    #[arg(value_parser = cli::common::session::parse_path)]
    path: String,
}

pub(super) fn clear(
    arguments: &Clear,
    target: &Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let cleared = bench::clear(target, &arguments.path, &mut |sample| progress.update(sample))?;
    progress.end();
    outln!("{} znodes deleted in {:.3} s", cleared.znodes, cleared.elapsed.as_secs_f64());
    Ok(())
}
