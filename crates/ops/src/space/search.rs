//! Selects the znodes of a subtree by a [`Filter`].

use std::time::{SystemTime, UNIX_EPOCH};

use command::CommandResult;
use inspect::applications::{Applications, Recognizer};
use inspect::usage::ZnodeSize;
use rookeeper_client::{Client, ErrorCode, Stat, Zxid};

use super::age::{Age, Cutoff, last_change};
use super::filter::{Filter, Range};
use super::matches::{Facts, Matches};
use super::subtrees::Subtrees;
use super::walk::{StatWalk, WalkProgress};
use crate::subtree::{Member, PathSample};
use crate::undo::Chroot;

/// To settle ages that are in doubt, a search reads as many znodes outside its subtree as inside,
/// and at least this many.
const OUTSIDE_ZNODES_MIN: u64 = 10_000;

/// The result of a search.
pub struct Found {
    pub(super) search: Search,
    /// `None` if there are too many to keep. Another walk then yields them in slices.
    pub(super) matches: Option<Matches>,
    /// Those that the walk has seen.
    pub(super) applications: Applications,
    /// The number of znodes in the subtree.
    pub(super) scanned: u64,
    /// What the search could not see.
    pub unreadable: PathSample,
}

impl Found {
    /// Visits the paths of the matches, in the order of `ls -R`. If there are too many to keep, that
    /// order holds only within each slice of them.
    ///
    /// Returns the number of znodes that would match, if they were known to be old enough.
    pub async fn visit(
        &mut self,
        client: &Client,
        mut visit: impl FnMut(&str),
    ) -> CommandResult<u64> {
        let mut slices = Slices::open(client, &self.search, self.matches.take(), None).await?;
        let mut upward = Vec::new();
        let mut path = String::new();
        while let Some(matches) = slices.next().await? {
            for index in matches.in_listing_order() {
                matches.write_path(index, &mut upward, &mut path);
                visit(&path);
            }
        }
        Ok(slices.in_doubt)
    }
}

/// What a search looks for, and what it knows about the ages of zxids.
#[derive(Clone)]
pub(super) struct Search {
    root: String,
    filter: Filter,
    age: AgeTest,
}

impl Search {
    /// With a minimum age, the time since which no match has changed.
    pub(super) fn cutoff_ms(&self) -> Option<i64> {
        self.age.older.as_ref().map(|it| it.time_ms)
    }

    /// With a minimum age, the highest zxid that is known to have it.
    pub(super) fn last_old_zxid(&self) -> Option<Zxid> {
        self.age.older.as_ref().map(|it| it.last_old)
    }
}

