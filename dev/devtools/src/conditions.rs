//! The conditions under which the suites run real clients: the settings that users combine.
//!
//! `cargo xtask ci` chooses them, and passes them to the tests in [`CONDITIONS`].

use std::fmt;
use std::str::FromStr;

use anyhow::{Context, Error, Result, bail};

/// Environment variable that holds the conditions, such as `threads=4,observer,tls,audit`.
pub const CONDITIONS: &str = "ROOKEEPER_CONDITIONS";

/// The numbers of I/O threads that servers have with 2, 4, 8, and 16 or more cores.
const THREADS: [u8; 4] = [1, 2, 4, 8];

/// Every pair of values occurs in one of these. Twelve is the minimum, because of threads and
/// roles. The first four have each number of threads.
const PAIRWISE: [&str; 12] = [
    "threads=1,standalone",
    "threads=2,follower,tls,sasl,keeper,client-limit,memory-limit,audit",
    "threads=4,observer,tls,sasl,keeper",
    "threads=8,standalone,tls,client-limit,memory-limit",
    "threads=1,follower,sasl,client-limit,audit",
    "threads=2,observer,memory-limit,audit",
    "threads=4,standalone,sasl,keeper,memory-limit,audit",
    "threads=8,follower,keeper",
    "threads=1,observer,tls,keeper,client-limit,memory-limit",
    "threads=2,standalone,sasl",
    "threads=4,follower,client-limit",
    "threads=8,observer,tls,sasl,audit",
];

/// The rows of a sample. They have each role, and three different numbers of threads.
const SAMPLE_ROWS: usize = 3;

/// The role of the server that the clients connect to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// The only server.
    Standalone,
    /// A voter that does not lead.
    Follower,
    /// A member without a vote.
    Observer,
}

impl Role {
    const ALL: [Role; 3] = [Role::Standalone, Role::Follower, Role::Observer];

    /// The mode that `srvr` reports.
    pub fn name(self) -> &'static str {
        match self {
            Role::Standalone => "standalone",
            Role::Follower => "follower",
            Role::Observer => "observer",
        }
    }
}

/// A condition that is on or off.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Switch {
    /// Clients connect with mutual TLS.
    Tls,
    /// Clients must log in with DIGEST-MD5.
    Sasl,
    /// ClickHouse Keeper's extensions are served.
    Keeper,
    /// A client limit applies to every client, and is too generous to delay any.
    ClientLimit,
    /// The server has a memory limit.
    MemoryLimit,
    /// The audit log is written.
    Audit,
}

impl Switch {
    /// Every switch, in the order of the text form.
    pub const ALL: [Switch; 6] = [
        Switch::Tls,
        Switch::Sasl,
        Switch::Keeper,
        Switch::ClientLimit,
        Switch::MemoryLimit,
        Switch::Audit,
    ];

    fn name(self) -> &'static str {
        match self {
            Switch::Tls => "tls",
            Switch::Sasl => "sasl",
            Switch::Keeper => "keeper",
            Switch::ClientLimit => "client-limit",
            Switch::MemoryLimit => "memory-limit",
            Switch::Audit => "audit",
        }
    }
}

/// One value for each condition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conditions {
    /// The number of I/O threads. With `None`, the server derives it from the cores.
    pub threads: Option<u8>,
    /// The role of the clients' server.
    pub role: Role,
    /// Indexed by [`Switch`].
    switches: [bool; Switch::ALL.len()],
}

impl Conditions {
    /// One server with its defaults, as under `cargo test`.
    pub const PLAIN: Conditions =
        Conditions { threads: None, role: Role::Standalone, switches: [false; Switch::ALL.len()] };

    /// The conditions in [`CONDITIONS`], or `None` if it is not set.
    ///
    /// # Errors
    /// Returns an error if the variable has an unknown word.
    pub fn from_environment() -> Result<Option<Conditions>> {
        let Some(text) = std::env::var_os(CONDITIONS) else { return Ok(None) };
        let text = text.to_string_lossy();
        text.parse().map(Some).with_context(|| format!("{CONDITIONS}={text}"))
    }

    /// The conditions of the running test.
    ///
    /// # Panics
    /// Panics if [`CONDITIONS`] has an unknown word.
    pub fn current() -> Conditions {
        let given = Conditions::from_environment().expect("the conditions are valid");
        given.unwrap_or(Conditions::PLAIN)
    }

    /// Picks one of all combinations. Any 768 consecutive seeds give each of them.
    pub fn from_seed(seed: u64) -> Conditions {
        let mut rest = seed;
        let mut pick = |count: usize| {
            let digit = rest % count as u64;
            rest /= count as u64;
            usize::try_from(digit).unwrap_or_default()
        };

        Conditions {
            threads: Some(THREADS[pick(THREADS.len())]),
            role: Role::ALL[pick(Role::ALL.len())],
            switches: Switch::ALL.map(|_| pick(2) == 1),
        }
    }

