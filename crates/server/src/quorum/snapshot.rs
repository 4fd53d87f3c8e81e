//! Receives the leader's snapshot in a learner.
//!
//! A received snapshot is loaded into a new tree and staged on disk before the core sees it. Only
//! one transfer runs at a time.

use std::io::{self, Read};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use node::zab::Input;
use node::{LogPosition, PeerInput};
use storage::Error;
use tokio::sync::{OwnedMutexGuard, mpsc, oneshot};

use crate::driver::Driver;
use crate::net::link::Link;
use crate::runtime::random_seed;

/// Chunks that may be read from the socket ahead of the loading thread.
const CHUNKS_MAX: usize = 16;

/// Interval between progress reports to the core.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_millis(200);

/// A blocking reader over a channel of chunks.
struct ChunkReader {
    first: Bytes,
    rest: mpsc::Receiver<Bytes>,
    /// True while the reader is blocked waiting for a chunk.
    is_starved: Arc<AtomicBool>,
}

impl Read for ChunkReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.first.is_empty() {
            self.is_starved.store(true, Ordering::Relaxed);
            let next = self.rest.blocking_recv();
            self.is_starved.store(false, Ordering::Relaxed);
            match next {
                Some(chunk) => self.first = chunk,
                None => return Ok(0),
            }
        }

        let taken = into.len().min(self.first.len());
        self.first.copy_to_slice(&mut into[..taken]);
        Ok(taken)
    }
}

/// Receives snapshots from the leader.
#[derive(Clone)]
pub(super) struct SnapshotReceiver {
    pub(super) driver: Arc<Driver>,
}

/// The input after a snapshot: the bytes already read, and the channel with further chunks.
type Remainder = (Vec<u8>, mpsc::Receiver<Bytes>);

impl SnapshotReceiver {
    /// Receives and stages a snapshot whose first bytes are `prefix`. Returns the bytes received
    /// after the snapshot.
    pub(super) async fn receive(
        self,
        link: &Arc<Link>,
        position: LogPosition,
        prefix: Bytes,
    ) -> io::Result<Vec<u8>> {
        let (chunks, rest) = mpsc::channel(CHUNKS_MAX);
        let is_starved = Arc::new(AtomicBool::new(false));
        let into = ChunkReader { first: prefix, rest, is_starved: is_starved.clone() };
        let mut taken = pin!(self.clone().spawn_exclusive(link.clone(), position, into));

        let mut chunk = vec![0; 64 << 10];
        let mut has_progress = false;
        let mut time = tokio::time::interval(REPORT_INTERVAL);
        loop {
            let readable = async {
                link.transport.readable_while_open().await?;
                chunks.reserve().await.map_err(io::Error::other)
            };
            let permit = tokio::select! {
                taken = &mut taken => return Ok(remainder(taken?)),
                permit = readable => permit?,
                _ = time.tick() => {
                    // Loading and writing received data counts as progress. If the loader is only
                    // waiting for the leader, report nothing, so that the timeout can expire.
                    if std::mem::take(&mut has_progress) || !is_starved.load(Ordering::Relaxed) {
                        self.driver.submit_from_link(link, [PeerInput::Zab(Input::SnapshotReceiving)]);
                    }
                    continue;
                }
            };

            match link.transport.try_read(&mut chunk) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(read) => {
                    has_progress = true;
                    permit.send(Bytes::copy_from_slice(&chunk[..read]));
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Loads the snapshot on a new thread, once no other transfer runs. An aborted transfer may
    /// still be freeing its tree.
    async fn spawn_exclusive(
        self,
        link: Arc<Link>,
        position: LogPosition,
        mut chunks: ChunkReader,
    ) -> io::Result<Remainder> {
        let links = self.driver.links.as_ref().ok_or(io::ErrorKind::NotConnected)?;
        let transfer_guard = links.transfer.clone().lock_owned().await;

        let (done, is_done) = oneshot::channel();
        std::thread::Builder::new().name("take-state".into()).spawn(move || {
            let mut remainder = self
                .load_and_stage(&link, position, transfer_guard, &mut chunks)
                .unwrap_or_else(|error| {
                    // A stream that ends early is a lost link, which is logged elsewhere.
                    if !link.is_closed() && !chunks.rest.is_closed() {
                        tracing::error!(%error, "failed to receive snapshot from leader");
                        link.close();
                    }
                    Vec::new()
                });

            remainder.extend_from_slice(&chunks.first);
            // The link's task may have ended.
            let _ = done.send((remainder, chunks.rest));
        })?;

        is_done.await.map_err(io::Error::other)
    }

    /// Loads the snapshot into a new tree, stages it on disk, and passes the tree to the core.
    fn load_and_stage(
        &self,
        link: &Arc<Link>,
        position: LogPosition,
        mut number: OwnedMutexGuard<u64>,
        chunks: &mut ChunkReader,
    ) -> Result<Vec<u8>, Error> {
        *number += 1;
        let shared = &self.driver.shared;
        let ids = (*number, random_seed());
        let (tree, remainder) =
            shared.stage_snapshot(chunks, position, ids, &|| link.is_closed())?;

        tracing::info!(
            zxid = %position.zxid,
            nodes = tree.node_count(),
            "received snapshot from leader"
        );

        if !self.driver.submit_from_link(link, [PeerInput::SnapshotReceived(position, tree)]) {
            shared.staging.lock().discard(&position)?;
        }
        Ok(remainder)
    }
}

/// Concatenates all bytes received after the snapshot.
fn remainder((mut remainder, mut rest): Remainder) -> Vec<u8> {
    while let Ok(chunk) = rest.try_recv() {
        remainder.extend_from_slice(&chunk);
    }
    remainder
}
