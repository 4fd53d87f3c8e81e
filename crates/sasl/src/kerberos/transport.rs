//! Sends a request to the KDCs of a realm over UDP and TCP, within a deadline.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::time::{Duration, Instant};

use super::codec::decode;
use super::config::Config;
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

/// Returns the first reply of a KDC. Only the system's resolver can exceed `deadline`.
pub(crate) fn send(
    config: &Config,
    realm: &str,
    request: &[u8],
    deadline: Instant,
) -> Result<Vec<u8>> {
    let kdcs = config.kdcs(realm)?;
    let udp_limit = config.default_value("udp_preference_limit").and_then(|it| it.parse().ok());
    let protocols: &[Protocol] = if request.len() <= udp_limit.unwrap_or(1465) {
        &[over_udp, over_tcp]
    } else {
        &[over_tcp]
    };

    let mut failure = String::from("timed out");
    for timeout in ATTEMPT_TIMEOUTS {
        for kdc in kdcs.iter().take_while(|_| Instant::now() < deadline) {
            match ask(kdc, protocols, request, timeout, deadline) {
                Ok(reply) => return Ok(reply),
                Err(error) => failure = format!("{kdc}: {error}"),
            }
        }
    }

    Err(Error { transient: true, ..Error::new(format!("no KDC of {realm} answers ({failure})")) })
}

/// Tries each address of one KDC with each protocol.
fn ask(
    kdc: &str,
    protocols: &[Protocol],
    request: &[u8],
    timeout: Duration,
    deadline: Instant,
) -> io::Result<Vec<u8>> {
    let kdc = ["tcp/", "udp/"].iter().find_map(|prefix| kdc.strip_prefix(prefix)).unwrap_or(kdc);
    let with_port = kdc.to_socket_addrs();
    let addresses =
        with_port.or_else(|_| (kdc.trim_matches(['[', ']']), PORT).to_socket_addrs())?;

    let mut failure = io::ErrorKind::NotFound.into();
    for address in addresses {
        for protocol in protocols {
            match protocol(address, request, deadline.min(Instant::now() + timeout)) {
                Ok(reply) if is_final(&reply) => return Ok(reply),
                Ok(_) => failure = io::Error::other("service unavailable"),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    failure = io::ErrorKind::TimedOut.into();
                }
                Err(error) => failure = error,
            }
        }
    }
    Err(failure)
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