    /// A few combinations that together have every pair of values.
    ///
    /// A client that lacks TLS or SASL runs them [without](Conditions::without) it, and so still
    /// meets every pair of the values that it supports.
    pub fn pairwise() -> [Conditions; PAIRWISE.len()] {
        PAIRWISE.map(|text| text.parse().expect("the table is valid"))
    }

    /// Three consecutive rows of [`Conditions::pairwise`]. Any four consecutive seeds give all rows.
    pub fn pairwise_sample(seed: u64) -> Vec<Conditions> {
        let all = Conditions::pairwise();
        let samples = all.chunks(SAMPLE_ROWS);
        let chosen = usize::try_from(seed % samples.len() as u64).unwrap_or_default();
        samples.skip(chosen).take(1).flatten().copied().collect()
    }

    /// True if `switch` is on.
    pub fn has(self, switch: Switch) -> bool {
        self.switches[switch as usize]
    }

    /// These conditions, with `switches` off.
    #[must_use]
    pub fn without(mut self, switches: &[Switch]) -> Conditions {
        for &switch in switches {
            self.switches[switch as usize] = false;
        }
        self
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(threads) = self.threads {
            write!(f, "threads={threads},")?;
        }
        f.write_str(self.role.name())?;

        let mut enabled = Switch::ALL.into_iter().filter(|switch| self.has(*switch));
        enabled.try_for_each(|switch| write!(f, ",{}", switch.name()))
    }
}

impl FromStr for Conditions {
    type Err = Error;

    /// Parses comma-separated words. A condition that is not named stays as in
    /// [`Conditions::PLAIN`].
    fn from_str(text: &str) -> Result<Conditions> {
        let mut conditions = Conditions::PLAIN;
        for word in text.split(',').map(str::trim).filter(|word| !word.is_empty()) {
            if let Some(threads) = THREADS.into_iter().find(|it| word == format!("threads={it}")) {
                conditions.threads = Some(threads);
            } else if let Some(role) = Role::ALL.into_iter().find(|it| word == it.name()) {
                conditions.role = role;
            } else if let Some(switch) = Switch::ALL.into_iter().find(|it| word == it.name()) {
                conditions.switches[switch as usize] = true;
            } else {
                let roles = Role::ALL.map(Role::name).join(", ");
                let switches = Switch::ALL.map(Switch::name).join(", ");
                bail!("`{word}` is no condition; use threads=1, 2, 4 or 8, {roles}, {switches}");
            }
        }
        Ok(conditions)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The number of combinations.
    const ALL: u64 = 4 * 3 * 64;

    fn pairs(rows: impl IntoIterator<Item = Conditions>) -> BTreeSet<(String, String)> {
        let mut pairs = BTreeSet::new();
        for row in rows {
            let mut values = vec![format!("{:?}", row.threads), format!("{:?}", row.role)];
            values.extend(Switch::ALL.map(|switch| format!("{switch:?}={}", row.has(switch))));
            for first in &values {
                pairs.extend(values.iter().map(|second| (first.clone(), second.clone())));
            }
        }
        pairs
    }

    #[test]
    fn the_table_has_every_pair() {
        let all = pairs((0..ALL).map(Conditions::from_seed));
        let covered = pairs(Conditions::pairwise());
        assert_eq!(Vec::from_iter(all.difference(&covered)), [] as [&(String, String); 0]);
    }

    #[test]
    fn four_seeds_sample_the_whole_table_and_each_has_every_role() {
        let samples: Vec<_> = (4..8).map(Conditions::pairwise_sample).collect();

        assert_eq!(samples.concat(), Conditions::pairwise());
        for sample in samples {
            assert_eq!(Vec::from_iter(sample.iter().map(|it| it.role)), Role::ALL);
        }
    }

    #[test]
    fn seeds_reach_every_combination_and_its_text_repeats_it() {
        let mut texts = BTreeSet::new();
        for conditions in (u64::MAX - ALL..u64::MAX).map(Conditions::from_seed) {
            assert_eq!(conditions.to_string().parse::<Conditions>().unwrap(), conditions);
            texts.insert(conditions.to_string());
        }
        assert_eq!(texts.len() as u64, ALL);
    }

    #[test]
    fn an_unknown_word_is_named() {
        for word in ["tsl", "threads=3"] {
            let error = format!("sasl,{word}").parse::<Conditions>().unwrap_err();
            assert!(error.to_string().starts_with(&format!("`{word}` is no condition")), "{error}");
        }
    }
}
