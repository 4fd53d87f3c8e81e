//! Allocates free loopback ports, and finds which process listens on a port.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

use procfs::process::{FDTarget, Process};

/// The start of the range. It lies below the kernel's ephemeral ports, so an outgoing connection
/// cannot take the port of a restarting server.
const FIRST: u16 = 12_000;
/// The end of the range, exclusive.
const END: u16 = 32_000;
/// Test processes reserve ports against each other in blocks of this size.
const BLOCK: u16 = 32;

/// Returns the first of `len` consecutive ports that have no listener.
///
/// The ports are not probed by binding: a child that another thread forks at that moment would
/// briefly inherit the probe socket and keep the port busy.
///
/// No other test process gets these ports while this one lives. Another program may still take
/// them, so a caller that starts a server checks with [`listens`] which process bound the port.
///
/// # Panics
/// Panics if no such range is free.
pub fn free(len: u16) -> u16 {
    free_with(len, &[])
}

/// Returns the first of `len` consecutive free ports, such that the ranges at each of `distances`
/// are free too.
///
/// # Panics
/// Panics if there are no such ranges.
pub fn free_with(len: u16, distances: &[u16]) -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let taken = listening_ports();
    let is_free = |ports: &Range<u16>| {
        let mut distances = distances.iter().rev().chain(&[0]);
        distances.all(|distance| claim(ports.start + distance..ports.end + distance, &taken))
    };
    // Concurrent test processes start far apart.
    let start = std::process::id().wrapping_mul(97);
    (FIRST..END)
        .map(|_| run(start.wrapping_add(NEXT.fetch_add(u32::from(len), Ordering::Relaxed)), len))
        .find(is_free)
        .expect("all loopback ports are taken")
        .start
}

/// Returns true if none of the ports is `taken`, and all are now reserved for this process.
fn claim(mut ports: Range<u16>, taken: &[u16]) -> bool {
    static RESERVED: Mutex<BTreeMap<u16, UnixDatagram>> = Mutex::new(BTreeMap::new());
    let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    let mut reserve = |block| match reserved.entry(block) {
        Entry::Occupied(_) => true,
        Entry::Vacant(entry) => lock_block(block).map(|lock| entry.insert(lock)).is_ok(),
    };
    ports.end <= END && ports.all(|port| !taken.contains(&port) && reserve(port / BLOCK))
}

/// Locks a block by binding an abstract socket name. Like a port, the name belongs to the network
/// namespace and is released when its process ends.
fn lock_block(block: u16) -> io::Result<UnixDatagram> {
    let name = SocketAddr::from_abstract_name(format!("rookeeper-test-ports-{block}"))?;
    UnixDatagram::bind_addr(&name)
}

/// Returns the range of `len` ports at `offset`, which wraps around.
fn run(offset: u32, len: u16) -> Range<u16> {
    let first = FIRST + u16::try_from(offset % u32::from(END - FIRST)).unwrap_or_default();
    first..first + len
}

/// Whether process `pid` itself holds a listening socket on TCP port `port`.
pub fn listens(pid: u32, port: u16) -> bool {
    let on_port = listeners(pid).filter(|socket| socket.port == port);
    let inodes: Vec<u64> = on_port.map(|socket| socket.inode).collect();
    let descriptors = Process::new(pid.cast_signed()).and_then(|process| process.fd());
    let mut targets = descriptors.into_iter().flatten().flatten().map(|it| it.target);
    targets.any(|target| matches!(target, FDTarget::Socket(inode) if inodes.contains(&inode)))
}

/// True for a Windows program under Wine, whose sockets belong to Wine's server process.
pub fn is_under_wine(pid: u32) -> bool {
    let words = Process::new(pid.cast_signed()).and_then(|process| process.cmdline());
    words.is_ok_and(|words| words.first().is_some_and(|program| program.ends_with(".exe")))
}

/// Returns the TCP ports on which process `pid` itself listens, in ascending order.
pub fn of_process(pid: u32) -> Vec<u16> {
    let ports: BTreeSet<u16> = listeners(pid).map(|socket| socket.port).collect();
    ports.into_iter().filter(|port| listens(pid, *port)).collect()
}

fn listening_ports() -> Vec<u16> {
    listeners(std::process::id()).map(|socket| socket.port).collect()
}

/// Returns all listening TCP sockets in the network namespace of `pid`.
///
/// The kernel lists them first. The rest of its tables can be thousands of closed connections, which
/// take far longer to read.
fn listeners(pid: u32) -> impl Iterator<Item = Listener> {
    let tables = ["tcp", "tcp6"].map(|name| File::open(format!("/proc/{pid}/net/{name}")));
    tables.into_iter().flatten().flat_map(|table| {
        BufReader::new(table).lines().skip(1).map_while(|line| Listener::parse(&line.ok()?))
    })
}

struct Listener {
    port: u16,
    inode: u64,
}

impl Listener {
    /// Parses a line of `/proc/net/tcp`. Returns `None` unless its state is LISTEN.
    fn parse(line: &str) -> Option<Listener> {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, local, _, "0A", _, _, _, _, _, inode, ..] = fields[..] else { return None };
        let port = u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()?;
        Some(Listener { port, inode: inode.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};

    use super::*;

    #[test]
    fn listener_is_attributed_to_its_process() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(listens(std::process::id(), port));
        assert!(!listens(1, port));
        drop(listener);
        assert!(!listens(std::process::id(), port));
    }

    #[test]
    fn a_free_run_can_be_bound() {
        let first = free(3);
        let bound: Vec<_> =
            (first..first + 3).map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port))).collect();
        assert!(bound.iter().all(Result::is_ok), "{bound:?}");
    }

    #[test]
    fn a_reserved_block_is_not_handed_out() {
        assert!(lock_block(free(1) / BLOCK).is_err(), "the port is not reserved");
        // This lock stands for another process.
        let locked =
            (FIRST / BLOCK..END / BLOCK).rev().find_map(|b| Some((b, lock_block(b).ok()?)));
        let (block, _lock) = locked.unwrap();
        assert!(!claim(block * BLOCK..block * BLOCK + 1, &[]));
    }

    #[test]
    fn runs_do_not_overlap() {
        let mut ports: Vec<u16> = [1, 3, 30, 1, 7]
            .into_iter()
            .flat_map(|len| {
                let first = free(len);
                first..first + len
            })
            .collect();
        let count = ports.len();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), count);
        assert!(ports.iter().all(|port| (FIRST..END).contains(port)));
    }

    #[test]
    fn a_port_that_is_listened_on_is_not_free() {
        let first = free(2);
        let _held = TcpListener::bind((Ipv4Addr::LOCALHOST, first)).unwrap();
        assert!(listening_ports().contains(&first));
        assert!(!(first..first + 2).contains(&free(1)));
    }
}
