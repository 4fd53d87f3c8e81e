//! Reads a subtree in the order of its paths, without holding it.
//!
//! The lowest unread paths are requested first. So memory holds only the results that wait for a
//! lower path, and the names in the directories that are being read.

use std::collections::BTreeMap;
use std::future::Future;

use command::{CommandError, CommandResult};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use rookeeper_client::{Client, ReadError};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::walk::{IN_FLIGHT_MAX, TASK_ITEMS, check_exists, child_names};
use crate::Progress;
use crate::error::PathContext;

/// While more data than this waits for lower paths, only the next path is requested.
const WAITING_BYTES_MAX: usize = 8 << 20;

/// A batch of results ends early once it has this much data.
const BATCH_BYTES: usize = 1 << 20;

/// The read of one znode. It yields the result, and the names of the children to read.
type Read<T> = BoxFuture<'static, (String, CommandResult<(T, Vec<String>)>)>;

/// Results that the walk passes to the stream at once.
struct Batch<T> {
    results: Vec<(String, T)>,
    /// The number of paths that were discovered since the last batch.
    found: usize,
    /// How the walk has ended, in the last batch.
    end: Option<CommandResult>,
}

/// A result for each znode of a subtree.
pub struct SubtreeStream<T> {
    /// Dropping this cancels the walk.
    _walk: JoinSet<()>,
    batches: mpsc::Receiver<Batch<T>>,
    results: std::vec::IntoIter<(String, T)>,
    end: Option<CommandResult>,
    progress: Progress,
}

impl<T: Send + 'static> SubtreeStream<T> {
    pub(crate) async fn open<F>(
        client: &Client,
        root: &str,
        bytes_of: fn(&T) -> usize,
        read: impl Fn(Client, String) -> F + Send + Sync + 'static,
    ) -> CommandResult<SubtreeStream<T>>
    where
        F: Future<Output = CommandResult<(T, Vec<String>)>> + Send + 'static,
    {
        check_exists(client, root).await?;

        let stream = SubtreeStream::start(client, root, bytes_of, read);
        Ok(SubtreeStream { progress: Progress::new("reading", 1), ..stream })
    }

    /// Starts a stream that neither checks its root nor reports its progress.
    pub(crate) fn start<F>(
        client: &Client,
        root: &str,
        bytes_of: fn(&T) -> usize,
        read: impl Fn(Client, String) -> F + Send + Sync + 'static,
    ) -> SubtreeStream<T>
    where
        F: Future<Output = CommandResult<(T, Vec<String>)>> + Send + 'static,
    {
        let client = client.clone();
        let walk = Walk {
            read: Box::new(move |path| {
                let read = read(client.clone(), path.clone());
                Box::pin(read.map(|result| (path, result)))
            }),
            unread: [(root.to_owned(), String::new())].into(),
            in_flight: FuturesUnordered::new(),
            results: BTreeMap::new(),
            bytes_of,
            waiting_bytes: 0,
            found: 0,
        };

        let (sender, batches) = mpsc::channel(1);
        let mut task = JoinSet::new();
        task.spawn(walk.run(sender));
        SubtreeStream {
            _walk: task,
            batches,
            results: Vec::new().into_iter(),
            end: None,
            progress: Progress::hidden(),
        }
    }

    /// Returns the next path with its result, or `None` at the end.
    pub async fn next(&mut self) -> CommandResult<Option<(String, T)>> {
        loop {
            if let Some(result) = self.results.next() {
                return Ok(Some(result));
            }
            if let Some(end) = &mut self.end {
                return std::mem::replace(end, Ok(())).map(|()| None);
            }

            // A walk that is cut short must not look like a complete subtree.
            let batch = self.batches.recv().await;
            let batch =
                batch.ok_or_else(|| CommandError::new("reading the subtree was canceled"))?;
            self.progress.advance(batch.results.len(), batch.found);
            self.results = batch.results.into_iter();
            self.end = batch.end;
        }
    }
}

