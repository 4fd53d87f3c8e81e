//! Checks that the test of each known ZooKeeper bug fails when that bug is enabled as a mutant.
//! The other steps show that the same tests pass without it.

use anyhow::{Result, bail, ensure};

use self::Location::{Script, Suite, Unit};
use super::job::Job;
use super::nextest::{Run, TESTS_FAILED};
use super::report::TestResult;
use crate::cargo;
use crate::workspace::BIN;

/// The location of a scenario's test.
#[derive(Clone, Copy)]
enum Location {
    /// In a crate's unit tests.
    Unit,
    /// In the golden scripts of `node` or `sim`.
    Script,
    /// In the test program of this name.
    Suite(&'static str),
}

/// Each `base::Mutant` that reproduces a known ZooKeeper bug, or that no seed is searched for, with
/// the name prefix of its test.
const SCENARIOS: &[(&str, Location, &str)] = &[
    ("DiffInsteadOfTrunc", Unit, "fault_01_"),
    ("PrefixAssumedFromZxid", Unit, "fault_02_"),
    ("UncommittedApplied", Unit, "fault_03_"),
    ("TruncationKeepsTree", Suite("member"), "fault_04_2845_"),
    ("SnapOmitsLaterTxns", Unit, "fault_05_06_"),
    ("AbortedSnapKeepsHistory", Unit, "fault_05_06_"),
    ("SnapshotNotSynced", Unit, "fault_07_"),
    ("HistoryAckedEarly", Unit, "fault_08_"),
    ("EpochBeforeHistory", Unit, "fault_09_"),
    ("ProposalsAckedFirst", Unit, "fault_10_"),
    ("EpochNotAwaited", Unit, "fault_10_"),
    ("DiffHasGap", Unit, "fault_11_"),
    ("OldCurrentEpochRefused", Unit, "every_case_has_its_documented_verdict"),
    ("EpochUsedAgain", Unit, "fault_14_"),
    ("LeaderVotesIgnored", Unit, "fault_14_"),
    ("DiffInsteadOfSnap", Unit, "fault_15_"),
    ("OldEpochJoined", Unit, "fault_16_"),
    ("GreatestIdWins", Unit, "fault_17_"),
    ("LeaderIgnoresQuorumLoss", Unit, "fault_20_"),
    ("ZxidCounterOverflows", Unit, "fault_22_"),
    ("ClosingSessionMoves", Suite("slow"), "fault_23_2355_no_server_accepts_a_closed_session"),
    ("DiffUnchecked", Script, "a_diff_that_does_not_fit"),
    ("ForkIgnored", Script, "no_acknowledged_write_vanishes"),
    ("EmptyVoterGetsDiff", Script, "an_empty_voter_that_crashes_in_its_first_sync"),
    ("UnknownEpochIsLost", Script, "intact_disks_raise_no_alarm"),
    ("ForeignListIgnored", Unit, "a_leader_with_the_new_list_also_commits"),
    ("SyncSkipsLeader", Suite("fast"), "a_sync_waits_for_the_leader"),
    ("SyncUnconfirmed", Suite("fast"), "a_sync_waits_until_a_majority"),
    ("SnapshotHasLaterWrites", Suite("prepare_and_apply"), "view_is_isolated_from_later_writes"),
    ("PendingEphemeralsStay", Script, "closing_a_session_deletes_its_pending_ephemerals"),
    ("ClosingSessionCreates", Script, "a_closing_session_accepts_no_requests"),
    ("MissedDeletionNotReported", Suite("slow"), "fault_26_1412_"),
    ("RecursiveWatchGetsChildEvents", Suite("slow"), "fault_26_4475_"),
    ("ReadsOvertakeWrites", Script, "a_read_sees_the_preceding_write_and_not_the_next"),
    ("AclUsesUncounted", Suite("slow"), "fault_28_3306_"),
    ("FailedSyncTriedAgain", Unit, "recovery_rewrites_the_tail_after_a_failed_fsync"),
    ("LogContinuesAfterError", Unit, "failed_log_rejects_further_writes"),
    ("TruncationKeepsEntries", Unit, "interrupted_truncation_leaves_no_gap"),
    ("LostEndOverlooked", Unit, "durable_entries_are_never_truncated"),
    ("WallClock", Suite("slow"), "fault_35_"),
    ("UsedEpochReusable", Unit, "an_acceptance_counts_for_one_leader"),
    ("ReuseSurvivesRestart", Unit, "an_acceptance_counts_for_one_leader"),
    ("BusyCoreIsSilent", Script, "a_busy_leader_keeps_its_role"),
    ("LongPacketIsSilence", Script, "a_packet_that_arrives_slowly"),
    ("UnreadLeaderSuspected", Script, "followers_that_do_not_read_their_leader"),
    ("OutageBlamedOnLeader", Script, "links_that_resume_at_their_next_retransmission"),
    ("LagClosesConnections", Script, "a_lagging_follower_keeps_its_clients"),
    ("NoticeReachesObservers", Script, "an_observer_master_waits_for_the_commit"),
    ("KeptLogCountsEarly", Unit, "a_log_that_returns_counts_only_once_it_is_durable"),
    ("LossOverlooked", Unit, "a_disconnected_session_is_lost_at_its_deadline"),
];

/// Runs each scenario with its mutant. `--test` selects by the mutant's name.
pub(super) fn run(job: &mut Job) -> Result<()> {
    let wanted = job.options.test.clone().unwrap_or_default();
    for &(mutant, location, name) in
        SCENARIOS.iter().filter(|(mutant, ..)| mutant.contains(&wanted))
    {
        let has_passed = fails_with_mutant(job, mutant, location, name)?;
        if !has_passed {
            job.print(&format!("{name} passes although {mutant} is enabled"));
        }
        job.tests.push(TestResult {
            binary: "scenarios".into(),
            name: mutant.into(),
            has_passed,
            took: None,
            conditions: None,
        });
    }
    ensure!(!job.tests.is_empty(), "no mutant matches");
    ensure!(job.tests.iter().all(|test| test.has_passed), "a test failed to detect its mutant");
    Ok(())
}

/// True if the scenario fails with the mutant.
fn fails_with_mutant(job: &mut Job, mutant: &str, location: Location, name: &str) -> Result<bool> {
    let programs = match location {
        Unit => "kind(lib)".to_owned(),
        Script => "binary(=scripts)".to_owned(),
        Suite(suite) => format!("binary(={suite})"),
    };
    let variables = vec![
        ("ROOKEEPER_MUTANT", mutant.into()),
        (BIN, cargo::test_program("rookeeper").into()),
        ("RUST_BACKTRACE", "0".into()),
    ];
    let run = Run { variables, ..Run::new("default", format!("{programs} & test({name})")) };
    let mut is_unknown = false;
    let status = job.execute(&mut run.command()?, |line| {
        is_unknown |= line.contains("ROOKEEPER_MUTANT");
        false
    })?;
    ensure!(!is_unknown, "there is no mutant named {mutant}");
    match status.code() {
        Some(0) => Ok(false),
        Some(TESTS_FAILED) => Ok(true),
        _ => bail!("no test matches `{}`, or nextest could not run it", run.filter),
    }
}
