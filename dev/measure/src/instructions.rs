//! Counts the instructions that a request costs a server, with valgrind's callgrind.
//!
//! The counts resolve changes that timings on a shared machine cannot. They cover all threads of
//! the server, and nothing of the kernel.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{Kind, Server, Settings, process};

use crate::row::{Traffic, TreeSpec, Unit};
use crate::subject::Subject;
use crate::summary::format_value;
use crate::workloads::{RunLength, Tool};

const VALUE_BYTES: u32 = 100;
const STANDALONE_KEYS: u32 = 1000;
const ENSEMBLE_KEYS: u32 = 10_000;
const CREATES: u32 = 100_000;

/// The requests of a load. They are enough to hide the cost of opening its sessions.
const REQUESTS: u32 = 100_000;
const MULTIS: u32 = 20_000;

const GETS: Traffic = Traffic { mix: "get=100", connections: 32, outstanding: 16, multi_size: 1 };
const SETS: Traffic = Traffic { mix: "set=100", ..GETS };
const MULTI_SETS: Traffic =
    Traffic { mix: "multi-set=100", outstanding: 4, multi_size: 10, ..GETS };

/// The file of a server's counts. callgrind appends the number of each dump.
const COUNTS_FILE: &str = "callgrind.out";
const CONTROL_DEADLINE: Duration = Duration::from_secs(60);

/// Runs each load on a new server, and prints a table.
///
/// # Errors
/// Returns an error if valgrind is missing, or a server or a load fails.
pub fn print_counts() -> Result<()> {
    let valgrind = Command::new("valgrind").arg("--version").output();
    valgrind.context("failed to run valgrind, which counts the instructions")?;

    println!("| request | instructions |\n|---|--:|");
    let print = |name: &str, count| println!("| {name} | {} |", format_value(count, Unit::Count));

    print("get", count_load(&GETS, REQUESTS)?);
    print("set", count_load(&SETS, REQUESTS)?);
    print("create", count_creates()?);
    print("multi of 10 sets", count_load(&MULTI_SETS, MULTIS)?);

    let [leader, follower] = count_replicated_sets()?;
    print("set, on the leader of three", leader);
    print("set, on a follower", follower);
    Ok(())
}

fn count_load(traffic: &Traffic, requests: u32) -> Result<f64> {
    let server = Server::temporary(Kind::rookeeper(), settings)?;
    let tool = tool(&server);
    let path = tool.fill(tree(STANDALONE_KEYS))?;

    reset_count(&server)?;
    tool.load(traffic, RunLength::Operations(requests.into()), Some(&path))?;
    Ok(read_count(&server)? / f64::from(requests))
}

/// Counts a fill, because a load of creates would also delete its znodes.
fn count_creates() -> Result<f64> {
    let server = Server::temporary(Kind::rookeeper(), settings)?;

    reset_count(&server)?;
    tool(&server).fill(tree(CREATES))?;
    Ok(read_count(&server)? / f64::from(CREATES))
}

/// Returns the counts of the leader, which has all clients, and of a follower.
fn count_replicated_sets() -> Result<[f64; 2]> {
    // A member is slow enough under valgrind to miss the default timeout.
    let member_settings = |folder: &Path| settings(folder).line("rookeeper.failoverTimeout=10000");
    let kinds = vec![Kind::rookeeper(); 3];
    let ensemble = Ensemble::of(&kinds).settings(member_settings).default_history().start()?;

    let leader_id = ensemble.leader()?;
    let leader = &ensemble[leader_id];
    let follower = &ensemble[ensemble.next(leader_id)];
    let tool = tool(leader);
    let path = tool.fill(tree(ENSEMBLE_KEYS))?;

    // The follower need not be part of the quorum, so it can lag at both ends of the load.
    catch_up(follower)?;
    reset_count(leader)?;
    reset_count(follower)?;
    tool.load(&SETS, RunLength::Operations(REQUESTS.into()), Some(&path))?;
    catch_up(follower)?;

    let counts = [read_count(leader)?, read_count(follower)?];
    ensure!(ensemble.leader()? == leader_id, "the leader has changed");
    Ok(counts.map(|count| count / f64::from(REQUESTS)))
}

/// A member opens a session only after it has applied all earlier writes.
fn catch_up(member: &Server) -> Result<()> {
    Session::open(member.addr(), 30_000)?.close()
}

/// Returns the settings of a server that runs under callgrind and takes no snapshots.
fn settings(folder: &Path) -> Settings {
    let output = format!("--callgrind-out-file={}", folder.join(COUNTS_FILE).display());
    let wrapper = vec!["valgrind".into(), "--tool=callgrind".into(), output, pipes_option(folder)];
    Settings { wrapper, ..Settings::new(folder) }.line("snapCount=1000000000")
}

/// Keeps the pipes to valgrind in the server's folder, because a killed server leaves them behind.
fn pipes_option(folder: &Path) -> String {
    format!("--vgdb-prefix={}", folder.join("vgdb").display())
}

fn tool(server: &Server) -> Tool {
    Tool {
        address: server.addr(),
        secure: None,
        subject: Subject::Rookeeper,
        value_bytes: VALUE_BYTES,
    }
}

fn tree(keys: u32) -> TreeSpec {
    TreeSpec { keys, shape: "flat", value_bytes: Some(VALUE_BYTES) }
}

fn reset_count(server: &Server) -> Result<()> {
    send_command(server, "zero")
}

/// Returns the instructions since the reset. Only the first call for a server is valid.
fn read_count(server: &Server) -> Result<f64> {
    send_command(server, "dump")?;

    let path = server.folder().join(format!("{COUNTS_FILE}.1"));
    let dump = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    let total = dump.lines().find_map(|line| line.strip_prefix("totals: "));
    Ok(total.context("callgrind's dump has no total")?.trim().parse()?)
}

fn send_command(server: &Server, command: &str) -> Result<()> {
    let mut vgdb = Command::new("vgdb");
    vgdb.arg(pipes_option(server.folder())).arg(format!("--pid={}", server.pid())).arg(command);
    process::run_quiet(&mut vgdb, CONTROL_DEADLINE)
}
