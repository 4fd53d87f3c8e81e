//! Crash tests: kills a server repeatedly under load, and checks that acknowledged writes survive
//! and no others are invented.
//!
//! System call traces check what a kill cannot: that nothing is acknowledged before it is fsynced.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::acknowledgement::{self, AckRecipient, TraceReport};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::load::{self, BurstEnd, Load, observed};
use harness::{Kind, Server, Settings, strace, wait_for, workspace};
use wire::CreateMode;

/// A kill counts only if the server has acknowledged this many writes since its start, and leaves
/// this many in flight.
const ACKNOWLEDGED_MIN: u64 = 1000;
const OUTSTANDING_MIN: usize = 256;

const WORKERS: u64 = 16;

/// Time limit for strace to finish writing the trace.
const TIMEOUT: Duration = Duration::from_secs(30);

#[test]
fn acknowledged_writes_survive_kills() -> Result<()> {
    let kills = workspace::size("ROOKEEPER_KILLS", 10, 20)?;
    let seed = workspace::seed()?;
    let folder = tempfile::tempdir()?;
    let mut prng = Prng::new(seed);
    let mut server = Server::start(Kind::under_test(), &load::settings(folder.path()))?;
    let mut load = Load::new(server.addr(), WORKERS, seed)?;
    let (mut counted, mut acknowledged, mut outstanding) = (0, 0, 0);
    let begun = Instant::now();
    for kill in 1.. {
        let goal = ACKNOWLEDGED_MIN + prng.below(2 * ACKNOWLEDGED_MIN);
        let goal = usize::try_from(goal)?;
        let burst = load.burst(server.addr(), goal, BurstEnd::Interrupted, || server.kill9())?;
        if prng.one_in(4) {
            server.restart_and_kill(Duration::from_micros(prng.below(60_000)))?;
        }
        server.restart()?;
        let context = || format!("seed {seed}, kill {kill}\n{}", server.log_tail());
        load.verify(&observed::read(server.addr())?).with_context(context)?;
        load.resume(server.addr()).with_context(context)?;
        acknowledged += burst.acknowledged;
        outstanding += burst.outstanding;
        counted += usize::from(burst.outstanding >= OUTSTANDING_MIN);
        if counted == kills {
            break;
        }
        ensure!(kill < 2 * kills, "only {counted} of {kill} kills were under load");
    }
    println!(
        "{counted} kills under load in {} s: {acknowledged} writes acknowledged, {} of them changed something, \
         {outstanding} unanswered",
        begun.elapsed().as_secs(),
        load.successes(),
    );
    Ok(())
}

/// Validates the checker with a log that has lost its second half. The server detects the loss
/// first, so the test deletes the watermark.
#[test]
fn checker_detects_lost_writes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = load::settings(folder.path()).line("snapCount=1000000");
    let mut server = Server::start(Kind::under_test(), &settings)?;
    let mut load = Load::new(server.addr(), 4, workspace::seed()?)?;
    load.burst(server.addr(), 1000, BurstEnd::Interrupted, || server.kill9())?;
    let log = server.data_dir().join("version-2/log.1");
    let bytes = fs::read(&log)?;
    let end = bytes.iter().rposition(|&byte| byte != 0).context("the log is empty")?;
    fs::write(&log, &bytes[..end / 2])?;
    assert!(server.restart().is_err(), "{}", server.log());
    assert!(server.log().contains("[synced-lost]"), "{}", server.log());
    fs::remove_file(log.with_file_name("rookeeper.synced"))?;
    server.restart()?;
    let error = load
        .verify(&observed::read(server.addr())?)
        .err()
        .context("the checker missed the lost writes")?;
    assert!(error.to_string().contains("matches no prefix of its writes"), "{error}");
    Ok(())
}

