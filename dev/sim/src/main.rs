//! The simulator's command line: runs many seeds, or replays one and prints its trace.

use std::ops::RangeInclusive;
use std::process::ExitCode;
use std::time::Instant;

use base::Mutant;
use clap::Parser;
use clap::builder::RangedU64ValueParser;
use sim::{
    Plan, Recipe, Summary, find_seed, plan_for_mutant, run, run_many, searched_mutants, shrink,
    with_mutant,
};

/// Run deterministic simulations with fault injection and check the client histories
#[derive(Parser)]
#[command(name = "sim")]
struct Arguments {
    /// Replay this seed and print its trace, with the fewest faults that still make it fail
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Replay the seed with all of its faults
    #[arg(long, requires = "seed")]
    no_shrink: bool,
    /// Number of seeds to run
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    seeds: u64,
    /// First seed to run
    #[arg(long, value_name = "N", default_value_t = 1)]
    from: u64,
    /// Enable this deliberate bug and search for a seed that detects it; "all" tries each in turn
    #[arg(long, value_name = "NAME", value_parser = mutants)]
    mutant: Option<SelectedMutants>,
    /// Run programs that use this recipe on the client library; without a name, each recipe in turn
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "plan")]
    recipe: Option<Option<Recipe>>,
    /// Restore or wipe a majority of the servers, then start the stale members again
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    restore: bool,
    /// Give one voter at a time an empty disk, under crashes and partitions
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    wipes: bool,
    /// Strike while a follower is ahead of its leader's commit point
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    notices: bool,
    /// Run clients that authenticate with SASL, or fail to, on servers that may enforce it
    #[arg(long, group = "plan")]
    sasl: bool,
    /// Change the membership with reconfig requests, under all other faults
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    reconfig: bool,
    /// Grow from three to five voters by a rolling restart with static member lists
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    grow: bool,
    /// Check the promises of fast failover in drills, then strike the leader again and again
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    failover: bool,
    /// Add routine operations: clean-up jobs, live copies, per-member restores and foreign members
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    operations: bool,
    /// Check that writes, expiries and events come in time while gray failures last
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    gray_failures: bool,
    /// Enable local sessions, with or without upgrades
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    local_sessions: bool,
    /// Enable read-only mode
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    read_only: bool,
    /// Use ClickHouse Keeper's operations
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    keeper: bool,
    /// Restore backups into running servers
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    online_restore: bool,
    /// Make requests wait: for client limits, memory, turns, and clients that do not read
    #[arg(long, group = "plan")]
    waits: bool,
    /// Run each kind of plan in turn
    #[arg(long, group = "plan", conflicts_with_all = ["voters", "clients"])]
    all: bool,
    /// Run only seeds with this number of voters (1 to 7)
    #[arg(long, value_name = "COUNT", value_parser = within(1..=7))]
    voters: Option<usize>,
    /// Run only seeds with this number of clients (1 to 8)
    #[arg(long, value_name = "COUNT", value_parser = within(1..=8))]
    clients: Option<usize>,
}

fn within(range: RangeInclusive<u64>) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(range)
}

#[derive(Clone)]
struct SelectedMutants(Vec<Mutant>);

