//! Compares a subtree with its target, and lists the writes. Whatever can be refused in advance is
//! refused here, before the first write.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use command::CommandResult;
use rookeeper_client::{Client, Perms};

use super::counters::{Children, Counters, Raise, children_by_parent, choose_jumps};
use super::target::{Existing, check_parent, check_unlisted_parents, inspect_target};
use super::znode::{NodeCopy, join};
use super::znodes::Znodes;
use crate::acl;
use crate::permissions::{self, Need};

/// Which of the target's znodes a copy may overwrite.
#[derive(Clone, Copy)]
pub enum Overwrite<'p> {
    /// None. One that exists is an error.
    No,
    /// All, also those that change during the copy.
    Yes,
    /// Those that the user has seen, as long as they are unchanged.
    Previewed(&'p Znodes),
}

/// How a subtree is written.
#[derive(Clone, Copy)]
pub struct WriteOptions<'n> {
    /// What happens to existing znodes.
    pub overwrite: Overwrite<'n>,
    /// What an error calls the option that permits it.
    pub overwrite_option: &'static str,
    /// The source of a move, whose container and TTL znodes keep their types.
    pub moved_from: Option<&'n str>,
    /// With [`Counters::None`], no counter is raised. Otherwise the znodes specify their counters.
    pub counters: Counters,
    /// Receives each way in which the result may surprise the user, before the first write.
    pub notify: &'n dyn Fn(&str),
    /// Receives a line before each interim ACL is set, and one after it is replaced.
    pub trace: &'n dyn Fn(&str),
}

impl WriteOptions<'_> {
    pub(super) fn overwrites(&self) -> bool {
        !matches!(self.overwrite, Overwrite::No)
    }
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
        znodes.omit_open_acls();
        if options.moved_from.is_none() {
            (0..znodes.len()).for_each(|index| znodes.node_mut(index).lifetime = None);
        }

        for (below, node) in znodes.iter().filter(|(_, node)| node.acl.is_some()) {
            let path = join(target, below);
            node.check_acl_not_masked(&path)?;
            if let Some(problem) = node.acl_entries().iter().find_map(acl::unusable_digest) {
                (options.notify)(&format!("{path}: {problem}"));
            }
        }

        check_parent(client, target).await?;
        let existing = inspect_target(client, target, znodes, options).await?;

        let mut plan = Plan { target, znodes, existing, parents: BTreeMap::new() };
        let (parents, unlisted) = plan.find_parents(options);
        check_unlisted_parents(client, unlisted).await?;
        plan.parents = parents;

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

    /// Finds the znodes that get children, or whose counter must be raised. Also returns the paths
    /// of the parents that an edited file leaves out.
    fn find_parents(&self, options: WriteOptions<'_>) -> (BTreeMap<usize, Parent>, Vec<String>) {
        let mut children = children_by_parent(self.znodes).into_iter().peekable();
        let mut existing_children: BTreeMap<&str, u32> = BTreeMap::new();
        for (below, _) in self.znodes.paths().zip(&self.existing).filter(|(_, it)| it.is_some()) {
            if let Some((parent, _)) = below.rsplit_once('/') {
                *existing_children.entry(parent).or_default() += 1;
            }
        }

        let mut parents = Vec::new();
        let mut unlisted = Vec::new();
        for (index, (below, node)) in self.znodes.iter().enumerate() {
            // Both sequences ascend, and each parent is lower than its last child.
            while let Some((parent, _)) = children.next_if(|(parent, _)| *parent < below) {
                unlisted.push(join(self.target, parent));
            }
            let children = children.next_if(|(parent, _)| *parent == below).unwrap_or_default().1;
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
                parents.push((index, Parent { new_children, raise }));
            }
        }
        (BTreeMap::from_iter(parents), unlisted)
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
