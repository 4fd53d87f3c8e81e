//! Closes sessions at a bounded pace, so that a mass expiry needs little memory and reads go on.
//!
//! One round prepares about [`ROUND_ZNODES`] deletions, and the next starts once those are applied.
//! A session normally ends in one closeSession transaction. One with more than [`ATOMIC_MAX`]
//! ephemerals, or more paths than that transaction can list, ends in steps (C-051):
//!
//! 1. a createSession transaction sets its timeout to zero;
//! 2. multi transactions delete its ephemerals;
//! 3. closeSession ends it.
//!
//! # Invariant
//! A session that has lost an ephemeral this way is never renewed: its client would believe that it
//! still holds a lock. The zero timeout tells that to a restarted server and to the next leader.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Now, SessionId, Zxid};
use tree::{EphemeralCursor, Rules, Tree};
use wire::{DeleteRequest, WriteRequest};

use super::{Caller, Preparer};

/// The most ephemerals that are deleted in their session's closeSession transaction.
const ATOMIC_MAX: usize = 10_000;

/// The most bytes of paths that are deleted in a closeSession transaction. The tree stores a common
/// prefix once, and the transaction for each znode.
const ATOMIC_BYTES_MAX: usize = 4 << 20;

/// So many bytes of paths count as one znode of a round.
const ZNODE_BYTES: usize = 1 << 10;

/// A round takes no more sessions once it deletes this many znodes and sessions.
const ROUND_ZNODES: usize = 2048;

/// A batch takes no more paths once they have this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// An upper bound of the bytes that a deletion takes in a multi, apart from its path.
const DELETION_BYTES: usize = 16;

/// The bytes of a closeSession or multi apart from its items: the header, the count and the digest.
const ENTRY_BYTES: usize = 48;

/// Sessions whose closeSession transaction is not prepared yet. Each is marked as closing, and
/// has one entry for its expiry or for each outstanding request to close it.
#[derive(Default)]
pub(super) struct ClosingSessions {
    queue: VecDeque<Caller<'static>>,
    /// Sessions that end in steps. They have their own queue, so that they delay no other.
    large: VecDeque<(Caller<'static>, EphemeralCursor)>,
    /// Znodes and sessions that the current round deletes.
    round_znodes: usize,
    /// The last transaction of the current round.
    round_end: Zxid,
}

impl ClosingSessions {
    /// Takes over the sessions that an earlier leader or process had begun to end in steps.
    pub(super) fn resume(tree: &Tree) -> ClosingSessions {
        let half_closed = tree.sessions().filter(|(_, timeout_ms)| *timeout_ms == 0);
        let queue = half_closed.map(|(session, _)| Caller::server(session)).collect();
        ClosingSessions { queue, ..ClosingSessions::default() }
    }

    fn has_room(&self) -> bool {
        self.round_znodes < ROUND_ZNODES
    }

    /// True if [`Preparer::continue_closing`] has work to do.
    pub(super) fn is_due(&self) -> bool {
        let has_sessions = !self.queue.is_empty() || !self.large.is_empty();
        self.has_room() && has_sessions
    }

    pub(super) fn handle_applied(&mut self, applied: Zxid) {
        if applied >= self.round_end {
            self.round_znodes = 0;
        }
    }
}

/// The bytes of the paths of a session's ephemerals, if one transaction may delete them all.
fn atomic_bytes(tree: &Tree, rules: &Rules, session: SessionId) -> Option<usize> {
    let count = tree.ephemeral_count_of(session);
    if count > ATOMIC_MAX {
        return None;
    }

    let bytes = tree
        .ephemerals(session)
        .try_fold(0, |sum, path| Some(sum + path.len()).filter(|sum| *sum <= ATOMIC_BYTES_MAX))?;

    // An old server cannot read a long list. Without the list, a newer one that replays the close
    // on a fuzzy snapshot keeps a stale pzxid (ZOOKEEPER-3145). Steps suit both.
    let entry_bytes = ENTRY_BYTES + count * size_of::<i32>() + bytes;
    (rules.close_session_without_paths || rules.fits_old_servers(entry_bytes)).then_some(bytes)
}

impl Preparer {
    /// Ends a session, now or in a later round. It must be marked as closing.
    pub(crate) fn close_session(&mut self, tree: &Tree, now: Now, caller: Caller<'_>) {
        let caller = Caller { session: caller.session, cxid: caller.cxid, identities: &[] };
        if self.closing.has_room() && self.closing.queue.is_empty() {
            self.begin_closing(tree, now, caller);
        } else {
            self.closing.queue.push_back(caller);
        }
    }

