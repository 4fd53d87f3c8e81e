//! Measures what monitoring, a backup, a history query or the console costs a saturated server.
//!
//! One load runs throughout. Windows with and without the task form pairs, in alternating order, so
//! that a drift of the machine affects both sides alike. Requests are counted by the server.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::{Runner, Server, http, ports, process};

use super::Scale;
use super::console::OpenPages;
use super::tool::BackgroundLoad;
use crate::record::{BASELINE, Measurements};
use crate::row::Task;

/// Time limit for one scrape or backup.
const DEADLINE: Duration = Duration::from_secs(300);

const METRICS_PORT: &str = "metricsProvider.httpPort=";
const ADMIN_PORT: &str = "admin.serverPort=";

/// Returns the lines of `zoo.cfg` that open the Prometheus endpoint.
pub fn metrics_lines() -> [String; 3] {
    [
        "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"
            .to_owned(),
        "metricsProvider.httpHost=127.0.0.1".to_owned(),
        format!("{METRICS_PORT}{}", ports::free(1)),
    ]
}

/// Returns the lines of `zoo.cfg` that open the admin server.
pub fn admin_lines() -> [String; 5] {
    [
        "admin.enableServer=true".to_owned(),
        "admin.snapshot.enabled=true".to_owned(),
        "admin.serverAddress=127.0.0.1".to_owned(),
        format!("{ADMIN_PORT}{}", ports::free(1)),
        "admin.rateLimiterIntervalInMS=0".to_owned(),
    ]
}

/// The sums over the windows of one side.
#[derive(Default)]
struct Totals {
    windows: u32,
    elapsed: Duration,
    requests: u64,
    cpu: Duration,
}

impl Totals {
    /// Adds a window that lasts while `during` runs, and returns its length.
    fn add(&mut self, server: &Server, during: impl FnOnce() -> Result<()>) -> Result<Duration> {
        let (requests, cpu, begun) = (received(server)?, server.usage()?.cpu, Instant::now());
        during()?;
        self.requests += received(server)? - requests;
        self.cpu += server.usage()?.cpu.saturating_sub(cpu);
        let elapsed = begun.elapsed();
        self.elapsed += elapsed;
        self.windows += 1;
        Ok(elapsed)
    }

    fn add_baseline(&mut self, server: &Server, length: Duration) -> Result<Duration> {
        self.add(server, || {
            thread::sleep(length);
            Ok(())
        })
    }

