//! Enables each mutant in turn. The simulator must find it, at or soon after its recorded seed.

use std::ops::Range;

use base::Mutant;
use libtest_mimic::{Arguments, Failed, Trial};
use sim::{Plan, find_seed, plan_for_mutant, run, searched_mutants, shrink, with_mutant};

/// Seeds to try, from the recorded one on. Any change to the product changes what a seed does.
const SEEDS_PER_MUTANT: u64 = 1000;

/// With `BLESS=1`, each test `finds::*` records here the seed at which it has found its mutant.
const FOUND: &[(Mutant, u64)] = &[
    (Mutant::FailedSyncTriedAgain, 16),
    (Mutant::LogContinuesAfterError, 5),
    (Mutant::SnapshotNotSynced, 2),
    (Mutant::NameNotSynced, 6),
    (Mutant::TailNotWrittenAgain, 342),
    (Mutant::WatermarkBeforeFsync, 8),
    (Mutant::TruncateAtWatermark, 46),
    (Mutant::LostEndOverlooked, 109),
    (Mutant::TruncationKeepsEntries, 122),
    (Mutant::OldCurrentEpochRefused, 128),
    (Mutant::FourthLogStarted, 4),
    (Mutant::StartSnapshotSkipped, 1),
    (Mutant::StopCancelsStartSnapshot, 2),
    (Mutant::UncommittedSnapshotTaken, 30),
    (Mutant::LiveCopyRefused, 1),
    (Mutant::DamageTakenForCopy, 109),
    (Mutant::ShortCopyVotes, 2),
    (Mutant::AnsweredBeforeDurable, 9),
    (Mutant::CommitRunsAhead, 285),
    (Mutant::ReadsOvertakeWrites, 1),
    (Mutant::GateCountsToSixteen, 2),
    (Mutant::ReconnectDoesNotWait, 1594),
    (Mutant::ReadPassesWaitingWrite, 3),
    (Mutant::RefusalOvertakesReplies, 3),
    (Mutant::UnreadSessionAges, 15),
    (Mutant::IdleSessionIsRenewed, 4),
    (Mutant::LastActivityForgotten, 68),
    (Mutant::WallClock, 5),
    (Mutant::ClosingSessionCreates, 1),
    (Mutant::SessionsForgotten, 2),
    (Mutant::OldConnectionStays, 27),
    (Mutant::HalfTimeAfterStart, 7),
    (Mutant::HalfFrameKept, 1449),
    (Mutant::MissedDeletionNotReported, 5),
    (Mutant::MissedChildrenNotReported, 3),
    (Mutant::ExistsWatchRestoredAsData, 2),
    (Mutant::RecursiveWatchRestoredFlat, 2),
    (Mutant::ExistsWatchNotRestored, 2),
    (Mutant::RemovedWatchSetAgain, 2),
    (Mutant::RecursiveWatchGetsChildEvents, 1),
    (Mutant::PendingEphemeralsStay, 1),
    (Mutant::SnapshotHasLaterWrites, 1),
    (Mutant::AclUsesUncounted, 2),
    (Mutant::AckedBeforeLogged, 2),
    (Mutant::DiffInsteadOfTrunc, 18),
    (Mutant::LeaderCountsEarly, 4),
    (Mutant::TouchesNotReported, 2),
    (Mutant::DamagedServerVotes, 42),
    (Mutant::MovedSessionWrites, 498),
    (Mutant::SyncSkipsLeader, 30),
    (Mutant::SyncUnconfirmed, 572),
    (Mutant::MovedSessionUnsynced, 2),
    (Mutant::LeaderCommitsAlone, 2),
    (Mutant::HalfIsEnough, 2),
    (Mutant::UncommittedApplied, 4),
    (Mutant::TruncationKeepsTree, 146),
    (Mutant::PrefixAssumedFromZxid, 18),
    (Mutant::DiffInsteadOfSnap, 2),
    (Mutant::AbortedSnapKeepsHistory, 13),
    (Mutant::DiffHasGap, 2),
    (Mutant::SnapOmitsLaterTxns, 78),
    (Mutant::LeaderIgnoresQuorumLoss, 24),
    (Mutant::EpochNotAwaited, 2),
    (Mutant::GreatestIdWins, 70),
    (Mutant::AnyAckCounts, 2),
    (Mutant::MovedSessionUnowned, 220),
    (Mutant::ClosingSessionMoves, 2),
    (Mutant::CredentialsNotResent, 2),
    (Mutant::HistoryAckedEarly, 2),
    (Mutant::ProposalsAckedFirst, 2),
    (Mutant::LeaderVotesIgnored, 2),
    (Mutant::EpochBeforeHistory, 2),
    (Mutant::EpochUsedAgain, 2),
    (Mutant::ZxidCounterOverflows, 4),
    (Mutant::OldEpochJoined, 20),
    (Mutant::SyncSkipsProposals, 350),
    (Mutant::AheadMemberDeposes, 1),
    (Mutant::EmptyVoterIsWitness, 1),
    (Mutant::CommitIgnoresNewQuorum, 2),
    (Mutant::CommitIgnoresOldQuorum, 36),
    (Mutant::ElectionIgnoresPending, 11),
    (Mutant::ActivatedWhenProposed, 1),
    (Mutant::PendingNotSaved, 1),
    (Mutant::ActivationNotSaved, 1),
    (Mutant::ActivationOvertakesSave, 3),
    (Mutant::OlderConfigAdopted, 1),
    (Mutant::ReconfigIgnoresVersion, 1),
    (Mutant::ForeignIdAdmitted, 4),
    (Mutant::IdBindsEarly, 1),
    (Mutant::CloneReplacesMember, 1),
    (Mutant::DivergedTreeKept, 3),
    (Mutant::DivergedFilesRemoved, 3),
    (Mutant::PreVoteSkipped, 2),
    (Mutant::LeaseIgnored, 5),
    (Mutant::LeaseOutlastsSession, 7),
    (Mutant::ElectionRestartsTimeouts, 1),
    (Mutant::IdleLeaseEnds, 1),
    (Mutant::StallUnnoticed, 2),
    (Mutant::WritesRepeatedInEpoch, 65),
    (Mutant::MovesNotLogged, 41),
    (Mutant::ClientsOutliveSnapshot, 75),
    (Mutant::SyncBlocksMatch, 64),
    (Mutant::NoticeWithoutQuorum, 2),
    (Mutant::NoticedTailTruncated, 14),
    (Mutant::NoticeOvertakesSync, 48),
    (Mutant::NoticeBeforeFsync, 6),
    (Mutant::NoticeAloneCommits, 6),
    (Mutant::LocalSessionsStay, 1),
    (Mutant::UpgradeIgnoresSetting, 1),
    (Mutant::ReadOnlyClientsStay, 1),
    (Mutant::RestoreKeepsSessions, 1),
    (Mutant::InstalledRestoreDenied, 1),
    (Mutant::UnauthenticatedReadsServed, 1),
    (Mutant::ClaimedNameTrusted, 1),
    (Mutant::SuperNotForwarded, 2),
    (Mutant::ProtectedCreateRepeated, 13),
    (Mutant::DeletionTriedOnce, 25),
    (Mutant::WatchGapNotReported, 2),
];

