//! The paths of a subtree in memory. A znode costs its path and 24 bytes.

use command::CommandResult;
use rookeeper_client::{Client, ReadError};

use super::sample::PathSample;
use super::walk::{Descent, Detail, Entry, Found, Rules, Walk};
use crate::error::PathContext;

/// A znode of a [`Listing`]. The default is its root.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position(usize);

/// The root is neither a child nor a sibling, so its index stands for none.
#[derive(Default)]
struct Links {
    /// The path begins where that of the previous znode ends.
    path_end: usize,
    first_child: usize,
    next_sibling: usize,
}

/// A directory whose path is a prefix of the last one that was added.
struct Open {
    index: usize,
    last_child: Option<usize>,
}

/// The paths of a subtree.
#[derive(Default)]
pub struct Listing {
    /// All paths, in ascending order and without separators.
    paths: String,
    links: Vec<Links>,
    /// The indexes of the unreadable znodes, in ascending order.
    hidden: Vec<usize>,
    /// The znodes that this session may not list. They appear to have no children.
    pub unreadable: PathSample,
}

impl Listing {
    /// Lists a whole subtree. Fails if its root does not exist.
    pub async fn load(client: &Client, root: &str) -> CommandResult<Listing> {
        Listing::load_to_depth(client, root, usize::MAX).await
    }

    /// Lists `depth` levels below the root. The znodes of the last level appear to have no
    /// children.
    pub async fn load_to_depth(
        client: &Client,
        root: &str,
        depth: usize,
    ) -> CommandResult<Listing> {
        let root_bytes = root.trim_end_matches('/').len();
        let descend = move |path: &str, _: &_| match depth
            .saturating_sub(path[root_bytes..].trim_end_matches('/').matches('/').count())
        {
            0 => Descent::Skip,
            1 => Descent::List,
            _ => Descent::Read,
        };
        let rules = Rules { descend: Box::new(descend), ..Rules::new(Detail::Stat) };
        let mut walk = Walk::open(client, root, rules).await?;

        let mut listing = Listing::default();
        let mut open = Vec::new();
        while let Some(entry) = walk.next().await? {
            listing.push(&entry, &mut open);
        }

        // Another client may have deleted the root since it was checked.
        if listing.links.is_empty() {
            return Err(ReadError::NoNode).for_path(root);
        }
        Ok(Listing { unreadable: walk.unreadable, ..listing })
    }

    fn push(&mut self, Entry { path, found }: &Entry, open: &mut Vec<Open>) {
        let index = self.links.len();
        self.paths.push_str(path);
        self.links.push(Links { path_end: self.paths.len(), ..Links::default() });

        let path_of = |directory: &Open| self.path(Position(directory.index));
        while open.pop_if(|last| !path.starts_with(path_of(last))).is_some() {}

        let parent_bytes = path.rfind('/').unwrap_or(0).max(1);
        if let Some(parent) = open.iter_mut().rfind(|it| path_of(it).len() == parent_bytes) {
            match parent.last_child.replace(index) {
                Some(sibling) => self.links[sibling].next_sibling = index,
                None => self.links[parent.index].first_child = index,
            }
        }

        match found {
            Found::Znode(znode) if znode.children > 0 => {
                open.push(Open { index, last_child: None })
            }
            Found::Unreadable => self.hidden.push(index),
            Found::Znode(_) | Found::Name => {}
        }
    }

    /// The path of a znode.
    #[must_use]
    pub fn path(&self, Position(index): Position) -> &str {
        let start = index.checked_sub(1).map_or(0, |previous| self.links[previous].path_end);
        &self.paths[start..self.links[index].path_end]
    }

    /// The children of a znode, sorted by name.
    pub fn children(&self, Position(index): Position) -> impl Iterator<Item = Position> {
        let some = |index: usize| (index > 0).then_some(Position(index));
        let next = move |child: &Position| some(self.links[child.0].next_sibling);
        std::iter::successors(some(self.links[index].first_child), next)
    }

    /// Lets [`visit`](Self::visit) go on past the unreadable znodes.
    pub fn skip_unreadable(&mut self) {
        self.hidden.clear();
    }

    /// Visits the root, then all its children, and then the descendants of each child in the same
    /// way. That is the order of Apache's `ls -R`, which also fails at the first unreadable znode.
    pub fn visit<'s>(&'s self, mut visit: impl FnMut(&'s str)) -> CommandResult {
        let root = Position::default();
        visit(self.path(root));

        let mut list = |parent: Position| {
            if self.hidden.binary_search(&parent.0).is_ok() {
                return Err(ReadError::NoAuth).for_path(self.path(parent));
            }
            self.children(parent).for_each(|child| visit(self.path(child)));
            Ok(self.children(parent))
        };

        let mut levels = vec![list(root)?];
        while let Some(children) = levels.last_mut() {
            match children.next() {
                Some(child) => levels.push(list(child)?),
                None => drop(levels.pop()),
            }
        }
        Ok(())
    }

    /// Returns all paths in the order of [`visit`](Self::visit), so parents before their children.
    pub fn paths(&self) -> CommandResult<Vec<&str>> {
        let mut paths = Vec::with_capacity(self.links.len());
        self.visit(|path| paths.push(path))?;
        Ok(paths)
    }
}
