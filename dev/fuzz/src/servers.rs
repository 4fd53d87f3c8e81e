//! Fuzz targets for the election and quorum ports. By default peers are not authenticated, so any
//! host that can connect can impersonate a member.

use std::sync::Arc;

use base::{Capabilities, Epoch, ServerId, SessionId, Zxid};
use bytes::Bytes;
use node::zab::{Input, LearnerInfo, Notification, Packet, QuorumConfig, State, Vote};
use node::{Entry, ForwardedRequest, PeerInput, PeerMessage};
use sim::{MemberHarness, create_txn};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Id, Limits, LogEntry, NOTIFICATION_BYTES_MAX,
    OpCode, Packets, ReconfigRequest, Record, SessionTouch, SetDataTxn, Txn, TxnHeader,
    begin_frame, end_frame,
};

use crate::requests::requests;

/// The members with which the harness starts, as voters and observers.
const MEMBERS: (&[i64], &[i64]) = (&[1, 2, 3], &[4]);

/// Lists that add a voter, and that remove, demote or isolate the server under test or its leader.
const CHANGES: [(&[i64], &[i64]); 5] =
    [(&[1, 2, 3, 5], &[4]), (&[1, 3], &[]), (&[1, 3], &[2]), (&[2], &[]), (&[1, 2], &[3])];

fn config_text((voters, observers): (&[i64], &[i64]), version: Zxid) -> String {
    let line = |id, role| format!("server.{id}=host{id}:2888:3888:{role};0.0.0.0:2181\n");
    let voters = voters.iter().map(|id| line(id, "participant"));
    let lines: String = voters.chain(observers.iter().map(|id| line(id, "observer"))).collect();
    format!("{lines}version={:x}", version.0)
}

/// Parses the input as an election greeting followed by notifications, for a server without and one
/// with `reconfigEnabled`.
pub fn election(bytes: &[u8]) {
    let Ok(Some((greeting, consumed))) = ElectionGreeting::read(bytes) else { return };
    for start in [MemberHarness::start, MemberHarness::start_reconfigurable] {
        let mut server = start();
        let mut frames = Frames::new(&bytes[consumed..], Limits::new(NOTIFICATION_BYTES_MAX, 0));
        while let Ok(Some(payload)) = frames.next_frame() {
            let _ = wire::InquiryAnswer::read(payload);
            let Ok(message) = ElectionNotification::read(payload) else { continue };
            server.receive(PeerInput::Notified(greeting.server, Box::new(message)));
        }
        // Outlasts the final wait of an election, and the backoff after it.
        (0..2).for_each(|_| server.wait(1000));
    }
}

pub fn elections() -> Vec<Vec<u8>> {
    let vote = |state, leader, config: &str| ElectionNotification {
        state,
        leader: ServerId(leader),
        zxid: Zxid(1 << 32 | 4),
        round: 1,
        peer_epoch: 1,
        config: Some(config.into()),
        pending_config: None,
        identity: Some("id=00000000000000a1\ncommitted=true\njoined=1,2\ndata=true".into()),
        pass: Some(wire::Pass::new(&wire::Secret::new([1, 2]), true)),
    };
    let encode = |messages: &[ElectionNotification]| {
        let mut out = Vec::new();
        ElectionGreeting { server: ServerId(3), addresses: vec!["h:1".into()] }.write(&mut out);
        for message in messages {
            let start = begin_frame(&mut out);
            message.write(&mut out);
            end_frame(&mut out, start);
        }
        out
    };
    let plain = |states: &[i32]| {
        encode(&states.iter().map(|state| vote(*state, 3, "version=0")).collect::<Vec<_>>())
    };
    let mut examples = vec![plain(&[0]), plain(&[0, 2]), plain(&[1, 0, 3])];
    let first = config_text(MEMBERS, Epoch(1).start_zxid());
    for members in CHANGES {
        let (foreign, next) = (config_text(members, Zxid::ZERO), config_text(members, CHANGE));
        let for_joiner =
            ElectionNotification { pending_config: Some(next.clone()), ..vote(0, 5, &first) };
        examples.push(encode(&[vote(0, 2, &foreign), vote(2, 3, &foreign)]));
        examples.push(encode(&[for_joiner, vote(0, 2, &next), vote(2, 3, &next)]));
    }
    examples
}

