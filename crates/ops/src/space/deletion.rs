//! Deletes planned znodes in batches, while other clients keep working.
//!
//! Each batch is read again just before it is deleted by version. The protocol has no delete that
//! is conditional on a zxid, so within that one round trip two changes go unnoticed: a child that
//! comes and goes, and a znode that is deleted and created again.

use std::iter::Peekable;
use std::num::NonZeroU32;
use std::time::Duration;

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::{Client, ErrorCode, ReadError, Stat};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::age::last_change;
use super::matches::Facts;
use super::subtrees::is_disposable;
use crate::Progress;
use crate::error::{PathContext, is_connection_error};
use crate::subtree::batch::{DELETE_OVERHEAD_BYTES, MULTI_BYTES_MAX, Write, send};

/// The most deletes in one multi, unless one subtree has more. The writes of other clients wait
/// behind it.
const BATCH_MAX: usize = 250;

/// Long paths end a batch early. The command and a server whose memory is full each copy them
/// several times.
const BATCH_BYTES_MAX: usize = 64 << 10;

/// A low rate is spread over this many batches per second.
const BATCHES_PER_SECOND: usize = 10;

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

/// A leaf or a whole subtree.
struct Target {
    path: String,
    /// What the search has seen.
    facts: Facts,
    /// Its znodes with their versions at the last check, parents first.
    versions: Vec<(String, i32)>,
}

/// The state of a cleanup that is being applied.
pub(super) struct Deletion<'a> {
    client: &'a Client,
    root: &'a str,
    rate: NonZeroU32,
    /// When the next batch may start.
    due: Instant,
    progress: Progress,
    report: &'a mut (dyn FnMut(&CleanupOutcome) + Send),
    pub(super) outcome: CleanupOutcome,
}