/// Parses a mutant's name, or `all`.
fn mutants(name: &str) -> Result<SelectedMutants, String> {
    let is_selected = |mutant: &Mutant| name == "all" || mutant.name() == name;
    let found: Vec<Mutant> = searched_mutants().filter(is_selected).collect();
    if found.is_empty() {
        let names: Vec<&str> = searched_mutants().map(Mutant::name).collect();
        return Err(format!("expected one of {}, or all", names.join(", ")));
    }
    Ok(SelectedMutants(found))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let make_plan = |seed| match arguments.recipe {
        None if arguments.restore => Plan::for_restore(seed),
        None if arguments.wipes => Plan::for_wipes(seed),
        None if arguments.notices => Plan::for_notices(seed),
        None if arguments.sasl => Plan::for_sasl(seed),
        None if arguments.reconfig => Plan::for_reconfig(seed),
        None if arguments.grow => Plan::for_growth(seed),
        None if arguments.failover => Plan::for_failover(seed),
        None if arguments.operations => Plan::for_operations(seed),
        None if arguments.gray_failures => Plan::for_gray_failures(seed),
        None if arguments.local_sessions => Plan::for_local_sessions(seed),
        None if arguments.read_only => Plan::for_read_only_mode(seed),
        None if arguments.keeper => Plan::for_keeper(seed),
        None if arguments.online_restore => Plan::for_online_restore(seed),
        None if arguments.waits => Plan::for_waits(seed),
        None if arguments.all => Plan::for_any_kind(seed),
        None => Plan::from_seed(seed),
        Some(None) => Plan::for_any_recipe(seed),
        Some(Some(recipe)) => Plan::for_recipe(seed, recipe),
    };
    let replay =
        |seed, plan: Plan| replay(seed, if arguments.no_shrink { plan } else { shrink(&plan) });
    match (arguments.seed, arguments.mutant) {
        (Some(seed), Some(SelectedMutants(mutants))) => {
            let mutant = mutants[0];
            with_mutant(mutant, || replay(seed, plan_for_mutant(mutant, seed)))
        }
        (Some(seed), None) => replay(seed, make_plan(seed)),
        (None, Some(SelectedMutants(mutants))) => {
            find_mutants(&mutants, arguments.from, arguments.seeds)
        }
        (None, None) => {
            let seeds = (arguments.from..).filter(|seed| {
                let plan = Plan::from_seed(*seed);
                arguments.voters.is_none_or(|voters| plan.voters == voters)
                    && arguments.clients.is_none_or(|clients| plan.clients == clients)
            });
            let seeds: Vec<u64> =
                seeds.take(usize::try_from(arguments.seeds).unwrap_or(usize::MAX)).collect();
            run_seeds(make_plan, &seeds)
        }
    }
}

fn replay(seed: u64, plan: Plan) -> ExitCode {
    let report = run(&Plan { is_traced: true, ..plan });
    print!("{}", report.trace);
    match report.violation {
        Some(violation) => {
            println!("seed {seed}: {violation}");
            ExitCode::FAILURE
        }
        None => {
            println!("seed {seed}: {} replies checked, no violation", report.checked);
            ExitCode::SUCCESS
        }
    }
}

fn run_seeds(make_plan: impl Fn(u64) -> Plan + Sync, seeds: &[u64]) -> ExitCode {
    let started = Instant::now();
    let Summary { seconds, checked, reconfigs, failed, .. } =
        run_many(make_plan, seeds.iter().copied());
    let took = started.elapsed().as_secs_f64();
    failed.iter().for_each(|(seed, violation)| println!("seed {seed}: {violation}"));
    println!(
        "{} seeds, {seconds} simulated seconds, {checked} replies in {took:.1} s; {} failed",
        seeds.len(),
        failed.len()
    );
    if reconfigs > 0 {
        println!("{reconfigs} reconfigurations took effect");
    }
    let (seconds, checked) = (seconds as f64 / took, checked as f64 / took);
    println!("per second: {seconds:.0} simulated seconds, {checked:.0} replies");
    if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints a table row per mutant: the number of runs needed to detect it, and the rule that did.
fn find_mutants(mutants: &[Mutant], from: u64, count: u64) -> ExitCode {
    println!("| bug | what | runs | seed | found by |");
    println!("|---|---|---|---|---|");
    let mut missed = 0;
    for mutant in mutants {
        let (name, what) = (mutant.name(), mutant.what());
        match find_seed(*mutant, from..from + count) {
            Some(detection) => {
                let (runs, seed) = (detection.seed - from + 1, detection.seed);
                println!("| {name} | {what} | {runs} | {seed} | {} |", detection.violation.rule);
            }
            None => {
                missed += 1;
                println!("| {name} | {what} | not in {count} | | |");
            }
        }
    }
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
