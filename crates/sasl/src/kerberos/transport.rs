//! Finds the KDCs of a realm, and sends a request to them over UDP and TCP, within a deadline.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::basics::lock;
use super::codec::decode;
use super::config::Config;
use super::locator::find_kdcs;
use crate::{Error, Result};

const PORT: u16 = 88;

/// Time limit for one address and protocol, by round. The first is short, so that a dead KDC at the
/// top of the list costs little.
const ATTEMPT_TIMEOUTS: [Duration; 2] = [Duration::from_millis(750), Duration::from_secs(4)];

const REPLY_BYTES_MAX: usize = 1 << 17;

/// KDC errors after which another protocol or KDC may succeed.
const SERVICE_UNAVAILABLE: i32 = 29;
const RESPONSE_TOO_BIG: i32 = 52;

type Protocol = fn(SocketAddr, &[u8], Instant) -> io::Result<Vec<u8>>;

/// Remembers where the last request to each realm went, so that silent KDCs cost only one request
/// their timeouts.
#[derive(Default)]
pub(crate) struct Transport {
    /// The KDC and its address that last answered, or else those at which the time ran out.
    last_asked: Mutex<BTreeMap<String, (String, SocketAddr)>>,
}

/// One request on its way through the KDCs.
struct Request<'a> {
    realm: &'a str,
    bytes: &'a [u8],
    protocols: &'a [Protocol],
    deadline: Instant,
}

impl Transport {
    /// Returns the first reply of a KDC. Only the system's resolver can exceed `deadline`.
    pub(crate) fn send(
        &self,
        config: &Config,
        realm: &str,
        bytes: &[u8],
        deadline: Instant,
    ) -> Result<Vec<u8>> {
        let mut kdcs = find_kdcs(config, realm)?;
        let (last_kdc, last_address) = lock(&self.last_asked).get(realm).cloned().unzip();
        begin_with(&mut kdcs, last_kdc);

        let udp_limit = config.default_value("udp_preference_limit").and_then(|it| it.parse().ok());
        let fits_udp = bytes.len() <= udp_limit.unwrap_or(1465);
        let protocols: &[Protocol] = if fits_udp { &[over_udp, over_tcp] } else { &[over_tcp] };
        let request = Request { realm, bytes, protocols, deadline };

        let mut failure = String::from("timed out");
        for timeout in ATTEMPT_TIMEOUTS {
            for kdc in kdcs.iter().take_while(|_| Instant::now() < deadline) {
                match self.ask(kdc, last_address, &request, timeout) {
                    Ok(reply) => return Ok(reply),
                    Err(error) => failure = format!("{kdc}: {error}"),
                }
            }
        }
        Err(Error::transient(format!("no KDC of {realm} answers ({failure})")))
    }

    /// Tries each address of one KDC. The name of a domain has the addresses of all its KDCs.
    fn ask(
        &self,
        kdc: &str,
        first_address: Option<SocketAddr>,
        request: &Request<'_>,
        timeout: Duration,
    ) -> io::Result<Vec<u8>> {
        let mut addresses = resolve(kdc)?;
        begin_with(&mut addresses, first_address);

        let mut result = Err(io::ErrorKind::TimedOut.into());
        for address in addresses.into_iter().take_while(|_| Instant::now() < request.deadline) {
            lock(&self.last_asked).insert(request.realm.into(), (kdc.into(), address));
            result = request.send_to(address, timeout);
            if result.is_ok() {
                break;
            }
        }
        result
    }
}

impl Request<'_> {
    /// Tries each protocol.
    fn send_to(&self, address: SocketAddr, timeout: Duration) -> io::Result<Vec<u8>> {
        let mut failure = io::ErrorKind::TimedOut.into();
        for protocol in self.protocols {
            match protocol(address, self.bytes, self.deadline.min(Instant::now() + timeout)) {
                Ok(reply) if is_final(&reply) => return Ok(reply),
                Ok(_) => failure = io::Error::other("service unavailable"),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    failure = io::ErrorKind::TimedOut.into();
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}

fn resolve(kdc: &str) -> io::Result<Vec<SocketAddr>> {
    let kdc = ["tcp/", "udp/"].iter().find_map(|prefix| kdc.strip_prefix(prefix)).unwrap_or(kdc);
    let with_port = kdc.to_socket_addrs();
    Ok(with_port.or_else(|_| (kdc.trim_matches(['[', ']']), PORT).to_socket_addrs())?.collect())
}

/// Rotates the list to `first`, if it has that item.
fn begin_with<T: PartialEq>(list: &mut [T], first: Option<T>) {
    let position = list.iter().position(|item| Some(item) == first.as_ref());
    list.rotate_left(position.unwrap_or(0));
}

fn is_final(reply: &[u8]) -> bool {
    !decode::kdc_error(reply)
        .is_some_and(|it| matches!(it.error_code, SERVICE_UNAVAILABLE | RESPONSE_TOO_BIG))
}

fn remaining(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
}

fn over_udp(address: SocketAddr, request: &[u8], deadline: Instant) -> io::Result<Vec<u8>> {
    let socket = match address {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    socket.connect(address)?;
    socket.set_read_timeout(Some(remaining(deadline)?))?;
    socket.send(request)?;
    let mut reply = vec![0; usize::from(u16::MAX)];
    let length = socket.recv(&mut reply)?;
    reply.truncate(length);
    Ok(reply)
}

fn over_tcp(address: SocketAddr, request: &[u8], deadline: Instant) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&address, remaining(deadline)?)?;
    stream.set_write_timeout(Some(remaining(deadline)?))?;
    let length = u32::try_from(request.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), request].concat())?;

    let mut length = [0; 4];
    read_exact(&mut stream, &mut length, deadline)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > REPLY_BYTES_MAX {
        return Err(io::Error::other("the reply is too long"));
    }

    let mut reply = vec![0; length];
    read_exact(&mut stream, &mut reply, deadline)?;
    Ok(reply)
}

/// Fills `buffer`. The deadline covers all reads, so a trickle of bytes cannot extend it.
fn read_exact(stream: &mut TcpStream, mut buffer: &mut [u8], deadline: Instant) -> io::Result<()> {
    while !buffer.is_empty() {
        stream.set_read_timeout(Some(remaining(deadline)?))?;
        match stream.read(buffer) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(length) => buffer = &mut buffer[length..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
