//! Handles what the server sends: the handshake, replies and watch events.

use base::{SessionId, Zxid, mutant};
use wire::{
    ConnectResponse, ErrorCode, EventType, FrameError, Frames, Limits, OpCode, PathRequest, Reader,
    ReplyHeader, WatcherEvent,
};

use super::requests::Sent;
use super::{Link, PROBE_MS_MIN, Session, TIMEOUT_MS_MIN};
use crate::effect::{Effect, SaslEvent, State, WatchEvent};
use crate::request::{Outcome, OversizedReply, Reply, Watching};
use crate::watches::{Watch, WatchKind};

/// A larger input buffer is freed once it is empty, so that one long reply does not stay in memory.
const KEPT_INPUT_BYTES_MAX: usize = 1 << 20;

impl Session {
    pub(super) fn receive(&mut self, now_ms: i64, bytes: &[u8]) {
        if !self.is_receiving() {
            return;
        }

        let mut input = core::mem::take(&mut self.conn.input);
        input.extend_from_slice(bytes);
        let mut frames = Frames::new(&input, self.settings.limits);
        loop {
            let taken = match frames.next_frame() {
                Ok(Some(payload)) => self.handle_frame(now_ms, payload),
                Ok(None) => break,
                Err(FrameError { length, .. }) => {
                    self.record_oversized_reply(length);
                    None
                }
            };

            // Disconnect from a server that violates the protocol.
            if taken.is_none() {
                self.conn.protocol_errors += 1;
                return self.disconnect(now_ms);
            }
            // A server may follow its rejection with a close frame, which must not hide it.
            if !self.is_receiving() || self.conn.sasl_event == Some(SaslEvent::Rejected) {
                return;
            }
        }

        let consumed = frames.consumed();
        input.drain(..consumed);
        if !input.is_empty() || input.capacity() <= KEPT_INPUT_BYTES_MAX {
            self.conn.input = input;
        }

        if self.conn.move_by_ms.is_some() && self.requests.sent.is_empty() {
            self.disconnect(now_ms);
        } else if self.conn.link == Link::Up && self.requests.sent.is_empty() {
            self.send_waiting(now_ms);
        }
    }

    /// Fails the oldest request in flight, which the oversized frame answers. A retry would not
    /// help.
    fn record_oversized_reply(&mut self, length: i32) {
        if self.conn.link != Link::Up || length < 0 {
            return;
        }
        let Some(Sent { request_id: Some(request_id), read_body, .. }) =
            self.requests.sent.pop_front()
        else {
            return;
        };

        let path = read_body.and_then(|body| {
            let request: PathRequest<'_> = Reader::new(&body, Limits::default()).read().ok()?;
            Some(request.path.into_owned())
        });
        let bytes = length.unsigned_abs();
        let bytes_max = self.settings.limits.frame_bytes_max;
        self.requests.oversized_reply = Some(OversizedReply { path, bytes, bytes_max });
        self.effects.push_back(Effect::Done(request_id, Outcome::TooLong));
    }

    fn is_receiving(&self) -> bool {
        matches!(self.conn.link, Link::Up | Link::Handshaking { .. } | Link::Authenticating { .. })
    }

    /// Returns `None` on a protocol violation.
    fn handle_frame(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        match self.conn.link {
            Link::Handshaking { .. } => self.handle_connect_response(now_ms, payload),
            Link::Authenticating { .. } => self.handle_sasl_reply(now_ms, payload),
            Link::Up => self.handle_message(now_ms, payload),
            Link::Down { .. } | Link::Opening { .. } | Link::Finished => None,
        }
    }

    fn handle_connect_response(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let response = ConnectResponse::decode(payload, self.settings.limits).ok()?;
        if response.session == SessionId::NONE || response.timeout_ms <= 0 {
            self.finish(State::Expired);
            return Some(());
        }

        let is_another = self.id != SessionId::NONE && response.session != self.id;
        if response.timeout_ms < TIMEOUT_MS_MIN || is_another {
            return None;
        }

        self.id = response.session;
        self.password = response.password;
        self.keep_alive.record_granted(now_ms, response.timeout_ms);
        let is_read_only = response.read_only == Some(true);
        self.is_global |= !is_read_only;

        if self.conn.requires_sasl {
            let until_ms = now_ms + self.handshake_timeout_ms();
            self.conn.link = Link::Authenticating { until_ms, xid: None, is_read_only };
            self.conn.sasl_event = Some(SaslEvent::Started);
        } else {
            self.establish(now_ms, is_read_only);
        }
        Some(())
    }

