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
pub(crate) mod footprint;
pub(crate) mod index;

mod arena;
mod child_list;
mod child_list_cache;
pub(crate) mod pre_images;
mod prefetch;

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::mutant;
use foldhash::fast::FixedState;
use wire::StatPersisted;

use core::hash::BuildHasher;

use crate::acl::table::AclId;
use arena::{Arena, Placement};
use child_list_cache::ChildListCache;
use chunk::{CHUNK, Chunk, Content, Node};
use index::{Index, IndexBuilder};
use pre_images::{PreImages, ViewId};
pub(crate) use prefetch::{PREFETCH_MAX, fill_from};
use record::{Links, Record};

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

    fn at(chunk: usize, slot: usize) -> NodeId {
        let id = u32::try_from(chunk * CHUNK + slot).ok().filter(|id| *id <= NodeId::MAX);
        NodeId(id.expect("fewer than 2^31 slots"))
    }

    /// Another slot of the same chunk.
    fn with_slot(self, slot: usize) -> NodeId {
        NodeId::at(self.chunk(), slot)
    }

    pub(crate) fn chunk(self) -> usize {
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
    chunks: Arena,
    index: Index,
    hasher: FixedState,
    len: usize,
    /// The last result of [`Store::find_parent`], and its path.
    cached_parent: NodeId,
    cached_parent_path: String,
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
            chunks: Arena::new(),
            index: Index::new(),
            hasher: FixedState::with_seed(hash_seed),
            len: 1,
            cached_parent: NodeId::ROOT,
            cached_parent_path: String::new(),
            child_lists: ChildListCache::default(),
            pre_images: Vec::new(),
            next_view: ViewId(0),
        };

        let Placement { id, ahead, .. } = store.chunks.place(NodeId::NONE, Links::NONE);
        debug_assert_eq!(id, NodeId::ROOT, "the root gets the first slot");
        store.chunk_mut(id).insert(id.slot(), root, Links::NONE, ahead);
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

    /// The part of a large node that is stored outside its chunk. It ends with the node's data.
    pub(crate) fn large_of(&self, id: NodeId) -> Option<&Arc<[u8]>> {
        self.chunks[id.chunk()].large_of(id.slot())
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

    pub(crate) fn pre_images_mut(&mut self, view: ViewId) -> Option<&mut PreImages> {
        self.pre_images.iter_mut().find(|pre_images| pre_images.view == view)
    }

    /// The memory that the pre-images of all views take.
    pub(crate) fn pre_image_bytes(&self) -> usize {
        self.pre_images.iter().map(PreImages::bytes).sum()
    }

    /// Ends a view, and returns its pre-images for the caller to drop.
    pub(crate) fn end_view(&mut self, view: ViewId) -> Option<PreImages> {
        let place = self.pre_images.iter().position(|pre_images| pre_images.view == view)?;
        Some(self.pre_images.swap_remove(place))
    }

    /// The next node in a preorder traversal of the subtree at `top`.
    pub(crate) fn next_preorder(&self, id: NodeId, top: NodeId) -> Option<NodeId> {
        let child = self.node(id).links().first_child;
        if child != NodeId::NONE {
            return Some(child);
        }

        let mut at = id;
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

    pub(crate) fn set_stat(&mut self, id: NodeId, stat: &StatPersisted, crc: u32) {
        self.chunk_mut(id).set_stat(id.slot(), stat, crc);
    }

    /// Replaces data and stat.
    pub(crate) fn set(&mut self, id: NodeId, data: Option<&[u8]>, stat: &StatPersisted, crc: u32) {
        self.chunk_mut(id).set(id.slot(), data, stat, crc);
    }

    fn relink(&mut self, id: NodeId, f: impl FnOnce(&mut Links)) {
        self.chunk_mut(id).relink(id.slot(), f);
    }

    /// Returns the node's chunk for changing that node, after saving its pre-image for each view.
    #[inline]
    fn chunk_mut(&mut self, id: NodeId) -> &mut Chunk {
        let chunk = &mut self.chunks[id.chunk()];
        mutant!(SnapshotHasLaterWrites, return chunk);

        for pre_images in &mut self.pre_images {
            pre_images.save(id, chunk, id.slot());
        }
        chunk
    }

    #[inline(always)]
    fn heap_from(&self, id: NodeId) -> &[u8] {
        self.chunks[id.chunk()].heap_from(id.slot())
    }

    /// The node's links, read without decoding the rest of its record.
    #[inline(always)]
    fn links(&self, id: NodeId) -> Links {
        Record(self.heap_from(id)).links()
    }

    #[inline(always)]
    pub(crate) fn parent(&self, id: NodeId) -> NodeId {
        self.links(id).parent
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
        if self.cached_parent_path != path {
            self.cached_parent = self.find(path)?;
            path.clone_into(&mut self.cached_parent_path);
        }
        Some(self.cached_parent)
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

            rest = above;
            id = record.links().parent;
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
        let above = self.links(parent);
        let Placement { id, next, ahead } = self.chunks.place(parent, above);

        let mut prev = NodeId::NONE;
        if next != NodeId::NONE {
            self.relink(next, |links| prev = core::mem::replace(&mut links.prev, id));
        }
        if prev != NodeId::NONE {
            self.relink(prev, |links| links.next = id);
        }

        let links = Links { parent, next, prev, ..Links::NONE };
        self.chunk_mut(id).insert(id.slot(), content, links, ahead);
        self.child_lists.record_insertion(parent, id, content.name.as_bytes());

        self.relink(parent, |above| {
            above.children += 1;
            if prev == NodeId::NONE {
                above.first_child = id;
            }
        });
        self.len += 1;
        id
    }

    /// Adds the node to the index. `lookup` is the failed lookup of its path.
    pub(crate) fn index(&mut self, id: NodeId, lookup: PathLookup) {
        debug_assert_eq!(lookup.node, None, "the path is not indexed yet");
        self.index.insert(lookup.hash, id);
    }

    /// Adds the node to a builder. It can be found by `path` once the [index is
    /// built](Store::build_index).
    pub(crate) fn add_to_builder(&self, id: NodeId, path: &str, builder: &mut IndexBuilder) {
        builder.add(self.hash(path), id);
    }

    /// Replaces the index with one from a builder that holds all nodes. Fails with a duplicate
    /// path.
    pub(crate) fn build_index(&mut self, builder: IndexBuilder) -> Result<(), String> {
        let name = |id| (self.node(id).links().parent, self.node(id).name_bytes());
        let index = builder.build(|one, other| name(one) == name(other));
        self.index = index.map_err(|duplicate| self.path(duplicate))?;
        Ok(())
    }

    /// Removes the childless node at `path`.
    pub(crate) fn remove(&mut self, id: NodeId, path: &str) {
        debug_assert_eq!(self.links(id).children, 0, "children are removed before their parent");
        self.index.remove(self.hash(path), id);

        // The slot will be reused, and the cache would then return another node for this path.
        if self.cached_parent == id {
            self.cached_parent = NodeId::ROOT;
            self.cached_parent_path = String::new();
        }

        // Only the parent's cached list changes. The node has no children, and so no list.
        let node = self.chunks[id.chunk()].node(id.slot());
        let links = node.links();
        self.child_lists.record_removal(links.parent, id, node.name_bytes());

        self.chunk_mut(id).remove(id.slot());
        self.unlink(id, links);
        self.chunks.release(id);
        self.len -= 1;
    }

    /// Takes a node that had these links out of its parent's list of children.
    fn unlink(&mut self, id: NodeId, links: Links) {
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
    }

    /// A node and its descendants, in preorder.
    pub(crate) fn subtree(&self, top: NodeId) -> impl Iterator<Item = NodeId> {
        core::iter::successors(Some(top), move |id| self.next_preorder(*id, top))
    }

    /// The ids of the children of a node.
    pub(crate) fn child_ids(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        self.children(id).map(|(child, _)| child)
    }

    /// The names of the children of a node.
    pub(crate) fn child_names(&self, id: NodeId) -> impl Iterator<Item = &[u8]> {
        self.children(id).map(|(child, record)| {
            record.inline_name().unwrap_or_else(|| self.node(child).name_bytes())
        })
    }

    /// The children of a node. Other bytes may follow each record.
    fn children(&self, id: NodeId) -> impl Iterator<Item = (NodeId, Record<'_>)> {
        let links = self.links(id);
        self.prefetch_chunks(id, links.children);

        let mut next = links.first_child;
        let mut chunk_number = 0;
        let mut chunk = &self.chunks[0];
        core::iter::from_fn(move || {
            let child = Some(next).filter(|id| *id != NodeId::NONE)?;
            if chunk_number != child.chunk() {
                chunk_number = child.chunk();
                chunk = &self.chunks[chunk_number];
                if self.chunks.is_owned(child) {
                    chunk.prefetch_names();
                }
            }

            let record = Record(chunk.heap_from(child.slot()));
            next = record.links().next;
            Some((child, record))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::string::{String, ToString};

    fn node(name: &str) -> Content<'_> {
        let stat = StatPersisted::default();
        Content { name, data: None, stat, acl: AclId::OPEN, crc: 0 }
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
            store.child_ids(id).map(|id| store.node(id).name().to_string()).collect();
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
    fn children_stay_together_through_interleaved_growth_and_churn() {
        let (mut store, mut random) = (Store::new(5, &node("")), base::Prng::new(1));
        let parents = ["/a", "/b", "/c"].map(|path| (path, add(&mut store, NodeId::ROOT, path)));
        for number in 0..2000 {
            for (path, parent) in parents {
                if number >= 320 {
                    let drawn = usize::try_from(random.below(320)).unwrap();
                    let child = store.child_ids(parent).nth(drawn).unwrap();
                    store.remove(child, &store.path(child));
                }
                add(&mut store, parent, &std::format!("{path}/{number}"));
            }
        }
        for (_, parent) in parents {
            let mut visits: Vec<usize> = store.child_ids(parent).map(NodeId::chunk).collect();
            assert_eq!(visits.len(), 320);
            visits.dedup();
            assert!(visits.len() <= 320 / CHUNK + 2, "{visits:?}");
        }
    }

    #[test]
    fn chunks_of_a_deleted_directory_serve_the_next_one() {
        let mut store = Store::new(5, &node(""));
        for path in ["/a", "/b", "/c"] {
            let parent = add(&mut store, NodeId::ROOT, path);
            let paths: Vec<String> = (0..160).map(|it| std::format!("{path}/{it}")).collect();
            let ids: Vec<NodeId> = paths.iter().map(|it| add(&mut store, parent, it)).collect();
            assert_eq!(store.chunks.len(), 11);
            ids.iter().zip(&paths).for_each(|(id, path)| store.remove(*id, path));
        }
    }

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
