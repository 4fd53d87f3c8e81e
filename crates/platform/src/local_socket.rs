//! A Unix socket that belongs to a directory, and on which the system names each peer.
//!
//! On Linux it has an abstract name, so it needs no writable place and leaves no file. Elsewhere it
//! is in `/tmp`. Any user can connect to it or take its name first, so both ends check their
//! [`Peer`].

use std::io;
use std::net::TcpStream;
use std::path::Path;

#[cfg(unix)]
use tokio::net::{UnixListener, UnixStream};

use crate::host::effective_uid;

/// The process at the other end.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    /// Its effective user.
    pub uid: u32,
    /// Its id. `None` if it is outside this PID namespace, as in another container of a pod.
    pub pid: Option<u32>,
}

impl Peer {
    /// True if it is a visible process of this process's user or of root.
    #[must_use]
    pub fn is_own_user_or_root(self) -> bool {
        self.pid.is_some() && [0, effective_uid()].contains(&self.uid) && !is_unmapped(self.uid)
    }
}

/// Within a user namespace, all users from outside have one id.
fn is_unmapped(uid: u32) -> bool {
    let read = |name| std::fs::read_to_string(name).unwrap_or_default();
    cfg!(target_os = "linux")
        && read("/proc/sys/kernel/overflowuid").trim().parse().unwrap_or(65534) == uid
        && !read("/proc/self/uid_map").contains(&u32::MAX.to_string())
}

/// A connection. It has the type of a TCP socket, so that one code path serves both, but it has no
/// addresses and no TCP options. It does not block.
pub type Connection = (TcpStream, Peer);

#[cfg(unix)]
fn address(dir: &Path) -> io::Result<String> {
    let place = if cfg!(linux) { "\0" } else { "/tmp/" };
    Ok(format!("{place}rookeeper-{}", crate::file::FileId::at(dir)?))
}

#[cfg(unix)]
fn identify(stream: UnixStream) -> io::Result<Connection> {
    let credentials = stream.peer_cred()?;
    let pid = credentials.pid().and_then(|it| u32::try_from(it).ok()).filter(|it| *it != 0);

    // Before November 2025, gVisor reports the caller's own credentials, so every user would pass
    // as ours. No process connects to its own socket.
    if pid == Some(std::process::id()) {
        let text = "this system does not identify local users, as under an older gVisor; \
                    use --server and --auth instead of --config";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, text));
    }

    let socket = std::os::fd::OwnedFd::from(stream.into_std()?);
    Ok((socket.into(), Peer { uid: credentials.uid(), pid }))
}

/// Connects to the socket of a directory.
///
/// # Errors
/// Returns an error if no process listens there or the peer is not identified, and on Windows.
#[cfg_attr(windows, expect(unused_variables, reason = "Windows has no such sockets"))]
pub async fn connect(dir: &Path) -> io::Result<Connection> {
    cfg_select! {
        unix => identify(UnixStream::connect(address(dir)?).await?),
        _ => Err(io::ErrorKind::Unsupported.into()),
    }
}

/// The listening socket of a directory.
pub struct Listener(#[cfg(unix)] UnixListener);

impl Listener {
    /// Opens the socket, within a tokio runtime. The caller must have the directory to itself.
    ///
    /// # Errors
    /// Returns an error if another process has the name.
    #[cfg_attr(windows, expect(unused_variables, reason = "Windows has no such sockets"))]
    pub fn bind(dir: &Path) -> io::Result<Listener> {
        cfg_select! {
            unix => {
                let address = address(dir)?;
                // A killed server leaves its file. If that stays, the next call fails.
                let _ = std::fs::remove_file(&address);
                UnixListener::bind(address).map(Listener)
            }
            _ => Ok(Listener()),
        }
    }

    /// Waits for a connection. On Windows, none arrives.
    ///
    /// # Errors
    /// Those of `accept(2)`, and `PermissionDenied` if the system does not identify the peer.
    pub async fn accept(&self) -> io::Result<Connection> {
        cfg_select! {
            unix => identify(self.0.accept().await?.0),
            _ => std::future::pending().await,
        }
    }
}

#[cfg(unix)]
impl Drop for Listener {
    fn drop(&mut self) {
        if let Some(path) = self.0.local_addr().ok().as_ref().and_then(|it| it.as_pathname()) {
            // The next server removes a file that stays.
            let _ = std::fs::remove_file(path);
        }
    }
}

#[cfg(test)]
#[cfg(linux)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_ends_refuse_a_peer_with_their_own_pid() {
        let (client, server) = UnixStream::pair().unwrap();
        for end in [client, server].map(identify) {
            assert_eq!(end.unwrap_err().kind(), io::ErrorKind::PermissionDenied);
        }
    }
}
