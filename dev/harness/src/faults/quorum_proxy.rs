//! A TCP proxy between the members of an ensemble that can hold, slow and record their traffic.
//!
//! Held bytes are delivered on release if the connection still exists, as after a temporary
//! partition.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use capture::{Chunk, Port};

use crate::processes::server::Id;

/// A directed link `(from, to)` between members.
pub type Link = (Id, Id);

/// Size of the forwarding buffer, in bytes.
const BATCH: usize = 64 << 10;

/// Forwards the traffic between members. Each member is configured with the proxy's ports for its
/// peers.
#[derive(Debug)]
pub struct QuorumProxy {
    state: Arc<ProxyState>,
    /// The proxy's quorum and election ports for each link.
    ports: BTreeMap<Link, [u16; 2]>,
    listeners: Vec<JoinHandle<()>>,
}

/// State shared by the proxy's threads.
#[derive(Debug)]
struct ProxyState {
    /// For each held link, the number of bytes that may still pass.
    held: Mutex<BTreeMap<Link, usize>>,
    changed: Condvar,
    /// For each slow link, the time that a byte takes.
    byte_times: Mutex<BTreeMap<Link, Duration>>,
    has_ended: AtomicBool,
    record: Capture,
}

/// The traffic since the start, if recording is enabled.
#[derive(Debug)]
struct Capture {
    begun: Instant,
    connections: AtomicU64,
    chunks: Option<Mutex<Vec<Chunk>>>,
}

/// Identifies a connection in the capture.
#[derive(Clone, Copy, Debug)]
struct Connection {
    plane: Port,
    number: u64,
}

impl QuorumProxy {
    /// Creates a proxy for all links, given the quorum and election ports of members 1, 2 and so
    /// on. If `is_recorded`, all traffic is captured.
    ///
    /// # Errors
    /// Returns an error if no port can be bound.
    pub fn new(members: &[[u16; 2]], is_recorded: bool) -> io::Result<QuorumProxy> {
        let record = Capture {
            begun: Instant::now(),
            connections: AtomicU64::new(0),
            chunks: is_recorded.then(Mutex::default),
        };
        let state = ProxyState {
            held: Mutex::default(),
            changed: Condvar::new(),
            byte_times: Mutex::default(),
            has_ended: AtomicBool::new(false),
            record,
        };
        let mut proxy =
            QuorumProxy { state: Arc::new(state), ports: BTreeMap::new(), listeners: Vec::new() };
        for from in (1..).take(members.len()) {
            for (to, targets) in (1..).zip(members).filter(|(to, _)| *to != from) {
                let mut ports = [0; 2];
                let planes = [Port::Quorum, Port::Election].into_iter().zip(*targets);
                for (port, (plane, target)) in ports.iter_mut().zip(planes) {
                    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
                    *port = listener.local_addr()?.port();
                    let state = proxy.state.clone();
                    let listen = move || accept(&listener, (from, to), plane, target, &state);
                    proxy.listeners.push(thread::spawn(listen));
                }
                proxy.ports.insert((from, to), ports);
            }
        }
        Ok(proxy)
    }

    /// Returns the proxy's quorum and election ports for `link`.
    #[must_use]
    pub fn ports(&self, link: Link) -> Option<[u16; 2]> {
        self.ports.get(&link).copied()
    }

    /// Returns the traffic captured so far, which is empty unless recording is enabled.
    #[must_use]
    pub fn recorded(&self) -> Vec<Chunk> {
        let chunks = self.state.record.chunks.as_ref();
        chunks.map_or_else(Vec::new, |chunks| lock(chunks).clone())
    }

    /// Limits the bandwidth of each connection of `link`.
    pub fn limit_bandwidth(&self, link: Link, bytes_per_s: u32) {
        lock(&self.state.byte_times).insert(link, Duration::from_secs(1) / bytes_per_s);
    }

    /// Holds the traffic on `links` and releases all other links. New connections succeed, but
    /// carry no data in a held direction.
    pub fn hold(&self, links: &[Link]) {
        self.hold_after(0, links);
    }

    /// Holds the traffic on `links` once `bytes` more bytes have passed, rounded up to a whole
    /// read.
    pub fn hold_after(&self, bytes: usize, links: &[Link]) {
        *self.state.held() = links.iter().map(|link| (*link, bytes)).collect();
        self.state.changed.notify_all();
    }
}

impl Drop for QuorumProxy {
    fn drop(&mut self) {
        self.state.has_ended.store(true, Ordering::Release);
        self.hold(&[]);
        for port in self.ports.values().flatten() {
            // Wake the listener thread, so that it sees the shutdown flag.
            let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, *port));
        }
        for listener in self.listeners.drain(..) {
            let _ = listener.join();
        }
    }
}

