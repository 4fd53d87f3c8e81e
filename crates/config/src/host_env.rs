//! The file system and resolver access that reading a configuration needs.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use crate::ConfigError;

/// Access to the host while reading a configuration. Tests supply a fake.
pub trait HostEnv {
    /// Reads a whole file.
    ///
    /// # Errors
    /// Any I/O error.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;

    /// Resolves a host to its first address, preferring IPv4 as Java does.
    ///
    /// # Errors
    /// The resolver's error, or [`io::ErrorKind::NotFound`] if the host has no address.
    fn resolve(&self, host: &str) -> io::Result<IpAddr>;

    /// The base of relative paths.
    fn working_dir(&self) -> &Path;
}

/// Reads a required file.
///
/// # Errors
/// [`ConfigError::Unreadable`].
pub fn read_file(env: &impl HostEnv, path: &Path) -> Result<Vec<u8>, ConfigError> {
    env.read(path).map_err(|error| ConfigError::Unreadable { path: path.to_owned(), error })
}

/// The real file system and resolver.
#[derive(Debug, Clone)]
pub struct SystemEnv {
    working_dir: PathBuf,
}

impl SystemEnv {
    /// Captures the current working directory.
    ///
    /// # Errors
    /// Returns an error if that directory no longer exists.
    pub fn current() -> io::Result<Self> {
        Ok(Self { working_dir: std::env::current_dir()? })
    }

    /// Resolves relative paths as a process in `working_dir` would.
    #[must_use]
    pub fn in_directory(working_dir: PathBuf) -> Self {
        Self { working_dir }
    }
}

impl HostEnv for SystemEnv {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        std::fs::read(self.working_dir.join(path))
    }

    fn resolve(&self, host: &str) -> io::Result<IpAddr> {
        let addresses = (host, 0).to_socket_addrs()?.map(|address| address.ip());
        addresses.min_by_key(IpAddr::is_ipv6).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn working_dir(&self) -> &Path {
        &self.working_dir
    }
}
