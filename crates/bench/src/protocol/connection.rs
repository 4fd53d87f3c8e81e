//! One client session: handshake, pipelined requests and replies.
//!
//! Replies must arrive in request order, and their zxids must never decrease.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use mio::net::TcpStream;

use crate::error::BenchError;
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::Encoder;
use crate::protocol::frame::{EVENT_XID, PING_XID, REPLY_HEADER_BYTES, code, opcode};
use crate::protocol::read_buffer::{READ_BYTES_MAX, ReadBuffer};
use crate::protocol::security::{SaslExchange, TlsLayer, sasl_failure};
use crate::protocol::target::Target;

/// Requested session timeout. Far longer than any pause of a busy connection, which therefore needs
/// no pings.
const SESSION_TIMEOUT_MS: i32 = 30_000;
/// Initial read size for a session in a `SessionPool`.
const IDLE_READ_BYTES: usize = 512;

/// A request that awaits its reply.
#[derive(Debug)]
struct Outstanding<T> {
    xid: i32,
    since: Instant,
    tag: T,
}

/// A message from the server.
pub(crate) enum Message<'a, T> {
    /// The reply to the oldest outstanding request.
    Reply(Reply<'a, T>),
    /// A watch event: type, state and path.
    Event(Decoder<'a>),
    /// The reply to a ping.
    Pong,
}

/// The reply to a request. Its xid and zxid have been checked; its error code and body have not.
pub(crate) struct Reply<'a, T> {
    /// The tag that the caller attached to the request.
    pub(crate) tag: T,
    /// Start of the latency measurement.
    pub(crate) since: Instant,
    /// Zero, or an error code.
    pub(crate) code: i32,
    pub(crate) body: Decoder<'a>,
}

impl<T> Reply<'_, T> {
    /// Returns an error if the reply has an error code.
    #[inline]
    pub(crate) fn check_ok(&self, operation: &'static str) -> Result<(), BenchError> {
        if self.code == code::OK {
            Ok(())
        } else {
            Err(BenchError::Code { operation, code: self.code })
        }
    }
}

/// One session on its own socket: a `mio` socket under load, a blocking one for single requests.
/// `T` is the tag stored with each outstanding request.
pub(crate) struct Connection<T, S = TcpStream> {
    socket: S,
    input: ReadBuffer,
    output: Vec<u8>,
    outstanding: VecDeque<Outstanding<T>>,
    last_xid: i32,
    last_zxid: i64,
    session_timeout: Duration,
    /// True until the credentials of the handshake are answered.
    authenticates: bool,
    tls: Option<Box<TlsLayer>>,
    sasl: Option<Box<SaslExchange>>,
    close_state: CloseState,
}

/// Progress of closing the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CloseState {
    Open,
    /// closeSession was sent with this xid.
    Requested(i32),
    Closed,
}

impl<T> Connection<T, std::net::TcpStream> {
    /// Connects and opens a session, blocking for at most the target's timeout per step.
    pub(crate) fn open(target: &Target, index: usize) -> Result<Self, BenchError> {
        let server = target.server(index);
        let timeout = target.timeout;
        let with_server =
            |error: io::Error| io::Error::new(error.kind(), format!("{server}: {error}"));
        let socket = std::net::TcpStream::connect_timeout(&server, timeout).map_err(with_server)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(timeout))?;
        socket.set_write_timeout(Some(timeout))?;

        let mut connection = Self::from_socket(socket, READ_BYTES_MAX);
        connection.queue_handshake(target, index)?;
        connection.flush()?;

        let started = Instant::now();
        while started.elapsed() < timeout {
            if connection.receive_handshake()? {
                return Ok(connection);
            }
        }
        Err(BenchError::Timeout(timeout))
    }

    /// Converts the connection for use in an event loop.
    pub(crate) fn into_nonblocking(self) -> Result<Connection<T>, BenchError> {
        self.socket.set_nonblocking(true)?;
        Ok(Connection {
            socket: TcpStream::from_std(self.socket),
            input: self.input,
            output: self.output,
            outstanding: self.outstanding,
            last_xid: self.last_xid,
            last_zxid: self.last_zxid,
            session_timeout: self.session_timeout,
            authenticates: self.authenticates,
            tls: self.tls,
            sasl: self.sasl,
            close_state: self.close_state,
        })
    }
}

impl<T> Connection<T> {
    /// Starts a non-blocking connect. Request the session with
    /// [`queue_handshake`](Self::queue_handshake).
    pub(crate) fn connect(server: SocketAddr) -> io::Result<Self> {
        Ok(Self::from_socket(TcpStream::connect(server)?, IDLE_READ_BYTES))
    }
}

impl<T, S: Read + Write> Connection<T, S> {
    fn from_socket(socket: S, read_bytes: usize) -> Self {
        Self {
            socket,
            input: ReadBuffer::new(read_bytes),
            output: Vec::new(),
            outstanding: VecDeque::new(),
            last_xid: 0,
            last_zxid: 0,
            session_timeout: Duration::ZERO,
            authenticates: false,
            tls: None,
            sasl: None,
            close_state: CloseState::Open,
        }
    }

