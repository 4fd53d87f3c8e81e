//! Mutation testing: enables a deliberate bug and searches for a seed that detects it.

use base::{Mutant, plant};

use crate::checkers::Violation;
use crate::model::partition::PartitionShape;
use crate::model::sync_step::SyncStep;
use crate::plan::fault::{Fault, TriggeredFault};
use crate::plan::gray::{GrayFault, Target};
use crate::plan::{Failover, Plan, Recipe};
use crate::simulation::run;

/// The detection of a mutant.
#[derive(Clone, Debug)]
pub struct Detection {
    /// The seed whose run detects the mutant.
    pub seed: u64,
    /// The violation that the mutant causes.
    pub violation: Violation,
}

/// Mutants in the client library, each with a recipe that exercises it.
const CLIENT_MUTANTS: &[(Mutant, Recipe)] = &[
    (Mutant::ProtectedCreateRepeated, Recipe::Protected),
    (Mutant::DeletionTriedOnce, Recipe::Lock),
    (Mutant::WatchGapNotReported, Recipe::Cache),
];

const SASL_MUTANTS: &[Mutant] =
    &[Mutant::UnauthenticatedReadsServed, Mutant::ClaimedNameTrusted, Mutant::SuperNotForwarded];

const RECONFIG_MUTANTS: &[Mutant] = &[
    Mutant::CommitIgnoresNewQuorum,
    Mutant::CommitIgnoresOldQuorum,
    Mutant::ElectionIgnoresPending,
    Mutant::ActivatedWhenProposed,
    Mutant::PendingNotSaved,
    Mutant::ActivationNotSaved,
    Mutant::ActivationOvertakesSave,
    Mutant::OlderConfigAdopted,
    Mutant::ReconfigIgnoresVersion,
];

const NOTICE_MUTANTS: &[Mutant] = &[Mutant::NoticedTailTruncated, Mutant::NoticeOvertakesSync];

const FAILOVER_MUTANTS: &[Mutant] = &[
    Mutant::PreVoteSkipped,
    Mutant::WritesRepeatedInEpoch,
    Mutant::ClientsOutliveSnapshot,
    Mutant::SyncBlocksMatch,
];

const GRAY_MUTANTS: &[Mutant] = &[
    Mutant::LeaseIgnored,
    Mutant::LeaseOutlastsSession,
    Mutant::ElectionRestartsTimeouts,
    Mutant::IdleLeaseEnds,
];

const FILE_MUTANTS: &[Mutant] = &[
    Mutant::FourthLogStarted,
    Mutant::StartSnapshotSkipped,
    Mutant::StopCancelsStartSnapshot,
    Mutant::UncommittedSnapshotTaken,
    Mutant::LiveCopyRefused,
    Mutant::ShortCopyVotes,
];

const LOCAL_SESSION_MUTANTS: &[Mutant] =
    &[Mutant::LocalSessionsStay, Mutant::UpgradeIgnoresSetting];

const ONLINE_RESTORE_MUTANTS: &[Mutant] =
    &[Mutant::RestoreKeepsSessions, Mutant::InstalledRestoreDenied];

const WAIT_MUTANTS: &[Mutant] =
    &[Mutant::ReadPassesWaitingWrite, Mutant::RefusalOvertakesReplies, Mutant::UnreadSessionAges];

const DIVERGENCE_MUTANTS: &[Mutant] = &[Mutant::DivergedTreeKept, Mutant::DivergedFilesRemoved];

/// Bugs in the recovery of a torn write. They show only if a second crash precedes the snapshot of
/// the start.
const TORN_WRITE_MUTANTS: &[Mutant] = &[Mutant::TruncateAtWatermark];

