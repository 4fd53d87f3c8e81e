//! Distributed queues with at-least-once delivery.
//!
//! Items are persistent sequential znodes. A consumer claims one with a multi that creates an
//! ephemeral claim znode and increments the item's version. The version counts claims and fences
//! earlier consumers. No version can be lowered, so a claim that no program has seen increments the
//! item's ACL version, and the difference of the two counts the deliveries.

mod envelope;
mod item;
mod listing;
mod order;

pub(crate) mod jobs;

use std::collections::HashSet;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rookeeper_client::{
    Children, Create, CreateError, ErrorCode, MultiError, Node, OpResult, ReadError, RequestError,
    Set, Zxid,
};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, join, name_of};

pub use item::QueueItem;
pub use order::{ById, ByPriority, Delayed, Fifo, Kazoo, Order, Plain};

use listing::Listing;
use order::{in_order, is_of_another_order, unix_time_ms};

/// A thousand years, used when a delay overflows the clock.
const DELAY_MAX: Duration = Duration::from_secs(1000 * 365 * 24 * 60 * 60);

/// How often a claim is sent before the consumer concludes that it causes the connection loss.
const CLAIM_ATTEMPTS_MAX: u32 = 10;

/// A distributed queue with many producers and consumers. Each item goes to one consumer at a time.
///
/// `O` selects the order and znode format: [`Fifo`], [`ByPriority`], [`Delayed`], [`ById`],
/// [`Plain`] or [`Kazoo`].
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/queue.rs")]
/// ```
///
/// # Guarantees
/// [`take`](Queue::take) delivers at least once: if the consumer dies or drops the item, another
/// consumer gets it. [`pop`](Queue::pop) delivers at most once. Retrying a put after
/// [`RequestError::ConnectionLost`] may add a duplicate.
///
/// # Limits
/// Every server keeps all items in memory, and their names must fit in one reply (about 30,000
/// items at the Java client's default of 1 MiB). Bound a queue that may grow with
/// [`items_max`](Queue::items_max).
///
/// # Long queues
/// A `Queue` and its clones keep the sorted names between takes, so keep one for all takes. Queues
/// that are ordered by priority or time list the names again after each put.
///
/// # Losing an item
/// [`QueueItem::done`] returns [`Error::Lost`] if another consumer has the item. It is then
/// processed again.
#[derive(Clone, Debug)]
pub struct Queue<O = Fifo> {
    sessions: Sessions,
    dir: String,
    /// The parent of the claim znodes, each named after its item.
    claims: String,
    dead_letters: String,
    items_max: i32,
    attempts_max: i32,
    listing: Arc<Mutex<Listing>>,
    has_warned_of_order: Arc<AtomicBool>,
    order: PhantomData<O>,
}

impl Queue {
    /// Returns a handle to the FIFO queue at `path`.
    ///
    /// Claims are stored under `PATH-claims`, which is the `lockPath` of Curator's
    /// `DistributedQueue`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Queue {
        Queue::ordered(sessions, path)
    }
}

impl<O: Order> Queue<O> {
    /// Returns a handle to the queue at `path`, with the order `O`.
    #[must_use]
    pub fn ordered(sessions: &Sessions, path: &str) -> Queue<O> {
        Queue {
            sessions: sessions.clone(),
            dir: path.to_owned(),
            claims: O::claims_path(path),
            dead_letters: format!("{path}-aside"),
            items_max: i32::MAX,
            attempts_max: i32::MAX,
            listing: Arc::default(),
            has_warned_of_order: Arc::default(),
            order: PhantomData,
        }
    }

    /// Sets the parent path of the claim znodes, to match other clients of the queue.
    #[must_use]
    pub fn claims(mut self, path: &str) -> Queue<O> {
        path.clone_into(&mut self.claims);
        self
    }

