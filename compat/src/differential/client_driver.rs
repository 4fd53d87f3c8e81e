//! Makes the moves of a run on one server and writes down what it says.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base::{SessionId, Zxid};
use wire::{
    ConnectRequest, ConnectResponse, ErrorCode, OpCode, PASSWORD_LEN, ReplyHeader, RequestHeader,
    begin_frame, end_frame, session_password,
};

use super::step::{Handshake, Request, Step};
use super::transcript::{Context, Observation, ObservationKind};
use crate::client::{Connection, Frame, watch_body};

/// How long a server may take for one step.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// A client of one server with several connections.
#[derive(Debug)]
pub struct ClientDriver {
    address: SocketAddr,
    slots: Vec<Slot>,
    context: Context,
}

#[derive(Debug, Default)]
struct Slot {
    connection: Option<Connection>,
    /// The session it has, alive or not.
    session: SessionId,
    /// Whether the step's last answer makes the server hang up.
    expects_close: bool,
    /// Whether it is left alone.
    silent: bool,
}

impl ClientDriver {
    /// A client of the server at `address`.
    #[must_use]
    pub fn new(address: SocketAddr, slots: usize) -> ClientDriver {
        ClientDriver {
            address,
            slots: (0..slots).map(|_| Slot::default()).collect(),
            context: Context::default(),
        }
    }

    /// The first half of a step: sends it. Handshakes are made whole.
    ///
    /// # Errors
    /// When the server cannot be reached at all.
    pub fn send(&mut self, step: &Step) -> Result<Vec<Observation>> {
        match step {
            Step::Requests { slot, requests } => {
                self.send_requests(*slot, requests)?;
                Ok(Vec::new())
            }
            Step::Connect { slot, how } => self.connect(*slot, how),
            Step::Disconnect { slot } => {
                self.slots[*slot].connection = None;
                Ok(Vec::new())
            }
            Step::Garbage { slot, bytes } => {
                let slot = &mut self.slots[*slot];
                slot.expects_close = true;
                if let Some(connection) = &mut slot.connection {
                    connection.queue_bytes(bytes);
                    connection.flush()?;
                }
                Ok(Vec::new())
            }
        }
    }

    /// The second half: everything that the acting connection is answered.
    pub fn receive(&mut self, step: &Step, seen: &mut Vec<Observation>) {
        let slot = step.slot();
        let requests = step.requests();
        let mut waiting: Vec<(usize, &Request)> = requests.iter().enumerate().collect();
        while !waiting.is_empty() && self.slots[slot].connection.is_some() {
            let Some(frame) = self.next_frame(slot, seen) else {
                break;
            };
            let place =
                waiting.iter().position(|(_, request)| request.reply_xid() == frame.header.xid);
            let Some(place) = place else {
                seen.push(other(slot, format!("answer to nothing: {frame:?}")));
                continue;
            };
            let (n, request) = waiting.remove(place);
            self.slots[slot].expects_close |= request.ends_connection(frame.header.err);
            let text = format!(
                "{}{}",
                self.context.format_reply(request.op, &frame),
                if place == 0 { "" } else { " out of turn" }
            );
            let fact = ObservationKind::Reply {
                request: n,
                zxid: frame.header.zxid,
                err: frame.header.err,
                body: frame.body,
            };
            seen.push(Observation { slot, text, kind: fact });
        }
        if std::mem::take(&mut self.slots[slot].expects_close) {
            while self.next_frame(slot, seen).is_some() {
                seen.push(other(slot, "more than the last answer".into()));
            }
        }
    }

    /// Asks every connection for a sign of life, so that all events of the step have arrived once all have answered.
    ///
    /// # Errors
    /// When a socket takes nothing more.
    pub fn send_pings(&mut self) -> Result<()> {
        let ping = RequestHeader { xid: ReplyHeader::PING_XID, op: OpCode::Ping.code() };
        for slot in self.slots.iter_mut().filter(|slot| !slot.silent) {
            if let Some(connection) = &mut slot.connection {
                connection.queue(ping, &[]);
                connection.flush()?;
            }
        }
        Ok(())
    }

