//! A batch of proposals takes one ACK and one COMMIT, unless an end of the link is like Java's.

use std::iter::from_fn;
use std::vec::Vec;

use base::{ServerId, Zxid};

use super::random::{Run, TIMING};
use crate::{Effect, Input, Packet, Peer, Timing};

/// Delivers the packets that `from` has for `to`, and returns them.
fn deliver(from: &mut Peer<u32>, to: &mut Peer<u32>, now_ms: i64) -> Vec<Packet<u32>> {
    let packet = |effect| if let Effect::Send(_, packet) = effect { Some(packet) } else { None };
    let packets: Vec<_> = from_fn(|| from.poll_effect()).filter_map(packet).collect();

    for packet in &packets {
        to.handle(now_ms, Input::Received(from.id(), packet.clone()));
    }
    packets
}

#[test]
fn only_servers_that_know_ids_get_cumulative_acks_and_commits() {
    for (first_knows_ids, second_knows_ids) in [(true, true), (true, false), (false, true)] {
        let mut run = Run::of_three(1, TIMING);
        run.start_as(&[1], first_knows_ids);
        run.start_as(&[2], second_knows_ids);
        run.commit(1);
        run.settle();

        let now_ms = run.cluster.now_ms;
        let mut peers = [1, 2].map(|id| run.cluster.servers[&ServerId(id)].peer.clone().unwrap());
        peers.sort_by_key(Peer::leading_epoch);
        let [follower, leader] = &mut peers;

        let zxids = [1, 2, 3, 4].map(|txn| leader.propose(now_ms, txn).unwrap());
        deliver(leader, follower, now_ms);
        let first_named = if first_knows_ids && second_knows_ids { 2 } else { 0 };
        let expected = |kind: fn(Zxid) -> Packet<u32>| zxids.map(kind)[first_named..3].to_vec();

        // The last proposal is not durable on the follower.
        follower.handle(now_ms, Input::Persisted(follower.history().position(zxids[2])));
        assert_eq!(deliver(follower, leader, now_ms), expected(Packet::Ack));

        leader.handle(now_ms, Input::Persisted(leader.history().position(zxids[3])));
        let notice = follower.identity_report().is_some().then_some(Packet::Logged(zxids[3]));
        let expected = Vec::from_iter(expected(Packet::Commit).into_iter().chain(notice));
        assert_eq!(deliver(leader, follower, now_ms), expected);
        assert_eq!(follower.history().committed(), zxids[2]);
    }
}

#[test]
fn batch_is_proposed_like_its_transactions_or_not_at_all() {
    for (epoch_txns_max, fits) in [(100, true), (4, true), (3, false)] {
        let mut run = Run::of_three(1, Timing { epoch_txns_max, ..TIMING });
        run.start_as(&[1, 2, 3], true);
        run.commit(1);
        run.settle();

        let mut peers = run.cluster.servers.values().filter_map(|server| server.peer.clone());
        let mut singly = peers.find(|peer| peer.leading_epoch().is_some()).unwrap();
        let mut at_once = singly.clone();
        let txns = [7, 8, 9];

        let position = at_once.propose_batch(txns.into_iter());
        assert_eq!(position.is_some(), fits, "at most {epoch_txns_max} transactions");

        let mut expected = Vec::new();
        for txn in txns.into_iter().filter(|_| fits) {
            let zxid = singly.propose(run.cluster.now_ms, txn).unwrap();
            let send = |to| Effect::Send(to, Packet::Proposal(zxid, txn));
            expected.push(Effect::Append(at_once.history().position(zxid), txn));
            expected.extend(at_once.proposal_receivers().map(send));
        }

        assert_eq!(from_fn(|| singly.poll_effect()).collect::<Vec<_>>(), expected);
        assert_eq!(at_once.history(), singly.history());
        assert_eq!(at_once.poll_effect(), None);
    }
}
