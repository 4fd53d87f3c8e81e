//! The writes that a multi can hold, their division into multis, and how those are sent.

use std::borrow::Borrow;
use std::iter::{from_fn, repeat_n};
use std::ops::ControlFlow;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use command::{CommandError, CommandResult};
use futures_util::stream::{FuturesOrdered, StreamExt};
use rookeeper_client::{
    Acl, Client, Create, Delete, ErrorCode, Multi, MultiError, Perms, RequestError, Set, Zxid,
};
use tree::Owner;
use wire::counter::request_data;

use super::counters::{self, Raise};
use crate::PathContext;
use crate::paths::{ancestors, parent_of};

/// What an operation takes in a request, a transaction or a reply, besides its path, data and ACL.
const OVERHEAD_BYTES: usize = 96;

/// A multi of deletes stays below this size, well within the 1 MiB that servers accept by default.
pub(crate) const MULTI_BYTES_MAX: usize = 512 << 10;

/// The bytes that a delete takes in a multi besides its path, with room for a chroot.
pub(crate) const DELETE_OVERHEAD_BYTES: usize = 128;

/// The largest size of a copy's multis.
const COPY_MULTI_BYTES: u32 = 64 << 10;

/// Other clients wait behind the writes in flight. With 300 creates in a multi, a copy is a fifth
/// faster, but their latency doubles.
pub(super) const MULTI_CREATES_MAX: usize = 64;

/// A delete costs the server less than a create.
pub(super) const MULTI_DELETES_MAX: usize = 160;

/// So many multis in flight let the client, the server and its disk work at the same time.
pub(super) const MULTIS_IN_FLIGHT: usize = 4;

/// How often a znode is created whose parent keeps coming and going.
const ATTEMPTS: usize = 100;

