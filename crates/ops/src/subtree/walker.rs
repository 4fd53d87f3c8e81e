//! The task that makes the requests of a walk.
//!
//! Each round takes the lowest paths, reads their stats in one batch, and lists the directories
//! among them in another. Data is read last, when the order and the sizes are known.

use command::{CommandError, CommandResult};
use rookeeper_client::{Children, Client, Metadata, Node, ReadError, Stat};
use tokio::sync::mpsc;

use super::counters::lowest_number;
use super::frontier::{Frontier, Item, State};
use super::member::StoredNames;
use super::walk::{Batch, Descent, Detail, Entry, Found, Rules, WalkError, Znode};
use super::znode::join;
use crate::error::{PathContext, is_refused_list, read_error};
use crate::paths::is_within;

/// The most reads in flight. Other clients of Apache ZooKeeper wait behind them.
pub(crate) const BATCH_ZNODES: usize = 500;

/// A batch of reads ends early once its data has this size.
const DATA_BYTES_MAX: usize = 1 << 20;

/// A round ends early once its paths have this size. Each is copied several times on its way.
const PATH_BYTES_MAX: usize = 64 << 10;

/// How many paths a round looks ahead, and how many more its lists may add. A wider directory is
/// listed alone, or both the client and the server would hold many long lists at once.
const LOOKAHEAD_ZNODES: usize = 2000;

/// How often a znode is read that keeps changing between the reads of its ACL and its data.
const ATTEMPTS: usize = 20;

/// A part of the walk that must end before the one before it goes on.
struct Level {
    frontier: Frontier,
    /// The source of its later paths, if the part is a directory that is read from the files.
    stored: Option<StoredNames>,
}

pub(super) struct Walker {
    client: Client,
    rules: Rules,
    levels: Vec<Level>,
    /// The paths of one round. The vector is kept for its memory.
    window: Vec<Item>,
    /// The directories that were listed and then could not be read. Their descendants are dropped.
    lost: Vec<String>,
}

impl Walker {
    pub(super) fn new(client: Client, roots: &[&str], rules: Rules) -> Walker {
        let unread = |root: &&str| Item { path: (*root).to_owned(), state: State::Unread(None) };
        let level =
            Level { frontier: Frontier::new(roots.iter().map(unread).collect()), stored: None };
        Walker { client, rules, levels: vec![level], window: Vec::new(), lost: Vec::new() }
    }

    pub(super) async fn run(mut self, batches: mpsc::Sender<Batch>) {
        // A send fails only if the walk was dropped, which also cancels this task.
        let ended = self.send_entries(&batches).await;
        let _ = batches.send(ended.map(|()| Vec::new())).await;
    }

    async fn send_entries(&mut self, batches: &mpsc::Sender<Batch>) -> Result<(), WalkError> {
        while !self.levels.is_empty() {
            let mut ready = Vec::with_capacity(BATCH_ZNODES);
            while !is_batch(&ready) && !self.levels.is_empty() {
                self.advance(&mut ready).await?;
            }

            while !ready.is_empty() {
                let batch = match self.rules.detail {
                    Detail::Stat | Detail::Metadata => std::mem::take(&mut ready),
                    Detail::PersistentData | Detail::AllData => self.read_data(&mut ready).await?,
                };
                if !batch.is_empty() {
                    let _ = batches.send(Ok(batch)).await;
                }
            }
        }
        Ok(())
    }

    /// Makes one round, and adds the entries that no unread path precedes to `ready`.
    async fn advance(&mut self, ready: &mut Vec<Entry>) -> Result<(), WalkError> {
        let Some(mut level) = self.levels.pop() else { return Ok(()) };
        if level.frontier.is_empty() && !level.refill().await? {
            return Ok(());
        }

        self.fill_window(&mut level.frontier);
        self.read_stats().await?;
        self.list_directories(&mut level.frontier).await?;

        let stored = self.take_ready(&mut level.frontier, ready);
        self.levels.push(level);
        if let Some((member, directory)) = self.rules.member.as_ref().zip(stored) {
            let stored = Some(member.read_names(&directory)?);
            self.levels.push(Level { frontier: Frontier::new(Vec::new()), stored });
        }
        Ok(())
    }

    fn fill_window(&mut self, frontier: &mut Frontier) {
        let unread_max = match self.rules.detail {
            Detail::Stat => BATCH_ZNODES,
            _ => self.rules.unsized_replies_max,
        };

        let mut unread = 0;
        let mut bytes = 0;
        while unread < unread_max
            && bytes < PATH_BYTES_MAX
            && self.window.len() < LOOKAHEAD_ZNODES
            && let Some(item) = frontier.pop()
        {
            unread += usize::from(matches!(item.state, State::Unread(_)));
            bytes += item.path.len();
            self.window.push(item);
        }
    }

