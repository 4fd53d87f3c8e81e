//! multiRead: several reads in one request, with limits on its reply.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use tree::{AclCache, Tree};
use wire::{ErrorCode, MultiHeader, MultiReadPart, MultiResult, OpCode, Record};

use super::{ReadContext, TOO_LONG, readable};
use crate::client::large_list::LargestList;

/// The maximum size of a multiRead reply, in bytes. A small request can name a large node thousands
/// of times; clients accept 1 MiB by default (C-026).
pub(super) const MULTI_READ_BYTES_MAX: usize = 64 << 20;

/// A longer multiRead reply is measured before it is written, so that a refusal costs little.
const MULTI_READ_UNMEASURED_BYTES: usize = 4 << 20;

/// A multiRead walks a list of this many children only once, however often it names it.
const REUSED_CHILDREN_MIN: i32 = 16;

/// The size of the header before each result of a multiRead.
pub(super) const PART_HEADER_BYTES: usize = 9;

pub(super) fn multi_read(
    tree: &Tree,
    context: &ReadContext<'_>,
    parts: &[MultiReadPart<'_>],
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let bytes_max =
        if context.is_reserved { MULTI_READ_BYTES_MAX } else { MULTI_READ_UNMEASURED_BYTES };
    let end = out.len() + bytes_max.min(context.list_bytes());

    let acl_cache = AclCache::default();
    let context = context.with_acl_cache(&acl_cache);
    check_multi_read(tree, &context, parts)?;

    let mut lists = BTreeMap::new();
    let mut largest = LargestList::default();
    for part in parts {
        let start = out.len();
        write_part(tree, &context, part, &mut lists, end - start, out)?;
        if out.len() > end {
            return Err(TOO_LONG);
        }
        if let MultiReadPart::GetChildren(args) = part {
            largest.record(&args.path, out.len() - start - PART_HEADER_BYTES);
        }
    }

    MultiResult::write_end(out);
    context.report_list(largest);
    Ok(())
}

/// Applies the configured limits of a multiRead. As in Java, only data and names count as its size.
fn check_multi_read(
    tree: &Tree,
    context: &ReadContext<'_>,
    parts: &[MultiReadPart<'_>],
) -> Result<(), ErrorCode> {
    if context.rules.multi_read_ops_max.is_some_and(|max| parts.len() > max as usize) {
        return Err(ErrorCode::BadArguments);
    }

    let Some(mut free_bytes) = context.rules.multi_read_bytes_max else { return Ok(()) };
    let mut lists = BTreeMap::new();
    for part in parts {
        let (MultiReadPart::GetChildren(args) | MultiReadPart::GetData(args)) = part;
        let bytes = readable(tree, context, &args.path).map_or(0, |node| match part {
            MultiReadPart::GetData(_) => node.data().map_or(0, <[u8]>::len),
            MultiReadPart::GetChildren(_) => *lists.entry(&args.path).or_insert_with(|| {
                node.children().map(|name| size_of::<i32>() + name.encode_utf16().count()).sum()
            }),
        });
        free_bytes = free_bytes.checked_sub(bytes as u64).ok_or(ErrorCode::BadArguments)?;
    }
    Ok(())
}

/// Appends one result of a multiRead. A list of children may take `free_bytes`. `lists` has the
/// places of the earlier lists in `out`, by path.
fn write_part<'p>(
    tree: &Tree,
    context: &ReadContext<'_>,
    part: &'p MultiReadPart<'_>,
    lists: &mut BTreeMap<&'p str, Range<usize>>,
    free_bytes: usize,
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let (MultiReadPart::GetChildren(args) | MultiReadPart::GetData(args)) = part;
    match (readable(tree, context, &args.path), part) {
        (Err(code), _) => MultiResult::Error(code.code()).write(out),
        (Ok(node), MultiReadPart::GetData(_)) => {
            MultiResult::Data(node.data(), node.stat()).write(out)
        }
        (Ok(node), MultiReadPart::GetChildren(_)) => {
            MultiHeader { op: OpCode::GetChildren.code(), done: false, err: 0 }.write(out);
            if let Some(list) = lists.get(&*args.path).cloned() {
                if list.len() > free_bytes {
                    return Err(TOO_LONG);
                }
                out.extend_from_within(list);
                return Ok(());
            }

            let start = out.len();
            context.write_children(node, free_bytes, out)?;
            if node.child_count() >= REUSED_CHILDREN_MIN {
                lists.insert(&args.path, start..out.len());
            }
        }
    }
    Ok(())
}