    pub(crate) fn socket(&mut self) -> &mut S {
        &mut self.socket
    }

    #[inline]
    pub(crate) fn outstanding(&self) -> usize {
        self.outstanding.len()
    }

    /// The negotiated session timeout.
    pub(crate) fn session_timeout(&self) -> Duration {
        self.session_timeout
    }

    /// Queues the connect request and the target's credentials.
    pub(crate) fn queue_handshake(
        &mut self,
        target: &Target,
        index: usize,
    ) -> Result<(), BenchError> {
        if let Some(security) = target.security(index) {
            self.tls = security.start_tls(target.server(index).ip())?;
            self.sasl = security.start_sasl()?;
        }
        Encoder::new(&mut self.output).connect(SESSION_TIMEOUT_MS);
        if let Some((scheme, id)) = &target.credentials {
            Encoder::new(&mut self.output).auth(scheme, id);
            self.authenticates = true;
        }
        Ok(())
    }

    /// Reads from the socket. Returns true once all replies to
    /// [`queue_handshake`](Self::queue_handshake) have arrived.
    pub(crate) fn receive_handshake(&mut self) -> Result<bool, BenchError> {
        // A server disconnects after it rejects credentials, so its replies are checked first.
        let received = self.receive();
        let is_established = self.is_established()?;
        received?;
        self.flush().map(|()| is_established)
    }

    fn is_established(&mut self) -> Result<bool, BenchError> {
        if self.session_timeout.is_zero() {
            let Some(payload) = self.input.next_frame()? else { return Ok(false) };
            let timeout_ms = Decoder::new(payload, "connect response").connect_response()?;
            self.session_timeout = Duration::from_millis(timeout_ms.into());
        }

        if self.authenticates {
            if self.next_auth_reply()?.is_none() {
                return Ok(false);
            }
            self.authenticates = false;
        }

        while let Some(exchange) = &mut self.sasl {
            if let Some(token) = exchange.unsent.take() {
                let xid = self.next_xid();
                Encoder::new(&mut self.output).request(xid, opcode::SASL, |e| e.buffer(&token));
            }

            let Some(body) = self.next_auth_reply()? else { return Ok(false) };
            let Some(mut exchange) = self.sasl.take() else { break };
            // The token follows its length, which is -1 for none.
            let token = body.get(4..).unwrap_or_default();
            exchange.unsent = exchange.initiator.step(token).map_err(sasl_failure)?;
            self.sasl = exchange.unsent.is_some().then_some(exchange);
        }
        Ok(true)
    }

    /// Returns the body of the reply to credentials or to a SASL token, if it has arrived.
    fn next_auth_reply(&mut self) -> Result<Option<Vec<u8>>, BenchError> {
        let Some(payload) = self.input.next_frame()? else { return Ok(None) };
        match Decoder::new(payload, "auth reply").reply_header()?.code {
            code::OK => Ok(Some(payload[REPLY_HEADER_BYTES..].to_vec())),
            _ => Err(BenchError::AuthFailed),
        }
    }

