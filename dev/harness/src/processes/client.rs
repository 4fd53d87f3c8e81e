//! A low-level blocking client that exposes every frame to the test.
//!
//! It neither reconnects nor sends pings on its own, so a test controls every byte on the
//! connection.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use base::{SessionId, Zxid};
use wire::{
    Acl, AuthPacket, ConnectRequest, ConnectResponse, CreateMode, CreateRequest, DeleteRequest,
    ErrorCode, Frames, Limits, MultiHeader, OpCode, PASSWORD_LEN, PathRequest, Perms, Reader,
    Record, ReplyHeader, RequestHeader, SetDataRequest, Stat, Text, WatchRequest, WatcherEvent,
    WriteRequest, begin_frame, end_frame,
};

use crate::processes::wait::retry;

/// Default time limit for a connect, a read or a write.
pub const IO_TIMEOUT: Duration = Duration::from_secs(30);

/// Servers do not limit the size of replies, so only the protocol's maximum applies.
const REPLY_LIMITS: Limits =
    Limits { frame_bytes_max: i32::MAX.cast_unsigned(), field_bytes_max: i32::MAX.cast_unsigned() };

/// Returns a reader for bytes received from a server.
#[must_use]
pub fn reader(bytes: &[u8]) -> Reader<'_> {
    Reader::new(bytes, REPLY_LIMITS)
}

/// A message from the server: a reply or a watch notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The xid, zxid and error code.
    pub header: ReplyHeader,
    /// The bytes after the header.
    pub body: Vec<u8>,
}

impl Frame {
    /// Returns true for a watch notification, false for a reply.
    #[must_use]
    pub fn is_event(&self) -> bool {
        self.header.xid == ReplyHeader::NOTIFICATION_XID
    }

    fn decode(payload: &[u8]) -> Result<Frame> {
        let mut input = reader(payload);
        let header = input.read().context("a reply without a header")?;
        Ok(Frame { header, body: input.rest().to_vec() })
    }

    /// Returns the body of a successful reply.
    ///
    /// # Errors
    /// Returns the reply's error, as an [`ErrorCode`] if the code is known.
    pub fn into_body(self) -> Result<Vec<u8>> {
        match self.header.err {
            0 => Ok(self.body),
            code => match ErrorCode::from_code(code) {
                Some(known) => Err(known.into()),
                None => bail!("unknown error code {code}"),
            },
        }
    }
}

/// A TCP connection that exchanges length-prefixed frames.
#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    outbox: Vec<u8>,
    inbox: Vec<u8>,
    /// Bytes at the start of `inbox` that have already been consumed.
    consumed: usize,
    timeout: Duration,
}

impl Connection {
    /// Connects without sending anything.
    ///
    /// # Errors
    /// Returns an error if the connection fails.
    pub fn open(address: SocketAddr) -> Result<Connection> {
        let stream = TcpStream::connect_timeout(&address, IO_TIMEOUT)
            .with_context(|| format!("no connection to {address}"))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        Ok(Connection {
            stream,
            outbox: Vec::new(),
            inbox: Vec::new(),
            consumed: 0,
            timeout: IO_TIMEOUT,
        })
    }

    /// Replaces the default timeout, [`IO_TIMEOUT`].
    ///
    /// # Errors
    /// Returns an error if the socket rejects the timeout.
    pub fn set_timeout(&mut self, timeout: Duration) -> Result<()> {
        self.timeout = timeout;
        self.stream.set_read_timeout(Some(timeout))?;
        Ok(self.stream.set_write_timeout(Some(timeout))?)
    }

    /// Sends a connect request and waits for the response. Returns `None` if the server disconnects
    /// instead.
    ///
    /// # Errors
    /// Returns an error on timeout or if the response is malformed.
    pub fn handshake(&mut self, request: &ConnectRequest<'_>) -> Result<Option<ConnectResponse>> {
        let start = begin_frame(&mut self.outbox);
        request.write(&mut self.outbox);
        end_frame(&mut self.outbox, start);
        self.flush()?;
        let Some(payload) = self.next_payload()? else {
            return Ok(None);
        };
        Ok(Some(ConnectResponse::decode(&payload, REPLY_LIMITS)?))
    }

    /// Appends a request to the send buffer.
    pub fn queue(&mut self, header: RequestHeader, body: &[u8]) {
        let start = begin_frame(&mut self.outbox);
        header.write(&mut self.outbox);
        self.outbox.extend_from_slice(body);
        end_frame(&mut self.outbox, start);
    }

    /// Appends raw bytes, which need not form a frame, to the send buffer.
    pub fn queue_bytes(&mut self, bytes: &[u8]) {
        self.outbox.extend_from_slice(bytes);
    }

