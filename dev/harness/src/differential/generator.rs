//! Generates random steps. Most requests succeed, and every kind of error occurs occasionally.

use std::collections::VecDeque;

use base::Zxid;
use wire::{AuthPacket, Limits, OpCode, ReplyHeader, SetDataRequest, WriteRequest};

use super::model::Model;
use super::sampler::Sampler;
use super::step::{Handshake, Request, Step};
use super::transcript::{Observation, ObservationKind};
use crate::processes::client::encoded;

/// Number of client connections.
pub const SLOTS: usize = 6;
/// The slot that authenticates as the superuser.
pub const SUPER: usize = 3;
/// The superuser's credentials.
pub const SUPER_CREDENTIALS: &str = "super:test";
/// `zookeeper.DigestAuthenticationProvider.superDigest` of [`SUPER_CREDENTIALS`].
pub const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The credentials with which each slot authenticates after connecting.
const CREDENTIALS: [Option<&str>; SLOTS] =
    [None, Some("alice:secret"), Some("bob:secret"), Some(SUPER_CREDENTIALS), None, None];

/// Requested session timeouts. The negotiated timeouts far exceed a run, because an expiry would
/// occur at a different time on each server.
const TIMEOUTS_MS: [i32; 4] = [0, 150_000, 250_000, i32::MAX];
/// Maximum number of requests pipelined in one step.
const BURST_MAX: usize = 12;
/// Requests longer than this are never pipelined.
const LONG_BYTES: usize = 4000;
/// Above this many znodes, deletes outnumber creates.
const NODES_MAX: usize = 250;

/// Weights of operations when the tree is small.
const WEIGHTS: &[(u32, OpCode)] = &[
    (130, OpCode::Create),
    (80, OpCode::Create2),
    (45, OpCode::CreateContainer),
    (40, OpCode::CreateTtl),
    (85, OpCode::Delete),
    (90, OpCode::SetData),
    (45, OpCode::SetAcl),
    (80, OpCode::Multi),
    (24, OpCode::Reconfig),
    (5, OpCode::CloseSession),
    (60, OpCode::Exists),
    (55, OpCode::GetData),
    (30, OpCode::GetAcl),
    (40, OpCode::GetChildren),
    (40, OpCode::GetChildren2),
    (22, OpCode::GetAllChildrenNumber),
    (22, OpCode::GetEphemerals),
    (24, OpCode::Sync),
    (35, OpCode::MultiRead),
    (25, OpCode::CheckWatches),
    (30, OpCode::RemoveWatches),
    (34, OpCode::SetWatches),
    (36, OpCode::SetWatches2),
    (35, OpCode::AddWatch),
    (10, OpCode::WhoAmI),
    (8, OpCode::Ping),
    (6, OpCode::Auth),
    (4, OpCode::Sasl),
    (4, OpCode::Notification),
];

/// Opcodes that clients may not send.
const INVALID_OPCODES: [i32; 9] = [0, -1, 10, 13, 23, 99, 108, 1000, i32::MIN];

/// Generates steps and updates a model of the tree from their results.
#[derive(Debug)]
pub struct Generator {
    pub(super) draw: Sampler,
    pub(super) model: Model,
    pub(super) slots: Vec<Slot>,
    /// The highest zxid seen in a reply.
    pub(super) zxid: i64,
    planned: VecDeque<Step>,
}

#[derive(Debug, Default)]
pub(super) struct Slot {
    state: State,
    authenticated: bool,
    last_xid: i32,
    /// Watched paths with their `checkWatches` type. These watches may have fired already.
    pub(super) watches: Vec<(String, i32)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    /// The slot has no session.
    #[default]
    None,
    /// The slot has a session but no connection.
    Disconnected,
    Connected,
}

impl Generator {
    /// Creates a generator whose steps depend only on `seed` and the servers' replies.
    #[must_use]
    pub fn new(seed: u64) -> Generator {
        let mut generator = Generator {
            draw: Sampler::new(seed),
            model: Model::default(),
            slots: (0..SLOTS).map(|_| Slot::default()).collect(),
            zxid: 0,
            planned: VecDeque::new(),
        };
        generator.plan_setup();
        generator
    }