    /// Bounds the queue: `put` waits while it is full. Concurrent producers may each exceed the
    /// bound by one.
    #[must_use]
    pub fn items_max(mut self, count: u32) -> Queue<O> {
        self.items_max = i32::try_from(count).unwrap_or(i32::MAX);
        self
    }

    /// Moves an item to the dead-letter queue at `PATH-aside` after `count` unfinished deliveries.
    /// Malformed items always go there.
    #[must_use]
    pub fn attempts_max(mut self, count: u32) -> Queue<O> {
        self.attempts_max = i32::try_from(count).unwrap_or(i32::MAX);
        self
    }

    /// Returns the names of all claimed items.
    pub(crate) async fn claimed(&self) -> Result<Vec<String>, Error> {
        self.sessions.current().children(&self.claims).await
    }

    /// Returns the path prefix and data of the znode for `items`.
    pub(crate) fn item(&self, name: &str, items: &[&[u8]]) -> (String, Vec<u8>) {
        let data = if O::HAS_ENVELOPE { envelope::encode(items) } else { items.concat() };
        (join(&self.dir, name), data)
    }

    async fn put_as(&self, name: &str, items: &[&[u8]]) -> Result<(), Error> {
        let session = self.sessions.current();
        let (path, data) = self.item(name, items);
        self.wait_for_capacity(&session).await?;
        loop {
            match session.create(&path, &data).sequential().await {
                Err(CreateError::NoNode) => self.create_dir(&session).await?,
                created => return created.at(&self.dir).map(drop),
            }
        }
    }

    /// Creates the queue's znode. It is not a container, because recreating it would reset the
    /// sequence numbers.
    pub(crate) async fn create_dir(&self, session: &SessionHandle) -> Result<(), Error> {
        session.create_if_absent(&self.dir, session.name.as_bytes()).await
    }

    async fn wait_for_capacity(&self, session: &SessionHandle) -> Result<(), Error> {
        let client = &session.client;
        let dir = &self.dir;
        if self.items_max == i32::MAX {
            return Ok(());
        }

        loop {
            let stat = session.with_retry(|| client.exists(dir)).await.at(dir)?;
            if stat.is_none_or(|stat| stat.num_children < self.items_max) {
                return Ok(());
            }

            let listed = session.with_retry(|| client.children_and_watch(dir)).await;
            let (children, mut change) = listed.at(dir)?;
            if children.stat.num_children >= self.items_max {
                change.next().await;
            }
        }
    }

    /// Returns the number of items, including claimed ones.
    ///
    /// # Errors
    /// Returns an error if the queue's znode cannot be read.
    pub async fn count(&self) -> Result<usize, Error> {
        let session = self.sessions.current();
        let stat = session.with_retry(|| session.client.exists(&self.dir)).await.at(&self.dir)?;
        if stat.is_none() {
            session.confirm_absence(&self.dir).await?;
        }
        Ok(stat.map_or(0, |stat| usize::try_from(stat.num_children).unwrap_or(0)))
    }

