//! What an ensemble member starts with.

use base::ServerId;
use zab::{EnsembleId, Epochs, History, QuorumConfig, ReconfigRules, StoredIdentity, Timing};

use super::message::Entry;

/// The configuration of an ensemble member.
#[derive(Clone, Debug)]
pub struct QuorumSettings {
    /// This server's id (`myid`).
    pub me: ServerId,
    /// The committed configuration. The core's [`Peer`](zab::Peer) takes ownership of it.
    pub ensemble: QuorumConfig,
    /// A configuration that was proposed and is not known to be committed.
    pub pending: Option<QuorumConfig>,
    /// `None` if the membership never changes (`reconfigEnabled=false`).
    pub reconfig: Option<ReconfigRules>,
    /// True if an oracle may authorize one of two voters to go on alone (`oraclePath`).
    pub has_oracle: bool,
    /// Set if followers serve observers (`observerMasterPort`): the seed of the order in which this
    /// server tries them as an observer.
    pub observer_master_seed: Option<u64>,
    /// The protocol's timeouts.
    pub timing: Timing,
    /// Whether this server accepts clients while it leads (`leaderServes`).
    pub leader_serves: bool,
    /// Whether new sessions are local.
    pub local_sessions: LocalSessions,
    /// Time without a leader after which the server enters read-only mode, in milliseconds. `None`
    /// disables read-only mode (`readonlymode.enabled`).
    pub read_only_after_ms: Option<i64>,
}

/// What an ensemble member has recovered from its files, apart from the tree.
#[derive(Clone, Debug)]
pub struct DurableState {
    /// The contents of the epoch files.
    pub epochs: Epochs,
    /// What the files show, if they are damaged.
    pub evidence: Option<zab::Evidence>,
    /// True if a standalone server has written since the member last joined an epoch.
    pub has_standalone_writes: bool,
    /// As in [`zab::InitialState::is_exempt`].
    pub is_exempt: bool,
    /// True if an earlier run has recorded a [quarantine](super::DiskOp::Quarantine).
    pub is_quarantined: bool,
    /// The identity of the ensemble that the data belongs to, if it has one.
    pub identity: Option<StoredIdentity>,
    /// A random id, which this server proposes if it leads an ensemble that has none.
    pub spare_id: EnsembleId,
    /// The tail of the log from which the tree was recovered.
    pub history: History<Entry>,
}

/// Whether a new session is local: known only to the server that the client connected to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LocalSessions {
    /// All sessions are global.
    #[default]
    Disabled,
    /// Sessions stay local, and cannot create ephemeral nodes (`localSessionsEnabled`).
    Enabled,
    /// A session becomes global when it creates an ephemeral node
    /// (`localSessionsUpgradingEnabled`).
    Upgradable,
}
