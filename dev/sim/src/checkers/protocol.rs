//! Checks each quorum packet and each saved epoch against the protocol (Zab's invariants I-8 and
//! I-11 to I-14).
//!
//! This finds a violation when it happens, even if it would take several more faults to lose a
//! write. The checker uses none of `zab`'s logic.

use std::collections::BTreeMap;

use base::Zxid;
use node::zab::Packet;
use storage::EpochFile;

use crate::checkers::Violation;
use crate::model::sync_step::SyncStep;

/// The protocol state that the packets and saved epochs so far imply.
#[derive(Debug, Default)]
pub(crate) struct ProtocolChecker {
    /// The number of steps that each link has completed.
    links: BTreeMap<u64, usize>,
    /// The newest epoch that each server has accepted.
    accepted_epoch: BTreeMap<usize, i64>,
    /// The last zxid of each epoch's initial history.
    histories: BTreeMap<i64, Zxid>,
}

impl ProtocolChecker {
    /// Checks a packet sent on `link` by a server whose log is durable up to `durable`.
    pub(crate) fn on_packet<P>(
        &mut self,
        link: u64,
        packet: &Packet<P>,
        durable: Zxid,
    ) -> Result<(), Violation> {
        let passed = self.links.entry(link).or_default();
        let violation = |what| Err(Violation::new("conduct", what));
        match SyncStep::of(packet) {
            // Two servers may connect to each other at the same time.
            Ok(SyncStep::LearnerInfo) => *passed = 1,
            Ok(next) if next as usize == *passed => *passed += 1,
            Ok(next) => {
                return violation(format!("sends {next:?} after {passed} synchronization steps"));
            }
            Err(first) if first as usize >= *passed => {
                return violation(format!("sends a packet that must follow {first:?} before it"));
            }
            Err(_) => {}
        }
        match packet {
            Packet::Ack(zxid) if zxid.counter() > 0 && *zxid > durable => violation(format!(
                "acknowledges {zxid}, but its log is durable only up to {durable}"
            )),
            Packet::Logged(zxid) if *zxid > durable => violation(format!(
                "sends a notice of {zxid}, but its log is durable only up to {durable}"
            )),
            _ => Ok(()),
        }
    }

    /// Records that a server has lost its epoch files.
    pub(crate) fn forget_epochs(&mut self, server: usize) {
        self.accepted_epoch.remove(&server);
    }

    /// Checks an epoch saved by a voter whose log is durable up to `durable`.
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
                "saves epoch {epoch} after accepting epoch {accepted_epoch}"
            ));
        }
        *accepted_epoch = epoch;
        if file == EpochFile::Accepted {
            return Ok(());
        }
        // The leader is the first to save an epoch as its current one.
        let history = *self.histories.entry(epoch).or_insert(durable);
        if durable < history {
            return violation(format!("joins epoch {epoch} at {durable}, before {history}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use base::Epoch;

    use super::*;

    const FIRST: Zxid = Zxid(1 << 32 | 1);

    fn packets() -> Vec<Packet<()>> {
        vec![
            Packet::LearnerInfo(node::zab::LearnerInfo::follower(Epoch::ZERO)),
            Packet::LeaderInfo(Epoch(1), base::Capabilities::NONE),
            Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO },
            Packet::Diff(Zxid::ZERO),
            Packet::NewLeader(Epoch(1), None),
            Packet::Ack(Epoch(1).start_zxid()),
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
