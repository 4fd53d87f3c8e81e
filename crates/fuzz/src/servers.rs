//! Fuzz targets for the election and quorum ports. By default peers are not authenticated, so any
//! host that can connect can impersonate a member.

use base::{Epoch, ServerId, SessionId, Zxid};
use bytes::Bytes;
use node::zab::{Input, LearnerInfo, Notification, Packet, State, Vote};
use node::{Entry, ForwardedRequest, PeerInput, PeerMessage};
use sim::{MemberHarness, create_txn};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, OpCode,
    Packets, SessionTouch, begin_frame, end_frame,
};

use crate::requests::requests;

/// Parses the input as an election greeting followed by notifications.
pub fn election(bytes: &[u8]) {
    let Ok(Some((greeting, consumed))) = ElectionGreeting::read(bytes) else { return };
    let mut server = MemberHarness::start();
    let mut frames = Frames::new(&bytes[consumed..], Limits::new(NOTIFICATION_BYTES_MAX, 0));
    while let Ok(Some(payload)) = frames.next_frame() {
        let Ok(message) = ElectionNotification::read(payload) else { continue };
        server.receive(PeerInput::Notified(greeting.server, Box::new(message)));
    }
}

pub fn elections() -> Vec<Vec<u8>> {
    let encode = |states: &[i32]| {
        let mut out = Vec::new();
        ElectionGreeting { server: ServerId(3), addresses: vec!["h:1".into()] }.write(&mut out);
        for state in states {
            let start = begin_frame(&mut out);
            ElectionNotification {
                state: *state,
                leader: ServerId(3),
                zxid: Zxid(1 << 32 | 4),
                round: 1,
                peer_epoch: 1,
                config: Some("version=0".into()),
                pending_config: None,
            }
            .write(&mut out);
            end_frame(&mut out, start);
        }
        out
    };
    vec![encode(&[0]), encode(&[0, 2]), encode(&[1, 0, 3])]
}

/// Parses the input as quorum packets. The first byte selects the direction: from a learner to a
/// leading server, or from a leader to a following server.
pub fn quorum(bytes: &[u8]) {
    let Some((role, bytes)) = bytes.split_first() else { return };
    let is_leader = role % 2 == 0;
    let (other, read): (_, fn(&_) -> _) = match is_leader {
        true => (ServerId(1), PeerMessage::decode_from_learner),
        false => (ServerId(3), PeerMessage::decode_from_leader),
    };
    let mut server = MemberHarness::start();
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
        if !server.receive(PeerInput::Message(other, message)) {
            return;
        }
    }
}

pub fn quorums() -> Vec<Vec<u8>> {
    let encode = |role: u8, id: i64, all: &[PeerMessage]| {
        let mut out = vec![role];
        let me = ServerId(id);
        all.iter().for_each(|message| message.write(me, &mut out));
        out
    };
    let (epoch, first, session) = (Epoch(1).start_zxid(), Zxid(1 << 32 | 1), SessionId(5));
    let proposal = || Packet::Proposal(first, Entry::from(create_txn(first, "/a")));
    let leader_stream = |history: Packet<Entry>| {
        let packets = [
            Packet::LeaderInfo(Epoch(1)),
            history,
            Packet::NewLeader(Epoch(1), None),
            Packet::UpToDate,
            proposal(),
            Packet::Commit(first),
            Packet::Ping(1),
        ];
        let message = packets.into_iter().map(PeerMessage::Zab);
        let answers = [PeerMessage::Revalidated(session, true), PeerMessage::Synced];
        encode(1, 3, &message.chain(answers).collect::<Vec<_>>())
    };
    let forwarded = |op: OpCode, body: Vec<u8>| {
        let (op, body) = (op.code(), Bytes::from(body));
        PeerMessage::Request(ForwardedRequest {
            session,
            cxid: 1,
            op,
            body,
            identities: Vec::new(),
        })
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
    vec![
        encode(0, 1, &learner_messages),
        leader_stream(Packet::Diff(Zxid::ZERO)),
        leader_stream(Packet::Trunc(Zxid::ZERO)),
        leader_stream(Packet::Snap(epoch)),
    ]
}
