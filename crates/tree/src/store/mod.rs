//! Node storage: an arena of chunks, the links between nodes, and the lookup by path.
//!
//! # Invariants
//! - A node keeps its slot for its lifetime.
//! - `parent`, `next`, `prev` and `first_child` always refer to live nodes or [`NodeId::NONE`].
//! - Every live node but the root is in the index, or in an [`IndexBuilder`] while a tree is
//!   loaded.
//! - The cached parent is a live node at the cached path.
//! - A node changes only through [`Store::chunk_mut`], which first saves its pre-image for the
//!   views.

pub(crate) mod record;

pub(crate) mod chunk;
pub(crate) mod index;

mod child_list;
mod child_list_cache;
pub(crate) mod pre_images;

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

use base::mutant;
use foldhash::fast::FixedState;
use wire::StatPersisted;

use core::hash::BuildHasher;
use core::hint::black_box;

use crate::acl::table::AclId;
use crate::paged::PagedVec;
use child_list_cache::ChildListCache;
use chunk::{CACHE_LINE, CHUNK, Chunk, Content, Node};
use index::{Index, IndexBuilder};
use pre_images::{PreImages, ViewId};
use record::{Links, Record};

/// See [`Tree::PREFETCH_MAX`](crate::Tree::PREFETCH_MAX).
pub(crate) const PREFETCH_MAX: usize = 32;

/// The cache lines that are prefetched of a record that will be read whole.
const RECORD_LINES: usize = 4;

/// Identifies a node's slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct NodeId(pub(crate) u32);

impl NodeId {
    /// The root, which always exists.
    pub(crate) const ROOT: NodeId = NodeId(0);
    /// No node.
    pub(crate) const NONE: NodeId = NodeId(u32::MAX);
    /// The highest valid id.
    pub(crate) const MAX: u32 = (1 << 31) - 1;

    fn chunk(self) -> usize {
        self.0 as usize / CHUNK
    }

    fn slot(self) -> usize {
        self.0 as usize % CHUNK
    }
}

/// The result of a lookup: the path's hash, and its node if there is one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PathLookup {
    hash: u32,
    pub(crate) node: Option<NodeId>,
}

/// All nodes, with lookup by path.
pub(crate) struct Store {
    chunks: PagedVec<Chunk>,
    free: Vec<NodeId>,
    index: Index,
    hasher: FixedState,
    len: usize,
    /// The last result of [`Store::find_parent`].
    parent: (String, NodeId),
    /// The encoded child lists of large parents.
    pub(crate) child_lists: ChildListCache,
    /// The pre-images of each open view. Usually empty.
    pre_images: Vec<PreImages>,
    next_view: ViewId,
}

impl Store {
    /// Creates a store that holds only `root`.
    pub(crate) fn new(hash_seed: u64, root: &Content<'_>) -> Store {
        let mut store = Store {
            chunks: PagedVec::new(),
            free: Vec::new(),
            index: Index::new(),
            hasher: FixedState::with_seed(hash_seed),
            len: 0,
            parent: (String::new(), NodeId::ROOT),
            child_lists: ChildListCache::default(),
            pre_images: Vec::new(),
            next_view: ViewId(0),
        };
        store.allocate(root, Links::NONE);
        store
    }

