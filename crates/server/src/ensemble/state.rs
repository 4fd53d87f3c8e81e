//! The state as it is read while the server goes on, and how a learner takes that of its leader.

use std::io::{self, Read};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use node::zab::Input;
use node::{News, Ticket};
use storage::{AtRest, DataDirectory, Error, SnapshotOptions, State, receive_state};
use tokio::io::Interest;
use tokio::sync::{OwnedMutexGuard, mpsc, oneshot};
use tree::{NodeView, View};

use super::link::Link;
use crate::hub::Hub;
use crate::server::random_seed;

/// The state of the hub's tree, which goes on meanwhile. It is given up when the server ends.
pub(crate) struct Live {
    pub(super) hub: Arc<Hub>,
    view: View,
    is_whole: bool,
}

impl Live {
    /// Nodes shown within one shared section: the writer waits for its end.
    const BATCH: usize = 64;

    pub(crate) fn now(hub: &Arc<Hub>) -> Live {
        let view = hub.replica.write().tree.view();
        Live::of(hub, view)
    }

    pub(crate) fn of(hub: &Arc<Hub>, view: View) -> Live {
        Live { hub: hub.clone(), view, is_whole: true }
    }
}

impl State for Live {
    fn view(&self) -> &View {
        &self.view
    }

    fn show(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        let mut left = Self::BATCH;
        let is_wanted = !self.hub.log.is_closed();
        let replica = self.hub.replica.read();
        self.is_whole = is_wanted && self.view.is_of(&replica.tree);
        self.is_whole
            && self.view.show(&replica.tree, |node| {
                left -= 1;
                visit(node) && left > 0
            })
    }

    fn is_whole(&self) -> bool {
        self.is_whole
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        let mut replica = self.hub.replica.write();
        let remains = self.view.is_of(&replica.tree).then(|| replica.tree.end_view(&self.view));
        drop(replica);
        drop(remains);
    }
}

/// Pieces that are read ahead of what is taken.
const PIECES_MAX: usize = 16;

/// How often it is told that more has come.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_millis(200);

/// A stream that others fill piece by piece.
struct Pieces {
    first: Bytes,
    rest: mpsc::Receiver<Bytes>,
    /// Whether there is nothing to be done before more comes.
    starves: Arc<AtomicBool>,
}

impl Read for Pieces {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.first.is_empty() {
            self.starves.store(true, Ordering::Relaxed);
            let next = self.rest.blocking_recv();
            self.starves.store(false, Ordering::Relaxed);
            match next {
                Some(piece) => self.first = piece,
                None => return Ok(0),
            }
        }
        let taken = into.len().min(self.first.len());
        self.first.copy_to_slice(&mut into[..taken]);
        Ok(taken)
    }
}

/// How a state is taken.
pub(crate) struct Taking {
    pub(crate) hub: Arc<Hub>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) tree: tree::Options,
}

/// What is left when a state was taken: what was read behind it, and what comes.
type Behind = (Vec<u8>, mpsc::Receiver<Bytes>);

impl Taking {
    /// Reads a whole state from the link, of which `begun` has come already, and lays it aside. Returns what has come behind it.
    pub(super) async fn take(
        self: Arc<Taking>,
        link: &Arc<Link>,
        ticket: Ticket,
        begun: Bytes,
    ) -> io::Result<Vec<u8>> {
        let (pieces, rest) = mpsc::channel(PIECES_MAX);
        let starves = Arc::new(AtomicBool::new(false));
        let into = Pieces { first: begun, rest, starves: starves.clone() };
        let mut taken = pin!(self.clone().in_turn(link.clone(), ticket, into));
        let (mut piece, mut has_grown) = (vec![0; 64 << 10], false);
        let mut time = tokio::time::interval(REPORT_INTERVAL);
        loop {
            let readable = async {
                // A leader that is seen to have hung up does not wait for the answer, whatever is left to be read.
                if link.socket.ready(Interest::READABLE).await?.is_read_closed() {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                pieces.reserve().await.map_err(io::Error::other)
            };
            let room = tokio::select! {
                taken = &mut taken => return Ok(behind(taken?)),
                room = readable => room?,
                _ = time.tick() => {
                    // What has come may take its time to be made a tree of, and to be written. A leader of whom nothing comes is silent.
                    if std::mem::take(&mut has_grown) || !starves.load(Ordering::Relaxed) {
                        self.hub.hear(link, [News::Agreement(Input::StateGrows)]);
                    }
                    continue;
                }
            };
            match link.socket.try_read(&mut piece) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(read) => {
                    has_grown = true;
                    room.send(Bytes::copy_from_slice(&piece[..read]));
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits until nobody else takes a state: whoever was hung up on meanwhile may still have to let go of what there is.
    async fn in_turn(
        self: Arc<Taking>,
        link: Arc<Link>,
        ticket: Ticket,
        mut pieces: Pieces,
    ) -> io::Result<Behind> {
        let links = self.hub.links.as_ref().ok_or(io::ErrorKind::NotConnected)?;
        let turn = links.transfer.clone().lock_owned().await;
        let (done, is_done) = oneshot::channel();
        std::thread::Builder::new().name("take-state".into()).spawn(move || {
            let mut behind =
                self.lay_aside(&link, ticket, turn, &mut pieces).unwrap_or_else(|error| {
                    if !link.is_closed() {
                        tracing::error!(%error, "the leader's state cannot be taken");
                        link.close();
                    }
                    Vec::new()
                });
            behind.extend_from_slice(&pieces.first);
            // Whoever waited for it may be gone.
            let _ = done.send((behind, pieces.rest));
        })?;
        is_done.await.map_err(io::Error::other)
    }

    /// Makes a tree of what comes, and writes it beside the other files.
    fn lay_aside(
        &self,
        link: &Arc<Link>,
        ticket: Ticket,
        mut number: OwnedMutexGuard<u64>,
        pieces: &mut Pieces,
    ) -> Result<Vec<u8>, Error> {
        let options = tree::Options { hash_seed: random_seed(), ..self.tree };
        let (mut tree, behind) = receive_state(&mut *pieces, ticket.zxid, options)?;
        *number += 1;
        let mut state = Wanted { state: AtRest::new(&mut tree), by: link };
        let aside = self.directory.set_aside(*number, &mut state, self.snapshot)?;
        drop(state);
        tracing::info!(
            zxid = %ticket.zxid,
            nodes = tree.node_count(),
            "the leader's whole state was taken: this server lacked too much"
        );
        let Some(links) = &self.hub.links else { return Ok(behind) };
        links.asides.lock().add(ticket, aside);
        if !self.hub.hear(link, [News::StateTaken(ticket, Box::new(tree))]) {
            links.asides.lock().discard(&ticket)?;
        }
        Ok(behind)
    }
}

/// A state that is wanted as long as the link is there on which it came.
struct Wanted<'t> {
    state: AtRest<'t>,
    by: &'t Link,
}

impl State for Wanted<'_> {
    fn view(&self) -> &View {
        self.state.view()
    }

    fn show(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        self.is_whole() && self.state.show(visit)
    }

    fn is_whole(&self) -> bool {
        !self.by.is_closed()
    }
}

/// What was read behind the state, with what has come since.
fn behind((mut behind, mut rest): Behind) -> Vec<u8> {
    while let Ok(piece) = rest.try_recv() {
        behind.extend_from_slice(&piece);
    }
    behind
}
