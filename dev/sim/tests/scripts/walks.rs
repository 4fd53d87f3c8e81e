//! Seeded walks of stops, starts, writes, hangs and wipes on three members. The members keep only
//! two transactions in memory, so they must compare their histories from what their files show.
//!
//! A failure prints the walk as a script.

use std::collections::BTreeSet;

use base::{Prng, sample_or};
use libtest_mimic::{Failed, Trial};
use rookeeper_scripts::golden::Runner;
use sim::volume::name_of;

use crate::runner::ScriptRunner;

const HOSTS: [usize; 3] = [1, 2, 3];

const STEPS: usize = 14;

/// The seeds below this always run, so that each check finds its mutant in every run.
const FIXED_SEEDS: u64 = sample_or(3, 100);

struct Walk {
    runner: ScriptRunner,
    prng: Prng,
    script: Vec<String>,
    /// The one member that is down between two steps.
    down: usize,
    /// The acknowledged znodes, except those whose last copy the walk has wiped.
    acknowledged: BTreeSet<String>,
}

impl Walk {
    fn start(seed: u64) -> Walk {
        let mut walk = Walk {
            runner: ScriptRunner::default(),
            prng: Prng::new(seed),
            script: Vec::new(),
            down: 1,
            acknowledged: BTreeSet::new(),
        };

        let [purges, diffs] = [(); 2].map(|()| ["on", "off"][walk.prng.pick(2)]);
        walk.run(&format!("ensemble 1,2,3 shortHistory autopurge={purges} logDiff={diffs}"));
        walk.run("unchecked; c connect 1; c create /first; stop 1");
        walk
    }

    /// Runs commands, and returns the output of the last one.
    fn run(&mut self, commands: &str) -> String {
        let mut output = Vec::new();
        for command in commands.split("; ") {
            self.script.push(command.to_owned());
            output = self.runner.run_line(command);
        }
        output.join("\n")
    }

    /// The running members, in random order.
    fn running(&mut self) -> [usize; 2] {
        let next = self.down % 3 + 1;
        let pair = [next, next % 3 + 1];
        if self.prng.one_in(2) { pair } else { [pair[1], pair[0]] }
    }

    fn take_step(&mut self, may_wipe: bool) {
        let [one, other] = self.running();
        let down = self.down;
        match self.prng.pick(if may_wipe { 8 } else { 6 }) {
            0 | 1 => _ = self.run(&format!("crash {one},{other}; start {one},{other}")),
            // An epoch then ends within a log file.
            2 | 3 => _ = self.run(&format!("fault {one} reset")),
            4 => _ = self.run(&format!("crash {one} power; start {one}")),
            5 => {
                self.run(&format!("start {down}; tick 1000; crash {one}"));
                self.down = one;
            }
            // An operator lets the stale member and an empty one elect a leader.
            6 => {
                self.run(&format!("crash {one},{other}"));
                self.forget_last_copies(one);
                self.run(&format!("wipe {one}; initialize {one}; start {down},{one}; tick 2000"));
                self.down = other;
            }
            _ => self.hang_leader_and_wipe(),
        }

        self.run("tick 1000");
        self.write();
    }

    /// A member that has fallen behind and an empty one replace a leader that hangs. The leader's
    /// connections stay open, so the others keep its last notification.
    fn hang_leader_and_wipe(&mut self) {
        self.run(&format!("start {}; tick 1000", self.down));
        let leads = |host: &usize| self.run(&format!("status {host}")).contains("Leading");
        self.down = HOSTS.into_iter().find(leads).unwrap_or(self.down);
        let leader = self.down;
        let [behind, wiped] = self.running();

        self.run(&format!("partition {leader}>{behind}"));
        self.write_at(wiped);

        self.run(&format!("pause {leader}; crash {wiped}"));
        self.forget_last_copies(wiped);
        self.run(&format!("wipe {wiped}; initialize {wiped}; start {wiped}"));
        self.run(&format!("tick 9000; crash {leader}; heal"));
    }

    fn write(&mut self) {
        let [host, _] = self.running();
        self.write_at(host);
    }