/// The ACL of an interim child. Servers since 3.8.4 and 3.9.2 send an event only to watchers that
/// may read the znode.
static UNREADABLE: LazyLock<[Acl<'static>; 1]> = LazyLock::new(|| [Acl::world(Perms::DELETE)]);

/// The part of a stat that reveals a concurrent change.
#[derive(Clone, Copy)]
pub(crate) struct Versions {
    pub(crate) czxid: Zxid,
    pub(crate) mzxid: Zxid,
    pub(crate) version: i32,
    pub(crate) aversion: i32,
}

/// A write that a multi can hold.
pub(crate) struct Write {
    pub(crate) path: Arc<str>,
    pub(crate) kind: Kind,
}

/// `seen` is the znode as the plan has read it.
pub(crate) enum Kind {
    Create {
        data: Option<Box<[u8]>>,
        acl: Arc<[Acl<'static>]>,
        owner: Owner,
    },
    /// Without `seen`, the znode is one that the undo has just created.
    Set {
        data: Option<Box<[u8]>>,
        seen: Option<Versions>,
    },
    Delete {
        /// -1 matches any.
        version: i32,
        /// The creation of the znode that is meant, if a plan has recorded that.
        czxid: Option<Zxid>,
    },
    /// Creates and deletes an interim child. `request` is its data if the counter jumps.
    Counter {
        raise: Box<Raise>,
        request: String,
    },
}

impl Write {
    pub(crate) fn delete(path: &str, version: i32) -> Write {
        Write { path: path.into(), kind: Kind::Delete { version, czxid: None } }
    }

    pub(crate) fn counter(raise: Raise) -> Write {
        let path = counters::interim_child(&raise.parent).into();
        let request = request_data(raise.to());
        Write { path, kind: Kind::Counter { raise: Box::new(raise), request } }
    }

    /// The znode that the write is made for.
    pub(crate) fn restored_path(&self) -> &str {
        match &self.kind {
            Kind::Counter { raise, .. } => &raise.parent,
            Kind::Create { .. } | Kind::Set { .. } | Kind::Delete { .. } => &self.path,
        }
    }

    /// The znode whose ACL decides on this write, and the permissions that it takes.
    pub(crate) fn needs(&self) -> (&str, i32) {
        let parent = parent_of(&self.path).unwrap_or_default();
        match &self.kind {
            Kind::Create { .. } => (parent, Perms::CREATE),
            Kind::Set { .. } => (&*self.path, Perms::WRITE),
            Kind::Delete { .. } => (parent, Perms::DELETE),
            Kind::Counter { raise, .. } => (parent, raise.perms()),
        }
    }

    /// The number of its operations in a multi.
    fn parts(&self) -> usize {
        if matches!(self.kind, Kind::Counter { .. }) { 2 } else { 1 }
    }

    /// How often it is sent.
    fn repetitions(&self) -> usize {
        match &self.kind {
            Kind::Counter { raise, .. } if !raise.jumps => raise.steps as usize,
            Kind::Counter { .. } | Kind::Create { .. } | Kind::Set { .. } | Kind::Delete { .. } => {
                1
            }
        }
    }

    fn add_to<'a>(&'a self, multi: Multi<'a>) -> Multi<'a> {
        let path = &*self.path;
        match &self.kind {
            Kind::Create { data, acl, owner } => {
                let create = Create::new(path, data.as_deref().unwrap_or_default()).acl(acl);
                let create = if data.is_none() { create.without_data() } else { create };
                multi.create(match owner {
                    Owner::Container => create.container(),
                    Owner::Ttl(ttl_ms) => create.ttl(Duration::from_millis(ttl_ms.unsigned_abs())),
                    Owner::Persistent | Owner::Session(_) => create,
                })
            }
            Kind::Set { data, seen } => {
                let set = Set::new(path, data.as_deref().unwrap_or_default());
                let set = set.version(seen.map_or(0, |seen| seen.version));
                multi.set(if data.is_none() { set.without_data() } else { set })
            }
            Kind::Delete { version, .. } => multi.delete(Delete::new(path).version(*version)),
            Kind::Counter { raise, request } => {
                let step = Create::new(path, b"").acl(&*UNREADABLE);
                let create = if raise.jumps { counters::jump(path, request) } else { step };
                multi.create(create).delete(Delete::new(path))
            }
        }
    }
}

/// How much a multi holds.
#[derive(Clone, Copy)]
pub(crate) struct Capacity {
    pub(crate) bytes: usize,
    chroot_bytes: usize,
}

impl Capacity {
    pub(crate) fn new(client: &Client, bytes: usize) -> Capacity {
        Capacity { bytes, chroot_bytes: client.chroot().trim_end_matches('/').len() }
    }

    /// A client's `jute.maxbuffer` is the only sign that the servers' may be lower than the default.
    pub(super) fn for_copy(client: &Client) -> Capacity {
        Capacity::new(client, COPY_MULTI_BYTES.min(client.response_bytes_max() / 2) as usize)
    }

    /// An upper bound of the bytes that a write takes.
    pub(crate) fn size_of(self, write: &Write) -> usize {
        let entry_bytes = |it: &Acl<'_>| 12 + it.id.scheme().len() + it.id.name().len();
        let content = match &write.kind {
            Kind::Create { data, acl, .. } => {
                data.as_deref().map_or(0, <[u8]>::len) + acl.iter().map(entry_bytes).sum::<usize>()
            }
            Kind::Set { data, .. } => data.as_deref().map_or(0, <[u8]>::len),
            Kind::Delete { .. } | Kind::Counter { .. } => 0,
        };
        content + write.parts() * (OVERHEAD_BYTES + self.chroot_bytes + write.path.len())
    }

    /// Divides the writes into multis, in order. Each step of a counter counts as a write.
    pub(crate) fn batches(self, writes: &[Write]) -> impl Iterator<Item = Vec<&Write>> {
        self.group(writes.iter().flat_map(|it| repeat_n(it, it.repetitions())), usize::MAX)
    }

    /// Takes the writes for one multi after the other, each with up to `count_max` of them.
    pub(crate) fn group<W: Borrow<Write>>(
        self,
        writes: impl Iterator<Item = W>,
        count_max: usize,
    ) -> impl Iterator<Item = Vec<W>> {
        let mut rest = writes.peekable();
        from_fn(move || {
            let first = rest.next()?;
            let mut bytes = self.size_of(first.borrow());
            let mut batch = vec![first];
            while batch.len() < count_max
                && let Some(next) =
                    rest.next_if(|next| bytes + self.size_of(next.borrow()) <= self.bytes)
            {
                bytes += self.size_of(next.borrow());
                batch.push(next);
            }
            Some(batch)
        })
    }
}

fn to_multi<'a>(client: &'a Client, batch: &'a [impl Borrow<Write>]) -> Multi<'a> {
    batch.iter().fold(client.multi(), |multi, write| write.borrow().add_to(multi))
}

/// A write that was not applied, or may not be.
pub(crate) struct Failure<'w> {
    pub(crate) write: &'w Write,
    pub(crate) error: CommandError,
}

/// Names the write that the server has refused, or else the first.
fn check(batch: &[impl Borrow<Write>], sent: Result<(), MultiError>) -> Result<(), Failure<'_>> {
    let part = if let Err(MultiError::Part { part, .. }) = sent { part } else { 0 };
    let mut parts =
        batch.iter().map(Borrow::borrow).flat_map(|write| repeat_n(write, write.parts()));
    let write = parts.nth(part).unwrap_or(batch[0].borrow());
    sent.for_path(&write.path).map_err(|error| Failure { write, error })
}

