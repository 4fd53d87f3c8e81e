//! The safety properties of the protocol, as assertions about the simulated ensemble.

use std::vec::Vec;

use base::{Epoch, ServerId, Zxid};

use super::{Cluster, Log, Server};
use crate::tests::fingerprint::Fingerprinted;
use crate::*;

impl Server {
    /// Asserts that an acceptance of an epoch counts for at most one leader.
    pub(super) fn check_acceptance(&mut self, me: ServerId, to: ServerId, packet: &Packet<u32>) {
        let leader = match packet {
            Packet::AckEpoch { current: Some(_), .. } => to,
            // An observer master sends LEADERINFO too.
            Packet::LeaderInfo(..) if self.link.is_none() => me,
            _ => return,
        };
        let epoch = self.epochs.accepted;
        let earlier = self.counted.replace((epoch, leader)).filter(|it| it.0 == epoch);
        assert!(earlier.is_none_or(|it| it.1 == leader), "{me:?} accepts {epoch} for two leaders");
    }

    /// Asserts that the packet claims nothing that is not durable.
    pub(super) fn check(&self, packet: &Packet<u32>) {
        match packet {
            Packet::Ack(zxid) if zxid.counter() == 0 => {
                assert!(self.epochs.current >= zxid.epoch(), "{packet:?}: {self:?}");
            }
            Packet::Ack(zxid) | Packet::Logged(zxid) => {
                assert!(self.log.iter().any(|(logged, _)| logged == zxid), "{packet:?}: {self:?}");
            }
            Packet::AckEpoch { current: Some(current), .. } => {
                assert!(self.epochs.accepted > *current, "{packet:?}: {self:?}");
            }
            Packet::LeaderInfo(epoch, _) => {
                assert!(self.epochs.accepted >= *epoch, "{packet:?}: {self:?}");
            }
            _ => {}
        }
    }
}

impl Cluster {
    /// True if the server leads, although a later epoch is established.
    fn is_deposed(&self, id: ServerId) -> bool {
        let epoch = self.servers[&id].peer.as_ref().and_then(Peer::leading_epoch);
        epoch.is_some() && epoch < self.leaders.keys().last().copied()
    }

    pub(super) fn record_ping(&mut self, id: ServerId, packet: &Packet<u32>) {
        if let Packet::Ping(ping_seq) = packet
            && !self.is_deposed(id)
        {
            self.servers.get_mut(&id).unwrap().timely_ping = *ping_seq;
        }
    }

    /// Asserts what leases and `sync` rest on: no later epoch was established before a confirmed
    /// ping was sent.
    pub(super) fn check_confirmation(&self, id: ServerId, ping_seq: PingSeq) {
        let is_late = self.is_deposed(id) && ping_seq > self.servers[&id].timely_ping;
        let has_two_histories = self.was_restored || self.has_oracle;
        assert!(!is_late || has_two_histories, "a deposed leader is confirmed: {id:?}");
    }

    /// Asserts what a `sync` without a ping rests on. A learner may forward one in any state, and it
    /// may arrive at any later time.
    pub(super) fn check_forwarded_syncs(&mut self) {
        let late_link = |(learner, server): (&ServerId, &Fingerprinted<Server>)| {
            let leader = server.peer.as_ref()?.followed_leader()?;
            self.is_deposed(leader).then_some((*learner, leader))
        };
        let late_links: Vec<_> = self.servers.iter().filter_map(late_link).collect();
        for (learner, leader) in late_links {
            self.servers.get_mut(&leader).unwrap().late_learners.insert(learner);
        }

        for (id, server) in self.servers.iter().filter(|_| !self.was_restored) {
            let Some(peer) = &server.peer else { continue };
            let confirming = server.late_learners.iter().find(|it| peer.is_confirmed_by(**it));
            assert_eq!(confirming, None, "a late sync confirms a deposed leader: {id:?}");
        }
    }

    /// Asserts that a commit agrees with every transaction committed elsewhere.
    pub(super) fn check_commit(&mut self, id: ServerId, upto: Zxid) {
        let server = &self.servers[&id];
        let committed = server.state.iter().take_while(|(zxid, _)| *zxid <= upto);
        let committed: Log = committed.copied().collect();
        let last = committed.last().map_or(Zxid::ZERO, |(zxid, _)| *zxid);
        assert_eq!(last, upto, "{id:?} commits a transaction that is not in its log");
        let both = committed.len().min(self.committed.len());
        assert_eq!(committed[..both], self.committed[..both], "{id:?} commits up to {upto}");
        if committed.len() > self.committed.len() {
            self.committed = committed;
        }
    }

    /// Asserts that the last commit is durable on a quorum. That finds a mistake at once, while the
    /// loss of the write would take further faults.
    pub(super) fn check_copies(&self) {
        let Some(last) = self.committed.last().filter(|_| self.keeps_quorum_of_copies) else {
            return;
        };

        let has_copy = |id| self.servers[&id].log.contains(last);
        assert!(self.ensemble.quorum.is_met(has_copy), "commit {} lacks a quorum", last.0);
    }

    /// Asserts that an epoch has one leader, which has all transactions committed before, and that
    /// no established epoch is reported as skipped.
    pub(super) fn established(&mut self, id: ServerId, epoch: Epoch) {
        let server = &self.servers[&id];
        let peer = server.peer.as_ref().unwrap();
        // Under an oracle, quorums need not intersect, and fast failover is off.
        if let Some(preceding) = peer.failover_timeout_ms().and(peer.preceding_epoch()) {
            let missed = self.leaders.keys().find(|it| preceding < **it && **it < epoch);
            assert_eq!(missed, None, "{id:?} takes an established epoch for a skipped one");
        }
        if peer.leading_epoch() == Some(epoch) {
            let leader = *self.leaders.entry(epoch).or_insert(id);
            assert_eq!(leader, id, "epoch {epoch} has two leaders");
            assert!(
                server.written.starts_with(&self.committed) || self.is_deposed(id),
                "{id:?} leads without all committed transactions"
            );
        }
    }
}

pub(super) fn assert_no_protocol_violation(id: ServerId, cause: Option<ElectionCause>) {
    for fault in [LeaderLostReason::ProtocolViolation, LeaderLostReason::Gap] {
        assert_ne!(
            cause,
            Some(ElectionCause::LeaderLost(fault)),
            "{id:?} received an invalid packet"
        );
    }
}
