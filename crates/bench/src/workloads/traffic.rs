//! Generates the requests of a load and verifies their replies.

use std::collections::VecDeque;
use std::time::Instant;

use base::Prng;

use crate::error::BenchError;
use crate::mix::{Mix, Operation};
use crate::protocol::blocking_session::names;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::{CreateMode, text};
use crate::protocol::frame::opcode;
use crate::workloads::phase::Workload;
use crate::workloads::tree::Tree;
use crate::workloads::tree_shape::append_digits;
use crate::workloads::value;

/// Identifies a pending request: its operation and the number of its key, directory or new znode.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestTag {
    operation: Operation,
    number: u64,
}

/// Identifies a znode that a connection created. `kind` is the creating operation.
#[derive(Debug, Clone, Copy)]
struct Name {
    kind: Operation,
    number: u64,
}

/// The znodes that one connection created.
#[derive(Debug, Default)]
struct CreatedNodes {
    next: u64,
    /// Created and not yet being deleted, oldest first.
    live: VecDeque<Name>,
}

/// The parameters of a load other than its keys.
pub(crate) struct TrafficOptions {
    pub(crate) mix: Mix,
    pub(crate) multi_size: u32,
    pub(crate) seed: u64,
    pub(crate) unchecked_values: bool,
    /// The parent of created znodes; unused if the mix creates nothing.
    pub(crate) new_directory: String,
}

/// The workload of the measured phase.
pub(crate) struct Traffic {
    tree: Tree,
    options: TrafficOptions,
    random: Prng,
    created: Vec<CreatedNodes>,
    scratch: Vec<u8>,
}

impl Traffic {
    pub(crate) fn new(tree: Tree, options: TrafficOptions, connections: usize) -> Self {
        let random = Prng::new(options.seed);
        let created = (0..connections).map(|_| CreatedNodes::default()).collect();
        Self { tree, options, random, created, scratch: Vec::new() }
    }

    fn key(&mut self) -> u32 {
        u32::try_from(self.random.below(self.tree.keys.count.into())).expect("below a u32")
    }

    /// `getData`, `exists`, `sync` and `getChildren2`.
    fn read(
        &mut self,
        operation: Operation,
        connection: &mut Connection<RequestTag>,
        since: Instant,
    ) {
        match operation {
            Operation::Sync => {
                let tag = RequestTag { operation, number: 0 };
                let path = text(&self.tree.root);
                connection.request(opcode::SYNC, tag, since, |e| e.buffer_with(path));
            }
            Operation::Children => {
                let index = self.random.pick(self.tree.directories().len());
                let tag = RequestTag { operation, number: index as u64 };
                let directory = &self.tree.directories()[index];
                let path = text(directory.path.trim_end_matches('/'));
                connection.request(opcode::CHILDREN2, tag, since, |e| e.read(path, false));
            }
            _ => {
                let key = self.key();
                let tag = RequestTag { operation, number: key.into() };
                let opcode = if operation == Operation::Get { opcode::GET } else { opcode::EXISTS };
                let tree = &self.tree;
                connection.request(opcode, tag, since, |e| {
                    e.read(|out| tree.append_path(out, key), false);
                });
            }
        }
    }

    fn set(&mut self, connection: &mut Connection<RequestTag>, since: Instant) {
        let key = self.key();
        let write = self.tree.next_write_number();
        let tree = &self.tree;
        let tag = RequestTag { operation: Operation::Set, number: key.into() };
        connection.request(opcode::SET, tag, since, |e| {
            e.set(|out| tree.append_path(out, key), |out| tree.append_value(out, key, write));
        });
    }

    fn create(
        &mut self,
        kind: Operation,
        index: usize,
        connection: &mut Connection<RequestTag>,
        since: Instant,
    ) {
        let created = &mut self.created[index];
        let number = created.next;
        created.next += 1;

        let name = Name { kind, number };
        let mode = match kind {
            Operation::CreateSequential => CreateMode::PersistentSequential,
            Operation::CreateEphemeral => CreateMode::Ephemeral,
            _ => CreateMode::Persistent,
        };

        let directory = &self.options.new_directory;
        let value_bytes = self.new_value_bytes(number);
        connection.request(opcode::CREATE, RequestTag { operation: kind, number }, since, |e| {
            e.create(
                |out| match mode {
                    CreateMode::PersistentSequential => append_prefix(out, directory, index, kind),
                    _ => append_name(out, directory, index, name),
                },
                |out| value::append(out, number, 0, value_bytes),
                mode,
            );
        });
    }

    fn new_value_bytes(&self, number: u64) -> usize {
        self.tree.keys.value_bytes(u32::try_from(number & 0xffff_ffff).unwrap_or(0))
    }

