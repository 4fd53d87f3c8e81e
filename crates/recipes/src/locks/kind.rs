//! The kinds of locks and elections, as the names of their znodes show them.

use std::fmt;

use crate::locks::waiter::Waiter;

/// The length of a UUID in hexadecimal, which is the whole name of a lease that kazoo creates.
const KAZOO_LEASE_LENGTH: usize = 32;

/// A family of locks and elections whose participants wait for each other.
///
/// Participants of different kinds on one path do not, so each kind would have its own holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LockKind {
    /// A [`Mutex`](crate::Mutex) or a [`LeaderSelector`](crate::LeaderSelector).
    Mutex,
    /// A [`ReadWriteLock`](crate::ReadWriteLock).
    ReadWrite,
    /// A [`Semaphore`](crate::Semaphore).
    Semaphore,
    /// A [`LeaderLatch`](crate::LeaderLatch).
    Latch,
    /// A lock or an election in [`Layout::Kazoo`](crate::Layout::Kazoo).
    KazooLock,
    /// A semaphore in [`Layout::Kazoo`](crate::Layout::Kazoo).
    KazooSemaphore,
}

/// The text before the sequence number in the names of each kind.
const MARKERS: [(LockKind, &[&str]); 5] = [
    (LockKind::Mutex, &["lock-"]),
    (LockKind::ReadWrite, &["__READ__", "__WRIT__"]),
    (LockKind::Latch, &["latch-"]),
    (LockKind::KazooLock, &["__lock__", "__rlock__"]),
    (LockKind::KazooSemaphore, &["lease-"]),
];

impl LockKind {
    /// Returns the kind that creates a child with this name under the path of its lock or election.
    #[must_use]
    pub fn of_child(name: &str) -> Option<LockKind> {
        if name == "leases" {
            return Some(LockKind::Semaphore);
        }
        if name.len() == KAZOO_LEASE_LENGTH && name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Some(LockKind::KazooSemaphore);
        }

        let found = MARKERS.iter().find(|(_, markers)| Waiter::parse(name, markers).is_some());
        found.map(|(kind, _)| *kind)
    }
}

impl fmt::Display for LockKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LockKind::Mutex => "a plain lock or a LeaderSelector",
            LockKind::ReadWrite => "a read/write lock",
            LockKind::Semaphore => "a semaphore",
            LockKind::Latch => "a LeaderLatch",
            LockKind::KazooLock => "a lock or an election of kazoo",
            LockKind::KazooSemaphore => "a semaphore of kazoo",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_child_shows_its_kind() {
        for (name, expected) in [
            ("_c_1-lock-0000000007", Some(LockKind::Mutex)),
            ("_c_1-__READ__0000000007", Some(LockKind::ReadWrite)),
            ("_c_1-p3-latch--000000007", Some(LockKind::Latch)),
            ("leases", Some(LockKind::Semaphore)),
            ("x__rlock__0000000001", Some(LockKind::KazooLock)),
            ("_c_1-lease-0000000007", Some(LockKind::KazooSemaphore)),
            ("0123456789abcdef0123456789abcdef", Some(LockKind::KazooSemaphore)),
            ("pool-__lock__", None),
            ("something else", None),
        ] {
            assert_eq!(LockKind::of_child(name), expected, "{name}");
        }
    }
}
