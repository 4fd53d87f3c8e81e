//! Handles a client's first frame: a four-letter word or the session handshake.

use node::{Handshake, Input};
use wire::{ConnectRequest, Frames, password_matches};

use crate::connection::{Connection, Stage, WorkerContext};
use crate::four_letter::Word;
use crate::inbox::Message;
use crate::metrics::{Counter, Recorder, Summary};
use crate::throttle::ConnectKind;
use crate::wrong_protocol::WrongProtocol;

impl Connection {
    /// Processes the first frame. Returns the number of bytes consumed.
    pub(crate) fn process_first_frame(
        &mut self,
        bytes: &[u8],
        worker: &mut WorkerContext,
    ) -> usize {
        let Some(code) = bytes.first_chunk::<4>() else { return 0 };
        if let Some(word) = Word::from_code(*code) {
            self.answer_word(word, bytes, worker);
            return 0;
        }
        let mut frames = Frames::new(bytes, self.context.limits);
        match frames.next_frame() {
            Ok(Some(payload)) => self.handle_handshake(payload, worker),
            Ok(None) => {}
            Err(error) => match WrongProtocol::detect(bytes) {
                Some(protocol) => self.close_with_error(&protocol),
                None => self.close_with_error(&error),
            },
        }
        frames.consumed()
    }

    fn answer_word(&mut self, word: Word, bytes: &[u8], worker: &WorkerContext) {
        // The mask follows `stmk` and may arrive later. If `stmk` is not whitelisted, reply at
        // once.
        let takes_mask = word == Word::Stmk && self.context.status.whitelist.allows(word);
        if takes_mask && bytes.len() < 12 {
            return;
        }
        self.record_received(&worker.recorder);
        let answer =
            self.context.status.answer(&self.context.driver, &self.client, word, &bytes[4..]);
        self.client.outbox.lock().append_raw(&worker.recorder, |out| {
            out.extend_from_slice(answer.as_bytes());
        });
        self.close();
    }

    fn handle_handshake(&mut self, payload: &[u8], worker: &mut WorkerContext) {
        self.record_received(&worker.recorder);
        let request = match ConnectRequest::decode(payload, self.context.limits) {
            Ok(request) => request,
            Err(error) => return self.close_with_error(&error),
        };
        let handshake = Handshake {
            last_zxid_seen: request.last_zxid_seen,
            timeout_ms: request.timeout_ms,
            session: request.session,
            password_matches: password_matches(request.session, request.password),
            read_only: request.read_only,
        };
        if !self.is_admitted(&handshake, &worker.recorder) {
            let peer = self.client.peer;
            tracing::warn!(%peer, "closing the connection: too many clients connect at once");
            return self.close();
        }
        self.stage = Stage::Connecting;
        self.client.gate.enter();
        let connected = Input::Connected {
            conn: self.client.id,
            gate: self.client.gate.clone(),
            identities: self.identities.clone(),
            handshake,
        };
        worker.enqueue(&self.context.driver, Message::Input(connected));
    }

    fn is_admitted(&self, handshake: &Handshake, recorder: &Recorder) -> bool {
        let is_new = handshake.session == base::SessionId::NONE;
        let driver = &self.context.driver;
        let mut limiter = driver.connect_limiter.lock();
        let kind = if is_new { limiter.new_session } else { ConnectKind::Renew };
        // Attempts during an election are refused anyway. They must not use up the tokens that
        // the same clients need once there is a leader.
        if !driver.is_looking() && !limiter.try_admit(kind, driver.clock.mono_ms()) {
            recorder.add(Counter::ConnectionRejected, 1);
            return false;
        }
        recorder.sample(Summary::ConnectionTokenDeficit, limiter.throttle.deficit());
        recorder.add(Counter::ConnectionRequestCount, 1);
        recorder.add(Counter::ConnectionRevalidateCount, u64::from(!is_new));
        true
    }
}
