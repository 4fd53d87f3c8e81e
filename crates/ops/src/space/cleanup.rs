//! Plans the deletion of the old leaves or subtrees that a search has found, and applies the plan.

use std::num::NonZeroU32;

use command::{CommandError, CommandResult, Suggestion};
use formats::escape::escape_field;
use rookeeper_client::Client;
use serde::Serialize;

use super::deletion::{CleanupOutcome, Deletion};
use super::filter::Filter;
use super::groups::{self, Group};
use super::matches::{Facts, Matches};
use super::owners::{find_nested, find_owners};
use super::search::{Found, Search, Slices, find, is_reserved};
use super::walk::WalkProgress;
use crate::error::PathContext;
use crate::subtree::{PathSample, SAMPLES_MAX, suggest_undo};
use crate::undo::Chroot;

/// The deletes per second, unless the user chooses another rate.
pub const CLEANUP_RATE: NonZeroU32 = NonZeroU32::new(5000).expect("it is not 0");

/// What an old, empty znode can still be.
pub const CLEANUP_WARNINGS: [&str; 3] = [
    "a barrier: deleting it releases the clients that wait for it",
    "a sequence counter: the numbers of its children start again at 0",
    "the parent of an idle kazoo lock: that Lock does not create it again, and fails with NoNode",
];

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
    /// The number of whole subtrees that they form; 0 if the plan takes only leaves.
    pub subtrees: usize,
    /// How many of the znodes have data.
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
    /// Matches that stay because they are ephemeral, or have an ephemeral descendant.
    pub kept_ephemeral: u64,
    /// Matches that stay because they have children.
    pub kept_with_children: u64,
    /// Subtrees that stay because they have data.
    pub kept_with_data: u64,
    /// Subtrees that stay because one multi cannot delete them.
    pub kept_too_large: u64,
    /// The path of the first of those.
    pub first_too_large: Option<String>,
    /// Matches that stay because their age is in doubt.
    pub kept_in_doubt: u64,
    /// What the search could not see.
    pub unreadable: PathSample,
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

impl CleanupSummary {
    /// Counts each match of a slice, as planned or as kept.
    fn count(&mut self, matches: &Matches) {
        for (index, facts) in below_root(matches) {
            if is_planned(&facts) {
                self.planned += facts.znodes as usize;
                self.subtrees += usize::from(facts.is_subtree);
                self.with_data += u64::from(facts.has_data);
                self.memory_bytes += u64::from(facts.memory_bytes);
            } else if facts.is_ephemeral {
                self.kept_ephemeral += 1;
            } else if facts.has_children {
                self.kept_with_children += 1;
            } else if facts.has_data {
                self.kept_with_data += 1;
            } else {
                self.kept_too_large += 1;
                self.first_too_large.get_or_insert_with(|| matches.path(index));
            }
        }
    }

    /// Adds the samples and the groups of the `planned` matches of a slice.
    fn describe(&mut self, matches: &Matches, planned: &[u32]) {
        self.samples.extend(spread(planned).map(|index| matches.path(*index)));

        let (found, omitted) = groups::group(matches, planned);
        self.omitted_groups += omitted + groups::merge(&mut self.groups, found);
    }

    fn count_owned(&mut self, path: &str, owners: impl IntoIterator<Item = &'static str>) {
        for name in owners {
            match self.applications.binary_search_by_key(&name, |owned| owned.name) {
                Ok(at) => self.applications[at].count += 1,
                Err(at) => {
                    self.applications.insert(at, Owned { name, count: 1, example: path.into() });
                }
            }
        }
    }

    /// Fails if the search could not see everything, or the plan leaves out a subtree that matches.
    pub fn check_complete(&self) -> CommandResult {
        let Some(path) = &self.first_too_large else { return self.unreadable.check_readable() };

        let error = CommandError::new(format!(
            "skipped {} subtrees that are too large for one atomic request, such as {}; clean up \
             inside them first",
            self.kept_too_large,
            escape_field(path)
        ));
        Err(match self.unreadable.check_readable() {
            Ok(()) => error,
            Err(unreadable) => error.with_line(&unreadable.text),
        })
    }
}

/// The matches without the root. Applications expect their directory, even when it is empty.
fn below_root(matches: &Matches) -> impl Iterator<Item = (u32, Facts)> {
    (0..).zip(&matches.nodes).skip(1).filter_map(|(index, node)| Some((index, node.facts?)))
}

