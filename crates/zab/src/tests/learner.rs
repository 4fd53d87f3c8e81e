//! Tests of a single learner. The test acts as its leader, and can send sequences that only Java
//! leaders send.

use std::vec::Vec;

use base::{Capabilities, Epoch, ServerId, Zxid};

use super::random::TIMING;
use crate::*;

const LEADER: ServerId = ServerId(3);

/// A learner whose log ends at `last`, connected to its leader.
fn learner(last: Zxid) -> Peer<u32> {
    let ensemble = QuorumConfig::new(Quorum::Majority((1..=3).map(ServerId).collect()), [].into());
    let history = History::recovered(last, [], Zxid::ZERO, Retention { count: 9, bytes: 99 });
    let epochs = Epochs { accepted: Epoch(5), current: Epoch(5) };
    let mut peer = Peer::new(ServerId(1), ensemble, TIMING, InitialState::new(epochs, history), 0);
    join(&mut peer);
    peer
}

/// Two servers report that [`LEADER`] leads.
fn join(peer: &mut Peer<u32>) {
    let vote = Vote { epoch: Epoch(6), zxid: Epoch(6).start_zxid(), leader: LEADER };
    for (from, state) in [(ServerId(2), State::Following), (LEADER, State::Leading)] {
        handle(peer, Input::Notified(from, Notification { state, vote, round: 9 }));
    }
}

/// Passes an input to the peer, and returns the effects. Connects and epoch saves complete at once;
/// appends wait for `persist`.
fn handle(peer: &mut Peer<u32>, input: Input<u32>) -> Vec<Effect<u32>> {
    peer.handle(1, input);
    let mut effects = Vec::new();
    while let Some(effect) = peer.poll_effect() {
        let done = match &effect {
            Effect::Connect(leader) => Some(Input::Connected(*leader)),
            Effect::SaveAcceptedEpoch(epoch) => Some(Input::AcceptedEpochSaved(*epoch)),
            Effect::SaveCurrentEpoch(epoch) => Some(Input::CurrentEpochSaved(*epoch)),
            _ => None,
        };
        done.into_iter().for_each(|done| peer.handle(1, done));
        effects.push(effect);
    }
    effects
}

fn receive(peer: &mut Peer<u32>, packet: Packet<u32>) -> Vec<Effect<u32>> {
    handle(peer, Input::Received(LEADER, packet))
}

/// Reports the appends among `effects` as durable.
fn persist(peer: &mut Peer<u32>, effects: &[Effect<u32>]) -> Vec<Effect<u32>> {
    let appended = effects.iter().filter_map(|effect| match effect {
        Effect::Append(position, _) => Some(*position),
        _ => None,
    });
    appended.flat_map(|position| handle(peer, Input::Persisted(position))).collect()
}

/// A Java leader with no commit in its epoch and no retained log sends the start of its epoch as
/// the last zxid.
#[test]
fn a_leader_that_is_idle_can_be_joined() {
    for missing in [0, 2] {
        let last = 5 << 32 | 12;
        let mut peer = learner(Zxid(last));
        let mut packets = Vec::from([
            Packet::LeaderInfo(Epoch(6), Capabilities::NONE),
            Packet::Diff(Epoch(6).start_zxid()),
        ]);
        for zxid in (1..=missing).map(|more| Zxid(last + more)) {
            packets.extend([Packet::Proposal(zxid, 7), Packet::Commit(zxid)]);
        }
        packets.extend([Packet::NewLeader(Epoch(6), None), Packet::UpToDate]);
        for packet in packets {
            let effects = receive(&mut peer, packet);
            persist(&mut peer, &effects);
        }
        assert_eq!(peer.followed_leader(), Some(LEADER));
        assert_eq!(peer.history().committed(), Zxid(last + missing));
    }
}

#[test]
fn a_gap_in_a_diff_makes_the_learner_ask_for_a_snapshot() {
    let last = 5 << 32 | 12;
    let mut peer = learner(Zxid(last));
    receive(&mut peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE));
    receive(&mut peer, Packet::Diff(Zxid(last + 2)));
    receive(&mut peer, Packet::Proposal(Zxid(last + 2), 7));
    join(&mut peer);
    peer.handle(TIMING.backoff_ms_max + 1, Input::Tick);
    handle(&mut peer, Input::Connected(LEADER));
    let empty = Packet::AckEpoch { current: None, last: Zxid::NONE };
    assert_eq!(
        receive(&mut peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE)),
        [Effect::Send(LEADER, empty)]
    );
}

/// Has a learner that has lost its link find [`LEADER`] again, up to ACKEPOCH.
fn rejoin(peer: &mut Peer<u32>, epoch: Epoch) {
    join(peer);
    peer.handle(TIMING.backoff_ms_max + 1, Input::Tick);
    handle(peer, Input::Connected(LEADER));
    receive(peer, Packet::LeaderInfo(epoch, Capabilities::NONE));
}

