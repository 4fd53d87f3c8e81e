//! Encodes ClickHouse Keeper's requests field by field, without the server's codec.

use wire::{OpCode, Record};

use crate::command::{self, Words};

/// The fields of a stat in their order, with their sizes. `checkStat` takes them as options.
const STAT_FIELDS: [(&str, usize); 11] = [
    ("czxid", 8),
    ("mzxid", 8),
    ("ctime", 8),
    ("mtime", 8),
    ("statVersion", 4),
    ("cversion", 4),
    ("aversion", 4),
    ("owner", 8),
    ("length", 4),
    ("children", 4),
    ("pzxid", 8),
];

pub(crate) fn body(op: OpCode, words: &[&str]) -> Vec<u8> {
    let args = Words::new(words);
    let ordinary = match op {
        OpCode::FilteredList | OpCode::ListWithData => OpCode::GetChildren,
        OpCode::CreateIfNotExists => OpCode::Create,
        OpCode::RemoveRecursive | OpCode::ListRecursive => OpCode::Sync,
        OpCode::KeeperMulti | OpCode::KeeperMultiRead => OpCode::Multi,
        _ => OpCode::Check,
    };
    let mut out = command::body(ordinary, words);
    let filter = args.number("filter").unwrap_or(0);
    match op {
        OpCode::FilteredList => out.push(filter),
        OpCode::ListWithData => {
            out.extend([filter, args.has("stats").into(), args.has("data").into()])
        }
        OpCode::RemoveRecursive | OpCode::ListRecursive => {
            args.number("limit").unwrap_or(u32::MAX).write(&mut out);
        }
        OpCode::CheckStat => {
            for (name, bytes) in STAT_FIELDS {
                out.extend(&args.number(name).unwrap_or(-1i64).to_be_bytes()[8 - bytes..]);
            }
        }
        _ => {}
    }
    out
}
