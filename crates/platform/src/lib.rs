//! What differs between Linux, macOS and Windows.
//!
//! # Invariants
//! - Every item exists on every system. Where one does less than on Linux, [`gaps`] says so.
//! - The code for macOS uses only POSIX, so the feature `portable` runs it on Linux.
//!
//! # Modules
//! - `file/`: durable replacement, identity, permissions and positioned I/O.
//! - `process/`: this process, its children, and other processes.
//! - `dns/`: the records that the standard library cannot look up, and the answers of slow lookups.
//! - `host`, `memory`: the machine, the user, and the memory limit.
//! - `socket`, `local_socket`: options that tokio lacks, and Unix sockets that name their peer.
//! - `signal`, `terminal`: signals and the standard streams.
//! - `timer`: a timer that wakes an idle process only once.
//! - `windows`: safe wrappers of Win32 calls.

pub mod dns;
pub mod file;
pub mod host;
pub mod local_socket;
pub mod memory;
pub mod process;
pub mod signal;
pub mod socket;
pub mod terminal;
pub mod timer;
#[cfg(windows)]
mod windows;

/// True on Windows.
pub const IS_WINDOWS: bool = cfg!(windows);

const OUTSIDE_LINUX: &[&str] = &[
    "a running Java server is not detected; stop it before you use its data directory",
    "a peer or a delayed client that vanishes is noticed only by keepalives and timeouts",
    "on an overloaded machine, a busy leader may be taken for a stalled one",
    "freed memory may still count toward rookeeper.memoryLimit, and envi shows no free memory",
    "SRV records are not looked up, for KDCs or dns-srv://, and only the first PTR name of an \
     address counts",
    "`rookeeper bench`, the image's programs and systemd need Linux",
];

const ON_OTHER_UNIX: &[&str] = &[
    "a recipe command cannot stop a descendant whose parent has exited, if it runs at a terminal \
     or the descendant has its own process group",
];

const ON_WINDOWS: &[&str] = &[
    "keys, backups, exports and audit files get the permissions of their folder, and those of \
     limits.conf are not checked",
    "a child process is ended at once: --grace has no effect, and the ensemble's `stop` is `kill`",
    "what a recipe's command leaves running in the background ends with it",
    "`rookeeper ensemble` reads its commands only from stdin, and cannot pause a server",
    "open files are not counted",
    "there are no local operators: `sessions`, `top` and `shell` cannot use --config",
    "TLS clients need a trust store, and Kerberos a keytab or a ticket file; those of Windows are \
     not read",
];

/// The features and protections of Linux that this system lacks, one line each.
#[must_use]
pub fn gaps() -> Vec<&'static str> {
    if cfg!(linux) {
        return Vec::new();
    }
    [OUTSIDE_LINUX, if IS_WINDOWS { ON_WINDOWS } else { ON_OTHER_UNIX }].concat()
}
