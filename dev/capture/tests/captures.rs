//! Replays traffic between Apache ZooKeeper servers, recorded by
//! `dev/checks/examples/record_quorum.rs`. Rookeeper must decode all of it, encode it identically,
//! and send the same packets in each role.

use std::collections::BTreeMap;

use base::{Epoch, ServerId, Zxid};
use capture::{Chunk, Message, MessageBody, messages};
use node::zab::{
    Effect, ElectionTimeouts, Epochs, History, InitialState, Input, Notification, Packet, Peer,
    QuorumConfig, Retention, State, Timing, Vote,
};
use node::{Entry, PeerMessage};

const JAVA: &str = include_str!("captures/java.txt");

const RETENTION: Retention = Retention { count: 1000, bytes: 1 << 20 };

fn recorded() -> Vec<Message> {
    let chunks = JAVA.lines().map(|line| line.parse().expect("a piece"));
    messages(&chunks.collect::<Vec<Chunk>>())
}

#[test]
fn fault_19_4787_java_messages_round_trip() {
    let all = recorded();
    assert!(all.len() > 150, "{} messages", all.len());
    let mut written = 0;
    for message in &all {
        let me = ServerId(message.from);
        let mut bytes = Vec::new();
        match &message.body {
            MessageBody::Handshake(greeting) => greeting.write(&mut bytes),
            MessageBody::Vote(vote) => {
                let mut payload = Vec::new();
                vote.write(&mut payload);
                bytes.extend(u32::try_from(payload.len()).expect("it is short").to_be_bytes());
                bytes.extend(payload);
            }
            // Snapshots are not re-encoded.
            MessageBody::Snapshot(_) => continue,
            MessageBody::FromLearner(sent) | MessageBody::FromLeader(sent) => {
                sent.write(me, &mut bytes);
                bytes = without_extensions(&bytes);
            }
            MessageBody::Malformed(why) => panic!("{message}: {why}"),
        }
        assert_eq!(bytes, message.bytes, "{message}");
        written += 1;
    }
    assert!(written > 140, "{written} messages");
}

/// Strips the extension announcement, which Java servers ignore, from a packet (C-046).
fn without_extensions(bytes: &[u8]) -> Vec<u8> {
    let mut packets = wire::Packets::new(bytes, wire::Limits::default());
    let mut packet = packets.next_packet().expect("it is well-formed").expect("it is complete");
    if packet.announces_extensions() {
        packet.data = packet.data.and_then(|data| data.strip_suffix(wire::EXTENSIONS));
    }
    let mut standard = Vec::new();
    wire::Record::write(&packet, &mut standard);
    standard
}

/// One of three servers, whose disk operations complete immediately.
struct Member(Peer<Entry>);

impl Member {
    fn new(me: ServerId, epochs: Epochs, last: Zxid) -> Member {
        let config = recorded().into_iter().find_map(|message| match message.body {
            MessageBody::FromLeader(PeerMessage::Zab(Packet::NewLeader(_, config))) => config,
            _ => None,
        });
        let ensemble = QuorumConfig::clone(&config.expect("NEWLEADER has the member list"));
        let timing = Timing {
            failover_ms: None,
            tick_ms: 1000,
            init_ms: 10_000,
            sync_ms: 5000,
            backoff_ms_max: 1000,
            election: ElectionTimeouts::default(),
            epoch_txns_max: u32::MAX,
            in_flight_max: 1000,
        };
        // The history holds the last few transactions.
        let base = Zxid(last.0 - i64::from(last.counter().min(3)));
        let kept = (base.0 + 1..=last.0).map(|zxid| (Zxid(zxid), Entry::new()));
        let history = History::recovered(base, kept, Zxid::ZERO, RETENTION);
        Member(Peer::new(me, ensemble, timing, InitialState::new(epochs, history), 0))
    }

    /// Handles an input and returns the packets sent in response.
    fn handle(&mut self, input: Input<Entry>) -> Vec<(ServerId, Packet<Entry>)> {
        self.0.handle(1, input);
        self.drain_packets()
    }

    fn drain_packets(&mut self) -> Vec<(ServerId, Packet<Entry>)> {
        let mut sent = Vec::new();
        while let Some(effect) = self.0.poll_effect() {
            let done = match effect {
                Effect::Send(to, packet) => {
                    sent.push((to, packet));
                    continue;
                }
                Effect::Connect(leader) => Input::Connected(leader),
                Effect::Append(position, _) | Effect::Truncate(position) => {
                    Input::Persisted(position)
                }
                Effect::ReceiveSnapshot(position) => Input::SnapshotReceived(position),
                Effect::SaveAcceptedEpoch(epoch) => Input::AcceptedEpochSaved(epoch),
                Effect::SaveCurrentEpoch(epoch) => Input::CurrentEpochSaved(epoch),
                _ => continue,
            };
            self.0.handle(1, done);
        }
        sent
    }

    /// Delivers the notifications of an ensemble in which `leader` already leads.
    fn announce_leader(&mut self, leader: ServerId) -> Vec<(ServerId, Packet<Entry>)> {
        let vote = Vote { epoch: Epoch(u32::MAX >> 2), zxid: Zxid(i64::MAX), leader };
        let others = (1..=3).map(ServerId).filter(|id| *id != leader);
        let mut sent = Vec::new();
        for (from, state) in
            others.map(|id| (id, State::Following)).chain([(leader, State::Leading)])
        {
            sent.extend(self.handle(Input::Notified(from, Notification { state, vote, round: 1 })));
        }
        sent
    }
}

