//! Reaches the member on this machine as one of its operators (C-226).

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use platform::host::{effective_uid, name_of_user};
use rookeeper_client::{BoxFuture, Runtime, Server, Tokio, Transport};
use storage::DataDirectory;
use tokio::net::TcpStream;

/// A member whose local socket is used in place of its client address.
#[derive(Clone, Debug)]
pub struct LocalMember {
    /// Its client address.
    pub address: Server,
    /// Its `dataDir`.
    pub data_dir: PathBuf,
}

impl LocalMember {
    /// The user of the server that runs on `data_dir`, if it has the local socket.
    pub async fn find_user(data_dir: &Path) -> Option<u32> {
        let (_, peer) = platform::local_socket::connect(data_dir).await.ok()?;
        (peer.pid? == DataDirectory::lock_holder(data_dir)?).then_some(peer.uid)
    }

    /// Connects, and verifies the server before anything is sent. Root accepts another user's
    /// process only if that holds the lock on the data.
    pub async fn connect(&self) -> io::Result<Box<dyn Transport>> {
        let (socket, peer) = platform::local_socket::connect(&self.data_dir).await?;
        let problem = match peer.pid {
            _ if ![0, peer.uid].contains(&effective_uid()) => {
                format!("the server runs as {}; use that user or root", name_of_user(peer.uid))
            }
            None => "the server runs in another container; run the command there".to_owned(),
            Some(pid)
                if !peer.is_own_user_or_root()
                    && DataDirectory::lock_holder(&self.data_dir) != Some(pid) =>
            {
                format!(
                    "process {pid} of {} has the server's socket, but not its lock",
                    name_of_user(peer.uid)
                )
            }
            Some(_) => return Ok(Box::new(TcpStream::from_std(socket)?)),
        };
        Err(io::Error::new(ErrorKind::PermissionDenied, format!("permission denied: {problem}")))
    }
}

/// Makes every connection of a client to the local socket.
pub(crate) struct LocalRuntime(pub(crate) LocalMember, pub(crate) Tokio);

impl Runtime for LocalRuntime {
    fn connect(&self, _: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>> {
        let member = self.0.clone();
        Box::pin(async move { member.connect().await })
    }

    fn now(&self) -> Duration {
        self.1.now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.1.sleep(duration)
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.1.spawn(task);
    }

    fn random(&self) -> u64 {
        self.1.random()
    }
}
