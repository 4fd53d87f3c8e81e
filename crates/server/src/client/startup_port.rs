//! Serves the client port during startup, while the server waits for its name to resolve or loads
//! its data.
//!
//! `ruok` waits until the data is loaded, as on Java, because rolling restarts take `imok` as the
//! end of the start. `ruoklive` is answered, so that a liveness probe passes (C-045). A member
//! answers other words with "not serving" and closes session connections at once, because its
//! clients have other servers to try. A standalone server keeps all other connections waiting until
//! it serves.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::admin::four_letter::{self, Whitelist, Word};
use crate::client::acceptor::has_fd_headroom;
use crate::net::listener::ACCEPT_RETRY;

/// Limit on unclassified connections, and separately on waiting ones.
const CONNECTIONS_MAX: usize = 4096;

/// How long a connection may take to send its first four bytes.
const FIRST_BYTES_TIMEOUT: Duration = Duration::from_secs(2);

/// Polling interval for a connection that has sent fewer than four bytes.
const PARTIAL_INTERVAL: Duration = Duration::from_millis(20);

/// A connection that was accepted during startup. Nothing has been read from it.
pub(crate) type Waiting = (TcpStream, SocketAddr);

/// The settings for handling connections during startup.
#[derive(Clone, Copy)]
pub(crate) struct StartupPort {
    pub(crate) whitelist: Whitelist,
    pub(crate) is_member: bool,
    pub(crate) is_loaded: bool,
}

impl StartupPort {
    /// Answers probes until `start` completes. Returns its result and the waiting connections.
    pub(crate) async fn serve_during<T>(
        self,
        listener: &TcpListener,
        start: impl Future<Output = T>,
    ) -> (T, Vec<Waiting>) {
        let mut start = std::pin::pin!(start);
        let (stop, stopped) = watch::channel(());
        let mut unclassified = JoinSet::new();
        let mut waiting = Vec::new();

        let result = loop {
            tokio::select! {
                biased;
                result = &mut start => break result,
                Some(kept) = unclassified.join_next() => {
                    waiting.extend(kept.ok().flatten().filter(|_| waiting.len() < CONNECTIONS_MAX));
                }
                accepted = listener.accept(), if unclassified.len() < CONNECTIONS_MAX => {
                    match accepted {
                        Ok((socket, _)) if !has_fd_headroom(&socket) => {}
                        Ok(accepted) => drop(unclassified.spawn(self.classify(accepted, stopped.clone()))),
                        Err(_) => sleep(ACCEPT_RETRY).await,
                    }
                }
            }
        };

        // The remaining tasks now return their connections, so a silent client cannot delay the
        // start.
        drop(stop);
        waiting.extend(unclassified.join_all().await.into_iter().flatten());
        (result, waiting)
    }

    /// Answers or closes a connection, or returns it if it is to wait.
    async fn classify(
        self,
        (mut socket, peer): Waiting,
        mut stopped: watch::Receiver<()>,
    ) -> Option<Waiting> {
        let word = tokio::select! {
            _ = stopped.changed() => return Some((socket, peer)),
            word = timeout(FIRST_BYTES_TIMEOUT, peek_code(&socket)) => match word {
                Ok(code) => Word::from_code(code?),
                Err(_) => None,
            },
        };

        let whitelist = self.whitelist.for_client(peer.ip());
        let answer = match word {
            Some(Word::Ruok) if !self.is_loaded && !is_liveness_probe(&socket).await => {
                return Some((socket, peer));
            }
            Some(Word::Ruok) if whitelist.allows(Word::Ruok) => four_letter::IMOK.to_owned(),
            _ if !self.is_member => return Some((socket, peer)),
            Some(word) if !whitelist.allows(word) => word.not_in_whitelist(),
            Some(Word::Isro) => four_letter::isro(None).to_owned(),
            Some(_) => four_letter::NOT_SERVING.to_owned(),
            None => return None,
        };

        // Closing a socket with unread bytes would reset it, and the answer could be lost.
        socket.read(&mut [0; 64]).await.ok().filter(|&length| length > 0)?;
        socket.write_all(answer.as_bytes()).await.ok()?;
        None
    }
}

/// Does not wait, because the word has arrived.
async fn is_liveness_probe(socket: &TcpStream) -> bool {
    let mut text = [0; 8];
    socket.peek(&mut text).await.is_ok() && text == *b"ruoklive"
}

/// Peeks at the first four bytes. Returns `None` if the connection closes first.
async fn peek_code(socket: &TcpStream) -> Option<[u8; 4]> {
    let mut code = [0; 4];
    loop {
        match socket.peek(&mut code).await.ok()? {
            0 => return None,
            4 => return Some(code),
            _ => sleep(PARTIAL_INTERVAL).await,
        }
    }
}
