//! Estimates of what a request costs, before it runs. The unit is one small write.

use tree::{NodeRef, Tree};
use wire::{OpCode, path};

use super::keeper;

// The amounts that cost one unit.
const WRITTEN_BYTES: usize = 1 << 10;
const LIST_BYTES: usize = 128;
const REPLY_BYTES: usize = 4 << 10;
const CHILDREN: usize = 64;
const ACL_ENTRIES: usize = 8;
const EVENTS: usize = 8;

/// The cost of a request, without the data that it reads and the watches that it triggers.
#[inline]
pub(crate) fn of_request(tree: &Tree, op: OpCode, body: &[u8]) -> usize {
    let has_items =
        matches!(op, OpCode::Multi | OpCode::MultiRead | OpCode::SetWatches | OpCode::SetWatches2);
    let of_size = if has_items {
        body.len() / LIST_BYTES
    } else if matches!(op, OpCode::GetChildren | OpCode::GetChildren2) {
        find(tree, body).map_or(0, |node| node.child_count().unsigned_abs() as usize / CHILDREN)
    } else if op.is_keeper() {
        body.len() / LIST_BYTES + keeper::cost_of(tree, op, body)
    } else {
        body.len() / WRITTEN_BYTES
    };

    1 + of_size
}

/// The whole cost of a read; `None` if only running it would tell.
pub(crate) fn of_read(tree: &Tree, op: OpCode, body: &[u8]) -> Option<usize> {
    let of_node = find(tree, body).map_or(0, |node| {
        let data = node.data().filter(|_| op == OpCode::GetData);
        data.map_or(0, <[u8]>::len) / REPLY_BYTES + node.acl().len() / ACL_ENTRIES
    });

    let is_known = !matches!(
        op,
        OpCode::MultiRead
            | OpCode::GetEphemerals
            | OpCode::KeeperMultiRead
            | OpCode::ListWithData
            | OpCode::ListRecursive
    );
    is_known.then(|| of_request(tree, op, body) + of_node)
}

fn find<'t>(tree: &'t Tree, body: &[u8]) -> Option<NodeRef<'t>> {
    tree.node(str::from_utf8(path::leading(body)?).ok()?)
}

/// The recent peaks of the output that a connection's requests have caused. They stand in for the
/// part of the next request's cost that [`of_request`] leaves out.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OutputCost {
    read: u16,
    write: u16,
    /// True once a reply was long enough to have a cost.
    has_long_replies: bool,
}

impl OutputCost {
    pub(crate) fn record_reply(&mut self, bytes: usize) {
        self.read = peak(self.read, bytes / REPLY_BYTES);
        self.has_long_replies |= self.read > 0;
    }

    pub(crate) fn record_events(&mut self, events: usize) {
        self.write = peak(self.write, events / EVENTS);
    }

    /// The cost of the connection's next request. The size of a value takes another lookup, which
    /// a connection that reads only small ones is spared.
    #[inline]
    pub(crate) fn estimate(self, tree: &Tree, op: OpCode, body: &[u8]) -> usize {
        if self.has_long_replies
            && op == OpCode::GetData
            && let Some(node) = find(tree, body)
        {
            return 1 + node.data().map_or(0, <[u8]>::len) / REPLY_BYTES;
        }

        let recent_peak = if op.is_write() { self.write } else { self.read };
        of_request(tree, op, body).max(recent_peak.into())
    }
}

/// A peak loses a quarter with each cheaper request.
fn peak(old: u16, cost: usize) -> u16 {
    (old - old.div_ceil(4)).max(cost.try_into().unwrap_or(u16::MAX))
}