    /// Number of nodes, the root included.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline(always)]
    pub(crate) fn node(&self, id: NodeId) -> Node<'_> {
        self.chunks[id.chunk()].node(id.slot())
    }

    /// The chunk with this number, for changes that do not alter its nodes.
    pub(crate) fn chunk_to_relocate(&mut self, number: usize) -> Option<&mut Chunk> {
        (number < self.chunks.len()).then(|| &mut self.chunks[number])
    }

    /// Opens a view: from now on, pre-images of changed nodes are saved for it.
    pub(crate) fn begin_view(&mut self) -> ViewId {
        let view = self.next_view;
        self.next_view = ViewId(view.0 + 1);
        let seed = self.hasher.hash_one(view.0);
        self.pre_images.push(PreImages::new(view, self.chunks.len() * CHUNK, seed));
        view
    }

    /// The pre-images of a view, or `None` if the view has ended.
    pub(crate) fn pre_images(&self, view: ViewId) -> Option<&PreImages> {
        self.pre_images.iter().find(|pre_images| pre_images.view == view)
    }

    /// Ends a view, and returns its pre-images for the caller to drop.
    pub(crate) fn end_view(&mut self, view: ViewId) -> Option<PreImages> {
        let place = self.pre_images.iter().position(|pre_images| pre_images.view == view)?;
        Some(self.pre_images.swap_remove(place))
    }

    /// The next node in a preorder traversal of the subtree at `top`.
    pub(crate) fn next_preorder(&self, id: NodeId, top: NodeId) -> Option<NodeId> {
        let mut at = id;
        let child = self.node(at).links().first_child;
        if child != NodeId::NONE {
            return Some(child);
        }
        while at != top {
            let links = self.node(at).links();
            if links.next != NodeId::NONE {
                return Some(links.next);
            }
            at = links.parent;
        }
        None
    }

    pub(crate) fn set_acl(&mut self, id: NodeId, acl: AclId) -> AclId {
        self.chunk_mut(id).set_acl(id.slot(), acl)
    }

    pub(crate) fn set_stat(&mut self, id: NodeId, stat: &StatPersisted) {
        self.chunk_mut(id).set_stat(id.slot(), stat);
    }

    /// Replaces data and stat.
    pub(crate) fn set(
        &mut self,
        id: NodeId,
        data: Option<&[u8]>,
        stat: &StatPersisted,
        digest_prefix: u32,
    ) {
        self.chunk_mut(id).set(id.slot(), data, stat, digest_prefix);
    }

    fn relink(&mut self, id: NodeId, f: impl FnOnce(&mut Links)) {
        self.chunk_mut(id).relink(id.slot(), f);
    }

    /// Returns the node's chunk for changing that node, after saving its pre-image for each view.
    fn chunk_mut(&mut self, id: NodeId) -> &mut Chunk {
        let chunk = &mut self.chunks[id.chunk()];
        mutant!(SnapshotHasLaterWrites, return chunk);
        self.pre_images.iter_mut().for_each(|pre_images| pre_images.save(id, chunk, id.slot()));
        chunk
    }

    /// Prefetches the memory that lookups of these paths will read. A lookup has about five
    /// dependent cache misses, which dominate a read in a large tree; batching overlaps the misses
    /// of all paths. Only the first [`PREFETCH_MAX`] paths count.
    ///
    /// Each step is a short loop that does not branch on the fetched data, because the CPU runs
    /// ahead by only a few hundred instructions, and not past a mispredicted branch.
    pub(crate) fn prefetch(&self, paths: &[&[u8]]) {
        let mut hashes = [0; PREFETCH_MAX];
        let hashes = fill_from(&mut hashes, paths.iter().map(|path| self.hash_bytes(path)));
        black_box(hashes.iter().fold(0, |all, hash| all ^ self.index.prefetch(*hash)));
        let (mut ids, mut records) = ([NodeId::ROOT; PREFETCH_MAX], [&[][..]; PREFETCH_MAX]);
        let found = hashes.iter().filter_map(|hash| self.index.find(*hash, |_| true));
        let mut level = fill_from(&mut ids, found);
        // A lookup compares names up to the root. For ancestors the first two cache lines suffice,
        // and the topmost ones are already cached.
        for lines in [RECORD_LINES, 2, 2] {
            let records = fill_from(&mut records, level.iter().map(|id| self.heap_from(*id)));
            touch(records, lines);
            let parents = records.iter().map(|bytes| Record(bytes).links().parent);
            level = fill_from(&mut ids, parents.filter(|id| *id != NodeId::ROOT));
            if level.iter().all(|id| *id == level[0]) {
                return;
            }
        }
    }

    /// Prefetches the records of the first [`PREFETCH_MAX`] of these nodes.
    pub(crate) fn prefetch_nodes(&self, ids: impl Iterator<Item = NodeId>) {
        let mut records = [&[][..]; PREFETCH_MAX];
        touch(fill_from(&mut records, ids.map(|id| self.heap_from(id))), RECORD_LINES);
    }

    #[inline(always)]
    fn heap_from(&self, id: NodeId) -> &[u8] {
        self.chunks[id.chunk()].heap_from(id.slot())
    }

    /// The node's parent, read without decoding the rest of its record.
    #[inline(always)]
    pub(crate) fn parent(&self, id: NodeId) -> NodeId {
        Record(self.heap_from(id)).links().parent
    }

    fn hash(&self, path: &str) -> u32 {
        self.hash_bytes(path.as_bytes())
    }

    fn hash_bytes(&self, path: &[u8]) -> u32 {
        let hash = self.hasher.hash_one(path);
        let [a, b, c, d, ..] = hash.to_be_bytes();
        u32::from_be_bytes([a, b, c, d])
    }

    /// The node at `path`; both `/` and the empty path name the root.
    pub(crate) fn find(&self, path: &str) -> Option<NodeId> {
        self.lookup(path).node
    }

    /// Like `find`, but caches the result: consecutive creates usually have the same parent.
    pub(crate) fn find_parent(&mut self, path: &str) -> Option<NodeId> {
        if self.parent.0 != path {
            self.parent.1 = self.find(path)?;
            path.clone_into(&mut self.parent.0);
        }
        Some(self.parent.1)
    }

    /// Looks up `path`, and keeps its hash for a later insertion.
    pub(crate) fn lookup(&self, path: &str) -> PathLookup {
        if matches!(path, "" | "/") {
            return PathLookup { hash: 0, node: Some(NodeId::ROOT) };
        }
        let hash = self.hash(path);
        PathLookup { hash, node: self.index.find(hash, |id| self.is_at(id, path)) }
    }

    /// True if the names from the root down to the node form `path`.
    fn is_at(&self, mut id: NodeId, path: &str) -> bool {
        let mut rest = path.as_bytes();
        while id != NodeId::ROOT {
            let record = Record(self.heap_from(id));
            let name = record.inline_name().unwrap_or_else(|| self.node(id).name_bytes());
            let above = rest.strip_suffix(name);
            let Some(above) = above.and_then(|above| above.strip_suffix(b"/")) else {
                return false;
            };
            (rest, id) = (above, record.links().parent);
        }
        rest.is_empty()
    }

    /// Builds the path of a node by walking up to the root.
    pub(crate) fn path(&self, id: NodeId) -> String {
        let mut names = Vec::new();
        let mut at = id;
        while at != NodeId::ROOT {
            let node = self.node(at);
            names.push(node.name());
            at = node.links().parent;
        }
        if names.is_empty() {
            return "/".into();
        }
        let path = String::with_capacity(names.iter().map(|name| 1 + name.len()).sum());
        names.iter().rev().fold(path, |path, name| path + "/" + name)
    }

    /// Inserts a node below `parent`. The caller must then [index](Store::index) it or [add it to a
    /// builder](Store::add_to_builder).
    pub(crate) fn insert(&mut self, parent: NodeId, content: &Content<'_>) -> NodeId {
        let sibling = self.node(parent).links().first_child;
        let id = self.allocate(content, Links { parent, next: sibling, ..Links::NONE });
        self.child_lists.record_insertion(parent, id, content.name.as_bytes());
        if sibling != NodeId::NONE {
            self.relink(sibling, |links| links.prev = id);
        }
        self.relink(parent, |above| {
            above.first_child = id;
            above.children += 1;
        });
        id
    }

    /// Adds the node to the index. `lookup` is the failed lookup of its path.
    pub(crate) fn index(&mut self, id: NodeId, lookup: PathLookup) {
        debug_assert_eq!(lookup.node, None, "the path is not indexed yet");
        self.index.insert(lookup.hash, id);
    }

    /// Adds the node to a builder. It can be found by `path` once the [index is
    /// built](Store::build_index).
    pub(crate) fn add_to_builder(&self, id: NodeId, path: &str, pile: &mut IndexBuilder) {
        pile.add(self.hash(path), id);
    }

    /// Replaces the index with one from a builder that holds all nodes. Fails with a duplicate
    /// path.
    pub(crate) fn build_index(&mut self, pile: IndexBuilder) -> Result<(), String> {
        let name = |id| (self.node(id).links().parent, self.node(id).name_bytes());
        let index = pile.build(|one, other| name(one) == name(other));
        self.index = index.map_err(|duplicate| self.path(duplicate))?;
        Ok(())
    }

    fn allocate(&mut self, content: &Content<'_>, links: Links) -> NodeId {
        self.len += 1;
        let id = self.free.pop().unwrap_or_else(|| {
            let fresh = u32::try_from(self.len - 1).ok().filter(|fresh| *fresh <= NodeId::MAX);
            NodeId(fresh.expect("fewer than 2^31 nodes"))
        });
        if id.chunk() == self.chunks.len() {
            self.chunks.push(Chunk::with_max_capacity());
        }
        self.chunk_mut(id).insert(id.slot(), content, links);
        id
    }

    /// Removes the childless node at `path`.
    pub(crate) fn remove(&mut self, id: NodeId, path: &str) {
        self.index.remove(self.hash(path), id);
        if self.parent.1 == id {
            self.parent = (String::new(), NodeId::ROOT);
        }
        let node = self.chunks[id.chunk()].node(id.slot());
        let links = node.links();
        // The node itself has no children, and so no cached list.
        self.child_lists.record_removal(links.parent, id, node.name_bytes());
        self.chunk_mut(id).remove(id.slot());
        if links.prev != NodeId::NONE {
            self.relink(links.prev, |before| before.next = links.next);
        }
        if links.next != NodeId::NONE {
            self.relink(links.next, |following| following.prev = links.prev);
        }
        self.relink(links.parent, |above| {
            above.children -= 1;
            if above.first_child == id {
                above.first_child = links.next;
            }
        });
        self.free.push(id);
        self.len -= 1;
    }

    /// A node and its descendants, in preorder.
    pub(crate) fn subtree(&self, top: NodeId) -> impl Iterator<Item = NodeId> {
        core::iter::successors(Some(top), move |id| self.next_preorder(*id, top))
    }

    /// The ids of the children of a node, newest first.
    pub(crate) fn child_ids(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        let live = |id| Some(id).filter(|id| *id != NodeId::NONE);
        let first = live(self.node(id).links().first_child);
        core::iter::successors(first, move |id| live(self.node(*id).links().next))
    }

    /// The children of a node, newest first.
    pub(crate) fn children(&self, id: NodeId) -> impl Iterator<Item = Node<'_>> {
        let mut at = self.node(id).links().first_child;
        core::iter::from_fn(move || {
            let child = (at != NodeId::NONE).then(|| self.node(at))?;
            at = child.links().next;
            Some(child)
        })
    }
}