#[test]
fn no_reply_is_sent_before_fsync() -> Result<()> {
    const SINGLY: usize = 100;
    const PIPELINED: usize = 1500;
    let findings = trace("yes", SINGLY, PIPELINED)?;
    println!(
        "{} frames for {} log entries, {} syncs",
        findings.frames, findings.entries, findings.syncs
    );
    assert!(findings.early.is_empty(), "{:#?}", findings.early);
    assert!(findings.frames >= SINGLY + PIPELINED, "the trace misses replies: {findings:?}");
    assert!(findings.entries >= SINGLY + PIPELINED, "the trace misses log writes");
    // Each sequential write has its own fsync, and pipelined writes share them.
    assert!((SINGLY..findings.entries).contains(&findings.syncs), "{findings:?}");
    Ok(())
}

/// Validates the trace checker.
#[test]
fn without_fsync_every_reply_is_early() -> Result<()> {
    let findings = trace("no", 20, 100)?;
    assert!(findings.early.len() >= 120, "{findings:?}");
    Ok(())
}

#[test]
fn a_follower_acknowledges_only_after_fsync() -> Result<()> {
    check_follower_acks("yes")
}

#[test]
fn a_follower_without_force_sync_acknowledges_before_fsync() -> Result<()> {
    check_follower_acks("no")
}

fn check_follower_acks(force_sync: &str) -> Result<()> {
    // In an ensemble of two, every commit needs the follower's ACK.
    let kinds = vec![Kind::rookeeper(); 2];
    let mut both = Ensemble::of(&kinds).settings(|it| traced(it, force_sync)).start()?;
    let leader = both.leader()?;
    write(both.addr(leader), 20, 300)?;
    let follower = both.next(leader);
    let findings = findings(&mut both[follower], AckRecipient::Leader)?;

    // Each sequential write has its own ACK, and the pipelined ones share theirs.
    assert!(findings.frames > 20 && findings.entries >= 320, "the trace has gaps: {findings:?}");
    let early = if force_sync == "yes" { 0 } else { findings.frames };
    assert_eq!(findings.early.len(), early, "forceSync={force_sync}: {findings:?}");
    Ok(())
}

/// Traces a standalone server under load and checks the trace.
fn trace(force_sync: &str, singly: usize, pipelined: usize) -> Result<TraceReport> {
    let mut server = Server::temporary(Kind::rookeeper(), |folder| traced(folder, force_sync))?;
    write(server.addr(), singly, pipelined)?;
    findings(&mut server, AckRecipient::Clients)
}

fn traced(folder: &Path, force_sync: &str) -> Settings {
    let mut args = strace::READABLE.to_vec();
    let path = folder.join("trace").display().to_string();
    args.extend(["-e", acknowledgement::CALLS, "-o", &path]);
    strace::traced(load::settings(folder).line(format!("forceSync={force_sync}")), &args)
}

/// Sends sequential writes, then pipelined ones.
fn write(to: SocketAddr, singly: usize, pipelined: usize) -> Result<()> {
    let mut session = Session::open(to, 30_000)?;
    for n in 0..singly {
        session.create(&format!("/n{n}"), b"x", CreateMode::Persistent)?;
    }
    session.close()?;
    let mut load = Load::new(to, 4, workspace::seed()?)?;
    load.burst(to, pipelined, BurstEnd::Drained, || Ok(())).map(drop)
}

/// Stops a traced server and checks its trace.
fn findings(server: &mut Server, audience: AckRecipient) -> Result<TraceReport> {
    let (pid, file) = (server.pid(), server.log_path().with_file_name("trace"));
    server.terminate()?;
    acknowledgement::check(strace::events(&whole_trace(&file, pid)?)?, audience)
}

/// Waits for the complete trace. strace keeps writing briefly after the server exits, and logs the
/// exit last.
fn whole_trace(file: &Path, pid: u32) -> Result<String> {
    let is_last = |line: &str| {
        let (thread, what) = line.split_once(' ').unwrap_or_default();
        thread == pid.to_string() && what.trim_start().starts_with("+++")
    };
    wait_for("the trace is complete", TIMEOUT, || {
        let trace = fs::read_to_string(file)?;
        Ok((trace.ends_with('\n') && trace.lines().rev().any(is_last)).then_some(trace))
    })
}