impl<'a> Deletion<'a> {
    /// Prepares to delete `planned` znodes below `root`, and to call `report` after each batch.
    pub(super) fn new(
        client: &'a Client,
        root: &'a str,
        planned: usize,
        rate: NonZeroU32,
        report: &'a mut (dyn FnMut(&CleanupOutcome) + Send),
    ) -> Deletion<'a> {
        let progress = Progress::new("deleting", planned);
        let outcome = CleanupOutcome::default();
        Deletion { client, root, rate, due: Instant::now(), progress, report, outcome }
    }

    /// Deletes the matches at these paths, in this order.
    pub(super) async fn delete(
        &mut self,
        matches: impl Iterator<Item = (String, Facts)>,
    ) -> CommandResult {
        let targets = matches.map(|(path, facts)| Target { path, facts, versions: Vec::new() });
        let mut rest = targets.peekable();
        while let Some(first) = rest.next() {
            let batch = self.fill_batch(first, &mut rest);
            let znodes: u32 = batch.iter().map(|it| it.facts.znodes).sum();

            // Lost time is not made up for, because a slow server needs no burst.
            sleep_until(self.due).await;
            self.due = Instant::now() + Duration::from_secs(znodes.into()) / self.rate.get();

            let deleted = self.delete_batch(batch).await;
            self.progress.advance(znodes as usize, 0);
            (self.report)(&self.outcome);
            deleted?;
        }
        Ok(())
    }

    /// Adds to `first` as many of the next targets as the rate and the size of a request allow.
    fn fill_batch(
        &self,
        first: Target,
        rest: &mut Peekable<impl Iterator<Item = Target>>,
    ) -> Vec<Target> {
        let znodes_max = (self.rate.get() as usize / BATCHES_PER_SECOND).clamp(1, BATCH_MAX);
        let mut znodes = 0;
        let mut bytes = 0;
        let mut fits = |target: &Target| {
            znodes += target.facts.znodes as usize;
            bytes += target.path.len() + DELETE_OVERHEAD_BYTES;
            znodes <= znodes_max && bytes <= BATCH_BYTES_MAX
        };

        // The first target goes even if it exceeds a limit alone.
        fits(&first);
        let mut batch = vec![first];
        while let Some(target) = rest.next_if(&mut fits) {
            batch.push(target);
        }
        batch
    }

    async fn delete_batch(&mut self, batch: Vec<Target>) -> CommandResult {
        let mut batch = self.keep_unchanged(batch).await?;
        let paths = || batch.iter().flat_map(|it| &it.versions).map(|(path, _)| path.as_str());
        let znodes = paths().count();

        let bytes: usize = paths().map(|path| path.len() + DELETE_OVERHEAD_BYTES).sum();
        if znodes > 0 && bytes <= MULTI_BYTES_MAX {
            match delete_at_once(self.client, &batch).await {
                Ok(()) => {
                    self.outcome.deleted += znodes as u64;
                    return Ok(());
                }
                Err(error) if is_connection_error(error.code) => return Err(error),
                Err(_) => {}
            }

            // One refused delete has failed the whole multi, so each target now gets its own.
            batch = self.keep_unchanged(batch).await?;
        }

        let results = join_all(batch.chunks(1).map(|it| delete_at_once(self.client, it))).await;
        for (target, result) in batch.iter().zip(results) {
            match result {
                Ok(()) => self.outcome.deleted += u64::from(target.facts.znodes),
                Err(error) => self.record_failure(target, error)?,
            }
        }
        Ok(())
    }

    /// Returns the targets that are still as the search saw them, with their versions.
    async fn keep_unchanged(&mut self, batch: Vec<Target>) -> CommandResult<Vec<Target>> {
        // A lagging follower would show a znode as idle that has long been in use again.
        self.client.sync(self.root).await.for_path(self.root)?;
        let reads = join_all(batch.iter().map(|it| read_versions(self.client, it))).await;

        let mut unchanged = Vec::with_capacity(batch.len());
        for (target, read) in batch.into_iter().zip(reads) {
            match read {
                Ok(Some(versions)) => unchanged.push(Target { versions, ..target }),
                Ok(None) => self.outcome.changed += u64::from(target.facts.znodes),
                Err(error) => self.record_failure(&target, error)?,
            }
        }
        Ok(unchanged)
    }

    /// Counts a target that stays. Returns the error if that concerns the others too.
    fn record_failure(&mut self, target: &Target, error: CommandError) -> CommandResult {
        let znodes = u64::from(target.facts.znodes);
        match error.code {
            Some(ErrorCode::NoNode | ErrorCode::BadVersion | ErrorCode::NotEmpty) => {
                self.outcome.changed += znodes;
            }
            Some(ErrorCode::NoAuth) => {
                self.outcome.denied += znodes;
                self.outcome.first_denied.get_or_insert_with(|| target.path.clone());
            }
            _ => return Err(error),
        }
        Ok(())
    }
}

/// Reads the znodes of a target, parents first. Returns `None` if one has changed.
async fn read_versions(
    client: &Client,
    target: &Target,
) -> CommandResult<Option<Vec<(String, i32)>>> {
    // A set, a child and a new znode at this path each raise the zxid.
    let planned = target.facts.last_change;
    if !target.facts.is_subtree {
        let is_unchanged = |stat: &Stat| last_change(stat) == planned;
        let stat = client.exists(&target.path).await.for_path(&target.path)?;
        return Ok(stat.filter(is_unchanged).map(|stat| vec![(target.path.clone(), stat.version)]));
    }

    // Listing each znode also shows that it is readable, which `exists` does only on newer servers.
    let mut versions = Vec::new();
    let mut level = vec![target.path.clone()];
    while !level.is_empty() {
        let lists = client.children_each(&level).await;
        let mut below = Vec::new();
        for (path, list) in level.into_iter().zip(lists) {
            let list = match list {
                Err(ReadError::NoNode) => return Ok(None),
                list => list.for_path(&path)?,
            };
            if last_change(&list.stat) > planned || !is_disposable(&list.stat) {
                return Ok(None);
            }

            below.extend(list.names.iter().map(|name| format!("{path}/{name}")));
            versions.push((path, list.stat.version));
        }
        level = below;
    }
    Ok(Some(versions))
}

/// Deletes the targets in one multi, children first.
async fn delete_at_once(client: &Client, targets: &[Target]) -> CommandResult {
    let znodes = targets.iter().flat_map(|target| target.versions.iter().rev());
    let deletes = Vec::from_iter(znodes.map(|(path, version)| Write::delete(path, *version)));
    send(client, &deletes).await.map_err(|failure| failure.error)
}