    /// Reads up to every connection's sign of life.
    pub fn receive_pings(&mut self, seen: &mut Vec<Observation>) {
        for slot in 0..self.slots.len() {
            if self.slots[slot].connection.is_none() || self.slots[slot].silent {
                continue;
            }
            if let Some(frame) = self.next_frame(slot, seen) {
                let text = self.context.format_reply(OpCode::Ping.code(), &frame);
                seen.push(other(slot, text));
            }
        }
    }

    /// Whether a node is there, asked outside of steps. The connection must expect no events.
    ///
    /// # Errors
    /// When the server does not say.
    pub fn exists(&mut self, slot: usize, path: &str) -> Result<bool> {
        let connection = self.slots[slot].connection.as_mut().context("no connection")?;
        let header = RequestHeader { xid: i32::MAX, op: OpCode::Exists.code() };
        connection.queue(header, &watch_body(path, false));
        connection.flush()?;
        let reply = connection.next_frame()?.context("hung up")?;
        let code = reply.header.err;
        ensure!(code == 0 || code == ErrorCode::NoNode.code(), "{path} cannot be seen: {code}");
        Ok(code == 0)
    }

    /// Asks a connection for no more signs of life.
    pub fn stop_pinging(&mut self, slot: usize) {
        self.slots[slot].silent = true;
    }

    /// Everything that a silent connection was sent, up to its end.
    pub fn drain_until_closed(&mut self, slot: usize) -> Vec<Observation> {
        let mut seen = Vec::new();
        self.slots[slot].silent = false;
        while let Some(frame) = self.next_frame(slot, &mut seen) {
            seen.push(other(slot, format!("answer to nothing: {frame:?}")));
        }
        seen
    }

    /// How answers are told.
    #[must_use]
    pub fn context(&self) -> &Context {
        &self.context
    }

    fn send_requests(&mut self, slot: usize, requests: &[Request]) -> Result<()> {
        let Some(connection) = &mut self.slots[slot].connection else {
            return Ok(());
        };
        for Request { xid, op, body } in requests {
            connection.queue(RequestHeader { xid: *xid, op: *op }, body);
        }
        connection.flush()
    }

    /// The next answer; events before it, and the end that comes instead of it, are written down.
    fn next_frame(&mut self, slot: usize, seen: &mut Vec<Observation>) -> Option<Frame> {
        loop {
            let outcome = self.slots[slot].connection.as_mut()?.next_frame();
            match outcome {
                Ok(Some(frame)) if frame.is_event() => seen.push(Observation {
                    slot,
                    text: self.context.format_event(&frame),
                    kind: ObservationKind::Event(frame.header.zxid),
                }),
                Ok(Some(frame)) => return Some(frame),
                Ok(None) => {
                    self.slots[slot].connection = None;
                    seen.push(Observation {
                        slot,
                        text: "hung up".into(),
                        kind: ObservationKind::Closed,
                    });
                    return None;
                }
                Err(error) => {
                    self.slots[slot].connection = None;
                    seen.push(other(slot, format!("{error:#}")));
                    return None;
                }
            }
        }
    }

