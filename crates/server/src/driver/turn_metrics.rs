//! Counts what one turn of the core does, and records it at the end, so that a request costs only
//! an increment.
//!
//! Java's request processors map to the two phases of a turn (C-118): handling the inbox is its
//! prepare stage, and applying a commit batch its commit stage. As in Java, only members record the
//! commit stage.

use std::time::Instant;

use metrics::{Counter, Recorder, Summary};
use node::zab::Packet;
use node::{
    ClientInput, Completion, ConnectionState, Input, PeerInput, PeerMessage, ServerCore, ServerMode,
};
use wire::OpCode;

/// The counts and times of one turn.
pub(crate) struct TurnMetrics<'r> {
    recorder: &'r Recorder,
    /// The mode at the start of the turn.
    mode: ServerMode,
    started: Instant,
    taken: Taken,
    /// A run of admitted requests that have waited equally long: the time, and their number.
    admitted: (u64, u64),
    /// A run of applied transactions of equal age: that age, and their number.
    committed: (Option<u64>, u64),
    /// When the input that is being handled began, if it is a `closeSession`.
    close_started: Option<Instant>,
    /// When the inbox was handled; `None` before that, or if nothing needs the time.
    handled: Option<Instant>,
    /// When the first transaction was applied.
    locked: Option<Instant>,
    applied: Applied,
}

/// What the turn has taken from the inbox.
#[derive(Clone, Copy, Default)]
struct Taken {
    writes: u64,
    forwarded: u64,
    has_proposals: bool,
    has_commits: bool,
}

/// What the turn has applied and answered.
#[derive(Default)]
struct Applied {
    txns: u64,
    own_writes: u64,
    reads: u64,
    /// The reads since the last write.
    reads_after_write: u64,
    emptied_queues: u64,
}

impl<'r> TurnMetrics<'r> {
    pub(crate) fn new(recorder: &'r Recorder, mode: ServerMode, started: Instant) -> Self {
        TurnMetrics {
            recorder,
            mode,
            started,
            taken: Taken::default(),
            admitted: (0, 0),
            committed: (None, 0),
            close_started: None,
            handled: None,
            locked: None,
            applied: Applied::default(),
        }
    }

    pub(super) fn is_member(&self) -> bool {
        self.mode != ServerMode::Standalone
    }

    fn is_primary(&self) -> bool {
        matches!(self.mode, ServerMode::Standalone | ServerMode::Leading)
    }

    #[inline]
    pub(crate) fn record_input(&mut self, input: &Input) {
        self.end_close();

        let op = match input {
            Input::Client(ClientInput::Requested { op, .. }) => {
                self.taken.writes += u64::from(op.is_write());
                op.code()
            }
            Input::Peer(PeerInput::Message(_, PeerMessage::Request(request))) => {
                self.taken.forwarded += u64::from(self.is_primary());
                request.op
            }
            Input::Peer(PeerInput::Message(_, PeerMessage::Zab(packet))) => {
                self.taken.has_proposals |= matches!(packet, Packet::Proposal(..));
                self.taken.has_commits |= matches!(packet, Packet::Commit(_));
                return;
            }
            _ => return,
        };

        if op == OpCode::CloseSession.code() && self.is_primary() {
            self.close_started = Some(Instant::now());
        }
    }

    #[inline]
    fn end_close(&mut self) {
        if let Some(started) = self.close_started {
            self.close_started = None;
            self.recorder.sample_time(Summary::CloseSessionPrepTime, started.elapsed());
        }
    }

    #[inline]
    pub(crate) fn record_admitted(&mut self, waited_ms: u64) {
        if waited_ms != self.admitted.0 {
            self.flush_admitted();
        }
        self.admitted = (waited_ms, self.admitted.1 + 1);
    }

    fn flush_admitted(&mut self) {
        let (waited_ms, count) = std::mem::take(&mut self.admitted);
        if count > 0 {
            self.recorder.add(Counter::PrepProcessorRequestQueued, count);
            self.recorder.sample_many(Summary::RequestThrottleQueueTimeMs, waited_ms, count);
            self.recorder.sample_many(Summary::PrepProcessorQueueTimeMs, waited_ms, count);
        }
    }

