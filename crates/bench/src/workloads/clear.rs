//! Pipelined removal of an arbitrary subtree.
//!
//! Each znode is first deleted as if it were a leaf, which nearly all are. A znode with children is
//! listed, its children are deleted, and then it is deleted again. To save memory, a directory
//! keeps the encoded list from the server instead of one string per name.

use std::time::{Duration, Instant};

use crate::error::BenchError;
use crate::protocol::blocking_session::names;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::text;
use crate::protocol::frame::{code, opcode};
use crate::protocol::target::Target;
use crate::report::recorder::ProgressFn;
use crate::workloads::phase::{PhaseConfig, Workload, run_phase};

/// Requests outstanding on the one connection.
const OUTSTANDING: usize = 512;

/// The result of `clear`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClearReport {
    /// Znodes deleted.
    pub znodes: u64,
    /// Duration of the removal.
    pub elapsed: Duration,
}

/// Deletes the znode `path` and all its descendants.
///
/// # Errors
/// Returns an error if the server fails a request. Part of the subtree then remains.
pub fn clear(
    target: &Target,
    path: &str,
    on_progress: ProgressFn<'_>,
) -> Result<ClearReport, BenchError> {
    if !path.starts_with('/') || path.len() < 2 {
        return Err(BenchError::InvalidLoad(
            "the path to clear must start with a slash and must not be the root",
        ));
    }
    let mut deletion = SubtreeDeletion::new(path);
    let config = PhaseConfig::unlimited("clearing", 1, OUTSTANDING);
    let measured = run_phase(target, &config, &mut deletion, on_progress)?;
    Ok(ClearReport { znodes: deletion.deleted, elapsed: measured.elapsed })
}

/// A znode whose children are being deleted.
struct Directory {
    path: String,
    /// Slot of the parent in `directories`; `None` for the subtree's root.
    parent: Option<usize>,
    /// The children's names, each prefixed with its length.
    names: Vec<u8>,
    /// Offset in `names` of the next child to delete.
    next: usize,
    /// Number of children not yet deleted.
    remaining: u32,
}

/// Identifies a pending request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DeleteRequest {
    /// Delete the child whose name starts at offset `name`.
    DeleteChild {
        directory: usize,
        name: usize,
    },
    /// Delete a directory whose children have been deleted.
    DeleteDirectory(usize),
    ListChildren(usize),
}

struct SubtreeDeletion {
    directories: Vec<Directory>,
    /// Reusable slots in `directories`.
    free: Vec<usize>,
    /// Directories that still have children to request deletes for, deepest last.
    open: Vec<usize>,
    /// Directory requests, which are sent before any further child delete.
    urgent: Vec<DeleteRequest>,
    deleted: u64,
}

impl SubtreeDeletion {
    fn new(path: &str) -> Self {
        let mut deletion = Self {
            directories: Vec::new(),
            free: Vec::new(),
            open: Vec::new(),
            urgent: Vec::new(),
            deleted: 0,
        };
        deletion.add_directory(path.to_owned(), None);
        deletion
    }

    /// Starts tracking a znode that may have children, and queues its listing.
    fn add_directory(&mut self, path: String, parent: Option<usize>) {
        let directory = Directory { path, parent, names: Vec::new(), next: 0, remaining: 0 };
        let slot = self.free.pop().unwrap_or(self.directories.len());
        if slot == self.directories.len() {
            self.directories.push(directory);
        } else {
            self.directories[slot] = directory;
        }
        self.urgent.push(DeleteRequest::ListChildren(slot));
    }

    fn on_listed(&mut self, slot: usize, count: u32, names: &[u8]) {
        let directory = &mut self.directories[slot];
        directory.names = names.to_vec();
        directory.next = 0;
        directory.remaining = count;
        if count == 0 {
            self.urgent.push(DeleteRequest::DeleteDirectory(slot));
        } else {
            self.open.push(slot);
        }
    }

    fn on_child_deleted(&mut self, parent: Option<usize>) {
        let Some(slot) = parent else { return };
        self.directories[slot].remaining -= 1;
        if self.directories[slot].remaining == 0 {
            self.urgent.push(DeleteRequest::DeleteDirectory(slot));
        }
    }

    fn next(&mut self) -> Option<DeleteRequest> {
        if let Some(request) = self.urgent.pop() {
            return Some(request);
        }
        let slot = *self.open.last()?;
        let directory = &mut self.directories[slot];
        let name = directory.next;
        directory.next += 4 + directory.name(name).len();
        if directory.next >= directory.names.len() {
            self.open.pop();
        }
        Some(DeleteRequest::DeleteChild { directory: slot, name })
    }
}

impl Directory {
    fn name(&self, at: usize) -> &[u8] {
        // The list was validated on receipt.
        Decoder::new(&self.names[at..], "name").buffer().unwrap_or_default()
    }

    fn append_child(&self, out: &mut Vec<u8>, name: usize) {
        out.extend_from_slice(self.path.as_bytes());
        out.push(b'/');
        out.extend_from_slice(self.name(name));
    }
}

impl Workload for SubtreeDeletion {
    type Tag = DeleteRequest;

    fn queue_request(
        &mut self,
        _: usize,
        connection: &mut Connection<DeleteRequest>,
        since: Instant,
    ) -> bool {
        let Some(request) = self.next() else { return false };
        let directories = &self.directories;
        match request {
            DeleteRequest::DeleteChild { directory, name } => {
                let path = |out: &mut Vec<u8>| directories[directory].append_child(out, name);
                connection.request(opcode::DELETE, request, since, |e| e.any_version(path));
            }
            DeleteRequest::DeleteDirectory(slot) => {
                let path = text(&directories[slot].path);
                connection.request(opcode::DELETE, request, since, |e| e.any_version(path));
            }
            DeleteRequest::ListChildren(slot) => {
                let path = text(&directories[slot].path);
                connection.request(opcode::CHILDREN2, request, since, |e| e.read(path, false));
            }
        }
        true
    }

    fn handle_reply(
        &mut self,
        _: usize,
        reply: Reply<'_, DeleteRequest>,
    ) -> Result<(), BenchError> {
        match (reply.tag, reply.code) {
            (DeleteRequest::DeleteChild { directory, name }, code::NOT_EMPTY) => {
                let mut path = Vec::new();
                self.directories[directory].append_child(&mut path, name);
                let path = String::from_utf8(path).map_err(|_| BenchError::Malformed("name"))?;
                self.add_directory(path, Some(directory));
            }
            (DeleteRequest::DeleteChild { directory, .. }, code) => {
                // An ephemeral znode may have vanished with its session.
                if code != code::NO_NODE {
                    reply.check_ok("delete")?;
                    self.deleted += 1;
                }
                self.on_child_deleted(Some(directory));
            }
            (DeleteRequest::DeleteDirectory(slot), code::NOT_EMPTY) => {
                self.urgent.push(DeleteRequest::ListChildren(slot))
            }
            (DeleteRequest::DeleteDirectory(slot), code) => {
                if code != code::NO_NODE {
                    reply.check_ok("delete")?;
                    self.deleted += 1;
                }

                let parent = self.directories[slot].parent;
                self.directories[slot].names = Vec::new();
                self.free.push(slot);
                self.on_child_deleted(parent);
            }
            (DeleteRequest::ListChildren(slot), _) => {
                reply.check_ok("getChildren2")?;
                let (count, names) = names(reply.body)?;
                self.on_listed(slot, count, names);
            }
        }
        Ok(())
    }
}
