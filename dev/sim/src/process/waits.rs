//! The conditions under which a simulated server lets requests wait.

use std::cell::RefCell;
use std::num::NonZeroU64;

use node::{Backpressure, LimitRule, LimitScope, LimitTable};

/// The memory of the requests that client limits delay.
const DELAYED_BYTES_MAX: usize = 1 << 20;

/// A reason for requests to wait. All but the last concern one server, and outlast its restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A rule of the limits file is in force.
    Limit(Limit),
    /// Memory is low.
    LowMemory,
    /// No memory is left for partial requests.
    InputMemory,
    /// The I/O thread is contended, so connections get short turns.
    ShortTurns {
        /// How long a connection waits for a full turn, in milliseconds.
        queued_ms: i64,
    },
    /// A client keeps sending, and reads nothing from any server.
    DeafClient {
        /// The client's index.
        client: usize,
    },
}

/// A client limit that selects all clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// `requestsPerSecond`, for each session.
    Requests(u64),
    /// `bytesPerSecond`, for all sessions together.
    Bytes(u64),
    /// `sessions`.
    Sessions(usize),
    /// `watches`.
    Watches(usize),
    /// `ephemerals`.
    Ephemerals(usize),
    /// `deny`, for one subtree.
    DenyPath,
    /// `deny`, for all requests.
    Deny,
}

impl Limit {
    fn rule(self) -> LimitRule {
        let mut rule = LimitRule { name: format!("{self:?}"), ..LimitRule::default() };
        match self {
            Limit::Requests(rate) => {
                rule.requests_per_second = NonZeroU64::new(rate);
                rule.scope = LimitScope::Session;
            }
            Limit::Bytes(rate) => rule.bytes_per_second = NonZeroU64::new(rate),
            Limit::Sessions(count) => rule.sessions = Some(count),
            Limit::Watches(count) => rule.watches = Some(count),
            Limit::Ephemerals(count) => rule.ephemerals = Some(count),
            Limit::DenyPath => {
                rule.denies = true;
                rule.paths = vec!["/a".into()];
            }
            Limit::Deny => rule.denies = true,
        }
        rule
    }
}

pub(super) struct Conditions {
    pub(super) table: RefCell<LimitTable>,
    /// It stays 0 until there is a first rule, as in the server.
    pub(super) limits_version: u32,
    limits: Vec<Limit>,
    /// While the I/O thread is contended, how long a connection waits for a full turn.
    pub(super) turn_queued_ms: Option<i64>,
    pub(super) lacks_input_memory: bool,
}

impl Conditions {
    pub(super) fn new() -> Conditions {
        Conditions {
            table: RefCell::new(LimitTable::new(DELAYED_BYTES_MAX)),
            limits_version: 0,
            limits: Vec::new(),
            turn_queued_ms: None,
            lacks_input_memory: false,
        }
    }

    /// Puts exactly these waits in force.
    pub(super) fn set(&mut self, waits: impl Iterator<Item = Wait>, backpressure: &Backpressure) {
        let mut limits = Vec::new();
        let mut is_memory_short = false;
        self.turn_queued_ms = None;
        self.lacks_input_memory = false;
        for wait in waits {
            match wait {
                Wait::Limit(limit) if !limits.contains(&limit) => limits.push(limit),
                Wait::LowMemory => is_memory_short = true,
                Wait::InputMemory => self.lacks_input_memory = true,
                Wait::ShortTurns { queued_ms } => self.turn_queued_ms = Some(queued_ms),
                Wait::Limit(_) | Wait::DeafClient { .. } => {}
            }
        }

        backpressure.set_memory_short(is_memory_short);
        if limits != self.limits {
            self.table.get_mut().replace(limits.iter().map(|limit| limit.rule()).collect());
            self.limits_version += 1;
            self.limits = limits;
        }
    }
}
