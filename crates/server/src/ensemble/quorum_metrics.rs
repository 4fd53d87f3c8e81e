use std::collections::VecDeque;

use base::Zxid;
use node::zab::Packet;
use node::{DiskOp, MemberEffect, PeerInput, PeerMessage, ServerMode};

use crate::metrics::{Counter, Recorder, Summary};

/// So many groups of proposals at most are timed.
const PROPOSED_MAX: usize = 4096;

/// How long a member looks for a leader, and what it does for the others: for the metrics, from what the brain orders and hears.
#[derive(Default)]
pub(crate) struct QuorumMetrics {
    /// Since when there is no leader, in milliseconds.
    looking_since_ms: Option<i64>,
    /// Since when it makes its log another's, or has others make it theirs.
    syncing_since_ms: Option<i64>,
    is_leader: bool,
    /// The last that was told to be decided.
    committed: Zxid,
    /// Groups of proposals that are not decided, and since when.
    proposed: VecDeque<(Zxid, i64)>,
}

impl QuorumMetrics {
    pub(crate) fn record_effect(
        &mut self,
        effect: &MemberEffect,
        now_ms: i64,
        recorder: &Recorder,
    ) {
        match effect {
            MemberEffect::StartElection(_) => {
                recorder.add(Counter::LookingCount, 1);
                *self =
                    QuorumMetrics { looking_since_ms: Some(now_ms), ..QuorumMetrics::default() };
            }
            // The first that anybody does who was elected, or has heard who was.
            MemberEffect::Connect(_) | MemberEffect::Disk(DiskOp::SaveAcceptedEpoch(_))
                if self.syncing_since_ms.is_none() =>
            {
                self.syncing_since_ms = Some(now_ms);
                sample_since(recorder, Summary::ElectionTime, self.looking_since_ms, now_ms);
            }
            MemberEffect::StartServing(mode, _) => {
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
            MemberEffect::Disk(DiskOp::Append(append)) if self.is_leader => {
                recorder.add(Counter::ProposalCount, append.entries.len() as u64);
                // Where there is no learner, nobody is ever told what is decided.
                if self.proposed.len() == PROPOSED_MAX {
                    self.proposed.pop_front();
                }
                self.proposed.push_back((append.position.zxid, now_ms));
            }
            MemberEffect::Send(_, PeerMessage::Zab(packet)) => {
                self.record_sent(packet, now_ms, recorder)
            }
            _ => {}
        }
    }

    fn record_sent(&mut self, packet: &Packet<node::Entry>, now_ms: i64, recorder: &Recorder) {
        match packet {
            Packet::Diff(_) | Packet::Trunc(_) => recorder.add(Counter::DiffCount, 1),
            Packet::Snap(_) => recorder.add(Counter::SnapCount, 1),
            // All learners are told: the first of them counts.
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
