//! The request processor of one server, as a sans-I/O state machine.
//!
//! On a standalone server or a leader, a write is prepared against the overlay (the tree plus all
//! pending changes), proposed, committed, applied and then answered. A learner forwards the write
//! to its leader and answers when it applies the resulting transaction.
//!
//! Each module adds methods to [`ServerCore`]:
//! - `requests`, `apply`, `drain`: a request's start, its commit, and the reads that waited for it.
//! - `handshake`, `sessions`, `local`: how sessions begin, move and expire.
//! - `passwords`: which session passwords hold, and how they are switched.
//! - `membership`: changes of role.
//! - `lead`, `learn`, `relay`: forwarding, on a leader, a learner and an observer master.
//! - `grants`, `leases`, `suspension`: fast failover on a leader, on a member and in an election.
//! - `admin`, `reconfig`, `transfer`, `restore`: an operator's requests.
//! - `keeper`: which of ClickHouse Keeper's extensions are offered.
//! - `status`: what the shell may look at.
//!
//! # Invariants
//! - Each connection gets its replies in the order of its requests.
//! - No reply or watch event reveals a transaction before it is committed.
//! - Only the primary (a standalone server or the leader) prepares transactions and expires global
//!   sessions.

mod requests;

mod apply;
mod drain;
mod handshake;
mod passwords;
mod sessions;

mod admin;
mod grants;
mod keeper;
mod lead;
mod learn;
mod leases;
mod local;
mod membership;
mod reconfig;
mod relay;
mod restore;
mod status;
mod suspension;
mod transfer;

use alloc::boxed::Box;

use base::{Now, ServerId, Zxid};
use tree::{ConnId, Tree};
use zab::{LogPosition, Packet};

use crate::client::{ClientInput, Connections, KeeperOffer, Sink};
use crate::failover::{Failover, LeaseTerms};
use crate::intake::Intake;
use crate::primary::Preparer;
use crate::replica::Replica;
use crate::replication::{
    DiskEvent, DurableState, Effect, LeaderState, PeerInput, PeerMessage, QuorumMember,
    QuorumSettings, Replication, Role, Standalone,
};
use crate::sessions::Sessions;
use crate::settings::Settings;

/// An input for the core.
pub enum Input {
    /// An event on a client connection.
    Client(ClientInput),
    /// The outbox of a connection with deferred reads has room again. Unlike a [`ClientInput`], it
    /// does not wait for the connection's earlier requests to start.
    OutboxDrained(ConnId),
    /// An input from another server, for a member.
    Peer(PeerInput),
    /// The log is durable up to this position.
    Persisted(LogPosition),
    /// A disk operation other than an append has completed.
    Disk(DiskEvent),
    /// Replaces all state with this tree, whose snapshot is staged under this key, at the zxid from
    /// [`ServerCore::restore_zxid`]. [`Effect::RestoreEnded`] follows.
    Restore(LogPosition, Box<Tree>),
    /// Time has passed. Runs the timers that are due.
    Tick,
}

/// What the shell lends to the core for one call.
pub struct Context<'a, R = &'a Replica> {
    /// The replica, under its read lock, or under its write lock for [`ServerCore::apply`].
    pub replica: R,
    /// The current time.
    pub now: Now,
    /// The clients' outboxes.
    pub sink: &'a mut dyn Sink,
}

/// The context while the replica's write lock is held.
type ApplyContext<'a, 'r> = Context<'a, &'r mut Replica>;

impl ApplyContext<'_, '_> {
    fn shared(&mut self) -> Context<'_> {
        Context { replica: self.replica, now: self.now, sink: self.sink }
    }
}

/// The request processor: it owns the sessions, the pending transactions and the order of requests.
///
/// The shell passes it a batch of inputs with [`handle`](Self::handle), calls
/// [`propose`](Self::propose), and executes what [`poll_effect`](Self::poll_effect) returns. While
/// the core [has committed](Self::has_committed) work, the shell calls [`apply`](Self::apply), and
/// then proposes and polls again.
pub struct ServerCore {
    settings: Settings,
    intake: Intake,
    connections: Connections,
    sessions: Sessions,
    role: Role,
    replication: Replication,
    restore: restore::Restore,
    failover: Failover,
    password_return: passwords::PasswordReturn,
    /// True while the watches of closed connections are freed, one slice per tick.
    is_reclaiming: bool,
    reported_keeper_offer: Option<KeeperOffer>,
}

impl ServerCore {
    /// Creates the core of a standalone server from its recovered tree. Every session in the tree
    /// starts with its full timeout.
    #[must_use]
    pub fn standalone(settings: Settings, tree: &Tree, now: Now) -> ServerCore {
        let replication = Replication::Standalone(Standalone::default());
        let failover = Failover::new(ServerId(0), now.wall_ms, LeaseTerms::default());
        let mut core = ServerCore::new(settings, tree, now, replication, failover);
        core.start_leading(tree, now, tree.last_zxid(), LeaderState::standalone());
        core
    }