    /// Returns the next step.
    pub fn step(&mut self) -> Step {
        if let Some(step) = self.planned.pop_front() {
            return step;
        }
        let slot = self.draw.below(SLOTS);
        match self.slots[slot].state {
            State::None => self.connect_step(slot),
            State::Disconnected => Step::Connect { slot, how: self.reconnect_handshake() },
            State::Connected if !self.slots[slot].authenticated => self.auth_step(slot),
            State::Connected => self.connected_step(slot),
        }
    }

    /// Updates the model from the results of a step.
    pub fn learn(&mut self, step: &Step, seen: &[Observation]) {
        let mut session_ended = false;
        for observation in seen {
            match &observation.kind {
                ObservationKind::Reply { request, zxid, err, body } => {
                    self.zxid = self.zxid.max(zxid.0);
                    let request = &step.requests()[*request];
                    session_ended |= request.op == OpCode::CloseSession.code() && *err == 0;
                    if *err == 0 {
                        self.model.learn(observation.slot, request, body);
                    }
                }
                ObservationKind::Connected => self.connected(observation.slot),
                ObservationKind::Closed => self.disconnected(observation.slot, session_ended),
                ObservationKind::Event(_) | ObservationKind::Other => {}
            }
        }
        match step {
            Step::Disconnect { slot } | Step::Connect { slot, how: Handshake::WrongPassword } => {
                self.disconnected(*slot, false)
            }
            _ => {}
        }
    }

    fn connected(&mut self, slot: usize) {
        let last_xid = self.slots[slot].last_xid;
        self.slots[slot] = Slot {
            state: State::Connected,
            authenticated: CREDENTIALS[slot].is_none(),
            last_xid,
            watches: Vec::new(),
        };
    }

    fn disconnected(&mut self, slot: usize, session_ended: bool) {
        self.slots[slot].state = if session_ended { State::None } else { State::Disconnected };
    }

    fn connect_step(&mut self, slot: usize) -> Step {
        let how = if self.draw.chance(8) {
            self.invalid_handshake()
        } else {
            Handshake::New {
                timeout_ms: self.draw.choose(&TIMEOUTS_MS),
                read_only: self.draw.choose(&[Some(false), Some(false), Some(true), None]),
                null_password: self.draw.chance(10),
            }
        };
        Step::Connect { slot, how }
    }

    fn reconnect_handshake(&mut self) -> Handshake {
        match self.draw.below(100) {
            0..15 => Handshake::WrongPassword,
            15..20 => self.invalid_handshake(),
            _ => Handshake::Reconnect { timeout_ms: self.draw.choose(&TIMEOUTS_MS) },
        }
    }

    /// Returns a handshake that must fail and affects no slot.
    fn invalid_handshake(&mut self) -> Handshake {
        match self.draw.below(3) {
            0 => Handshake::UnknownSession,
            1 => Handshake::SeenZxid(self.draw.choose(&[Zxid(i64::MAX), Zxid(self.zxid + 1000)])),
            _ => Handshake::Malformed(self.draw.choose(&[vec![], vec![0; 4], vec![0; 27]])),
        }
    }

    fn auth_step(&mut self, slot: usize) -> Step {
        self.slots[slot].authenticated = true;
        let request = auth("digest", CREDENTIALS[slot].unwrap_or_default().as_bytes());
        Step::Requests { slot, requests: vec![request] }
    }

    fn connected_step(&mut self, slot: usize) -> Step {
        match self.draw.below(1000) {
            0..6 => Step::Disconnect { slot },
            6..10 => Step::Connect { slot, how: Handshake::TakeOver },
            10..13 => Step::Connect { slot, how: self.invalid_handshake() },
            13..16 => Step::Garbage { slot, bytes: self.garbage() },
            16..24 if slot == SUPER => {
                self.plan_quotas();
                self.step()
            }
            _ => self.burst(slot),
        }
    }