    fn write_at(&mut self, host: usize) {
        if self.run(&format!("status {host}")).contains("Looking") {
            return;
        }

        self.run(&format!("c connect {host}"));
        for _ in 0..[0, 1, 3, 12][self.prng.pick(4)] {
            let path = format!("/n{}z", self.script.len());
            if self.run(&format!("c create {path}")).contains(&format!("ok {path}")) {
                self.acknowledged.insert(path);
            }
        }
    }

    /// The znodes that a member has in the files whose names begin with `prefix`.
    fn find_stored(&mut self, host: usize, prefix: &str) -> BTreeSet<String> {
        let disk = self.runner.cluster().disk(host - 1);
        let mut found = BTreeSet::new();
        for path in disk.paths().iter().filter(|path| name_of(path).starts_with(prefix)) {
            let bytes = disk.content(path).unwrap();
            let text = String::from_utf8_lossy(&bytes);
            let numbers = text.split("/n").filter_map(|rest| Some(rest.split_once('z')?.0));
            found.extend(numbers.map(|number| format!("/n{number}z")));
        }
        found
    }

    fn forget_last_copies(&mut self, wiped: usize) {
        let mut only_there = self.find_stored(wiped, "");
        for host in HOSTS.into_iter().filter(|host| *host != wiped) {
            only_there = &only_there - &self.find_stored(host, "");
        }
        self.acknowledged = &self.acknowledged - &only_there;
    }

    /// Checks that each write is in a tree, or in a copy that `status` names and no purge removes.
    /// The tree may be that of a quarantined member, which `status` names too.
    fn check_writes(&mut self) -> Result<(), String> {
        let mut missing = self.acknowledged.clone();
        for host in HOSTS {
            let tree = self.run(&format!("tree {host}"));
            missing.retain(|path| !tree.contains(path));
            if self.run(&format!("kept {host}")).contains("nothing") {
                continue;
            }

            for start in "ls123456789".chars() {
                missing = &missing - &self.find_stored(host, &format!("replaced.{start}"));
            }
        }
        if missing.is_empty() { Ok(()) } else { Err(format!("{missing:?} have vanished")) }
    }

    /// Checks that each member serves each write, and keeps at most two routine copies.
    fn check_routine(&mut self) -> Result<(), String> {
        for host in HOSTS {
            let tree = self.run(&format!("tree {host}"));
            if let Some(path) = self.acknowledged.iter().find(|path| !tree.contains(*path)) {
                return Err(format!("{host} lacks {path}"));
            }
            if self.run(&format!("kept {host}")).contains("lost writes") {
                return Err(format!("{host} raises the alarm"));
            }

            let files = self.run(&format!("files {host} replaced.*"));
            let copies: BTreeSet<_> =
                files.split(' ').filter_map(|it| it.split('.').nth(1)).collect();
            if copies.len() > 2 || !copies.iter().all(|copy| copy.starts_with("routine-")) {
                return Err(format!("{host} keeps {copies:?}"));
            }
        }
        Ok(())
    }
}

fn check_walks(may_wipe: bool) -> Result<(), Failed> {
    let first: u64 = std::env::var("ROOKEEPER_SEED").map_or(Ok(0), |it| it.parse())?;
    let runs: u64 = std::env::var("ROOKEEPER_RUNS").map_or(Ok(0), |it| it.parse())?;

    for seed in (0..FIXED_SEEDS).chain((0..runs).map(|run| first.wrapping_add(run))) {
        let mut walk = Walk::start(seed);
        (0..STEPS).for_each(|_| walk.take_step(may_wipe));
        walk.run(&format!("start {}; tick 3000", walk.down));

        let checked = if may_wipe { walk.check_writes() } else { walk.check_routine() };
        checked.map_err(|fault| format!("seed {seed}: {fault}\n{}", walk.script.join("\n")))?;
    }
    Ok(())
}

pub fn trials() -> [Trial; 2] {
    [
        Trial::test("walks::no_acknowledged_write_vanishes", || check_walks(true)),
        Trial::test("walks::intact_disks_raise_no_alarm", || check_walks(false)),
    ]
}
