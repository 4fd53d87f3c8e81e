//! Differential test against Apache ZooKeeper: sends random requests, and compares every reply,
//! event and znode.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use harness::client::encoded;
use harness::differential::step::{Handshake, Request, Step};
use harness::differential::transcript::ObservationKind;
use harness::differential::{
    Coverage, Profile, ServerPair, compare_trees, cross_open, reaping, run, shrink,
};
use harness::workspace;
use harness::{Kind, Release};
use wire::{OpCode, SetDataRequest, WatchRequest};

/// The number of requests that produce every reachable error code.
const COVERING_OPERATIONS: usize = 50_000;
/// Requests per seed. A long test is split into many runs, to keep trees small and cover many
/// seeds.
const RUN_MAX: usize = 40_000;
/// `hash` lists at most every 128th zxid, so a shorter run may have none that both servers list.
const HASHED_REQUESTS_MIN: usize = 4000;
/// Time limit for minimizing a failure.
const SHRINK_BUDGET: Duration = Duration::from_secs(120);

#[test]
fn random_requests_get_identical_replies() -> Result<()> {
    compare_with(Release::V3_9, workspace::size("ROOKEEPER_OPERATIONS", 8000, COVERING_OPERATIONS)?)
}

#[test]
fn the_newest_release_gives_the_same_replies() -> Result<()> {
    compare_with(Release::V3_10, workspace::by_tier(1000, COVERING_OPERATIONS))
}

fn compare_with(reference: Release, operations: usize) -> Result<()> {
    let mut seed = workspace::seed()?;
    let mut coverage = Coverage::default();
    let started = Instant::now();
    while coverage.requests < operations {
        let left = (operations - coverage.requests).min(RUN_MAX + RUN_MAX / 4);
        let variant = Profile::VARIANTS[usize::try_from(seed)? % Profile::VARIANTS.len()];
        for (profile, share) in [(Profile::EXTENDED, 74), (Profile::PLAIN, 18), (variant, 8)] {
            coverage.add(&trial(&Profile { reference, ..profile }, seed, left * share / 100)?);
        }
        seed = seed.wrapping_add(1);
    }
    println!("{coverage}\nin {} s", started.elapsed().as_secs());
    let gaps = coverage.gaps();
    if operations >= COVERING_OPERATIONS && !gaps.is_empty() {
        bail!("the run has too little coverage:\n{}", gaps.join("\n"));
    }
    Ok(())
}

/// Java drops an event that is still unsent when it closes a connection, so none may be pending then.
#[test]
fn an_event_before_a_takeover_is_compared_as_an_event() -> Result<()> {
    let mut pair = ServerPair::start(&Profile::PLAIN)?;
    let new = Handshake::New { timeout_ms: 300_000, read_only: Some(false), null_password: false };
    let send = |slot, op: OpCode, body| Step::Requests {
        slot,
        requests: vec![Request { xid: 1, op: op.code(), body }],
    };
    let watch = encoded(&WatchRequest { path: "/".into(), watch: true });
    let set = encoded(&SetDataRequest { path: "/".into(), data: Some(b"x"), version: -1 });
    for step in [
        Step::Connect { slot: 0, how: new.clone() },
        Step::Connect { slot: 1, how: new },
        send(0, OpCode::GetData, watch),
        send(1, OpCode::SetData, set),
    ] {
        pair.lockstep.play(&step, false)?;
    }

    let answers =
        pair.lockstep.play(&Step::Connect { slot: 0, how: Handshake::TakeOver }, false)?;

    let has_event = answers.candidate.iter().any(|it| matches!(it.kind, ObservationKind::Event(_)));
    ensure!(has_event && answers.agree(), "{}", answers.side_by_side());
    Ok(())
}

#[test]
fn reaping_and_expiry_match_apache() -> Result<()> {
    let mut pair = ServerPair::start(&reaping::PROFILE)?;
    if let Some(answers) = reaping::run(&mut pair)? {
        bail!("the servers differ\n{}", answers.side_by_side());
    }
    let differences = compare_trees(&pair)?;
    if !differences.is_empty() {
        bail!("the trees differ\n{}", differences.join("\n"));
    }
    Ok(())
}

/// One run on fresh servers.
fn trial(profile: &Profile, seed: u64, requests: usize) -> Result<Coverage> {
    let started = Instant::now();
    let mut pair = ServerPair::start(profile)?;
    let serving = started.elapsed();
    let run = run(&mut pair, seed, requests)?;
    println!(
        "seed {seed}, phase {}: {} requests in {} steps, {:.1} s after {:.1} s of starting",
        profile.name,
        run.coverage.requests,
        run.steps.len(),
        (started.elapsed() - serving).as_secs_f64(),
        serving.as_secs_f64()
    );
    if let Some(answers) = run.difference {
        drop(pair);
        let at = run.steps.len() - 1;
        println!(
            "seed {seed}, phase {}, step {at}: {}\n{}",
            profile.name,
            run.steps[at],
            answers.side_by_side()
        );
        let shrunk = shrink::shrink(profile, &run.steps, SHRINK_BUDGET)?;
        println!("minimized to {} steps in {} attempts:", shrunk.steps.len(), shrunk.attempts);
        for step in &shrunk.steps {
            println!("{step}");
        }
        let words = shrunk.answers.map_or_else(
            || "the difference was not reproduced".into(),
            |answers| answers.side_by_side(),
        );
        bail!("seed {seed}, phase {}: the servers differ\n{words}", profile.name);
    }
    let differences = compare_trees(&pair)?;
    if !differences.is_empty() {
        bail!(
            "seed {seed}, phase {}: the trees differ (expected, then actual)\n{}",
            profile.name,
            differences.join("\n")
        );
    }
    check_cross_open(pair, requests)
        .with_context(|| format!("seed {seed}, phase {}", profile.name))?;
    Ok(run.coverage)
}

/// Makes each implementation open the other's data directory.
///
/// Some digests in Apache ZooKeeper's log are wrong: it treats a plain create with the container
/// flag as a container until the create is applied. The next transaction's digest is correct again,
/// so Rookeeper does not count a mismatch.
fn check_cross_open(pair: ServerPair, requests: usize) -> Result<()> {
    let ServerPair { mut reference, mut candidate, .. } = pair;
    let ours = candidate.kind().clone();
    let theirs = reference.kind().clone();
    let is_ours = matches!(ours, Kind::Rookeeper(_));
    let there = cross_open::cross_open(&mut candidate, theirs)?;
    ensure!(there.mismatches == 0 || !is_ours, "digest mismatch in Apache ZooKeeper: {there:?}");
    let back = cross_open::cross_open(&mut reference, ours)?;
    ensure!(back.mismatches == 0 || !is_ours, "digest mismatch in Rookeeper: {back:?}");
    let compared = [there.digests_compared, back.digests_compared];
    ensure!(
        requests < HASHED_REQUESTS_MIN || !compared.contains(&0),
        "no digest was compared: {compared:?}"
    );
    println!("swapped directories: {compared:?} digests compared");
    Ok(())
}