/// Each checker's rule, with a mutant that violates it. Without this list a broken checker would
/// go unnoticed, because other checkers would find its mutants.
const RULES: &[(&str, Mutant)] = &[
    ("acknowledged", Mutant::SyncSkipsLeader),
    ("activation", Mutant::ActivatedWhenProposed),
    ("agreement", Mutant::OldEpochJoined),
    ("answers", Mutant::CredentialsNotResent),
    ("backup", Mutant::StartSnapshotSkipped),
    ("cleanup", Mutant::FourthLogStarted),
    ("clone", Mutant::CloneReplacesMember),
    ("conduct", Mutant::AckedBeforeLogged),
    ("configuration", Mutant::OlderConfigAdopted),
    ("convergence", Mutant::ActivationNotSaved),
    ("copy", Mutant::LiveCopyRefused),
    ("divergence", Mutant::DivergedTreeKept),
    ("durability", Mutant::AnsweredBeforeDurable),
    ("enforcement", Mutant::UnauthenticatedReadsServed),
    ("ensemble", Mutant::IdBindsEarly),
    ("ephemerals", Mutant::ClosingSessionCreates),
    ("epochs", Mutant::EpochBeforeHistory),
    ("events", Mutant::MissedChildrenNotReported),
    ("expiry", Mutant::SessionsForgotten),
    ("failover", Mutant::PreVoteSkipped),
    ("foreign", Mutant::ForeignIdAdmitted),
    ("identity", Mutant::ClaimedNameTrusted),
    ("kept", Mutant::DivergedFilesRemoved),
    ("late-event", Mutant::IdleLeaseEnds),
    ("late-expiry", Mutant::ElectionRestartsTimeouts),
    ("late-write", Mutant::StallUnnoticed),
    ("lease", Mutant::LeaseIgnored),
    ("liveness", Mutant::LeaderVotesIgnored),
    ("local", Mutant::LocalSessionsStay),
    ("once", Mutant::SyncBlocksMatch),
    ("order", Mutant::SyncSkipsProposals),
    ("protocol", Mutant::ReadsOvertakeWrites),
    ("quorum", Mutant::LeaderCommitsAlone),
    ("read-only", Mutant::ReadOnlyClientsStay),
    ("reconfig", Mutant::ReconfigIgnoresVersion),
    ("restore", Mutant::RestoreKeepsSessions),
    ("silence", Mutant::IdleSessionIsRenewed),
    ("snapshot", Mutant::SnapshotHasLaterWrites),
    ("start", Mutant::AclUsesUncounted),
    ("stored", Mutant::ActivationOvertakesSave),
];

fn main() -> std::process::ExitCode {
    let mutants = searched_mutants()
        .map(|mutant| Trial::test(format!("finds::{}", mutant.name()), move || finds(mutant)));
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
    if std::env::var_os("BLESS").is_some() && detection.seed != seeds.start {
        record_seed(mutant, seeds.start, detection.seed)?;
    }
    Ok(())
}

/// Rewrites a line of `FOUND`. The lock keeps out the tests that run at the same time.
fn record_seed(mutant: Mutant, old: u64, new: u64) -> std::io::Result<()> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mutants.rs");
    let file = std::fs::File::open(path)?;
    file.lock()?;
    let entry = |seed| format!("(Mutant::{}, {seed})", mutant.name());
    std::fs::write(path, std::fs::read_to_string(path)?.replace(&entry(old), &entry(new)))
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
