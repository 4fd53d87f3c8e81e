//! Enables each mutant in turn. The simulator must find it, at or soon after its recorded seed.

use std::ops::Range;

use base::Mutant;
use libtest_mimic::{Arguments, Failed, Trial};
use sim::{Plan, find_seed, plan_for_mutant, run, shrink, with_mutant};

/// Seeds to try, from the recorded one on. Any change to the product changes what a seed does.
const SEEDS_PER_MUTANT: u64 = 1000;

/// Found by `cargo xtask sim --mutant all --seeds 2000`.
const FOUND: &[(Mutant, u64)] = &[
    (Mutant::FailedSyncTriedAgain, 3),
    (Mutant::LogGoesOnAfterError, 3),
    (Mutant::SnapshotNotSynced, 2),
    (Mutant::NameNotSynced, 3),
    (Mutant::TailNotWrittenAgain, 3),
    (Mutant::MarkRunsAhead, 5),
    (Mutant::TailCutAtMark, 255),
    (Mutant::LostEndOverlooked, 19),
    (Mutant::CutLogStays, 18),
    (Mutant::OldNumberRefused, 6),
    (Mutant::AnsweredBeforeDurable, 9),
    (Mutant::CommitRunsAhead, 89),
    (Mutant::ReadsOvertakeWrites, 1),
    (Mutant::GateCountsToSixteen, 2),
    (Mutant::RenewalDoesNotWait, 105),
    (Mutant::SilenceSinceConnect, 23),
    (Mutant::WallClock, 14),
    (Mutant::ClosingSessionCreates, 1),
    (Mutant::SessionsForgotten, 2),
    (Mutant::OldConnectionStays, 231),
    (Mutant::HalfTimeAfterStart, 7),
    (Mutant::HalfFrameKept, 5),
    (Mutant::MissedDeletionUntold, 4),
    (Mutant::MissedChildrenUntold, 2),
    (Mutant::AbsenceToldAsDeletion, 2),
    (Mutant::DeepWatchSetAgainFlat, 2),
    (Mutant::AwaitedNodeForgotten, 2),
    (Mutant::RemovedWatchSetAgain, 2),
    (Mutant::DeepWatchToldOfChildren, 1),
    (Mutant::FreshEphemeralsStay, 1),
    (Mutant::SnapshotShowsLater, 1),
    (Mutant::AclUsesUncounted, 2),
    (Mutant::AckedBeforeLogged, 2),
    (Mutant::TailNotTakenBack, 8),
    (Mutant::LeaderCountsEarly, 2),
    (Mutant::TouchesUntold, 2),
    (Mutant::DamagedServerVotes, 256),
    (Mutant::MovedSessionWrites, 226),
    (Mutant::SyncAsksNobody, 2),
    (Mutant::SyncUnconfirmed, 1560),
    (Mutant::MovedSessionUnsynced, 2),
    (Mutant::LeaderCommitsAlone, 2),
    (Mutant::HalfIsEnough, 2),
    (Mutant::UndecidedShown, 232),
    (Mutant::CutTreeStays, 102),
    (Mutant::PartByLength, 8),
    (Mutant::DifferenceFromAfar, 2),
    (Mutant::HistoryOutlivesState, 1068),
    (Mutant::HoleInDifference, 2),
    (Mutant::StateGetsNoRest, 24),
    (Mutant::LeaderStaysAlone, 8),
    (Mutant::EpochNotAwaited, 2),
    (Mutant::GreatestIdWins, 40),
    (Mutant::AnyAckCounts, 2),
    (Mutant::MovedSessionUnowned, 148),
    (Mutant::EndingSessionMoves, 2),
    (Mutant::ProofNotRepeated, 1),
    (Mutant::HistoryAckedEarly, 2),
    (Mutant::ProposalsAckedFirst, 2),
    (Mutant::LeadersUnheard, 2),
    (Mutant::EpochBeforeHistory, 2),
    (Mutant::EpochUsedAgain, 2),
    (Mutant::CounterRunsOver, 4),
    (Mutant::OldEpochJoined, 2),
    (Mutant::ClientsOutliveLeader, 2),
    (Mutant::ShownBeforeSynced, 80),
    (Mutant::AheadMemberDeposes, 1),
    (Mutant::UnauthenticatedReadsServed, 1),
    (Mutant::ClaimedNameTrusted, 1),
    (Mutant::SuperNotForwarded, 2),
    (Mutant::LostCreateMadeAgain, 2),
    (Mutant::DeletionTriedOnce, 4),
    (Mutant::LossOverlooked, 85),
    (Mutant::GapUntold, 2),
];

