//! Starts three members on each combination of disks, in each order, with equal or differing lists.
//! If none of them serves, it runs the remedies that they print.
//!
//! `ROOKEEPER_EXHAUSTIVE` runs every case; otherwise `ROOKEEPER_SEED` picks a sample. A failure
//! prints the commands that follow [`SETUP`].

use std::collections::{BTreeMap, BTreeSet};

use base::{Prng, sample_or};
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
    wipe 1; copy stale 1; start 1; c connect 1; c connect 1; crash 1
    start 1; c connect 1; crash 1; copy 1 read
    wipe 1; copy live 1; start 1; crash 1
    copy 1 logless only=snapshot.*; copy current logless except=log.*,snapshot.*
    wipe 1,2,3; start 1,2,3 members=1,2,3; tick 1000; c connect 1; c create /foreign
    c connect 1; crash 1,2,3; recover 1 new-id 7; copy 1 foreign";

/// Each kind of disk, with its znodes.
const KINDS: [(&str, &[&str]); 10] = [
    ("empty", &[]),
    ("current", &["/a", "/b", "/c"]),
    ("stale", &["/a"]),
    // A stale disk, on which two standalone runs have opened sessions.
    ("read", &["/a"]),
    ("live", &["/a", "/b"]),
    // A current disk that has only its snapshots left, and one that has not even those.
    ("logless", &["/a", "/b"]),
    ("deleted", &[]),
    ("standalone", &["/a", "/b", "/c", "/standalone"]),
    ("diverged", &["/a", "/diverged"]),
    ("foreign", &["/foreign"]),
];

/// The kinds whose history is a prefix of `current`'s.
const ONE_HISTORY: [&str; 7] = ["empty", "current", "stale", "read", "live", "logless", "deleted"];

/// The members that start together, and three seconds later the next ones.
const ORDERS: [&[&[usize]]; 3] = [&[&[1, 2, 3]], &[&[1], &[2], &[3]], &[&[3], &[2], &[1]]];

/// One remedy can uncover the next cause: other lists, damaged files, and then other ensembles.
const REMEDIES_MAX: usize = 4;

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
    /// The znodes whose transactions it has saved before a truncation.
    truncated: Znodes,
    /// What it tells `status`, if it does not serve.
    cause: Option<String>,
}

impl Outcome {
    fn read(runner: &mut ScriptRunner, host: usize) -> Outcome {
        let mut ask = |line: &str| runner.run_line(&line.replace('#', &host.to_string())).remove(0);
        let znodes = |line: String| {
            line.split([' ', ',']).filter(|it| it.starts_with('/')).map(String::from).collect()
        };

        let status = ask("status #");
        let changes = ask("changes #");
        Outcome {
            is_serving: status.contains("Leading") || status.contains("Following"),
            tree: znodes(ask("tree #")),
            replaced: znodes(ask("tree # replaced")),
            truncated: znodes(ask("tree # truncated")),
            cause: Some(ask("obstacle #")).filter(|line| !line.ends_with(": none")),
            has_same_logs: !changes.contains("changed log.") && !changes.contains("removed log."),
        }
    }

    fn advises(&self, text: &str) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.contains(text))
    }

    /// The server whose id follows `text` in the cause.
    fn server_after(&self, text: &str) -> Option<usize> {
        self.cause.as_ref()?.split_once(text)?.1.get(..1)?.parse().ok()
    }
}

