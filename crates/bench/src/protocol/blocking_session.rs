//! Blocking requests for setup and cleanup around a load.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use crate::error::BenchError;
use crate::protocol::connection::{Connection, Message, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::{CreateMode, Encoder, text};
use crate::protocol::frame::{code, opcode};
use crate::protocol::target::Target;

/// A session that has one request outstanding at a time.
pub(crate) struct BlockingSession {
    connection: Connection<(), TcpStream>,
    timeout: Duration,
}

impl BlockingSession {
    pub(crate) fn open(target: &Target) -> Result<Self, BenchError> {
        Ok(Self { connection: Connection::open(target, 0)?, timeout: target.timeout })
    }

    /// Creates a znode and returns the path that the server assigned.
    pub(crate) fn create(
        &mut self,
        path: &str,
        value: &str,
        mode: CreateMode,
    ) -> Result<String, BenchError> {
        self.send(opcode::CREATE, |e| e.create(text(path), text(value), mode))?;
        self.wait_for_reply(|mut reply| {
            reply.check_ok("create")?;
            let name = reply.body.buffer()?;
            String::from_utf8(name.to_vec()).map_err(|_| BenchError::Malformed("path"))
        })
    }

    /// Creates an empty znode unless it exists.
    pub(crate) fn ensure(&mut self, path: &str) -> Result<(), BenchError> {
        match self.create(path, "", CreateMode::Persistent) {
            Ok(_) | Err(BenchError::Code { code: code::NODE_EXISTS, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn get(&mut self, path: &str) -> Result<Vec<u8>, BenchError> {
        self.send(opcode::GET, |e| e.read(text(path), false))?;
        self.wait_for_reply(|mut reply| {
            reply.check_ok("getData")?;
            reply.body.value_and_stat().map(<[u8]>::to_vec)
        })
    }

    /// Deletes any version of a znode. Returns `false` if it is missing or has children.
    pub(crate) fn delete(&mut self, path: &str) -> Result<bool, BenchError> {
        self.send(opcode::DELETE, |e| e.any_version(text(path)))?;
        self.wait_for_reply(|reply| match reply.code {
            code::NOT_EMPTY | code::NO_NODE => Ok(false),
            _ => reply.check_ok("delete").map(|()| true),
        })
    }

    /// Sends a new value without waiting for the reply.
    pub(crate) fn begin_set(&mut self, path: &str, value: &str) -> Result<(), BenchError> {
        self.send(opcode::SET, |e| e.set(text(path), text(value)))
    }

    /// Waits for the reply to [`begin_set`](Self::begin_set).
    pub(crate) fn end_set(&mut self) -> Result<(), BenchError> {
        self.wait_for_reply(|mut reply| {
            reply.check_ok("setData")?;
            reply.body.stat().map(drop)
        })
    }

    /// Sends a ping and returns its latency.
    pub(crate) fn ping(&mut self) -> Result<Duration, BenchError> {
        let sent = Instant::now();
        self.connection.ping();
        self.connection.flush()?;

        while sent.elapsed() < self.timeout {
            self.connection.receive()?;
            match self.connection.next_message()? {
                Some(Message::Pong) => return Ok(sent.elapsed()),
                Some(Message::Event(_)) | None => {}
                Some(Message::Reply(_)) => return Err(BenchError::UnexpectedReply { found: 0 }),
            }
        }
        Err(BenchError::Timeout(self.timeout))
    }

    pub(crate) fn close(mut self) -> Result<(), BenchError> {
        self.connection.request_close();
        self.connection.flush()?;
        let sent = Instant::now();
        while !self.connection.is_closed() {
            if sent.elapsed() >= self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
            self.connection.receive_close_reply()?;
        }
        Ok(())
    }

    fn send(&mut self, opcode: i32, body: impl FnOnce(&mut Encoder<'_>)) -> Result<(), BenchError> {
        self.connection.request(opcode, (), Instant::now(), body);
        self.connection.flush()
    }

    fn wait_for_reply<R>(
        &mut self,
        read: impl FnOnce(Reply<'_, ()>) -> Result<R, BenchError>,
    ) -> Result<R, BenchError> {
        let started = Instant::now();
        loop {
            // Process buffered messages before blocking for more.
            match self.connection.next_message()? {
                Some(Message::Reply(reply)) => return read(reply),
                Some(Message::Event(_) | Message::Pong) => continue,
                None => {}
            }

            if started.elapsed() >= self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
            self.connection.receive()?;
        }
    }
}

/// Parses a `getChildren2` reply. Returns the number of children and their encoded names.
pub(crate) fn names(mut body: Decoder<'_>) -> Result<(u32, &[u8]), BenchError> {
    let (count, names) = body.strings()?;
    let stat = body.stat()?;
    body.end()?;
    if u32::try_from(stat.children) == Ok(count) {
        return Ok((count, names));
    }
    Err(BenchError::WrongReply {
        operation: "getChildren2",
        what: "numChildren does not match the child list",
    })
}