    /// Queues a request; `body` writes what follows its header.
    #[inline]
    pub(crate) fn request(
        &mut self,
        opcode: i32,
        tag: T,
        since: Instant,
        body: impl FnOnce(&mut Encoder<'_>),
    ) {
        let xid = self.next_xid();
        Encoder::new(&mut self.output).request(xid, opcode, body);
        self.outstanding.push_back(Outstanding { xid, since, tag });
    }

    /// Queues `closeSession`. No request may be outstanding or be sent afterwards.
    pub(crate) fn request_close(&mut self) {
        let xid = self.next_xid();
        Encoder::new(&mut self.output).request(xid, opcode::CLOSE, |_| ());
        self.close_state = CloseState::Requested(xid);
    }

    /// Reads from the socket, and processes the reply to [`request_close`](Self::request_close) if
    /// it has arrived. With TLS, the end of the stream can arrive in the same read.
    pub(crate) fn receive_close_reply(&mut self) -> Result<(), BenchError> {
        let received = self.receive();
        while let (CloseState::Requested(expected), Some(payload)) =
            (self.close_state, self.input.next_frame()?)
        {
            let header = Decoder::new(payload, "reply").reply_header()?;
            match header.xid {
                EVENT_XID | PING_XID => {}
                xid if xid != expected => {
                    return Err(BenchError::OutOfOrder { expected, found: xid });
                }
                _ if header.code != code::OK => {
                    return Err(BenchError::Code { operation: "closeSession", code: header.code });
                }
                _ => self.close_state = CloseState::Closed,
            }
        }

        if self.is_closed() { Ok(()) } else { received }
    }

    /// True once the server has confirmed `closeSession`.
    pub(crate) fn is_closed(&self) -> bool {
        self.close_state == CloseState::Closed
    }

    fn next_xid(&mut self) -> i32 {
        // The Java client also wraps around to 1.
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        self.last_xid
    }

    pub(crate) fn ping(&mut self) {
        Encoder::new(&mut self.output).ping();
    }

    /// Writes as much queued output as the socket accepts.
    pub(crate) fn flush(&mut self) -> Result<(), BenchError> {
        if let Some(tls) = &mut self.tls {
            return Ok(tls.send(&mut self.output, &mut self.socket)?);
        }

        let mut sent = 0;
        while sent < self.output.len() {
            match self.socket.write(&self.output[sent..]) {
                Ok(0) => return Err(self.closed_error()),
                Ok(count) => sent += count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }

        self.output.drain(..sent);
        Ok(())
    }

    /// Buffers the available bytes for [`next_message`](Self::next_message).
    pub(crate) fn receive(&mut self) -> Result<(), BenchError> {
        let is_open = match &mut self.tls {
            Some(tls) => tls.receive(&mut self.input, &mut self.socket)?,
            None => self.input.fill(&mut self.socket)?,
        };
        if is_open { Ok(()) } else { Err(self.closed_error()) }
    }

    /// Returns the next complete message. A reply must match the oldest outstanding request.
    #[inline]
    pub(crate) fn next_message(&mut self) -> Result<Option<Message<'_, T>>, BenchError> {
        let Some(payload) = self.input.next_frame()? else {
            return Ok(None);
        };

        let header = Decoder::new(payload, "reply").reply_header()?;
        let body = Decoder::new(&payload[REPLY_HEADER_BYTES..], "reply");
        match header.xid {
            EVENT_XID => return Ok(Some(Message::Event(body))),
            PING_XID => return Ok(Some(Message::Pong)),
            _ => {}
        }
        if header.code == super::frame::code::UNIMPLEMENTED && header.zxid < 0 {
            return Err(BenchError::UnknownOperation);
        }

        let request = self
            .outstanding
            .pop_front()
            .ok_or(BenchError::UnexpectedReply { found: header.xid })?;
        if header.xid != request.xid {
            return Err(BenchError::OutOfOrder { expected: request.xid, found: header.xid });
        }
        if header.zxid < self.last_zxid {
            return Err(BenchError::ZxidDecreased { before: self.last_zxid, after: header.zxid });
        }

        self.last_zxid = header.zxid;
        let tag = request.tag;
        let since = request.since;
        Ok(Some(Message::Reply(Reply { tag, since, code: header.code, body })))
    }

    fn closed_error(&self) -> BenchError {
        BenchError::Closed { outstanding: self.outstanding.len() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::encoder::text;

    /// A fake socket that yields these bytes and discards writes.
    struct Peer(io::Cursor<Vec<u8>>);

    impl Read for Peer {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(buffer)
        }
    }

    impl Write for Peer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Sends two deletes, then reads `replies`, each an (xid, zxid, error code).
    fn after_two_deletes(replies: &[(i32, i64, i32)]) -> Result<usize, BenchError> {
        let mut stream = Vec::new();
        for (xid, zxid, code) in replies {
            stream.extend_from_slice(&16_i32.to_be_bytes());
            stream.extend_from_slice(&xid.to_be_bytes());
            stream.extend_from_slice(&zxid.to_be_bytes());
            stream.extend_from_slice(&code.to_be_bytes());
        }
        let mut connection =
            Connection::from_socket(Peer(io::Cursor::new(stream)), IDLE_READ_BYTES);
        for _ in 0..2 {
            connection.request(opcode::DELETE, (), Instant::now(), |e| e.any_version(text("/a")));
        }
        connection.flush()?;
        connection.receive()?;
        while let Some(message) = connection.next_message()? {
            if let Message::Reply(reply) = message {
                reply.check_ok("delete")?;
            }
        }
        Ok(connection.outstanding())
    }

    #[test]
    fn accepts_replies_in_order() {
        assert_eq!(after_two_deletes(&[(1, 5, 0), (2, 5, 0)]).unwrap(), 0);
    }

    #[test]
    fn pings_and_events_complete_no_request() {
        assert_eq!(after_two_deletes(&[(-2, 5, 0), (1, 5, 0), (-1, -1, 0)]).unwrap(), 1);
    }

    #[test]
    fn detects_out_of_order_reply() {
        let found = after_two_deletes(&[(2, 5, 0), (1, 5, 0)]);
        assert!(
            matches!(found, Err(BenchError::OutOfOrder { expected: 1, found: 2 })),
            "{found:?}"
        );
    }

    #[test]
    fn detects_unexpected_reply() {
        let found = after_two_deletes(&[(1, 5, 0), (2, 6, 0), (3, 7, 0)]);
        assert!(matches!(found, Err(BenchError::UnexpectedReply { found: 3 })), "{found:?}");
    }

    #[test]
    fn detects_decreasing_zxid() {
        let found = after_two_deletes(&[(1, 5, 0), (2, 4, 0)]);
        assert!(
            matches!(found, Err(BenchError::ZxidDecreased { before: 5, after: 4 })),
            "{found:?}"
        );
    }

    #[test]
    fn detects_error_code() {
        let found = after_two_deletes(&[(1, 5, -101)]);
        assert!(
            matches!(found, Err(BenchError::Code { operation: "delete", code: -101 })),
            "{found:?}"
        );
    }
}
