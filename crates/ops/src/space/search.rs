//! Selects the znodes of a subtree by a [`Filter`].

use std::time::{SystemTime, UNIX_EPOCH};

use command::CommandResult;
use inspect::applications::{Applications, Recognizer};
use inspect::usage::ZnodeSize;
use rookeeper_client::{Client, ErrorCode, Stat};

use super::age::{Age, Cutoff, last_change};
use super::filter::{Filter, Range};
use super::matches::{Facts, Matches};
use super::walk::{StatWalk, Unreadable, WalkProgress};
use crate::undo::Chroot;

/// To settle ages that are in doubt, a search reads as many znodes outside its subtree as inside,
/// and at least this many.
const OUTSIDE_ZNODES_MIN: u64 = 10_000;

/// The result of a search.
pub struct Found {
    pub(super) matches: Matches,
    /// Those that the walk has seen.
    pub(super) applications: Applications,
    /// With a minimum age, the time since which no match has changed.
    pub cutoff_ms: Option<i64>,
    /// The number of znodes in the subtree.
    pub scanned: u64,
    /// The znodes that would match, if they were known to be old enough.
    pub in_doubt: u64,
    /// What the search could not see.
    pub unreadable: Unreadable,
}

impl Found {
    /// The paths of the matches, in the order of `ls -R`.
    pub fn paths(&self) -> impl Iterator<Item = String> {
        self.matches.in_listing_order().into_iter().map(|index| self.matches.path(index))
    }
}

/// The test of the age, which is decided only after the walk.
struct AgeTest {
    /// A match is older than this.
    older: Option<Cutoff>,
    /// A match is not known to be older than this.
    younger: Option<Cutoff>,
    chroot: String,
}

impl AgeTest {
    fn new(client: &Client, age_ms: Range) -> AgeTest {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now_ms = i64::try_from(now.as_millis()).unwrap_or(0);
        AgeTest {
            older: age_ms.from.map(|it| Cutoff::new(now_ms, it)),
            younger: age_ms.below.map(|it| Cutoff::new(now_ms, it)),
            chroot: client.chroot(),
        }
    }

    fn observe(&mut self, path: &str, stat: &Stat) {
        // A server writes `/zookeeper/config` outside any transaction, with the time of its start.
        if is_reserved(&self.chroot, path) {
            return;
        }
        for cutoff in self.older.iter_mut().chain(&mut self.younger) {
            cutoff.observe(stat);
        }
    }

    /// Returns what the later decision needs, or `None` if the znode's own time rules it out.
    fn screen(&self, path: &str, stat: &Stat) -> Option<Facts> {
        let is_too_young = self.older.as_ref().is_some_and(|it| stat.mtime > it.time_ms);
        let looks_too_old = self.younger.as_ref().is_some_and(|it| stat.mtime <= it.time_ms);
        if is_too_young || looks_too_old && stat.pzxid <= stat.mzxid {
            return None;
        }

        let memory_bytes = ZnodeSize::from_stat(stat).memory_bytes(path);
        Some(Facts {
            last_change: last_change(stat),
            memory_bytes: u32::try_from(memory_bytes).unwrap_or(u32::MAX),
            looks_too_old,
            is_ephemeral: stat.ephemeral_owner != 0,
            has_children: stat.num_children > 0,
            has_data: stat.data_length > 0,
        })
    }

    /// The ages at the two cutoffs. Without a cutoff, it is the age that matches.
    fn ages(&self, facts: &Facts) -> [Age; 2] {
        let younger = self.younger.as_ref().filter(|_| facts.looks_too_old);
        [
            self.older.as_ref().map_or(Age::Old, |it| it.age_of(facts.last_change)),
            younger.map_or(Age::Young, |it| it.age_of(facts.last_change)),
        ]
    }

    /// Reads up to `budget` znodes outside the subtree at `root`, for their times.
    async fn observe_outside(&mut self, client: &Client, root: &str, budget: u64) -> CommandResult {
        let root = root.to_owned();
        let descends = move |path: &str, stat: &Stat| {
            path != root && u64::from(stat.num_children.unsigned_abs()) <= budget
        };

        let progress = &mut |_, _| {};
        let mut walk = match StatWalk::open(client, "/", descends, progress).await {
            Err(error) if error.code == Some(ErrorCode::NoAuth) => return Ok(()),
            walk => walk?,
        };
        while walk.read < budget
            && let Some((path, stat)) = walk.next().await?
        {
            if let Some(stat) = stat {
                self.observe(&path, &stat);
            }
        }
        Ok(())
    }
}

/// True if `path` is in the server's `/zookeeper`, for a client with this chroot.
pub(super) fn is_reserved(chroot: &str, path: &str) -> bool {
    let start = if chroot == "/" { path } else { chroot };
    start.split('/').nth(1) == Some("zookeeper")
}

/// The number of names in a path.
fn levels(path: &str) -> i64 {
    path.trim_end_matches('/').bytes().map(|it| i64::from(it == b'/')).sum()
}

/// Searches the subtree at `root`, which may match too. Dropping the future cancels the walk.
pub async fn find(
    client: &Client,
    root: &str,
    filter: &Filter,
    progress: WalkProgress<'_>,
) -> CommandResult<Found> {
    let root_levels = levels(root);
    let too_deep = filter.depth.below.unwrap_or(i64::MAX);
    let descends = move |path: &str, _: &Stat| levels(path) - root_levels + 1 < too_deep;

    let mut age = AgeTest::new(client, filter.age_ms);
    let mut matches = Matches::new(root, filter.name_bytes_max.unwrap_or(usize::MAX))?;
    let chroot = Chroot::of(&client.chroot());
    let mut recognizer = Recognizer::default();

    let mut walk = StatWalk::open(client, root, descends, progress).await?;
    while let Some((path, stat)) = walk.next().await? {
        recognizer.observe(&chroot.to_server(&path));
        if let Some(stat) = &stat {
            age.observe(&path, stat);
        }

        let name = path.rsplit('/').next().unwrap_or_default();
        if filter.accepts(name, levels(&path) - root_levels, stat.as_ref())
            && let Some(facts) = age.screen(&path, &stat.unwrap_or_default())
        {
            matches.push(&path, facts)?;
        }
    }
    let scanned = walk.read;
    let unreadable = std::mem::take(&mut walk.unreadable);
    // This erases the progress bar before the next walk draws one.
    drop(walk);

    let mut candidates = matches.nodes.iter().filter_map(|it| it.facts.as_ref());
    if candidates.any(|it| age.ages(it).contains(&Age::InDoubt)) {
        age.observe_outside(client, root, scanned.max(OUTSIDE_ZNODES_MIN)).await?;
    }

    let mut in_doubt = 0;
    for node in &mut matches.nodes {
        let Some(facts) = &node.facts else { continue };
        let [at_older, at_younger] = age.ages(facts);
        if at_older != Age::Old || at_younger == Age::Old {
            node.facts = None;
        }
        in_doubt += u64::from(at_older == Age::InDoubt);
    }

    let cutoff_ms = age.older.map(|it| it.time_ms);
    let applications = recognizer.finish();
    Ok(Found { matches, applications, cutoff_ms, scanned, in_doubt, unreadable })
}
