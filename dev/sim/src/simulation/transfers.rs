//! The transfers to a learner that lags beyond the in-memory history: snapshots, and transactions
//! from the log on disk.

use base::Zxid;
use engine::LiveSnapshot;
use node::zab::Packet;
use node::{Entry, PeerMessage};
use storage::{LogCursor, SnapshotSource, send_snapshot};

use super::Simulation;
use super::peers::PeerEvent;
use crate::process::PeerLink;

impl Simulation {
    /// Sends a learner the missing transactions from the log, or else a snapshot.
    pub(super) fn sync_learner(
        &mut self,
        link: PeerLink,
        since: Option<Zxid>,
        comparison: Option<Box<node::zab::Comparison>>,
        mut snapshot: LiveSnapshot,
    ) {
        let (learner, leader) = link.hosts;
        let Some(process) = &self.hosts[leader].process else { return };
        let (at, mut bytes) = (snapshot.view().last_zxid(), Vec::new());
        if let Some(since) = since.filter(|_| !self.profile.forces_snapshots)
            && let Ok(Some(start)) = process.shell.shared.find_diff(since, at, &|_, _| true)
        {
            self.peers.log_cursors.insert(link.number, start);
            self.send_to_learner(link, Packet::Diff(at));
            self.send_log(link, since, at);
        } else if send_snapshot(&mut snapshot, &mut bytes).is_ok() {
            let shared = &process.shell.shared;
            if let Some(verdict) = comparison.and_then(|it| shared.compare_with_log(&it)) {
                self.send_to_learner(link, verdict);
            }
            self.send_to_learner(link, Packet::Snap(at));
            self.send_to_peer(leader, learner, PeerEvent::Snapshot(leader, link, bytes));
            self.end_transfer(link);
        }
    }

    /// Sends a learner transactions from the log, and closes the link if that lacks any.
    pub(super) fn send_log(&mut self, link: PeerLink, since: Zxid, upto: Zxid) {
        let (learner, leader) = link.hosts;
        let Some(process) = &self.hosts[leader].process else { return };
        let cursor = self.peers.log_cursors.remove(&link.number).unwrap_or(LogCursor::after(since));
        let sent = process.shell.shared.clone().send_log(cursor, upto, &mut |packet| {
            self.send_to_learner(link, packet);
            Ok(())
        });
        self.trace.line(self.now_us, || {
            format!("server {leader} sends {learner} its log after {since}: {sent:?}")
        });
        if let Ok(cursor) = sent {
            self.peers.log_cursors.insert(link.number, cursor);
            self.end_transfer(link);
        } else {
            self.send_to_peer(leader, learner, PeerEvent::Closed(leader, link));
            self.send_to_peer(learner, leader, PeerEvent::Closed(learner, link));
        }
    }

    fn send_to_learner(&mut self, link: PeerLink, packet: Packet<Entry>) {
        let (learner, leader) = link.hosts;
        self.send_to_peer(
            leader,
            learner,
            PeerEvent::Message(leader, link, PeerMessage::Zab(packet)),
        );
    }

    fn end_transfer(&mut self, link: PeerLink) {
        let (learner, leader) = link.hosts;
        // The transfer occupies the link, and sometimes for longer than a short history lasts.
        let us_max = if self.peers.prng.one_in(4) { 400_000 } else { 20_000 };
        *self.peers.last_us.entry((leader, learner)).or_default() += self.peers.prng.below(us_max);
        self.send_to_peer(leader, learner, PeerEvent::TransferEnd(leader, link));
    }
}
