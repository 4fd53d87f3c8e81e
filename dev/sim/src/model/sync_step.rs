//! The steps of a learner's synchronization, which faults target and a checker orders.

use node::zab::Packet;

/// The packets of discovery and synchronization, in protocol order. Each is sent once per link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SyncStep {
    /// FOLLOWERINFO or OBSERVERINFO.
    LearnerInfo,
    /// LEADERINFO.
    LeaderInfo,
    /// ACKEPOCH.
    AckEpoch,
    /// DIFF, TRUNC or SNAP.
    History,
    /// NEWLEADER.
    NewLeader,
    /// The ACK of NEWLEADER.
    NewLeaderAck,
    /// UPTODATE.
    UpToDate,
}

impl SyncStep {
    pub(crate) const ALL: [SyncStep; 7] = [
        SyncStep::LearnerInfo,
        SyncStep::LeaderInfo,
        SyncStep::AckEpoch,
        SyncStep::History,
        SyncStep::NewLeader,
        SyncStep::NewLeaderAck,
        SyncStep::UpToDate,
    ];

    /// Returns `Ok` with the step that the packet is, or `Err` with the step that must precede it.
    pub(crate) fn of<P>(packet: &Packet<P>) -> Result<SyncStep, SyncStep> {
        match packet {
            Packet::LearnerInfo { .. } => Ok(SyncStep::LearnerInfo),
            Packet::LeaderInfo(..) => Ok(SyncStep::LeaderInfo),
            Packet::AckEpoch { .. } => Ok(SyncStep::AckEpoch),
            Packet::Diff(_) | Packet::Trunc(_) | Packet::Snap(_) => Ok(SyncStep::History),
            Packet::NewLeader(..) => Ok(SyncStep::NewLeader),
            Packet::Ack(zxid) if zxid.counter() == 0 => Ok(SyncStep::NewLeaderAck),
            Packet::UpToDate => Ok(SyncStep::UpToDate),
            Packet::Proposal(..)
            | Packet::Commit(_)
            | Packet::Inform(..)
            | Packet::CommitAndActivate(..)
            | Packet::InformAndActivate(..) => Err(SyncStep::History),
            Packet::Rejected(_) | Packet::Identity(_) => Err(SyncStep::LearnerInfo),
            Packet::Ping(_) | Packet::Failover(_) | Packet::TakeOver { .. } => {
                Err(SyncStep::NewLeader)
            }
            Packet::Logged(_) => Err(SyncStep::UpToDate),
            Packet::Ack(_) | Packet::Pong(_) => Err(SyncStep::NewLeaderAck),
        }
    }
}
