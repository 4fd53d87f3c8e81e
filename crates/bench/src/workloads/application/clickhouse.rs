//! ClickHouse-style metadata: inserts into replicated tables, and listings of their directories.
//!
//! Each connection acts for both replicas of its own table, and repeats the [`Step`]s of an insert.
//! Each insert also removes the oldest part, so the table keeps its size.

use std::fmt;

use super::model::{Expectation, Model, Verdict, require};
use super::request::{Request, Results, is_text};
use crate::mix::Operation;
use crate::protocol::encoder::CreateMode::{EphemeralSequential, PersistentSequential};

const INSERTS_PER_LISTING: u32 = 10;

/// The directories with a child per part.
const LISTED: [&str; 4] = ["log", "blocks", "replicas/1/parts", "replicas/2/parts"];

/// The other znodes of a table, parents first.
const FIXED: [&str; 8] = [
    "metadata",
    "block_numbers",
    "block_numbers/all",
    "replicas",
    "replicas/1",
    "replicas/2",
    "replicas/2/queue",
    "replicas/2/log_pointer",
];

/// One request of an insert.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// The first replica checks that the block is no duplicate, and locks a block number.
    Allocate,
    /// The first replica adds the block, its part and a log entry, and releases the lock.
    Commit,
    /// The second replica reads the log entry.
    Pull,
    /// The second replica copies the entry to its queue.
    Enqueue,
    /// The second replica has fetched the part.
    Execute,
    /// The oldest log entry, block and part are removed.
    Clean,
    /// A directory is listed. Most inserts skip this step.
    List,
}

pub(super) struct ClickHouse {
    /// The steady number of parts, blocks and log entries in each table.
    parts: u32,
    /// For each table, the number of completed inserts and the next step.
    tables: Vec<(u32, Step)>,
}

/// The path of a connection's table.
struct Table(usize);

/// The name of a part.
struct Part(u32);

/// The name of a part's block, which stands for a hash of its content.
struct Block(u32);

/// The log entry that announces a part.
struct Entry(u32);

impl ClickHouse {
    pub(super) fn new(parts: u32, connections: usize) -> Self {
        Self { parts, tables: vec![(0, Step::Allocate); connections] }
    }
}

impl Model for ClickHouse {
    fn build_initial(&self, number: u32, request: &mut Request) -> bool {
        let table = Table((number / self.parts) as usize);
        let part = number % self.parts;
        if table.0 >= self.tables.len() {
            return false;
        }

        if part == 0 {
            request.create_empty(format_args!("{table}"));
            for path in FIXED.iter().chain(&LISTED) {
                request.create_empty(format_args!("{table}/{path}"));
            }
        }

        add_part(request, &table, 2, part);
        commit(request, &table, part);
        true
    }

    fn build_next(&mut self, connection: usize, request: &mut Request) -> Expectation {
        let table = Table(connection);
        let (inserts, step) = self.tables[connection];
        // Sequence numbers count the creates in a directory. Only the log has initial children.
        let part = self.parts + inserts;

        let (operation, number, next) = match step {
            Step::Allocate => {
                request.create_empty(format_args!("{table}/blocks/{}", Block(part)));
                request.delete(format_args!("{table}/blocks/{}", Block(part)));
                let lock = format_args!("{table}/block_numbers/all/block-");
                request.create_with(EphemeralSequential, lock, format_args!(""));
                (Operation::Multi, Some(inserts), Step::Commit)
            }
            Step::Commit => {
                request.check_unchanged(format_args!("{table}/metadata"));
                request.delete(format_args!("{table}/block_numbers/all/block-{inserts:010}"));
                commit(request, &table, part);
                (Operation::Multi, Some(part), Step::Pull)
            }
            Step::Pull => {
                request.get(format_args!("{table}/log/log-{part:010}"), false);
                (Operation::Get, None, Step::Enqueue)
            }
            Step::Enqueue => {
                let queue = format_args!("{table}/replicas/2/queue/queue-");
                request.create_with(PersistentSequential, queue, format_args!("{}", Entry(part)));
                let pointer = format_args!("{table}/replicas/2/log_pointer");
                request.set(pointer, format_args!("{}", part + 1), inserts);
                (Operation::Multi, Some(inserts), Step::Execute)
            }
            Step::Execute => {
                add_part(request, &table, 2, part);
                request.delete(format_args!("{table}/replicas/2/queue/queue-{inserts:010}"));
                (Operation::Multi, None, Step::Clean)
            }
            Step::Clean => {
                remove_part(request, &table, inserts);
                let is_listed = inserts.is_multiple_of(INSERTS_PER_LISTING);
                (Operation::Multi, None, if is_listed { Step::List } else { Step::Allocate })
            }
            Step::List => {
                let directory = LISTED[(inserts / INSERTS_PER_LISTING) as usize % LISTED.len()];
                request.list(format_args!("{table}/{directory}"));
                (Operation::Children, Some(self.parts), Step::Allocate)
            }
        };

        self.tables[connection] = (inserts + u32::from(matches!(next, Step::Allocate)), next);
        Expectation { operation, item: part, number }
    }

