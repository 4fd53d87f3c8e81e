//! Deletes the old leaves that a search has found, while other clients keep working.
//!
//! Each batch is read again just before it is deleted by version. The protocol has no delete that
//! is conditional on a zxid, so within that one round trip two changes go unnoticed: a child that
//! comes and goes, and a znode that is deleted and created again.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use command::{CommandError, CommandResult, Suggestion};
use formats::escape::escape_field;
use futures_util::future::join_all;
use inspect::applications::Applications;
use rookeeper_client::{Client, Delete, DeleteError, ErrorCode, MultiError, Zxid};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::age::last_change;
use super::filter::Filter;
use super::groups::{Group, group};
use super::matches::Matches;
use super::owners::{find_nested, find_owners};
use super::search::{Found, find, is_reserved};
use super::walk::{SAMPLES_MAX, Unreadable, WalkProgress};
use crate::Progress;
use crate::error::PathContext;
use crate::subtree::batch_length;
use crate::undo::Chroot;

/// The deletes per second, unless the user chooses another rate.
pub const CLEANUP_RATE: NonZeroU32 = NonZeroU32::new(5000).expect("it is not 0");

/// What an old, empty znode can still be.
pub const CLEANUP_WARNINGS: [&str; 3] = [
    "a barrier: deleting it releases the clients that wait for it",
    "a sequence counter: the numbers of its children start again at 0",
    "the parent of an idle kazoo lock: that Lock does not create it again, and fails with NoNode",
];

/// The most deletes in one multi. The writes of other clients wait behind it.
const BATCH_MAX: usize = 250;

/// A low rate is spread over this many batches per second.
const BATCHES_PER_SECOND: usize = 10;

/// The counts of a plan. The JSON keys are those of `rookeeper find --delete --json`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct CleanupSummary {
    /// The subtree. Its root is never deleted.
    pub path: String,
    /// No znode of the plan has changed since this time.
    pub cutoff_ms: i64,
    /// The number of znodes that were read.
    pub scanned: u64,
    /// The number of znodes to delete.
    pub planned: usize,
    /// How many of them have data.
    pub with_data: u64,
    /// Their estimated memory.
    pub memory_bytes: u64,
    /// Some of their paths, evenly spread.
    pub samples: Vec<String>,
    /// Their groups, rarest first.
    pub groups: Vec<Group>,
    /// The number of groups that are left out, between the rarest and the largest.
    pub omitted_groups: usize,
    /// The known applications that own some of them.
    pub applications: Vec<Owned>,
    /// Matches that stay because they are ephemeral.
    pub kept_ephemeral: u64,
    /// Matches that stay because they have children.
    pub kept_with_children: u64,
    /// Znodes that stay because their age is in doubt.
    pub kept_in_doubt: u64,
    /// What the search could not see.
    pub unreadable: Unreadable,
}

/// The znodes of a plan that belong to one application.
#[derive(Clone, Debug, Serialize)]
pub struct Owned {
    /// The application.
    pub name: &'static str,
    /// The number of its znodes.
    pub count: u64,
    /// The path of the first.
    pub example: String,
}

/// What applying a plan has done so far.
#[derive(Clone, Debug, Default, Serialize)]
pub struct CleanupOutcome {
    /// The number of deleted znodes.
    pub deleted: u64,
    /// The znodes that were skipped, because another client has changed or deleted them.
    pub changed: u64,
    /// The znodes that this session may not delete.
    pub denied: u64,
    /// The path of the first of those.
    pub first_denied: Option<String>,
}

impl CleanupOutcome {
    fn record_denied(&mut self, path: &str) {
        self.denied += 1;
        self.first_denied.get_or_insert_with(|| path.to_owned());
    }
}

/// A znode of a batch.
struct Target {
    path: String,
    last_change: Zxid,
    /// Its version at the last check.
    version: i32,
}

/// A plan to delete znodes.
pub struct Cleanup {
    /// Its counts and samples.
    pub summary: CleanupSummary,
    /// True if the znodes of known applications may be deleted too.
    pub is_forced: bool,
    matches: Matches,
    /// The matches to delete, oldest first. Later znodes prove the age of earlier ones, so in this
    /// order an interrupted cleanup leaves the proof for the next one.
    order: Vec<u32>,
}

