//! Walks the stats of a subtree, past the znodes that ACLs hide.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use inspect::applications::{Applications, Recognizer};
use inspect::usage::{Totals, Usage, ZnodeSize};
use rookeeper_client::{Client, ErrorCode, ReadError, Stat, Zxid};
use serde::Serialize;

use super::member::{Member, NameBatch, StoredNames};
use super::owners::find_owners;
use crate::Progress;
use crate::error::{PathContext, is_refused_list};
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
    /// Adds one.
    pub fn record(&mut self, path: &str) {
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
    /// A directory whose names must come from the files, with the number of its children.
    Stored(Stat, usize),
    Unreadable,
    /// It was deleted after its parent was listed.
    Gone,
    /// The root of a stream over stored names, which the walk has returned already, or a stored
    /// name that is outdated.
    Skipped,
}

/// Decides whether a walk lists a directory.
type Descends = Box<dyn Fn(&str, &Stat) -> bool + Send + Sync>;

/// What all reads of a walk share.
struct Rules {
    descends: Descends,
    member: Option<Member>,
}

/// A part of a walk that must end before the walk goes on.
enum Level {
    Stream(SubtreeStream<Entry>),
    Stored(StoredNames),
}

/// The znodes of a subtree. Only paths that start with a directory's come between it and its
/// descendants.
pub(super) struct StatWalk<'a> {
    client: Client,
    rules: Arc<Rules>,
    /// The stream of the root, and a level or two for each wide directory that the walk is in.
    levels: Vec<Level>,
    bar: Progress,
    progress: Option<WalkProgress<'a>>,
    pub(super) read: u64,
    known: u64,
    pub(super) unreadable: Unreadable,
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
        check_exists(client, root).await?;

        let mut walk = StatWalk {
            client: client.clone(),
            rules: Arc::new(Rules { descends: Box::new(descends), member: member.cloned() }),
            levels: Vec::new(),
            bar: if progress.is_some() { Progress::new("reading", 1) } else { Progress::hidden() },
            progress,
            read: 0,
            known: 1,
            unreadable: Unreadable::default(),
        };
        walk.enter(root, None);
        Ok(walk)
    }

    /// Starts a stream over the subtree at `root`, or only over its children in `stored`.
    fn enter(&mut self, root: &str, stored: Option<NameBatch>) {
        let root_bytes = root.len();
        let reader = Arc::new(Reader { rules: self.rules.clone(), root_bytes, stored });
        let read = move |client: Client, path: String| {
            let reader = reader.clone();
            async move {
                reader.read(&client, &path).await.or_else(|error| match error.code {
                    Some(ErrorCode::NoNode) => Ok((Entry::Gone, Vec::new())),
                    Some(ErrorCode::NoAuth) => Ok((Entry::Unreadable, Vec::new())),
                    _ => Err(error),
                })
            }
        };

        self.levels.push(Level::Stream(SubtreeStream::start(&self.client, root, |_| 0, read)));
    }

    /// Returns the next znode. One that this session may not read has no stat.
    pub(super) async fn next(&mut self) -> CommandResult<Option<(String, Option<Stat>)>> {
        while let Some((path, entry)) = self.next_entry().await? {
            match entry {
                Entry::Skipped => {}
                Entry::Wide => self.enter(&path, None),
                Entry::Gone => self.count_read(0),
                Entry::Znode(stat, children) => {
                    self.count_read(children);
                    return Ok(Some((path, Some(stat))));
                }
                Entry::Stored(stat, children) => {
                    let member = self.rules.member.as_ref().expect("only a member has files");
                    self.levels.push(Level::Stored(member.read_names(&path)?));
                    self.count_read(children);
                    return Ok(Some((path, Some(stat))));
                }
                Entry::Unreadable => {
                    self.count_read(0);
                    self.unreadable.record(&path);
                    return Ok(Some((path, None)));
                }
            }
        }
        Ok(None)
    }

    async fn next_entry(&mut self) -> CommandResult<Option<(String, Entry)>> {
        while let Some(level) = self.levels.last_mut() {
            match level {
                Level::Stream(stream) => {
                    if let Some(entry) = stream.next().await? {
                        return Ok(Some(entry));
                    }
                }
                Level::Stored(names) => {
                    if let Some(batch) = names.next_batch().await? {
                        let parent = names.parent.clone();
                        self.enter(&parent, Some(batch));
                        continue;
                    }
                }
            }
            self.levels.pop();
        }
        Ok(None)
    }

    fn count_read(&mut self, children: usize) {
        self.read += 1;
        self.known += children as u64;
        self.bar.advance(1, children);
        if let Some(progress) = &mut self.progress {
            progress(self.read, self.known);
        }
    }
}

