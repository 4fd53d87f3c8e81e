//! Builds the null server's replies from constants.

use crate::error::BenchError;
use crate::protocol::decoder::{Decoder, STAT_BYTES, skip_multi_op};
use crate::protocol::encoder::Encoder;
use crate::protocol::frame::{AUTH_XID, PING_XID, code, opcode};

const PASSWORD: [u8; 16] = [7; 16];

/// What a request requires besides its reply.
pub(super) enum Effect {
    /// Nothing.
    Read,
    /// The request must be durable before the reply is sent.
    Write,
    /// A write that changed the data of this path.
    Changed(Vec<u8>),
}

pub(super) struct Outcome {
    pub(super) effect: Effect,
    /// True if the request was `closeSession`.
    pub(super) closes: bool,
}

/// The single path that a client watches, so that watch fan-out has an upper bound too.
#[derive(Debug, Default)]
pub(super) struct WatchSlot {
    path: Vec<u8>,
    persistent: bool,
}

impl WatchSlot {
    fn set(&mut self, path: &[u8], persistent: bool) {
        self.path.clear();
        self.path.extend_from_slice(path);
        self.persistent = persistent;
    }

    pub(super) fn fires(&mut self, path: &[u8]) -> bool {
        let fires = self.path == path;
        if fires && !self.persistent {
            self.path.clear();
        }
        fires
    }
}

/// Constant reply contents, and the counters for zxids, sessions and sequential names.
pub(super) struct Responder {
    value: Vec<u8>,
    stat: [u8; STAT_BYTES],
    zxid: i64,
    sessions: i64,
    names: u64,
}

impl Responder {
    pub(super) fn new(value_bytes: usize) -> Self {
        let mut stat = [0; STAT_BYTES];
        let length = i32::try_from(value_bytes).unwrap_or(0);
        stat[52..56].copy_from_slice(&length.to_be_bytes());
        Self { value: vec![b'v'; value_bytes], stat, zxid: 0, sessions: 0x1_0000, names: 0 }
    }

    /// Replies to a connect request.
    pub(super) fn handle_handshake(
        &mut self,
        request: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), BenchError> {
        let mut request = Decoder::new(request, "connect request");
        request.int()?;
        request.long()?;
        let timeout_ms = request.int()?;

        self.sessions += 1;
        self.zxid += 1;
        Encoder::new(out).frame(|e| {
            e.int(0);
            e.int(timeout_ms.max(1));
            e.long(self.sessions);
            e.buffer(&PASSWORD);
            e.flag(false);
        });
        Ok(())
    }

    pub(super) fn handle_request(
        &mut self,
        request: &[u8],
        out: &mut Vec<u8>,
        watched: &mut WatchSlot,
    ) -> Result<Outcome, BenchError> {
        let mut body = Decoder::new(request, "request");
        let xid = body.int()?;
        let opcode = body.int()?;

        let effect = match opcode {
            opcode::GET | opcode::EXISTS | opcode::CHILDREN | opcode::CHILDREN2 => {
                let path = body.buffer()?;
                if body.flag()? {
                    watched.set(path, false);
                }
                Effect::Read
            }
            opcode::ADD_WATCH => {
                watched.set(body.buffer()?, true);
                Effect::Read
            }
            opcode::SET => Effect::Changed(body.clone().buffer()?.to_vec()),
            opcode::CREATE | opcode::CREATE2 | opcode::DELETE | opcode::MULTI | opcode::CLOSE => {
                Effect::Write
            }
            _ => Effect::Read,
        };

        if !matches!(effect, Effect::Read) {
            self.zxid += 1;
        }
        self.reply(xid, opcode, body, out)?;
        Ok(Outcome { effect, closes: opcode == opcode::CLOSE })
    }

    fn reply(
        &mut self,
        xid: i32,
        opcode: i32,
        mut body: Decoder<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), BenchError> {
        let known = !matches!(Body::of(opcode), Body::Unknown);
        let mut read = Ok(());
        Encoder::new(out).frame(|e| {
            e.int(xid);
            e.long(self.zxid);
            e.int(if known || matches!(xid, PING_XID | AUTH_XID) {
                code::OK
            } else {
                code::UNIMPLEMENTED
            });
            read = self.body(opcode, &mut body, e);
        });
        read
    }

    fn body(
        &mut self,
        opcode: i32,
        request: &mut Decoder<'_>,
        e: &mut Encoder<'_>,
    ) -> Result<(), BenchError> {
        let what = Body::of(opcode);
        match what {
            Body::ValueAndStat => e.buffer(&self.value),
            Body::NoNames | Body::NoNamesAndStat | Body::Zero => e.int(0),
            Body::Path | Body::PathAndStat => self.path(opcode, request, e)?,
            Body::Multi => self.multi_results(request, e)?,
            Body::Stat | Body::Empty | Body::Unknown => {}
        }

        if matches!(
            what,
            Body::ValueAndStat | Body::NoNamesAndStat | Body::PathAndStat | Body::Stat
        ) {
            e.bytes(&self.stat);
        }
        Ok(())
    }