/// The bit of a quorum input's first byte that sets `reconfigEnabled`.
const RECONFIG: u8 = 2;

/// Parses the input as quorum packets. The lowest bit of the first byte selects the direction: from
/// a learner to a leading server, or from a leader to a following server.
pub fn quorum(bytes: &[u8]) {
    let Some((role, bytes)) = bytes.split_first() else { return };
    let is_leader = role % 2 == 0;
    let (other, read): (_, fn(&_) -> _) = match is_leader {
        true => (ServerId(1), PeerMessage::decode_from_learner),
        false => (ServerId(3), PeerMessage::decode_from_leader),
    };
    let mut server = match role & RECONFIG {
        0 => MemberHarness::start(),
        _ => MemberHarness::start_reconfigurable(),
    };
    let vote = match is_leader {
        true => Vote { epoch: Epoch::ZERO, zxid: Zxid::ZERO, leader: MemberHarness::ME },
        false => Vote { epoch: Epoch(9), zxid: Epoch(9).start_zxid(), leader: other },
    };
    for from in [1, 3] {
        let message = Notification { state: State::Looking, vote, round: 1 };
        server.receive(PeerInput::Zab(Input::Notified(ServerId(from), message)));
    }
    let mut packets = Packets::new(bytes, Limits::default());
    while let Ok(Some(packet)) = packets.next_packet() {
        let Ok(message) = read(&packet) else { return };
        // After a reconfiguration the next role starts at once, maybe with the same peer.
        if !server.receive(PeerInput::Message(other, message)) && role & RECONFIG == 0 {
            return;
        }
    }
}

pub fn quorums() -> Vec<Vec<u8>> {
    let (epoch, first, session) = (Epoch(1).start_zxid(), Zxid(1 << 32 | 1), SessionId(5));
    let proposal = || Packet::Proposal(first, Entry::from(create_txn(first, "/a")));
    let leader_stream = |history: Packet<Entry>| {
        let packets = [
            Packet::LeaderInfo(Epoch(1), Capabilities::NONE),
            history,
            Packet::NewLeader(Epoch(1), None),
            Packet::UpToDate,
            proposal(),
            Packet::Logged(first),
            Packet::Commit(first),
            Packet::Ping(1),
        ];
        let message = packets.into_iter().map(PeerMessage::Zab);
        let answers = [PeerMessage::Revalidated(session, true), PeerMessage::Synced];
        encode(1, 3, &message.chain(answers).collect::<Vec<_>>())
    };
    let forwarded = |op: OpCode, body: Vec<u8>| {
        let (op, body) = (op.code(), Bytes::from(body));
        PeerMessage::Request(ForwardedRequest { session, cxid: 1, op, body, identities: [].into() })
    };
    let touch = SessionTouch { session, timeout_ms: 6000 };
    let learner_messages = [
        PeerMessage::Zab(Packet::LearnerInfo(LearnerInfo::follower(Epoch::ZERO))),
        PeerMessage::Zab(Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO }),
        PeerMessage::Zab(Packet::Ack(epoch)),
        forwarded(OpCode::CreateSession, 6000_i32.to_be_bytes().to_vec()),
        PeerMessage::Zab(Packet::Ack(first)),
        forwarded(OpCode::Create, requests()[0][1..].to_vec()),
        PeerMessage::Revalidate(touch),
        forwarded(OpCode::Sync, b"\0\0\0\x01/".to_vec()),
        PeerMessage::Pong(1, vec![touch]),
        forwarded(OpCode::CloseSession, Vec::new()),
    ];
    let mut examples = vec![
        encode(0, 1, &learner_messages),
        leader_stream(Packet::Diff(Zxid::ZERO)),
        leader_stream(Packet::Trunc(Zxid::ZERO)),
        leader_stream(Packet::Snap(epoch)),
    ];
    examples.extend(CHANGES.into_iter().flat_map(reconfig_leader_streams));
    examples.extend(CHANGES.into_iter().flat_map(reconfig_learner_streams));
    examples
}

/// The zxid of the reconfig transaction in the examples.
const CHANGE: Zxid = Zxid(1 << 32 | 2);

