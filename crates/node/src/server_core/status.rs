//! What the core shows to the shell: for backpressure, logs and monitoring.

use base::{ServerId, SessionId, Zxid};
use tree::{ConnId, SessionTracker, Tree};

use super::ServerCore;
use crate::client::Load;
use crate::replication::{LeaderStats, Role, ServerMode};

impl ServerCore {
    /// The server's current mode.
    #[must_use]
    pub fn mode(&self) -> ServerMode {
        let Some(member) = self.replication.member() else { return ServerMode::Standalone };
        match self.role {
            Role::Looking { .. } => ServerMode::Looking,
            Role::ReadOnly => ServerMode::ReadOnly,
            Role::Leading(..) => ServerMode::Leading,
            Role::Learning(_) if member.peer.is_voter() => ServerMode::Following,
            Role::Learning(_) => ServerMode::Observing,
        }
    }

    /// The unanswered requests, and the bytes of those and of the unapplied transactions.
    #[must_use]
    pub fn load(&self) -> Load {
        let bytes = match &self.role {
            Role::Leading(preparer, leader) => preparer.batch.bytes() + leader.proposed_bytes,
            Role::Looking { .. } | Role::ReadOnly | Role::Learning(_) => 0,
        };
        self.connections.queued() + self.admission.held_load() + Load { requests: 0, bytes }
    }

    /// The number of transactions that wait for [`ServerCore::propose`].
    #[must_use]
    pub fn prepared(&self) -> usize {
        self.role.preparer().map_or(0, |preparer| preparer.batch.len())
    }

    /// The number of znode changes that are prepared and not yet applied.
    #[must_use]
    pub fn pending_changes(&self) -> usize {
        self.role.preparer().map_or(0, |preparer| preparer.overlay.pending_changes())
    }

    /// The global sessions that this server tracks.
    #[must_use]
    pub fn sessions(&self) -> &SessionTracker {
        &self.sessions
    }

    /// The local sessions, which no other server knows.
    #[must_use]
    pub fn local_sessions(&self) -> &SessionTracker {
        &self.locals
    }

    /// The connection that serves a session.
    #[must_use]
    pub fn connection_of(&self, session: SessionId) -> Option<ConnId> {
        self.connections.serving(session)
    }

    /// The highest zxid that clients can have seen here: the last applied zxid, or the start of the
    /// epoch.
    #[must_use]
    pub fn visible_zxid(&self, tree: &Tree) -> Zxid {
        let epoch_start = self.replication.member().map_or(Zxid::ZERO, |member| member.epoch_start);
        tree.last_zxid().max(epoch_start)
    }

    /// The last zxid in a member's log, durable or not; zero for a standalone server.
    #[must_use]
    pub fn last_logged_zxid(&self) -> Zxid {
        self.replication.member().map_or(Zxid::ZERO, |member| member.peer.history().last())
    }

    /// Leader statistics; `None` unless this server leads an ensemble.
    #[must_use]
    pub fn leader_stats(&self) -> Option<LeaderStats> {
        let Role::Leading(_, leader) = &self.role else { return None };
        let peer = &self.replication.member()?.peer;
        let is_synced_voter = |(id, is_synced): &_| *is_synced && peer.config().is_voter(*id);
        Some(LeaderStats {
            learners: peer.learners().count(),
            synced_followers: peer.learners().filter(is_synced_voter).count(),
            pending_syncs: leader.pending_syncs(),
            since_ms: leader.since_ms,
            proposal_bytes: leader.proposal_bytes,
        })
    }

    /// The non-voting learners that are synchronized with this leader.
    pub fn synced_non_voters(&self) -> impl Iterator<Item = ServerId> {
        self.replication.member().into_iter().flat_map(|member| {
            let synced = member.peer.learners().filter(|(_, is_synced)| *is_synced);
            synced.map(|(id, _)| id).filter(|id| !member.peer.config().is_voter(*id))
        })
    }

    /// The leader that this server follows or observes.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        self.replication.member()?.peer.followed_leader()
    }

    /// The number of voters in the ensemble; `None` on a standalone server.
    #[must_use]
    pub fn voters(&self) -> Option<usize> {
        self.replication.member().map(|member| member.peer.config().quorum.voters().count())
    }
}
