//! Random packets and votes, many of them invalid, must never trip an assertion.

use std::collections::VecDeque;
use std::sync::Arc;

use base::{Capabilities, Epoch, Prng, ServerId, Zxid, sample_or};

use super::random::TIMING;
use crate::*;

fn pick<T: Copy>(prng: &mut Prng, values: &[T]) -> T {
    values[usize::try_from(prng.below(values.len() as u64)).unwrap()]
}

/// An input from another server. Its numbers are mostly near the peer's own, so that it advances.
fn network_input(prng: &mut Prng, peer: &Peer<u32>, epoch: Epoch) -> Input<u32> {
    let odd = pick(prng, &[Epoch::ZERO, epoch.next(), epoch.next(), Epoch::MAX, Epoch(u32::MAX)]);
    let epoch = pick(prng, &[epoch, epoch, epoch, odd]);
    let (last, start) = (peer.history().last(), epoch.start_zxid());
    let zxids = [last, last.next(), last.next(), start, start.next(), last.epoch().start_zxid()];
    let odd = pick(prng, &[Zxid::NONE, Zxid::ZERO, Zxid(i64::MAX), Zxid(last.0.wrapping_sub(1))]);
    let zxid = if prng.below(8) == 0 { odd } else { pick(prng, &zxids) };
    let from = ServerId(pick(prng, &[2, 2, 2, 2, 2, 1, 3]));
    let packet = match prng.below(29) {
        0..4 => {
            let state =
                pick(prng, &[State::Looking, State::Leading, State::Following, State::Suspecting]);
            let vote = Vote { epoch, zxid, leader: ServerId(pick(prng, &[1, 2])) };
            let round = pick(prng, &[1, 50, i64::MAX, i64::MAX]);
            return Input::Notified(from, Notification { state, vote, round });
        }
        4 => return pick(prng, &[Input::Unreachable as fn(_) -> _, Input::Disconnected])(from),
        5 | 6 => Packet::LearnerInfo(LearnerInfo {
            is_observer: from == ServerId(3),
            supports_failover: !prng.one_in(4),
            takes_notices: prng.one_in(2),
            identity: prng.one_in(2).then(|| any_report(prng)),
            check: pick(prng, &[TreeCheck::Unknown, TreeCheck::Matches, TreeCheck::Differs]),
            ..LearnerInfo::follower(epoch)
        }),
        7 | 8 => Packet::AckEpoch { current: pick(prng, &[None, Some(Epoch::ZERO)]), last: zxid },
        9 | 10 => Packet::Ack(zxid),
        11 => pick(prng, &[Packet::Pong as fn(_) -> _, Packet::Ping])(zxid.0),
        12 => Packet::LeaderInfo(epoch, Capabilities::NONE),
        13 => Packet::Diff(zxid),
        14 => Packet::Trunc(zxid),
        15 => Packet::Snap(zxid),
        16 | 17 => Packet::Proposal(zxid, 7),
        18 | 19 => Packet::Commit(zxid),
        20 => Packet::Inform(zxid, 7),
        21 => Packet::NewLeader(epoch, None),
        22 => Packet::UpToDate,
        23 => Packet::Failover(crate::FailoverStatus {
            timeout_ms: pick(prng, &[0, 1, 600, u32::MAX]),
            backoff_ms: pick(prng, &[0, u16::MAX]),
            is_isolated: pick(prng, &[false, true]),
            skipped_epochs: pick(prng, &[0, u8::MAX]),
        }),
        24 => Packet::TakeOver { after_stall: prng.one_in(2) },
        25 => Packet::Identity(any_report(prng)),
        26 => return Input::Identified(from, Some(any_report(prng))),
        27 => Packet::Logged(zxid),
        _ => Packet::Rejected(zxid),
    };
    Input::Received(from, packet)
}

fn any_report(prng: &mut Prng) -> Arc<IdentityReport> {
    let (id, is_committed) = (EnsembleId(prng.below(2)), prng.one_in(2));
    let identity = Identity { id, is_committed, is_clone: prng.one_in(8) };
    Arc::new(IdentityReport {
        identity: prng.one_in(2).then_some(identity),
        fork: prng.one_in(4).then(|| crate::Fork {
            id: 1,
            parent: 0,
            after: Zxid(prng.bits().cast_signed()),
        }),
        has_data: prng.one_in(4),
        is_blank: prng.one_in(4),
        shared: prng.one_in(2).then(|| Zxid(prng.bits().cast_signed() >> prng.below(64))),
        ..IdentityReport::default()
    })
}

#[test]
fn no_input_from_the_network_causes_a_panic() {
    let (mut led, mut followed) = (0, 0);
    for seed in 0..sample_or(60, 1000) {
        let mut prng = Prng::new(seed);
        let config = QuorumConfig::new(Quorum::Majority([1, 2].map(ServerId).into()), [].into());
        let history =
            History::recovered(Zxid::ZERO, [], Zxid::ZERO, Retention { count: 3, bytes: 9 });
        let timing = Timing { failover_ms: (seed % 3 > 0).then_some(60), ..TIMING };
        let initial = InitialState {
            identity: (seed % 5 < 2).then_some((None, EnsembleId(0))),
            observer_master_seed: (seed % 2 == 0).then_some(seed),
            ..InitialState::new(Epochs::default(), history)
        };
        let mut peer = Peer::new(ServerId(1), config, timing, initial, 0);
        let (mut epoch, mut completions) = (Epoch::ZERO, VecDeque::new());
        let vote = Vote { epoch, zxid: Zxid::ZERO, leader: ServerId(pick(&mut prng, &[1, 2])) };
        peer.handle(
            0,
            Input::Notified(ServerId(2), Notification { state: State::Looking, vote, round: 1 }),
        );
        for now_ms in 0..1500 {
            let input = match prng.below(4) {
                0 => completions.pop_front().unwrap_or(Input::Tick),
                _ => network_input(&mut prng, &peer, epoch),
            };
            let before = peer.clone();
            peer.handle(now_ms, input);
            // Most inputs end a link. Undoing most of those lets the peer reach later phases.
            let links = |peer: &Peer<u32>| (!peer.is_looking(), peer.learners().count());
            if links(&peer) < links(&before) && prng.below(40) > 0 || peer.is_quarantined() {
                peer = before;
            }
            peer.propose(now_ms, 7);
            while let Some(effect) = peer.poll_effect() {
                match effect {
                    Effect::Connect(leader) => completions.push_back(Input::Connected(leader)),
                    Effect::Append(at, _) | Effect::Truncate(at) => {
                        completions.push_back(Input::Persisted(at))
                    }
                    Effect::ReceiveSnapshot(at) => {
                        completions.push_back(Input::SnapshotReceived(at))
                    }
                    Effect::SaveAcceptedEpoch(saved) | Effect::ProbeDisk(saved) => {
                        epoch = saved;
                        completions.push_back(Input::AcceptedEpochSaved(saved));
                    }
                    Effect::SaveCurrentEpoch(saved) => {
                        completions.push_back(Input::CurrentEpochSaved(saved))
                    }
                    Effect::SaveIdentity(stored) => {
                        completions.push_back(Input::IdentitySaved(stored.map(|it| it.identity.id)))
                    }
                    Effect::Commit(zxid) => peer.record_applied(zxid, |_| 1),
                    Effect::Established(_) if peer.leading_epoch().is_some() => led += 1,
                    Effect::Established(_) => followed += 1,
                    _ => {}
                }
            }
        }
    }
    assert!(
        led.min(followed) > sample_or(3, 100),
        "only {led} epochs were led, and {followed} followed"
    );
}