    /// Sends the buffered bytes. A disconnect is not an error here; the next read reports it.
    ///
    /// # Errors
    /// Returns an error if the socket does not accept the bytes within the timeout.
    pub fn flush(&mut self) -> Result<()> {
        let sent = self.stream.write_all(&self.outbox);
        self.outbox.clear();
        match sent {
            Err(error) if !is_disconnect(error.kind()) => Err(error).context("sending"),
            _ => Ok(()),
        }
    }

    /// Closes the connection in both directions.
    pub fn shutdown(&self) {
        // The server may have closed it already.
        let _ = self.stream.shutdown(Shutdown::Both);
    }

    /// Waits until the server sends or disconnects. Returns false if `deadline` comes first.
    ///
    /// # Errors
    /// Returns an error if the socket rejects a timeout.
    pub fn wait_for_input(&mut self, deadline: Instant) -> Result<bool> {
        // The kernel rounds a long socket timeout up by as much as an eighth.
        const SLICE: Duration = Duration::from_millis(100);
        let mut has_input = self.consumed < self.inbox.len();
        while !has_input {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            self.stream.set_read_timeout(Some(left.min(SLICE)))?;
            has_input = self.stream.peek(&mut [0]).err().is_none_or(|it| is_disconnect(it.kind()));
        }
        self.stream.set_read_timeout(Some(self.timeout))?;
        Ok(has_input)
    }

    /// Returns the next message, or `None` if the server has disconnected.
    ///
    /// # Errors
    /// Returns an error on timeout or if the message is malformed.
    pub fn next_frame(&mut self) -> Result<Option<Frame>> {
        self.next_payload()?.map(|payload| Frame::decode(&payload)).transpose()
    }

    /// Returns all messages received until the server disconnects.
    ///
    /// # Errors
    /// Returns an error if a message is malformed or the server keeps the connection open past the
    /// timeout.
    pub fn drain_to_end(&mut self) -> Result<Vec<Frame>> {
        let mut frames = Vec::new();
        while let Some(frame) = self.next_frame()? {
            frames.push(frame);
        }
        Ok(frames)
    }

    /// Returns the next frame's undecoded payload, or `None` if the server has disconnected.
    ///
    /// # Errors
    /// Returns an error if no complete frame arrives within the timeout.
    pub fn next_payload(&mut self) -> Result<Option<Vec<u8>>> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let mut frames = Frames::new(&self.inbox[self.consumed..], REPLY_LIMITS);
            if let Some(payload) = frames.next_frame()? {
                let payload = payload.to_vec();
                self.consumed += frames.consumed();
                return Ok(Some(payload));
            }
            self.inbox.drain(..self.consumed);
            self.consumed = 0;
            ensure!(Instant::now() < deadline, "timed out reading a frame");
            if !self.receive()? {
                return Ok(None);
            }
        }
    }

    /// Reads from the socket once. Returns false at the end of the stream.
    fn receive(&mut self) -> Result<bool> {
        let mut chunk = [0; 16 * 1024];
        match self.stream.read(&mut chunk) {
            Ok(0) => Ok(false),
            Ok(n) => {
                self.inbox.extend_from_slice(&chunk[..n]);
                Ok(true)
            }
            Err(error) if is_disconnect(error.kind()) => Ok(false),
            Err(error) => Err(error).context("timed out waiting for a reply"),
        }
    }
}

fn is_disconnect(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::ConnectionAborted
    )
}

/// Serializes a record.
#[must_use]
pub fn encoded<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut out = Vec::new();
    record.write(&mut out);
    out
}

/// Returns a connect request for `session`, with a timeout of 30 seconds.
#[must_use]
pub const fn connect_request(session: SessionId, password: &[u8]) -> ConnectRequest<'_> {
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 30_000,
        session,
        password: Some(password),
        read_only: Some(false),
    }
}

/// The connect request of a client that has no session yet.
pub const NEW_SESSION: ConnectRequest<'static> =
    connect_request(SessionId::NONE, &[0; PASSWORD_LEN]);

/// A session on one connection, with a request-reply interface.
///
/// Notifications that arrive between replies are queued in [`Session::events`].
#[derive(Debug)]
pub struct Session {
    /// The session's connection.
    pub connection: Connection,
    /// The session id.
    pub id: SessionId,
    /// The session password.
    pub password: [u8; PASSWORD_LEN],
    /// The negotiated timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The highest zxid seen in a reply.
    pub last_zxid: Zxid,
    /// True if the server is in read-only mode.
    pub is_read_only: bool,
    /// Notifications that the test has not consumed yet.
    pub events: VecDeque<Frame>,
    last_xid: i32,
}

impl Session {
    /// Opens a new session.
    ///
    /// # Errors
    /// Returns an error if the server does not grant a session.
    pub fn open(address: SocketAddr, timeout_ms: i32) -> Result<Session> {
        Session::open_with(address, timeout_ms, false)
    }

