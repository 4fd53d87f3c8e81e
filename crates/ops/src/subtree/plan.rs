//! Compares a subtree with its target, and lists the writes. Whatever can be refused in advance is
//! refused here, before the first write.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, ErrorCode, Perms, ReadError};

use super::counters::{Children, Counters, Raise, children_by_parent, choose_jumps};
use super::walk::{TASK_ITEMS, error_of, for_each};
use super::znode::{NodeCopy, SharedAcl, counter_of, join};
use super::znodes::Znodes;
use crate::error::PathContext;
use crate::permissions::{self, Need};
use crate::{Progress, acl};

/// How a subtree is written.
#[derive(Clone, Copy)]
pub struct WriteOptions<'n> {
    /// True if existing znodes are overwritten. Otherwise they are an error.
    pub overwrite: bool,
    /// With [`Counters::None`], no counter is raised. Otherwise the znodes specify their counters.
    pub counters: Counters,
    /// Receives each way in which the result may surprise the user, before the first write.
    pub notify: &'n dyn Fn(&str),
    /// Receives a line before each interim ACL is set, and one after it is replaced.
    pub trace: &'n dyn Fn(&str),
}

/// A znode that exists at the target.
#[derive(Clone, Default)]
pub(super) struct Existing {
    /// Its ACL, if both that and the data are replaced.
    pub(super) old_acl: Option<SharedAcl>,
    pub(super) data_differs: bool,
    pub(super) acl_differs: bool,
    /// The znode may be ephemeral, or complete after an interrupted copy. It is not written.
    pub(super) is_unreadable: bool,
    /// Its ACL permits everything to every client.
    is_open: bool,
    counter: u32,
}

/// The writes for one znode.
pub(super) struct Step {
    pub(super) path: String,
    pub(super) node: NodeCopy,
    pub(super) existing: Option<Existing>,
    pub(super) new_children: u32,
    /// How the counter must advance before the new children are created.
    pub(super) raise: Option<Raise>,
}

impl Step {
    /// The permissions on the znode that the copy needs after it has set the znode's ACL.
    pub(super) fn needed_perms(&self) -> i32 {
        needed_perms(self.existing.as_ref(), self.new_children, self.raise.as_ref())
    }
}

fn needed_perms(existing: Option<&Existing>, new_children: u32, raise: Option<&Raise>) -> i32 {
    let mut perms = raise.map_or(0, Raise::perms);
    if existing.is_some_and(|it| it.data_differs) {
        perms |= Perms::WRITE;
    }
    if new_children > 0 {
        perms |= Perms::CREATE;
    }
    perms
}

/// What a znode needs besides its data and its ACL.
struct Parent {
    new_children: u32,
    raise: Option<Raise>,
}

/// The writes for a subtree. It refers to znodes by their index, and makes a [`Step`] only when that
/// is due, because a step is larger than most znodes.
pub(super) struct Plan<'a> {
    target: &'a str,
    znodes: &'a mut Znodes,
    /// One element per znode, or none at all if the target does not exist.
    existing: Vec<Option<Existing>>,
    parents: BTreeMap<usize, Parent>,
}

impl<'a> Plan<'a> {
    /// Reads the target. It changes no znode.
    pub(super) async fn new(
        client: &Client,
        target: &'a str,
        znodes: &'a mut Znodes,
        options: WriteOptions<'_>,
    ) -> CommandResult<Plan<'a>> {
        for (below, node) in znodes.iter().filter(|(_, node)| node.has_restricted_acl()) {
            let path = join(target, below);
            node.check_acl_not_masked(&path)?;
            if let Some(problem) = node.acl_entries().iter().find_map(acl::unusable_digest) {
                (options.notify)(&format!("{path}: {problem}"));
            }
        }

        let existing = inspect_target(client, target, znodes, options.overwrite).await?;
        check_unlisted_parents(client, target, znodes).await?;

        let mut plan = Plan { target, znodes, existing, parents: BTreeMap::new() };
        plan.parents = plan.find_parents(options);