impl Cleanup {
    /// Refuses a cleanup that could delete far more than leftovers. `chroot` is `/` without one.
    pub fn check(chroot: &str, root: &str, filter: &Filter) -> CommandResult {
        if root == "/" || is_reserved(chroot, root) {
            return Err(CommandError::usage(
                "/ and /zookeeper cannot be cleaned up; name the directory that has the leftovers",
            ));
        }
        if filter.age_ms.from.is_none() {
            return Err(CommandError::usage("deleting needs a minimum age, such as --mtime +7d"));
        }
        Ok(())
    }

    /// Searches the subtree at `root`, and changes nothing. `top` is a session without a chroot,
    /// because the chroot of `client` may lie inside an application.
    pub async fn plan(
        client: &Client,
        top: &Client,
        root: &str,
        filter: &Filter,
        progress: WalkProgress<'_>,
    ) -> CommandResult<Cleanup> {
        Cleanup::check(&client.chroot(), root, filter)?;
        let Found { matches, mut applications, cutoff_ms, scanned, in_doubt, unreadable } =
            find(client, root, filter, progress).await?;
        let mut summary = CleanupSummary {
            path: root.to_owned(),
            cutoff_ms: cutoff_ms.expect("a cleanup has a minimum age"),
            scanned,
            kept_in_doubt: in_doubt,
            unreadable,
            ..CleanupSummary::default()
        };

        // The first node is the root. Applications expect their directory, even when it is empty.
        let mut order = Vec::new();
        for (index, node) in (0..).zip(&matches.nodes).skip(1) {
            let Some(facts) = node.facts else { continue };
            if facts.is_ephemeral {
                summary.kept_ephemeral += 1;
            } else if facts.has_children {
                summary.kept_with_children += 1;
            } else {
                summary.with_data += u64::from(facts.has_data);
                summary.memory_bytes += u64::from(facts.memory_bytes);
                order.push(index);
            }
        }

        let samples = order.iter().step_by(order.len().div_ceil(SAMPLES_MAX).max(1));
        summary.samples = samples.map(|it| matches.path(*it)).collect();
        summary.planned = order.len();
        (summary.groups, summary.omitted_groups) = group(&matches, &order);

        let chroot = Chroot::of(&client.chroot());
        find_owners(top, &chroot.to_server(root), &mut applications).await?;
        if let Some(too_deep) = filter.depth.below {
            // The walk has not read the children of its last level, where a marker may be.
            let mut levels = (2..).zip(matches.levels_above(&order));
            let last = levels.find(|(next, _)| *next == too_deep).unwrap_or_default().1;
            let paths = last.iter().map(|it| chroot.to_server(&matches.path(*it)));
            find_nested(top, paths, &mut applications).await?;
        }
        if !applications.is_empty() {
            let paths = order.iter().map(|it| matches.path(*it));
            summary.applications = count_owned(paths, &chroot, &applications);
        }

        order.sort_unstable_by_key(|it| (matches.last_change(*it), *it));
        Ok(Cleanup { summary, is_forced: false, matches, order })
    }

    /// Refuses a plan that has znodes of a known application, unless it is forced.
    pub fn check_owners(&self) -> CommandResult {
        if self.is_forced || self.summary.applications.is_empty() {
            return Ok(());
        }

        let lines = self.summary.applications.iter().map(|Owned { name, count, example }| {
            format!("{name} owns {count} of these znodes, such as {}", escape_field(example))
        });
        Err(CommandError::new(Vec::from_iter(lines).join("\n")).with_line(
            "nothing was deleted, because an application can fail or lose data without its znodes",
        ))
    }

    /// Returns the start of the command that undoes the cleanup, which lacks only the source of the
    /// history. Call it before [`apply`](Self::apply), with a session that deletes nothing else.
    pub async fn suggest_undo(&self, client: &Client) -> CommandResult<Suggestion> {
        self.check_owners()?;
        client.sync(&self.summary.path).await.for_path(&self.summary.path)?;
        let session = client.status().session;
        let session = session.ok_or_else(|| CommandError::unavailable("the session has ended"))?;

        // A local operator has no chroot.
        let path = Chroot::of(&client.chroot()).to_server(&self.summary.path);
        let to = client.last_zxid().to_string();
        let session = session.to_string();
        let words = [&path, "--to", &to, "--missing-only", "--deleted-by", &session];
        Ok(Suggestion::new("rookeeper undo").args(words))
    }