    /// Waits for an unclaimed item and claims it.
    ///
    /// Dropping the future, as in a `select!`, releases the item and is no delivery. Recording that
    /// needs the `ADMIN` permission on the item, and a session that stays open a moment longer.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn take(&self) -> Result<QueueItem, Error> {
        loop {
            let taken =
                self.sessions.run_across_sessions(|session| Box::pin(self.take_in(session, true)));
            if let Some(taken) = taken.await? {
                return Ok(taken);
            }
        }
    }

    /// Claims an item, or returns `None` if none is available.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_take(&self) -> Result<Option<QueueItem>, Error> {
        self.sessions.run_across_sessions(|session| Box::pin(self.take_in(session, false))).await
    }

    async fn take_in(
        &self,
        session: SessionHandle,
        waits: bool,
    ) -> Result<Option<QueueItem>, Error> {
        loop {
            // Watch both directories: an item becomes available when it is added or its claim ends.
            let client = &session.client;
            let claims = session.with_retry(|| client.children_and_watch(&self.claims)).await;
            let (claims, mut freed) = match claims {
                Err(ReadError::NoNode) => {
                    // Not a container: Curator's consumers stop working if this znode is deleted.
                    session.create_if_absent(&self.claims, session.name.as_bytes()).await?;
                    continue;
                }
                claims => claims.at(&self.claims)?,
            };

            let claimed: HashSet<String> = claims.names.into_iter().collect();
            if let Some(taken) = self.take_listed(&session, claimed.clone()).await? {
                return Ok(Some(taken));
            }

            let lookup = self.list_and_watch(&session).await?;
            let items = in_order::<O>(&lookup.children.names);
            *self.listing() = Listing::new(&items, &lookup.children.stat);

            let mut next_ms = i64::MAX;
            let now_ms = unix_time_ms(client.runtime().time_of_day());
            for (rank, name) in items {
                if O::due_ms(rank) > now_ms {
                    next_ms = next_ms.min(O::due_ms(rank));
                } else if !claimed.contains(name)
                    && let Some(node) = session.get(&join(&self.dir, name)).await?
                    && let Some(taken) = self.claim(&session, name, node).await?
                {
                    return Ok(Some(taken));
                }
            }

            if !waits {
                return Ok(None);
            }
            self.warn_of_other_order(&lookup.children.names);

            let mut change = lookup.change;
            tokio::select! {
                biased;
                _ = freed.next() => {}
                _ = change.next() => {}
                () = session.sleep(until(now_ms, next_ms)) => {}
            }
        }
    }

    /// Warns once if this consumer is about to wait beside items that it never takes.
    fn warn_of_other_order(&self, names: &[String]) {
        if let Some(name) = names.iter().find(|name| is_of_another_order::<O>(name))
            && !self.has_warned_of_order.swap(true, Ordering::Relaxed)
        {
            let item = join(&self.dir, name);
            tracing::warn!(item, "queue item of another kind; this consumer never takes it");
        }
    }

    /// Takes an item from the kept listing. Returns `None` if the queue has to be listed again.
    async fn take_listed(
        &self,
        session: &SessionHandle,
        mut skipped: HashSet<String>,
    ) -> Result<Option<QueueItem>, Error> {
        if self.listing().is_empty() {
            return Ok(None);
        }
        let stat = session.with_retry(|| session.client.exists(&self.dir)).await.at(&self.dir)?;
        if !stat.is_some_and(|stat| self.listing().is_usable::<O>(&stat)) {
            return Ok(None);
        }

        let now_ms = unix_time_ms(session.client.runtime().time_of_day());
        loop {
            let Some(name) = self.listing().first::<O>(now_ms, &skipped) else { return Ok(None) };
            let Some(node) = session.get(&join(&self.dir, &name)).await? else {
                self.listing().remove(&name);
                continue;
            };
            if let Some(taken) = self.claim(session, &name, node).await? {
                return Ok(Some(taken));
            }
            skipped.insert(name);
        }
    }

    fn listing(&self) -> MutexGuard<'_, Listing> {
        self.listing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lists the items and sets a watch on them.
    async fn list_and_watch(&self, session: &SessionHandle) -> Result<WatchedChildren, Error> {
        loop {
            match session.with_retry(|| session.client.children_and_watch(&self.dir)).await {
                Err(ReadError::NoNode) => self.create_dir(session).await?,
                lookup => {
                    let (children, change) = lookup.at(&self.dir)?;
                    return Ok(WatchedChildren { children, change });
                }
            }
        }
    }

    /// Claims an item, unless another consumer is faster.
    async fn claim(
        &self,
        session: &SessionHandle,
        name: &str,
        node: Node,
    ) -> Result<Option<QueueItem>, Error> {
        let path = join(&self.dir, name);
        let claim = join(&self.claims, name);
        // Later claims reuse the znode's name, so the data identifies this one.
        let claim_id = format!("{} {:016x}", session.name, session.client.runtime().random());
        let version = node.stat.version;
        let deliveries = (version - node.stat.aversion).max(0);
        let items = match O::HAS_ENVELOPE {
            true => envelope::decode(&node.data),
            false => Some(vec![node.data.clone()]),
        };
        let defect = match &items {
            None => Some("it is malformed"),
            Some(_) if deliveries >= self.attempts_max => Some("all its deliveries have failed"),
            Some(_) => None,
        };

        // Create the guard first, so that cancellation releases the claim.
        let owned = (claim.clone(), claim_id.clone());
        let items = items.unwrap_or_default();
        let mut taken = QueueItem::new(session, (path.clone(), version + 1), owned, items);

        let set = Set::new(&path, &node.data).version(version);
        let claimed = send_claim(session, &claim, &claim_id, set).await?;
        // A usable item now reaches the caller without another wait.
        taken.attempts = Some(deliveries.unsigned_abs() + 1);
        let Some(fence) = claimed else {
            return Ok(None);
        };
        taken.fencing_token = fence;

        if let Some(defect) = defect {
            self.dead_letter(taken, defect).await?;
            return Ok(None);
        }
        Ok(Some(taken))
    }

    /// Moves an item to the dead-letter queue.
    pub(crate) async fn dead_letter(&self, taken: QueueItem, reason: &str) -> Result<(), Error> {
        let item = taken.path().to_owned();
        let session = taken.session();
        session.create_if_absent(&self.dead_letters, session.name.as_bytes()).await?;

        match move_to_tail(taken, &self.dead_letters, &[]).await {
            // Another consumer has the item now.
            Err(Error::Lost { .. }) => Ok(()),
            Err(error) => Err(error),
            Ok(()) => {
                tracing::warn!(
                    item,
                    to = self.dead_letters,
                    "queue item set aside, because {reason}"
                );
                Ok(())
            }
        }
    }

    /// Moves an item to the back of the queue, and applies `sets` in the same transaction.
    pub(crate) async fn requeue(&self, taken: QueueItem, sets: &[Set<'_>]) -> Result<(), Error> {
        move_to_tail(taken, &self.dir, sets).await
    }

    /// Waits for an item and removes it from the queue, for at-most-once delivery.
    ///
    /// The item is lost if the process dies, or the future is dropped, just as it is removed.
    ///
    /// # Errors
    /// Returns an error if no server is reachable within the retry period, or the server rejects a
    /// request. After [`RequestError::ConnectionLost`], an item may be lost.
    pub async fn pop(&self) -> Result<Vec<Vec<u8>>, Error> {
        loop {
            let taken = self.take().await?;
            let items = taken.items().to_vec();
            match taken.done().await {
                Err(Error::Lost { .. }) => {}
                done => return done.map(|()| items),
            }
        }
    }
}