/// Reads a byte from each of the first cache lines of these records.
#[inline(always)]
fn touch(records: &[&[u8]], lines: usize) {
    for at in (0..lines).map(|line| line * CACHE_LINE) {
        black_box(records.iter().fold(0, |all, bytes| all ^ bytes.get(at).unwrap_or(&0)));
    }
}

/// Fills `buffer` with as many items as fit, and returns the filled part.
pub(crate) fn fill_from<T>(buffer: &mut [T], items: impl Iterator<Item = T>) -> &[T] {
    let len = buffer.iter_mut().zip(items).map(|(place, item)| *place = item).count();
    &buffer[..len]
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::string::{String, ToString};

    fn node(name: &str) -> Content<'_> {
        let stat = StatPersisted::default();
        Content { name, data: None, stat, acl: AclId::OPEN, digest_prefix: 0 }
    }

    fn add(store: &mut Store, parent: NodeId, path: &str) -> NodeId {
        let lookup = store.lookup(path);
        let id = store.insert(parent, &node(path.rsplit('/').next().expect("a name")));
        store.index(id, lookup);
        id
    }

    fn names(store: &Store, path: &str) -> Vec<String> {
        let id = store.find(path).expect("there");
        let mut names: Vec<String> =
            store.children(id).map(|node| node.name().to_string()).collect();
        names.sort();
        names
    }

    /// Compares random creates and deletes against a map from paths to children.
    #[test]
    fn behaves_as_a_map_of_paths() {
        let mut random = base::Prng::new(11);
        let mut store = Store::new(5, &node(""));
        let mut model: BTreeMap<String, Vec<String>> = BTreeMap::from([(String::new(), vec![])]);
        for round in 0..20_000 {
            let paths: Vec<&String> = model.keys().take(400).collect();
            let drawn =
                usize::try_from(random.below(paths.len() as u64)).expect("the index fits in usize");
            let path = paths[drawn].clone();
            let id = store.find(&path).expect("in the model");
            if random.one_in(2) && !path.is_empty() && model[&path].is_empty() {
                store.remove(id, &path);
                model.remove(&path);
                let (parent, name) = path.rsplit_once('/').expect("absolute");
                model.get_mut(parent).expect("parent").retain(|child| child != name);
            } else {
                let name = std::format!("n{round}");
                let child = std::format!("{path}/{name}");
                add(&mut store, id, &child);
                model.get_mut(&path).expect("parent").push(name);
                model.insert(child, vec![]);
            }
        }
        assert_eq!(store.len(), model.len());
        for (path, children) in &model {
            let mut children = children.clone();
            children.sort();
            assert_eq!(names(&store, path), children);
            let id = store.find(path).expect("there");
            assert_eq!(store.path(id), if path.is_empty() { "/" } else { path });
            assert_eq!(store.node(id).links().children as usize, children.len());
        }
    }

    use std::vec;

    #[test]
    fn cached_parent_is_invalidated_on_removal() {
        let mut store = Store::new(5, &node(""));
        let a = add(&mut store, NodeId::ROOT, "/a");
        assert_eq!(store.find_parent("/a"), Some(a));
        store.remove(a, "/a");
        assert_eq!(add(&mut store, NodeId::ROOT, "/b"), a);
        assert_eq!((store.find_parent("/a"), store.find_parent("/b")), (None, Some(a)));
    }

    #[test]
    fn only_exact_paths_are_found() {
        let mut store = Store::new(5, &node(""));
        let a = add(&mut store, NodeId::ROOT, "/ab");
        add(&mut store, a, "/ab/c");
        assert!(store.find("/ab/c").is_some() && store.find("/").is_some());
        for absent in ["/b", "ab", "/ab/", "/ab//c", "c", "/c", "//", "/ab/c/"] {
            assert_eq!(store.find(absent), None, "{absent}");
        }
    }
}