    /// Deletes the oldest znode of this connection, or creates one if it has none.
    fn delete(&mut self, index: usize, connection: &mut Connection<RequestTag>, since: Instant) {
        let Some(name) = self.created[index].live.pop_front() else {
            return self.create(Operation::Create, index, connection, since);
        };
        let directory = &self.options.new_directory;
        let tag = RequestTag { operation: Operation::Delete, number: name.number };
        connection.request(opcode::DELETE, tag, since, |e| {
            e.any_version(|out| append_name(out, directory, index, name));
        });
    }

    /// Sends a multi of create and delete pairs. An odd `multi_size` adds a check.
    fn multi(&mut self, index: usize, connection: &mut Connection<RequestTag>, since: Instant) {
        let pairs = u64::from(self.options.multi_size / 2);
        let first = self.created[index].next;
        self.created[index].next += pairs;

        let tag = RequestTag { operation: Operation::Multi, number: first };
        let directory = &self.options.new_directory;
        let root = &self.tree.root;
        connection.request(opcode::MULTI, tag, since, |e| {
            for number in first..first + pairs {
                let name = Name { kind: Operation::Create, number };
                e.multi_header(opcode::CREATE);
                e.create(
                    |out| append_name(out, directory, index, name),
                    |out| value::append(out, number, 0, self.new_value_bytes(number)),
                    CreateMode::Persistent,
                );
                e.multi_header(opcode::DELETE);
                e.any_version(|out| append_name(out, directory, index, name));
            }

            if self.options.multi_size % 2 == 1 {
                e.multi_header(opcode::CHECK);
                e.any_version(text(root));
            }
            e.multi_end();
        });
    }

    /// Sends a multi or multiRead on consecutive keys.
    fn multi_of_keys(
        &mut self,
        operation: Operation,
        connection: &mut Connection<RequestTag>,
        since: Instant,
    ) {
        let first = self.key();
        let write = self.tree.next_write_number();
        let (outer, inner) = multi_opcodes(operation);
        let tag = RequestTag { operation, number: first.into() };

        connection.request(outer, tag, since, |e| {
            for key in self.keys_from(first, operation) {
                let path = |out: &mut Vec<u8>| self.tree.append_path(out, key);
                e.multi_header(inner);
                match inner {
                    opcode::GET => e.read(path, false),
                    opcode::CHECK => e.any_version(path),
                    _ => e.set(path, |out| self.tree.append_value(out, key, write)),
                }
            }
            e.multi_end();
        });
    }

    fn keys_from(&self, first: u32, operation: Operation) -> impl Iterator<Item = u32> + use<> {
        let count = u64::from(self.tree.keys.count);
        let size = self.options.multi_size;
        let size = if operation == Operation::Check { 1 } else { size };
        (0..u64::from(size)).map(move |step| {
            u32::try_from((u64::from(first) + step) % count).expect("below the number of keys")
        })
    }

    fn check_value(&self, found: &[u8], key: u32) -> Result<(), BenchError> {
        if self.options.unchecked_values { Ok(()) } else { self.tree.check_value(found, key) }
    }

    /// Checks the data length in a key's stat.
    fn check_stat(
        &self,
        body: &mut Decoder<'_>,
        key: u32,
        operation: Operation,
    ) -> Result<(), BenchError> {
        let found = body.stat()?.data_bytes;
        if self.options.unchecked_values
            || usize::try_from(found) == Ok(self.tree.keys.value_bytes(key))
        {
            return Ok(());
        }
        Err(BenchError::WrongReply {
            operation: operation.name(),
            what: "unexpected dataLength in the stat",
        })
    }

    /// Checks only the number of children, because there may be millions.
    fn check_children(&self, body: Decoder<'_>, directory_index: u64) -> Result<(), BenchError> {
        let (count, _) = names(body)?;
        let directory = usize::try_from(directory_index).unwrap_or(0);
        if self.options.unchecked_values || count == self.tree.directories()[directory].children {
            return Ok(());
        }
        Err(BenchError::WrongReply { operation: "children", what: "unexpected number of children" })
    }

    /// Checks the path of a new znode and records it for deletion.
    fn check_created(
        &mut self,
        index: usize,
        tag: RequestTag,
        body: &mut Decoder<'_>,
    ) -> Result<(), BenchError> {
        let path = body.buffer()?;
        let kind = tag.operation;
        let directory = &self.options.new_directory;

        self.scratch.clear();
        let number = if kind == Operation::CreateSequential {
            append_prefix(&mut self.scratch, directory, index, kind);
            parse_sequence_number(path, &self.scratch)
        } else {
            append_name(&mut self.scratch, directory, index, Name { kind, number: tag.number });
            (path == self.scratch).then_some(tag.number)
        };

        let what = "unexpected created path";
        let number = number.ok_or(BenchError::WrongReply { operation: kind.name(), what })?;
        self.created[index].live.push_back(Name { kind, number });
        Ok(())
    }

