//! What clients may make a server hold, and what happens when its memory runs out all the same (C-042).
//!
//! Whatever a client can pile up by itself has its [`Part`] of the limit, and past that whoever is to blame loses its connection:
//! nobody else notices. Znodes are everybody's: when they have filled the memory, writes that add to them are refused, and all else goes
//! on. The alternative is the system's, which kills the process, and every other member for the same znodes.

mod arrears;
mod compactor;
mod intake;
mod limit;
mod part;
mod relief;

use std::sync::atomic::{AtomicBool, Ordering};

use tree::Tree;
use wire::{CreateMode, Limits, OpCode, WriteRequest};

pub(crate) use self::arrears::{Arrears, Share};
pub(crate) use self::compactor::Compactor;
pub(crate) use self::intake::{Claim, Intake};
use self::limit::{Gauge, LIMIT_BYTES};
pub(crate) use self::limit::{configure, is_limited};
pub(crate) use self::part::Part;

const MIB: usize = 1 << 20;

/// So much of requests, and of replies, a connection holds without being counted: most never touch what all threads share.
pub(crate) const USUAL_BYTES: usize = 16 << 10;

/// Memory is short past so many hundredths of the limit: the rest is for what is under way, for snapshots and for sockets.
const SHORT_PERCENT: usize = 80;
/// It is so until no more than this is used.
const ENOUGH_PERCENT: usize = 75;

/// A server's memory.
#[derive(Debug)]
pub(crate) struct Memory {
    limit_bytes: usize,
    gauge: Gauge,
    is_short: AtomicBool,
    pub(crate) arrears: Arrears,
    pub(crate) intake: Intake,
}

impl Memory {
    /// With the limit that the system sets.
    pub(crate) fn of_process() -> Memory {
        Memory::within(*LIMIT_BYTES)
    }

    fn within(limit_bytes: usize) -> Memory {
        Memory {
            limit_bytes,
            gauge: Gauge::open(),
            is_short: AtomicBool::new(false),
            arrears: Arrears::new(Part::FAR_BEHIND.bytes()),
            intake: Intake::new(Part::UNFINISHED.bytes()),
        }
    }

    fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Looks how much is used.
    fn measure(&self) {
        if let Some(used_bytes) = self.gauge.used_bytes() {
            self.note(used_bytes);
        }
    }

    fn note(&self, used_bytes: usize) {
        let was_short = self.is_short();
        let percent = if was_short { ENOUGH_PERCENT } else { SHORT_PERCENT };
        let is_short = used_bytes > self.limit_bytes / 100 * percent;
        if is_short == was_short || self.is_short.swap(is_short, Ordering::Relaxed) == is_short {
            return;
        }
        let (used, limit) = (used_bytes / MIB, self.limit_bytes / MIB);
        match is_short {
            true => tracing::error!(
                "memory is short, {used} of {limit} MiB are used: writes that add to the tree are refused. \
                 Delete znodes, or start the server with more memory"
            ),
            false => tracing::info!("there is memory again, {used} of {limit} MiB are used"),
        }
    }

    /// Whether a request is refused for want of memory.
    pub(crate) fn refuses(&self, op: OpCode, body: &[u8], tree: &Tree) -> bool {
        // Its frame has bounded it; whether its fields are too long the brain says.
        let limits = || Limits::new(u32::try_from(body.len()).unwrap_or(u32::MAX), 0);
        self.is_short()
            && op.is_write()
            && WriteRequest::decode(op, body, limits()).is_ok_and(|write| adds_to(tree, &write))
    }
}

/// Whether the tree may be larger once a write is carried out.
fn adds_to(tree: &Tree, write: &WriteRequest<'_>) -> bool {
    let len = |data: Option<&[u8]>| data.map_or(0, <[u8]>::len);
    let is_more =
        |path: &str, data| tree.node(path).is_none_or(|node| len(data) > len(node.data()));
    match write {
        // Programs see to it that their folders are there before they do anything, and are told so as ever.
        WriteRequest::Create(create) => {
            let is_numbered =
                CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential);
            // The node may be deleted first.
            let has_same_acl = tree
                .node(&create.path)
                .is_some_and(|node| Some(&node.acl()[..]) == create.acl.as_deref());
            is_numbered || !has_same_acl || is_more(&create.path, create.data)
        }
        WriteRequest::SetData(set) => is_more(&set.path, set.data),
        WriteRequest::SetAcl(_) => true,
        WriteRequest::Multi(parts) => parts.iter().any(|part| adds_to(tree, part)),
        WriteRequest::Delete(_)
        | WriteRequest::DeleteContainer(_)
        | WriteRequest::Check(_)
        | WriteRequest::Reconfig(_)
        | WriteRequest::CloseSession => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_short_until_there_is_room_to_spare() {
        let memory = Memory::within(100 * MIB);
        for (used, expect) in [(79, false), (81, true), (76, true), (74, false), (79, false)] {
            memory.note(used * MIB);
            assert_eq!(memory.is_short.load(Ordering::Relaxed), expect, "{used}");
        }
    }
}
