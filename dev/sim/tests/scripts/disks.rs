//! Starts three members on each combination of disks, in each order, with equal or differing lists.
//!
//! `ROOKEEPER_FULL` runs every case; otherwise `ROOKEEPER_SEED` picks a sample. A failure prints
//! the commands that follow [`SETUP`].

use std::collections::{BTreeMap, BTreeSet};

use base::Prng;
use libtest_mimic::{Failed, Trial};
use rookeeper_scripts::golden::Runner;

use crate::runner::ScriptRunner;

/// Makes a backup of each kind of disk.
const SETUP: &str = "ensemble 1,2,3; unchecked; c connect 1; c create /a; copy 1 stale
    c create /b; copy 1 live only=log.*; c create /c; copy 1 live except=log.*
    crash 1,2,3; copy 1 current; copy 1 deleted except=log.*,snapshot.*
    start 1 members=none; c connect 1; c create /standalone; crash 1; copy 1 standalone
    wipe 1; copy stale 1; start 1; c connect 1; c create /diverged; crash 1
    copy 1 diverged except=rookeeper.standalone
    wipe 1,2,3; start 1,2,3 members=1,2,3; tick 1000; c connect 1; c create /foreign
    c connect 1; crash 1,2,3; recover 1 new-id 7; copy 1 foreign";

/// Each kind of disk, with its znodes.
const KINDS: [(&str, &[&str]); 8] = [
    ("empty", &[]),
    ("current", &["/a", "/b", "/c"]),
    ("stale", &["/a"]),
    ("live", &["/a", "/b"]),
    ("deleted", &[]),
    ("standalone", &["/a", "/b", "/c", "/standalone"]),
    ("diverged", &["/a", "/diverged"]),
    ("foreign", &["/foreign"]),
];

/// The members that start together, and three seconds later the next ones.
const ORDERS: [&[&[usize]]; 3] = [&[&[1, 2, 3]], &[&[1], &[2], &[3]], &[&[3], &[2], &[1]]];

/// Without `ROOKEEPER_FULL`, one case in this many runs.
const SAMPLE_DIVISOR: u64 = 50;

type Znodes = BTreeSet<String>;

#[derive(Clone, Copy, Debug)]
struct Disk {
    kind: &'static str,
    znodes: &'static [&'static str],
    has_id: bool,
}

impl Disk {
    fn all() -> impl Iterator<Item = Disk> + Clone {
        let both = |(kind, znodes)| [true, false].map(|has_id| Disk { kind, znodes, has_id });
        KINDS.into_iter().flat_map(both).filter(|disk| disk.kind != "empty" || !disk.has_id)
    }

    fn is_in(self, tree: &Znodes) -> bool {
        self.znodes.iter().all(|znode| tree.contains(*znode))
    }

    fn is_any(self, kinds: &[&str]) -> bool {
        kinds.contains(&self.kind)
    }
}

struct Case {
    disks: [Disk; 3],
    order: &'static [&'static [usize]],
    /// True if member 3 lists three more hosts, which do not exist.
    has_larger_list: bool,
}

/// What a member has in the end.
#[derive(Debug)]
struct Outcome {
    is_serving: bool,
    tree: Znodes,
    replaced: Znodes,
    /// True if it has neither changed nor removed a log.
    has_same_logs: bool,
    has_truncated: bool,
    /// True if it can tell `status` why it does not serve.
    has_cause: bool,
}

impl Case {
    fn commands(&self) -> Vec<String> {
        // The first start creates the hosts.
        let mut lines: Vec<String> =
            ["start 1 members=1,2,3", "unchecked", "crash 1", "wipe 1"].map(String::from).into();
        for (host, disk) in (1..).zip(self.disks).filter(|(_, disk)| disk.kind != "empty") {
            let except = if disk.has_id { "" } else { " except=rookeeper.ensemble" };
            lines.push(format!("copy {} {host}{except}", disk.kind));
        }
        lines.push("remember 1,2,3".into());
        for group in self.order {
            for &host in *group {
                let more = if self.has_larger_list && host == 3 { ",4,5,6" } else { "" };
                lines.push(format!("start {host} members=1,2,3{more}"));
            }
            lines.push("tick 3000".into());
        }
        // Each session is a transaction, at which the members compare their digests.
        for _ in 0..3 {
            lines.extend((1..=3).map(|host| format!("c{host} connect {host}")));
            lines.push("tick 500".into());
        }
        lines
    }

    fn run(&self, setup: &ScriptRunner) -> [Outcome; 3] {
        let mut runner = setup.with_same_backups();
        self.commands().iter().for_each(|line| drop(runner.run_line(line)));
        [1, 2, 3].map(|host| {
            let mut ask =
                |line: &str| runner.run_line(&line.replace('#', &host.to_string())).remove(0);
            let znodes = |line: String| {
                line.split([' ', ',']).filter(|it| it.starts_with('/')).map(String::from).collect()
            };
            let (status, changes) = (ask("status #"), ask("changes #"));
            Outcome {
                is_serving: status.contains("Leading") || status.contains("Following"),
                tree: znodes(ask("tree #")),
                replaced: znodes(ask("tree # replaced")),
                has_truncated: ask("logged # truncated uncommitted").ends_with("yes"),
                has_cause: !ask("obstacle #").ends_with("None"),
                has_same_logs: !changes.contains("changed log.")
                    && !changes.contains("removed log."),
            }
        })
    }

    fn count(&self, kinds: &[&str]) -> usize {
        self.disks.iter().filter(|disk| disk.is_any(kinds)).count()
    }

