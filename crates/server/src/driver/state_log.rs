//! Logs a member's state changes, its ensemble's id, and how a leader syncs each learner.

use base::{Epoch, ServerId, Zxid};
use node::zab::{
    ElectionCause, EnsembleId, ForeignServer, LeaderLostReason, Packet, StepDownReason,
};
use node::{DiskOp, Effect, PeerMessage, ServerCore, ServerMode};

/// The target of the lines that are only a state's name. Only Java's layout has them, and shows the
/// last component as their class.
pub const BARE_STATE_TARGET: &str = concat!(module_path!(), "::QuorumPeer");

const STARTING: &str = "STARTING";

/// Remembers the last state, so that each line can say how long that has lasted.
pub(crate) struct StateLog {
    state: &'static str,
    since_ms: i64,
    epoch: Option<u32>,
    leader: Option<i64>,
    ensemble: Option<EnsembleId>,
}

impl StateLog {
    pub(crate) fn new(now_ms: i64) -> StateLog {
        StateLog { state: STARTING, since_ms: now_ms, epoch: None, leader: None, ensemble: None }
    }

    /// When the member has entered its state; `None` before its first one.
    pub(crate) fn since_ms(&self) -> Option<i64> {
        (self.state != STARTING).then_some(self.since_ms)
    }

    /// Logs the effect if it changes the state or starts a sync.
    pub(crate) fn record(&mut self, effect: &Effect, me: ServerId, core: &ServerCore, now_ms: i64) {
        if matches!(effect, Effect::StartElection(_) | Effect::Disk(DiskOp::SaveIdentity(_))) {
            self.log_ensemble_id(me, core);
        }

        match effect {
            Effect::ForeignServer(conflict) => log_foreign_server(me, conflict),
            Effect::StartElection(cause) => self.log_looking(*cause, me, core, now_ms),
            Effect::StartServing(mode, epoch) => self.log_serving(*mode, *epoch, me, core, now_ms),
            Effect::Send(to, PeerMessage::Zab(Packet::Diff(zxid))) => {
                log_sync(me, *to, "DIFF", *zxid)
            }
            Effect::Send(to, PeerMessage::Zab(Packet::Trunc(zxid))) => {
                log_sync(me, *to, "TRUNC", *zxid)
            }
            Effect::DiffRejected(zxid) => tracing::warn!(
                %zxid,
                "the leader's DIFF does not fit this server's tree; asking for a snapshot"
            ),
            Effect::DiffUnverified(zxid) => tracing::info!(
                %zxid,
                "no digest shows that the leader's DIFF has no gap; asking for a snapshot"
            ),
            Effect::SendSnapshot { to, since, view, .. } => {
                let mode = if since.is_some() { "DIFF-from-log-or-SNAP" } else { "SNAP" };
                log_sync(me, *to, mode, view.last_zxid());
            }
            _ => {}
        }
    }

    /// Logs the committed id, at the start or when the server gets it.
    fn log_ensemble_id(&mut self, me: ServerId, core: &ServerCore) {
        let identity = core.identity_report().and_then(|report| report.identity);
        if let Some(identity) = identity
            && identity.is_committed
            && self.ensemble.replace(identity.id) != Some(identity.id)
        {
            tracing::info!(myid = me.0, ensemble = %identity.id, "ensemble id committed");
        }
    }

    /// Returns the previous state, and how long it has lasted in milliseconds.
    fn enter(&mut self, state: &'static str, now_ms: i64) -> (&'static str, i64) {
        let previous = (self.state, now_ms - self.since_ms);

        // A failed attempt to lead or follow is part of the same time without a leader.
        if state != self.state {
            self.state = state;
            self.since_ms = now_ms;
        }
        previous
    }

    fn log_serving(
        &mut self,
        mode: ServerMode,
        epoch: Epoch,
        me: ServerId,
        core: &ServerCore,
        now_ms: i64,
    ) {
        let myid = me.0;
        let state = match mode {
            ServerMode::Leading => "LEADING",
            ServerMode::Following => "FOLLOWING",
            ServerMode::Observing => "OBSERVING",
            ServerMode::ReadOnly => {
                tracing::warn!(myid, "no leader; serving in read-only mode");
                return;
            }
            ServerMode::Standalone | ServerMode::Looking => return,
        };

        let (from, after_ms) = self.enter(state, now_ms);
        let leader = if mode == ServerMode::Leading { Some(me) } else { core.leader() };
        self.epoch = Some(epoch.0);
        self.leader = leader.map(|leader| leader.0);

        let zxid = core.last_logged_zxid();
        tracing::info!(target: BARE_STATE_TARGET, "{state}");
        tracing::info!(
            myid, %from, after_ms, leader = self.leader, epoch = epoch.0, %zxid,
            failover_timeout_ms = core.failover_timeout_ms(),
            phrase = format!("{state} - LEADER ELECTION TOOK - {after_ms} MS"),
            "state changed to {state}; this server serves clients"
        );
        if mode == ServerMode::Leading && core.may_lack_writes() {
            tracing::warn!(
                myid, %zxid,
                "leading members without data; later writes may be missing"
            );
        }
    }