/// Each checker's rule, with a mutant that violates it. Without this list a broken checker would
/// go unnoticed, because other checkers would find its mutants.
const RULES: &[(&str, Mutant)] = &[
    ("acknowledged", Mutant::SyncAsksNobody),
    ("agreement", Mutant::OldEpochJoined),
    ("answers", Mutant::ProofNotRepeated),
    ("conduct", Mutant::AckedBeforeLogged),
    ("durability", Mutant::AnsweredBeforeDurable),
    ("enforcement", Mutant::UnauthenticatedReadsServed),
    ("ephemerals", Mutant::ClosingSessionCreates),
    ("epochs", Mutant::EpochBeforeHistory),
    ("events", Mutant::MissedChildrenUntold),
    ("expiry", Mutant::SessionsForgotten),
    ("identity", Mutant::ClaimedNameTrusted),
    ("liveness", Mutant::LeadersUnheard),
    ("order", Mutant::ShownBeforeSynced),
    ("protocol", Mutant::ReadsOvertakeWrites),
    ("quorum", Mutant::LeaderCommitsAlone),
    ("snapshot", Mutant::SnapshotShowsLater),
    ("start", Mutant::AclUsesUncounted),
];

fn main() -> std::process::ExitCode {
    let mutants = Mutant::ALL
        .iter()
        .map(|&mutant| Trial::test(format!("finds::{}", mutant.name()), move || finds(mutant)));
    let rules = RULES.iter().map(|&(rule, mutant)| {
        Trial::test(format!("checks::{rule}"), move || checks(rule, mutant))
    });
    let trace = Trial::test("a_failure_can_be_read", || {
        a_failure_can_be_read();
        Ok(())
    });
    // `--all-features` selects this target too, but cannot compile the mutants in.
    let trials = mutants.chain(rules).chain([trace]).filter(|_| base::HAS_MUTANTS).collect();
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn seeds(mutant: Mutant) -> Result<Range<u64>, Failed> {
    let found = FOUND.iter().find(|(found, _)| *found == mutant);
    let (_, seed) = found.ok_or("the mutant has no seed in FOUND")?;
    Ok(*seed..seed + SEEDS_PER_MUTANT)
}

fn finds(mutant: Mutant) -> Result<(), Failed> {
    let seeds = seeds(mutant)?;
    let detection =
        find_seed(mutant, seeds.clone()).ok_or(format!("not found with seeds {seeds:?}"))?;
    println!("seed {}, rule {}", detection.seed, detection.violation.rule);
    Ok(())
}

fn checks(rule: &str, mutant: Mutant) -> Result<(), Failed> {
    let violation = |seed| with_mutant(mutant, || run(&plan_for_mutant(mutant, seed)).violation);
    let is_found = seeds(mutant)?.filter_map(violation).any(|violation| violation.rule == rule);
    if is_found { Ok(()) } else { Err(format!("{} never violates it", mutant.name()).into()) }
}

/// The trace of a replayed seed shows the cause of the violation.
fn a_failure_can_be_read() {
    let (plan, report) = with_mutant(Mutant::AnsweredBeforeDurable, || {
        let plan = shrink(&Plan::from_seed(9));
        let report = run(&Plan { is_traced: true, ..plan.clone() });
        (plan, report)
    });
    assert!(plan.faults.len() < Plan::from_seed(9).faults.len(), "shrinking removed no fault");
    let text = report.trace.to_string();
    // A write is acknowledged, the power is cut, and the server restarts without the write.
    let positions = ["gets a reply at", "power is cut", "VIOLATION durability"].map(|words| {
        text.find(words).unwrap_or_else(|| panic!("the trace lacks {words:?}:\n{text}"))
    });
    assert!(positions.is_sorted(), "{text}");
}
