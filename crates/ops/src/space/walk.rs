//! Walks the stats of a subtree, past the znodes that ACLs hide.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use inspect::applications::{Applications, Recognizer};
use inspect::usage::{Totals, Usage, ZnodeSize};
use rookeeper_client::{Client, ErrorCode, ReadError, Stat};
use serde::Serialize;

use super::owners::find_owners;
use crate::Progress;
use crate::error::PathContext;
use crate::subtree::{SubtreeStream, check_exists};
use crate::undo::Chroot;

/// A stream lists dozens of directories ahead. A wider one than this is listed only in its turn,
/// or both the client and the server would hold that many long lists at once.
const READ_AHEAD_CHILDREN_MAX: i32 = 512;

/// The number of paths that stand for a longer list.
pub(super) const SAMPLES_MAX: usize = 10;

/// Receives the number of znodes that were read, and of those that are known so far.
pub type WalkProgress<'a> = &'a mut (dyn FnMut(u64, u64) + Send);

/// The znodes that a session may not read. Nothing is known about their descendants.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Unreadable {
    /// Their number.
    pub count: u64,
    /// The first of their paths.
    pub samples: Vec<String>,
}

impl Unreadable {
    fn record(&mut self, path: &str) {
        self.count += 1;
        if self.samples.len() < SAMPLES_MAX {
            self.samples.push(path.to_owned());
        }
    }

    /// Fails if there are any, because the result of the walk is then incomplete.
    pub fn check(&self) -> CommandResult {
        if self.count == 0 {
            return Ok(());
        }

        let paths = self.samples.join(", ");
        let more = match self.count - self.samples.len() as u64 {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Err(CommandError::new(format!(
            "Insufficient permission : {}{more}; the result lacks what is in and below them",
            escape_field(&paths)
        )))
    }
}

/// What a walk finds at a path.
enum Entry {
    /// A znode, with the number of its children that the walk will read.
    Znode(Stat, usize),
    /// A directory that is not listed yet, because it is wide.
    Wide,
    Unreadable,
    /// It was deleted after its parent was listed.
    Gone,
}

/// Decides whether a walk lists a directory.
type Descends = Arc<dyn Fn(&str, &Stat) -> bool + Send + Sync>;

/// The znodes of a subtree. Only paths that start with a directory's come between it and its
/// descendants.
pub(super) struct StatWalk<'a> {
    client: Client,
    descends: Descends,
    /// The stream of the root, and one for each wide directory that the walk is in.
    streams: Vec<SubtreeStream<Entry>>,
    bar: Progress,
    progress: WalkProgress<'a>,
    pub(super) read: u64,
    known: u64,
    pub(super) unreadable: Unreadable,
}

impl<'a> StatWalk<'a> {
    /// Starts a walk that lists the directories for which `descends` holds.
    pub(super) async fn open(
        client: &Client,
        root: &str,
        descends: impl Fn(&str, &Stat) -> bool + Send + Sync + 'static,
        progress: WalkProgress<'a>,
    ) -> CommandResult<StatWalk<'a>> {
        check_exists(client, root).await?;

        let mut walk = StatWalk {
            client: client.clone(),
            descends: Arc::new(descends),
            streams: Vec::new(),
            bar: Progress::new("reading", 1),
            progress,
            read: 0,
            known: 1,
            unreadable: Unreadable::default(),
        };
        walk.enter(root);
        Ok(walk)
    }

    fn enter(&mut self, root: &str) {
        let descends = self.descends.clone();
        let root_bytes = root.len();
        let read = move |client: Client, path: String| {
            let descends = descends.clone();
            async move {
                let read = read_entry(&client, &path, path.len() == root_bytes, descends).await;
                read.or_else(|error| match error.code {
                    Some(ErrorCode::NoNode) => Ok((Entry::Gone, Vec::new())),
                    Some(ErrorCode::NoAuth) => Ok((Entry::Unreadable, Vec::new())),
                    _ => Err(error),
                })
            }
        };

        self.streams.push(SubtreeStream::start(&self.client, root, |_| 0, read));
    }

    /// Returns the next znode. One that this session may not read has no stat.
    pub(super) async fn next(&mut self) -> CommandResult<Option<(String, Option<Stat>)>> {
        while let Some(stream) = self.streams.last_mut() {
            match stream.next().await? {
                None => drop(self.streams.pop()),
                Some((path, Entry::Wide)) => self.enter(&path),
                Some((_, Entry::Gone)) => self.count_read(0),
                Some((path, Entry::Znode(stat, children))) => {
                    self.count_read(children);
                    return Ok(Some((path, Some(stat))));
                }
                Some((path, Entry::Unreadable)) => {
                    self.count_read(0);
                    self.unreadable.record(&path);
                    return Ok(Some((path, None)));
                }
            }
        }
        Ok(None)
    }

    fn count_read(&mut self, children: usize) {
        self.read += 1;
        self.known += children as u64;
        self.bar.advance(1, children);
        (self.progress)(self.read, self.known);
    }
}

/// Also returns the names of the children to read.
async fn read_entry(
    client: &Client,
    path: &str,
    is_stream_root: bool,
    descends: Descends,
) -> CommandResult<(Entry, Vec<String>)> {
    let Some(stat) = client.exists(path).await.for_path(path)? else {
        return Ok((Entry::Gone, Vec::new()));
    };
    if stat.num_children == 0 || !descends(path, &stat) {
        return Ok((Entry::Znode(stat, 0), Vec::new()));
    }
    if stat.num_children > READ_AHEAD_CHILDREN_MAX && !is_stream_root {
        return Ok((Entry::Wide, Vec::new()));
    }

    let children = client.children(path).await.for_path(path)?;
    Ok((Entry::Znode(children.stat, children.names.len()), children.names))
}

/// The result of [`measure`].
pub struct Measured {
    /// The sums of the whole subtree.
    pub total: Usage,
    /// What the walk could not see.
    pub unreadable: Unreadable,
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
    progress: WalkProgress<'_>,
    each: impl FnMut(Usage),
) -> CommandResult<Measured> {
    let chroot = Chroot::of(&client.chroot());
    let mut recognizer = Recognizer::default();
    let mut totals = Totals::new(each);

    let mut walk = StatWalk::open(client, root, |_, _| true, progress).await?;
    while let Some((path, stat)) = walk.next().await? {
        recognizer.observe(&chroot.to_server(&path));
        totals.add(&path, stat.as_ref().map(ZnodeSize::from_stat));
    }

    let total = totals.finish().ok_or(ReadError::NoNode).for_path(root)?;
    Ok(Measured { total, unreadable: walk.unreadable, applications: recognizer.finish(), chroot })
}