    /// Opens a new session that accepts a server in read-only mode.
    ///
    /// # Errors
    /// Returns an error if the server does not grant a session.
    pub fn open_read_only(address: SocketAddr, timeout_ms: i32) -> Result<Session> {
        Session::open_with(address, timeout_ms, true)
    }

    fn open_with(address: SocketAddr, timeout_ms: i32, read_only: bool) -> Result<Session> {
        Session::connect(
            address,
            &ConnectRequest { timeout_ms, read_only: Some(read_only), ..NEW_SESSION },
        )
    }

    /// Resumes this session on a new connection.
    ///
    /// # Errors
    /// Returns an error if the server rejects the session.
    pub fn reconnect(&self, address: SocketAddr) -> Result<Session> {
        Session::connect(
            address,
            &ConnectRequest {
                last_zxid_seen: self.last_zxid,
                timeout_ms: self.timeout_ms,
                ..connect_request(self.id, &self.password)
            },
        )
    }

    /// Resumes this session, retrying while the server rejects it, as a lagging server does.
    ///
    /// # Errors
    /// Returns an error if the server still rejects the session after [`IO_TIMEOUT`].
    pub fn reconnect_with_retry(&self, address: SocketAddr) -> Result<Session> {
        retry("the server resumes the session", IO_TIMEOUT, || self.reconnect(address))
    }

    /// Resumes a session with the password that Java derives from its id.
    ///
    /// # Errors
    /// Returns an error if the server rejects the session.
    pub fn reconnect_by_id(address: SocketAddr, id: SessionId) -> Result<Session> {
        Session::connect(address, &connect_request(id, &wire::session_password(id)))
    }

    /// Ends the session that a server has granted with this response.
    ///
    /// # Errors
    /// Returns an error if the server rejects the session.
    pub fn end(address: SocketAddr, granted: &ConnectResponse) -> Result<()> {
        Session::connect(address, &connect_request(granted.session, &granted.password))?.close()
    }

    fn connect(address: SocketAddr, request: &ConnectRequest<'_>) -> Result<Session> {
        let mut connection = Connection::open(address)?;
        let response = connection
            .handshake(request)?
            .context("the server disconnected during the handshake")?;
        ensure!(response.timeout_ms > 0, "the session is not valid");
        Ok(Session {
            connection,
            id: response.session,
            password: response.password,
            timeout_ms: response.timeout_ms,
            last_zxid: request.last_zxid_seen,
            is_read_only: response.read_only == Some(true),
            events: VecDeque::new(),
            last_xid: 0,
        })
    }

    /// Queues a request without waiting, and returns its xid.
    pub fn queue(&mut self, op: OpCode, body: &[u8]) -> i32 {
        self.last_xid += 1;
        let header = RequestHeader { xid: self.last_xid, op: op.code() };
        self.connection.queue(header, body);
        self.last_xid
    }

    /// Returns the next reply, and queues the events that precede it.
    ///
    /// # Errors
    /// Returns an error on disconnect or timeout.
    pub fn reply(&mut self) -> Result<Frame> {
        loop {
            let frame = self.connection.next_frame()?.context("the server disconnected")?;
            if frame.is_event() {
                self.events.push_back(frame);
                continue;
            }
            self.last_zxid = self.last_zxid.max(frame.header.zxid);
            return Ok(frame);
        }
    }

    /// Sends a request and waits for its reply.
    ///
    /// # Errors
    /// Fails like [`Session::reply`], or if the reply has a different xid.
    pub fn call(&mut self, op: OpCode, body: &[u8]) -> Result<Frame> {
        let xid = self.queue(op, body);
        self.connection.flush()?;
        let frame = self.reply()?;
        ensure!(frame.header.xid == xid, "reply {} to request {xid}", frame.header.xid);
        Ok(frame)
    }

    /// Sends a write and waits for its reply.
    ///
    /// # Errors
    /// Fails like [`Session::call`].
    pub fn write(&mut self, request: &WriteRequest<'_>) -> Result<Frame> {
        let mut body = Vec::new();
        request.write(&mut body);
        self.call(request.op(), &body)
    }

