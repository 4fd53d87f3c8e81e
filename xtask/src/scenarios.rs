//! `xtask scenarios`: the test that is named for a bug of ZooKeeper's fails when that bug is planted. One that does not shows nothing.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::process::{run_lines, run_quiet};
use crate::workspace::{BIN, root};
use Place::{Script, Suite, Unit};

/// Everything may have to be built.
const DEADLINE: Duration = Duration::from_secs(30 * 60);

/// Where a scenario is.
#[derive(Clone, Copy)]
enum Place {
    /// Among the tests within a crate.
    Unit,
    /// In `crates/node/tests/scripts`.
    Script,
    /// In the test program of this name.
    Suite(&'static str),
}

/// Each `base::Mutant` that has an issue's number, and its scenario by the begin of its name.
const SCENARIOS: &[(&str, Place, &str)] = &[
    ("TailNotTakenBack", Unit, "fault_01_"),
    ("PartByLength", Unit, "fault_02_"),
    ("UndecidedShown", Unit, "fault_03_"),
    ("CutTreeStays", Suite("brain"), "whatever_was_acknowledged_is_on_every_server"),
    ("StateGetsNoRest", Unit, "fault_05_06_"),
    ("HistoryOutlivesState", Unit, "fault_05_06_"),
    ("SnapshotNotSynced", Unit, "fault_07_"),
    ("HistoryAckedEarly", Unit, "fault_08_"),
    ("EpochBeforeHistory", Unit, "fault_09_"),
    ("ProposalsAckedFirst", Unit, "fault_10_"),
    ("EpochNotAwaited", Unit, "fault_10_"),
    ("HoleInDifference", Unit, "fault_11_"),
    ("OldNumberRefused", Unit, "every_row_of_the_table_leads_where_it_says"),
    ("EpochUsedAgain", Unit, "fault_14_"),
    ("LeadersUnheard", Unit, "fault_14_"),
    ("DifferenceFromAfar", Unit, "fault_15_"),
    ("OldEpochJoined", Unit, "fault_16_"),
    ("GreatestIdWins", Unit, "fault_17_"),
    ("LeaderStaysAlone", Unit, "fault_20_"),
    ("CounterRunsOver", Unit, "fault_22_"),
    ("EndingSessionMoves", Suite("ensemble"), "fault_23_2355_a_session_that_has_ended"),
    ("SyncAsksNobody", Suite("ensemble"), "a_sync_waits_for_the_leader"),
    ("SyncUnconfirmed", Suite("ensemble"), "a_sync_waits_until_a_majority"),
    ("SnapshotShowsLater", Suite("prepare_and_apply"), "a_view_shows_the_tree_as_it_was"),
    ("FreshEphemeralsStay", Script, "closing_a_session_takes_ephemerals_still_under_way"),
    ("ClosingSessionCreates", Script, "nothing_is_taken_from_a_session_that_is_closing"),
    ("MissedDeletionUntold", Suite("known_faults"), "fault_26_1412_"),
    ("DeepWatchToldOfChildren", Suite("known_faults"), "fault_26_4475_"),
    ("ReadsOvertakeWrites", Script, "a_read_sees_the_write_before_it_and_not_the_one_behind_it"),
    ("AclUsesUncounted", Suite("known_faults"), "fault_28_3306_"),
    ("FailedSyncTriedAgain", Unit, "what_a_failed_sync_has_lost_is_not_built_on"),
    ("LogGoesOnAfterError", Unit, "a_failed_log_takes_nothing_more"),
    ("CutLogStays", Unit, "a_truncation_stopped_anywhere_leaves_no_hole"),
    ("LostEndOverlooked", Unit, "nothing_durable_is_cut_off"),
    ("WallClock", Suite("known_faults"), "fault_35_"),
];

/// Runs each scenario with its bug. That it passes without, the other steps of the gate show.
pub fn run() -> Result<()> {
    // Built with the whole workspace, the server has the simulator's switches.
    run_quiet(cargo("build").args(["--bin", "rookeeper", "--tests"]), DEADLINE)?;
    let mut blind = Vec::new();
    for &(mutant, place, name) in SCENARIOS {
        let fails = fails(scenario(place, name).env("ROOKEEPER_MUTANT", mutant))?;
        println!(
            "{mutant}: {name} {}",
            if fails { "fails, as it should" } else { "does not notice" }
        );
        blind.extend((!fails).then_some(mutant));
    }
    ensure!(blind.is_empty(), "the scenarios of {blind:?} do not notice their bugs");
    Ok(())
}

fn cargo(verb: &str) -> Command {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(root()).args([verb, "--workspace"]);
    cargo
}

fn scenario(place: Place, name: &str) -> Command {
    let mut test = cargo("test");
    match place {
        Unit => test.args(["--lib", name]),
        Script => test.args(["--test", "brain", "every_script"]).env("ROOKEEPER_SCRIPT", name),
        Suite(suite) => test.args(["--test", suite, name]),
    };
    test.env(BIN, root().join("target/debug/rookeeper")).env("RUST_BACKTRACE", "0");
    test
}

/// Whether a test has run and failed, and not for a bug that there is not.
fn fails(test: &mut Command) -> Result<bool> {
    let (mut has_failed, mut is_unknown) = (false, false);
    run_lines(test.stderr(Stdio::null()), DEADLINE, |line| {
        has_failed |= line.starts_with("test result: FAILED");
        is_unknown |= line.contains("ROOKEEPER_MUTANT");
    })?;
    Ok(has_failed && !is_unknown)
}
