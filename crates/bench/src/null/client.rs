//! The null server's state for one client connection.

use std::io::{self, Write};

use mio::net::TcpStream;

use super::log::Log;
use super::responder::{Effect, Responder, WatchSlot};
use crate::error::BenchError;
use crate::protocol::read_buffer::ReadBuffer;

/// Initial read size: enough for an idle session. A busy session's buffer grows.
const FIRST_READ_BYTES: usize = 1024;

/// A connection of the null server.
pub(super) struct Client {
    socket: TcpStream,
    input: ReadBuffer,
    output: Vec<u8>,
    has_session: bool,
    /// `closeSession` was handled. The connection closes once the reply is sent.
    closing: bool,
    broken: bool,
    watched: WatchSlot,
}

impl Client {
    pub(super) fn new(socket: TcpStream) -> Self {
        Self {
            socket,
            input: ReadBuffer::new(FIRST_READ_BYTES),
            output: Vec::new(),
            has_session: false,
            closing: false,
            broken: false,
            watched: WatchSlot::default(),
        }
    }

    /// Buffers the available bytes. Returns `false` at the end of the stream or on an error.
    pub(super) fn receive(&mut self) -> bool {
        self.input.fill(&mut self.socket).unwrap_or(false)
    }

    /// Handles the next complete request, if there is one.
    pub(super) fn handle_next(
        &mut self,
        responder: &mut Responder,
        log: &mut Log,
    ) -> Result<Option<Effect>, BenchError> {
        let done = self.try_handle_next(responder, log);
        self.broken |= done.is_err();
        done
    }

    fn try_handle_next(
        &mut self,
        responder: &mut Responder,
        log: &mut Log,
    ) -> Result<Option<Effect>, BenchError> {
        if self.closing {
            return Ok(None);
        }
        let Some(request) = self.input.next_frame()? else { return Ok(None) };

        if !self.has_session {
            self.has_session = true;
            responder.handle_handshake(request, &mut self.output)?;
            log.append(request);
            return Ok(Some(Effect::Write));
        }

        let outcome = responder.handle_request(request, &mut self.output, &mut self.watched)?;
        self.closing = outcome.closes;
        if !matches!(outcome.effect, Effect::Read) {
            log.append(request);
        }
        Ok(Some(outcome.effect))
    }

    pub(super) fn send(&mut self) -> io::Result<()> {
        let mut sent = 0;
        while sent < self.output.len() {
            match self.socket.write(&self.output[sent..]) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => sent += count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }

        self.output.drain(..sent);
        Ok(())
    }

    pub(super) fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    /// True if a change of `path` triggers this client's watch. Removes a one-shot watch.
    pub(super) fn fires(&mut self, path: &[u8]) -> bool {
        self.watched.fires(path)
    }

    /// True if the client sent a malformed request.
    pub(super) fn is_broken(&self) -> bool {
        self.broken
    }

    /// True once the reply to `closeSession` has been sent.
    pub(super) fn is_finished(&self) -> bool {
        self.closing && self.output.is_empty()
    }
}
