//! Reads a snapshot of the live tree, and receives the leader's snapshot in a learner.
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
use storage::{
    DataDirectory, Error, FrozenTree, SnapshotOptions, SnapshotSource, receive_snapshot,
};
use tokio::io::Interest;
use tokio::sync::{OwnedMutexGuard, mpsc, oneshot};
use tree::{NodeView, View};

use super::link::Link;
use crate::driver::Driver;
use crate::server::random_seed;

/// A point-in-time view of the replica's tree, readable while writes continue. Reading is aborted
/// at shutdown, or if the tree is replaced.
pub(crate) struct LiveSnapshot {
    pub(super) driver: Arc<Driver>,
    view: View,
    is_whole: bool,
}

impl LiveSnapshot {
    /// Znodes visited per hold of the read lock, which blocks writes.
    const BATCH: usize = 64;

    pub(crate) fn capture(driver: &Arc<Driver>) -> LiveSnapshot {
        let view = driver.replica.write().tree.view();
        LiveSnapshot::from_view(driver, view)
    }

    pub(crate) fn from_view(driver: &Arc<Driver>, view: View) -> LiveSnapshot {
        LiveSnapshot { driver: driver.clone(), view, is_whole: true }
    }
}

impl SnapshotSource for LiveSnapshot {
    fn view(&self) -> &View {
        &self.view
    }

    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        let mut remaining = Self::BATCH;
        let is_wanted = !self.driver.log.is_closed();
        let replica = self.driver.replica.read();
        self.is_whole = is_wanted && self.view.is_of(&replica.tree);
        self.is_whole
            && self.view.visit(&replica.tree, |node| {
                remaining -= 1;
                visit(node) && remaining > 0
            })
    }

    fn is_complete(&self) -> bool {
        self.is_whole
    }
}

impl Drop for LiveSnapshot {
    fn drop(&mut self) {
        let mut replica = self.driver.replica.write();
        let released = self.view.is_of(&replica.tree).then(|| replica.tree.end_view(&self.view));
        drop(replica);
        drop(released);
    }
}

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
pub(crate) struct SnapshotReceiver {
    pub(crate) driver: Arc<Driver>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) tree: tree::Options,
}

/// The input after a snapshot: the bytes already read, and the channel with further chunks.
type Remainder = (Vec<u8>, mpsc::Receiver<Bytes>);

impl SnapshotReceiver {
    /// Receives and stages a snapshot whose first bytes are `prefix`. Returns the bytes received
    /// after the snapshot.
    pub(super) async fn receive(
        self: Arc<SnapshotReceiver>,
        link: &Arc<Link>,
        position: LogPosition,
        prefix: Bytes,
    ) -> io::Result<Vec<u8>> {
        let (chunks, rest) = mpsc::channel(CHUNKS_MAX);
        let is_starved = Arc::new(AtomicBool::new(false));
        let into = ChunkReader { first: prefix, rest, is_starved: is_starved.clone() };
        let mut taken = pin!(self.clone().spawn_exclusive(link.clone(), position, into));
        let (mut chunk, mut has_progress) = (vec![0; 64 << 10], false);
        let mut time = tokio::time::interval(REPORT_INTERVAL);
        loop {
            let readable = async {
                // Abort once the leader has disconnected, even if unread data remains.
                if link.socket.ready(Interest::READABLE).await?.is_read_closed() {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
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
            match link.socket.try_read(&mut chunk) {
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
        self: Arc<SnapshotReceiver>,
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
        let options = tree::Options { hash_seed: random_seed(), ..self.tree };
        let (mut tree, remainder) = receive_snapshot(&mut *chunks, position.zxid, options)?;
        *number += 1;
        let mut state = CancelableSnapshot { state: FrozenTree::new(&mut tree), link };
        let staged = self.directory.stage_snapshot(*number, &mut state, self.snapshot)?;
        drop(state);
        tracing::info!(
            zxid = %position.zxid,
            nodes = tree.node_count(),
            "received snapshot from leader"
        );
        let Some(links) = &self.driver.links else { return Ok(remainder) };
        links.staging.lock().add(position, staged);
        if !self
            .driver
            .submit_from_link(link, [PeerInput::SnapshotReceived(position, Box::new(tree))])
        {
            links.staging.lock().discard(&position)?;
        }
        Ok(remainder)
    }
}

/// A snapshot source that aborts once the link that delivered it is closed.
struct CancelableSnapshot<'t> {
    state: FrozenTree<'t>,
    link: &'t Link,
}

impl SnapshotSource for CancelableSnapshot<'_> {
    fn view(&self) -> &View {
        self.state.view()
    }

    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        self.is_complete() && self.state.visit(visit)
    }

    fn is_complete(&self) -> bool {
        !self.link.is_closed()
    }
}

/// Concatenates all bytes received after the snapshot.
fn remainder((mut remainder, mut rest): Remainder) -> Vec<u8> {
    while let Ok(chunk) = rest.try_recv() {
        remainder.extend_from_slice(&chunk);
    }
    remainder
}
