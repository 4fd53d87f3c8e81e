//! One request in flight to several KDCs, over UDP and TCP.
//!
//! A socket stays open until it fails or the request ends. No socket is used for a second request,
//! so a late reply is never taken for that of another.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use mio::net::{TcpStream, UdpSocket};
use mio::{Events, Interest, Poll, Registry, Token};

use super::codec::decode;

const REPLY_BYTES_MAX: usize = 1 << 17;

/// KDC errors after which another protocol or KDC may succeed.
const SERVICE_UNAVAILABLE: i32 = 29;
const RESPONSE_TOO_BIG: i32 = 52;

/// KDC errors that a replica also sends while its database is behind: an unknown client or server,
/// and the two for a wrong key.
const DATABASE_ERRORS: [i32; 4] = [6, 7, 24, 31];

/// The token of all sockets. They are few, so each event makes the request look at all.
const ANY_SOCKET: Token = Token(0);

/// One address of a KDC.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Target {
    /// The KDC as krb5.conf or DNS names it.
    pub(super) kdc: String,
    pub(super) address: SocketAddr,
}

/// A ticket or a refusal.
pub(super) struct Reply {
    pub(super) sender: Target,
    pub(super) bytes: Vec<u8>,
}

impl Reply {
    /// True for a refusal that a KDC with a newer database might not send.
    pub(super) fn may_be_outdated(&self) -> bool {
        decode::kdc_error(&self.bytes).is_some_and(|it| DATABASE_ERRORS.contains(&it.error_code))
    }
}

pub(super) struct Request<'a> {
    bytes: &'a [u8],
    fits_udp: bool,
    deadline: Instant,
    poll: Poll,
    calls: Vec<Call>,
    /// The last failure, with its KDC.
    failure: Option<String>,
}

/// The sockets to one target.
struct Call {
    target: Target,
    udp: Option<UdpSocket>,
    tcp: Option<TcpExchange>,
}

impl Call {
    fn is_pending(&self) -> bool {
        self.udp.is_some() || self.tcp.is_some()
    }
}

impl<'a> Request<'a> {
    pub(super) fn new(bytes: &'a [u8], fits_udp: bool, deadline: Instant) -> io::Result<Self> {
        let poll = Poll::new()?;
        Ok(Self { bytes, fits_udp, deadline, poll, calls: Vec::new(), failure: None })
    }

    /// True if a KDC that was asked may still answer.
    pub(super) fn is_pending(&self) -> bool {
        self.calls.iter().any(Call::is_pending)
    }

    pub(super) fn has_expired(&self) -> bool {
        Instant::now() >= self.deadline
    }

    pub(super) fn last_target(&self) -> Option<&Target> {
        self.calls.last().map(|call| &call.target)
    }

    pub(super) fn has_asked(&self, kdc: &str) -> bool {
        self.calls.iter().any(|call| call.target.kdc == kdc)
    }

    /// Stops waiting for `first` and for the targets that were asked after it, except the `kept`
    /// KDCs.
    pub(super) fn cancel_from(&mut self, first: &Target, kept: &[String]) {
        let later = self.calls.iter_mut().skip_while(|call| call.target != *first);
        for call in later.filter(|call| !kept.contains(&call.target.kdc)) {
            call.udp = None;
            call.tcp = None;
        }
    }

    pub(super) fn record_failure(&mut self, kdc: &str, error: &io::Error) {
        self.failure = Some(format!("{kdc}: {error}"));
    }

    /// Why there is no reply.
    pub(super) fn failure(&self) -> String {
        let silent = self.calls.iter().rfind(|call| call.is_pending());
        let timeout = silent.map(|call| format!("{}: timed out", call.target.kdc));
        timeout.or_else(|| self.failure.clone()).unwrap_or_else(|| "no address".into())
    }

    /// Asks one more target, and waits for a reply of any. The wait ends early if this one fails.
    pub(super) fn ask(&mut self, target: Target, wait: Duration) -> Option<Reply> {
        let index = self.calls.len();
        self.calls.push(Call { target, udp: None, tcp: None });
        self.send(index);

        let reply = self.wait_while(wait, |request| request.calls[index].is_pending());

        // A firewall may drop only UDP.
        if reply.is_none() && self.calls[index].udp.is_some() {
            self.connect(index);
        }
        reply
    }

    /// Sends the datagrams again, and replaces the sockets of the targets that have failed.
    pub(super) fn resend(&mut self) {
        for index in 0..self.calls.len() {
            self.send(index);
        }
    }

    /// Waits for a reply. The wait ends early if all targets have failed.
    pub(super) fn wait(&mut self, wait: Duration) -> Option<Reply> {
        self.wait_while(wait, Self::is_pending)
    }

    fn wait_while(&mut self, wait: Duration, is_waiting: impl Fn(&Self) -> bool) -> Option<Reply> {
        let now = Instant::now();
        let end = now + wait.min(self.deadline.saturating_duration_since(now));

        let mut events = Events::with_capacity(16);
        loop {
            // This comes first, because a reply may have arrived during a slow name lookup.
            if let Some(reply) = (0..self.calls.len()).find_map(|index| self.receive(index)) {
                return Some(reply);
            }

            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() || !is_waiting(self) {
                return None;
            }

            match self.poll.poll(&mut events, Some(left)) {
                Err(error) if error.kind() != ErrorKind::Interrupted => {
                    self.record_failure("poll", &error);
                    return None;
                }
                _ => {}
            }
        }
    }

