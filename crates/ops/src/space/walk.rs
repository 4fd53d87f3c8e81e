//! Walks the stats of a subtree, past the znodes that ACLs hide, and adds them up.

use command::CommandResult;
use inspect::applications::{Applications, Recognizer};
use inspect::usage::{Totals, Usage, ZnodeSize};
use rookeeper_client::{Client, ReadError, Stat};

use super::owners::find_owners;
use crate::error::PathContext;
use crate::subtree::{Descent, Detail, Entry, Found, Member, PathSample, Rules, Walk};
use crate::undo::Chroot;

/// Receives the number of znodes that were read, and of those that are known so far.
pub type WalkProgress<'a> = &'a mut (dyn FnMut(u64, u64) + Send);

/// A walk of stats that reports its progress.
pub(super) struct StatWalk<'a> {
    pub(super) walk: Walk,
    progress: Option<WalkProgress<'a>>,
}

impl<'a> StatWalk<'a> {
    /// Starts a walk that lists the directories for which `descends` holds. Without `progress`, it
    /// draws no bar either.
    pub(super) async fn open(
        client: &Client,
        root: &str,
        member: Option<&Member>,
        descends: impl Fn(&str, &Stat) -> bool + Send + Sync + 'static,
        progress: Option<WalkProgress<'a>>,
    ) -> CommandResult<StatWalk<'a>> {
        let descend = move |path: &str, stat: &Stat| {
            if descends(path, stat) { Descent::Read } else { Descent::Skip }
        };
        let rules = Rules {
            descend: Box::new(descend),
            member: member.cloned(),
            shows_progress: progress.is_some(),
            ..Rules::new(Detail::Stat)
        };
        Ok(StatWalk { walk: Walk::open(client, root, rules).await?, progress })
    }

    /// Returns the next znode. One that this session may not read has no stat.
    pub(super) async fn next(&mut self) -> CommandResult<Option<(String, Option<Stat>)>> {
        let Some(Entry { path, found }) = self.walk.next().await? else { return Ok(None) };
        if let Some(progress) = &mut self.progress {
            progress(self.walk.read, self.walk.known);
        }
        Ok(Some((path, if let Found::Znode(znode) = found { Some(znode.stat) } else { None })))
    }
}

/// The result of [`measure`].
pub struct Measured {
    /// The sums of the whole subtree.
    pub total: Usage,
    /// What the walk could not see.
    pub unreadable: PathSample,
    /// The applications whose roots lie in the subtree.
    pub applications: Applications,
    /// What the paths of the sums are relative to.
    pub chroot: Chroot,
}

impl Measured {
    /// Adds the applications that the subtree lies in. `top` is a session without a chroot.
    pub async fn find_owners(&mut self, top: &Client) -> CommandResult {
        find_owners(top, &self.chroot.to_server(&self.total.path), &mut self.applications).await
    }

    /// The applications that own any znode of a measured subtree.
    #[must_use]
    pub fn applications_in(&self, usage: &Usage) -> Vec<&'static str> {
        Vec::from_iter(self.applications.in_subtree(&self.chroot.to_server(&usage.path)))
    }
}

/// Adds up the subtree at `root`, and passes each subtree below it to `each`. Dropping the future
/// cancels the walk.
pub async fn measure(
    client: &Client,
    root: &str,
    member: Option<&Member>,
    progress: WalkProgress<'_>,
    each: impl FnMut(Usage),
) -> CommandResult<Measured> {
    let chroot = Chroot::of(&client.chroot());
    let mut recognizer = Recognizer::default();
    let mut totals = Totals::new(each);

    let mut walk = StatWalk::open(client, root, member, |_, _| true, Some(progress)).await?;
    while let Some((path, stat)) = walk.next().await? {
        chroot.observe(&mut recognizer, &path);
        totals.add(&path, stat.as_ref().map(ZnodeSize::from_stat));
    }

    let total = totals.finish().ok_or(ReadError::NoNode).for_path(root)?;
    Ok(Measured {
        total,
        unreadable: walk.walk.unreadable,
        applications: recognizer.finish(),
        chroot,
    })
}
