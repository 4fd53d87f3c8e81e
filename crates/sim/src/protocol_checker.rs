//! What members say to each other and write down, held against what the protocol allows them then (Zab's I-8 and I-11 to I-14).
//!
//! A breach that would take three more faults to lose a write is seen here when it happens. Nothing of `zab` is asked.

use std::collections::BTreeMap;

use base::Zxid;
use node::zab::Packet;
use storage::EpochFile;

use crate::checkers::Violation;

/// The words by which a learner comes to serve, in their order. Each is said once on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SyncStep {
    /// FOLLOWERINFO or OBSERVERINFO.
    Greeting,
    /// LEADERINFO.
    Epoch,
    /// ACKEPOCH.
    Promise,
    /// DIFF, TRUNC or SNAP.
    History,
    /// NEWLEADER.
    EndOfHistory,
    /// The ACK of that.
    Adoption,
    /// UPTODATE.
    Service,
}

impl SyncStep {
    pub(crate) const ALL: [SyncStep; 7] = [
        SyncStep::Greeting,
        SyncStep::Epoch,
        SyncStep::Promise,
        SyncStep::History,
        SyncStep::EndOfHistory,
        SyncStep::Adoption,
        SyncStep::Service,
    ];

    /// The one that a packet is, or else the one that it may come behind.
    pub(crate) fn of<P>(packet: &Packet<P>) -> Result<SyncStep, SyncStep> {
        match packet {
            Packet::LearnerInfo { .. } => Ok(SyncStep::Greeting),
            Packet::LeaderInfo(_) => Ok(SyncStep::Epoch),
            Packet::AckEpoch { .. } => Ok(SyncStep::Promise),
            Packet::Diff(_) | Packet::Trunc(_) | Packet::Snap(_) => Ok(SyncStep::History),
            Packet::NewLeader(_) => Ok(SyncStep::EndOfHistory),
            Packet::Ack(zxid) if zxid.counter() == 0 => Ok(SyncStep::Adoption),
            Packet::UpToDate => Ok(SyncStep::Service),
            Packet::Proposal(..) | Packet::Commit(_) | Packet::Inform(..) => Err(SyncStep::History),
            Packet::Rejected(_) => Err(SyncStep::Greeting),
            Packet::Ping(_) => Err(SyncStep::EndOfHistory),
            Packet::Ack(_) | Packet::Pong(_) => Err(SyncStep::Adoption),
        }
    }
}

/// What members have said and written down so far.
#[derive(Debug, Default)]
pub(crate) struct ProtocolChecker {
    /// How many milestones each link has behind it.
    links: BTreeMap<u64, usize>,
    /// The newest epoch that each server has promised to keep to.
    accepted_epoch: BTreeMap<usize, i64>,
    /// The end of the history with which each epoch began.
    histories: BTreeMap<i64, Zxid>,
}

impl ProtocolChecker {
    /// A server says something on a link, while its disk holds everything up to `durable`.
    pub(crate) fn on_packet<P>(
        &mut self,
        link: u64,
        packet: &Packet<P>,
        durable: Zxid,
    ) -> Result<(), Violation> {
        let passed = self.links.entry(link).or_default();
        let violation = |what| Err(Violation::new("conduct", what));
        match SyncStep::of(packet) {
            // Two may turn to each other at once.
            Ok(SyncStep::Greeting) => *passed = 1,
            Ok(next) if next as usize == *passed => *passed += 1,
            Ok(next) => return violation(format!("says {next:?} behind {passed} such words")),
            Err(first) if first as usize >= *passed => {
                return violation(format!("says before {first:?} what must come behind it"));
            }
            Err(_) => {}
        }
        match packet {
            Packet::Ack(zxid) if zxid.counter() > 0 && *zxid > durable => {
                violation(format!("acknowledges {zxid}, and its disk holds {durable}"))
            }
            _ => Ok(()),
        }
    }

    /// A voter has written an epoch down, while its disk holds everything up to `durable`.
    pub(crate) fn on_epoch_saved(
        &mut self,
        server: usize,
        (file, epoch): (EpochFile, i64),
        durable: Zxid,
    ) -> Result<(), Violation> {
        let violation = |what| Err(Violation::new("epochs", what));
        let accepted_epoch = self.accepted_epoch.entry(server).or_default();
        if epoch < *accepted_epoch {
            return violation(format!(
                "goes back to epoch {epoch}, and has promised {accepted_epoch}"
            ));
        }
        *accepted_epoch = epoch;
        if file == EpochFile::Accepted {
            return Ok(());
        }
        // The first to take part in an epoch is its leader.
        let history = *self.histories.entry(epoch).or_insert(durable);
        if durable < history {
            return violation(format!("takes part in epoch {epoch} with {durable} of {history}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Zxid = Zxid(1 << 32 | 1);

    fn packets() -> Vec<Packet<()>> {
        vec![
            Packet::LearnerInfo { accepted: 0 },
            Packet::LeaderInfo(1),
            Packet::AckEpoch { current: Some(0), last: Zxid::ZERO },
            Packet::Diff(Zxid::ZERO),
            Packet::NewLeader(1),
            Packet::Ack(Zxid(1 << 32)),
            Packet::Ack(FIRST),
        ]
    }

    fn is_allowed(packets: &[Packet<()>], durable: Zxid) -> bool {
        let mut checker = ProtocolChecker::default();
        packets.iter().all(|packet| checker.on_packet(1, packet, durable).is_ok())
    }

    #[test]
    fn packets_out_of_order_and_acks_before_fsync_are_rejected() {
        assert!(is_allowed(&packets(), FIRST) && !is_allowed(&packets(), Zxid::ZERO));
        for index in 1..packets().len() {
            let mut packets = packets();
            packets.swap(index - 1, index);
            assert!(!is_allowed(&packets, FIRST), "{packets:?}");
        }
    }

    #[test]
    fn epochs_never_decrease_and_are_saved_after_their_history() {
        let mut checker = ProtocolChecker::default();
        assert!(checker.on_epoch_saved(0, (EpochFile::Current, 2), FIRST).is_ok());
        assert!(checker.on_epoch_saved(0, (EpochFile::Accepted, 1), FIRST).is_err());
        assert!(checker.on_epoch_saved(1, (EpochFile::Accepted, 2), Zxid::ZERO).is_ok());
        assert!(checker.on_epoch_saved(1, (EpochFile::Current, 2), Zxid::ZERO).is_err());
    }
}