    fn connect(&mut self, slot: usize, how: &Handshake) -> Result<Vec<Observation>> {
        let old = self.slots[slot].session;
        let mut seen = Vec::new();
        match how {
            Handshake::New { .. } | Handshake::Reconnect { .. } => {
                self.slots[slot].connection = None;
                self.open_session(slot, how, &mut seen)?;
            }
            Handshake::WrongPassword => {
                self.slots[slot].connection = None;
                let mut password = session_password(old);
                password[0] ^= 1;
                self.try_invalid_handshake(
                    slot,
                    &connect_request(old, &password, 60_000),
                    &mut seen,
                )?;
            }
            Handshake::TakeOver => {
                let taken = self.slots[slot].connection.take();
                self.open_session(slot, how, &mut seen)?;
                self.wait_for_close(slot, taken, &mut seen);
            }
            Handshake::UnknownSession => {
                let unknown = SessionId(0x0123_4567_89ab_cdef);
                let password = session_password(unknown);
                self.try_invalid_handshake(
                    slot,
                    &connect_request(unknown, &password, 60_000),
                    &mut seen,
                )?;
            }
            Handshake::SeenZxid(zxid) => {
                let request = ConnectRequest {
                    last_zxid_seen: *zxid,
                    ..connect_request(SessionId::NONE, &[0; PASSWORD_LEN], 60_000)
                };
                self.try_invalid_handshake(slot, &request, &mut seen)?;
            }
            Handshake::Malformed(payload) => {
                let mut connection = self.open()?;
                let mut frame = Vec::new();
                let start = begin_frame(&mut frame);
                frame.extend_from_slice(payload);
                end_frame(&mut frame, start);
                connection.queue_bytes(&frame);
                connection.flush()?;
                self.wait_for_close(slot, Some(connection), &mut seen);
            }
        }
        Ok(seen)
    }

    fn open(&self) -> Result<Connection> {
        let mut connection = Connection::open(self.address)?;
        connection.set_timeout(STEP_TIMEOUT)?;
        Ok(connection)
    }

    /// A handshake that is to give the slot a connection.
    fn open_session(
        &mut self,
        slot: usize,
        how: &Handshake,
        seen: &mut Vec<Observation>,
    ) -> Result<()> {
        let session = self.slots[slot].session;
        let password = session_password(session);
        let request = match how {
            Handshake::New { timeout_ms, read_only, null_password } => ConnectRequest {
                password: (!null_password).then_some(&[0; PASSWORD_LEN]),
                read_only: *read_only,
                ..connect_request(SessionId::NONE, &[], *timeout_ms)
            },
            Handshake::Reconnect { timeout_ms } => connect_request(session, &password, *timeout_ms),
            _ => connect_request(session, &password, 60_000),
        };
        let mut connection = self.open()?;
        let answer = connection.handshake(&request)?;
        self.record_handshake(slot, answer.as_ref(), seen);
        match answer {
            Some(answer) if answer.session != SessionId::NONE => {
                self.slots[slot].session = answer.session;
                self.slots[slot].connection = Some(connection);
            }
            Some(_) => self.wait_for_close(slot, Some(connection), seen),
            None => {}
        }
        Ok(())
    }

    /// A handshake that must fail.
    fn try_invalid_handshake(
        &mut self,
        slot: usize,
        request: &ConnectRequest<'_>,
        seen: &mut Vec<Observation>,
    ) -> Result<()> {
        let mut connection = self.open()?;
        let answer = connection.handshake(request)?;
        self.record_handshake(slot, answer.as_ref(), seen);
        self.wait_for_close(slot, Some(connection), seen);
        Ok(())
    }

    fn record_handshake(
        &mut self,
        slot: usize,
        answer: Option<&ConnectResponse>,
        seen: &mut Vec<Observation>,
    ) {
        let text = self.context.format_handshake(answer);
        let fact = match answer {
            Some(answer) if answer.session != SessionId::NONE => ObservationKind::Connected,
            _ => ObservationKind::Other,
        };
        seen.push(Observation { slot, text, kind: fact });
    }

    /// Waits until the server has hung up on a connection that is not, or no longer, the slot's.
    fn wait_for_close(
        &self,
        slot: usize,
        connection: Option<Connection>,
        seen: &mut Vec<Observation>,
    ) {
        let Some(mut connection) = connection else {
            return;
        };
        let text = match connection.drain_to_end().context("not hung up") {
            Ok(frames) => format!("hung up after {} more frames", frames.len()),
            Err(error) => format!("{error:#}"),
        };
        seen.push(other(slot, text));
    }
}

fn connect_request(session: SessionId, password: &[u8], timeout_ms: i32) -> ConnectRequest<'_> {
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms,
        session,
        password: Some(password),
        read_only: Some(false),
    }
}

fn other(slot: usize, text: String) -> Observation {
    Observation { slot, text, kind: ObservationKind::Other }
}