/// Each session is a transaction, at which the members compare their digests.
fn open_sessions() -> Vec<String> {
    let mut lines = Vec::new();
    for _ in 0..3 {
        lines.extend((1..=3).map(|host| format!("c{host} connect {host}")));
        lines.push("tick 500".into());
    }
    lines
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
        lines.extend(open_sessions());
        lines
    }

    /// Returns the first rule that the case breaks, with the outcomes that show it.
    fn run(&self, setup: &ScriptRunner) -> Option<(&'static str, [Outcome; 3])> {
        let mut runner = setup.with_same_backups();
        let mut run = |lines: Vec<String>| {
            lines.iter().for_each(|line| drop(runner.run_line(line)));
            [1, 2, 3].map(|host| Outcome::read(&mut runner, host))
        };

        let mut outcomes = run(self.commands());
        if let Some(rule) = self.judge(&outcomes) {
            return Some((rule, outcomes));
        }
        if outcomes.iter().any(|it| it.is_serving) {
            return None;
        }

        for _ in 0..REMEDIES_MAX {
            let mut lines = self.remedy(&outcomes);
            lines.push("tick 4000".into());
            outcomes = run(lines);
            if outcomes.iter().any(|it| it.is_serving) {
                outcomes = run(open_sessions());
            }

            if let Some(served) = outcomes.iter().find(|it| it.is_serving) {
                let is_best = self.best_disks().any(|(_, disk)| disk.is_in(&served.tree));
                return (!is_best).then_some(("the remedy serves the best data", outcomes));
            }
        }
        Some(("the remedy ends the outage", outcomes))
    }

    /// The commands for the first remedy that the members print.
    fn remedy(&self, outcomes: &[Outcome; 3]) -> Vec<String> {
        let advised = |text: &str| -> Vec<usize> {
            (1..=3).filter(|host| outcomes[host - 1].advises(text)).collect()
        };
        let each = |command: &str, hosts: &[usize]| -> Vec<String> {
            hosts.iter().map(|host| command.replace('#', &host.to_string())).collect()
        };

        if !advised("make them equal").is_empty() {
            return vec!["crash 1,2,3".into(), "start 1,2,3 members=1,2,3".into()];
        }

        let mut repaired = advised("recover accept-restored");
        if !repaired.is_empty() {
            let first = outcomes.iter().find_map(|it| it.server_after("start server "));
            repaired.sort_by_key(|host| Some(*host) != first);
            let resyncs = each("recover # resync", &advised("recover resync zoo.cfg &&"));
            let accepts = each("recover # accept-restored", &repaired);
            let starts = repaired.iter().flat_map(|it| [format!("start {it}"), "tick 500".into()]);
            return [each("crash #", &repaired), resyncs, accepts, starts.collect()].concat();
        }

        // Between two ensembles the operator chooses, and wants one that no other disk surpasses.
        let offers = advised("give them copies");
        let wanted = self.best_disks().map(|(host, _)| host).find(|host| offers.contains(host));
        let Some(wanted) = wanted.or(offers.first().copied()) else { return Vec::new() };
        let others: Vec<usize> = (1..=3).filter(|host| *host != wanted).collect();
        let copies = each(&format!("copy {wanted} #"), &others);
        [each("crash #", &[1, 2, 3]), each("wipe #", &others), copies, each("start #", &[1, 2, 3])]
            .concat()
    }

    /// The disks, with their hosts, whose znodes are not just a part of another disk's.
    fn best_disks(&self) -> impl Iterator<Item = (usize, Disk)> {
        let is_surpassed = |disk: Disk| {
            self.disks.iter().any(|other| {
                other.znodes.len() > disk.znodes.len()
                    && disk.znodes.iter().all(|znode| other.znodes.contains(znode))
            })
        };
        (1..).zip(self.disks).filter(move |(_, disk)| !is_surpassed(*disk))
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
        let has_lost_files = self.count(&["deleted", "logless"]) > 0;
        let best = find("current").or(find("live").filter(|_| !has_lost_files))?;

        // Only its id shows that a history is the one whose end a damaged voter has recorded.
        let needs_id = |it: &Disk| it.has_id && it.is_any(&["live", "logless", "deleted"]);
        let has_one_id = self.disks.iter().all(|it| it.kind == "empty" || it.has_id == best.has_id);
        let is_attributed =
            has_one_id || best.kind == "current" && !self.disks.iter().any(needs_id);

        let stale = self.count(&["stale", "read"]);
        let is_late = self.has_early_quorum(&["empty", "stale", "read"])
            && (self.order.len() > 1 || stale == 2);
        // An intact quorum does not wait for a member that has no vote.
        let is_outvoted = best.kind == "live" && stale > 0 && stale + self.count(&["empty"]) == 2;
        let is_one_history = self.count(&ONE_HISTORY) == 3;
        (is_one_history && is_attributed && !is_late && !is_outvoted && !self.has_larger_list)
            .then_some(best)
    }

    /// Returns the first rule that the outcome breaks.
    fn judge(&self, outcomes: &[Outcome; 3]) -> Option<&'static str> {
        let members = || self.disks.into_iter().zip(outcomes);
        let trees: Vec<_> = outcomes.iter().filter(|it| it.is_serving).map(|it| &it.tree).collect();
        let all_serve = |disk: Disk| trees.len() == 3 && trees.iter().all(|tree| disk.is_in(tree));

        let is_kept = |(disk, it): (Disk, &Outcome)| {
            let has_all = |kept: &Znodes| disk.is_in(&(kept | &it.truncated));
            has_all(&it.tree) || has_all(&it.replaced) || it.has_same_logs
        };
        let may_found = self.count(&["empty"]) == 3
            || self.order.len() > 1 && self.has_early_quorum(&["empty"]);
        let names_intact_voter = |it: &Outcome| {
            let named = it.server_after("if server ").or(it.server_after("the data of server "));
            !it.advises("recover resync") || named.is_some_and(|n| !outcomes[n - 1].tree.is_empty())
        };

        // The foreign disk with its id is a clone's.
        let is_clone = |disk: Disk| disk.kind == "foreign" && disk.has_id;
        let is_intact = |it: &Disk| !it.is_any(&["empty", "live", "logless", "deleted"]);
        let has_mixed = |(disk, it): (Disk, &Outcome)| {
            let has_other_data = (disk.kind == "foreign") != it.tree.contains("/foreign");
            let is_bound = is_clone(disk)
                || self.disks.iter().filter(|it| it.kind == "foreign").all(|it| it.has_id);
            // Damaged files without an id count as empty, and are kept.
            let has_data = !disk.znodes.is_empty() && (disk.has_id || is_intact(&disk));
            it.is_serving && has_data && has_other_data && is_bound
        };
        let may_all_join = self.disks.iter().all(|it| is_intact(it) && !is_clone(*it))
            && (self.order.len() == 1 || self.count(&["current"]) == 3)
            && !self.has_larger_list;

        let rules = [
            (
                "different ids never mix, and a clone admits no other data",
                !members().any(has_mixed),
            ),
            ("data without an id joins", !may_all_join || trees.len() == 3),
            ("a member says why", outcomes.iter().all(|it| it.is_serving || it.cause.is_some())),
            ("history that is given up is kept", members().all(is_kept)),
            ("resync is advised only beside intact data", outcomes.iter().all(names_intact_voter)),
            (
                "no empty tree is served beside data",
                may_found || trees.iter().all(|it| !it.is_empty()),
            ),
            ("a history that has everything leads", self.required().is_none_or(all_serve)),
            ("a quorum's tree wins", trees.len() < 3 || BTreeSet::from_iter(&trees).len() != 2),
            ("one list stops no others", self.count(&["current"]) < 3 || trees.len() == 3),
        ];
        rules.into_iter().find(|(_, holds)| !holds).map(|(rule, _)| rule)
    }
}

/// One case in this many runs.
fn sample_divisor() -> u64 {
    let is_set = |variable| std::env::var_os(variable).is_some();
    match (is_set("ROOKEEPER_EXHAUSTIVE"), is_set("ROOKEEPER_FULL")) {
        (true, _) => 1,
        (false, true) => 10,
        (false, false) => sample_or(1000, 100),
    }
}

fn check_cases_with(first: &'static str) -> Result<(), Failed> {
    let mut setup = ScriptRunner::default();
    SETUP.split([';', '\n']).for_each(|line| drop(setup.run_line(line)));
    let seed = std::env::var("ROOKEEPER_SEED").map_or(Ok(1), |it| it.parse())?;
    let (mut prng, divisor) = (Prng::new(seed), sample_divisor());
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
    cases.retain(|it| is_pinned(it) || prng.one_in(divisor));
    let mut failures = BTreeMap::new();
    for case in &cases {
        if let Some((rule, outcomes)) = case.run(&setup) {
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
