//! Simulates servers and ensembles with fault injection. CI derives the first seed from the git
//! tree, so a commit's result is reproducible.

mod common;

use base::sample_or;
use common::{assert_deterministic, run_count, run_seeds, seeds};
use sim::{Plan, Summary};

const RUNS: u64 = sample_or(1, 20);

/// The runs of a test that gets this part of them, but at least `least` outside a sample.
fn share(divisor: u64, least: u64) -> u64 {
    (run_count(RUNS) / divisor).max(sample_or(1, least))
}

/// Runs seeds with this lowest bit: 1 for a standalone server, 0 for an ensemble. Asserts that the
/// runs have enough load and faults.
fn run_under_load(lowest_bit: u64) {
    let seeds: Vec<u64> = seeds(run_count(RUNS)).map(|seed| seed << 1 | lowest_bit).collect();
    let plans: Vec<Plan> = seeds.iter().copied().map(Plan::from_seed).collect();
    let median = |least: u64, of: fn(&Plan) -> u64| {
        let mut all: Vec<u64> = plans.iter().map(of).collect();
        all.sort_unstable();
        assert!(all[0] >= least, "a plan has too little load or too few faults");
        all[all.len() / 2]
    };
    let seconds = median(60, |plan| plan.seconds);
    let rate = median(20, |plan| plan.rate * plan.clients as u64);
    let faults = median(5, |plan| plan.faults.len() as u64);
    let (run_count, Summary { checked, starts, .. }) =
        (plans.len(), run_seeds(Plan::from_seed, "", seeds.into_iter()));
    println!(
        "{run_count} runs, {checked} replies, {starts} starts; medians: {seconds} s, {rate} requests a second, {faults} faults"
    );
    assert!(checked > 2000 * run_count && starts > 2 * run_count, "too few replies or restarts");
}

#[test]
fn a_server_passes_all_checks_under_faults() {
    run_under_load(1);
}

#[test]
fn an_ensemble_passes_all_checks_under_faults() {
    run_under_load(0);
}

#[test]
fn serving_members_have_one_history_after_a_majority_is_restored() {
    run_seeds(Plan::for_restore, " --restore", seeds(share(2, 1)));
}

#[test]
fn no_wiped_disk_loses_an_acknowledged_write() {
    run_seeds(Plan::for_wipes, " --wipes", seeds(share(3, 8)));
}

#[test]
fn a_follower_that_is_ahead_of_its_leader_breaks_no_guarantee() {
    run_seeds(Plan::for_notices, " --notices", seeds(share(3, 8)));
}

#[test]
fn an_ensemble_passes_all_checks_while_it_reconfigures() {
    let count = share(5, 8);
    let Summary { reconfigs, .. } = run_seeds(Plan::for_reconfig, " --reconfig", seeds(count));
    assert!(reconfigs as u64 > 2 * count, "only {reconfigs} reconfigurations took effect");
    assert_deterministic(Plan::for_reconfig, sample_or(0, 1));
}

#[test]
fn fast_failover_keeps_its_promises() {
    run_seeds(Plan::for_failover, " --failover", seeds(share(5, 8)));
}

#[test]
fn writes_expiries_and_events_come_in_time_under_gray_failures() {
    run_seeds(Plan::for_gray_failures, " --gray-failures", seeds(share(10, 4)));
    assert_deterministic(Plan::for_gray_failures, sample_or(0, 1));
}

#[test]
fn waiting_requests_pass_all_checks_under_faults() {
    run_seeds(Plan::for_waits, " --waits", seeds(share(5, 8)));
    assert_deterministic(Plan::for_waits, sample_or(0, 1));
}

#[test]
fn local_sessions_pass_all_checks_under_faults() {
    run_seeds(Plan::for_local_sessions, " --local-sessions", seeds(share(20, 4)));
}

#[test]
fn read_only_mode_passes_all_checks_under_faults() {
    run_seeds(Plan::for_read_only_mode, " --read-only", seeds(share(20, 4)));
}

#[test]
fn keepers_operations_pass_all_checks_under_faults() {
    run_seeds(Plan::for_keeper, " --keeper", seeds(share(20, 4)));
}

#[test]
fn an_online_restore_takes_effect_wholly_or_not_at_all() {
    run_seeds(Plan::for_online_restore, " --online-restore", seeds(share(20, 4)));
}

#[test]
fn routine_operations_lose_no_data_and_split_no_ensemble() {
    // Eight consecutive seeds run each kind of operations.
    run_seeds(Plan::for_operations, " --operations", seeds(share(5, 8)));
    assert_deterministic(Plan::for_operations, sample_or(0, 1));
}

#[test]
fn growth_by_rolling_restart_keeps_one_history() {
    run_seeds(Plan::for_growth, " --grow", seeds(share(10, 4)));
}

#[test]
fn clients_are_served_only_as_the_users_that_they_have_authenticated_as() {
    // Eight consecutive seeds run each policy on a server and on an ensemble.
    let count = share(10, 8);
    let summary = run_seeds(Plan::for_sasl, " --sasl", seeds(count));
    assert!(summary.checked as u64 > 500 * count, "only {} replies were checked", summary.checked);
    assert_deterministic(Plan::for_sasl, sample_or(0, 1));
}

#[test]
fn equal_plans_give_equal_runs() {
    assert_deterministic(Plan::from_seed, share(10, 1));
}
