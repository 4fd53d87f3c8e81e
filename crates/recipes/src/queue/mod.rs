//! Queues: what one puts, one other takes.

mod envelope;
mod item;
mod listing;
mod order;

use std::collections::HashSet;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rookeeper_client::{
    Children, Create, CreateError, ErrorCode, MultiError, Node, OpResult, ReadError, RequestError,
    Set,
};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, join, name_of};

pub use item::QueueItem;
pub use order::{ById, ByPriority, Delayed, Fifo, Kazoo, Order, Plain};

use listing::Listing;
use order::{in_order, unix_time_ms};

/// A thousand years.
const DELAY_MAX: Duration = Duration::from_secs(1000 * 365 * 24 * 60 * 60);

/// Items that many put, and each of which one takes. In the order `O` they are taken: [`Arrival`], [`ByPriority`], [`ByDue`], [`ById`], [`Plain`], [`Kazoo`].
///
/// ```
#[doc = include_str!("../../examples/recipes/queue.rs")]
/// ```
///
/// # What it guarantees
/// What is taken with [`take`](Queue::take) is done at least once: if whoever has it dies, or drops it, somebody else gets it. [`pop`](Queue::pop) gives it at
/// most once. A put of which nobody knows whether it succeeded ([`Failure::ConnectionLost`]) may leave two if it is repeated.
///
/// # What it is not for
/// All items are in the memory of all servers, and their names must fit into one answer (in Java's clients 1 MiB, some 30,000 items): a queue that may grow needs
/// [`items_max`](Queue::items_max).
///
/// # Long queues
/// A `Queue` and its clones keep the sorted names between takes, so keep one for all takes. Queues
/// that are ordered by priority or time list the names again after each put.
///
/// # When an item is lost
/// [`Taken::done`] says [`Error::Lost`] if somebody else has it now: what was done with it will be done once more.
#[derive(Clone, Debug)]
pub struct Queue<O = Fifo> {
    sessions: Sessions,
    dir: String,
    /// Who has an item has a znode of its name there.
    claims: String,
    dead_letters: String,
    items_max: i32,
    attempts_max: i32,
    listing: Arc<Mutex<Listing>>,
    order: PhantomData<O>,
}

impl Queue {
    /// A queue at this path, first come, first served. Whoever has an item has a znode below `PATH-claims`: the `lockPath` of Curator's
    /// `DistributedQueue`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Queue {
        Queue::ordered(sessions, path)
    }
}

impl<O: Order> Queue<O> {
    /// A queue at this path in another order.
    #[must_use]
    pub fn ordered(sessions: &Sessions, path: &str) -> Queue<O> {
        Queue {
            sessions: sessions.clone(),
            dir: path.to_owned(),
            claims: format!("{path}-claims"),
            dead_letters: format!("{path}-aside"),
            items_max: i32::MAX,
            attempts_max: i32::MAX,
            listing: Arc::default(),
            order: PhantomData,
        }
    }

    /// Where whoever has an item says so, for programs that use another path.
    #[must_use]
    pub fn claims(mut self, path: &str) -> Queue<O> {
        path.clone_into(&mut self.claims);
        self
    }

    /// Whoever puts more waits until some are taken. Many who put at once may exceed it by one each.
    #[must_use]
    pub fn items_max(mut self, count: u32) -> Queue<O> {
        self.items_max = i32::try_from(count).unwrap_or(i32::MAX);
        self
    }

    /// What was taken so often and never done is put aside, to a queue at `PATH-aside`; so is what cannot be read.
    #[must_use]
    pub fn attempts_max(mut self, count: u32) -> Queue<O> {
        self.attempts_max = i32::try_from(count).unwrap_or(i32::MAX);
        self
    }

    /// The names of all items that somebody has.
    pub(crate) async fn claimed(&self) -> Result<Vec<String>, Error> {
        self.sessions.current().children(&self.claims).await
    }

