//! Keeper's reads, alone and in its multiRead.

use core::iter;

use super::SubtreeRequest;
use crate::jute::{DecodeError, Limits, Reader, Text};
use crate::multi::MultiHeader;
use crate::op::OpCode;
use crate::request::WatchRequest;

/// The children that a list includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListFilter {
    /// Every child.
    All,
    /// Those that no session owns.
    Persistent,
    /// Those that a session owns.
    Ephemeral,
}

/// Any of the four requests for a znode's children.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRequest<'a> {
    /// The opcode, which selects the form of the reply.
    pub op: OpCode,
    /// The parent.
    pub path: Text<'a>,
    /// Whether to set a child watch.
    pub watch: bool,
    /// The children to include.
    pub filter: ListFilter,
    /// Whether to return their stats.
    pub with_stat: bool,
    /// Whether to return their data.
    pub with_data: bool,
}

impl<'a> ListRequest<'a> {
    fn read(op: OpCode, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let WatchRequest { path, watch } = input.read()?;
        let filter = match if op.is_keeper() { input.read()? } else { 0i8 } {
            0 => ListFilter::All,
            1 => ListFilter::Persistent,
            2 => ListFilter::Ephemeral,
            other => return Err(DecodeError::Unknown { what: "filter", value: other.into() }),
        };
        let with_stat = op == OpCode::ListWithData && input.read()?;
        let with_data = op == OpCode::ListWithData && input.read()?;
        Ok(ListRequest { op, path, watch, filter, with_stat, with_data })
    }

    /// True if the reply shows more of the children than their names.
    #[must_use]
    pub fn reads_children(&self) -> bool {
        self.filter != ListFilter::All || self.with_stat || self.with_data
    }
}

/// A read that can be part of Keeper's multiRead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeeperRead<'a> {
    /// exists.
    Exists(WatchRequest<'a>),
    /// getData.
    GetData(WatchRequest<'a>),
    /// A list of children.
    List(ListRequest<'a>),
    /// listRecursive.
    ListRecursive(SubtreeRequest<'a>),
}

impl<'a> KeeperRead<'a> {
    /// The parts of Keeper's multiRead, or the single read `op`. They end after the first error.
    /// There can be millions, so they are decoded one at a time.
    pub fn parts(
        op: OpCode,
        body: &'a [u8],
        limits: Limits,
    ) -> impl Iterator<Item = Result<KeeperRead<'a>, DecodeError>> {
        let mut rest = Some(Reader::new(body, limits));
        iter::from_fn(move || {
            let mut input = rest.take()?;
            if op != OpCode::KeeperMultiRead {
                return Some(KeeperRead::read(op.code(), &mut input));
            }

            let part = match input.read::<MultiHeader>() {
                Ok(header) if header.done => return None,
                header => header.and_then(|header| KeeperRead::read(header.op, &mut input)),
            };
            rest = part.is_ok().then_some(input);
            Some(part)
        })
    }

    fn read(code: i32, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        use OpCode::{FilteredList, GetChildren, GetChildren2, ListWithData};
        match OpCode::from_code(code) {
            Some(OpCode::Exists) => input.read().map(KeeperRead::Exists),
            Some(OpCode::GetData) => input.read().map(KeeperRead::GetData),
            Some(op @ (GetChildren | GetChildren2 | FilteredList | ListWithData)) => {
                ListRequest::read(op, input).map(KeeperRead::List)
            }
            Some(OpCode::ListRecursive) => input.read().map(KeeperRead::ListRecursive),
            _ => Err(DecodeError::Unknown { what: "operation", value: code }),
        }
    }

    /// The znode that is read.
    #[must_use]
    pub fn path(&self) -> &Text<'a> {
        match self {
            KeeperRead::Exists(read) | KeeperRead::GetData(read) => &read.path,
            KeeperRead::List(list) => &list.path,
            KeeperRead::ListRecursive(list) => &list.path,
        }
    }

    /// True if the read asks for a watch.
    #[must_use]
    pub fn has_watch(&self) -> bool {
        match self {
            KeeperRead::Exists(read) | KeeperRead::GetData(read) => read.watch,
            KeeperRead::List(list) => list.watch,
            KeeperRead::ListRecursive(_) => false,
        }
    }

    /// The header of its result in a multiRead. Unlike in ZooKeeper, a failed part keeps its type.
    #[must_use]
    pub fn result_header(&self, err: i32) -> MultiHeader {
        let op = match self {
            KeeperRead::Exists(_) => OpCode::Exists,
            KeeperRead::GetData(_) => OpCode::GetData,
            KeeperRead::List(list) if list.op == OpCode::FilteredList => OpCode::GetChildren2,
            KeeperRead::List(list) => list.op,
            KeeperRead::ListRecursive(_) => OpCode::ListRecursive,
        };
        MultiHeader { op: op.code(), done: false, err }
    }
}
