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
pub enum Milestone {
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

impl Milestone {
    pub(crate) const ALL: [Milestone; 7] = [
        Milestone::Greeting,
        Milestone::Epoch,
        Milestone::Promise,
        Milestone::History,
        Milestone::EndOfHistory,
        Milestone::Adoption,
        Milestone::Service,
    ];

    /// The one that a packet is, or else the one that it may come behind.
    pub(crate) fn of<P>(packet: &Packet<P>) -> Result<Milestone, Milestone> {
        match packet {
            Packet::Info { .. } => Ok(Milestone::Greeting),
            Packet::NewEpoch(_) => Ok(Milestone::Epoch),
            Packet::Promise { .. } => Ok(Milestone::Promise),
            Packet::Diff(_) | Packet::Trunc(_) | Packet::Snap(_) => Ok(Milestone::History),
            Packet::NewLeader(_) => Ok(Milestone::EndOfHistory),
            Packet::Ack(zxid) if zxid.counter() == 0 => Ok(Milestone::Adoption),
            Packet::UpToDate => Ok(Milestone::Service),
            Packet::Proposal(..) | Packet::Commit(_) | Packet::Inform(..) => {
                Err(Milestone::History)
            }
            Packet::Rejected(_) => Err(Milestone::Greeting),
            Packet::Ping(_) => Err(Milestone::EndOfHistory),
            Packet::Ack(_) | Packet::Pong(_) => Err(Milestone::Adoption),
        }
    }
}

/// What members have said and written down so far.
#[derive(Debug, Default)]
pub(crate) struct Conduct {
    /// How many milestones each link has behind it.
    links: BTreeMap<u64, usize>,
    /// The newest epoch that each server has promised to keep to.
    promised: BTreeMap<usize, i64>,
    /// The end of the history with which each epoch began.
    histories: BTreeMap<i64, Zxid>,
}

impl Conduct {
    /// A server says something on a link, while its disk holds everything up to `durable`.
    pub(crate) fn see_word<P>(
        &mut self,
        link: u64,
        packet: &Packet<P>,
        durable: Zxid,
    ) -> Result<(), Violation> {
        let passed = self.links.entry(link).or_default();
        let wrong = |what| Err(Violation::new("conduct", what));
        match Milestone::of(packet) {
            // Two may turn to each other at once.
            Ok(Milestone::Greeting) => *passed = 1,
            Ok(next) if next as usize == *passed => *passed += 1,
            Ok(next) => return wrong(format!("says {next:?} behind {passed} such words")),
            Err(first) if first as usize >= *passed => {
                return wrong(format!("says before {first:?} what must come behind it"));
            }
            Err(_) => {}
        }
        match packet {
            Packet::Ack(zxid) if zxid.counter() > 0 && *zxid > durable => {
                wrong(format!("acknowledges {zxid}, and its disk holds {durable}"))
            }
            _ => Ok(()),
        }
    }

    /// A voter has written an epoch down, while its disk holds everything up to `durable`.
    pub(crate) fn see_epoch(
        &mut self,
        server: usize,
        (file, epoch): (EpochFile, i64),
        durable: Zxid,
    ) -> Result<(), Violation> {
        let wrong = |what| Err(Violation::new("epochs", what));
        let promised = self.promised.entry(server).or_default();
        if epoch < *promised {
            return wrong(format!("goes back to epoch {epoch}, and has promised {promised}"));
        }
        *promised = epoch;
        if file == EpochFile::Accepted {
            return Ok(());
        }
        // The first to take part in an epoch is its leader.
        let history = *self.histories.entry(epoch).or_insert(durable);
        if durable < history {
            return wrong(format!("takes part in epoch {epoch} with {durable} of {history}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Zxid = Zxid(1 << 32 | 1);

    fn talk() -> Vec<Packet<()>> {
        vec![
            Packet::Info { accepted: 0 },
            Packet::NewEpoch(1),
            Packet::Promise { current: Some(0), last: Zxid::ZERO },
            Packet::Diff(Zxid::ZERO),
            Packet::NewLeader(1),
            Packet::Ack(Zxid(1 << 32)),
            Packet::Ack(FIRST),
        ]
    }

    fn is_allowed(talk: &[Packet<()>], durable: Zxid) -> bool {
        let mut conduct = Conduct::default();
        talk.iter().all(|packet| conduct.see_word(1, packet, durable).is_ok())
    }

    #[test]
    fn no_word_comes_before_its_turn_nor_before_the_disk() {
        assert!(is_allowed(&talk(), FIRST) && !is_allowed(&talk(), Zxid::ZERO));
        for place in 1..talk().len() {
            let mut talk = talk();
            talk.swap(place - 1, place);
            assert!(!is_allowed(&talk, FIRST), "{talk:?}");
        }
    }

    #[test]
    fn promises_are_kept_and_epochs_come_behind_their_history() {
        let mut conduct = Conduct::default();
        assert!(conduct.see_epoch(0, (EpochFile::Current, 2), FIRST).is_ok());
        assert!(conduct.see_epoch(0, (EpochFile::Accepted, 1), FIRST).is_err());
        assert!(conduct.see_epoch(1, (EpochFile::Accepted, 2), Zxid::ZERO).is_ok());
        assert!(conduct.see_epoch(1, (EpochFile::Current, 2), Zxid::ZERO).is_err());
    }
}
