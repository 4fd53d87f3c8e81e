//! What one of Keeper's requests costs beyond its size, in the fairness window's small writes.

use tree::{REMOVED_DESCENDANTS_MAX, Tree};
use wire::keeper::{KeeperRead, KeeperWrite, SubtreeRequest};
use wire::{OpCode, WriteRequest};

// The amounts that cost one unit.
const NAMES: usize = 64;
const READ_ZNODES: usize = 16;
const REMOVED_ZNODES: usize = 2;

/// Only so many parts are looked up. The size of a longer request already makes it a bulk one.
const PARTS_MAX: usize = 1024;

/// The cost of the znodes that a request reads or removes without naming them.
#[inline(never)]
pub(crate) fn cost_of(tree: &Tree, op: OpCode, body: &[u8]) -> usize {
    let limits = tree.options().limits;
    if !op.is_write() {
        let parts = KeeperRead::parts(op, body, limits).take(PARTS_MAX).flatten();
        return parts.map(|part| of_read(tree, &part)).sum();
    }

    let Ok(request) = WriteRequest::decode(op, body, limits) else { return 0 };
    let removed = request.parts().iter().filter_map(|part| {
        let WriteRequest::Keeper(write) = part else { return None };
        let KeeperWrite::RemoveRecursive(remove) = &**write else { return None };
        Some(descendants(tree, remove))
    });
    removed.take(PARTS_MAX).sum::<usize>().min(REMOVED_DESCENDANTS_MAX) / REMOVED_ZNODES
}

fn of_read(tree: &Tree, read: &KeeperRead<'_>) -> usize {
    match read {
        KeeperRead::Exists(_) | KeeperRead::GetData(_) => 0,
        KeeperRead::List(list) => {
            let children = tree.node(&list.path).map_or(0, |it| it.child_count().unsigned_abs());
            children as usize / if list.reads_children() { READ_ZNODES } else { NAMES }
        }
        KeeperRead::ListRecursive(list) => descendants(tree, list) / READ_ZNODES,
    }
}

fn descendants(tree: &Tree, request: &SubtreeRequest<'_>) -> usize {
    tree.node(&request.path).map_or(0, |top| top.descendant_count().min(request.limit as usize))
}
