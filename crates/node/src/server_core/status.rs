//! What the core shows to the shell: for backpressure, logs and monitoring.

use base::{Capabilities, ServerId, SessionId, Zxid};
use tree::{ConnId, SessionTracker, Tree};
use zab::{LearnerStatus, Membership};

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
            Role::Learning(_) if member.peer.is_observer() => ServerMode::Observing,
            Role::Learning(_) => ServerMode::Following,
        }
    }

    /// True while this member leads, or waits for its learners as the elected leader.
    #[must_use]
    pub fn is_elected(&self) -> bool {
        self.replication.member().is_some_and(|member| member.peer.is_elected())
    }

    /// The unanswered requests, and the bytes of those and of the unapplied transactions.
    #[must_use]
    pub fn load(&self) -> Load {
        let bytes = match &self.role {
            Role::Leading(preparer, leader) => preparer.batch.bytes() + leader.proposed_bytes,
            Role::Looking { .. } | Role::ReadOnly | Role::Learning(_) => 0,
        };
        self.connections.queued() + self.intake.load() + Load { requests: 0, bytes }
    }

    /// The number of waiting requests that [`ServerCore::load`] leaves out.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.intake.count_beyond_load()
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
        self.sessions.global()
    }

    /// The local sessions, which no other server knows.
    #[must_use]
    pub fn local_sessions(&self) -> &SessionTracker {
        self.sessions.local()
    }

    /// The configuration of this core.
    #[must_use]
    pub fn settings(&self) -> &crate::Settings {
        &self.settings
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

    /// The last zxid that a member has fsynced; `None` on a standalone server.
    #[must_use]
    pub fn durable_zxid(&self) -> Option<Zxid> {
        self.replication.member().map(|member| member.peer.history().persisted())
    }

    /// The bytes of applied transactions that a member keeps in memory for learners.
    #[must_use]
    pub fn history_bytes(&self) -> usize {
        self.replication.member().map_or(0, |member| member.peer.history().retained_bytes())
    }

    /// Leader statistics; `None` unless this server leads an ensemble.
    #[must_use]
    pub fn leader_stats(&self) -> Option<LeaderStats> {
        let Role::Leading(_, leader) = &self.role else { return None };
        let peer = &self.replication.member()?.peer;

        let synced = || peer.learners().filter(|learner| learner.is_synced);
        let followers = || synced().filter(|learner| !learner.is_observer);
        let is_voter = |learner: &LearnerStatus| peer.config().is_voter(learner.server);

        Some(LeaderStats {
            learners: peer.learners().count(),
            synced_followers: followers().filter(is_voter).count(),
            synced_non_voting_followers: followers().filter(|it| !is_voter(it)).count(),
            synced_observers: synced().filter(|learner| learner.is_observer).count(),
            pending_syncs: leader.pending_syncs(),
            since_ms: leader.since_ms,
            proposal_bytes: leader.proposal_bytes,
        })
    }

    /// The synchronized followers; none unless this server is a leader.
    pub fn synced_followers(&self) -> impl Iterator<Item = ServerId> + '_ {
        let learners = self.replication.member().into_iter().flat_map(|it| it.peer.learners());
        learners.filter(|it| it.is_synced && !it.is_observer).map(|it| it.server)
    }

    /// The synchronized observers; none unless this server is a leader or an observer master.
    pub fn synced_observers(&self) -> impl Iterator<Item = ServerId> + '_ {
        let learners = self.replication.member().into_iter().flat_map(|it| it.peer.learners());
        learners.filter(|it| it.is_synced && it.is_observer).map(|it| it.server)
    }

    /// The committed and the pending configuration; `None` on a standalone server.
    #[must_use]
    pub fn membership(&self) -> Option<&Membership> {
        self.replication.member().map(|member| member.peer.membership())
    }

    /// What a member tells other servers about its ensemble's id.
    #[must_use]
    pub fn identity_report(&self) -> Option<zab::IdentityReport> {
        self.replication.member()?.peer.identity_report()
    }

    /// The number of synchronized observers; `None` unless this server is an observer master.
    #[must_use]
    pub fn served_observers(&self) -> Option<usize> {
        let peer = &self.replication.member()?.peer;
        peer.is_observer_master().then(|| peer.learners().filter(|it| it.is_synced).count())
    }

    /// The leader that this server follows or observes, or its observer master.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        self.replication.member()?.peer.followed_leader()
    }

    /// What the leader can prepare for this server's clients; nothing while there is no leader.
    #[must_use]
    pub fn leader_capabilities(&self) -> Capabilities {
        match (&self.role, self.replication.member()) {
            (Role::Leading(..), _) => self.settings.capabilities(),
            (Role::Learning(_), Some(member)) => member.leader_capabilities,
            (Role::Learning(_) | Role::Looking { .. } | Role::ReadOnly, _) => Capabilities::NONE,
        }
    }

    /// The current timeout for a silent leader; `None` unless this server serves with fast
    /// failover.
    #[must_use]
    pub fn failover_timeout_ms(&self) -> Option<i64> {
        self.replication.member()?.peer.failover_timeout_ms()
    }

    /// A learner of this server whose other timeouts keep it out of fast failover.
    #[must_use]
    pub fn find_learner_with_other_timeouts(&self) -> Option<ServerId> {
        let member = self.replication.member().filter(|member| member.supports_failover)?;
        member.peer.learners().find(|it| it.other_lease_settings.is_some()).map(|it| it.server)
    }

    /// True if too many voters had lost their data at the last election to rule out lost writes.
    #[must_use]
    pub fn may_lack_writes(&self) -> bool {
        self.replication.member().is_some_and(|member| member.peer.may_lack_writes())
    }

    /// What this member tells a server that is looking for a leader.
    #[must_use]
    pub fn notification(&self) -> Option<zab::Notification> {
        self.replication.member()?.peer.notification()
    }

    /// What keeps this member from serving, other than voters that are down.
    #[must_use]
    pub fn obstacle(&self) -> Option<zab::Obstacle> {
        self.replication.member()?.peer.obstacle()
    }

    /// True while this server holds its clients through an election.
    #[must_use]
    pub fn is_holding_clients(&self) -> bool {
        self.failover.suspension().is_some()
    }

    /// True while this server lags by so much that it serves beyond its lease.
    #[must_use]
    pub fn serves_beyond_lease(&self) -> bool {
        self.failover.has_fallen_back()
    }

    /// The number of voters in the ensemble; `None` on a standalone server.
    #[must_use]
    pub fn voters(&self) -> Option<usize> {
        self.replication.member().map(|member| member.peer.config().quorum.voters().count())
    }
}