    /// Returns bytes that make a server disconnect: an invalid length, a frame without a complete
    /// header, or deleteContainer.
    fn garbage(&mut self) -> Vec<u8> {
        let frame: &[u8] = self.draw.choose(&[
            &[0, 0x10, 0, 0][..],
            &[0xff; 4],
            &[0x80, 0, 0, 0],
            &[0; 4],
            &[0, 0, 0, 4, 0, 0, 0, 1],
            &[0, 0, 0, 14, 0, 0, 0, 1, 0, 0, 0, 20, 0, 0, 0, 2, b'/', b'q'],
        ]);
        frame.to_vec()
    }

    /// Generates pipelined requests. A request is sent alone if it is processed out of order, or if
    /// its result depends on whether earlier requests have been applied.
    fn burst(&mut self, slot: usize) -> Step {
        let len = 1 + self.draw.below(BURST_MAX);
        let mut requests = Vec::new();
        while requests.len() < len {
            let request = self.request(slot);
            if !must_send_alone(&request) {
                requests.push(request);
                continue;
            }
            if requests.is_empty() {
                requests.push(request);
            } else {
                let alone = vec![request];
                self.planned.push_front(Step::Requests { slot, requests: alone });
            }
            break;
        }
        Step::Requests { slot, requests }
    }

    fn request(&mut self, slot: usize) -> Request {
        let mut op = self.draw.weighted(WEIGHTS);
        if self.model.size() > NODES_MAX && op == OpCode::Create {
            op = OpCode::Delete;
        }
        let (xid, code, body) = match op {
            OpCode::Auth => return self.random_auth(),
            OpCode::Notification => (None, self.draw.choose(&INVALID_OPCODES), self.garbage()),
            OpCode::SetWatches | OpCode::SetWatches2 => {
                (Some(ReplyHeader::SET_WATCHES_XID), op.code(), self.read(slot, op))
            }
            _ if op.is_write() => (None, op.code(), self.write(op)),
            _ => (None, op.code(), self.read(slot, op)),
        };
        let body = if self.draw.chance(5) && self.may_corrupt(op, &body) {
            self.draw.corrupt(&body)
        } else {
            body
        };
        let xid = xid.filter(|_| !self.draw.chance(10)).unwrap_or_else(|| self.xid(slot));
        Request { xid, op: code, body }
    }

    fn may_corrupt(&self, op: OpCode, body: &[u8]) -> bool {
        !body.is_empty() && !matches!(op, OpCode::Sasl | OpCode::Notification)
    }

    /// Usually returns the next xid, occasionally a reserved or reused one. Never -1, which marks
    /// an event.
    fn xid(&mut self, slot: usize) -> i32 {
        if self.draw.chance(2) {
            self.draw.choose(&[0, 1, -2, -4, -8, i32::MIN, i32::MAX])
        } else {
            self.next_xid(slot)
        }
    }

    fn next_xid(&mut self, slot: usize) -> i32 {
        self.slots[slot].last_xid += 1;
        self.slots[slot].last_xid
    }

    fn random_auth(&mut self) -> Request {
        let (scheme, data) = self.draw.choose(&[
            ("digest", &b"carol:x"[..]),
            ("digest", b"alice:secret"),
            ("digest", b"nocolon"),
            ("digest", b""),
            ("ip", b""),
            ("ip", b"10.0.0.1"),
            ("world", b"anyone"),
            ("auth", b""),
            ("nosuch", b"x"),
            ("", b""),
        ]);
        auth(scheme, data)
    }

    /// Queues the steps that connect the superuser and set the quotas.
    fn plan_setup(&mut self) {
        self.planned.push_back(Step::Connect {
            slot: SUPER,
            how: Handshake::New {
                timeout_ms: 300_000,
                read_only: Some(false),
                null_password: false,
            },
        });
        let auth = self.auth_step(SUPER);
        self.planned.push_back(auth);
        self.plan_quotas();
    }