/// Sends a DIFF with this many transactions of epoch 6, and returns the last one.
fn send_diff(peer: &mut Peer<u32>, count: i64) -> Zxid {
    let start = Epoch(6).start_zxid().0;
    receive(peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE));
    receive(peer, Packet::Diff(Zxid(start + count)));

    for zxid in (1..=count).map(|counter| Zxid(start + counter)) {
        let effects = receive(peer, Packet::Proposal(zxid, 7));
        persist(peer, &effects);
        receive(peer, Packet::Commit(zxid));
    }
    Zxid(start + count)
}

#[test]
fn what_a_diff_has_brought_before_its_gap_is_not_lost() {
    for (count, commits_early) in [(i64::from(TIMING.in_flight_max) + 1, false), (2, true)] {
        let mut peer = learner(Zxid(5 << 32 | 12));
        let last = send_diff(&mut peer, count);
        if commits_early {
            handle(&mut peer, Input::HistoryFull);
        }
        receive(&mut peer, Packet::Proposal(Zxid(last.0 + 2), 7));

        rejoin(&mut peer, Epoch(6));
        let effects = receive(&mut peer, Packet::Snap(Zxid(last.0 + 2)));
        let [Effect::ReceiveSnapshot(position)] = effects[..] else { panic!("{effects:?}") };
        handle(&mut peer, Input::SnapshotReceived(position));
        assert_eq!(peer.replaced_overlap(), Overlap::Contained, "after {count}");
    }
}

/// A Java leader commits a transaction before it applies it, and compares a learner's log with what
/// it has applied.
#[test]
fn a_trunc_of_commits_is_tried_again_only_under_the_leader_that_has_just_sent_them() {
    for (epoch, trunc_at_ms, is_lost) in
        [(6, 2, false), (6, TIMING.init_ms, false), (6, TIMING.init_ms + 1, true), (7, 1, true)]
    {
        let mut peer = learner(Zxid(5 << 32 | 12));
        let last = send_diff(&mut peer, 2);
        receive(&mut peer, Packet::NewLeader(Epoch(6), None));
        receive(&mut peer, Packet::UpToDate);
        handle(&mut peer, Input::Disconnected(LEADER));

        // A failed attempt does not extend the time.
        let trunc = Input::Received(LEADER, Packet::Trunc(Zxid(last.0 - 1)));
        for (epoch, now_ms) in [(6, trunc_at_ms - 1), (epoch, trunc_at_ms)] {
            rejoin(&mut peer, Epoch(epoch));
            peer.handle(now_ms, trunc.clone());
        }

        let lost = Effect::Looking(Some(ElectionCause::LeaderLost(LeaderLostReason::CommitsLost)));
        let effects = Vec::from_iter(core::iter::from_fn(|| peer.poll_effect()));
        assert_eq!(effects.contains(&lost), is_lost, "epoch {epoch} at {trunc_at_ms}: {effects:?}");
        assert_eq!(peer.history().last(), last);
    }
}

/// A quorum that was put back to older files can use the epoch again, and overtake this log.
#[test]
fn a_refused_trunc_counts_if_the_next_diff_does_not_fit_at_all() {
    for fitting in [0, 1] {
        let mut peer = learner(Zxid(5 << 32 | 12));
        let last = send_diff(&mut peer, 2);
        receive(&mut peer, Packet::NewLeader(Epoch(6), None));
        receive(&mut peer, Packet::UpToDate);
        handle(&mut peer, Input::Disconnected(LEADER));

        let shared = Zxid(last.0 - 1);
        rejoin(&mut peer, Epoch(6));
        receive(&mut peer, Packet::Trunc(shared));

        rejoin(&mut peer, Epoch(6));
        receive(&mut peer, Packet::Diff(Zxid(last.0 + 2)));
        receive(&mut peer, Packet::Proposal(Zxid(last.0 + 1), 7));
        handle(&mut peer, Input::DiffMismatch(Zxid(last.0 + fitting)));

        assert_eq!(peer.syncs_with().is_some(), fitting == 1, "{fitting} fit");
        if fitting == 0 {
            rejoin(&mut peer, Epoch(6));
            let effects = receive(&mut peer, Packet::Snap(Zxid(last.0 + 2)));
            let [Effect::ReceiveSnapshot(position)] = effects[..] else { panic!("{effects:?}") };
            handle(&mut peer, Input::SnapshotReceived(position));
            assert_eq!(peer.replaced_overlap(), Overlap::LostAfter(shared));
        }
    }
}