/// The task that makes the requests of a stream.
struct Walk<T> {
    read: Box<dyn Fn(String) -> Read<T> + Send + Sync>,
    /// The next unread child of each directory, with the names after it. Those are in descending
    /// order, and each has a slash before it.
    unread: BTreeMap<String, String>,
    in_flight: FuturesUnordered<Read<T>>,
    /// The paths that are requested and not yet returned.
    results: BTreeMap<String, Option<T>>,
    bytes_of: fn(&T) -> usize,
    waiting_bytes: usize,
    /// As in [`Batch::found`].
    found: usize,
}

impl<T> Walk<T> {
    async fn run(mut self, batches: mpsc::Sender<Batch<T>>) {
        loop {
            let batch = self.next_batch().await;
            let is_last = batch.end.is_some();
            if batches.send(batch).await.is_err() || is_last {
                return;
            }
        }
    }

    async fn next_batch(&mut self) -> Batch<T> {
        let mut results = Vec::new();
        let mut bytes = 0;
        let mut end = None;
        while end.is_none() && results.len() < TASK_ITEMS && bytes < BATCH_BYTES {
            match self.next().await {
                Ok(Some((path, result))) => {
                    bytes += path.len() + (self.bytes_of)(&result);
                    results.push((path, result));
                }
                ended => end = Some(ended.map(drop)),
            }
        }
        Batch { results, found: std::mem::take(&mut self.found), end }
    }

    async fn next(&mut self) -> CommandResult<Option<(String, T)>> {
        loop {
            if let Some(first) = self.results.first_entry().filter(|it| it.get().is_some())
                && self.unread.keys().next().is_none_or(|unread| first.key() < unread)
            {
                let (path, result) = first.remove_entry();
                self.waiting_bytes -= result.as_ref().map_or(0, self.bytes_of);
                return Ok(Some(path).zip(result));
            }

            while let Some((path, rest)) = self.take_unread() {
                self.queue_children(path.rsplit_once('/').map_or("", |(parent, _)| parent), rest);
                self.results.insert(path.clone(), None);
                self.in_flight.push((self.read)(path));
            }

            let Some((path, read)) = self.in_flight.next().await else { return Ok(None) };
            let (result, mut names) = read?;
            self.found += names.len();
            names.sort_unstable();
            self.queue_children(&path, names.iter().rev().flat_map(|name| ["/", name]).collect());
            self.waiting_bytes += (self.bytes_of)(&result);
            self.results.insert(path, Some(result));
        }
    }

    /// Takes the lowest unread path, unless too many lower ones are requested and not returned.
    fn take_unread(&mut self) -> Option<(String, String)> {
        let first = self.unread.first_entry().filter(|_| self.in_flight.len() < IN_FLIGHT_MAX)?;
        let window = if self.waiting_bytes > WAITING_BYTES_MAX { 1 } else { IN_FLIGHT_MAX };

        // Counting to the window's last path is linear, so begin at the nearer end.
        let limit = match self.results.len().checked_sub(window) {
            None => None,
            Some(beyond) if beyond < window => self.results.keys().nth_back(beyond),
            Some(_) => self.results.keys().nth(window - 1),
        };
        limit.is_none_or(|limit| first.key() < limit).then(|| first.remove_entry())
    }

    fn queue_children(&mut self, parent: &str, mut names: String) {
        if let Some(last) = names.rfind('/') {
            let path = [parent.trim_end_matches('/'), &names[last..]].concat();
            names.truncate(last);
            self.unread.insert(path, names);
        }
    }
}

/// Streams the data of all znodes. That of one which is deleted meanwhile is empty, and that of one
/// which may not be read is `None`.
pub async fn stream_data(
    client: &Client,
    root: &str,
) -> CommandResult<SubtreeStream<Option<Vec<u8>>>> {
    let read = |client: Client, path: String| async move {
        let node = match client.get(&path).await {
            Err(ReadError::NoNode) => return Ok((Some(Vec::new()), Vec::new())),
            Err(ReadError::NoAuth) => return Ok((None, Vec::new())),
            node => node.for_path(&path)?,
        };
        match node.stat.num_children {
            0 => Ok((Some(node.data), Vec::new())),
            _ => Ok((Some(node.data), child_names(&client, &path).await.for_path(&path)?)),
        }
    };
    SubtreeStream::open(
        client,
        root,
        |data: &Option<Vec<u8>>| data.as_ref().map_or(0, Vec::len),
        read,
    )
    .await
}