    /// Waits until the server has caught up with its leader.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn sync(&mut self, path: &str) -> Result<()> {
        self.call(OpCode::Sync, &encoded(&PathRequest { path: path.into() }))?.into_body().map(drop)
    }

    /// Sends a ping and waits for the reply.
    ///
    /// # Errors
    /// Fails like [`Session::reply`].
    pub fn ping(&mut self) -> Result<Frame> {
        let header = RequestHeader { xid: ReplyHeader::PING_XID, op: OpCode::Ping.code() };
        self.connection.queue(header, &[]);
        self.connection.flush()?;
        self.reply()
    }

    /// Authenticates with the `digest` scheme, given `user:password`.
    ///
    /// # Errors
    /// Returns an error if the server rejects the credentials.
    pub fn auth_digest(&mut self, credentials: &str) -> Result<()> {
        let packet = AuthPacket {
            kind: 0,
            scheme: Some("digest".into()),
            auth: Some(credentials.as_bytes()),
        };
        let header = RequestHeader { xid: ReplyHeader::AUTH_XID, op: OpCode::Auth.code() };
        self.connection.queue(header, &encoded(&packet));
        self.connection.flush()?;
        self.reply()?.into_body().map(drop)
    }

    /// Creates a znode with an open ACL and returns its actual path.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn create(&mut self, path: &str, data: &[u8], mode: CreateMode) -> Result<String> {
        let body = create_body(path, Some(data), mode);
        let answer = self.call(OpCode::Create, &body)?.into_body()?;
        Ok(reader(&answer).read::<Text<'_>>()?.into_owned())
    }

    /// Deletes a znode regardless of its version.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn delete(&mut self, path: &str) -> Result<()> {
        let body = encoded(&DeleteRequest { path: path.into(), version: -1 });
        self.call(OpCode::Delete, &body)?.into_body().map(drop)
    }

    /// Sets a znode's data regardless of its version.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn set_data(&mut self, path: &str, data: &[u8]) -> Result<Stat> {
        let body = encoded(&SetDataRequest { path: path.into(), data: Some(data), version: -1 });
        let answer = self.call(OpCode::SetData, &body)?.into_body()?;
        Ok(reader(&answer).read()?)
    }

    /// Returns a znode's stat, or `None` if it does not exist. Optionally sets a watch.
    ///
    /// # Errors
    /// Returns any other [`ErrorCode`] of the reply.
    pub fn exists(&mut self, path: &str, watch: bool) -> Result<Option<Stat>> {
        let answer = self.call(OpCode::Exists, &watch_body(path, watch))?;
        if answer.header.err == ErrorCode::NoNode.code() {
            return Ok(None);
        }
        Ok(Some(reader(&answer.into_body()?).read()?))
    }

    /// Returns a znode's data and stat. Optionally sets a watch.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn get_data(&mut self, path: &str, watch: bool) -> Result<(Option<Vec<u8>>, Stat)> {
        let answer = self.call(OpCode::GetData, &watch_body(path, watch))?.into_body()?;
        let mut input = reader(&answer);
        let data: wire::Buffer<'_> = input.read()?;
        Ok((data.map(<[u8]>::to_vec), input.read()?))
    }

    /// Returns the sorted names of a znode's children. Optionally sets a watch.
    ///
    /// # Errors
    /// Returns the reply's [`ErrorCode`].
    pub fn children(&mut self, path: &str, watch: bool) -> Result<Vec<String>> {
        let answer = self.call(OpCode::GetChildren, &watch_body(path, watch))?.into_body()?;
        let names: Vec<Text<'_>> = reader(&answer).read()?;
        let mut names: Vec<String> = names.into_iter().map(Text::into_owned).collect();
        names.sort_unstable();
        Ok(names)
    }

    /// Closes the session and waits until the server disconnects.
    ///
    /// # Errors
    /// Fails like [`Session::reply`].
    pub fn close(mut self) -> Result<()> {
        self.call(OpCode::CloseSession, &[])?.into_body()?;
        self.connection.drain_to_end().map(drop)
    }
}

/// Encodes the body of a create request with an open ACL.
#[must_use]
pub fn create_body(path: &str, data: wire::Buffer<'_>, mode: CreateMode) -> Vec<u8> {
    let mut body = Vec::new();
    CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data,
        acl: Some(vec![Acl::world(Perms::ALL)]),
        flags: mode as i32,
        ttl_ms: 0,
    }
    .write(&mut body);
    body
}

/// Encodes the body of a read request that has a watch flag.
#[must_use]
pub fn watch_body(path: &str, watch: bool) -> Vec<u8> {
    encoded(&WatchRequest { path: path.into(), watch })
}

/// Decodes the notification in a frame.
///
/// # Errors
/// Returns an error if the body is not a notification.
pub fn event(frame: &Frame) -> Result<WatcherEvent<'_>> {
    Ok(reader(&frame.body).read()?)
}

/// The body of a multi whose parts all have the opcode `op`.
pub fn multi_body(op: OpCode, bodies: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
    let header = encoded(&MultiHeader { op: op.code(), done: false, err: -1 });
    let parts = bodies.map(|body| [&header[..], &body].concat());
    parts.chain([encoded(&MultiHeader::END)]).collect::<Vec<_>>().concat()
}