    async fn read_stats(&mut self) -> CommandResult {
        let is_unread = |item: &Item| matches!(item.state, State::Unread(_));
        let paths = self.window.iter().filter(|it| is_unread(it)).map(|item| &item.path);

        if self.rules.detail == Detail::Stat {
            let stats = self.client.stat_each(paths);
            let znode = |stat| Znode { stat, ..Znode::default() };
            self.record_stats(stats.await.into_iter().map(|read| read.map(znode)))
        } else {
            let metadata = self.client.metadata_each(paths);
            self.record_stats(metadata.await.into_iter().map(|read| read.map(described)))
        }
    }

    fn record_stats(
        &mut self,
        mut reads: impl Iterator<Item = Result<Znode, ReadError>>,
    ) -> CommandResult {
        for Item { path, state } in &mut self.window {
            let State::Unread(created) = *state else { continue };
            *state = match reads.next().expect("each unread path was read") {
                // The files also have the names of deleted znodes, and of earlier ones.
                Ok(znode) if created.is_some_and(|it| it != znode.stat.czxid) => State::Gone,
                Ok(znode) if znode.stat.num_children == 0 => State::Done(Found::Znode(znode)),
                Ok(znode) => match (self.rules.descend)(path, &znode.stat) {
                    Descent::Skip => State::Done(Found::Znode(znode)),
                    descent => State::Unlisted(znode, descent),
                },
                Err(ReadError::NoNode) => State::Gone,
                Err(ReadError::NoAuth) => State::Done(Found::Unreadable),
                Err(error) => return Err(read_error(&error, path)),
            };
        }
        Ok(())
    }

    async fn list_directories(&mut self, frontier: &mut Frontier) -> Result<(), WalkError> {
        let chosen = self.choose_directories().await;
        let lists = self.client.children_each(chosen.iter().map(|it| &self.window[*it].path));

        for (index, list) in chosen.iter().zip(lists.await) {
            let Item { path, state } = &mut self.window[*index];
            let State::Unlisted(mut znode, descent) = std::mem::replace(state, State::Gone) else {
                unreachable!("only unlisted directories are chosen");
            };

            *state = match list {
                Ok(Children { mut names, stat }) => {
                    if self.rules.skips_reserved && path == "/" {
                        names.retain(|name| name != "zookeeper");
                    }
                    znode.children = names.len();

                    // The stat that came with an ACL is later compared with that of the data.
                    match self.rules.detail {
                        Detail::Stat => znode.stat = stat,
                        _ => znode.lowest_number = lowest_number(&names),
                    }
                    frontier.add_children(path, names, descent);
                    State::Done(Found::Znode(znode))
                }
                Err(ReadError::NoNode) => State::Gone,
                Err(ReadError::NoAuth) => State::Done(Found::Unreadable),
                // A few children can have huge names, or the server may have no memory left.
                Err(error) if self.rules.member.is_some() && is_refused_list(error.code()) => {
                    State::Stored(znode)
                }
                Err(error) => return Err(WalkError::List(path.clone(), error)),
            };
        }
        Ok(())
    }

    /// Returns the places in the window of the directories to list now.
    async fn choose_directories(&mut self) -> Vec<usize> {
        let mut chosen = Vec::new();
        let mut children = 0;
        for (index, Item { path, state }) in self.window.iter_mut().enumerate() {
            let State::Unlisted(znode, _) = state else { continue };
            let count = count_children(&znode.stat);
            if let Some(member) = &self.rules.member
                && !member.can_list(path, count).await
            {
                *state = State::Stored(std::mem::take(znode));
                continue;
            }

            children += count;
            let is_full =
                children > LOOKAHEAD_ZNODES || chosen.len() >= self.rules.unsized_replies_max;
            if is_full && !chosen.is_empty() {
                break;
            }
            chosen.push(index);
        }
        chosen
    }

    /// Empties the window. Returns the last entry's path, if its children must come from the files.
    fn take_ready(&mut self, frontier: &mut Frontier, ready: &mut Vec<Entry>) -> Option<String> {
        let is_ready = |item: &Item| {
            !matches!(item.state, State::Unread(_) | State::Unlisted(..))
                && frontier.precedes_children(&item.path)
        };
        let count = self.window.iter().take_while(|item| is_ready(item)).count();

        let mut items = self.window.drain(..);
        let mut stored = None;
        for Item { path, state } in items.by_ref().take(count) {
            match state {
                State::Done(found) => ready.push(Entry { path, found }),
                State::Stored(mut znode) => {
                    znode.children = count_children(&znode.stat);
                    ready.push(Entry { path: path.clone(), found: Found::Znode(znode) });
                    stored = Some(path);
                    break;
                }
                State::Gone | State::Unread(_) | State::Unlisted(..) => {}
            }
        }

        frontier.put_back(items);
        stored
    }