impl ProxyState {
    fn held(&self) -> MutexGuard<'_, BTreeMap<Link, usize>> {
        lock(&self.held)
    }

    /// `free_at` is when the connection's earlier bytes have passed.
    fn pass(&self, link: Link, bytes: usize, free_at: &mut Instant) {
        let byte_time = lock(&self.byte_times).get(&link).copied().unwrap_or_default();
        // The time that a sleep overshoots must not lower the bandwidth.
        *free_at += free_at.elapsed().saturating_sub(Duration::from_millis(10));
        *free_at += byte_time.mul_f64(bytes as f64);
        thread::sleep(free_at.saturating_duration_since(Instant::now()));
        let is_held = |held: &mut BTreeMap<Link, usize>| held.get(&link) == Some(&0);
        let held = self.changed.wait_while(self.held(), is_held);
        let mut held = held.unwrap_or_else(PoisonError::into_inner);
        held.entry(link).and_modify(|left| *left = left.saturating_sub(bytes));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Capture {
    fn connection(&self, plane: Port) -> Connection {
        Connection { plane, number: self.connections.fetch_add(1, Ordering::Relaxed) + 1 }
    }

    fn append(&self, (from, to): Link, connection: Connection, bytes: &[u8]) {
        let Some(chunks) = &self.chunks else { return };
        let mut chunks = lock(chunks);
        chunks.push(Chunk {
            at_ms: u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            port: connection.plane,
            connection: connection.number,
            from: from.into(),
            to: to.into(),
            bytes: bytes.to_vec(),
        });
    }
}

fn accept(
    listener: &TcpListener,
    (from, to): Link,
    plane: Port,
    target: u16,
    state: &Arc<ProxyState>,
) {
    for inbound in listener.incoming().flatten() {
        if state.has_ended.load(Ordering::Acquire) {
            return;
        }
        // If the target is down, the connecting member sees its connection close.
        let target = SocketAddr::from((Ipv4Addr::LOCALHOST, target));
        let Ok(outbound) = TcpStream::connect(target) else { continue };
        if [&inbound, &outbound].iter().any(|socket| socket.set_nodelay(true).is_err()) {
            continue;
        }
        let ends = [&inbound, &outbound].map(TcpStream::try_clone);
        let [Ok(inbound_clone), Ok(outbound_clone)] = ends else { continue };
        let connection = state.record.connection(plane);
        forward((from, to), connection, inbound, outbound_clone, state.clone());
        forward((to, from), connection, outbound, inbound_clone, state.clone());
    }
}

/// Spawns a thread that copies from one connection to the other until either closes.
fn forward(
    link: Link,
    connection: Connection,
    mut from: TcpStream,
    mut to: TcpStream,
    state: Arc<ProxyState>,
) {
    thread::spawn(move || {
        let (mut bytes, mut free_at) = (vec![0; BATCH], Instant::now());
        loop {
            let read = from.read(&mut bytes).unwrap_or(0);
            state.pass(link, read, &mut free_at);
            if read == 0 {
                break;
            }
            state.record.append(link, connection, &bytes[..read]);
            if to.write_all(&bytes[..read]).is_err() {
                break;
            }
        }

        // This propagates the close. Either socket may be closed already.
        let _ = from.shutdown(Shutdown::Read);
        let _ = to.shutdown(Shutdown::Write);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_bytes_arrive_after_release() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let proxy = QuorumProxy::new(&[[0; 2], [port; 2]], false).unwrap();
        let [link, _] = proxy.ports((1, 2)).unwrap();
        let mut inbound = TcpStream::connect((Ipv4Addr::LOCALHOST, link)).unwrap();
        let (mut outbound, _) = listener.accept().unwrap();
        proxy.hold(&[(1, 2)]);
        inbound.write_all(b"a").unwrap();
        // The reverse direction is not held.
        outbound.write_all(b"b").unwrap();
        let mut byte = [0];
        inbound.read_exact(&mut byte).unwrap();
        assert_eq!(&byte, b"b");
        outbound.set_nonblocking(true).unwrap();
        assert_eq!(outbound.read(&mut byte).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        outbound.set_nonblocking(false).unwrap();
        proxy.hold(&[]);
        outbound.read_exact(&mut byte).unwrap();
        assert_eq!(&byte, b"a");
        drop(inbound);
        assert_eq!(outbound.read(&mut byte).unwrap(), 0);
    }
}