/// Proposals may arrive faster than the disk fsyncs. Only the entries before NEWLEADER must be
/// durable.
#[test]
fn a_learner_need_not_catch_up_with_the_load() {
    let last = 5 << 32 | 12;
    let mut peer = learner(Zxid(last));
    let propose = |peer: &mut _, more| receive(peer, Packet::Proposal(Zxid(last + more), 7));
    receive(&mut peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE));
    receive(&mut peer, Packet::Diff(Zxid(last + 1)));
    let missing = propose(&mut peer, 1);
    receive(&mut peer, Packet::Commit(Zxid(last + 1)));
    receive(&mut peer, Packet::NewLeader(Epoch(6), None));
    let load = propose(&mut peer, 2);
    let effects = persist(&mut peer, &missing);
    let ack = Packet::Ack(Epoch(6).start_zxid());
    assert!(effects.contains(&Effect::SaveCurrentEpoch(Epoch(6))), "{effects:?}");
    assert!(effects.contains(&Effect::Send(LEADER, ack)), "{effects:?}");
    // Later proposals are acknowledged after NEWLEADER, once they are durable.
    assert!(!sends_ack(&receive(&mut peer, Packet::UpToDate)));
    assert!(sends_ack(&persist(&mut peer, &load)));
}

fn sends_ack(effects: &[Effect<u32>]) -> bool {
    effects.iter().any(|effect| matches!(effect, Effect::Send(_, Packet::Ack(_))))
}

/// The two servers have different election results, which is not a protocol violation.
#[test]
fn servers_that_follow_each_other_restart_the_election() {
    let effects = receive(
        &mut learner(Zxid(5 << 32 | 1)),
        Packet::LearnerInfo(LearnerInfo::follower(Epoch(5))),
    );
    assert!(
        effects.contains(&Effect::Looking(Some(ElectionCause::LeaderLost(
            LeaderLostReason::Disconnected
        )))),
        "{effects:?}"
    );
}

#[test]
fn a_learner_leaves_a_leader_that_sends_a_negative_epoch_or_snapshot() {
    let negative = Zxid::NONE.epoch();
    for (packets, reason) in [
        (
            &[Packet::LeaderInfo(negative, Capabilities::NONE)][..],
            LeaderLostReason::OldEpoch(negative),
        ),
        (
            &[Packet::LeaderInfo(Epoch(6), Capabilities::NONE), Packet::Snap(Zxid::NONE)],
            LeaderLostReason::ProtocolViolation,
        ),
    ] {
        let mut peer = learner(Zxid::ZERO);
        let effects: Vec<_> =
            packets.iter().flat_map(|it| receive(&mut peer, it.clone())).collect();
        let looking = Effect::Looking(Some(ElectionCause::LeaderLost(reason)));
        assert!(effects.contains(&looking), "{effects:?}");
    }
}

/// The log is durable only up to its last entry, whatever epoch start the TRUNC has named.
#[test]
fn a_proposal_below_the_target_of_a_trunc_is_acknowledged_only_once_durable() {
    let (last, next) = (Zxid(5 << 32 | 1), Zxid(5 << 32 | 2));
    let mut peer = learner(last);
    receive(&mut peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE));
    let effects = receive(&mut peer, Packet::Trunc(Epoch(6).start_zxid()));
    let [Effect::Truncate(position)] = effects[..] else { panic!("{effects:?}") };
    handle(&mut peer, Input::Persisted(position));
    receive(&mut peer, Packet::Proposal(next, 0));
    assert_eq!((position.zxid, peer.history().persisted()), (last, last));
}

/// Voter 1 of three, whose log ends at `last` with a change that adds server 4.
fn with_pending_change(last: Zxid) -> Peer<u32> {
    let config = |voters, version| {
        let quorum = Quorum::Majority((1..=voters).map(ServerId).collect());
        alloc::sync::Arc::new(QuorumConfig { version, ..QuorumConfig::new(quorum, [].into()) })
    };
    let membership = Membership { committed: config(3, Zxid(1)), pending: Some(config(4, last)) };
    let history = History::recovered(last, [], Zxid::ZERO, Retention { count: 9, bytes: 99 });
    let epochs = Epochs { accepted: last.epoch(), current: last.epoch() };
    Peer::new(
        ServerId(1),
        ConfigState::dynamic(membership),
        TIMING,
        InitialState::new(epochs, history),
        0,
    )
}

/// Until the snapshot is installed, a restart finds the change in the old log.
#[test]
fn new_leader_discards_only_the_pending_change_of_an_earlier_leader() {
    for (epoch, stays) in [(5, false), (6, true)] {
        let mut peer = with_pending_change(Epoch(epoch).start_zxid().next());
        let committed = peer.membership().committed.clone();
        join(&mut peer);
        receive(&mut peer, Packet::LeaderInfo(Epoch(6), Capabilities::NONE));
        let effects = receive(&mut peer, Packet::Snap(Zxid(4 << 32 | 1)));
        let [Effect::ReceiveSnapshot(position)] = effects[..] else { panic!("{effects:?}") };
        handle(&mut peer, Input::SnapshotReceived(position));
        receive(&mut peer, Packet::NewLeader(Epoch(6), Some(committed)));
        assert_eq!(peer.membership().pending.is_some(), stays);
    }
}