    fn check(&mut self, expected: Expectation, results: &Results<'_>) -> Verdict {
        match (expected.operation, expected.number) {
            (Operation::Get, _) => {
                let is_entry = is_text(results.value, format_args!("{}", Entry(expected.item)));
                require(is_entry, "unexpected log entry")
            }
            (Operation::Children, count) => {
                require(count == Some(results.children), "unexpected number of children")
            }
            (_, Some(number)) => {
                let digits = results.path.last_chunk::<10>();
                let is_next = digits.is_some_and(|it| is_text(it, format_args!("{number:010}")));
                require(is_next, "unexpected sequence number")
            }
            (_, None) => Ok(()),
        }
    }
}

/// Adds a part to the first replica and announces it. The log entry is the last create.
fn commit(request: &mut Request, table: &Table, part: u32) {
    request.create(format_args!("{table}/blocks/{}", Block(part)), format_args!("{}", Part(part)));
    add_part(request, table, 1, part);
    let log = format_args!("{table}/log/log-");
    request.create_with(PersistentSequential, log, format_args!("{}", Entry(part)));
}

fn add_part(request: &mut Request, table: &Table, replica: u32, part: u32) {
    let header = format_args!("part header format version: 1\n{part:064}");
    request.create(format_args!("{table}/replicas/{replica}/parts/{}", Part(part)), header);
}

fn remove_part(request: &mut Request, table: &Table, part: u32) {
    request.delete(format_args!("{table}/log/log-{part:010}"));
    request.delete(format_args!("{table}/blocks/{}", Block(part)));
    for replica in 1..=2 {
        request.delete(format_args!("{table}/replicas/{replica}/parts/{}", Part(part)));
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "table-{}", self.0)
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "all_{0}_{0}_0", self.0)
    }
}

impl fmt::Display for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hash = u64::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        write!(f, "all_{hash}_{}", !hash)
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let block = Block(self.0);
        let part = Part(self.0);
        write!(
            f,
            "format version: 4\ncreate_time: 2026-01-01 00:00:00\nsource replica: 1\nblock_id: {block}\nget\n{part}\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_wrong_sequence_numbers_entries_and_listings() {
        let (mut model, mut request) = (ClickHouse::new(5, 1), Request::new(""));
        let entry = Entry(4).to_string();
        let wrong =
            Results { path: b"/a-0000000001", value: entry.as_bytes(), version: 0, children: 4 };
        let problems = [(); 7].map(|()| {
            let expected = model.build_next(0, &mut request);
            request.finish();
            model.check(expected, &wrong).err().unwrap_or_default()
        });
        let (number, children) = ("unexpected sequence number", "unexpected number of children");
        assert_eq!(problems, [number, number, "unexpected log entry", number, "", "", children]);
    }
}