/// The test of the age, which is decided only after the walk.
#[derive(Clone)]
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
    /// A subtree is as young as its youngest znode, so none of them is too old by itself.
    fn screen(&self, path: &str, stat: &Stat, is_subtree: bool) -> Option<Facts> {
        let is_too_young = self.older.as_ref().is_some_and(|it| stat.mtime > it.time_ms);
        let looks_too_old = self.younger.as_ref().is_some_and(|it| stat.mtime <= it.time_ms);
        if is_too_young || looks_too_old && stat.pzxid <= stat.mzxid && !is_subtree {
            return None;
        }

        let memory_bytes = ZnodeSize::from_stat(stat).memory_bytes(path);
        Some(Facts {
            last_change: last_change(stat),
            memory_bytes: u32::try_from(memory_bytes).unwrap_or(u32::MAX),
            znodes: 1,
            looks_too_old,
            is_ephemeral: stat.ephemeral_owner != 0,
            has_children: stat.num_children > 0,
            has_data: stat.data_length > 0,
            is_subtree,
            is_too_large: false,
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

    /// Unmarks the candidates that fail the test. Returns how many of them may be old enough.
    fn decide(&self, matches: &mut Matches) -> u64 {
        let mut in_doubt = 0;
        for node in &mut matches.nodes {
            let Some(facts) = &node.facts else { continue };
            let [at_older, at_younger] = self.ages(facts);
            if at_older != Age::Old || at_younger == Age::Old {
                node.facts = None;
            }
            in_doubt += u64::from(at_older == Age::InDoubt);
        }
        in_doubt
    }

    fn has_doubts(&self, matches: &Matches) -> bool {
        let mut candidates = matches.nodes.iter().filter_map(|it| it.facts.as_ref());
        candidates.any(|it| self.ages(it).contains(&Age::InDoubt))
    }

    /// Reads up to `budget` znodes outside the subtree at `root`, for their times.
    async fn observe_outside(
        &mut self,
        client: &Client,
        root: &str,
        member: Option<&Member>,
        budget: u64,
    ) -> CommandResult {
        let root = root.to_owned();
        let descends = move |path: &str, stat: &Stat| {
            path != root && u64::from(stat.num_children.unsigned_abs()) <= budget
        };

        let progress = &mut |_, _| {};
        let mut walk = match StatWalk::open(client, "/", member, descends, Some(progress)).await {
            Err(error) if error.code == Some(ErrorCode::NoAuth) => return Ok(()),
            walk => walk?,
        };
        while walk.walk.read < budget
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

/// One walk of a search, which yields the candidates: the znodes that match unless they are too
/// young.
struct Pass<'a> {
    /// Its test of the age learns from each znode.
    search: Search,
    walk: StatWalk<'a>,
    chroot: Chroot,
    recognizer: Recognizer,
    subtrees: Subtrees,
    is_complete: bool,
}

impl<'a> Pass<'a> {
    async fn open(
        client: &Client,
        search: Search,
        progress: Option<WalkProgress<'a>>,
    ) -> CommandResult<Pass<'a>> {
        let Search { root, filter, .. } = search.clone();
        let root_levels = levels(&root);
        let descends = move |path: &str, _: &Stat| {
            filter.depth.below.is_none_or(|too_deep| levels(path) - root_levels + 1 < too_deep)
                || filter.takes_subtrees && filter.find_subtree(&root, path).is_some()
        };

        let member = search.filter.member.as_ref();
        Ok(Pass {
            walk: StatWalk::open(client, &search.root, member, descends, progress).await?,
            search,
            chroot: Chroot::of(&client.chroot()),
            recognizer: Recognizer::default(),
            subtrees: Subtrees::default(),
            is_complete: false,
        })
    }

    /// Walks on until the candidates fill a member's share of the memory, or else to the end.
    async fn next_slice(&mut self) -> CommandResult<Matches> {
        let Search { root, filter, .. } = &self.search;
        let bytes_max = filter.member.as_ref().map_or(usize::MAX, Member::share_bytes);
        let mut matches = Matches::new(root, filter.name_bytes_max.unwrap_or(usize::MAX))?;

        loop {
            let next = self.walk.next().await?;
            let next_path = next.as_ref().map(|(path, _)| path.as_str());
            while let Some((root, facts)) = self.subtrees.take_complete(next_path) {
                matches.push(&root, facts)?;
            }

            match next {
                Some((path, stat)) => self.add(&path, stat.as_ref(), &mut matches)?,
                None => self.is_complete = true,
            }
            if self.is_complete || matches.memory_bytes() > bytes_max {
                return Ok(matches);
            }
        }
    }

    fn add(&mut self, path: &str, stat: Option<&Stat>, matches: &mut Matches) -> CommandResult {
        let Search { root, filter, age } = &mut self.search;
        self.chroot.observe(&mut self.recognizer, path);
        if let Some(stat) = stat {
            age.observe(path, stat);
        }

        if filter.takes_subtrees {
            if let Some(top) = filter.find_subtree(root, path) {
                self.subtrees.add(top, path, stat.and_then(|stat| age.screen(path, stat, true)));
            }
            return Ok(());
        }

        let name = path.rsplit('/').next().unwrap_or_default();
        if filter.accepts(name, levels(path) - levels(root), stat)
            && let Some(facts) = age.screen(path, &stat.copied().unwrap_or_default(), false)
        {
            matches.push(path, facts)?;
        }
        Ok(())
    }
}

/// The matches of a completed search, a slice at a time.
pub(super) struct Slices<'a> {
    /// What the first walk has learned. A later one adds nothing to it, so that a cleanup deletes
    /// no more than its plan has counted.
    age: AgeTest,
    kept: Option<Matches>,
    pass: Option<Pass<'a>>,
    /// The znodes so far that would match, if they were known to be old enough.
    pub(super) in_doubt: u64,
}

impl<'a> Slices<'a> {
    /// Yields `kept`. Without it, walks the subtree again.
    pub(super) async fn open(
        client: &Client,
        search: &Search,
        kept: Option<Matches>,
        progress: Option<WalkProgress<'a>>,
    ) -> CommandResult<Slices<'a>> {
        let pass = match kept {
            Some(_) => None,
            None => Some(Pass::open(client, search.clone(), progress).await?),
        };
        Ok(Slices { age: search.age.clone(), kept, pass, in_doubt: 0 })
    }

    pub(super) async fn next(&mut self) -> CommandResult<Option<Matches>> {
        let mut slice = match &mut self.pass {
            Some(pass) if !pass.is_complete => Some(pass.next_slice().await?),
            _ => self.kept.take(),
        };

        if let Some(matches) = &mut slice {
            self.in_doubt += self.age.decide(matches);
        }
        Ok(slice)
    }
}

/// Searches the subtree at `root`, which may match too. Dropping the future cancels the walk.
pub async fn find(
    client: &Client,
    root: &str,
    filter: &Filter,
    progress: WalkProgress<'_>,
) -> CommandResult<Found> {
    let age = AgeTest::new(client, filter.age_ms);
    let search = Search { root: root.to_owned(), filter: filter.clone(), age };
    let mut pass = Pass::open(client, search, Some(progress)).await?;

    // Any later znode can settle the age of a candidate, so the walk ends even if none is kept.
    let matches = Some(pass.next_slice().await?).filter(|_| pass.is_complete);
    while !pass.is_complete {
        pass.next_slice().await?;
    }

    let Pass { mut search, walk: StatWalk { mut walk, .. }, recognizer, .. } = pass;
    let scanned = walk.read;
    let unreadable = std::mem::take(&mut walk.unreadable);
    // This erases the progress bar before the next walk draws one.
    drop(walk);

    let tests_age = filter.age_ms != Range::default();
    if matches.as_ref().map_or(tests_age, |matches| search.age.has_doubts(matches)) {
        let budget = scanned.max(OUTSIDE_ZNODES_MIN);
        search.age.observe_outside(client, root, filter.member.as_ref(), budget).await?;
    }

    Ok(Found { search, matches, applications: recognizer.finish(), scanned, unreadable })
}