    /// Creates the core of an ensemble member from its recovered tree. It starts in LOOKING and
    /// rejects clients.
    #[must_use]
    pub fn member(
        settings: Settings,
        tree: &mut Tree,
        now: Now,
        quorum: QuorumSettings,
        state: DurableState,
    ) -> ServerCore {
        let terms =
            LeaseTerms { tick_ms: quorum.timing.tick_ms, sync_limit_ms: quorum.timing.sync_ms };
        let failover = Failover::new(quorum.me, now.wall_ms, terms);

        let mut member = Box::new(QuorumMember::new(quorum, state, now));
        member.peer.set_lease_settings(terms.settings(&settings.sessions));
        member.own_capabilities = settings.capabilities();
        member.adopt_tree(tree, now);

        ServerCore::new(settings, tree, now, Replication::Quorum(member), failover)
    }

    fn new(
        settings: Settings,
        tree: &Tree,
        now: Now,
        replication: Replication,
        failover: Failover,
    ) -> ServerCore {
        let hash_seed = tree.options().hash_seed;
        ServerCore {
            intake: Intake::new(&settings, now.mono_ms),
            connections: Connections::new(hash_seed),
            sessions: Sessions::new(&settings, hash_seed, now),
            role: Role::Looking { since_ms: now.mono_ms },
            replication,
            restore: restore::Restore::Idle,
            password_return: passwords::PasswordReturn::default(),
            is_reclaiming: false,
            reported_keeper_offer: None,
            failover,
            settings,
        }
    }

    /// Handles an input. A read with no pending request before it is answered at once.
    pub fn handle(&mut self, cx: &mut Context<'_>, input: Input) {
        match input {
            Input::Client(input) => return self.handle_client_input(cx, input),
            // Most inputs from peers are these. They change no lease and make no room.
            Input::Peer(
                input @ PeerInput::Message(
                    _,
                    PeerMessage::Zab(Packet::Proposal(..)) | PeerMessage::Request(_),
                ),
            ) => return self.handle_peer_input(cx, input),
            Input::Peer(input) => self.handle_peer_input(cx, input),
            Input::OutboxDrained(conn) => self.handle_outbox_drained(cx, conn),
            Input::Persisted(position) => {
                self.replication.handle_persisted(&mut self.role, cx.now, position);
            }
            Input::Disk(event) => self.replication.handle_disk_event(&mut self.role, cx.now, event),
            Input::Restore(staged, tree) => self.start_restore(cx.now, staged, tree),
            Input::Tick => self.tick(cx),
        }

        self.maintain_lease(cx);
        self.start_waiting(cx);
    }

    /// Proposes the transactions prepared since the last call as one batch, and starts one ping
    /// round for all new `sync` requests and lease replies.
    pub fn propose(&mut self, now: Now) {
        let Role::Leading(preparer, leader) = &mut self.role else { return };
        if let Some(batch) = preparer.batch.take(0) {
            leader.proposed_bytes += batch.bytes.len();
            self.replication.propose(&mut self.role, now, batch);
        }

        if let Some(member) = self.replication.member_mut() {
            // A completed move queues a reply, which the ping round below must cover.
            if let Some(leader) = self.role.leader_mut() {
                leader.complete_moves(member.peer.history().applied());
            }
            member.confirm_leadership(&mut self.role, now);
        }
    }

    /// True if [`ServerCore::apply`] has work to do.
    #[must_use]
    pub fn has_committed(&self) -> bool {
        self.replication.has_steps(&self.role)
    }

    /// Returns the next effect. The shell must execute effects in order.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.replication.next_effect()
    }

    /// When an [`Input::Tick`] is next due, on the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let member = self.replication.member();
        let deadlines = [
            member.and_then(|member| member.poll_timeout()),
            member.and_then(|member| member.read_only_at_ms(&self.role)),
            self.role.preparer().map(Preparer::deadline_ms),
            self.failover.poll_timeout(),
            self.sessions.poll_timeout(),
            self.password_scan_at_ms(),
            self.is_reclaiming.then_some(0),
            self.intake.poll_timeout(&self.connections),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Becomes the primary. Every session in the tree gets its full timeout.
    fn start_leading(&mut self, tree: &Tree, now: Now, last_zxid: Zxid, leader: LeaderState) {
        let preparer = Box::new(Preparer::new(&self.settings, tree, last_zxid, now));
        self.role.enter(Role::Leading(preparer, Box::new(leader)));
        self.sessions.load(tree, now.mono_ms);
    }
}
