//! How the members come to share one secret, and keep out the servers that sessions with secret
//! passwords cannot move to (C-252).
//!
//! The leader's record counts. It has no version, because it is ordered with the log: a learner
//! stores it before anything that the leader sends afterward. So whoever has a transaction also has
//! the record from before it, and so does the next leader.
//!
//! # Invariants
//! - The secret goes only to a learner that is sent the history, or to a leader that has asked.
//! - A leader creates a secret only if no learner of its quorum has offered one.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use base::{Now, ServerId, Zxid};
use wire::{Passwords, Secret, SecretRecord};
use zab::{Input, LearnerStatus, PeerFault, SecretUse};

use super::QuorumMember;
use crate::replication::{DiskOp, Effect, PeerMessage, Role};

/// True for new or restored data that ends at `last`. Only that begins with secret passwords, because
/// any other may have to return to Java with its sessions.
pub(crate) fn is_new_data(last: Zxid) -> bool {
    last.counter() == 0
}

#[derive(Default)]
pub(super) struct SharedSecret {
    record: Option<SecretRecord>,
    /// The source of new keys, which never leaves this server. Without it, it knows no secrets.
    spare: Option<Secret>,
    /// True once the current leader or observer master has sent its record.
    pub(super) is_from_leader: bool,
}

impl QuorumMember {
    pub(crate) fn load_secret(&mut self, stored: Option<SecretRecord>, spare: Secret) {
        self.secret = SharedSecret { record: stored, spare: Some(spare), is_from_leader: false };
        self.update_secret_use();
    }

    pub(crate) fn secret(&self) -> Option<&SecretRecord> {
        self.secret.record.as_ref()
    }

    /// True if the leader understands a [`PasswordRequest`](wire::PasswordRequest).
    pub(crate) fn has_secret_from_leader(&self) -> bool {
        self.secret.is_from_leader
    }

    /// The running members, and the learners, that cannot hold a secret.
    pub(crate) fn servers_without_secret(&self) -> BTreeSet<ServerId> {
        let learners = self.peer.learners().filter(|it| !it.knows_secret).map(|it| it.server);
        self.peer.members_without_secret().chain(learners).collect()
    }

    /// True while a client may hold a password that a server without the secret would refuse.
    pub(super) fn requires_secret(&self) -> bool {
        self.secret().is_some_and(|record| record.passwords != Passwords::Java)
    }

    fn update_secret_use(&mut self) {
        let is_required = self.requires_secret();
        self.peer.set_secret_use(if is_required {
            SecretUse::Required
        } else {
            SecretUse::Optional
        });
    }

    /// Stores a record that has changed, and passes it on to the learners.
    pub(crate) fn store_secret(&mut self, record: SecretRecord) {
        if self.secret.record.replace(record) == Some(record) {
            return;
        }
        self.update_secret_use();
        self.push_disk_op(DiskOp::SaveSecret(Box::new(record)));

        for learner in self.select_learners(|it| it.knows_secret && it.has_history) {
            self.push_effect(Effect::Send(learner, PeerMessage::Secret(Box::new(record))));
        }
    }

    fn select_learners(&self, is_selected: impl Fn(&LearnerStatus) -> bool) -> Vec<ServerId> {
        self.peer.learners().filter(is_selected).map(|learner| learner.server).collect()
    }

    fn knows_secret(&self, learner: ServerId) -> bool {
        self.peer.learners().any(|it| it.server == learner && it.knows_secret)
    }

    /// Precedes LEADERINFO. A leader may have the data but not the file, and a new secret would end
    /// the sessions.
    pub(super) fn ask_for_secret(&mut self, learner: ServerId) {
        if self.lacks_secret_as_leader() && self.knows_secret(learner) {
            self.push_effect(Effect::Send(learner, PeerMessage::SecretQuery));
        }
    }

    fn lacks_secret_as_leader(&self) -> bool {
        self.secret.spare.is_some() && self.secret.record.is_none() && self.peer.is_elected()
    }

    /// Precedes NEWLEADER, so the learner's acknowledgment shows that it has stored the secret.
    pub(super) fn share_secret(&mut self, learner: ServerId) {
        self.create_secret_if_none();

        if let Some(record) = self.secret.record.filter(|_| self.knows_secret(learner)) {
            self.push_effect(Effect::Send(learner, PeerMessage::Secret(Box::new(record))));
        }
    }

    /// A key that no other server has seen. It differs after each transaction.
    pub(crate) fn new_secret(&self) -> Option<Secret> {
        Some(self.secret.spare?.derive(&self.peer.history().last().0.to_be_bytes()))
    }

    fn create_secret_if_none(&mut self) {
        let Some(secret) = self.new_secret().filter(|_| self.lacks_secret_as_leader()) else {
            return;
        };

        let may_protect =
            is_new_data(self.peer.history().last()) && self.servers_without_secret().is_empty();
        let passwords = if may_protect { Passwords::FIRST_SECRET } else { Passwords::Java };
        self.store_secret(SecretRecord { secret, passwords });
    }

    /// Settles the record for the epoch that has just been established.
    pub(super) fn settle_secret(&mut self) {
        // A leader without learners has sent no NEWLEADER.
        self.create_secret_if_none();

        // The ensemble has gone back to servers that know only Java's passwords.
        let has_old_leader = self.peer.followed_leader().is_some() && !self.secret.is_from_leader;
        if let Some(record) = self.secret.record.filter(|_| has_old_leader) {
            self.store_secret(SecretRecord { passwords: Passwords::Java, ..record });
        }
    }

    pub(super) fn handle_secret_query(&mut self, leader: ServerId) {
        // ZAB may just have turned this leader down.
        if let Some(record) = self.secret.record.filter(|_| !self.peer.is_looking()) {
            self.push_effect(Effect::Send(leader, PeerMessage::SecretOffer(Box::new(record))));
        }
    }

    pub(super) fn handle_secret_offer(
        &mut self,
        role: &mut Role,
        now: Now,
        learner: ServerId,
        record: SecretRecord,
    ) {
        if self.lacks_secret_as_leader() && self.knows_secret(learner) {
            self.adopt_secret(role, now, record);
        }
    }

    pub(super) fn handle_secret(&mut self, role: &mut Role, now: Now, record: SecretRecord) {
        if !self.peer.is_looking() && !self.peer.is_elected() {
            self.secret.is_from_leader = true;
            self.adopt_secret(role, now, record);
        }
    }

    /// Takes another server's record. Learners that were admitted before may not fit it.
    fn adopt_secret(&mut self, role: &mut Role, now: Now, record: SecretRecord) {
        self.store_secret(record);

        if self.requires_secret() {
            for learner in self.select_learners(|it| !it.knows_secret) {
                self.keep_out(role, now, learner);
            }
        }
    }

    pub(super) fn keep_out(&mut self, role: &mut Role, now: Now, learner: ServerId) {
        self.push_effect(Effect::Disconnect(learner, Some(PeerFault::NoSecret)));
        self.handle_zab_input(role, now, Input::Disconnected(learner));
    }
}
