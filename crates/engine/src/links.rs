//! Decides which connection to a peer counts.

use std::collections::BTreeMap;
use std::mem;

use base::ServerId;

/// Numbers the attempts to connect to a leader. Only the latest one is valid.
pub type Attempt = u64;

/// The links of one server to its leader or its learners.
///
/// # Invariants
/// - The core receives no more input from a link that was closed locally, or replaced by a newer
///   link to the same peer.
/// - Until the core has handled a learner's first packet, its packets for that learner belong to
///   the previous link.
pub struct LinkTable<L> {
    admitted: BTreeMap<ServerId, L>,
    /// Links whose first packet the core has not handled yet.
    pending: BTreeMap<ServerId, L>,
    /// Links that have left the table, and that the shell must close.
    dropped: Vec<(ServerId, L)>,
    attempt: Attempt,
    is_shut_down: bool,
}

impl<L> Default for LinkTable<L> {
    fn default() -> LinkTable<L> {
        LinkTable {
            admitted: BTreeMap::new(),
            pending: BTreeMap::new(),
            dropped: Vec::new(),
            attempt: 0,
            is_shut_down: false,
        }
    }
}

impl<L: PartialEq> LinkTable<L> {
    /// The link on which the core's packets for `peer` are sent.
    #[must_use]
    pub fn get(&self, peer: ServerId) -> Option<&L> {
        self.admitted.get(&peer)
    }

    /// The links on which the core's packets are sent.
    pub fn admitted(&self) -> impl Iterator<Item = &L> {
        self.admitted.values()
    }

    /// All links, admitted or not.
    pub fn iter(&self) -> impl Iterator<Item = (ServerId, &L)> {
        self.admitted.iter().chain(&self.pending).map(|(peer, link)| (*peer, link))
    }

    /// True if input from this link may be passed to the core: it is the newest link to its peer.
    pub fn is_current(&self, peer: ServerId, link: &L) -> bool {
        self.pending.get(&peer).or(self.admitted.get(&peer)) == Some(link)
    }

    /// Takes the links that the shell must close. Call it after each change.
    pub fn take_dropped(&mut self) -> Vec<(ServerId, L)> {
        mem::take(&mut self.dropped)
    }

    /// Registers a learner's new link. Returns true if its first packet must be queued for the core.
    pub fn add_pending(&mut self, peer: ServerId, link: L) -> bool {
        if self.is_shut_down {
            self.dropped.push((peer, link));
            return false;
        }

        if let Some(old) = self.pending.insert(peer, link) {
            self.dropped.push((peer, old));
        }
        true
    }

    /// Admits a pending link, just before the core handles its first packet. Returns false if the
    /// learner has since reconnected or disconnected.
    pub fn admit(&mut self, peer: ServerId, link: &L) -> bool {
        let is_newest = self.pending.get(&peer) == Some(link);
        if is_newest && let Some(link) = self.pending.remove(&peer) {
            self.insert(peer, link);
        }
        is_newest
    }

    /// Begins to connect to a leader. Earlier attempts become obsolete.
    pub fn begin_attempt(&mut self) -> Attempt {
        self.attempt += 1;
        self.attempt
    }

    /// False if the attempt is obsolete.
    #[must_use]
    pub fn is_current_attempt(&self, attempt: Attempt) -> bool {
        self.attempt == attempt && !self.is_shut_down
    }

    /// Registers a link to the leader. Returns false if the attempt is obsolete.
    pub fn complete_attempt(&mut self, attempt: Attempt, leader: ServerId, link: L) -> bool {
        let is_current = self.is_current_attempt(attempt);
        if is_current {
            self.insert(leader, link);
        }
        is_current
    }

    /// Forgets a link that has ended. Returns true if the core must be told.
    pub fn handle_ended(&mut self, peer: ServerId, link: &L) -> bool {
        // The core knows links only by their peer, and would take this for the end of a newer one.
        if !self.is_current(peer, link) {
            return false;
        }

        if self.pending.remove(&peer).is_none() {
            self.admitted.remove(&peer);
        }
        true
    }

    /// Drops the admitted link to `peer`. Returns true if there was one.
    pub fn disconnect(&mut self, peer: ServerId) -> bool {
        let Some(link) = self.admitted.remove(&peer) else { return false };
        self.dropped.push((peer, link));
        true
    }

    /// Drops all admitted links, because an election starts.
    pub fn disconnect_all(&mut self) {
        // A connection to the previous leader may still be opening, and must not be admitted.
        self.attempt += 1;
        self.dropped.extend(mem::take(&mut self.admitted));
    }

    /// Drops all links and refuses new ones.
    pub fn shut_down(&mut self) {
        self.disconnect_all();
        self.dropped.extend(mem::take(&mut self.pending));
        self.is_shut_down = true;
    }

    /// True once the server has left the ensemble.
    #[must_use]
    pub fn is_shut_down(&self) -> bool {
        self.is_shut_down
    }

    fn insert(&mut self, peer: ServerId, link: L) {
        if let Some(old) = self.admitted.insert(peer, link) {
            self.dropped.push((peer, old));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_pending_link_is_admitted() {
        let (mut table, learner) = (LinkTable::default(), ServerId(2));
        assert!(table.add_pending(learner, "first") && table.admit(learner, &"first"));
        assert!(table.add_pending(learner, "old") && table.add_pending(learner, "new"));
        assert!(!table.is_current(learner, &"first") && table.get(learner) == Some(&"first"));
        assert!(!table.admit(learner, &"old") && table.admit(learner, &"new"));
        assert_eq!(table.take_dropped(), [(learner, "old"), (learner, "first")]);
    }
}
