//! Blocking lookups with a deadline: name resolution, and CRLs and OCSP responses over HTTP.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use super::download::{Download, SMALL_BYTES_MAX};
use crate::store::FILE_BYTES_MAX;

/// The limit on lookup threads, including those whose caller has given up.
const LOOKUPS_MAX: usize = 64;

static LOOKUPS: AtomicUsize = AtomicUsize::new(0);

struct LookupSlot;

impl Drop for LookupSlot {
    fn drop(&mut self) {
        LOOKUPS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Runs a call that has no timeout of its own on another thread, and waits until `deadline`.
pub(super) fn run_until<T: Send + 'static>(
    deadline: Instant,
    call: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (running, slot) = (LOOKUPS.fetch_add(1, Ordering::Relaxed), LookupSlot);
    if running >= LOOKUPS_MAX {
        return Err(io::Error::other("too many lookups are pending"));
    }
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().name("tls-lookup".into()).spawn(move || {
        let _slot = slot;
        let _ = sender.send(call());
    })?;
    receiver.recv_timeout(time_left(deadline)?).map_err(|_| io::ErrorKind::TimedOut)?
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
}

/// GETs an `http:` URL, or POSTs an OCSP request to it. HTTP/1.0 rules out chunked replies.
pub(super) fn http(url: &str, ocsp: Option<&[u8]>, deadline: Instant) -> io::Result<Download> {
    let rest = url.strip_prefix("http://").filter(|_| url.bytes().all(|b| b.is_ascii_graphic()));
    let rest = rest.ok_or_else(|| io::Error::other("not an http: URL"))?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let mut request = match ocsp {
        None => format!("GET /{path} HTTP/1.0\r\nHost: {host}\r\n\r\n"),
        Some(body) => format!(
            "POST /{path} HTTP/1.0\r\nHost: {host}\r\n\
             Content-Type: application/ocsp-request\r\nContent-Length: {}\r\n\r\n",
            body.len()
        ),
    }
    .into_bytes();
    request.extend(ocsp.unwrap_or_default());
    let mut stream = connect(host, deadline)?;
    stream.set_write_timeout(Some(time_left(deadline)?))?;
    stream.write_all(&request)?;
    let bytes_max = if ocsp.is_some() { SMALL_BYTES_MAX } else { FILE_BYTES_MAX };
    let mut reply = Download::read(bytes_max, deadline, |chunk| {
        stream.set_read_timeout(Some(time_left(deadline)?))?;
        stream.read(chunk)
    })?;
    let head_bytes = reply.bytes.len() - parse_reply(&reply.bytes)?.len();
    reply.bytes.drain(..head_bytes);
    Ok(reply)
}

fn connect(host: &str, deadline: Instant) -> io::Result<TcpStream> {
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
    let target = if has_port { host.to_owned() } else { format!("{host}:80") };
    let mut result = Err(io::Error::other("the host has no address"));
    for address in run_until(deadline, move || target.to_socket_addrs())? {
        result = TcpStream::connect_timeout(&address, time_left(deadline)?);
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Returns the body of a successful reply.
pub(crate) fn parse_reply(reply: &[u8]) -> io::Result<&[u8]> {
    let head = reply.windows(4).position(|window| window == b"\r\n\r\n");
    let status = reply.split(|&byte| byte == b' ').nth(1);
    match head.filter(|_| reply.starts_with(b"HTTP/1.") && status == Some(b"200")) {
        Some(head) => Ok(&reply[head + 4..]),
        None => Err(io::Error::other("the HTTP status is not 200")),
    }
}
