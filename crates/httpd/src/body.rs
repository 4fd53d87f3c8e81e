//! Response bodies, which are sent in chunks so that the connection buffers little.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use platform::file::read_exact_at;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{JoinHandle, spawn_blocking};

const CHUNK_BYTES: usize = 256 << 10;

/// The body of a response.
pub struct Body {
    source: Source,
    sent: u64,
    /// `u64::MAX` for a channel, whose length is unknown.
    len: u64,
    /// This body's share of the port's budget for unsent responses.
    reservation: Option<OwnedSemaphorePermit>,
}

enum Source {
    Memory(Bytes),
    Channel(mpsc::Receiver<Vec<u8>>),
    File { file: Arc<File>, reading: Option<JoinHandle<io::Result<Bytes>>> },
}

impl From<Vec<u8>> for Body {
    fn from(bytes: Vec<u8>) -> Body {
        let len = bytes.len() as u64;
        Body { source: Source::Memory(bytes.into()), sent: 0, len, reservation: None }
    }
}

impl Body {
    /// The first `len` bytes of a file.
    pub fn from_file(file: File, len: u64) -> Body {
        let source = Source::File { file: Arc::new(file), reading: None };
        Body { source, sent: 0, len, reservation: None }
    }

    /// The chunks that arrive until the sender is dropped. An empty one also ends the body.
    pub fn from_channel(chunks: mpsc::Receiver<Vec<u8>>) -> Body {
        Body { source: Source::Channel(chunks), sent: 0, len: u64::MAX, reservation: None }
    }

    /// Takes a permit for each byte in memory. Returns false if there are too few. A body of one
    /// chunk is free, so that stalled downloads fail no health check.
    pub(crate) fn reserve(&mut self, budget: &Arc<Semaphore>) -> bool {
        match &self.source {
            Source::Memory(bytes) if bytes.len() > CHUNK_BYTES => {
                let permits = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
                self.reservation = budget.clone().try_acquire_many_owned(permits).ok();
                self.reservation.is_some()
            }
            Source::Memory(_) | Source::Channel(_) | Source::File { .. } => true,
        }
    }

    fn poll_chunk(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        let len =
            usize::try_from(self.len - self.sent).map_or(CHUNK_BYTES, |it| it.min(CHUNK_BYTES));
        let (file, reading) = match &mut self.source {
            Source::Memory(bytes) => return Poll::Ready(Ok(bytes.split_to(len))),
            Source::Channel(chunks) => {
                return chunks.poll_recv(cx).map(|chunk| Ok(chunk.unwrap_or_default().into()));
            }
            Source::File { file, reading } => (file, reading),
        };

        let task = reading.get_or_insert_with(|| {
            let file = file.clone();
            let offset = self.sent;
            let mut chunk = vec![0; len];
            spawn_blocking(move || read_exact_at(&file, &mut chunk, offset).map(|()| chunk.into()))
        });

        let chunk = ready!(Pin::new(task).poll(cx));
        *reading = None;
        Poll::Ready(chunk.unwrap_or_else(|_| Err(ErrorKind::Interrupted.into())))
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.sent == self.len {
            return Poll::Ready(None);
        }
        let chunk = ready!(self.poll_chunk(cx))?;
        self.sent += chunk.len() as u64;
        Poll::Ready((!chunk.is_empty()).then(|| Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        self.sent == self.len
    }

    fn size_hint(&self) -> SizeHint {
        match self.source {
            Source::Channel(_) => SizeHint::new(),
            Source::Memory(_) | Source::File { .. } => SizeHint::with_exact(self.len - self.sent),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_bodies_share_a_budget_and_small_ones_are_free() {
        let budget = Arc::new(Semaphore::new(3 * CHUNK_BYTES));
        let body = |chunks: usize| Body::from(vec![0; chunks * CHUNK_BYTES]);
        let mut first = body(2);
        assert!(first.reserve(&budget) && !body(2).reserve(&budget) && body(1).reserve(&budget));
        drop(first);
        assert!(body(3).reserve(&budget));
    }
}
