//! Executes steps on one server and records its responses.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base::SessionId;
use wire::{
    ConnectRequest, ConnectResponse, ErrorCode, OpCode, PASSWORD_LEN, ReplyHeader, RequestHeader,
    begin_frame, end_frame, session_password,
};

use super::step::{Handshake, Request, Step};
use super::transcript::{Context, Observation, ObservationKind};
use crate::processes::client::{Connection, Frame, NEW_SESSION, watch_body};

/// Time limit for one step.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Drives several client connections to one server.
#[derive(Debug)]
pub struct ClientDriver {
    address: SocketAddr,
    slots: Vec<Slot>,
    context: Context,
}

#[derive(Debug, Default)]
struct Slot {
    connection: Option<Connection>,
    /// The slot's latest session, which may have ended.
    session: SessionId,
    password: [u8; PASSWORD_LEN],
    /// True if the server must disconnect after the step's last reply.
    expects_close: bool,
    /// True if the connection is no longer pinged.
    silent: bool,
}

impl ClientDriver {
    /// Creates a driver for the server at `address`.
    #[must_use]
    pub fn new(address: SocketAddr, slots: usize) -> ClientDriver {
        ClientDriver {
            address,
            slots: (0..slots).map(|_| Slot::default()).collect(),
            context: Context::default(),
        }
    }

    /// Sends a step: the first half of its execution. A handshake is completed here.
    ///
    /// # Errors
    /// Returns an error if the server is unreachable.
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

    /// Receives all replies on the step's connection: the second half of its execution.
    pub fn receive(&mut self, step: &Step, seen: &mut Vec<Observation>) {
        let slot = step.slot();
        let requests = step.requests();
        let mut waiting: Vec<(usize, &Request)> = requests.iter().enumerate().collect();
        while !waiting.is_empty() && self.slots[slot].connection.is_some() {
            let Some(frame) = self.next_frame(slot, seen) else {
                break;
            };
            let position =
                waiting.iter().position(|(_, request)| request.reply_xid() == frame.header.xid);
            let Some(position) = position else {
                seen.push(other(slot, format!("unexpected reply: {frame:?}")));
                continue;
            };
            let (n, request) = waiting.remove(position);
            self.slots[slot].expects_close |= request.ends_connection(frame.header.err);
            let text = format!(
                "{}{}",
                self.context.format_reply(request.op, &frame),
                if position == 0 { "" } else { " out of order" }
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
                seen.push(other(slot, "data after the last reply".into()));
            }
        }
    }

    /// Pings every connection. Once all pings are answered, all earlier events have arrived.
    ///
    /// # Errors
    /// Returns an error if a socket write fails.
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

    /// Reads each connection up to its ping reply.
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

    /// Checks outside of any step whether a znode exists. No event may be pending on the
    /// connection.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub fn exists(&mut self, slot: usize, path: &str) -> Result<bool> {
        let connection = self.slots[slot].connection.as_mut().context("no connection")?;
        let header = RequestHeader { xid: i32::MAX, op: OpCode::Exists.code() };
        connection.queue(header, &watch_body(path, false));
        connection.flush()?;
        let reply = connection.next_frame()?.context("disconnected")?;
        let code = reply.header.err;
        ensure!(code == 0 || code == ErrorCode::NoNode.code(), "failed to read {path}: {code}");
        Ok(code == 0)
    }

    /// Stops pinging a connection, so that its session expires.
    pub fn stop_pinging(&mut self, slot: usize) {
        self.slots[slot].silent = true;
    }

    /// Reads a connection that is no longer pinged until the server closes it.
    pub fn drain_until_closed(&mut self, slot: usize) -> Vec<Observation> {
        let mut seen = Vec::new();
        self.slots[slot].silent = false;
        while let Some(frame) = self.next_frame(slot, &mut seen) {
            seen.push(other(slot, format!("unexpected reply: {frame:?}")));
        }
        seen
    }

    /// Returns the context that normalizes this server's responses.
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

    /// Returns the next reply. Records the events before it, or the disconnect that occurs instead.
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
                        text: "disconnected".into(),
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
                let mut password = self.slots[slot].password;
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

    /// Performs a handshake that should connect the slot.
    fn open_session(
        &mut self,
        slot: usize,
        how: &Handshake,
        seen: &mut Vec<Observation>,
    ) -> Result<()> {
        let session = self.slots[slot].session;
        let password = self.slots[slot].password;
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
                self.slots[slot].password = answer.password;
                self.slots[slot].connection = Some(connection);
            }
            Some(_) => self.wait_for_close(slot, Some(connection), seen),
            None => {}
        }
        Ok(())
    }

    /// Performs a handshake that must fail.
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

    /// Waits until the server closes a connection that does not belong to the slot.
    fn wait_for_close(
        &self,
        slot: usize,
        connection: Option<Connection>,
        seen: &mut Vec<Observation>,
    ) {
        let Some(mut connection) = connection else {
            return;
        };
        let text = match connection.drain_to_end().context("the server did not disconnect") {
            Ok(frames) => format!("disconnected after {} more frames", frames.len()),
            Err(error) => format!("{error:#}"),
        };
        seen.push(other(slot, text));
    }
}

fn connect_request(session: SessionId, password: &[u8], timeout_ms: i32) -> ConnectRequest<'_> {
    ConnectRequest { session, password: Some(password), timeout_ms, ..NEW_SESSION }
}

fn other(slot: usize, text: String) -> Observation {
    Observation { slot, text, kind: ObservationKind::Other }
}