/// Creates the znode `claim` and applies `set`. Returns the zxid, or `None` if the item is not to be
/// had.
async fn send_claim(
    session: &SessionHandle,
    claim: &str,
    claim_id: &str,
    set: Set<'_>,
) -> Result<Option<Zxid>, Error> {
    let create = Create::new(claim, claim_id.as_bytes()).ephemeral().acl(&session.acl);
    for _ in 0..CLAIM_ATTEMPTS_MAX {
        match session.client.multi().create(create).set(set).await {
            Ok(results) => {
                return Ok(results.iter().find_map(|result| match result {
                    OpResult::Set(stat) => Some(stat.mzxid),
                    _ => None,
                }));
            }
            Err(MultiError::Failed(RequestError::ConnectionLost)) => {}
            Err(MultiError::Part { code, .. }) if is_conflict(code) => return Ok(None),
            Err(error) => return Err(error).at(claim),
        }

        // A claim that was not applied is sent again: no watch would fire for the ready item.
        if let Some(node) = session.sync_and_get(claim).await? {
            return Ok((node.data == claim_id.as_bytes()).then_some(node.stat.czxid));
        }
    }

    tracing::warn!(
        claim,
        "each claim loses the connection; skipping the item, which may be too large"
    );
    Ok(None)
}

/// Moves an item to the back of the queue at `dir`.
async fn move_to_tail(taken: QueueItem, dir: &str, sets: &[Set<'_>]) -> Result<(), Error> {
    let session = taken.session().clone();
    let lost = || Error::Lost { path: taken.path().to_owned() };
    let node = session.get(taken.path()).await?.ok_or_else(lost)?;
    // Strip the ten-digit sequence number. The create appends a new one.
    let name = name_of(taken.path());
    let name = name.split_at_checked(name.len().saturating_sub(10)).map_or(name, |it| it.0);
    let path = join(dir, name);
    let create = Create::new(&path, &node.data).sequential().acl(&session.acl);
    taken.done_with(sets, &[create]).await
}

struct WatchedChildren {
    children: Children,
    change: rookeeper_client::Watch,
}

/// Returns true if `code` means that another consumer was faster.
fn is_conflict(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NodeExists | ErrorCode::BadVersion | ErrorCode::NoNode)
}

