//! Runs the commands of one script, and returns the output of each.

use std::collections::BTreeMap;

use rookeeper_scripts::command::Words;
use rookeeper_scripts::golden::Runner;
use sim::{Block, Fault, Limit, ScriptedCluster, Wait, volume};
use storage::SilentFault;

use crate::client::{ScriptClient, SessionNames};
use crate::files::Files;
use crate::log::Log;
use crate::syntax::{self, directions, host, hosts};

/// The time that passes after each command: enough for a write, too short for any timeout.
const COMMAND_US: u64 = 10_000;

/// The time that `ensemble` gives its members to elect a leader.
const ELECTION_US: u64 = 1_000_000;

#[derive(Default)]
pub struct ScriptRunner {
    cluster: Option<ScriptedCluster>,
    /// The settings of the command `ensemble`.
    defaults: Vec<String>,
    /// The settings of each host, newest first.
    settings: BTreeMap<usize, Vec<String>>,
    clients: BTreeMap<String, ScriptClient>,
    sessions: SessionNames,
    files: Files,
    log: Log,
    output: Vec<String>,
}

impl Runner for ScriptRunner {
    fn run_line(&mut self, line: &str) -> Vec<String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let is_given = words[0] == "given";
        self.command(&words[usize::from(is_given)..]);
        let cluster = self.cluster();
        cluster.drive_clients();
        cluster.run_for(COMMAND_US);
        let (notices, violation) = (cluster.take_notices(), cluster.violation().cloned());
        let mut output = std::mem::take(&mut self.output);
        output.extend(notices);
        output.extend(self.clients.values().flat_map(ScriptClient::take_output));
        if let Some(violation) = violation {
            panic!("{violation} (servers count from 0), after {output:#?}");
        }
        if is_given { Vec::new() } else { output }
    }
}

impl ScriptRunner {
    /// A runner for a new script, which can copy from this one's backups.
    pub fn with_same_backups(&self) -> ScriptRunner {
        let mut runner = ScriptRunner::default();
        runner.files.backups.clone_from(&self.files.backups);
        runner
    }

    pub fn cluster(&mut self) -> &mut ScriptedCluster {
        self.cluster.as_mut().expect("a script begins with `ensemble` or `start`")
    }

    fn command(&mut self, words: &[&str]) {
        match words {
            ["ensemble", members, settings @ ..] => {
                self.defaults = settings.iter().map(|word| (*word).into()).collect();
                self.defaults.push(format!("members={members}"));
                self.start(members, &[]);
                self.cluster().run_for(ELECTION_US);
            }
            ["start", list, settings @ ..] => self.start(list, settings),
            ["clone", from, to] => self.clone_host(host(from), host(to)),
            ["tick", ms] => self.cluster().run_for(us(ms)),
            ["flood", client, count, bytes, ms] => {
                self.flood(client, count.parse().unwrap(), bytes.parse().unwrap(), us(ms))
            }
            ["reaped"] => assert_eq!(self.cluster().reaper_violation(), None),
            ["alarm"] => {
                let is_expected = self.cluster().is_alarm_expected();
                self.output.push(if is_expected { "expected" } else { "not expected" }.into());
            }
            ["unchecked"] => self.cluster().stop_checking(),
            ["transfer", from, to] => self.cluster().transfer_leadership(host(from), host(to)),
            ["partition" | "hold" | "heal" | "deliver", ..] => self.network(words),
            [command, ..] if Files::COMMANDS.contains(command) => {
                self.output = self.files.run(self.cluster.as_mut().unwrap(), words);
            }
            [name, "connect", rest @ ..] => self.connect(name, rest),
            [name, rest @ ..] if self.clients.contains_key(*name) => self.clients[*name].act(rest),
            [command, list, rest @ ..] => {
                for host in hosts(list) {
                    let lines = self.run_on(command, host, rest);
                    self.output.extend(lines.iter().map(|line| format!("{}: {line}", host + 1)));
                }
            }
            _ => panic!("{words:?} is no command"),
        }
    }

    fn start(&mut self, list: &str, words: &[&str]) {
        let keeps_lists =
            !words.iter().any(|it| it.starts_with("members=") || it.starts_with("observers="));
        for host in hosts(list) {
            let settings = self.settings.entry(host).or_insert_with(|| self.defaults.clone());
            settings.splice(..0, words.iter().map(|word| (*word).into()));
            let config = syntax::config(host, settings);
            let cluster = self.cluster.get_or_insert_with(|| ScriptedCluster::new(&config));
            cluster.start(host, &config, keeps_lists);
        }
    }

    /// Copies a host's data and configuration, including its `myid`.
    fn clone_host(&mut self, from: usize, to: usize) {
        let mut settings = self.settings[&from].clone();
        settings.push(format!("myid={}", from + 1));
        self.settings.insert(to, settings);
        let cluster = self.cluster();
        cluster.replace_disk(to, volume::copy(cluster.disk(from)));
        cluster.copy_lists(from, to);
    }

    /// Has a client write to the root at intervals. Its output meanwhile is dropped.
    fn flood(&mut self, client: &str, count: usize, bytes: usize, interval_us: u64) {
        let data = format!("\"{}\"", "x".repeat(bytes));
        for _ in 0..count {
            self.clients[client].act(&["setData", "/", &data]);
            self.cluster().drive_clients();
            self.cluster().run_for(interval_us);
        }
        self.clients[client].take_output();
    }

