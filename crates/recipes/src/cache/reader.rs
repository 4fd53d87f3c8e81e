//! Reads and watches znodes for a cache.
//!
//! Uses one persistent watch, or one-shot watches on each znode with servers before 3.6.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures_util::Stream;
use rookeeper_client::{AccessError, ErrorCode, Event, ReadError, RequestError, Stat, Watch};

use crate::cache::{Depth, Entry};
use crate::error::{At, Error};
use crate::sessions::{SessionHandle, join};

/// A znode, if it exists, and the paths of its children, if requested.
pub(crate) type Read = (Option<Entry>, Vec<String>);

/// Size of a getData reply beyond the data itself.
const REPLY_OVERHEAD_BYTES: u32 = 88;

/// A znode's data watch and child watch.
type Watches = (Option<Watch>, Option<Watch>);

/// Reads znodes for a cache and keeps them watched.
pub(crate) struct Reader {
    session: SessionHandle,
    root: String,
    /// The one-shot watches by path, for servers before 3.6. `None` with a persistent watch.
    armed: Option<Mutex<BTreeMap<String, Watches>>>,
    /// Paths whose reply exceeded the limit, with the child count if the listing did. They are not
    /// read again blindly, because each oversized reply closes the connection.
    too_long: Mutex<BTreeMap<String, Option<i32>>>,
}

pub(crate) type Events = Pin<Box<dyn Stream<Item = Event> + Send>>;

impl Reader {
    /// Starts watching `root`, and returns the reader and its event stream.
    pub(crate) async fn begin(
        session: SessionHandle,
        root: &str,
        depth: Depth,
    ) -> Result<(Reader, Events), Error> {
        let watch = match depth {
            Depth::Node => session.with_retry(|| session.client.watch(root)).await,
            Depth::Children | Depth::Tree => {
                session.with_retry(|| session.client.watch_subtree(root)).await
            }
        };

        let unknown = AccessError::Failed(RequestError::Refused(ErrorCode::Unimplemented));
        let (events, armed): (Events, _) = match watch {
            Err(error) if error == unknown => {
                (Box::pin(session.client.notifications()), Some(Mutex::default()))
            }
            watch => (Box::pin(watch.at(root)?), None),
        };

        let too_long = Mutex::default();
        Ok((Reader { session, root: root.to_owned(), armed, too_long }, events))
    }

    pub(crate) async fn read(&self, path: &str, with_children: bool) -> Result<Read, Error> {
        let known = self.too_long().get(path).copied();
        if let Some(too_many) = known {
            let stat = self.stat(path).await?;
            let is_long = |stat: &Stat| {
                let bytes = stat.data_length.unsigned_abs().saturating_add(REPLY_OVERHEAD_BYTES);
                // Retry a listing once an eighth of the children are gone.
                let has_many =
                    |too_many| with_children && stat.num_children > too_many - too_many / 8;
                bytes > self.session.client.response_bytes_max() || too_many.is_some_and(has_many)
            };
            if stat.as_ref().is_none_or(is_long) {
                return Ok((None, Vec::new()));
            }
        }

        let read = match &self.armed {
            None => self.read_unwatched(path, with_children).await,
            Some(_) => self.read_and_arm(path, with_children).await,
        };

        match read {
            // One unreadable descendant must not block the rest of the cache.
            Err(Error::Failed { failure: RequestError::Refused(ErrorCode::NoAuth), .. })
                if path != self.root =>
            {
                tracing::info!(path, "znode is not readable; the cache omits it");
                Ok((None, Vec::new()))
            }
            Err(Error::Failed { failure: RequestError::TooLong, .. }) if path != self.root => {
                tracing::warn!(path, "znode exceeds the reply limit; the cache omits it");
                self.too_long().entry(path.to_owned()).or_default();
                if self.armed.is_some() {
                    self.stat(path).await?;
                }
                Ok((None, Vec::new()))
            }
            read => {
                if known.is_some() {
                    self.too_long().remove(path);
                }
                read
            }
        }
    }

    /// Returns a znode's metadata and keeps it watched.
    async fn stat(&self, path: &str) -> Result<Option<Stat>, Error> {
        let client = &self.session.client;
        if self.armed.is_none() {
            return self.session.with_retry(|| client.exists(path)).await.at(path);
        }
        let lookup = self.session.with_retry(|| client.exists_and_watch(path)).await;
        let (stat, watch) = lookup.at(path)?;
        self.arm(path, (Some(watch), None));
        Ok(stat)
    }

    /// Remembers an oversized listing, so that it is not requested again at a similar size.
    fn record_oversized_list(&self, path: &str, stat: &Stat, error: &Error) {
        if let Error::Failed { failure: RequestError::TooLong, .. } = error {
            self.too_long().insert(path.to_owned(), Some(stat.num_children));
        }
    }

    fn too_long(&self) -> MutexGuard<'_, BTreeMap<String, Option<i32>>> {
        self.too_long.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn read_unwatched(&self, path: &str, with_children: bool) -> Result<Read, Error> {
        let Some(node) = self.session.get(path).await? else { return Ok((None, Vec::new())) };
        let has_children = with_children && node.stat.num_children > 0;
        let names = match has_children {
            true => {
                let names = self.session.children(path).await;
                names.inspect_err(|error| self.record_oversized_list(path, &node.stat, error))?
            }
            false => Vec::new(),
        };

        let children = names.iter().map(|name| join(path, name)).collect();
        let entry = Entry { path: path.to_owned(), data: node.data, stat: node.stat };
        Ok((Some(entry), children))
    }

    async fn read_and_arm(&self, path: &str, with_children: bool) -> Result<Read, Error> {
        let client = &self.session.client;
        let (node, watch) = loop {
            match self.session.with_retry(|| client.get_and_watch(path)).await {
                // Only the root needs an exists watch. Other znodes are reported by their parents.
                Err(ReadError::NoNode) if path != self.root => {
                    self.disarm(path);
                    return Ok((None, Vec::new()));
                }
                Err(ReadError::NoNode) => {
                    let lookup = self.session.with_retry(|| client.exists_and_watch(path)).await;
                    let (stat, watch) = lookup.at(path)?;
                    // Otherwise the znode was just created, so read it again.
                    if stat.is_none() {
                        self.session.confirm_absence(path).await?;
                        self.arm(path, (Some(watch), None));
                        return Ok((None, Vec::new()));
                    }
                }
                read => break read.at(path)?,
            }
        };

        let entry = Entry { path: path.to_owned(), data: node.data, stat: node.stat };
        if !with_children {
            self.arm(path, (Some(watch), None));
            return Ok((Some(entry), Vec::new()));
        }

        match self.session.with_retry(|| client.children_and_watch(path)).await {
            Err(ReadError::NoNode) => Ok((None, Vec::new())),
            read => {
                let read = read.at(path);
                let (children, below) =
                    read.inspect_err(|error| self.record_oversized_list(path, &entry.stat, error))?;
                self.arm(path, (Some(watch), Some(below)));
                Ok((Some(entry), children.names.iter().map(|name| join(path, name)).collect()))
            }
        }
    }

    fn arm(&self, path: &str, watches: Watches) {
        let before = self.armed().and_then(|mut armed| armed.insert(path.to_owned(), watches));
        drop(before);
    }

    fn disarm(&self, path: &str) {
        let before = self.armed().and_then(|mut armed| armed.remove(path));
        drop(before);
    }

    fn armed(&self) -> Option<MutexGuard<'_, BTreeMap<String, Watches>>> {
        Some(self.armed.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