        let raises = plan.parents.values_mut().filter_map(|parent| parent.raise.as_mut());
        choose_jumps(client, raises.collect()).await?;
        plan.check_permissions(client).await?;
        Ok(plan)
    }

    /// Fails if the ACL of an existing znode would stop the copy partway.
    async fn check_permissions(&self, client: &Client) -> CommandResult {
        let mut needs = self.unlisted_needs();
        // An ACL that the source specifies can give way to an interim one, with ADMIN permission.
        let mut avoidable = Vec::new();
        for (index, existing) in self.existing.iter().enumerate() {
            let Some(existing) = existing.as_ref().filter(|it| !it.is_open) else { continue };
            let parent = self.parents.get(&index);
            let new_children = parent.map_or(0, |it| it.new_children);
            let perms =
                needed_perms(Some(existing), new_children, parent.and_then(|it| it.raise.as_ref()));

            let path = join(self.target, self.znodes.path(index));
            if existing.acl_differs {
                needs.push(Need { path, perms: Perms::ADMIN });
            } else if perms != 0 {
                let has_acl = self.znodes.node(index).acl.is_some() && !existing.is_unreadable;
                if has_acl { &mut avoidable } else { &mut needs }.push(Need { path, perms });
            }
        }

        let denied = permissions::find_denied(client, avoidable).await?;
        needs.extend(denied.into_iter().map(|it| Need { perms: Perms::ADMIN, ..it }));
        permissions::check(client, needs).await
    }

    /// The permissions on the parents that get a child, and that an edited file leaves out.
    fn unlisted_needs(&self) -> Vec<Need> {
        let new = (0..self.existing.len()).filter(|index| self.existing(*index).is_none());
        let parents = new.filter_map(|index| Some(self.znodes.path(index).rsplit_once('/')?.0));
        let unlisted: BTreeSet<&str> = parents.filter(|it| self.znodes.get(it).is_none()).collect();

        let need = |below| Need { path: join(self.target, below), perms: Perms::CREATE };
        unlisted.into_iter().map(need).collect()
    }

    /// Returns the indexes of the znodes level by level, parents first.
    pub(super) fn levels(&self) -> Vec<Vec<Range<usize>>> {
        let mut levels: BTreeMap<usize, Vec<Range<usize>>> = BTreeMap::new();
        for (index, below) in self.znodes.paths().enumerate() {
            let level = levels.entry(below.matches('/').count()).or_default();
            match level.last_mut() {
                Some(run) if run.end == index => run.end += 1,
                Some(_) | None => level.push(index..index + 1),
            }
        }
        levels.into_values().collect()
    }

    /// The paths of the existing znodes that this client may not read.
    pub(super) fn unreadable_paths(&self) -> impl Iterator<Item = String> {
        let is_unreadable =
            |index: &usize| self.existing(*index).is_some_and(|it| it.is_unreadable);
        let indexes = (0..self.existing.len()).filter(is_unreadable);
        indexes.map(|index| join(self.target, self.znodes.path(index)))
    }

    /// Returns the writes for a znode, and moves its data and its ACL into them.
    pub(super) fn take_step(&mut self, index: usize) -> Step {
        let parent = self.parents.remove(&index);
        Step {
            path: join(self.target, self.znodes.path(index)),
            node: self.znodes.take(index),
            existing: self.existing(index).cloned(),
            new_children: parent.as_ref().map_or(0, |parent| parent.new_children),
            raise: parent.and_then(|parent| parent.raise),
        }
    }

    fn existing(&self, index: usize) -> Option<&Existing> {
        self.existing.get(index)?.as_ref()
    }

    /// Finds the znodes that get children, or whose counter must be raised.
    fn find_parents(&self, options: WriteOptions<'_>) -> BTreeMap<usize, Parent> {
        let children = children_by_parent(self.znodes);
        let mut existing_children: BTreeMap<&str, u32> = BTreeMap::new();
        for (below, _) in self.znodes.paths().zip(&self.existing).filter(|(_, it)| it.is_some()) {
            if let Some((parent, _)) = below.rsplit_once('/') {
                *existing_children.entry(parent).or_default() += 1;
            }
        }

        let mut parents = BTreeMap::new();
        for (index, (below, node)) in self.znodes.iter().enumerate() {
            let children = children.get(below).copied().unwrap_or_default();
            let new_children = children.count - existing_children.get(below).unwrap_or(&0);

            let existing = self.existing(index);
            let from = existing.map(|existing| existing.counter);
            let reached = from.unwrap_or(0).saturating_add(new_children);
            let steps = match existing.is_some_and(|existing| existing.is_unreadable) {
                true => 0,
                false => {
                    counter_steps((self.target, below), node.counter, reached, children, options)
                }
            };
            let raise = (steps > 0).then(|| Raise {
                parent: join(self.target, below),
                from,
                steps,
                new_children,
                jumps: false,
            });

            if new_children > 0 || raise.is_some() {
                parents.insert(index, Parent { new_children, raise });
            }
        }
        parents
    }
}