    fn network(&mut self, words: &[&str]) {
        let (cluster, mut delivered) = (self.cluster(), 0);
        for (from, to) in directions(words.get(1).unwrap_or(&"*>*")) {
            match words {
                ["partition", _] => cluster.block(from, to, Block::Partition),
                ["hold", _] => cluster.block(from, to, Block::Hold),
                ["hold", _, kind] => cluster.block(from, to, Block::HoldFrom((*kind).into())),
                ["heal"] | ["heal", _] => cluster.heal(from, to),
                ["deliver", _] => delivered += cluster.deliver(from, to, None),
                ["deliver", _, kind] => delivered += cluster.deliver(from, to, Some(*kind)),
                _ => panic!("{words:?} is no command"),
            }
        }
        assert!(words[0] != "deliver" || delivered > 0, "no such message is held");
    }

    fn run_on(&mut self, command: &str, host: usize, words: &[&str]) -> Vec<String> {
        let cluster = self.cluster.as_mut().unwrap();
        match (command, words) {
            ("stop", []) => cluster.inject(host, Fault::Stop),
            ("crash", []) => cluster.inject(host, Fault::Kill),
            ("crash", ["power"]) => cluster.cut_power(host, None),
            ("crash", ["power", seed]) => cluster.cut_power(host, Some(seed.parse().unwrap())),
            ("pause", []) => cluster.pause(host),
            ("hang", []) => cluster.hang_disk(host),
            ("slow", [ms]) => cluster.slow_down_disk(host, us(ms)),
            ("forward", [dialed, reached]) => {
                for dialed in hosts(dialed) {
                    cluster.forward(host, dialed, syntax::host(reached));
                }
            }
            ("resume", []) => cluster.resume(host),
            ("write", []) => cluster.write(host),
            ("persist", []) => cluster.persist(host, usize::MAX),
            ("persist", [count]) => cluster.persist(host, count.parse().unwrap()),
            ("snapshot", []) => cluster.snapshot(host).unwrap(),
            ("fault", words) => cluster.inject(host, fault(words)),
            ("status", []) => return vec![cluster.status(host)],
            ("kept", []) => {
                let verdict = match cluster.kept_history(host).map(|kept| kept.lost_after) {
                    None => "nothing",
                    Some(None) => "a copy",
                    Some(Some(_)) => "lost writes",
                };
                return vec![verdict.into()];
            }
            ("obstacle", []) => {
                let cause = cluster.obstacle(host).map(engine::explain_obstacle);
                return vec![cause.unwrap_or_else(|| "none".into())];
            }
            ("members", []) => {
                let (voters, observers) = cluster.members(host);
                return vec![format!("voters {voters:?}, observers {observers:?}")];
            }
            ("log", []) => return self.log.lines(host, ""),
            ("logged", [_, ..]) => {
                let is_logged = !self.log.lines(host, &words.join(" ")).is_empty();
                return vec![if is_logged { "yes" } else { "no" }.into()];
            }
            _ => panic!("{command} is no command with the arguments {words:?}"),
        }
        Vec::new()
    }

    fn connect(&mut self, name: &str, words: &[&str]) {
        let resumed = Words::new(words).value("session").map(|owner| &self.clients[owner]);
        let client = ScriptClient::connect(name, &self.sessions, words, resumed);
        self.cluster().add_client(Box::new(client.clone()));
        if let Some(previous) = self.clients.insert(name.into(), client) {
            previous.disconnect();
        }
    }
}

fn us(ms: &str) -> u64 {
    ms.parse::<u64>().unwrap() * 1000
}

fn fault(words: &[&str]) -> Fault {
    match words {
        ["reset"] => Fault::Reset,
        ["io", after] => Fault::Io { after: after.parse().unwrap() },
        ["full", after] => Fault::DiskFull { after: after.parse().unwrap() },
        ["torn", after] => Fault::TornWrite { after: after.parse().unwrap() },
        ["bitRot"] => Fault::BitRot,
        ["lostWrite"] => Fault::SilentDiskFault(SilentFault::Lost),
        ["misdirectedWrite", by] => {
            Fault::SilentDiskFault(SilentFault::Misdirected(by.parse().unwrap()))
        }
        ["slowDisk", ms] => Fault::SlowDisk { by_us: us(ms) },
        ["slowPeer", ms] => Fault::SlowPeer { by_us: 2 * us(ms) },
        ["bandwidth", bytes_per_s, ms] => {
            Fault::Bandwidth { bytes_per_s: bytes_per_s.parse().unwrap(), for_us: us(ms) }
        }
        ["deny", ms] => Fault::Wait { wait: Wait::Limit(Limit::Deny), for_us: us(ms) },
        ["rate", per_second, ms] => {
            let limit = Limit::Requests(per_second.parse().unwrap());
            Fault::Wait { wait: Wait::Limit(limit), for_us: us(ms) }
        }
        ["shortTurns", ms] => {
            Fault::Wait { wait: Wait::ShortTurns { queued_ms: i64::MAX / 2 }, for_us: us(ms) }
        }
        ["outage", ms] => Fault::Outage { for_us: us(ms) },
        ["busy", ms] => Fault::BusyCore { for_us: us(ms) },
        ["clockJump", ms] => Fault::ClockJump { by_ms: ms.parse().unwrap() },
        _ => panic!("{words:?} is no fault"),
    }
}