async fn apply(client: &Client, batch: &[impl Borrow<Write>]) -> Result<(), MultiError> {
    // The longest data fits only in a request of its own.
    if let [write] = batch
        && let Write { path, kind: Kind::Set { data: Some(data), seen } } = write.borrow()
    {
        let set = client.set(path, data).version(seen.map_or(0, |seen| seen.version)).await;
        return set.map(drop).map_err(|error| RequestError::from(error).into());
    }

    let sent = client.apply_each([to_multi(client, batch)]);
    sent.await.pop().expect("each multi has a result")
}

/// Applies some writes atomically.
pub(crate) async fn send<'w>(
    client: &Client,
    batch: &'w [impl Borrow<Write>],
) -> Result<(), Failure<'w>> {
    check(batch, apply(client, batch).await)
}

/// Applies some writes. Returns those that were not applied, in order.
///
/// Beside a busy application, a repeated multi could fail forever. So if the server refuses the
/// multi for a cause that `splits` accepts, each write is sent alone.
pub(crate) async fn send_or_split<'w>(
    client: &Client,
    batch: &'w [impl Borrow<Write>],
    splits: fn(ErrorCode) -> bool,
) -> Vec<Failure<'w>> {
    split_if_refused(client, batch, apply(client, batch).await, splits).await
}

async fn split_if_refused<'w>(
    client: &Client,
    batch: &'w [impl Borrow<Write>],
    sent: Result<(), MultiError>,
    splits: fn(ErrorCode) -> bool,
) -> Vec<Failure<'w>> {
    if matches!(sent, Err(MultiError::Part { code, .. }) if splits(code)) {
        let singles = client.apply_each(batch.chunks(1).map(|one| to_multi(client, one)));
        let results = batch.chunks(1).zip(singles.await);
        return results.filter_map(|(one, sent)| check(one, sent).err()).collect();
    }

    let Err(Failure { error, .. }) = check(batch, sent) else { return Vec::new() };
    batch.iter().map(|write| Failure { write: write.borrow(), error: error.clone() }).collect()
}

/// Like [`send_or_split`] for each batch, with up to `in_flight_max` multis in flight. `on_done` gets
/// the length and the failures of each in order. Once it breaks, no further batch is taken.
pub(crate) async fn send_all<W: Borrow<Write>>(
    client: &Client,
    mut batches: impl Iterator<Item = Vec<W>>,
    in_flight_max: usize,
    splits: fn(ErrorCode) -> bool,
    mut on_done: impl FnMut(usize, Vec<Failure<'_>>) -> ControlFlow<()>,
) {
    let start = async |batch: Vec<W>| (apply(client, &batch).await, batch);
    let mut in_flight: FuturesOrdered<_> =
        batches.by_ref().take(in_flight_max).map(&start).collect();

    // A later multi that depends on a refused one is refused too, and so is split after it.
    let mut has_stopped = false;
    while let Some((sent, batch)) = in_flight.next().await {
        let failures = split_if_refused(client, &batch, sent, splits).await;
        has_stopped |= on_done(batch.len(), failures).is_break();
        if !has_stopped {
            in_flight.extend(batches.next().map(&start));
        }
    }
}

/// Creates a znode after those of its ancestors that are missing, for which `find` has the creates.
/// Tells `on_created` of each write that was applied.
///
/// A server or an application may delete an empty parent at once, so all go in one multi.
pub(crate) async fn create_with_ancestors<'w>(
    client: &Client,
    capacity: Capacity,
    write: &'w Write,
    find: impl Fn(&str) -> Option<&'w Write>,
    mut on_created: impl FnMut(&Write),
) -> CommandResult {
    for _ in 1..ATTEMPTS {
        let mut batch = Vec::from_iter(
            missing_ancestors(client, &write.path).await.into_iter().filter_map(&find),
        );
        let has_ancestors = !batch.is_empty();
        batch.push(write);

        // Large znodes take an attempt each.
        let bytes: usize = batch.iter().map(|it| capacity.size_of(it)).sum();
        let is_last = !has_ancestors || bytes <= capacity.bytes;
        if !is_last {
            batch.truncate(1);
        }

        match send(client, &batch).await.map_err(|failure| failure.error) {
            Err(error) if error.code == Some(ErrorCode::NoNode) => continue,
            Err(error) if error.code == Some(ErrorCode::NodeExists) && has_ancestors => continue,
            sent => sent?,
        }

        batch.into_iter().for_each(&mut on_created);
        if is_last {
            return Ok(());
        }
    }
    send(client, &[write]).await.map_err(|failure| failure.error)
}

/// The ancestors of `path` that do not exist, highest first.
pub(crate) async fn missing_ancestors<'p>(client: &Client, path: &'p str) -> Vec<&'p str> {
    let mut missing = Vec::new();
    for ancestor in ancestors(path) {
        // The write reports any error that matters.
        if !matches!(client.exists(ancestor).await, Ok(None)) {
            break;
        }
        missing.push(ancestor);
    }
    missing.reverse();
    missing
}
