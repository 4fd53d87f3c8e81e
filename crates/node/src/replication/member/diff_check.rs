//! Checks the digests of a leader's DIFF, before the learner joins the epoch (C-048).
//!
//! A snapshot leaves a hole in a Java server's log. If the hole ends with an epoch, the zxids do
//! not show it, and that server later sends a DIFF across it. Only the digests reveal the missing
//! writes.
//!
//! # Invariant
//! A transaction is checked before it is committed, and before it is logged unless the tree is
//! being reloaded.

use alloc::boxed::Box;

use base::{Capabilities, Now, Zxid};
use tree::{DigestForecast, Tree};
use wire::LogEntry;
use zab::Input;

use super::QuorumMember;
use super::tree_stage::TreeStage;
use crate::replication::{Effect, Entry, Role};

/// The first transaction that does not fit the tree.
struct Mismatch {
    zxid: Zxid,
    previous: Zxid,
}

impl QuorumMember {
    /// Where the log ended before the current DIFF, if that is to be checked.
    fn checked_diff(&self) -> Option<Zxid> {
        self.peer.rejectable_diff().filter(|_| self.digests.may_reject_diff())
    }

    /// True while the check of the current DIFF waits for the tree.
    pub(super) fn awaits_diff_check(&self) -> bool {
        self.checked_diff().is_some() && self.forecast.is_none()
    }

    /// Checks the DIFF up to its `next` transaction, which is not logged yet. Returns false if a
    /// mismatch has ended the synchronization.
    pub(super) fn check_diff(
        &mut self,
        role: &mut Role,
        current: Option<&Tree>,
        now: Now,
        next: Option<(Zxid, &Entry)>,
    ) -> bool {
        let Some(mismatch) = self.find_mismatch(current, next) else { return true };

        self.forecast = None;
        self.handle_zab_input(role, now, Input::DiffMismatch(mismatch.previous));

        let continues = self.peer.syncs_with().is_some();
        if !continues && !self.peer.is_looking() {
            self.digests.handle_diff_rejected();
            self.push_effect(Effect::DiffRejected(mismatch.zxid));
        }
        continues
    }

    fn find_mismatch(
        &mut self,
        current: Option<&Tree>,
        next: Option<(Zxid, &Entry)>,
    ) -> Option<Mismatch> {
        let start = self.checked_diff()?;
        let tree = if let TreeStage::Reloaded { tree } = &self.tree_stage {
            tree
        } else {
            current.filter(|_| self.has_tree())?
        };

        // A tree with truncated transactions is about to be reloaded.
        if self.forecast.is_none() && tree.last_zxid() > start {
            return None;
        }
        let forecast = self.forecast.get_or_insert_with(|| Box::new(DigestForecast::new(tree)));
        if tree.options().digest_disabled {
            return None;
        }

        let history = self.peer.history();
        let logged = history.after(forecast.last_zxid()).map(|(zxid, entry)| (*zxid, entry));
        for (zxid, entry) in logged.chain(next.filter(|(zxid, _)| history.continues_with(*zxid))) {
            // A malformed transaction ends the link anyway.
            let entry = LogEntry::decode(entry, tree.options().limits).ok();
            let entry = entry.filter(|entry| entry.header.zxid == zxid)?;
            let previous = forecast.last_zxid();
            forecast.add(tree, &entry);

            // Only a Rookeeper leader is known to hash paths in UTF-8.
            let is_comparable =
                forecast.is_portable() || self.leader_capabilities != Capabilities::NONE;
            let expected = entry.digest.map(|digest| digest.tree_digest.cast_unsigned());
            let differs = expected.is_some_and(|expected| expected != forecast.digest());
            if differs && is_comparable && zxid > start {
                return Some(Mismatch { zxid, previous: previous.max(start) });
            }
        }
        None
    }
}