    fn log_looking(
        &mut self,
        cause: Option<ElectionCause>,
        me: ServerId,
        core: &ServerCore,
        now_ms: i64,
    ) {
        let (from, after_ms) = self.enter("LOOKING", now_ms);
        let myid = me.0;
        let zxid = core.last_logged_zxid();
        let zxid = if zxid == Zxid::NONE { "none".to_owned() } else { zxid.to_string() };
        let epoch = self.epoch.take();
        let leader = self.leader.take();

        if cause != Some(ElectionCause::Shutdown) {
            tracing::info!(target: BARE_STATE_TARGET, "LOOKING");
        }

        match cause {
            None => tracing::info!(
                myid, %from, after_ms, %zxid,
                "state changed to LOOKING; looking for a leader"
            ),
            Some(ElectionCause::Shutdown) => {
                tracing::info!(myid, %from, after_ms, leader, epoch, %zxid, "this server has left the ensemble");
            }
            Some(
                ElectionCause::SteppedDown(StepDownReason::Reconfigured(successor))
                | ElectionCause::LeaderLost(LeaderLostReason::Reconfigured(successor)),
            ) => tracing::info!(
                myid, %from, after_ms, leader, epoch, %zxid, successor = successor.0,
                "state changed to LOOKING; the new configuration changes the leader or this role"
            ),
            Some(ElectionCause::SteppedDown(StepDownReason::Transferred(successor))) => {
                tracing::info!(
                    myid, %from, after_ms, leader, epoch, %zxid, successor = successor.0,
                    "state changed to LOOKING; an operator has transferred the leadership"
                )
            }
            // Logged once the quarantine is durable.
            Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(_))) => {}
            Some(cause) => tracing::warn!(
                myid, %from, after_ms, leader, epoch, %zxid, why = describe_election_cause(cause),
                holds_clients = core.is_holding_clients(),
                "state changed to LOOKING; looking for a leader, and accepting no connections or writes until one is elected"
            ),
        }

        if cause == Some(ElectionCause::LeaderLost(LeaderLostReason::Resync)) {
            tracing::warn!(
                "resyncing by snapshot, because this server's tree differs from the leader's; the \
                 old files are kept as `replaced.*`"
            );
        }
    }
}

fn log_foreign_server(me: ServerId, conflict: &ForeignServer) {
    let describe = |id: Option<EnsembleId>| id.map_or_else(|| "none".into(), |id| id.to_string());
    let myid = me.0;
    let server = conflict.server.0;
    let own_id = describe(conflict.ours);
    let other_id = describe(conflict.theirs);

    if conflict.is_excluded && conflict.is_blank {
        tracing::error!(
            myid, server, %own_id, %other_id,
            "this server's data belongs to another ensemble, so it stays out and keeps its files; \
             the running ensemble has no znodes; to serve this data, stop all members, move the \
             others' version-2 away, and give them copies of this one's"
        );
    } else if conflict.is_excluded {
        tracing::error!(
            myid, server, %own_id, %other_id,
            "this server's data belongs to another ensemble, so it stays out and keeps its files; \
             if that server has the data that you want, stop this one and run `rookeeper recover \
             resync zoo.cfg`; to keep this data instead, stop all members and give the others \
             copies of its version-2; if this server is a clone, correct its server.N lines"
        );
    } else {
        tracing::error!(
            myid, server, %own_id, %other_id,
            "ignoring a server whose data belongs to another ensemble; `rookeeper status` shows the \
             remedy for the one that stays out; if one is a clone, correct its server.N lines"
        );
    }
}

fn log_sync(me: ServerId, learner: ServerId, mode: &str, zxid: Zxid) {
    tracing::info!(myid = me.0, server = learner.0, %mode, %zxid, "syncing learner");
}

fn describe_election_cause(cause: ElectionCause) -> String {
    match cause {
        ElectionCause::Shutdown => "shutting down".into(),
        ElectionCause::Restore => "a snapshot is restored".into(),
        ElectionCause::NewConfig => "new configuration".into(),
        ElectionCause::SteppedDown(reason) => match reason {
            StepDownReason::QuorumLost => "quorum lost".into(),
            StepDownReason::LogBehind(id) => format!("server {} has a newer history", id.0),
            StepDownReason::HigherEpoch(id) => {
                format!("server {} has accepted a newer epoch", id.0)
            }
            StepDownReason::ZxidRollover => "zxid rollover".into(),
            StepDownReason::Reconfigured(id) => format!("reconfiguration; server {} leads", id.0),
            StepDownReason::Transferred(id) => format!("leadership transferred to server {}", id.0),
            StepDownReason::NoDatabase => "elected without a database".into(),
            StepDownReason::DiskStalled => "disk stalled".into(),
        },
        ElectionCause::LeaderLost(reason) => match reason {
            LeaderLostReason::Timeout => "leader timed out".into(),
            LeaderLostReason::Silent => "leader silent for rookeeper.failoverTimeout".into(),
            LeaderLostReason::DiskStalled => "disk stalled".into(),
            LeaderLostReason::Disconnected => "no connection to the leader".into(),
            LeaderLostReason::OldEpoch(_) => "leader's epoch is older than acceptedEpoch".into(),
            LeaderLostReason::NeedsSnapshot => {
                "TRUNC goes too far back, or this server ran standalone; snapshot needed".into()
            }
            LeaderLostReason::Ahead(zxid) => format!("ahead of the leader, which is at {zxid}"),
            LeaderLostReason::Resync => "the tree differs from the leader's".into(),
            LeaderLostReason::ForeignEnsemble => "the leader is of another ensemble".into(),
            LeaderLostReason::Reconfigured(id) => format!("reconfiguration; server {} leads", id.0),
            LeaderLostReason::Gap => "leader's DIFF skips a transaction".into(),
            LeaderLostReason::CommitsLost => {
                "the leader lacks committed transactions, because its quorum was restored or the \
                 oracle authorized a server that was behind; they are kept only in `replaced.*`"
                    .into()
            }
            LeaderLostReason::CommitsUnapplied => {
                "the leader has not applied its last commits yet; trying again".into()
            }
            LeaderLostReason::ProtocolViolation => "protocol violation by the leader".into(),
        },
    }
}