    /// What is created for these items: the beginning of a path, and data.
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

    /// Makes the folder. It is no container: if it went and came again, its numbers would begin anew.
    pub(crate) async fn create_dir(&self, session: &SessionHandle) -> Result<(), Error> {
        session.create_if_absent(&self.dir, session.name.as_bytes()).await
    }

    async fn wait_for_capacity(&self, session: &SessionHandle) -> Result<(), Error> {
        let (client, dir) = (&session.client, &self.dir);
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

    /// How many items there are, those included that somebody has.
    ///
    /// # Errors
    /// When they cannot be counted.
    pub async fn count(&self) -> Result<usize, Error> {
        let session = self.sessions.current();
        let stat = session.with_retry(|| session.client.exists(&self.dir)).await.at(&self.dir)?;
        Ok(stat.map_or(0, |stat| usize::try_from(stat.num_children).unwrap_or(0)))
    }

    /// Waits for an item that nobody has.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn take(&self) -> Result<QueueItem, Error> {
        loop {
            let taken =
                self.sessions.run_across_sessions(|session| Box::pin(self.take_in(session, true)));
            if let Some(taken) = taken.await? {
                return Ok(taken);
            }
        }
    }

    /// Takes an item if there is one that nobody has.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn try_take(&self) -> Result<Option<QueueItem>, Error> {
        self.sessions.run_across_sessions(|session| Box::pin(self.take_in(session, false))).await
    }

    async fn take_in(
        &self,
        session: SessionHandle,
        waits: bool,
    ) -> Result<Option<QueueItem>, Error> {
        loop {
            // Both may tell of something: a new item, or somebody who has died.
            let client = &session.client;
            let claims = session.with_retry(|| client.children_and_watch(&self.claims)).await;
            let (claims, mut freed) = match claims {
                Err(ReadError::NoNode) => {
                    // No container either: Curator's queues take nothing more once it has gone.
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
            let mut change = lookup.change;
            tokio::select! {
                biased;
                _ = freed.next() => {}
                _ = change.next() => {}
                () = session.sleep(until(now_ms, next_ms)) => {}
            }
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

    /// The names of all items, and what tells of the next change.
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

    /// Takes this item, unless somebody else has been faster. Its version tells how often it was taken.
    async fn claim(
        &self,
        session: &SessionHandle,
        name: &str,
        node: Node,
    ) -> Result<Option<QueueItem>, Error> {
        let path = join(&self.dir, name);
        let claim = join(&self.claims, name);
        // Others may have a znode of this name later: this says whose it is.
        let claim_id = format!("{} {:016x}", session.name, session.client.runtime().random());
        let version = node.stat.version;
        let items = match O::HAS_ENVELOPE {
            true => envelope::decode(&node.data),
            false => Some(vec![node.data.clone()]),
        };
        let is_wanted = items.is_some() && version < self.attempts_max;
        // From here on whoever gives up gives it back.
        let owned = (claim.clone(), claim_id.clone());
        let items = items.unwrap_or_default();
        let mut taken = QueueItem::new(session, (path.clone(), version + 1), owned, items);
        let create = Create::new(&claim, claim_id.as_bytes()).ephemeral().acl(&session.acl);
        let set = Set::new(&path, &node.data).version(version);
        let fence = match session.client.multi().create(create).set(set).await {
            Ok(done) => done.iter().find_map(|done| match done {
                OpResult::Set(stat) => Some(stat.mzxid),
                _ => None,
            }),
            Err(MultiError::Failed(RequestError::ConnectionLost)) => {
                let node = session.sync_and_get(&claim).await?;
                node.filter(|node| node.data == claim_id.as_bytes()).map(|node| node.stat.czxid)
            }
            Err(MultiError::Part { code, .. }) if is_conflict(code) => None,
            Err(error) => return Err(error).at(&claim),
        };
        let Some(fence) = fence else { return Ok(None) };
        taken.fencing_token = fence;
        if !is_wanted {
            self.dead_letter(taken).await?;
            return Ok(None);
        }
        Ok(Some(taken))
    }

    /// Brings an item to where nobody takes it by itself: another queue.
    pub(crate) async fn dead_letter(&self, taken: QueueItem) -> Result<(), Error> {
        let session = taken.session();
        session.create_if_absent(&self.dead_letters, session.name.as_bytes()).await?;
        match move_to_tail(taken, &self.dead_letters, &[]).await {
            // Somebody else has it now.
            Err(Error::Lost { .. }) => Ok(()),
            put => put,
        }
    }

    /// Gives an item back, behind all others, and does something else in the same transaction.
    pub(crate) async fn requeue(&self, taken: QueueItem, sets: &[Set<'_>]) -> Result<(), Error> {
        move_to_tail(taken, &self.dir, sets).await
    }

    /// Waits for an item, and has nobody else get it, even if this program ends the next moment: or gives up waiting, just when it is taken out.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden. With [`Failure::ConnectionLost`] an item may be lost.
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

/// Brings an item behind all that are in a folder.
async fn move_to_tail(taken: QueueItem, dir: &str, sets: &[Set<'_>]) -> Result<(), Error> {
    let session = taken.session().clone();
    let lost = || Error::Lost { path: taken.path().to_owned() };
    let node = session.get(taken.path()).await?.ok_or_else(lost)?;
    // There it gets another number of ten digits.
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

/// Whether somebody else was faster.
fn is_conflict(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NodeExists | ErrorCode::BadVersion | ErrorCode::NoNode)
}

/// How long it is until then, but no longer than a minute.
fn until(now_ms: i64, next_ms: i64) -> Duration {
    let wait_ms = next_ms.saturating_sub(now_ms).clamp(0, 60_000);
    Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0))
}

impl Queue<Fifo> {
    /// Puts an item behind all others.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, item: &[u8]) -> Result<(), Error> {
        self.put_as("queue-", &[item]).await
    }

    /// Puts several that one takes together.
    ///
    /// # Errors
    /// When they cannot be put; with [`Failure::ConnectionLost`] they may have been.
    pub async fn put_batch(&self, items: &[&[u8]]) -> Result<(), Error> {
        self.put_as("queue-", items).await
    }
}

impl Queue<Plain> {
    /// Puts an item behind all others.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, item: &[u8]) -> Result<(), Error> {
        self.put_as("qn-", &[item]).await
    }
}

impl Queue<ByPriority> {
    /// Puts an item behind those with the same or a lower number.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, priority: i32, item: &[u8]) -> Result<(), Error> {
        self.put_as(&ByPriority::name(priority), &[item]).await
    }
}

impl Queue<Kazoo> {
    /// Puts an item behind those with the same or a lower number; kazoo takes 100 if none is said.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, priority: u16, item: &[u8]) -> Result<(), Error> {
        self.put_as(&Kazoo::name(priority), &[item]).await
    }
}

impl Queue<Delayed> {
    /// Puts an item that is taken no earlier than after this time, by the clocks of those who put and take.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, delay: Duration, item: &[u8]) -> Result<(), Error> {
        let now = self.sessions.client().runtime().time_of_day();
        // Whatever lies beyond all clocks comes last.
        let due = now.checked_add(delay).unwrap_or(now + DELAY_MAX);
        self.put_as(&Delayed::name(due), &[item]).await
    }
}

impl Queue<ById> {
    /// Puts an item under a name.
    ///
    /// # Errors
    /// When it cannot be put; with [`Failure::ConnectionLost`] it may have been.
    pub async fn put(&self, id: &str, item: &[u8]) -> Result<(), Error> {
        self.put_as(&ById::name(id), &[item]).await
    }

    /// Takes back all items of this name. How many there were.
    ///
    /// # Errors
    /// When they cannot be listed or deleted.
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
