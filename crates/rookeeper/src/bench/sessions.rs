//! `fan-out`, `sessions` and `watches`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bench::{BenchError, SessionPool, Target, WatchDistribution};
use command::{eprint_line, outln};

use super::Servers;
use super::output::Progress;

#[derive(clap::Args)]
pub(crate) struct FanOut {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// Number of sessions that watch the znode.
    #[arg(long, default_value_t = 1000)]
    watchers: usize,
    /// Number of times to change the znode.
    #[arg(long, default_value_t = 10)]
    events: usize,
    /// Use persistent watches instead of registering a one-time watch after each event.
    #[arg(long)]
    persistent: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn fan_out(
    arguments: &FanOut,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let fan_out = bench::FanOut {
        target,
        watchers: arguments.watchers,
        events: arguments.events,
        persistent: arguments.persistent,
    };
    let report = bench::fan_out(&fan_out, &mut |sample| progress.update(sample))?;
    progress.end();

    if arguments.json {
        outln!("{}", report.json());
    } else {
        outln!("{}", report.table().trim_end());
    }
    Ok(())
}

#[derive(clap::Args)]
pub(crate) struct Sessions {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// Number of sessions to open.
    #[arg(long, default_value_t = 1000)]
    count: usize,
    /// Maximum number of concurrent connection attempts [default: all, up to 2,000].
    #[arg(long)]
    in_flight: Option<usize>,
    /// Print `ready` and keep the sessions until stdin closes.
    #[arg(long)]
    hold: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn sessions(
    arguments: &Sessions,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let sessions =
        bench::Sessions { target, count: arguments.count, in_flight: arguments.in_flight };
    let (mut pool, report) =
        bench::open_sessions(&sessions, &mut |sample| progress.update(sample))?;
    progress.end();

    if report.refused > 0
        && let Some(cause) = arguments.servers.connection.explain_tls_ports()
    {
        eprint_line(&format!("warning: {cause}"));
    }
    if arguments.hold {
        hold(&mut pool)?;
    }

    if arguments.json {
        outln!("{}", report.json());
    } else {
        outln!("{}", report.table().trim_end());
    }
    pool.close()
}

#[derive(clap::Args)]
#[group(id = "place", multiple = false)]
pub(crate) struct WatchPlacement {
    /// Every session watches every znode.
    #[arg(long)]
    shared: bool,
    /// Each znode is watched by one session. This is the default.
    #[arg(long)]
    spread: bool,
    /// Watch paths that do not exist, each from one session.
    #[arg(long)]
    missing: bool,
}

impl WatchPlacement {
    fn place(&self) -> WatchDistribution {
        match (self.shared, self.missing) {
            (true, _) => WatchDistribution::Shared,
            (_, true) => WatchDistribution::Missing,
            _ => WatchDistribution::Spread,
        }
    }
}

#[derive(clap::Args)]
pub(crate) struct Watches {
    #[command(flatten)]
    pub(super) servers: Servers,
    #[command(flatten)]
    place: WatchPlacement,
    /// Number of paths to watch.
    #[arg(long, default_value_t = 1000)]
    count: u32,
    /// Watch the znodes of a subtree created by `fill`, and keep the subtree.
    #[arg(long, value_name = "PATH", value_parser = cli::common::session::parse_path, conflicts_with = "missing")]
    at: Option<String>,
    /// Number of sessions that hold the watches.
    #[arg(long, default_value_t = 1)]
    sessions: usize,
    /// Print `ready` and keep the watches until stdin closes.
    #[arg(long)]
    hold: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn watches(
    arguments: &Watches,
    target: Target,
    progress: &mut Progress,
) -> Result<(), BenchError> {
    let watches = bench::Watches {
        target,
        count: arguments.count,
        at: arguments.at.clone(),
        distribution: arguments.place.place(),
        sessions: arguments.sessions,
    };
    let mut watching = bench::register_watches(&watches, &mut |sample| progress.update(sample))?;
    progress.end();

    if arguments.hold
        && let Err(error) = hold(&mut watching.pool)
    {
        if matches!(error, BenchError::Interrupted) {
            watching.release(&mut |sample| progress.update(sample))?;
        }
        return Err(error);
    }

    if arguments.json {
        outln!("{}", watching.report.json());
    } else {
        outln!("{}", watching.report.table().trim_end());
    }
    watching.release(&mut |sample| progress.update(sample))
}

/// Prints `ready`, and keeps the sessions alive until stdin closes.
fn hold(pool: &mut SessionPool) -> Result<(), BenchError> {
    outln!("ready");
    let closed = Arc::new(AtomicBool::new(false));
    let noticed = Arc::clone(&closed);
    std::thread::spawn(move || {
        // A read error counts as the end of input.
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        noticed.store(true, Ordering::Release);
    });
    pool.hold(&mut || closed.load(Ordering::Acquire))
}