/// Makes the requests of one stream.
struct Reader {
    rules: Arc<Rules>,
    /// The length of the path of the stream's root.
    root_bytes: usize,
    /// The children of the root to read, if they come from the files.
    stored: Option<NameBatch>,
}

impl Reader {
    /// Also returns the names of the children to read.
    async fn read(&self, client: &Client, path: &str) -> CommandResult<(Entry, Vec<String>)> {
        let is_stream_root = path.len() == self.root_bytes;
        if let Some(stored) = self.stored.as_ref().filter(|_| is_stream_root) {
            return Ok((Entry::Skipped, stored.keys().cloned().collect()));
        }

        let stat = client.exists(path).await.for_path(path)?;
        let entry = match (stat, self.find_stored(path)) {
            // The files also have the names of deleted znodes, which the directory does not count.
            (stat, Some(created)) if stat.is_none_or(|it| it.czxid != created) => Entry::Skipped,
            (None, _) => Entry::Gone,
            (Some(stat), _) if stat.num_children == 0 || !(self.rules.descends)(path, &stat) => {
                Entry::Znode(stat, 0)
            }
            (Some(stat), _) if stat.num_children > READ_AHEAD_CHILDREN_MAX && !is_stream_root => {
                Entry::Wide
            }
            (Some(stat), _) => return self.list(client, path, stat).await,
        };
        Ok((entry, Vec::new()))
    }

    /// The zxid with which the files have `path`, if its name comes from them.
    fn find_stored(&self, path: &str) -> Option<Zxid> {
        let stored = self.stored.as_ref()?;
        let (parent, name) = wire::path::split(path)?;
        stored.get(name).copied().filter(|_| parent.len() == self.root_bytes)
    }

    async fn list(
        &self,
        client: &Client,
        path: &str,
        stat: Stat,
    ) -> CommandResult<(Entry, Vec<String>)> {
        let member = self.rules.member.as_ref();
        let count = stat.num_children.unsigned_abs() as usize;
        let from_files = Ok((Entry::Stored(stat, count), Vec::new()));
        if let Some(member) = member
            && !member.can_list(path, count).await
        {
            return from_files;
        }

        match client.children(path).await.for_path(path) {
            // A few children can have huge names, or the server may have no memory left.
            Err(error) if member.is_some() && is_refused_list(error.code) => from_files,
            Err(error) => Err(error),
            Ok(list) => Ok((Entry::Znode(list.stat, list.names.len()), list.names)),
        }
    }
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
    member: Option<&Member>,
    progress: WalkProgress<'_>,
    each: impl FnMut(Usage),
) -> CommandResult<Measured> {
    let chroot = Chroot::of(&client.chroot());
    let mut recognizer = Recognizer::default();
    let mut totals = Totals::new(each);

    let mut walk = StatWalk::open(client, root, member, |_, _| true, Some(progress)).await?;
    while let Some((path, stat)) = walk.next().await? {
        recognizer.observe(&chroot.to_server(&path));
        totals.add(&path, stat.as_ref().map(ZnodeSize::from_stat));
    }

    let total = totals.finish().ok_or(ReadError::NoNode).for_path(root)?;
    Ok(Measured { total, unreadable: walk.unreadable, applications: recognizer.finish(), chroot })
}