/// Returns the time until `next_ms`, capped at one minute.
fn until(now_ms: i64, next_ms: i64) -> Duration {
    let wait_ms = next_ms.saturating_sub(now_ms).clamp(0, 60_000);
    Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0))
}

impl Queue<Fifo> {
    /// Adds an item to the back of the queue.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, item: &[u8]) -> Result<(), Error> {
        self.put_as("queue-", &[item]).await
    }

    /// Adds several items as one entry, which one consumer takes as a whole.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put_batch(&self, items: &[&[u8]]) -> Result<(), Error> {
        self.put_as("queue-", items).await
    }
}

impl Queue<Plain> {
    /// Adds an item to the back of the queue.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, item: &[u8]) -> Result<(), Error> {
        self.put_as("qn-", &[item]).await
    }
}

impl Queue<ByPriority> {
    /// Adds an item. Lower `priority` values are taken first, and equal ones in FIFO order.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, priority: i32, item: &[u8]) -> Result<(), Error> {
        self.put_as(&ByPriority::name(priority), &[item]).await
    }
}

impl Queue<Kazoo> {
    /// Adds an item. Lower `priority` values are taken first, and equal ones in FIFO order. kazoo's
    /// default is 100.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, priority: u16, item: &[u8]) -> Result<(), Error> {
        self.put_as(&Kazoo::name(priority), &[item]).await
    }
}

impl Queue<Delayed> {
    /// Adds an item that becomes available after `delay`, by the wall clocks of the producer and
    /// the consumer.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, delay: Duration, item: &[u8]) -> Result<(), Error> {
        let now = self.sessions.client().runtime().time_of_day();
        // A delay that overflows the clock sorts last.
        let due = now.checked_add(delay).unwrap_or(now + DELAY_MAX);
        self.put_as(&Delayed::name(due), &[item]).await
    }
}

impl Queue<ById> {
    /// Adds an item with an id, by which it can be removed.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created. After [`RequestError::ConnectionLost`], the
    /// item may have been added.
    pub async fn put(&self, id: &str, item: &[u8]) -> Result<(), Error> {
        self.put_as(&ById::name(id), &[item]).await
    }

    /// Removes all items with this id and returns their number.
    ///
    /// # Errors
    /// Returns an error if the items cannot be listed or deleted.
    pub async fn remove(&self, id: &str) -> Result<usize, Error> {
        let session = self.sessions.current();
        let named = ById::name(id);
        let mut count = 0;
        for name in session.children(&self.dir).await? {
            if name.starts_with(&named) {
                session.remove(&join(&self.dir, &name)).await?;
                count += 1;
            }
        }
        Ok(count)
    }
}