    fn handle_sasl_reply(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let mut input = Reader::new(payload, self.settings.limits);
        let header: ReplyHeader = input.read().ok()?;
        let Link::Authenticating { xid, .. } = &mut self.conn.link else { return None };
        if xid.take()? != header.xid {
            return None;
        }

        // A SASL request does not renew the session.
        self.keep_alive.record_reply(now_ms, None);
        self.conn.sasl_event = Some(match header.err {
            0 => SaslEvent::Token(input.read::<Option<&[u8]>>().ok()?.unwrap_or_default().to_vec()),
            _ => SaslEvent::Rejected,
        });
        Some(())
    }

    /// Reports the connection, and sends credentials, watches and waiting requests.
    pub(super) fn establish(&mut self, now_ms: i64, is_read_only: bool) {
        self.conn.link = Link::Up;
        if is_read_only {
            self.conn.probe = (now_ms + PROBE_MS_MIN, 2 * PROBE_MS_MIN);
            self.set_state(State::ReadOnly(self.id));
        } else {
            self.set_state(State::Connected(self.id));
        }

        let credentials = core::mem::take(&mut self.credentials);
        for auth_body in &credentials {
            mutant!(
                CredentialsNotResent,
                if self.zxid > Zxid::ZERO {
                    break;
                }
            );
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, auth_body);
        }
        self.credentials = credentials;

        for (op, body) in self.watches.restore_requests(self.zxid) {
            self.send(now_ms, ReplyHeader::SET_WATCHES_XID, op, &body);
        }

        self.send_waiting(now_ms);
    }

    fn handle_message(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let mut input = Reader::new(payload, self.settings.limits);
        let header: ReplyHeader = input.read().ok()?;

        if header.xid == ReplyHeader::NOTIFICATION_XID {
            return self.handle_event(header.zxid, &mut input);
        }
        if header == ReplyHeader::KEEP_ALIVE {
            // The server is alive, but this does not show that it has received anything (C-199).
            self.keep_alive.record_reply(now_ms, None);
            return Some(());
        }

        if header.xid < 0 {
            let sent_ms = self.keep_alive.take_unnumbered(header.xid)?;
            self.confirm(now_ms, sent_ms);
            match header.xid {
                // Other servers would reject the credentials too.
                ReplyHeader::AUTH_XID if header.err != 0 => self.finish(State::Refused),
                // The watches were not restored, so try another connection.
                ReplyHeader::SET_WATCHES_XID if header.err != 0 => return None,
                _ => {}
            }
            return Some(());
        }

        let sent = self.requests.sent.pop_front_if(|sent| sent.xid == header.xid)?;
        self.confirm(now_ms, sent.sent_ms);
        if header.zxid.0 > 0 {
            self.zxid = self.zxid.max(header.zxid);
        }
        self.update_watches(&sent, header.err);

        if sent.op == OpCode::CloseSession {
            self.finish(State::Closed);
        } else if let Some(request_id) = sent.request_id
            && !self.end_trial(now_ms, request_id, header)
        {
            let reply = Reply { zxid: header.zxid, err: header.err, body: input.rest().to_vec() };
            self.effects.push_back(Effect::Done(request_id, Outcome::Answered(reply)));
        }
        Some(())
    }

    /// Records a reply to the message that was sent at `sent_ms`.
    fn confirm(&mut self, now_ms: i64, sent_ms: i64) {
        self.keep_alive.record_reply(now_ms, Some(sent_ms));
        self.servers.succeeded();
    }

    fn update_watches(&mut self, sent: &Sent, err: i32) {
        let is_absent = sent.op == OpCode::Exists && err == ErrorCode::NoNode.code();
        match &sent.watching {
            Watching::Adds(watch) if is_absent => {
                self.watches.add(Watch { kind: WatchKind::Exist, ..watch.clone() });
            }
            Watching::Adds(watch) if err == 0 => self.watches.add(watch.clone()),
            Watching::Removes(path, kind) if err == 0 => self.watches.remove(path, *kind),
            Watching::Adds(_) | Watching::Removes(..) | Watching::Unchanged => {}
        }
    }

    /// Treats a failed watch removal as done: the watch ends with the connection and is not
    /// restored.
    pub(super) fn forget_removed(&mut self, watching: &Watching) {
        if let Watching::Removes(path, kind) = watching {
            self.watches.remove(path, *kind);
        }
    }

    fn handle_event(&mut self, zxid: Zxid, input: &mut Reader<'_>) -> Option<()> {
        let event: WatcherEvent<'_> = input.read().ok()?;
        let kind = EventType::from_code(event.event_type)?;
        let is_new = self.watches.fired(kind, &event.path) || zxid.0 >= 0;
        if !is_new {
            // A duplicate: after SetWatches, a deletion is reported once for each watch on the
            // znode.
            return Some(());
        }
        let path = event.path.into_owned();
        self.effects.push_back(Effect::Fired(WatchEvent { kind, path, zxid }));
        Some(())
    }
}