fn is_planned(facts: &Facts) -> bool {
    !(facts.is_ephemeral || facts.has_children || facts.is_used_subtree() || facts.is_too_large)
}

/// The matches to delete, in the order of the walk.
fn select_planned(matches: &Matches) -> Vec<u32> {
    below_root(matches).filter(|(_, facts)| is_planned(facts)).map(|(index, _)| index).collect()
}

/// The matches to delete, oldest first. Later znodes prove the age of earlier ones, so in this order
/// an interrupted cleanup leaves the proof for the next one.
fn order_by_age(matches: &Matches) -> impl Iterator<Item = (String, Facts)> {
    let mut order = select_planned(matches);
    order.sort_unstable_by_key(|index| (matches.facts(*index).last_change, *index));
    order.into_iter().map(|index| (matches.path(index), matches.facts(index)))
}

/// Up to [`SAMPLES_MAX`] items, evenly spread.
fn spread<T>(all: &[T]) -> impl Iterator<Item = &T> {
    all.iter().step_by(all.len().div_ceil(SAMPLES_MAX).max(1))
}

/// A plan to delete znodes.
pub struct Cleanup {
    /// Its counts and samples.
    pub summary: CleanupSummary,
    /// True if the znodes of known applications may be deleted too.
    pub is_forced: bool,
    search: Search,
    /// `None` if there are too many to keep. Another walk then finds them again.
    matches: Option<Matches>,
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
        let Found { search, matches, mut applications, scanned, unreadable } =
            find(client, root, filter, progress).await?;
        let mut summary = CleanupSummary {
            path: root.to_owned(),
            cutoff_ms: search.cutoff_ms().expect("a cleanup has a minimum age"),
            scanned,
            unreadable,
            ..CleanupSummary::default()
        };

        let chroot = Chroot::of(&client.chroot());
        find_owners(top, &chroot.to_server(root), &mut applications).await?;

        let is_whole = matches.is_some();
        let mut kept = None;
        let mut slices = Slices::open(client, &search, matches, Some(progress)).await?;
        while let Some(matches) = slices.next().await? {
            let planned = select_planned(&matches);
            summary.count(&matches);
            summary.describe(&matches, &planned);

            // The walk has not read the children of its last level, where a marker may be.
            let mut levels = (2..).zip(matches.levels_above(&planned));
            if let Some((_, last)) = levels.find(|(next, _)| Some(*next) == filter.depth.below) {
                let paths = last.iter().map(|it| chroot.to_server(&matches.path(*it)));
                find_nested(top, paths, &mut applications).await?;
            }

            for index in planned.into_iter().filter(|_| !applications.is_empty()) {
                let path = matches.path(index);
                summary.count_owned(&path, applications.in_subtree(&chroot.to_server(&path)));
            }
            kept = Some(matches).filter(|_| is_whole);
        }

        summary.kept_in_doubt = slices.in_doubt;
        summary.samples = spread(&summary.samples).cloned().collect();
        Ok(Cleanup { summary, is_forced: false, search, matches: kept })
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
        suggest_undo(client, &self.summary.path)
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

        let CleanupSummary { path, planned, .. } = &self.summary;
        let mut deletion = Deletion::new(client, path, *planned, rate, report);
        match &self.matches {
            Some(matches) => deletion.delete(order_by_age(matches)).await?,
            None => self.delete_in_slices(client, &mut deletion).await?,
        }

        let CleanupOutcome { denied, first_denied, .. } = &deletion.outcome;
        let Some(path) = first_denied else { return Ok(()) };
        Err(CommandError::new(format!(
            "no permission to delete {denied} znodes, such as {}",
            escape_field(path)
        )))
    }

    async fn delete_in_slices(
        &self,
        client: &Client,
        deletion: &mut Deletion<'_>,
    ) -> CommandResult {
        // Slices come in any order of age, so the znodes that prove the age of all wait for the end.
        // They are those of one transaction.
        let proof = self.search.last_old_zxid();
        let mut witnesses = Vec::new();

        let mut slices = Slices::open(client, &self.search, None, None).await?;
        while let Some(matches) = slices.next().await? {
            let is_witness = |(_, facts): &(String, Facts)| Some(facts.last_change) == proof;
            witnesses.extend(order_by_age(&matches).filter(is_witness));
            deletion.delete(order_by_age(&matches).filter(|it| !is_witness(it))).await?;
        }
        deletion.delete(witnesses.into_iter()).await
    }
}
