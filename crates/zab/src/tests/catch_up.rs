//! A follower that reads a long backlog after its snapshot.

use base::{Epoch, ServerId, Zxid};

use super::random::TIMING;
use crate::*;

const FOLLOWER: ServerId = ServerId(1);

/// Leads one follower, which has just acknowledged a snapshot and has one proposal to read.
fn leader() -> Peer<u32> {
    let me = ServerId(2);
    let config = QuorumConfig::new(Quorum::Majority([FOLLOWER, me].into()), [].into());
    let last = Zxid(1 << 32 | 9);
    let history = History::recovered(last, [], Zxid::ZERO, Retention { count: 9, bytes: 99 });
    let initial = InitialState::new(Epochs { accepted: Epoch(1), current: Epoch(1) }, history);
    let mut peer = Peer::new(me, config, TIMING, initial, 0);
    let vote = Vote { epoch: Epoch(1), zxid: last, leader: me };
    let received = |packet| Input::Received(FOLLOWER, packet);
    for input in [
        Input::Notified(FOLLOWER, Notification { state: State::Looking, vote, round: 1 }),
        received(Packet::LearnerInfo(LearnerInfo::follower(Epoch::ZERO))),
        Input::AcceptedEpochSaved(Epoch(2)),
        received(Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO }),
        Input::CurrentEpochSaved(Epoch(2)),
        Input::TransferSent(FOLLOWER),
        received(Packet::Ack(Epoch(2).start_zxid())),
    ] {
        peer.handle(0, input);
    }
    let zxid = peer.propose(0, 7).expect("the peer leads");
    peer.handle(0, Input::Persisted(peer.history().position(zxid)));
    peer
}

/// True if the leader drops a follower that acknowledges nothing, and answers pings as given.
fn is_dropped(answer: impl Fn(PingSeq) -> PingSeq) -> bool {
    let mut peer = leader();
    let mut now_ms = 0;
    while now_ms < 4 * TIMING.sync_ms {
        now_ms = peer.poll_timeout().expect("a leader always has a timer");
        peer.handle(now_ms, Input::Tick);
        while let Some(effect) = peer.poll_effect() {
            if let Effect::Send(_, Packet::Ping(ping)) = effect {
                peer.handle(now_ms, Input::Received(FOLLOWER, Packet::Pong(answer(ping))));
            }
        }
        if peer.learners().next().is_none() {
            return true;
        }
    }
    false
}

#[test]
fn a_follower_is_not_dropped_while_it_reads_its_backlog() {
    assert!(!is_dropped(|ping| ping - 1));
}

#[test]
fn a_follower_that_has_caught_up_must_acknowledge() {
    assert!(is_dropped(|ping| ping));
}