    /// Deletes up to `rate` znodes per second, and calls `report` after each batch. Dropping the
    /// future stops it. It fails at the end if a delete was denied.
    pub async fn apply(
        &self,
        client: &Client,
        rate: NonZeroU32,
        report: &mut (dyn FnMut(&CleanupOutcome) + Send),
    ) -> CommandResult {
        self.check_owners()?;

        let batch_max = (rate.get() as usize / BATCHES_PER_SECOND).clamp(1, BATCH_MAX);
        let mut outcome = CleanupOutcome::default();
        let mut progress = Progress::new("deleting", self.order.len());

        let mut rest = &self.order[..];
        let mut due = Instant::now();
        while !rest.is_empty() {
            let batch = self.next_batch(&rest[..batch_max.min(rest.len())]);
            let length = batch.len();
            rest = &rest[length..];

            // Lost time is not made up for, because a slow server needs no burst.
            sleep_until(due).await;
            due = Instant::now() + Duration::from_secs(length as u64) / rate.get();

            let deleted = self.delete_batch(client, batch, &mut outcome).await;
            progress.advance(length, 0);
            report(&outcome);
            deleted?;
        }

        let Some(path) = &outcome.first_denied else { return Ok(()) };
        Err(CommandError::new(format!(
            "no permission to delete {} znodes, such as {}",
            outcome.denied,
            escape_field(path)
        )))
    }

    /// Returns as many of the first `indexes` as fit in one request.
    fn next_batch(&self, indexes: &[u32]) -> Vec<Target> {
        let target = |index: &u32| Target {
            path: self.matches.path(*index),
            last_change: self.matches.last_change(*index),
            version: 0,
        };

        let mut batch: Vec<Target> = indexes.iter().map(target).collect();
        batch.truncate(batch_length(batch.iter().map(|it| it.path.as_str())));
        batch
    }

    async fn delete_batch(
        &self,
        client: &Client,
        batch: Vec<Target>,
        outcome: &mut CleanupOutcome,
    ) -> CommandResult {
        let batch = self.keep_unchanged(client, batch, outcome).await?;
        if batch.is_empty() {
            return Ok(());
        }

        let deletes = batch.iter().map(|it| Delete::new(&it.path).version(it.version));
        let multi = deletes.fold(client.multi(), |multi, delete| multi.delete(delete));
        let deleted = multi.await;
        if !matches!(deleted, Err(MultiError::Part { .. })) {
            deleted.for_path(&self.summary.path)?;
            outcome.deleted += batch.len() as u64;
            return Ok(());
        }

        // One refused delete has failed the whole multi, so each now gets a request of its own.
        let batch = self.keep_unchanged(client, batch, outcome).await?;
        let deletes = batch.iter().map(|it| client.delete(&it.path).version(it.version));
        let results = join_all(deletes.map(IntoFuture::into_future)).await;
        for (target, result) in batch.iter().zip(results) {
            match result {
                Ok(()) => outcome.deleted += 1,
                Err(DeleteError::NoNode | DeleteError::BadVersion | DeleteError::NotEmpty) => {
                    outcome.changed += 1;
                }
                Err(DeleteError::NoAuth) => outcome.record_denied(&target.path),
                failed => failed.for_path(&target.path)?,
            }
        }
        Ok(())
    }

    /// Returns the targets that are still as the search saw them, with their versions.
    async fn keep_unchanged(
        &self,
        client: &Client,
        batch: Vec<Target>,
        outcome: &mut CleanupOutcome,
    ) -> CommandResult<Vec<Target>> {
        // A lagging follower would show a znode as idle that has long been in use again.
        client.sync(&self.summary.path).await.for_path(&self.summary.path)?;
        let stats = join_all(batch.iter().map(|it| client.exists(&it.path))).await;

        let mut unchanged = Vec::with_capacity(batch.len());
        for (target, stat) in batch.into_iter().zip(stats) {
            match stat.for_path(&target.path) {
                // A set, a child and a new znode at this path each raise the zxid.
                Ok(Some(stat)) if last_change(&stat) == target.last_change => {
                    unchanged.push(Target { version: stat.version, ..target });
                }
                Ok(_) => outcome.changed += 1,
                Err(error) if error.code == Some(ErrorCode::NoAuth) => {
                    outcome.record_denied(&target.path);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(unchanged)
    }
}

fn count_owned(
    paths: impl Iterator<Item = String>,
    chroot: &Chroot,
    applications: &Applications,
) -> Vec<Owned> {
    let mut owned = BTreeMap::new();
    for path in paths {
        for name in applications.owners(&chroot.to_server(&path)) {
            let first = || Owned { name, count: 0, example: path.clone() };
            owned.entry(name).or_insert_with(first).count += 1;
        }
    }
    owned.into_values().collect()
}
