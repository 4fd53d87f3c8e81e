//! How a prepared transaction becomes committed: through the local log alone, or through ZAB.
//!
//! The core proposes batches, and gets back [`ApplyStep`]s to run under the replica's write lock
//! and [`Effect`]s for the shell. That is the same for a standalone server and for a member.
//!
//! - `standalone`, `member/`: the two kinds of log.
//! - `effect`, `step`, `settings`: what they exchange with the shell and the core.
//! - `message`, `forwarded`: the packets of the quorum port.
//! - `role`, `leader_state`, `learner_state`, `relay`, `invitations`: the state that ends with an epoch.
//! - `digests`, `divergence`: finding and repairing trees that differ.
//! - `activation`: the wait for a new configuration's file.

mod effect;
mod forwarded;
mod message;
mod settings;

mod activation;
mod digests;
mod divergence;
mod invitations;
mod leader_state;
mod learner_state;
mod relay;
mod role;
mod step;

mod member;
mod standalone;

use alloc::boxed::Box;
use alloc::vec::Vec;

use base::{Now, Zxid};
use wire::SecretRecord;
use zab::LogPosition;

pub use self::digests::{DigestReport, DigestStatus};
pub use self::effect::{
    DiskEvent, DiskOp, Effect, LeaderStats, PeerInput, Reload, RestoreOutcome, ServerMode,
};
pub use self::forwarded::ForwardedRequest;
pub(crate) use self::leader_state::{LeaderState, SyncWaiter};
pub(crate) use self::learner_state::{LearnerState, LearnerSyncWaiter, Revalidation};
pub(crate) use self::member::{QuorumMember, SessionMessage, is_new_data};
pub use self::message::{
    Entry, PeerMessage, decode_notification, encode_notification, lists_secure_port,
};
pub(crate) use self::role::Role;
pub use self::settings::{DurableState, LocalSessions, QuorumSettings};
pub(crate) use self::standalone::Standalone;
pub(crate) use self::step::{ApplyStep, RestoreStep, TreeStep};
use crate::primary::AppendBatch;

/// The replicated log of one server.
pub(crate) enum Replication {
    Standalone(Standalone),
    Quorum(Box<QuorumMember>),
}

impl Replication {
    pub(crate) fn member(&self) -> Option<&QuorumMember> {
        if let Replication::Quorum(member) = self { Some(member) } else { None }
    }

    /// True if a write from here must suit a member that runs ZooKeeper 3.4 (C-221). A learner
    /// leaves the other learners to its leader, which has heard from each since its start.
    pub(crate) fn has_member_on_3_4(&self) -> bool {
        self.member().is_some_and(|member| {
            !member.on_3_4.is_empty()
                && member.peer.followed_leader().is_none_or(|it| member.on_3_4.contains(&it))
        })
    }

    pub(crate) fn member_mut(&mut self) -> Option<&mut QuorumMember> {
        if let Replication::Quorum(member) = self { Some(member) } else { None }
    }

    pub(crate) fn secret(&self) -> Option<&SecretRecord> {
        match self {
            Replication::Standalone(log) => log.secret.as_ref(),
            Replication::Quorum(member) => member.secret(),
        }
    }

    /// Replaces the primary's record. It is durable before any later transaction.
    pub(crate) fn store_secret(&mut self, record: SecretRecord) {
        match self {
            Replication::Standalone(log) => {
                log.secret = Some(record);
                log.effects.push_back(Effect::Disk(DiskOp::SaveSecret(Box::new(record))));
            }
            Replication::Quorum(member) => member.store_secret(record),
        }
    }

    pub(crate) fn propose(&mut self, role: &mut Role, now: Now, batch: AppendBatch) {
        match self {
            Replication::Standalone(log) => log.propose(batch),
            Replication::Quorum(member) => member.propose(role, now, batch),
        }
    }

    pub(crate) fn handle_persisted(&mut self, role: &mut Role, now: Now, position: LogPosition) {
        match self {
            Replication::Standalone(log) => log.handle_persisted(position.zxid),
            Replication::Quorum(member) => {
                member.handle_zab_input(role, now, zab::Input::Persisted(position));
            }
        }
    }

    pub(crate) fn handle_disk_event(&mut self, role: &mut Role, now: Now, event: DiskEvent) {
        match (self, event) {
            (Replication::Standalone(log), DiskEvent::CurrentEpochSaved(_)) => {
                log.handle_installed()
            }
            (Replication::Standalone(_), _) => {}
            (Replication::Quorum(member), event) => member.handle_disk_event(role, now, event),
        }
    }

    /// True if a step is ready to run under the write lock.
    pub(crate) fn has_steps(&self, role: &Role) -> bool {
        match self {
            Replication::Standalone(log) => log.committed.is_some() || log.restore_step.is_some(),
            Replication::Quorum(member) => member.has_steps(role),
        }
    }

    pub(crate) fn next_step(&mut self, role: &mut Role) -> Option<ApplyStep> {
        match self {
            Replication::Standalone(log) => log.next_step(),
            Replication::Quorum(member) => member.next_step(role),
        }
    }

    /// Takes the committed transactions after `applied` and up to `upto`. The caller applies them.
    pub(crate) fn take_entries(&mut self, applied: Zxid, upto: Zxid) -> Vec<Entry> {
        match self {
            Replication::Standalone(log) => log.take_entries(upto),
            Replication::Quorum(member) => member.take_entries(applied, upto),
        }
    }

    /// True if this server, which leads, has prepared the transaction itself.
    pub(crate) fn has_prepared(&self, zxid: Zxid) -> bool {
        self.member().is_none_or(|member| member.peer.leading_epoch() == Some(zxid.epoch()))
    }

    pub(crate) fn push_effect(&mut self, effect: Effect) {
        match self {
            Replication::Standalone(log) => log.effects.push_back(effect),
            Replication::Quorum(member) => member.push_effect(effect),
        }
    }

    pub(crate) fn next_effect(&mut self) -> Option<Effect> {
        match self {
            Replication::Standalone(log) => log.effects.pop_front(),
            Replication::Quorum(member) => member.next_effect(),
        }
    }
}