    /// Queues the setup of two subtrees with hard limits, which apply if `enforceQuota` is set,
    /// below a parent that has only usage counters. Random requests delete or relax the quotas, so
    /// the setup is repeated.
    fn plan_quotas(&mut self) {
        const LIMITS: [(&str, &str); 2] = [
            ("/zookeeper/quota/q/n/zookeeper_limits", "count=-1,bytes=-1=;countHardLimit=4"),
            ("/zookeeper/quota/q/b/zookeeper_limits", "count=-1,bytes=-1=;byteHardLimit=40"),
        ];
        let creates = [
            ("/q", ""),
            ("/q/n", ""),
            ("/q/b", ""),
            ("/zookeeper/quota/q", ""),
            ("/zookeeper/quota/q/zookeeper_stats", "count=0,bytes=0"),
            ("/zookeeper/quota/q/n", ""),
            LIMITS[0],
            ("/zookeeper/quota/q/n/zookeeper_stats", "count=0,bytes=0"),
            ("/zookeeper/quota/q/b", ""),
            LIMITS[1],
            ("/zookeeper/quota/q/b/zookeeper_stats", ""),
        ];
        let creates = creates.map(|(path, data)| {
            (OpCode::Create, super::writes::open_create(path, data.as_bytes()))
        });
        let sets = LIMITS.map(|(path, limits)| {
            let data = Some(limits.as_bytes());
            (OpCode::SetData, encoded(&SetDataRequest { path: path.into(), data, version: -1 }))
        });
        for (op, body) in creates.into_iter().chain(sets) {
            let request = Request { xid: self.next_xid(SUPER), op: op.code(), body };
            self.planned.push_back(Step::Requests { slot: SUPER, requests: vec![request] });
        }
    }
}

pub(super) fn auth(scheme: &str, data: &[u8]) -> Request {
    let packet = AuthPacket { kind: 0, scheme: Some(scheme.into()), auth: Some(data) };
    Request { xid: ReplyHeader::AUTH_XID, op: OpCode::Auth.code(), body: encoded(&packet) }
}

fn must_send_alone(request: &Request) -> bool {
    let Some(op) = request.known_op() else {
        return true;
    };
    // A container with ephemeral flags counts as an ephemeral only until it is applied.
    let odd_container = op == OpCode::CreateContainer && !request.body.ends_with(&[0, 0, 0, 4]);
    // Quotas are checked against the applied state.
    let under_quota = [&b"/q"[..], b"/zookeeper"]
        .iter()
        .any(|prefix| request.body.windows(prefix.len()).any(|at| at == *prefix));
    // Requests pipelined after a setACL are checked against the old ACL until the new one is
    // applied.
    let lags = op == OpCode::SetAcl;
    // With a small `jute.maxbuffer`, a long request closes the connection and drops the requests in
    // flight.
    let is_long = request.body.len() > LONG_BYTES;
    // Requests pipelined after such a multi see its first operations, although it failed (C-233).
    let leaks = op == OpCode::Multi && has_null_acl_id(&request.body);
    odd_container
        || leaks
        || under_quota
        || lags
        || is_long
        || matches!(op, OpCode::Auth | OpCode::Sasl | OpCode::CloseSession)
}

fn has_null_acl_id(multi: &[u8]) -> bool {
    let request = WriteRequest::decode(OpCode::Multi, multi, Limits::default());
    let Ok(WriteRequest::Multi(parts)) = request else { return false };

    parts.iter().any(|part| match part {
        WriteRequest::Create(create) => {
            create.acl.iter().flatten().any(|entry| entry.id.id.is_none())
        }
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use wire::{Acl, CreateRequest, MultiHeader, Perms};

    use super::*;

    fn multi_with_acl_id(id: Option<&'static str>) -> Request {
        let mut entry = Acl::world(Perms::ALL);
        entry.id.id = id.map(Into::into);
        let op = OpCode::Create;
        let acl = Some(vec![entry]);
        let create = CreateRequest { op, path: "/a".into(), data: None, acl, flags: 0, ttl_ms: 0 };

        let mut body = encoded(&MultiHeader { op: op.code(), done: false, err: -1 });
        create.write(&mut body);
        body.extend(encoded(&MultiHeader { op: -1, done: true, err: -1 }));
        Request { xid: 1, op: OpCode::Multi.code(), body }
    }

    #[test]
    fn only_a_multi_with_a_null_acl_id_is_sent_alone() {
        assert!(must_send_alone(&multi_with_acl_id(None)));
        assert!(!must_send_alone(&multi_with_acl_id(Some("anyone"))));
    }
}
