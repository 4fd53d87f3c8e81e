//! Derives the election, synchronization and proposal metrics from the core's effects and inputs.

use std::collections::VecDeque;

use base::Zxid;
use node::zab::Packet;
use node::{DiskOp, Effect, PeerInput, PeerMessage, ServerMode};

use crate::metrics::{Counter, Recorder, Summary};

/// Maximum number of proposal batches that are timed at once.
const PROPOSED_MAX: usize = 4096;

/// The timestamps needed for a member's quorum metrics.
#[derive(Default)]
pub(crate) struct QuorumMetrics {
    /// When the election started.
    looking_since_ms: Option<i64>,
    /// When the election ended and synchronization started.
    syncing_since_ms: Option<i64>,
    is_leader: bool,
    /// The last zxid announced as committed.
    committed: Zxid,
    /// The last zxid and the proposal time of each uncommitted batch.
    proposed: VecDeque<(Zxid, i64)>,
}

impl QuorumMetrics {
    pub(crate) fn record_effect(&mut self, effect: &Effect, now_ms: i64, recorder: &Recorder) {
        match effect {
            Effect::StartElection(_) => {
                recorder.add(Counter::LookingCount, 1);
                *self =
                    QuorumMetrics { looking_since_ms: Some(now_ms), ..QuorumMetrics::default() };
            }
            // The first effect after an election: `Connect` in a learner, `SaveAcceptedEpoch` in
            // the leader.
            Effect::Connect(_)
            | Effect::ConnectToMaster(_)
            | Effect::Disk(DiskOp::SaveAcceptedEpoch(_))
                if self.syncing_since_ms.is_none() =>
            {
                self.syncing_since_ms = Some(now_ms);
                sample_since(recorder, Summary::ElectionTime, self.looking_since_ms, now_ms);
            }
            Effect::StartServing(mode, _) => {
                self.is_leader = *mode == ServerMode::Leading;
                let sync_summary = match mode {
                    ServerMode::Following => Some(Summary::FollowerSyncTime),
                    ServerMode::Observing => Some(Summary::ObserverSyncTime),
                    ServerMode::Standalone
                    | ServerMode::Looking
                    | ServerMode::ReadOnly
                    | ServerMode::Leading => None,
                };
                if let Some(summary) = sync_summary {
                    sample_since(recorder, summary, self.syncing_since_ms, now_ms);
                }
                if *mode != ServerMode::ReadOnly {
                    sample_since(recorder, Summary::UnavailableTime, self.looking_since_ms, now_ms);
                    sample_since(
                        recorder,
                        Summary::LeaderUnavailableTime,
                        self.looking_since_ms,
                        now_ms,
                    );
                }
            }
            Effect::Append(append) if self.is_leader => {
                recorder.add(Counter::ProposalCount, append.entries.len() as u64);
                // A leader without learners sends no commits, so the queue needs a bound.
                if self.proposed.len() == PROPOSED_MAX {
                    self.proposed.pop_front();
                }
                self.proposed.push_back((append.position.zxid, now_ms));
            }
            Effect::Send(_, PeerMessage::Zab(packet)) => self.record_sent(packet, now_ms, recorder),
            _ => {}
        }
    }

    fn record_sent(&mut self, packet: &Packet<node::Entry>, now_ms: i64, recorder: &Recorder) {
        match packet {
            Packet::Diff(_) | Packet::Trunc(_) => recorder.add(Counter::DiffCount, 1),
            Packet::Snap(_) => recorder.add(Counter::SnapCount, 1),
            // A commit is sent to every learner; count it once.
            Packet::Commit(zxid) | Packet::Inform(zxid, _)
                if self.is_leader && *zxid > self.committed =>
            {
                self.committed = *zxid;
                recorder.add(Counter::CommitCount, 1);
                while let Some((_, since_ms)) =
                    self.proposed.pop_front_if(|(last, _)| *last <= *zxid)
                {
                    sample_since(recorder, Summary::QuorumAckLatency, Some(since_ms), now_ms);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn record_input(input: &PeerInput, recorder: &Recorder) {
        let counter = match input {
            PeerInput::Message(_, PeerMessage::Zab(Packet::Proposal(..))) => {
                Counter::LearnerProposalReceivedCount
            }
            PeerInput::Message(_, PeerMessage::Zab(Packet::Commit(_))) => {
                Counter::LearnerCommitReceivedCount
            }
            PeerInput::Message(_, PeerMessage::Revalidate(_)) => Counter::RevalidateCount,
            _ => return,
        };
        recorder.add(counter, 1);
    }
}

fn sample_since(recorder: &Recorder, summary: Summary, since_ms: Option<i64>, now_ms: i64) {
    if let Some(since_ms) = since_ms {
        recorder.sample(summary, u64::try_from(now_ms - since_ms).unwrap_or(0));
    }
}
