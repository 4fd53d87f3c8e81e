//! Checks the digests of a leader's DIFF, before the learner joins the epoch (C-048).
//!
//! A snapshot leaves a hole in a Java server's log. If the hole ends with an epoch, the zxids do
//! not show it, and that server later sends a DIFF across it. Only the digests reveal the missing
//! writes. So a DIFF from Java continues into another epoch only with a digest that matches, or
//! from the transaction with which its leader was elected.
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

/// The first transaction that does not pass the check.
struct Suspect {
    zxid: Zxid,
    previous: Zxid,
    /// False if its digest proves nothing.
    is_mismatch: bool,
}

/// The state of the check of one DIFF.
pub(super) struct DiffCheck {
    forecast: DigestForecast,
    /// True if the last digest has matched, although the tree has had a path that is not ASCII. Its
    /// author hashes such paths in UTF-8, which not every Java server does (C-222).
    is_charset_confirmed: bool,
    /// True once a digest of this DIFF has matched.
    has_matched: bool,
}

impl DiffCheck {
    fn new(tree: &Tree) -> DiffCheck {
        DiffCheck {
            forecast: DigestForecast::new(tree),
            is_charset_confirmed: tree.has_matched_last_digest() && !tree.has_portable_digest(),
            has_matched: false,
        }
    }
}

impl QuorumMember {
    fn is_from_java(&self) -> bool {
        self.leader_capabilities == Capabilities::NONE
    }

    fn may_dispute_diff(&self) -> bool {
        self.peer.may_dispute_diff() && self.digests.may_reject_diff()
    }

    /// Where the log ended before the current DIFF, if that is to be checked.
    fn checked_diff(&self) -> Option<Zxid> {
        self.peer.rejectable_diff().filter(|_| self.is_from_java() || self.may_dispute_diff())
    }

    /// True while the check of the current DIFF waits for the tree.
    pub(super) fn awaits_diff_check(&self) -> bool {
        self.checked_diff().is_some() && self.diff_check.is_none()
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
        let Some(suspect) = self.find_suspect(current, next) else { return true };

        let has_matched = self.diff_check.take().is_some_and(|check| check.has_matched);
        if !suspect.is_mismatch {
            self.digests.handle_diff_unverified();
            self.handle_zab_input(role, now, Input::DiffUnverified(suspect.previous));
            self.push_effect(Effect::DiffUnverified(suspect.zxid));
            return false;
        }

        if let Some(leader) = self.peer.syncs_with() {
            self.digests.record_diff_mismatch(leader, suspect.previous, has_matched);
        }
        self.handle_zab_input(role, now, Input::DiffMismatch(suspect.previous));

        let continues = self.peer.syncs_with().is_some();
        if !continues && !self.peer.is_looking() {
            self.digests.handle_diff_rejected();
            self.push_effect(Effect::DiffRejected(suspect.zxid));
        }
        continues
    }

    fn find_suspect(
        &mut self,
        current: Option<&Tree>,
        next: Option<(Zxid, &Entry)>,
    ) -> Option<Suspect> {
        let start = self.checked_diff()?;
        let is_from_java = self.is_from_java();
        let may_dispute = self.may_dispute_diff();
        let tree = if let TreeStage::Reloaded { tree } = &self.tree_stage {
            tree
        } else {
            current.filter(|_| self.has_tree())?
        };

        // A tree with truncated transactions is about to be reloaded.
        if self.diff_check.is_none() && tree.last_zxid() > start {
            return None;
        }
        let check = self.diff_check.get_or_insert_with(|| Box::new(DiffCheck::new(tree)));

        let history = self.peer.history();
        let logged = history.after(check.forecast.last_zxid()).map(|(zxid, entry)| (*zxid, entry));
        for (zxid, entry) in logged.chain(next.filter(|(zxid, _)| history.continues_with(*zxid))) {
            // A malformed transaction ends the link anyway.
            let entry = LogEntry::decode(entry, tree.options().limits).ok();
            let entry = entry.filter(|entry| entry.header.zxid == zxid)?;
            let previous = check.forecast.last_zxid();
            check.forecast.add(tree, &entry);

            let expected = entry.digest.filter(|_| !tree.options().digest_disabled);
            let matches =
                expected.map(|it| it.tree_digest.cast_unsigned() == check.forecast.digest());
            let is_comparable =
                check.forecast.is_portable() || check.is_charset_confirmed || !is_from_java;
            let is_mismatch = matches == Some(false) && is_comparable && may_dispute;

            let may_follow_hole = is_from_java
                && matches != Some(true)
                && zxid.epoch() > previous.epoch()
                && self.peer.elected_zxid() != Some(previous);
            if zxid > start && (is_mismatch || may_follow_hole) {
                return Some(Suspect { zxid, previous: previous.max(start), is_mismatch });
            }

            if let Some(matches) = matches {
                check.is_charset_confirmed = matches && !check.forecast.is_portable();
                check.has_matched |= matches && zxid > start;
            }
        }
        None
    }
}
