//! Estimates the part of its connection's share that a request takes while it is in flight: its own
//! bytes, and those of its reply.
//!
//! The reads before a write must all be answered when that write commits, whether or not the client
//! is reading. So the room for their replies is reserved before the write is read.

use base::SessionId;
use tree::{NodeRef, Tree};
use wire::keeper::KeeperRead;
use wire::{Limits, MultiReadPart, OpCode, ReadRequest, path};

use super::connection::ClientConnection;
use super::host::ConnectionHost;

/// A request or reply up to this size reserves nothing. The limit on their number bounds them.
const UNRESERVED_BYTES: usize = 1 << 10;

/// Only this many parts of a multiRead are looked up. A longer one takes its whole share.
const PARTS_MAX: usize = 1024;

/// The estimate for a reply whose size is unknown: the largest share.
const UNKNOWN_BYTES: usize = OUTPUT_SHARE_BYTES_MAX;

/// The names from which the size of a list is estimated.
const SAMPLED_NAMES: usize = 4;

/// The estimate for a path or an ACL entry in a list, and for a stat with its headers.
const ITEM_BYTES: usize = 128;

/// The largest share of one connection, however much memory there is.
pub const OUTPUT_SHARE_BYTES_MAX: usize = 128 << 20;

/// The largest of a connection's writes in flight. The reads after it may return its value, which
/// the tree does not have yet.
#[derive(Clone, Copy, Default)]
pub(super) struct LargestWrite {
    bytes: u32,
    later_requests: u32,
}

impl LargestWrite {
    /// Records a request that follows `in_flight` unanswered ones. Returns the size of the largest
    /// write among those.
    fn record(&mut self, written_bytes: usize, in_flight: usize) -> usize {
        let is_answered = in_flight <= self.later_requests as usize;
        let pending_bytes = if is_answered { 0 } else { self.bytes as usize };

        if written_bytes >= pending_bytes {
            let bytes = written_bytes.try_into().unwrap_or(u32::MAX);
            *self = LargestWrite { bytes, later_requests: 0 };
        } else {
            self.later_requests += 1;
        }
        pending_bytes
    }
}

impl ClientConnection {
    /// Reserves room for a request that is about to be submitted, and returns how much.
    #[inline]
    pub(super) fn reserve(&mut self, op: OpCode, body: &[u8], host: &impl ConnectionHost) -> u32 {
        let is_write = op.is_write();
        let written_bytes = if is_write { body.len() } else { 0 };
        let pending_bytes = self.largest_write.record(written_bytes, self.state.gate.in_flight());

        // A lookup takes the tree's lock, and most requests can have no long reply.
        let has_small_reply = if op == OpCode::GetData {
            self.state.backpressure.longest_value_bytes().max(pending_bytes) <= UNRESERVED_BYTES
        } else {
            is_write || matches!(op, OpCode::Exists | OpCode::Ping | OpCode::Sync)
        };
        let reply_bytes =
            if has_small_reply { 0 } else { self.estimate_reply(op, body, pending_bytes, host) };

        let bytes = body.len() + reply_bytes;
        if bytes <= UNRESERVED_BYTES {
            return 0;
        }

        let bytes = bytes.try_into().unwrap_or(u32::MAX);
        self.state.reserve(bytes);
        bytes
    }

    #[inline(never)]
    fn estimate_reply(
        &self,
        op: OpCode,
        body: &[u8],
        pending_bytes: usize,
        host: &impl ConnectionHost,
    ) -> usize {
        let bytes = host.with_replica(|replica| {
            let estimator = Estimator { tree: &replica.tree, pending_bytes };
            estimator.reply_bytes(self.state.session(), op, body, self.settings.limits)
        });
        bytes.min(UNKNOWN_BYTES)
    }
}

/// Estimates replies from the current tree, without walking any list.
struct Estimator<'t> {
    tree: &'t Tree,
    /// The size of the connection's largest write in flight.
    pending_bytes: usize,
}