/// Returns how far a counter must be raised beyond `reached`, its value after the creates alone.
fn counter_steps(
    (target, below): (&str, &str),
    counter: Option<u32>,
    reached: u32,
    children: Children<'_>,
    options: WriteOptions<'_>,
) -> u32 {
    if options.counters == Counters::None {
        return 0;
    }

    let wanted = counter.unwrap_or(children.above_highest);
    let notice = match (counter, children.ignored) {
        (None, Some(child)) => Some(format!(
            "the counter stays below the digits that end {}, which look like a time or an id",
            join(target, child)
        )),
        (Some(_), _) if wanted.max(reached) < children.above_highest => Some(format!(
            "the counter is not above the highest child's number, {}, as in the source",
            children.above_highest - 1
        )),
        (Some(1..), _) if reached > wanted => {
            Some(format!("the counter will be {reached}, not {wanted}; it cannot be lowered"))
        }
        _ => None,
    };
    if let Some(notice) = notice {
        (options.notify)(&format!("{}: {notice}", join(target, below)));
    }

    wanted.saturating_sub(reached)
}

/// An edited file may leave out the parent of a znode, which the target must then have.
async fn check_unlisted_parents(client: &Client, target: &str, znodes: &Znodes) -> CommandResult {
    let parents = children_by_parent(znodes).into_keys();
    let unlisted = parents.filter(|below| znodes.get(below).is_none()).collect();

    let check = |below| {
        let client = client.clone();
        let path = join(target, below);
        async move {
            match client.acl(&path).await {
                // Creating a child takes no permission to read its parent.
                Ok(_) | Err(ReadError::NoAuth) => Ok(()),
                Err(ReadError::NoNode) => {
                    let missing = crate::request_error(Some(ErrorCode::NoNode), &"", &path);
                    Err(missing.with_line(
                        "nothing was written; create this parent, or add it to the file",
                    ))
                }
                Err(error) => Err(error).for_path(&path),
            }
        }
    };
    for_each(&mut Progress::hidden(), unlisted, error_of, check).await.into_iter().collect()
}

/// Returns what the target has in the place of each znode; nothing if the target does not exist.
async fn inspect_target(
    client: &Client,
    target: &str,
    znodes: &mut Znodes,
    overwrite: bool,
) -> CommandResult<Vec<Option<Existing>>> {
    client.sync(target).await.for_path(target)?;
    if client.acl(target).await.is_err_and(|error| error == ReadError::NoNode) {
        return Ok(Vec::new());
    }

    let mut progress = Progress::new("checking the target", znodes.len());
    let mut found = Vec::with_capacity(znodes.len());
    while found.len() < znodes.len() {
        // The requests run in another task, so each takes its znode along and returns it.
        let batch = (found.len()..znodes.len()).take(TASK_ITEMS).collect();
        let inspect_one = |index| {
            let client = client.clone();
            let path = join(target, znodes.path(index));
            let node = znodes.take(index);
            async move { Ok((inspect(&client, &path, &node, overwrite).await?, node)) }
        };

        let results = for_each(&mut progress, batch, error_of, inspect_one).await;
        for result in results {
            let (existing, node) = result?;
            *znodes.node_mut(found.len()) = node;
            found.push(existing);
        }
    }
    Ok(found)
}

/// Compares `node` with the znode at `path`, if that exists. Fails if it must not be overwritten.
pub(super) async fn inspect(
    client: &Client,
    path: &str,
    node: &NodeCopy,
    overwrite: bool,
) -> CommandResult<Option<Existing>> {
    let (acl, stat) = match client.acl(path).await {
        Err(ReadError::NoNode) => return Ok(None),
        // `/` always exists. Its data and ACL are handled after the copy.
        Ok((_, stat)) if !overwrite && path == "/" => {
            return Ok(Some(Existing { counter: counter_of(&stat), ..Existing::default() }));
        }
        Err(ReadError::NoAuth) if !overwrite && path == "/" => {
            return Ok(Some(Existing::default()));
        }
        // The copy would be deleted with the session that owns the znode.
        Ok((_, stat)) if stat.ephemeral_owner != 0 && overwrite => {
            return Err(CommandError::new(format!("{path} is ephemeral; nothing was written")));
        }
        Ok(_) | Err(ReadError::NoAuth) if !overwrite => {
            let exists = crate::request_error(Some(ErrorCode::NodeExists), &"", path);
            return Err(exists.with_line("nothing was written; -f overwrites existing znodes"));
        }
        Err(ReadError::NoAuth) => {
            return Ok(Some(Existing { is_unreadable: true, ..Existing::default() }));
        }
        read => read.for_path(path)?,
    };

    let data_differs = match client.get(path).await {
        Err(ReadError::NoAuth) => true,
        read => read
            .map(|it| (!it.is_null).then_some(&it.data[..]) != node.data.as_deref())
            .for_path(path)?,
    };
    let acl_differs = node.acl.as_ref().is_some_and(|wanted| **wanted != acl);
    let is_open = permissions::is_open(&acl, Perms::ALL);

    Ok(Some(Existing {
        old_acl: (data_differs && acl_differs).then(|| acl.into()),
        data_differs,
        acl_differs,
        is_unreadable: false,
        is_open,
        counter: counter_of(&stat),
    }))
}