    /// Sends the request over UDP if it can, and otherwise over TCP.
    fn send(&mut self, index: usize) {
        if self.fits_udp {
            let call = &mut self.calls[index];
            let socket = match call.udp.take() {
                Some(socket) => Ok(socket),
                None => open_udp(call.target.address, self.poll.registry()),
            };

            match socket.and_then(|socket| socket.send(self.bytes).map(|_| socket)) {
                Ok(socket) => {
                    call.udp = Some(socket);
                    return;
                }
                Err(error) => self.fail(index, &error),
            }
        }
        self.connect(index);
    }

    /// Starts an exchange over TCP, unless there is one.
    fn connect(&mut self, index: usize) {
        let call = &mut self.calls[index];
        if call.tcp.is_some() {
            return;
        }

        match TcpExchange::start(call.target.address, self.bytes, self.poll.registry()) {
            Ok(exchange) => call.tcp = Some(exchange),
            Err(error) => self.fail(index, &error),
        }
    }

    /// Returns the reply of one target, if it has arrived. Closes a socket that has failed.
    fn receive(&mut self, index: usize) -> Option<Reply> {
        let bytes = self.receive_udp(index).or_else(|| self.receive_tcp(index))?;
        Some(Reply { sender: self.calls[index].target.clone(), bytes })
    }

    fn receive_udp(&mut self, index: usize) -> Option<Vec<u8>> {
        let received = read_datagram(self.calls[index].udp.as_ref()?);
        match received.and_then(require_final) {
            Ok(reply) => return Some(reply),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => {
                self.calls[index].udp = None;
                self.fail(index, &error);
                self.connect(index);
            }
        }
        None
    }

    fn receive_tcp(&mut self, index: usize) -> Option<Vec<u8>> {
        let received = self.calls[index].tcp.as_mut()?.advance();
        match received.and_then(require_final) {
            Ok(reply) => return Some(reply),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => {
                self.calls[index].tcp = None;
                self.fail(index, &error);
            }
        }
        None
    }

    fn fail(&mut self, index: usize, error: &io::Error) {
        let kdc = self.calls[index].target.kdc.clone();
        self.record_failure(&kdc, error);
    }
}

/// Turns a reply that only says "not here" or "not this way" into a failure.
fn require_final(reply: Vec<u8>) -> io::Result<Vec<u8>> {
    match decode::kdc_error(&reply).map(|error| error.error_code) {
        Some(SERVICE_UNAVAILABLE) => Err(io::Error::other("service unavailable")),
        Some(RESPONSE_TOO_BIG) => Err(io::Error::other("the reply is too long for UDP")),
        _ => Ok(reply),
    }
}

fn open_udp(address: SocketAddr, registry: &Registry) -> io::Result<UdpSocket> {
    let mut socket = match address {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0).into())?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0).into())?,
    };
    socket.connect(address)?;
    registry.register(&mut socket, ANY_SOCKET, Interest::READABLE)?;
    Ok(socket)
}

fn read_datagram(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    let mut datagram = vec![0; usize::from(u16::MAX)];
    let length = socket.recv(&mut datagram)?;
    datagram.truncate(length);
    Ok(datagram)
}

/// A request and its reply on a connection. Each follows its length in four bytes.
struct TcpExchange {
    stream: TcpStream,
    unsent: Vec<u8>,
    received: Vec<u8>,
}

impl TcpExchange {
    fn start(address: SocketAddr, request: &[u8], registry: &Registry) -> io::Result<Self> {
        let length = u32::try_from(request.len()).map_err(io::Error::other)?;
        let unsent = [&length.to_be_bytes(), request].concat();

        let mut stream = TcpStream::connect(address)?;
        registry.register(&mut stream, ANY_SOCKET, Interest::READABLE | Interest::WRITABLE)?;
        Ok(Self { stream, unsent, received: Vec::new() })
    }

    /// Sends and receives what it can. Fails with `WouldBlock` until the reply is complete.
    fn advance(&mut self) -> io::Result<Vec<u8>> {
        if let Some(error) = self.stream.take_error()? {
            return Err(error);
        }

        while !self.unsent.is_empty() {
            // Outside Linux, a write before the end of the handshake fails as "not connected".
            let written = self.stream.write(&self.unsent).map_err(|error| match error.kind() {
                ErrorKind::NotConnected => ErrorKind::WouldBlock.into(),
                _ => error,
            })?;
            self.unsent.drain(..written);
        }

        let mut chunk = [0; 4096];
        loop {
            if let Some(reply) = self.complete_reply()? {
                return Ok(reply.to_vec());
            }
            match self.stream.read(&mut chunk)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                length => self.received.extend_from_slice(&chunk[..length]),
            }
        }
    }

    fn complete_reply(&self) -> io::Result<Option<&[u8]>> {
        let Some((length, reply)) = self.received.split_first_chunk() else { return Ok(None) };
        let length = u32::from_be_bytes(*length) as usize;
        if length > REPLY_BYTES_MAX {
            return Err(io::Error::other("the reply is too long"));
        }
        Ok(reply.get(..length))
    }
}