fn encode(role: u8, id: i64, all: &[PeerMessage]) -> Vec<u8> {
    let mut out = vec![role];
    all.iter().for_each(|message| message.write(ServerId(id), &mut out));
    out
}

/// A leader's packets with a change to `members`: during synchronization, after it, and to an
/// observer.
fn reconfig_leader_streams(members: (&[i64], &[i64])) -> Vec<Vec<u8>> {
    let (text, first) = (config_text(members, CHANGE), Zxid(CHANGE.0 - 1));
    let (path, data) = ("/zookeeper/config".into(), Some(text.as_bytes()));
    let txn = Txn::Reconfig(SetDataTxn { path, data, version: -1 });
    let op = txn.op().code();
    let header = TxnHeader { session: SessionId(1), cxid: 1, zxid: CHANGE, time_ms: 5, op };
    let mut bytes = Vec::new();
    LogEntry { header, txn, digest: None }.write(&mut bytes);
    let (entry, successor) = (Entry::from(bytes), ServerId(members.0[members.0.len() - 1]));
    let new_leader = |members| {
        let config = QuorumConfig::parse(&config_text(members, Epoch(1).start_zxid()));
        Packet::NewLeader(Epoch(1), config.ok().map(Arc::new))
    };
    let (proposal, commit) =
        (Packet::Proposal(CHANGE, entry.clone()), Packet::CommitAndActivate(CHANGE, successor));
    let inform = Packet::InformAndActivate(CHANGE, successor, entry);
    let endings = [
        vec![new_leader(MEMBERS), Packet::UpToDate, proposal.clone(), commit.clone()],
        vec![new_leader(MEMBERS), proposal.clone(), commit, Packet::UpToDate],
        vec![new_leader(MEMBERS), inform, Packet::UpToDate],
        vec![proposal, Packet::Commit(CHANGE), new_leader(MEMBERS), Packet::UpToDate],
        vec![new_leader(members), Packet::UpToDate],
    ];
    let stream = |ending: Vec<Packet<Entry>>| {
        let create = Packet::Proposal(first, Entry::from(create_txn(first, "/a")));
        let start =
            [Packet::LeaderInfo(Epoch(1), Capabilities::NONE), Packet::Diff(Zxid::ZERO), create];
        let packets = start.into_iter().chain(ending).chain([Packet::Ping(1)]);
        encode(RECONFIG | 1, 3, &packets.map(PeerMessage::Zab).collect::<Vec<_>>())
    };
    endings.map(stream).into()
}

/// A follower's packets with the super user's bulk and incremental request for `members`.
fn reconfig_learner_streams(members: (&[i64], &[i64])) -> Vec<Vec<u8>> {
    let list = config_text(members, Zxid::ZERO).replace('\n', ",");
    let text = |text: &str| Some(text.to_owned().into());
    let requests = [(None, None, text(&list)), (text("server.5=h:1:2;3"), text("3,4"), None)];
    let stream = |(joining_servers, leaving_servers, new_members)| {
        let mut body = Vec::new();
        ReconfigRequest { joining_servers, leaving_servers, new_members, config_id: -1 }
            .write(&mut body);
        let forwarded = |op: OpCode, body: &[u8]| {
            let (op, body, session) = (op.code(), Bytes::copy_from_slice(body), SessionId(5));
            let identities = [Id::new("super", "")].into();
            PeerMessage::Request(ForwardedRequest { session, cxid: 1, op, body, identities })
        };
        let messages = [
            PeerMessage::Zab(Packet::LearnerInfo(LearnerInfo::follower(Epoch::ZERO))),
            PeerMessage::Zab(Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO }),
            PeerMessage::Zab(Packet::Ack(Epoch(1).start_zxid())),
            forwarded(OpCode::CreateSession, &6000_i32.to_be_bytes()),
            forwarded(OpCode::Reconfig, &body),
            forwarded(OpCode::Reconfig, &body),
            PeerMessage::Zab(Packet::Ack(CHANGE)),
            forwarded(OpCode::Reconfig, &body),
            PeerMessage::Zab(Packet::Ack(Zxid(CHANGE.0 + 2))),
        ];
        encode(RECONFIG, 1, &messages)
    };
    requests.map(stream).into()
}
