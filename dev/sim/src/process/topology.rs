//! The configuration files of an ensemble member.

use std::sync::Arc;

use base::ServerId;
use node::zab::{ElectionTimeouts, Membership, QuorumConfig, ReconfigRules, Timing};
use node::{LocalSessions, QuorumSettings};

use super::settings::Ticks;
use crate::model::members::{Member, MemberList};

/// `rookeeper.failoverTimeout`.
pub(crate) const FAILOVER_MS: i64 = 600;

/// The time without a leader after which read-only mode begins, as in the server.
const READ_ONLY_AFTER_MS: i64 = 2000;

/// The longest routine tail, as in the server, and the bound that lets runs give up longer ones.
const IN_FLIGHT_MAX: u32 = 10_000;
const SHORT_IN_FLIGHT_MAX: u32 = 20;

/// How the membership of an ensemble changes during a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipMode {
    /// It never changes. The servers' lists have no addresses, and each can reach all others.
    Fixed,
    /// An operator rewrites the servers' lists (`reconfigEnabled=false`).
    Rewritten,
    /// An operator sends `reconfig` requests.
    Reconfigured {
        /// The fewest voters that a new configuration may have.
        voters_min: usize,
    },
}

impl MembershipMode {
    pub(crate) fn is_reconfigured(self) -> bool {
        matches!(self, MembershipMode::Reconfigured { .. })
    }
}

/// A server's committed and pending configuration, as the checkers and the operator read them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lists {
    pub(crate) committed: MemberList,
    pub(crate) pending: Option<MemberList>,
}

impl Lists {
    /// Panics if a list has lines that no operator of the simulator has written.
    pub(crate) fn of(membership: &Membership) -> Lists {
        let read = |config: &QuorumConfig| {
            let text = config.to_text();
            MemberList::parse(text.as_bytes()).unwrap_or_else(|| panic!("unknown members: {text}"))
        };
        let pending = membership.pending.as_deref().map(read);
        Lists { committed: read(&membership.committed), pending }
    }

    /// The server's committed line, or else its pending one.
    pub(crate) fn line(&self, server: usize) -> Option<Member> {
        self.both().find_map(|list| list.members.get(&server)).copied()
    }

    /// The committed list, and then the pending one.
    pub(crate) fn both(&self) -> impl Iterator<Item = &MemberList> {
        std::iter::once(&self.committed).chain(&self.pending)
    }
}

impl std::fmt::Display for Lists {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.committed)?;
        self.pending.iter().try_for_each(|pending| write!(f, ", pending {pending}"))
    }
}

/// What a member reads at startup.
#[derive(Clone, Debug)]
pub(crate) struct Topology {
    pub(crate) me: ServerId,
    pub(crate) lists: Lists,
    pub(crate) mode: MembershipMode,
    pub(crate) epoch_txns_max: u32,
    pub(crate) has_failover: bool,
    /// Set if followers serve the observers.
    pub(crate) observer_master_seed: Option<u64>,
    pub(crate) local_sessions: LocalSessions,
    pub(crate) has_read_only_mode: bool,
    /// True if fewer transactions count as a routine tail than can really be in flight.
    pub(crate) has_short_tails: bool,
}

impl Topology {
    fn config(&self, list: &MemberList) -> QuorumConfig {
        let text = format!("{}\nversion={:x}", list.lines().join("\n"), list.version.0);
        let mut config = QuorumConfig::parse(&text).expect("an operator's list is valid");
        if self.mode == MembershipMode::Fixed {
            config.addresses.clear();
        }
        config
    }

    pub(crate) fn membership(&self) -> Membership {
        let config = |list| Arc::new(self.config(list));
        let Lists { committed, pending } = &self.lists;
        Membership { committed: config(committed), pending: pending.as_ref().map(config) }
    }

    pub(super) fn quorum_settings(&self, ticks: Ticks) -> QuorumSettings {
        let in_flight_max = if self.has_short_tails { SHORT_IN_FLIGHT_MAX } else { IN_FLIGHT_MAX };
        QuorumSettings {
            me: self.me,
            ensemble: self.config(&self.lists.committed),
            pending: self.lists.pending.as_ref().map(|list| self.config(list)),
            reconfig: match self.mode {
                MembershipMode::Fixed | MembershipMode::Rewritten => None,
                MembershipMode::Reconfigured { voters_min } => {
                    Some(ReconfigRules { voters_min, allows_multi_address: false })
                }
            },
            has_oracle: false,
            observer_master_seed: self.observer_master_seed,
            timing: Timing {
                tick_ms: ticks.tick_ms,
                init_ms: ticks.init_ms,
                sync_ms: ticks.sync_ms,
                failover_ms: self.has_failover.then_some(FAILOVER_MS),
                backoff_ms_max: 1000,
                election: ElectionTimeouts::default(),
                epoch_txns_max: self.epoch_txns_max,
                in_flight_max,
            },
            leader_serves: true,
            local_sessions: self.local_sessions,
            read_only_after_ms: self.has_read_only_mode.then_some(READ_ONLY_AFTER_MS),
        }
    }
}
