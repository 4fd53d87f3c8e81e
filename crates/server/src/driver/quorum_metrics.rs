//! Derives the election, synchronization and proposal metrics from the core's effects and inputs.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Now, ServerId, Zxid};
use metrics::{Counter, Metrics, Recorder, Summary};
use node::zab::Packet;
use node::{AppendBatch, DiskOp, Effect, Input, PeerInput, PeerMessage, ServerCore, ServerMode};
use wire::{LeaseRequest, Limits, Reader, TxnHeader};

use super::election_times::{ElectionTimes, sample_since};
use super::follower_lag::FollowerLag;
use super::links::PeerLinks;
use super::shell::Connections;

/// Maximum number of proposal batches that are timed at once.
const PROPOSED_MAX: usize = 4096;

/// The interval between two surveys of the sessions' queues, and the connections that one survey
/// looks at. A survey holds the driver's lock.
const SURVEY_INTERVAL_MS: i64 = 1000;
const SURVEYED_MAX: usize = 1024;

/// The learners that are being synchronized in one mode, from the files or the tree.
#[derive(Default)]
pub(crate) struct Transfers(AtomicU64);

impl Transfers {
    /// Runs a transfer, and samples how many are in progress at its start and at its end.
    pub(crate) fn run<T>(&self, summary: Summary, to: &Metrics, send: impl FnOnce() -> T) -> T {
        to.sample(summary, self.0.fetch_add(1, Ordering::Relaxed) + 1);
        let result = send();
        to.sample(summary, self.0.fetch_sub(1, Ordering::Relaxed) - 1);
        result
    }
}

/// What an effect is recorded with.
pub(crate) struct EffectContext<'c> {
    pub(crate) now_ms: i64,
    pub(crate) core: &'c ServerCore,
    pub(crate) links: &'c PeerLinks,
    pub(crate) recorder: &'c Recorder,
}

/// The timestamps needed for a member's quorum metrics.
#[derive(Default)]
pub(crate) struct QuorumMetrics {
    pub(crate) election: ElectionTimes,
    is_leader: bool,
    is_follower: bool,
    /// The last zxid and the proposal time of each uncommitted batch.
    proposed: VecDeque<(Zxid, i64)>,
    /// The last zxid and the first timestamp of each batch that is not durable yet.
    unsynced: VecDeque<(Zxid, i64)>,
    pub(crate) followers: FollowerLag,
    next_survey_ms: i64,
}

impl QuorumMetrics {
    pub(crate) fn record_effect(&mut self, effect: &Effect, cx: &EffectContext<'_>) {
        let EffectContext { now_ms, recorder, .. } = *cx;

        match effect {
            Effect::StartElection(_) => {
                *self = QuorumMetrics { election: self.election, ..QuorumMetrics::default() };
                self.election.record_looking(now_ms, recorder);
            }
            // The first effect after an election: `Connect` in a learner, `SaveAcceptedEpoch` in
            // the leader.
            Effect::Connect(_)
            | Effect::ConnectToMaster(_)
            | Effect::Disk(DiskOp::SaveAcceptedEpoch(_)) => {
                let is_observer =
                    cx.links.view().membership.committed.observers.contains(&cx.links.me);
                self.election.record_elected(is_observer, now_ms, recorder);
            }
            Effect::StartServing(mode, _) => self.record_serving(*mode, cx),
            Effect::Append(append) => self.record_append(append, now_ms, recorder),
            Effect::Send(to, PeerMessage::Zab(packet)) => self.record_sent(*to, packet, cx),
            _ => {}
        }
    }

    fn record_serving(&mut self, mode: ServerMode, cx: &EffectContext<'_>) {
        self.is_leader = mode == ServerMode::Leading;
        self.is_follower = mode == ServerMode::Following;
        if self.is_leader {
            self.followers.track(cx.links.me);
        }

        self.election.record_serving(mode, cx.now_ms, cx.recorder);
    }

    fn record_append(&mut self, append: &AppendBatch, now_ms: i64, recorder: &Recorder) {
        let last = append.position.zxid;
        if (self.is_leader || self.is_follower)
            && self.unsynced.len() < PROPOSED_MAX
            && let Some(time_ms) = timestamp(&append.bytes)
        {
            self.unsynced.push_back((last, time_ms));
        }

        if self.is_leader {
            recorder.add(Counter::ProposalCount, append.entries.len() as u64);

            // A leader without learners sends no commits, so the queue needs a bound.
            if self.proposed.len() == PROPOSED_MAX {
                self.proposed.pop_front();
            }
            self.proposed.push_back((last, now_ms));
            self.followers.record_proposed(last, now_ms);
        }
    }