impl Estimator<'_> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "most operations have a short reply")]
    fn reply_bytes(&self, session: SessionId, op: OpCode, body: &[u8], limits: Limits) -> usize {
        let path = path::leading(body).and_then(|it| str::from_utf8(it).ok()).unwrap_or_default();
        match op {
            OpCode::GetData => self.value_bytes(path),
            OpCode::GetChildren | OpCode::GetChildren2 => self.list_bytes(path, false),
            OpCode::GetAcl => self.tree.node(path).map_or(0, |it| it.acl().len() * ITEM_BYTES),
            OpCode::GetEphemerals => self.tree.ephemeral_count_of(session) * ITEM_BYTES,
            OpCode::MultiRead => self.multi_read_bytes(body, limits),
            _ if op.is_keeper() => {
                let parts = KeeperRead::parts(op, body, limits).flatten();
                sum_parts(parts.map(|part| self.keeper_read_bytes(&part)))
            }
            _ => 0,
        }
    }

    fn value_bytes(&self, path: &str) -> usize {
        self.tree.node(path).map_or(0, value_bytes).max(self.pending_bytes)
    }

    fn list_bytes(&self, path: &str, with_values: bool) -> usize {
        let Some(parent) = self.tree.node(path) else { return 0 };

        let entry_bytes = |child: NodeRef<'_>| {
            let details = if with_values { ITEM_BYTES + value_bytes(child) } else { 0 };
            size_of::<i32>() + child.name().len() + details
        };
        let longest = parent.child_nodes().take(SAMPLED_NAMES).map(entry_bytes).max();
        longest.unwrap_or(0).saturating_mul(parent.child_count().unsigned_abs() as usize)
    }

    fn multi_read_bytes(&self, body: &[u8], limits: Limits) -> usize {
        let Ok(ReadRequest::MultiRead(parts)) =
            ReadRequest::decode(OpCode::MultiRead, body, limits)
        else {
            return 0;
        };

        sum_parts(parts.iter().map(|part| match part {
            MultiReadPart::GetData(args) => self.value_bytes(&args.path),
            MultiReadPart::GetChildren(args) => self.list_bytes(&args.path, false),
        }))
    }

    fn keeper_read_bytes(&self, read: &KeeperRead<'_>) -> usize {
        match read {
            KeeperRead::Exists(_) => 0,
            KeeperRead::GetData(args) => self.value_bytes(&args.path),
            KeeperRead::List(list) => self.list_bytes(&list.path, list.reads_children()),
            KeeperRead::ListRecursive(list) => {
                let descendants = self.tree.node(&list.path).map_or(0, |it| it.descendant_count());
                descendants.min(list.limit as usize).saturating_mul(ITEM_BYTES)
            }
        }
    }
}

fn value_bytes(node: NodeRef<'_>) -> usize {
    node.data().map_or(0, <[u8]>::len)
}

/// Adds up the estimates for the parts of a multiRead.
fn sum_parts(mut parts: impl Iterator<Item = usize>) -> usize {
    let add = |sum: usize, bytes: usize| sum.saturating_add(bytes).saturating_add(ITEM_BYTES);
    let bytes = parts.by_ref().take(PARTS_MAX).fold(0, add);
    if parts.next().is_some() { UNKNOWN_BYTES } else { bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_write_counts_for_the_requests_behind_it_until_it_is_answered() {
        let mut largest = LargestWrite::default();
        assert_eq!(largest.record(5000, 0), 0);
        assert_eq!(largest.record(10, 1), 5000);
        assert_eq!(largest.record(0, 2), 5000);

        // Only the two later requests are still in flight.
        assert_eq!(largest.record(0, 2), 0);
    }

    #[test]
    fn a_multi_read_with_too_many_parts_takes_the_whole_share() {
        let parts = |count| core::iter::repeat_n(1000, count);
        assert_eq!(sum_parts(parts(PARTS_MAX)), PARTS_MAX * (1000 + ITEM_BYTES));
        assert_eq!(sum_parts(parts(PARTS_MAX + 1)), OUTPUT_SHARE_BYTES_MAX);
    }
}