    /// Writes the request's path, with a sequence number for a sequential create.
    fn path(
        &mut self,
        opcode: i32,
        request: &mut Decoder<'_>,
        e: &mut Encoder<'_>,
    ) -> Result<(), BenchError> {
        if opcode == opcode::SYNC {
            e.buffer(request.buffer()?);
            return Ok(());
        }

        let before = request.rest();
        let path = skip_multi_op(request, opcode)?;
        // The flags come last; 2, 3 and 6 are the sequential modes.
        let sequential = before[..before.len() - request.rest().len()]
            .last()
            .is_some_and(|flags| matches!(flags, 2 | 3 | 6));
        let number = if sequential {
            self.names += 1;
            format!("{:010}", self.names)
        } else {
            String::new()
        };

        e.buffer_with(|out| {
            out.extend_from_slice(path);
            out.extend_from_slice(number.as_bytes());
        });
        Ok(())
    }

    fn multi_results(
        &mut self,
        request: &mut Decoder<'_>,
        e: &mut Encoder<'_>,
    ) -> Result<(), BenchError> {
        loop {
            let (opcode, done, _) = request.multi_header()?;
            if done {
                e.multi_end();
                return Ok(());
            }

            e.multi_header(opcode);
            match opcode {
                opcode::CREATE | opcode::CREATE2 => self.body(opcode, request, e)?,
                _ => {
                    skip_multi_op(request, opcode)?;
                    self.body(opcode, request, e)?;
                }
            }
        }
    }
}

/// The format of a reply's body.
#[derive(Debug, Clone, Copy)]
enum Body {
    ValueAndStat,
    Stat,
    NoNames,
    NoNamesAndStat,
    Path,
    PathAndStat,
    Multi,
    Zero,
    Empty,
    Unknown,
}

impl Body {
    fn of(opcode: i32) -> Self {
        match opcode {
            opcode::GET => Self::ValueAndStat,
            opcode::EXISTS | opcode::SET => Self::Stat,
            opcode::CHILDREN => Self::NoNames,
            opcode::CHILDREN2 => Self::NoNamesAndStat,
            opcode::CREATE | opcode::SYNC => Self::Path,
            opcode::CREATE2 => Self::PathAndStat,
            opcode::MULTI | opcode::MULTI_READ => Self::Multi,
            opcode::ADD_WATCH => Self::Zero,
            opcode::DELETE | opcode::CLOSE | opcode::PING | opcode::CHECK => Self::Empty,
            _ => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::encoder::{CreateMode, text};

    /// Returns the body of the reply to a request with xid 1.
    fn answered(opcode: i32, body: impl FnOnce(&mut Encoder<'_>)) -> Vec<u8> {
        let mut request = Vec::new();
        Encoder::new(&mut request).request(1, opcode, body);
        let mut out = Vec::new();
        let mut responder = Responder::new(100);
        responder.handle_request(&request[4..], &mut out, &mut WatchSlot::default()).unwrap();
        out[20..].to_vec()
    }

    #[test]
    fn reads_return_the_constant_value() {
        let body = answered(opcode::GET, |e| e.read(text("/a"), false));
        let mut body = Decoder::new(&body, "reply");
        assert_eq!(body.value_and_stat().unwrap(), [b'v'; 100]);
        body.end().unwrap();
    }

    #[test]
    fn sequential_names_are_numbered() {
        let mode = CreateMode::PersistentSequential;
        let body = answered(opcode::CREATE, |e| e.create(text("/a-"), text(""), mode));
        assert_eq!(Decoder::new(&body, "reply").buffer().unwrap(), b"/a-0000000001");
        let mode = CreateMode::Ephemeral;
        let body = answered(opcode::CREATE, |e| e.create(text("/a-"), text(""), mode));
        assert_eq!(Decoder::new(&body, "reply").buffer().unwrap(), b"/a-");
    }

    #[test]
    fn a_watch_fires_once_unless_it_is_persistent() {
        let mut watched = WatchSlot::default();
        watched.set(b"/a", false);
        assert!(!watched.fires(b"/b"));
        assert!(watched.fires(b"/a"));
        assert!(!watched.fires(b"/a"));
        watched.set(b"/a", true);
        assert!(watched.fires(b"/a") && watched.fires(b"/a"));
    }

    #[test]
    fn rejects_malformed_request() {
        let mut responder = Responder::new(100);
        for request in [&[0_u8, 0, 0][..], &[0, 0, 0, 1, 0, 0, 0, 4, 127, 255, 255, 255, 47]] {
            let mut watched = WatchSlot::default();
            assert!(responder.handle_request(request, &mut Vec::new(), &mut watched).is_err());
        }
    }
}