    fn record_sent(&mut self, to: ServerId, packet: &Packet<node::Entry>, cx: &EffectContext<'_>) {
        let EffectContext { now_ms, core, links, recorder } = *cx;

        match packet {
            Packet::Diff(_) | Packet::Trunc(_) => {
                recorder.add(Counter::DiffCount, 1);
                // A DIFF from memory is queued at once, so it ends as it starts.
                let others = links.diffs.0.load(Ordering::Relaxed);
                recorder.sample(Summary::InflightDiffCount, others + 1);
                recorder.sample(Summary::InflightDiffCount, others);
            }
            Packet::NewLeader(..) => {
                self.followers
                    .retain(|server| server == links.me || links.link_to(server).is_some());
                self.followers.track(to);
            }
            // An observer acknowledges no proposals.
            Packet::Ping(_) if self.is_leader && core.synced_observers().all(|it| it != to) => {
                self.followers.record_ping(to, now_ms, recorder);
            }
            Packet::Snap(_) => recorder.add(Counter::SnapCount, 1),
            Packet::Commit(zxid) | Packet::Inform(zxid, _) => {
                while let Some((_, since_ms)) =
                    self.proposed.pop_front_if(|(last, _)| *last <= *zxid)
                {
                    sample_since(recorder, Summary::QuorumAckLatency, Some(since_ms), now_ms);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn record_input(&mut self, input: &Input, me: ServerId, now: Now, to: &Recorder) {
        match input {
            Input::Peer(PeerInput::Message(from, PeerMessage::Zab(packet))) => match packet {
                // As in Java, the proposals of a DIFF do not count.
                Packet::Proposal(_, txn) if self.is_follower => {
                    to.add(Counter::LearnerProposalReceivedCount, 1);
                    if let Some(time_ms) = timestamp(txn) {
                        sample_age(to, Summary::ProposalLatency, time_ms, now);
                    }
                }
                Packet::LeaderInfo(..) => self.election.record_syncing(now.mono_ms),
                Packet::LearnerInfo(_) => self.followers.retain(|server| server != *from),
                Packet::Ack(zxid) => self.followers.record_ack(*from, *zxid, now.mono_ms, to),
                _ => {}
            },
            Input::Peer(PeerInput::Message(
                _,
                PeerMessage::Revalidate(_)
                | PeerMessage::LeaseRequest(_, LeaseRequest::Attach { .. }),
            )) => {
                to.add(Counter::RevalidateCount, 1);
            }
            Input::Persisted(position) => self.record_persisted(position.zxid, me, now, to),
            _ => {}
        }
    }

    fn record_persisted(&mut self, zxid: Zxid, me: ServerId, now: Now, to: &Recorder) {
        while let Some((_, time_ms)) = self.unsynced.pop_front_if(|(last, _)| *last <= zxid) {
            sample_age(to, Summary::ProposalAckCreationLatency, time_ms, now);
        }

        // The leader sends itself no ACK, so its fsync counts as one.
        self.followers.record_ack(me, zxid, now.mono_ms, to);
    }

    /// Samples the sessions' queues, if that is due. With many connections, it extrapolates.
    pub(crate) fn survey_queues(&mut self, clients: &Connections, now_ms: i64, to: &Recorder) {
        if now_ms < self.next_survey_ms || clients.is_empty() {
            return;
        }
        self.next_survey_ms = now_ms + SURVEY_INTERVAL_MS;

        let lengths = clients.values().take(SURVEYED_MAX).map(|it| it.state.gate.in_flight());
        let mut pending = 0;
        for length in lengths.filter(|length| *length > 0) {
            to.sample(Summary::RequestsInSessionQueue, length as u64);
            pending += 1;
        }

        let pending = pending * clients.len() / clients.len().min(SURVEYED_MAX);
        to.sample(Summary::PendingSessionQueueSize, pending as u64);
    }
}

/// The time at which the leader has prepared a transaction, on its wall clock.
fn timestamp(txn: &[u8]) -> Option<i64> {
    Some(Reader::new(txn, Limits::new(0, 0)).read::<TxnHeader>().ok()?.time_ms)
}

/// Samples the time since a timestamp. As in Java, a negative one is left out.
fn sample_age(recorder: &Recorder, summary: Summary, time_ms: i64, now: Now) {
    if let Ok(age_ms) = u64::try_from(now.wall_ms.saturating_sub(time_ms)) {
        recorder.sample(summary, age_ms);
    }
}