/// Mutants that need one order of events, or that cost only an election or a reconnect. A script, a
/// unit test or the model check finds each, in `cargo xtask scenarios`.
const DIRECTED_MUTANTS: &[Mutant] = &[
    Mutant::UsedEpochReusable,
    Mutant::ReuseSurvivesRestart,
    Mutant::BusyCoreIsSilent,
    Mutant::LongPacketIsSilence,
    Mutant::UnreadLeaderSuspected,
    Mutant::OutageBlamedOnLeader,
    Mutant::LagClosesConnections,
    Mutant::DiffUnchecked,
    Mutant::ForkIgnored,
    Mutant::EmptyVoterGetsDiff,
    Mutant::UnknownEpochIsLost,
    Mutant::NoticeReachesObservers,
    Mutant::KeptLogCountsEarly,
    // While the new voters are empty, the rule of witnesses also prevents the second quorum.
    Mutant::ForeignListIgnored,
    // The recipes also read the clock, which hides it from programs that hold a lock only briefly.
    Mutant::LossOverlooked,
];

/// The mutants that a random run must find.
pub fn searched_mutants() -> impl Iterator<Item = Mutant> {
    Mutant::ALL.iter().copied().filter(|mutant| !DIRECTED_MUTANTS.contains(mutant))
}

/// Runs `work` with the mutant enabled, and then disables it.
pub fn with_mutant<R>(mutant: Mutant, work: impl FnOnce() -> R) -> R {
    plant(Some(mutant));
    let done = work();
    plant(None);
    done
}

/// Returns the plan for `seed`, of a kind that can expose the mutant.
#[must_use]
pub fn plan_for_mutant(mutant: Mutant, seed: u64) -> Plan {
    if FAILOVER_MUTANTS.contains(&mutant) {
        let forces_snapshots = mutant == Mutant::ClientsOutliveSnapshot;
        return Plan { forces_snapshots, ..Plan::for_failover(seed) };
    }
    if mutant == Mutant::MovesNotLogged {
        return Plan::for_missed_moves(seed);
    }
    if mutant == Mutant::StallUnnoticed {
        return election_beside_a_hung_disk(seed);
    }
    if GRAY_MUTANTS.contains(&mutant) {
        return Plan::for_gray_failures(seed);
    }
    let plan = match CLIENT_MUTANTS.iter().find(|(candidate, _)| *candidate == mutant) {
        Some((_, recipe)) => Plan::for_recipe(seed, *recipe),
        None if mutant == Mutant::AheadMemberDeposes => Plan::for_restore(seed),
        None if mutant == Mutant::EmptyVoterIsWitness => Plan::for_wipes(seed),
        None if NOTICE_MUTANTS.contains(&mutant) => Plan::for_notices(seed),
        None if RECONFIG_MUTANTS.contains(&mutant) => Plan::for_reconfig(seed),
        None if WAIT_MUTANTS.contains(&mutant) => Plan::for_waits(seed),
        None if mutant == Mutant::IdleSessionIsRenewed => Plan::for_silent_clients(seed),
        None if FILE_MUTANTS.contains(&mutant) => Plan::for_files(seed),
        None if mutant == Mutant::ForeignIdAdmitted => Plan::for_foreign_member(seed),
        None if DIVERGENCE_MUTANTS.contains(&mutant) => Plan::for_separate_restores(seed),
        None if mutant == Mutant::CloneReplacesMember => Plan::for_clone(seed),
        None if mutant == Mutant::IdBindsEarly => Plan::for_lost_ids(seed),
        None if TORN_WRITE_MUTANTS.contains(&mutant) => Plan::for_torn_writes(seed),
        None if SASL_MUTANTS.contains(&mutant) => Plan::for_sasl(seed),
        None if LOCAL_SESSION_MUTANTS.contains(&mutant) => Plan::for_local_sessions(seed),
        None if mutant == Mutant::ReadOnlyClientsStay => Plan::for_read_only_mode(seed),
        None if ONLINE_RESTORE_MUTANTS.contains(&mutant) => Plan::for_online_restore(seed),
        None if mutant == Mutant::AbortedSnapKeepsHistory => interrupted_syncs(seed),
        None if mutant == Mutant::UncommittedApplied => lost_uncommitted_histories(seed),
        None if mutant == Mutant::DamagedServerVotes => damage_beside_a_lagging_member(seed),
        None => Plan::from_seed(seed),
    };
    // Fast failover repeats some of the rules that these mutants break, and would hide them.
    Plan { failover: Failover::Off, has_observer_masters: false, ..plan }
}