    fn check_multi(&mut self, tag: RequestTag, body: &mut Decoder<'_>) -> Result<(), BenchError> {
        let operation = tag.operation.name();
        if tag.operation == Operation::Multi {
            for _ in 0..self.options.multi_size / 2 {
                body.expect_multi_result(opcode::CREATE, operation)?;
                body.buffer()?;
                body.expect_multi_result(opcode::DELETE, operation)?;
            }
            if self.options.multi_size % 2 == 1 {
                body.expect_multi_result(opcode::CHECK, operation)?;
            }
            return body.expect_multi_end(operation);
        }

        let (_, inner) = multi_opcodes(tag.operation);
        let first = u32::try_from(tag.number).unwrap_or(0);
        for key in self.keys_from(first, tag.operation) {
            body.expect_multi_result(inner, operation)?;
            match inner {
                opcode::GET => self.check_value(body.value_and_stat()?, key)?,
                opcode::SET => self.check_stat(body, key, tag.operation)?,
                _ => {}
            }
        }
        body.expect_multi_end(operation)
    }
}

impl Workload for Traffic {
    type Tag = RequestTag;

    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<RequestTag>,
        since: Instant,
    ) -> bool {
        let operation = self.options.mix.pick(&mut self.random);
        match operation {
            Operation::Get | Operation::Exists | Operation::Sync | Operation::Children => {
                self.read(operation, connection, since);
            }
            Operation::Set => self.set(connection, since),
            Operation::Create | Operation::CreateSequential | Operation::CreateEphemeral => {
                self.create(operation, index, connection, since);
            }
            Operation::Delete => self.delete(index, connection, since),
            Operation::Multi => self.multi(index, connection, since),
            Operation::MultiSet | Operation::MultiRead | Operation::Check => {
                self.multi_of_keys(operation, connection, since);
            }
        }
        true
    }

    fn handle_reply(
        &mut self,
        index: usize,
        mut reply: Reply<'_, RequestTag>,
    ) -> Result<(), BenchError> {
        let tag = reply.tag;
        reply.check_ok(tag.operation.name())?;

        let key = u32::try_from(tag.number).unwrap_or(u32::MAX);
        let body = &mut reply.body;
        match tag.operation {
            Operation::Get => self.check_value(body.value_and_stat()?, key)?,
            Operation::Set | Operation::Exists => self.check_stat(body, key, tag.operation)?,
            Operation::Children => return self.check_children(*body, tag.number),
            Operation::Create | Operation::CreateSequential | Operation::CreateEphemeral => {
                self.check_created(index, tag, body)?;
            }
            Operation::Delete => {}
            Operation::Sync => {
                body.buffer()?;
            }
            Operation::Multi | Operation::MultiSet | Operation::MultiRead | Operation::Check => {
                self.check_multi(tag, body)?;
            }
        }
        reply.body.end()
    }

    fn kind(&self, tag: &RequestTag) -> usize {
        tag.operation.index()
    }
}

/// Returns the opcode of a multi-key request and the opcode of its operations.
fn multi_opcodes(operation: Operation) -> (i32, i32) {
    match operation {
        Operation::MultiRead => (opcode::MULTI_READ, opcode::GET),
        Operation::Check => (opcode::MULTI, opcode::CHECK),
        _ => (opcode::MULTI, opcode::SET),
    }
}

/// Appends a new znode's path up to its number. The prefix is unique per connection and kind.
fn append_prefix(out: &mut Vec<u8>, directory: &str, index: usize, kind: Operation) {
    out.extend_from_slice(directory.as_bytes());
    out.extend_from_slice(match kind {
        Operation::CreateSequential => b"/s",
        Operation::CreateEphemeral => b"/e",
        _ => b"/c",
    });
    append_digits::<4>(out, u64::try_from(index).unwrap_or(u64::MAX));
    out.push(b'-');
}

fn append_name(out: &mut Vec<u8>, directory: &str, index: usize, name: Name) {
    append_prefix(out, directory, index, name.kind);
    append_digits::<10>(out, name.number);
}

/// Parses the ten-digit sequence number that follows `prefix`.
fn parse_sequence_number(path: &[u8], prefix: &[u8]) -> Option<u64> {
    let digits = path.strip_prefix(prefix).filter(|digits| digits.len() == 10)?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_znode_names_differ_by_connection_and_kind() {
        let path = |index, kind, number| {
            let mut out = Vec::new();
            append_name(&mut out, "/bench/n1", index, Name { kind, number });
            String::from_utf8(out).unwrap()
        };
        assert_eq!(path(3, Operation::Create, 42), "/bench/n1/c0003-0000000042");
        assert_eq!(path(3, Operation::CreateEphemeral, 42), "/bench/n1/e0003-0000000042");
        assert_eq!(path(12_345, Operation::CreateSequential, 0), "/bench/n1/s12345-0000000000");
    }

    #[test]
    fn parses_sequence_number_after_the_prefix() {
        assert_eq!(parse_sequence_number(b"/a/s-0000000017", b"/a/s-"), Some(17));
        for path in [&b"/a/s-17"[..], b"/b/s-0000000017", b"/a/s-00000000x7"] {
            assert_eq!(parse_sequence_number(path, b"/a/s-"), None);
        }
    }
}