    /// Takes the first entries that make a batch, and reads their data.
    async fn read_data(&mut self, ready: &mut Vec<Entry>) -> CommandResult<Vec<Entry>> {
        let reads_ephemerals = self.rules.detail == Detail::AllData;
        let data_bytes = |entry: &Entry| match &entry.found {
            Found::Znode(Znode { stat, .. }) if reads_ephemerals || stat.ephemeral_owner == 0 => {
                Some(stat.data_length.unsigned_abs() as usize)
            }
            Found::Znode(_) | Found::Name | Found::Unreadable => None,
        };
        let count = batch_length(ready.iter().map(|entry| data_bytes(entry).unwrap_or(0)));

        let with_data = ready[..count].iter().filter(|entry| data_bytes(entry).is_some());
        let nodes = self.client.get_each(with_data.map(|entry| &entry.path));
        let mut nodes = nodes.await.into_iter();

        let mut batch = Vec::with_capacity(count);
        for entry in ready.drain(..count) {
            let node = data_bytes(&entry).and_then(|_| nodes.next());
            let Entry { path, found } = entry;
            self.lost.retain(|directory| path.starts_with(directory));
            if self.lost.iter().any(|directory| is_within(&path, directory)) {
                continue;
            }

            let found = match (found, node) {
                (Found::Znode(znode), Some(Ok(node))) if is_same(&znode.stat, &node.stat) => {
                    Some(Found::Znode(with_node(znode, node)))
                }
                (Found::Znode(znode), Some(read)) => {
                    Box::pin(self.handle_change(&path, znode, read)).await?
                }
                (found, _) => Some(found),
            };
            batch.extend(found.map(|found| Entry { path, found }));
        }
        Ok(batch)
    }

    /// Handles a znode that was deleted or replaced, or has got another ACL, before its data was read.
    async fn handle_change(
        &mut self,
        path: &str,
        mut znode: Znode,
        mut read: Result<Node, ReadError>,
    ) -> CommandResult<Option<Found>> {
        let Znode { children, lowest_number, .. } = znode;
        for _ in 0..ATTEMPTS {
            let found = match read {
                Ok(node) if is_same(&znode.stat, &node.stat) => {
                    Some(Found::Znode(Znode { children, lowest_number, ..with_node(znode, node) }))
                }
                Ok(_) => {
                    let (metadata, node) =
                        tokio::join!(read_metadata(&self.client, path), self.client.get(path));
                    read = metadata.map(|it| znode = described(it)).and(node);
                    continue;
                }
                Err(ReadError::NoNode) => None,
                Err(ReadError::NoAuth) => Some(Found::Unreadable),
                Err(error) => return Err(error).for_path(path),
            };

            // Its children may have been created again since, but a copy would lack their parent.
            if !matches!(&found, Some(Found::Znode(it)) if it.stat.ephemeral_owner == 0) {
                self.lost.push(path.to_owned());
            }
            return Ok(found);
        }
        Err(CommandError::new(format!("{path} is replaced faster than it can be read")))
    }
}

impl Level {
    /// Takes the next names from the files. Returns false if there are none.
    async fn refill(&mut self) -> CommandResult<bool> {
        let Some(stored) = &mut self.stored else { return Ok(false) };
        let Some(names) = stored.next_batch().await? else { return Ok(false) };

        let item = |(name, created)| Item {
            path: join(&stored.parent, &format!("/{name}")),
            state: State::Unread(Some(created)),
        };
        self.frontier = Frontier::new(names.into_iter().map(item).collect());
        Ok(true)
    }
}

/// True if the entries are enough to be passed on. With long paths, a few are.
fn is_batch(ready: &[Entry]) -> bool {
    ready.len() >= BATCH_ZNODES / 2
        || ready.iter().map(|entry| entry.path.len()).sum::<usize>() >= PATH_BYTES_MAX / 2
}

/// Returns how many of the first values with these sizes make a batch of reads.
pub(super) fn batch_length(sizes: impl Iterator<Item = usize>) -> usize {
    let mut bytes = 0;
    let has_room = |size: &usize| {
        let has_room = bytes < DATA_BYTES_MAX;
        bytes += size;
        has_room
    };
    sizes.take(BATCH_ZNODES).take_while(has_room).count()
}

pub(super) async fn read_metadata(client: &Client, path: &str) -> Result<Metadata, ReadError> {
    client.metadata_each([path]).await.pop().expect("each path has a result")
}

fn described(Metadata { acl, stat, lifetime, .. }: Metadata) -> Znode {
    Znode { stat, acl: Some(acl), lifetime, ..Znode::default() }
}

fn with_node(znode: Znode, Node { data, is_null, stat }: Node) -> Znode {
    Znode { stat, data: (!is_null).then_some(data), ..znode }
}

/// True if both stats are of one znode with one ACL.
fn is_same(one: &Stat, other: &Stat) -> bool {
    (one.czxid, one.aversion) == (other.czxid, other.aversion)
}

fn count_children(stat: &Stat) -> usize {
    stat.num_children.unsigned_abs() as usize
}
