//! Point-in-time views of the tree (copy-on-write), from which snapshots are written while
//! transactions continue.
//!
//! A view visits each node that existed when it was taken exactly once, in its state at that time,
//! parents first.

use alloc::string::String;
use alloc::vec::Vec;

use base::{SessionId, Zxid};
use wire::{Acl, StatPersisted};

use crate::acl::table::AclList;
use crate::state::tree::Tree;
use crate::store::NodeId;
use crate::store::chunk::Node;
use crate::store::pre_images::{PreImage, PreImages, ViewId};
use crate::store::record::Links;

/// The tree as of one transaction, for writing a snapshot while the tree keeps changing.
///
/// Taking a view copies no node. The first write to a node that the view has not visited yet saves
/// the old record. Only [`Tree::end_view`] ends a view; dropping it does not.
#[derive(Debug)]
pub struct View {
    id: ViewId,
    /// Identifies the view's tree.
    hash_seed: u64,
    sessions: Vec<(SessionId, i32)>,
    acls: Vec<(i64, AclList)>,
    last_zxid: Zxid,
    digest: u64,
    node_count: usize,
    walk: Walk,
    /// The visited nodes whose pre-images are not released yet.
    releasable: Vec<NodeId>,
    /// The memory of those pre-images.
    releasable_bytes: usize,
}

/// A preorder traversal that never reads a visited node again.
#[derive(Debug)]
struct Walk {
    /// The next node; [`NodeId::NONE`] at the end.
    at: NodeId,
    /// The sibling before `at`, if there is one.
    previous: NodeId,
    /// Where to continue after each open subtree, from the root down.
    above: Vec<Level>,
    /// The path of the parent of `at`.
    path: String,
}

#[derive(Debug)]
struct Level {
    top: NodeId,
    next: NodeId,
    /// The length of the path of the parent of `next`.
    path_len: usize,
}

/// A node as it is stored.
#[derive(Clone, Copy, Debug)]
pub struct NodeView<'a> {
    /// The path, which is empty for the root.
    pub path: &'a str,
    /// The data.
    pub data: Option<&'a [u8]>,
    /// The id of the ACL in [`View::acls`], or -1 for none.
    pub acl_id: i64,
    /// The stat.
    pub stat: StatPersisted,
}

/// Pre-images that a view needs no longer. They may be as large as the tree, so drop this value
/// outside any lock.
#[must_use]
pub struct ReleasedView {
    _all: Option<PreImages>,
    _visited: Vec<PreImage>,
}

impl Tree {
    /// Takes a view of the current state, which lasts until [`Tree::end_view`].
    #[must_use]
    pub fn view(&mut self) -> View {
        View {
            id: self.store.begin_view(),
            hash_seed: self.options.hash_seed,
            sessions: self.sessions().collect(),
            acls: self.acls.all().collect(),
            last_zxid: self.last_zxid,
            digest: self.digest,
            node_count: self.store.len(),
            releasable: Vec::new(),
            releasable_bytes: 0,
            walk: Walk {
                at: NodeId::ROOT,
                previous: NodeId::NONE,
                above: Vec::new(),
                path: String::new(),
            },
        }
    }

    /// Ends a view, so that no more pre-images are saved for it.
    pub fn end_view(&mut self, view: &View) -> ReleasedView {
        ReleasedView { _all: self.store.end_view(view.id), _visited: Vec::new() }
    }

    /// Takes out the pre-images of the nodes that the view has visited.
    pub fn release_visited(&mut self, view: &mut View) -> ReleasedView {
        let ids = core::mem::take(&mut view.releasable);
        view.releasable_bytes = 0;

        let release = |id| self.store.pre_images_mut(view.id)?.release(id);
        ReleasedView { _all: None, _visited: ids.into_iter().filter_map(release).collect() }
    }

    /// The most memory that ending all views would free.
    #[must_use]
    pub fn pre_image_bytes(&self) -> usize {
        self.store.pre_image_bytes()
    }
}

impl View {
    /// True if the view was taken of `tree`. Requires that each tree has its own [hash
    /// seed](crate::Options::hash_seed).
    #[must_use]
    pub fn is_of(&self, tree: &Tree) -> bool {
        self.hash_seed == tree.options.hash_seed
    }

    /// The zxid of the last transaction in the view.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// The digest over all nodes.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Number of nodes, the root counted once.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.node_count
    }

    /// The memory that [`Tree::release_visited`] would free.
    #[must_use]
    pub fn releasable_bytes(&self) -> usize {
        self.releasable_bytes
    }

    /// Sessions with their timeouts in milliseconds.
    pub fn sessions(&self) -> impl ExactSizeIterator<Item = (SessionId, i32)> + '_ {
        self.sessions.iter().copied()
    }

    /// The ACLs with their ids.
    pub fn acls(&self) -> impl ExactSizeIterator<Item = (i64, &[Acl<'static>])> {
        self.acls.iter().map(|(id, list)| (*id, &list[..]))
    }

    /// Visits the next nodes, parents before children, until `visit` returns false. Each node is
    /// visited once over all calls. Returns whether more nodes remain.
    ///
    /// `tree` must be the tree that the view was taken of. It may change between calls.
    ///
    /// # Panics
    /// Panics if the view has ended.
    pub fn visit(&mut self, tree: &Tree, mut visit: impl FnMut(NodeView<'_>) -> bool) -> bool {
        let pre_images =
            tree.store.pre_images(self.id).expect("a view is read only while it is active");

        let walk = &mut self.walk;
        while walk.at != NodeId::NONE {
            let id = walk.at;
            if id.chunk() != walk.previous.chunk() {
                tree.store.prefetch_subtrees(id);
            }

            let node = match pre_images.visit(id) {
                Some(pre_image) => {
                    self.releasable.push(id);
                    self.releasable_bytes += pre_image.bytes();
                    pre_image.node()
                }
                None => tree.store.node(id),
            };

            let path_len = walk.enter(id, node);
            let wants_more = visit(NodeView {
                path: &walk.path,
                data: node.data(),
                acl_id: node.acl().number(),
                stat: node.stat(),
            });

            // The walk moves on before it pauses. A visited node gets no pre-image, so its links
            // may have changed by the next call.
            tree.store.prefetch_chunks(id, node.links().children);
            walk.leave(node.links(), path_len);
            if !wants_more {
                break;
            }
        }

        walk.at != NodeId::NONE
    }
}

impl Walk {
    /// Appends the node's name to the path, and returns the previous length.
    fn enter(&mut self, id: NodeId, node: Node<'_>) -> usize {
        let path_len = self.path.len();
        if id != NodeId::ROOT {
            self.path.push('/');
            self.path.push_str(node.name());
        }
        path_len
    }

    /// Moves to the first child, or else to the next node in preorder. `path_len` is the length of
    /// the parent's path.
    fn leave(&mut self, links: Links, path_len: usize) {
        if links.first_child != NodeId::NONE {
            self.above.push(Level { top: self.at, next: links.next, path_len });
            self.previous = NodeId::NONE;
            self.at = links.first_child;
            return;
        }

        self.path.truncate(path_len);
        self.previous = self.at;
        self.at = links.next;

        while self.at == NodeId::NONE
            && let Some(level) = self.above.pop()
        {
            self.path.truncate(level.path_len);
            self.previous = level.top;
            self.at = level.next;
        }
    }
}