    /// Ends the first phase, which has taken this many requests of this server's clients.
    pub(crate) fn end_inbox(&mut self, requests: u64, core: &ServerCore) {
        self.end_close();

        // The clock is read only if a metric needs the time.
        let Taken { writes, forwarded, has_proposals, .. } = self.taken;
        let is_master = has_proposals && core.served_observers().is_some();
        let will_apply = self.is_member() && core.has_committed();
        if requests + forwarded == 0 && !is_master && !will_apply {
            return;
        }

        let recorder = self.recorder;
        let took = *self.handled.insert(Instant::now()) - self.started;
        if is_master {
            recorder.sample_time(Summary::OmProposalProcessTimeMs, took);
        }
        if requests + forwarded > 0 {
            recorder.sample(Summary::PrepProcessorQueueSize, requests + forwarded);
            recorder.sample_time(Summary::PrepProcessTime, took);
        }

        if forwarded > 0 {
            recorder.add(Counter::PrepProcessorRequestQueued, forwarded);
            recorder.sample(Summary::LearnerRequestProcessorQueueSize, forwarded);
        }
        if self.mode == ServerMode::Leading && writes + forwarded > 0 {
            recorder.sample_time(Summary::ProposalProcessTime, took);
        }

        if self.is_member() && requests > 0 {
            recorder.add(Counter::RequestCommitQueued, requests);
            recorder.sample(Summary::WriteCommitProcReqQueued, writes);
            recorder.sample(Summary::ReadCommitProcReqQueued, requests.saturating_sub(writes));
        }
    }

    /// Called before a transaction is applied, with the time since its timestamp. That is `None` if
    /// the leader's clock is ahead.
    #[inline]
    pub(crate) fn record_commit(&mut self, age_ms: Option<u64>) {
        if age_ms != self.committed.0 {
            self.flush_committed();
        }
        self.committed = (age_ms, self.committed.1 + 1);

        if self.is_member() {
            self.locked.get_or_insert_with(Instant::now);
            self.applied.txns += 1;
        }
    }

    fn flush_committed(&mut self) {
        let (age_ms, count) = std::mem::take(&mut self.committed);

        // One COMMIT can stand for many of Java's, so these count transactions.
        let is_learner = matches!(self.mode, ServerMode::Following | ServerMode::Observing);
        if is_learner {
            self.recorder.add(Counter::LearnerCommitReceivedCount, count);
        } else if self.mode == ServerMode::Leading {
            self.recorder.add(Counter::CommitCount, count);
        }

        let Some(age_ms) = age_ms else { return };
        self.recorder.sample_many(Summary::PropagationLatency, age_ms, count);
        // A learner applies a commit in the turn in which it arrives.
        if is_learner {
            self.recorder.sample_many(Summary::CommitPropagationLatency, age_ms, count);
        }
    }

    /// Called after queued requests of one connection are answered.
    pub(crate) fn record_answered(&mut self, run: &[Completion], state: &ConnectionState) {
        if self.locked.is_none() {
            return;
        }

        for answered in run {
            if answered.op.is_write() {
                self.flush_reads_after_write();
                self.applied.own_writes += 1;
            } else {
                self.applied.reads += 1;
                self.applied.reads_after_write += 1;
            }
        }
        self.applied.emptied_queues += u64::from(state.gate.in_flight() == 0);
    }

    fn flush_reads_after_write(&mut self) {
        let reads = std::mem::take(&mut self.applied.reads_after_write);
        if reads > 0 {
            self.recorder.sample(Summary::ReadsAfterWriteInSessionQueue, reads);
        }
    }

    /// Ends the second phase, and the turn.
    pub(crate) fn end_apply(&mut self, core: &ServerCore) {
        self.flush_admitted();
        self.flush_committed();

        let Some((handled, locked)) = self.handled.zip(self.locked) else { return };
        self.flush_reads_after_write();

        let recorder = self.recorder;
        let now = Instant::now();
        let Applied { txns, own_writes, reads, emptied_queues, .. } = self.applied;

        recorder.sample_time(Summary::CommitProcessTime, now - handled);
        let lock_wait = locked - handled;
        recorder.sample_time(Summary::TimeWaitingEmptyPoolInCommitProcessorReadMs, lock_wait);
        recorder.sample_time(Summary::WriteBatchTimeInCommitProcessor, now - locked);
        let each = (now - locked) / u32::try_from(txns).unwrap_or(u32::MAX);
        recorder.sample_times(Summary::WriteFinalProcTimeMs, each, txns);

        let waited = locked - self.started;
        let others = txns.saturating_sub(own_writes);
        recorder.sample_times(Summary::LocalWriteCommittedTimeMs, waited, own_writes);
        recorder.sample_times(Summary::ServerWriteCommittedTimeMs, waited, others);

        recorder.sample(Summary::CommitCommitProcReqQueued, txns);
        recorder.sample(Summary::WriteCommitProcIssued, txns);
        recorder.sample(Summary::ReadsIssuedFromSessionQueue, reads);
        recorder.sample(Summary::SessionQueuesDrained, emptied_queues);

        if self.taken.has_commits && core.served_observers().is_some() {
            recorder.sample_time(Summary::OmCommitProcessTimeMs, now - self.started);
        }
    }
}
