//! Directed tests of one follower. The test plays its leaders.

use base::{Capabilities, Epoch, ServerId, Zxid};
use node::zab::{Input, Notification, Packet, State, Vote};
use node::{Entry, PeerInput, PeerMessage};
use sim::{MemberHarness, create_txn};

const LEADER: ServerId = ServerId(3);

fn zxid(epoch: u32, counter: u32) -> Zxid {
    Zxid(i64::from(epoch) << 32 | i64::from(counter))
}

fn send(server: &mut MemberHarness, packet: Packet<Entry>) {
    let message = PeerMessage::Zab(packet.clone());
    assert!(server.receive(PeerInput::Message(LEADER, message)), "rejected {packet:?}");
}

fn propose(server: &mut MemberHarness, zxid: Zxid, path: &str) {
    send(server, Packet::Proposal(zxid, Entry::from(create_txn(zxid, path))));
}

/// Makes the server follow the leader of `epoch`, which sends `sync`: DIFF, TRUNC or SNAP.
fn begin_sync(server: &mut MemberHarness, epoch: Epoch, sync: Packet<Entry>) {
    let vote = Vote { epoch, zxid: epoch.start_zxid(), leader: LEADER };
    for (from, state) in [(ServerId(1), State::Following), (LEADER, State::Leading)] {
        server
            .receive(PeerInput::Zab(Input::Notified(from, Notification { state, vote, round: 1 })));
    }
    // Outlasts the backoff after a failed attempt to follow.
    server.wait(1000);
    send(server, Packet::LeaderInfo(epoch, Capabilities::NONE));
    send(server, sync);
}

fn join(server: &mut MemberHarness, epoch: Epoch, sync: Packet<Entry>) {
    begin_sync(server, epoch, sync);
    send(server, Packet::NewLeader(epoch, None));
    send(server, Packet::UpToDate);
}

fn lose_leader(server: &mut MemberHarness) {
    assert!(!server.receive(PeerInput::Zab(Input::Disconnected(LEADER))), "no election started");
}

/// A follower that has logged the uncommitted creation of `/a` and `/b` in epoch 1.
fn follower_with_two_proposals() -> MemberHarness {
    let mut server = MemberHarness::start();
    join(&mut server, Epoch(1), Packet::Diff(Zxid::ZERO));
    propose(&mut server, zxid(1, 1), "/a");
    propose(&mut server, zxid(1, 2), "/b");
    server
}

#[test]
fn fault_04_2845_trunc_removes_a_replayed_proposal_from_the_tree() {
    let mut server = follower_with_two_proposals().restart();
    assert!(server.has_znode("/b"), "recovery replays the whole log");
    join(&mut server, Epoch(2), Packet::Trunc(zxid(1, 1)));
    assert!(server.has_znode("/a") && !server.has_znode("/b"));
}

/// The first log file of an epoch names the zxid before it. After a reload, that must not be a
/// transaction of the files that a snapshot has replaced.
#[test]
fn log_continues_from_an_installed_snapshot_after_an_aborted_snap() {
    for snapshot in [zxid(1, 5), zxid(1, 1)] {
        let mut server = follower_with_two_proposals();
        lose_leader(&mut server);
        join(&mut server, Epoch(2), Packet::Snap(snapshot));
        lose_leader(&mut server);
        server.delivers_snapshots = false;
        begin_sync(&mut server, Epoch(3), Packet::Snap(zxid(2, 9)));
        lose_leader(&mut server);
        join(&mut server, Epoch(4), Packet::Diff(snapshot));
        propose(&mut server, zxid(4, 1), "/c");
        let server = server.restart();
        assert!(server.has_znode("/c") && !server.has_znode("/b"), "snapshot at {snapshot}");
    }
}