/// A plan in which members restart under load, and lose their links while they make the leader's
/// snapshot durable.
fn interrupted_syncs(seed: u64) -> Plan {
    let trigger =
        |at, targets_sender, fault| Fault::Triggered(TriggeredFault { at, targets_sender, fault });
    let round = [
        Fault::Kill,
        // The leader collects uncommitted proposals, which follow the snapshot.
        trigger(SyncStep::LearnerInfo, false, &Fault::DiskStall { for_us: 900_000 }),
        trigger(SyncStep::LeaderInfo, false, &Fault::DiskStall { for_us: 300_000 }),
        trigger(SyncStep::AckEpoch, true, &Fault::DiskStall { for_us: 300_000 }),
        trigger(SyncStep::NewLeader, false, &Fault::Reset),
    ];
    let faults = (1..=5).flat_map(|number| round.map(|fault| (number * 7_000_000, fault)));
    Plan {
        voters: 3,
        forces_snapshots: true,
        faults: faults.collect(),
        ..Plan::from_seed(seed << 1)
    }
}

/// A plan in which a leader is elected again with proposals that only it has logged, and is cut off
/// while it sends them. The first learner to get them fails too, so that they are never committed.
fn lost_uncommitted_histories(seed: u64) -> Plan {
    const ISOLATION: Fault =
        Fault::Partition { shape: PartitionShape::Isolated, for_us: 6_000_000 };
    const SILENCE: Fault = Fault::Partition { shape: PartitionShape::NoOutbound, for_us: 500_000 };
    let at_new_leader = |targets_sender, fault| {
        Fault::Triggered(TriggeredFault { at: SyncStep::NewLeader, targets_sender, fault })
    };

    let round = [
        (0, Fault::AtLeader(&SILENCE)),
        (400_000, Fault::Blackout),
        (400_001, at_new_leader(true, &ISOLATION)),
        (400_002, at_new_leader(false, &Fault::PowerCut)),
    ];
    let faults = (0..3).flat_map(|number| {
        round.map(|(after_us, fault)| (5_000_000 + number * 14_000_000 + after_us, fault))
    });
    Plan { voters: 3, faults: faults.collect(), ..Plan::from_seed(seed << 1) }
}

/// A plan in which all members restart, while one lags and the leader's files are damaged. Those two
/// must wait for the third.
fn damage_beside_a_lagging_member(seed: u64) -> Plan {
    let round = [
        (0, Fault::Partition { shape: PartitionShape::Isolated, for_us: 2_000_000 }),
        (1_900_000, Fault::AtLeader(&Fault::BitRot)),
        (1_900_001, Fault::Blackout),
    ];
    let faults = (1..=4)
        .flat_map(|number| round.map(|(after_us, fault)| (number * 9_000_000 + after_us, fault)));
    Plan { voters: 3, faults: faults.collect(), ..Plan::from_seed(seed << 1) }
}

/// A plan in which the leader's disk hangs, and its links then break. A second gray failure would
/// also cause an election, but the progress checker allows ZooKeeper's timeouts after that.
fn election_beside_a_hung_disk(seed: u64) -> Plan {
    let hang =
        Fault::Gray { kind: GrayFault::HungDisk, target: Target::Leader, for_us: 20_000_000 };
    let faults = vec![(5_000_000, hang), (7_000_000, Fault::AtLeader(&Fault::Reset))];
    Plan { voters: 3, faults, ..Plan::for_gray_failures(seed) }
}

/// Returns the first of these seeds whose run detects the mutant.
///
/// # Panics
/// Panics if that run also fails without the mutant, which indicates a real bug.
#[must_use]
pub fn find_seed(mutant: Mutant, mut seeds: impl Iterator<Item = u64>) -> Option<Detection> {
    let detection = seeds.find_map(|seed| {
        let violation = with_mutant(mutant, || run(&plan_for_mutant(mutant, seed)).violation)?;
        Some(Detection { seed, violation })
    })?;
    let without = run(&plan_for_mutant(mutant, detection.seed)).violation;
    assert_eq!(without, None, "seed {} also fails without {mutant:?}", detection.seed);
    Some(detection)
}