    /// True if a quorum can form before the member with the best history takes part.
    fn has_early_quorum(&self, kinds: &[&str]) -> bool {
        self.order.concat()[..2].iter().all(|host| self.disks[host - 1].is_any(kinds))
    }

    /// The disk that all members must serve, because it has all that the others have had.
    fn required(&self) -> Option<Disk> {
        let find = |kind| self.disks.into_iter().find(|disk| disk.kind == kind);
        let best = find("current").or(find("live").filter(|_| find("deleted").is_none()))?;
        let has_one_id = self.disks.iter().all(|it| it.kind == "empty" || it.has_id == best.has_id);
        let is_late = self.has_early_quorum(&["empty", "stale"])
            && (self.order.len() > 1 || self.count(&["stale"]) > 0);
        // An intact quorum does not wait for a member that has no vote.
        let is_late = is_late || best.kind == "live" && self.count(&["stale"]) == 2;
        let is_one_history = self.count(&["standalone", "diverged", "foreign"]) == 0;
        (is_one_history && has_one_id && !is_late && !self.has_larger_list).then_some(best)
    }

    /// Returns the first rule that the outcome breaks.
    fn judge(&self, outcomes: &[Outcome; 3]) -> Option<&'static str> {
        let members = || self.disks.into_iter().zip(outcomes);
        let trees: Vec<_> = outcomes.iter().filter(|it| it.is_serving).map(|it| &it.tree).collect();
        let is_kept = |(disk, it): (Disk, &Outcome)| {
            // No file tells an uncommitted tail from writes that a quorum has since lost.
            let looks_uncommitted = it.has_truncated && !disk.is_any(&["standalone", "live"]);
            looks_uncommitted
                || disk.is_in(&it.tree)
                || disk.is_in(&it.replaced)
                || it.has_same_logs
        };
        let may_found = self.count(&["empty"]) == 3
            || self.order.len() > 1 && self.has_early_quorum(&["empty"]);
        let has_all_ids = self.disks.iter().all(|disk| disk.has_id || disk.kind == "empty");
        let has_mixed = |(disk, it): (Disk, &Outcome)| {
            it.is_serving
                && !disk.znodes.is_empty()
                && (disk.kind == "foreign") != it.tree.contains("/foreign")
        };
        let all_serve = |disk: Disk| trees.len() == 3 && trees.iter().all(|tree| disk.is_in(tree));
        let with_id = |kinds| self.disks.iter().filter(|it| it.has_id && it.is_any(kinds)).count();
        let own = with_id(&["current", "stale"]);
        let is_founded = own >= 2 || own == 1 && self.count(&["foreign", "empty"]) == 2;
        let is_led_by_other = members().any(|it| it.0.has_id && has_mixed(it));
        let has_older_data = with_id(&["current"]) >= 2 && self.count(&["current", "stale"]) == 3;
        let rules = [
            ("other data leads no founded ensemble", !is_founded || !is_led_by_other),
            ("older data is admitted", !has_older_data || self.has_larger_list || trees.len() == 3),
            ("a member says why", outcomes.iter().all(|it| it.is_serving || it.has_cause)),
            ("history that is given up is kept", members().all(is_kept)),
            (
                "no empty tree is served beside data",
                may_found || trees.iter().all(|it| !it.is_empty()),
            ),
            ("different ids never mix", !has_all_ids || !members().any(has_mixed)),
            ("a history that has everything leads", self.required().is_none_or(all_serve)),
            ("a quorum's tree wins", trees.len() < 3 || BTreeSet::from_iter(&trees).len() != 2),
            ("one list stops no others", self.count(&["current"]) < 3 || trees.len() == 3),
        ];
        rules.into_iter().find(|(_, holds)| !holds).map(|(rule, _)| rule)
    }
}

fn check_cases_with(first: &'static str) -> Result<(), Failed> {
    let mut setup = ScriptRunner::default();
    SETUP.split([';', '\n']).for_each(|line| drop(setup.run_line(line)));
    let seed = std::env::var("ROOKEEPER_SEED").map_or(Ok(1), |it| it.parse())?;
    let (mut prng, is_full) = (Prng::new(seed), std::env::var_os("ROOKEEPER_FULL").is_some());
    let mut cases = Vec::new();
    for one in Disk::all().filter(|disk| disk.kind == first) {
        for (two, three) in Disk::all().flat_map(|two| Disk::all().map(move |it| (two, it))) {
            let case =
                |order, has_larger_list| Case { disks: [one, two, three], order, has_larger_list };
            cases.extend(ORDERS.into_iter().flat_map(|it| [case(it, false), case(it, true)]));
        }
    }
    // Refusals beside a differing list have caused endless election rounds.
    let is_pinned = |it: &Case| it.disks.map(|it| it.kind) == ["foreign", "current", "diverged"];
    cases.retain(|it| is_full || is_pinned(it) || prng.one_in(SAMPLE_DIVISOR));
    let mut failures = BTreeMap::new();
    for case in &cases {
        let outcomes = case.run(&setup);
        if let Some(rule) = case.judge(&outcomes) {
            let disks =
                case.disks.map(|it| format!("{}{}", it.kind, if it.has_id { "+id" } else { "" }));
            println!("{rule}: {disks:?} {:?} {} {outcomes:?}", case.order, case.has_larger_list);
            failures.entry(rule).or_insert_with(|| case.commands().join("; "));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(format!("{failures:#?}").into()) }
}

/// One test for each kind of the first member's disk.
pub fn trials() -> Vec<Trial> {
    KINDS
        .map(|(kind, _)| Trial::test(format!("disks::{kind}"), move || check_cases_with(kind)))
        .into()
}
