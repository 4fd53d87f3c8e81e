//! The little that reading a configuration asks of the machine.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use super::error::ConfigError;

/// The little that reading a configuration asks of the machine; a test gives its own.
pub trait HostEnv {
    /// The whole of a file.
    ///
    /// # Errors
    /// What the system says.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;

    /// The first address of a host, of IPv4 if it has any: as for Java.
    ///
    /// # Errors
    /// What the resolver says; [`io::ErrorKind::NotFound`] if it knows no address.
    fn resolve(&self, host: &str) -> io::Result<IpAddr>;

    /// Where relative paths begin.
    fn working_dir(&self) -> &Path;
}

/// Reads a file that the configuration cannot do without.
///
/// # Errors
/// [`ConfigError::Unreadable`].
pub fn read_file(env: &impl HostEnv, path: &Path) -> Result<Vec<u8>, ConfigError> {
    env.read(path).map_err(|error| ConfigError::Unreadable { path: path.to_owned(), error })
}

/// The machine that the process runs on.
#[derive(Debug, Clone)]
pub struct SystemEnv {
    working_dir: PathBuf,
}

impl SystemEnv {
    /// Looks up the working directory once.
    ///
    /// # Errors
    /// What the system says if that directory is gone.
    pub fn current() -> io::Result<Self> {
        Ok(Self { working_dir: std::env::current_dir()? })
    }
}

impl HostEnv for SystemEnv {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        std::fs::read(path)
    }

    fn resolve(&self, host: &str) -> io::Result<IpAddr> {
        let addresses = (host, 0).to_socket_addrs()?.map(|address| address.ip());
        addresses.min_by_key(IpAddr::is_ipv6).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn working_dir(&self) -> &Path {
        &self.working_dir
    }
}

/// One `zoo.cfg` in memory, at `/zoo.cfg`; the resolver knows nobody.
#[cfg(test)]
pub struct FakeEnv(pub &'static str);

#[cfg(test)]
impl HostEnv for FakeEnv {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        if path == Path::new("/zoo.cfg") {
            Ok(self.0.as_bytes().to_vec())
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    }

    fn resolve(&self, _: &str) -> io::Result<IpAddr> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn working_dir(&self) -> &Path {
        Path::new("/srv")
    }
}
