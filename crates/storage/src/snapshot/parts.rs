//! The decoded parts of a snapshot, as the reader thread sends them to the thread that builds the
//! tree.

use std::io::Read;

use base::SessionId;
use tree::{LoadError, Loader, NodeDigest};
use wire::{Acl, Record, StatPersisted};

use super::END;
use super::field_reader::{FieldReader, ReadError, damaged};
use crate::read_ahead::{ReadAhead, ReceiverGone};

/// A part, and the offset of its end.
pub(super) type PartAt = (u64, Part);

pub(super) fn send_part<R: Read>(
    ahead: &ReadAhead<PartAt>,
    source: &FieldReader<R>,
    part: Part,
) -> Result<(), ReadError> {
    let sent = ahead.send((source.offset(), part));
    sent.map_err(|ReceiverGone| ReadError::Damaged("the content was refused".into()))
}

pub(super) enum Part {
    Session(SessionId, i32),
    Acl(i64, Vec<Acl<'static>>),
    NodeBatch(NodeBatch),
}

/// An item of a snapshot that is read without building its tree.
pub enum Seen<'a> {
    /// An open session.
    Session(SessionId),
    /// An ACL with its id. All of them precede the znodes.
    Acl(i64, &'a [Acl<'static>]),
    /// A znode.
    Node {
        /// Its path; empty for the root.
        path: &'a str,
        /// Its data.
        data: Option<&'a [u8]>,
        /// The id of its ACL; -1 for the open one.
        acl_id: i64,
        /// Its metadata.
        stat: &'a StatPersisted,
    },
}

impl Part {
    pub(super) fn report(&self, see: &mut dyn FnMut(Seen<'_>)) {
        match self {
            Part::Session(session, _) => see(Seen::Session(*session)),
            Part::Acl(id, list) => see(Seen::Acl(*id, list)),
            Part::NodeBatch(nodes) => {
                for (path, data, node) in nodes.iter() {
                    see(Seen::Node { path, data, acl_id: node.acl_id, stat: &node.stat });
                }
            }
        }
    }

    pub(super) fn load(&self, loader: &mut Loader) -> Result<(), LoadError> {
        match self {
            Part::Session(session, timeout_ms) => loader.session(*session, *timeout_ms),
            Part::Acl(id, list) => loader.acl(*id, list),
            Part::NodeBatch(nodes) => nodes.load(loader)?,
        }
        Ok(())
    }
}

/// A batch of nodes: their concatenated paths and data, and the metadata of each.
pub(super) struct NodeBatch {
    paths: String,
    data: Vec<u8>,
    nodes: Vec<ReadNode>,
}

struct ReadNode {
    path_len: usize,
    data_len: Option<usize>,
    acl_id: i64,
    stat: StatPersisted,
    digest: NodeDigest,
}

impl NodeBatch {
    /// Large enough that the handover between threads is negligible.
    const LEN_MAX: usize = 2048;
    const BYTES_MAX: usize = 256 << 10;
    /// The typical total length of the paths in a batch.
    const PATHS_BYTES: usize = 64 << 10;

    pub(super) fn new() -> NodeBatch {
        let data = Vec::with_capacity(Self::BYTES_MAX);
        let nodes = Vec::with_capacity(Self::LEN_MAX);
        NodeBatch { paths: String::with_capacity(Self::PATHS_BYTES), data, nodes }
    }

    pub(super) fn is_full(&self) -> bool {
        self.nodes.len() >= Self::LEN_MAX || self.data.len() >= Self::BYTES_MAX
    }

    /// Reads one node. Returns false at the end of the nodes.
    pub(super) fn read<R: Read>(&mut self, source: &mut FieldReader<R>) -> Result<bool, ReadError> {
        let path_at = self.paths.len();
        match source.text()?.as_deref() {
            Some(END) => return Ok(false),
            Some(path) => self.paths.push_str(path),
            None => return damaged("a node without a path"),
        }

        let data_at = self.data.len();
        let data_len = source.buffer()?.map(|bytes| {
            self.data.extend_from_slice(bytes);
            bytes.len()
        });
        let acl_id = source.long()?;
        let stat = read_stat(source)?;

        let path = &self.paths[path_at..];
        let digest = NodeDigest::of(path, data_len.map(|_| &self.data[data_at..]), &stat);
        self.nodes.push(ReadNode { path_len: path.len(), data_len, acl_id, stat, digest });
        Ok(true)
    }

    fn iter(&self) -> impl Iterator<Item = (&str, Option<&[u8]>, &ReadNode)> {
        let mut paths = self.paths.as_str();
        let mut data = self.data.as_slice();
        self.nodes.iter().map(move |node| {
            let (path, later_paths) = paths.split_at(node.path_len);
            let (node_data, later_data) = data.split_at(node.data_len.unwrap_or(0));
            paths = later_paths;
            data = later_data;
            (path, node.data_len.map(|_| node_data), node)
        })
    }

    fn load(&self, loader: &mut Loader) -> Result<(), LoadError> {
        for (path, data, node) in self.iter() {
            loader.node(path, data, node.acl_id, node.stat, node.digest)?;
        }
        Ok(())
    }
}

fn read_stat<R: Read>(source: &mut FieldReader<R>) -> Result<StatPersisted, ReadError> {
    let bytes = source.array::<60>()?;
    let mut reader = wire::Reader::new(&bytes, wire::Limits::default());
    StatPersisted::read(&mut reader).map_err(|e| ReadError::Damaged(e.to_string()))
}
