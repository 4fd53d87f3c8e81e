//! Known bugs, planted one by one: each is found in the world of the seed that once showed it, or soon after.

use std::collections::BTreeSet;

use base::Mutant;
use sim::{Plan, hunt, run, shrink, with_mutant};

/// Worlds that a bug may hide in, from its seed on: every change of the product changes all worlds a little.
const WORLDS: u64 = 1000;

/// Found by `cargo xtask sim --mutant all --seeds 1000`.
const FOUND: &[(Mutant, u64)] = &[
    (Mutant::FailedSyncTriedAgain, 11),
    (Mutant::LogGoesOnAfterError, 11),
    (Mutant::SnapshotNotSynced, 1),
    (Mutant::NameNotSynced, 3),
    (Mutant::TailNotWrittenAgain, 69),
    (Mutant::MarkRunsAhead, 7),
    (Mutant::TailCutAtMark, 263),
    (Mutant::LostEndOverlooked, 57),
    (Mutant::CutLogStays, 184),
    (Mutant::OldNumberRefused, 56),
    (Mutant::AclUsesUncounted, 1),
    (Mutant::PartByLength, 54),
    (Mutant::DifferenceFromAfar, 2),
    (Mutant::LeadersUnheard, 2),
    (Mutant::DeepWatchToldOfChildren, 1),
    (Mutant::AnsweredBeforeDurable, 5),
    (Mutant::CommitRunsAhead, 21),
    (Mutant::ReadsOvertakeWrites, 1),
    (Mutant::RenewalDoesNotWait, 101),
    (Mutant::WallClock, 3),
    (Mutant::ClosingSessionCreates, 4),
    (Mutant::SessionsForgotten, 1),
    (Mutant::OldConnectionStays, 75),
    (Mutant::HalfTimeAfterStart, 1),
    (Mutant::HalfFrameKept, 12),
    (Mutant::MissedDeletionUntold, 8),
    (Mutant::MissedChildrenUntold, 1),
    (Mutant::AbsenceToldAsDeletion, 3),
    (Mutant::DeepWatchSetAgainFlat, 1),
    (Mutant::AwaitedNodeForgotten, 3),
    (Mutant::RemovedWatchSetAgain, 1),
    (Mutant::FreshEphemeralsStay, 2),
    (Mutant::SnapshotShowsLater, 1),
    (Mutant::TailNotTakenBack, 54),
    (Mutant::LeaderCountsEarly, 2),
    (Mutant::TouchesUntold, 2),
    (Mutant::DamagedServerVotes, 88),
    (Mutant::MovedSessionWrites, 584),
    (Mutant::SyncAsksNobody, 2),
    (Mutant::MovedSessionUnsynced, 10),
    (Mutant::LeaderCommitsAlone, 2),
    (Mutant::HalfIsEnough, 6),
    (Mutant::UndecidedShown, 92),
    (Mutant::CutTreeStays, 286),
    (Mutant::HoleInDifference, 4),
    (Mutant::StateGetsNoRest, 8),
    (Mutant::LeaderStaysAlone, 12),
    (Mutant::EpochNotAwaited, 12),
    (Mutant::GreatestIdWins, 16),
    (Mutant::AnyAckCounts, 2),
    (Mutant::MovedSessionUnowned, 1030),
    (Mutant::EndingSessionMoves, 10),
    (Mutant::ProofNotRepeated, 1),
    (Mutant::EpochUsedAgain, 2),
    (Mutant::CounterRunsOver, 4),
    (Mutant::ClientsOutliveLeader, 124),
    (Mutant::ShownBeforeSynced, 64),
    (Mutant::AckedBeforeLogged, 2),
    (Mutant::HistoryAckedEarly, 8),
    (Mutant::LostCreateMadeAgain, 5),
    (Mutant::DeletionTriedOnce, 9),
    (Mutant::LossOverlooked, 35),
    (Mutant::GapUntold, 1),
];

/// What bugs are found by.
const RULES: &[&str] = &[
    "acknowledged",
    "agreement",
    "answers",
    "conduct",
    "durability",
    "ephemerals",
    "epochs",
    "events",
    "expiry",
    "liveness",
    "order",
    "protocol",
    "quorum",
    "snapshot",
    "start",
];

#[test]
fn planted_bugs_are_found() {
    assert_eq!(FOUND.len(), Mutant::ALL.len(), "each is looked for");
    let mut rules = BTreeSet::new();
    for (mutant, seed) in FOUND {
        let caught = hunt(*mutant, *seed..seed + WORLDS);
        let caught = caught.unwrap_or_else(|| panic!("{} is not found any more", mutant.name()));
        println!("{}: seed {}, {}", mutant.name(), caught.seed, caught.violation.rule);
        rules.insert(caught.violation.rule);
    }
    // A checker that has fallen silent would leave what it finds to the others.
    let idle: Vec<_> = RULES.iter().filter(|rule| !rules.contains(*rule)).collect();
    assert!(idle.is_empty(), "nothing is found by {idle:?}");
}

/// By whoever replays a seed.
#[test]
fn a_failure_can_be_read() {
    let (plan, report) = with_mutant(Mutant::AnsweredBeforeDurable, || {
        let plan = shrink(&Plan::drawn(1));
        let report = run(&Plan { is_traced: true, ..plan.clone() });
        (plan, report)
    });
    assert!(plan.faults.len() < Plan::drawn(1).faults.len(), "the others are needless");
    let told = report.trace.to_string();
    // A client is told of a write, the power is cut, and the server starts without it.
    let places = ["is answered at", "power is cut", "VIOLATION durability"]
        .map(|words| told.find(words).unwrap_or_else(|| panic!("nothing says {words:?}:\n{told}")));
    assert!(places.is_sorted(), "{told}");
}