    fn figures(&self, peak_bytes: u64) -> [(&'static str, f64); 3] {
        let requests = self.requests as f64;
        [
            ("ops_per_s", requests / self.elapsed.as_secs_f64()),
            ("cpu_s_per_million", self.cpu.as_secs_f64() * 1e6 / requests),
            ("peak_bytes", peak_bytes as f64),
        ]
    }
}

/// Compares windows with and without `task`, while `load` runs on `server`.
///
/// # Errors
/// Returns an error if the task fails or the load ends.
pub fn compare(
    server: &Server,
    mut load: BackgroundLoad,
    task: Task,
    scale: &Scale,
) -> Result<Measurements> {
    // The allocator keeps freed memory, so only the time before the first task is a baseline.
    reset_peak_memory(server)?;
    thread::sleep(scale.warm_up);
    let baseline_peak = server.usage()?.peak_bytes;

    // One second at full scale.
    let interval = scale.measured / 5;
    let is_backup = matches!(task, Task::BackupOfFiles | Task::BackupByHttp);
    let pages = (task == Task::Console).then(|| open_console(server)).transpose()?;
    let end = Instant::now() + interval * if is_backup { 8 } else { 13 };
    let archive = server.settings().folder.join("backup.tar");
    let (mut without, mut with) = (Totals::default(), Totals::default());
    let mut length = interval;
    while with.windows == 0 || Instant::now() < end {
        let is_task_first = with.windows.is_multiple_of(2);
        if !is_task_first {
            without.add_baseline(server, length)?;
        }
        length = with.add(server, || {
            if is_backup {
                return process::run_quiet(
                    with_source(&["backup"], server, task)?.arg(&archive),
                    DEADLINE,
                );
            }
            if matches!(task, Task::HistoryOfFiles | Task::HistoryByHttp) {
                let mut command =
                    with_source(&["history", "/", "--diff", "--since=1s"], server, task)?;
                return process::run_quiet(&mut command, DEADLINE);
            }
            let end = Instant::now() + interval;
            pages.as_ref().map_or_else(|| scrape(server), OpenPages::refresh)?;
            thread::sleep(end.saturating_duration_since(Instant::now()));
            Ok(())
        })?;
        if is_task_first {
            without.add_baseline(server, length)?;
        }
        if is_backup {
            fs::remove_file(&archive)?;
        }
    }
    load.ensure_running()?;

    let mut found: Measurements =
        with.figures(server.usage()?.peak_bytes).map(|(key, it)| (key.to_owned(), it)).into();
    found.extend(without.figures(baseline_peak).map(|(key, it)| (format!("{BASELINE}{key}"), it)));
    found.insert("kept".into(), found["ops_per_s"] / found[&format!("{BASELINE}ops_per_s")]);
    found.insert("task_s".into(), (with.elapsed / with.windows).as_secs_f64());
    Ok(found)
}

/// Returns the number of requests that the server has received.
fn received(server: &Server) -> Result<u64> {
    server.status()?.get("Received")
}

/// Sets the process's `VmHWM` to its current RSS.
pub(super) fn reset_peak_memory(server: &Server) -> Result<()> {
    let path = format!("/proc/{}/clear_refs", server.pid());
    fs::write(&path, "5").context(path)
}

fn open_console(server: &Server) -> Result<OpenPages> {
    const PREFIX: &str = "console is at http://";
    server.wait_for_log(PREFIX)?;
    let log = server.log();
    let address = log.split_once(PREFIX).and_then(|(_, rest)| rest.split('/').next());
    OpenPages::open(address.context("the log has no address of the console")?.parse()?)
}

/// Has the server write a snapshot, and returns how long that took.
pub(super) fn take_snapshot(server: &Server) -> Result<Duration> {
    let (line, started) = ("GET /commands/snapshot?streaming=false", Instant::now());
    let reply = http::send(
        address(server, ADMIN_PORT)?,
        line,
        "Authorization: digest bench:bench",
        b"",
        DEADLINE,
    )?;
    ensure!(
        reply.header("snapshot_size").is_some(),
        "no snapshot: {} {}",
        reply.status,
        reply.text()
    );
    Ok(started.elapsed())
}

/// Reads the metrics page.
fn scrape(server: &Server) -> Result<()> {
    let page =
        http::send(address(server, METRICS_PORT)?, "GET /metrics", "", b"", DEADLINE)?.text();
    ensure!(page.contains("\nznode_count "), "the scrape returned no metrics: {page}");
    Ok(())
}

/// Returns a command with the source of `task`.
pub(super) fn with_source(arguments: &[&str], server: &Server, task: Task) -> Result<Command> {
    let mut command = Runner::rookeeper();
    command.args(arguments).args(["--server", &server.addr().to_string()]);
    if matches!(task, Task::BackupByHttp | Task::HistoryByHttp) {
        command.arg(format!("--url=http://{}", address(server, ADMIN_PORT)?));
        command.arg("--auth=digest:bench:bench");
    } else {
        command.arg("--data-dir").arg(server.data_dir());
    }
    Ok(command.into())
}

/// Returns the address of the port that the line with this prefix configures.
fn address(server: &Server, prefix: &str) -> Result<SocketAddr> {
    let port = server.settings().lines.iter().find_map(|line| line.strip_prefix(prefix));
    Ok((Ipv4Addr::LOCALHOST, port.with_context(|| format!("no line {prefix}"))?.parse()?).into())
}