    /// Fills the current round.
    pub(crate) fn continue_closing(&mut self, tree: &Tree, now: Now) {
        while self.closing.has_room() {
            if let Some(caller) = self.closing.queue.pop_front() {
                self.begin_closing(tree, now, caller);
            } else if let Some((caller, mut cursor)) = self.closing.large.pop_front() {
                if self.delete_batch(tree, now, &mut cursor) {
                    self.closing.large.push_front((caller, cursor));
                } else {
                    self.finish_closing(tree, now, caller);
                }
            } else {
                return;
            }
        }
    }

    fn begin_closing(&mut self, tree: &Tree, now: Now, caller: Caller<'static>) {
        if let Some(bytes) = atomic_bytes(tree, &self.rules, caller.session) {
            self.closing.round_znodes += bytes / ZNODE_BYTES;
            return self.finish_closing(tree, now, caller);
        }

        // The zero timeout is logged before any deletion, so that no later leader renews a session
        // that has lost an ephemeral.
        self.prepare_session(tree, now, Caller::server(caller.session), 0);
        let cursor = EphemeralCursor::new(caller.session);
        self.closing.large.push_back((caller, cursor));
    }

    fn finish_closing(&mut self, tree: &Tree, now: Now, caller: Caller<'_>) {
        self.prepare(tree, now, caller, &WriteRequest::CloseSession);
        self.add_to_round(1 + tree.ephemeral_count_of(caller.session));
    }

    /// Prepares the deletion of the next ephemerals. Returns false if none are left.
    fn delete_batch(&mut self, tree: &Tree, now: Now, cursor: &mut EphemeralCursor) -> bool {
        let mut parts = Vec::new();
        let mut bytes = 0;
        while parts.len() < ROUND_ZNODES
            && bytes < BATCH_BYTES
            && self.rules.fits_old_servers(ENTRY_BYTES + bytes)
            && let Some(path) = cursor.next_path(tree)
        {
            // A pending change could make the multi fail, so closeSession deletes that znode.
            if !self.overlay.is_changing(&path) {
                bytes += path.len() + DELETION_BYTES;
                parts.push(WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 }));
            }
        }
        if parts.is_empty() {
            return false;
        }

        // Only the last path can have exceeded the limit. It fits alone, because its create did.
        if parts.len() > 1 && !self.rules.fits_old_servers(ENTRY_BYTES + bytes) {
            let last = parts.split_off(parts.len() - 1);
            self.prepare_deletions(tree, now, last);
        }
        self.prepare_deletions(tree, now, parts);
        true
    }

    fn prepare_deletions(&mut self, tree: &Tree, now: Now, parts: Vec<WriteRequest<'_>>) {
        let origin = self.assign_zxid(now, Caller::server(SessionId::NONE));
        let multi = WriteRequest::Multi(parts);

        // An ephemeral ends with its session, whatever the ACL of its parent allows.
        let rules = Rules { skip_acl: true, ..self.rules.clone() };
        let overlay = &mut self.overlay;

        self.batch.add(origin.zxid, |out| overlay.prepare(tree, &rules, &origin, &multi, out));
        self.add_to_round(ROUND_ZNODES);
    }

    fn add_to_round(&mut self, znodes: usize) {
        self.closing.round_znodes += znodes;
        self.closing.round_end = self.last_zxid;
    }
}
