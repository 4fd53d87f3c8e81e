//! Known bugs, planted one by one: each is found in the world of the seed that once showed it, or soon after.

use std::collections::BTreeSet;

use base::Mutant;
use sim::{Plan, hunt, run, shrink, with_mutant};

/// Worlds that a bug may hide in, from its seed on: every change of the product changes all worlds a little.
const WORLDS: u64 = 1000;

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
    (Mutant::SyncUnconfirmed, 290),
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
    (Mutant::LostCreateMadeAgain, 2),
    (Mutant::DeletionTriedOnce, 4),
    (Mutant::LossOverlooked, 85),
    (Mutant::GapUntold, 2),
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
        let plan = shrink(&Plan::drawn(9));
        let report = run(&Plan { is_traced: true, ..plan.clone() });
        (plan, report)
    });
    assert!(plan.faults.len() < Plan::drawn(9).faults.len(), "the others are needless");
    let told = report.trace.to_string();
    // A client is told of a write, the power is cut, and the server starts without it.
    let places = ["is answered at", "power is cut", "VIOLATION durability"]
        .map(|words| told.find(words).unwrap_or_else(|| panic!("nothing says {words:?}:\n{told}")));
    assert!(places.is_sorted(), "{told}");
}