/// The message's Zab packet, unless it is a ping, which depends on timing.
fn zab_packet(body: &MessageBody) -> Option<&Packet<Entry>> {
    match body {
        MessageBody::FromLearner(PeerMessage::Zab(packet))
        | MessageBody::FromLeader(PeerMessage::Zab(packet)) => {
            Some(packet).filter(|packet| !matches!(packet, Packet::Ping(_) | Packet::Pong(_)))
        }
        _ => None,
    }
}

/// The Zab messages of each learner connection, in both directions.
fn links() -> BTreeMap<u64, Vec<Message>> {
    let mut links: BTreeMap<u64, Vec<Message>> = BTreeMap::new();
    for message in recorded().into_iter().filter(|message| zab_packet(&message.body).is_some()) {
        links.entry(message.connection).or_default().push(message);
    }
    links
}

#[test]
fn learner_sends_the_same_packets_as_java() {
    let mut kinds = [0; 3];
    for (connection, link) in links() {
        let (me, leader) = (ServerId(link[0].from), ServerId(link[0].to));
        let packets = |by: ServerId| {
            let by_it = link.iter().filter(move |message| message.from == by.0);
            by_it.filter_map(|message| zab_packet(&message.body).cloned())
        };
        let mut java: Vec<_> = packets(me).collect();
        // Java learners also acknowledge UPTODATE, which no leader waits for.
        java.dedup();
        let (mut epochs, mut last) = (Epochs::default(), Zxid::ZERO);
        for packet in &java {
            match packet {
                Packet::LearnerInfo(node::zab::LearnerInfo { accepted, .. }) => {
                    epochs = Epochs { accepted: *accepted, current: *accepted }
                }
                Packet::AckEpoch { last: held, .. } => last = *held,
                _ => {}
            }
        }
        let mut member = Member::new(me, epochs, last);
        let mut ours = member.announce_leader(leader);
        for packet in packets(leader) {
            match packet {
                Packet::Diff(_) => kinds[0] += 1,
                Packet::Trunc(_) => kinds[1] += 1,
                Packet::Snap(_) => kinds[2] += 1,
                _ => {}
            }
            ours.extend(member.handle(Input::Received(leader, packet)));
        }
        let ours: Vec<_> = ours.into_iter().map(|(_, packet)| packet).collect();
        // A learner that was killed has not acknowledged everything.
        assert!(java.len() > 2 && ours.len() >= java.len(), "#{connection}: {ours:?}");
        assert_eq!(ours[..java.len()], java, "#{connection}");
    }
    assert!(kinds.iter().all(|count| *count > 0), "DIFF, TRUNC, SNAP: {kinds:?}");
}

/// Replays the learners' packets of one epoch in order, and compares the leader's packets on each
/// connection.
#[test]
fn leader_sends_the_same_packets_as_java() {
    let all = recorded();
    let first = all.iter().find(|it| matches!(it.body, MessageBody::FromLearner(_)));
    let leader = ServerId(first.expect("the capture has a learner").to);
    let mut member = Member::new(leader, Epochs::default(), Zxid::ZERO);
    let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid::ZERO, leader };
    for voter in (1..=3).map(ServerId).filter(|id| *id != leader) {
        let sent = Notification { state: State::Looking, vote, round: 1 };
        member.handle(Input::Notified(voter, sent));
    }
    let mut current: BTreeMap<ServerId, u64> = BTreeMap::new();
    let mut ours: BTreeMap<u64, Vec<Packet<Entry>>> = BTreeMap::new();
    let mut java = ours.clone();
    let mut proposed = Zxid::ZERO;
    for message in &all {
        let (from, to, connection) = (ServerId(message.from), message.to, message.connection);
        let Some(packet) = zab_packet(&message.body) else { continue };
        let sent = match packet {
            _ if to == leader.0 => {
                let mut sent = Vec::new();
                if current.insert(from, connection).is_some_and(|old| old != connection) {
                    sent.extend(member.handle(Input::Disconnected(from)));
                }
                sent.extend(member.handle(Input::Received(from, packet.clone())));
                sent
            }
            _ if from != leader || matches!(message.body, MessageBody::FromLearner(_)) => continue,
            packet => {
                java.entry(connection).or_default().push(packet.clone());
                match packet {
                    Packet::Proposal(zxid, entry) if *zxid > proposed => {
                        proposed = *zxid;
                        assert_eq!(member.0.propose(1, entry.clone()), Some(*zxid));
                        member.drain_packets()
                    }
                    _ => continue,
                }
            }
        };
        for (to, packet) in sent {
            ours.entry(current[&to]).or_default().push(packet);
        }
    }
    let mut compared = 0;
    for (connection, java) in java {
        // Java sends SNAP to an empty learner. Rookeeper sends DIFF while its log is complete.
        if java.iter().any(|packet| matches!(packet, Packet::Snap(_))) {
            continue;
        }
        // The timing of commits depends on the disks, so they are compared separately.
        let parts = |sent: &[Packet<Entry>]| {
            sent.iter().cloned().partition::<Vec<_>, _>(|it| matches!(it, Packet::Commit(_)))
        };
        let (java, ours) = (parts(&java), parts(&ours[&connection]));
        assert_eq!(ours.1[..java.1.len()], java.1, "#{connection}");
        assert_eq!(ours.0[..java.0.len()], java.0, "#{connection}");
        compared += java.0.len() + java.1.len();
    }
    assert!(compared > 30, "{compared} packets");
}
