//! Parses the hosts, links and settings of a script. Scripts count hosts from 1, the simulator
//! from 0.

use node::LocalSessions;
use rookeeper_scripts::command::Words;
use sim::{ScriptedCluster, ServerConfig};

const SETTINGS: [&str; 16] = [
    "keeper",
    "smallQueues",
    "usualTiming",
    "autopurge",
    "members",
    "observers",
    "myid",
    "reconfig",
    "failover",
    "observerMasters",
    "shortHistory",
    "logDiff",
    "forceSync",
    "readOnly",
    "localSessions",
    "epochTxns",
];

pub fn host(word: &str) -> usize {
    let number = word.parse().ok().filter(|it| (1..=ScriptedCluster::HOSTS).contains(it));
    number.unwrap_or_else(|| panic!("{word} is no host")) - 1
}

/// Parses `1,2,3` or `none`.
pub fn hosts(word: &str) -> Vec<usize> {
    word.split(',').filter(|it| *it != "none").map(host).collect()
}

/// Parses `1>2,3` (one way), `1-2,3` (both ways) or `1` (both ways, to all others) into senders and
/// receivers. `*` stands for all hosts.
pub fn directions(word: &str) -> Vec<(usize, usize)> {
    let all = || (0..ScriptedCluster::HOSTS).collect();
    let side = |text: &str| if text == "*" { all() } else { hosts(text) };
    let (left, right): (Vec<usize>, Vec<usize>) = match word.split_once(['>', '-']) {
        Some((left, right)) => (side(left), side(right)),
        None => (hosts(word), all().into_iter().filter(|it| !hosts(word).contains(it)).collect()),
    };
    let mut pairs: Vec<_> =
        left.iter().flat_map(|from| right.iter().map(move |to| (*from, *to))).collect();
    pairs.retain(|(from, to)| from != to);
    if !word.contains('>') {
        pairs.extend(pairs.clone().into_iter().map(|(from, to)| (to, from)));
    }
    pairs
}

/// Panics if a word is not one of these options, with or without a value.
pub fn check_options(words: &[&str], known: &[&str]) {
    for word in words {
        let key = word.split_once('=').map_or(*word, |(key, _)| key);
        assert!(known.contains(&key), "{word} is none of {known:?}");
    }
}

/// The configuration of a host. Of two words with one key, the first counts.
pub fn config(own: usize, words: &[String]) -> ServerConfig {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    check_options(&words, &SETTINGS);
    let args = Words::new(&words);
    let switch = |key: &str, default: bool| match args.value(key) {
        Some("on") => true,
        Some("off") => false,
        Some(other) => panic!("{key}={other} is neither on nor off"),
        None => default || args.has(key),
    };
    let observers = args.value("observers").map(hosts).unwrap_or_default();
    let mut voters = hosts(args.value("members").expect("a server has members="));
    voters.retain(|it| !observers.contains(it));
    ServerConfig {
        member: args.value("myid").map_or(own, host),
        voters,
        observers,
        has_reconfig: switch("reconfig", false),
        has_failover: switch("failover", true),
        has_observer_masters: switch("observerMasters", false),
        has_short_history: switch("shortHistory", false),
        forces_snapshots: !switch("logDiff", true),
        force_sync: switch("forceSync", true),
        has_autopurge: switch("autopurge", true),
        has_usual_timing: switch("usualTiming", false),
        has_small_queues: switch("smallQueues", false),
        has_keeper: switch("keeper", false),
        has_read_only_mode: switch("readOnly", false),
        local_sessions: match args.value("localSessions") {
            Some("upgradable") => LocalSessions::Upgradable,
            _ if switch("localSessions", false) => LocalSessions::Enabled,
            _ => LocalSessions::Disabled,
        },
        epoch_txns_max: args.number("epochTxns").unwrap_or(u32::MAX),
    }
}
