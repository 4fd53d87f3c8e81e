//! The read accessors of one znode.

use alloc::vec::Vec;

use bytes::Bytes;
use wire::{Record, Stat, StatPersisted};

use crate::acl::table::AclList;
use crate::state::owner::Owner;
use crate::state::tree::Tree;
use crate::store::NodeId;
use crate::store::chunk::Node;

/// A read-only reference to a node.
#[derive(Clone, Copy)]
pub struct NodeRef<'t> {
    tree: &'t Tree,
    id: NodeId,
    node: Node<'t>,
}

impl Tree {
    #[inline]
    pub(crate) fn node_ref(&self, id: NodeId) -> NodeRef<'_> {
        NodeRef { tree: self, id, node: self.store.node(id) }
    }

    /// The topmost ancestor of `path` that is missing, or whose ACL `accepts` rejects. It is a
    /// prefix of `path`, which is empty for the root.
    pub fn first_closed_ancestor<'p>(
        &self,
        path: &'p str,
        accepts: impl Fn(&AclList) -> bool,
    ) -> Option<&'p str> {
        let ancestors: Vec<_> = path.match_indices('/').map(|(end, _)| &path[..end]).collect();

        // A lookup of each ancestor would take time in the square of the path's length.
        let (existing, missing) =
            ancestors.split_at(ancestors.partition_point(|it| self.store.find(it).is_some()));
        let deepest = existing.last().and_then(|it| self.store.find(it));
        let parent =
            |id: &NodeId| (*id != NodeId::ROOT).then(|| self.store.node(*id).links().parent);

        let upward = core::iter::successors(deepest, parent).zip(existing.iter().rev());
        let closed = upward.filter(|(id, _)| !accepts(self.node_ref(*id).acl())).last();
        closed.map(|(_, ancestor)| ancestor).or(missing.first()).copied()
    }
}

impl<'t> NodeRef<'t> {
    /// The node's data, or `None` if it is null.
    #[must_use]
    pub fn data(&self) -> Option<&'t [u8]> {
        self.node.data()
    }

    /// A reference to the data of a large node, which keeps that data after a write.
    #[must_use]
    pub fn shared_data(&self) -> Option<Bytes> {
        let large = self.tree.store.large_of(self.id)?;
        let start = large.len() - self.data()?.len();
        Some(Bytes::from_owner(large.clone()).slice(start..))
    }

    /// The node's ACL. Open to all if none was stored.
    #[must_use]
    pub fn acl(&self) -> &'t AclList {
        self.tree.acls.list(self.node.acl())
    }

    /// The node's stat as clients see it.
    #[must_use]
    pub fn stat(&self) -> Stat {
        self.show(&self.node.stat())
    }

    /// Like [`NodeRef::stat`], for a caller that has the stored stat already.
    #[inline]
    pub(crate) fn show(&self, stat: &StatPersisted) -> Stat {
        let node = self.node;
        let owner = Owner::read(stat.ephemeral_owner, self.tree.options.types);
        let length = i32::try_from(node.data_len()).unwrap_or(i32::MAX);
        let children = i32::try_from(node.links().children).unwrap_or(i32::MAX);
        stat.shown(owner.client_visible(), length, children)
    }

    /// The node's stat as it is stored.
    #[must_use]
    pub fn stat_persisted(&self) -> StatPersisted {
        self.node.stat()
    }

    /// The number of children.
    #[must_use]
    pub fn child_count(&self) -> i32 {
        i32::try_from(self.node.links().children).unwrap_or(i32::MAX)
    }

    /// The names of the children, in no order.
    pub fn children(&self) -> impl Iterator<Item = &'t str> + use<'t> {
        self.child_nodes().map(|child| child.name())
    }

    /// The children, in no order.
    pub fn child_nodes(&self) -> impl Iterator<Item = NodeRef<'t>> + use<'t> {
        let tree = self.tree;
        tree.store.child_ids(self.id).map(|id| tree.node_ref(id))
    }

    /// The last component of the node's path.
    #[must_use]
    pub fn name(&self) -> &'t str {
        self.node.name()
    }

    /// The number of bytes that [`NodeRef::write_children`] appends.
    #[must_use]
    pub fn children_bytes(&self) -> usize {
        let store = &self.tree.store;
        let names = store.child_names(self.id).map(|name| size_of::<i32>() + name.len());
        let names_bytes: usize = match store.child_lists.find(self.id) {
            Some(pieces) => pieces.map(<[u8]>::len).sum(),
            None => names.sum(),
        };
        size_of::<i32>() + names_bytes
    }

    /// Appends the names of the children in wire format. Returns the total length of the names in
    /// bytes.
    ///
    /// Returns `None`, with a part of the list in `out`, if the list exceeds `bytes_max`. A long
    /// list is cached, if all cached lists then take at most `cache_bytes_max`.
    pub fn write_children(
        &self,
        out: &mut Vec<u8>,
        bytes_max: usize,
        cache_bytes_max: usize,
    ) -> Option<usize> {
        const LENGTH_BYTES: usize = size_of::<i32>();
        let store = &self.tree.store;
        let begin = out.len();
        let count = self.node.links().children as usize;
        self.child_count().write(out);

        if let Some(pieces) = store.child_lists.find(self.id) {
            let bytes = pieces.clone().map(<[u8]>::len).sum::<usize>();
            if LENGTH_BYTES + bytes > bytes_max {
                return None;
            }

            // Without spare room, the stat after the list would move all of it.
            out.reserve(bytes + size_of::<Stat>());
            pieces.for_each(|names| out.extend_from_slice(names));
        } else {
            // There may be millions of names, so write each as a buffer, without UTF-8 validation.
            store.child_names(self.id).try_for_each(|name| {
                Some(name).write(out);
                (out.len() - begin <= bytes_max).then_some(())
            })?;

            let names = &out[begin + LENGTH_BYTES..];
            let ids = store.child_ids(self.id);
            store.child_lists.insert(self.id, names, count, ids, cache_bytes_max);
        }

        Some(out.len() - begin - LENGTH_BYTES * (1 + count))
    }

    /// The number of descendants.
    #[must_use]
    pub fn descendant_count(&self) -> usize {
        usize::try_from(self.tree.usage(self.id).nodes - 1).unwrap_or(usize::MAX)
    }

    pub(crate) fn id(&self) -> NodeId {
        self.id
    }

    pub(crate) fn parent(&self) -> NodeId {
        self.node.links().parent
    }

    /// The node's contribution to the digest, or 0 if it is excluded.
    pub(crate) fn crc(&self) -> u32 {
        self.node.crc()
    }
}
