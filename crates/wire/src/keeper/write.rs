//! Keeper's writes and checks, alone and in a multi.

use alloc::boxed::Box;
use alloc::vec::Vec;

use base::Zxid;

use super::SubtreeRequest;
use crate::jute::{DecodeError, Limits, Reader, Record};
use crate::multi::{MultiHeader, Within};
use crate::op::OpCode;
use crate::request::{CheckVersionRequest, CreateRequest, DeleteRequest, WriteRequest};
use crate::stat::Stat;

/// The stat of a checkStat that compares no field.
pub const ANY_STAT: Stat = Stat {
    czxid: Zxid(-1),
    mzxid: Zxid(-1),
    ctime: -1,
    mtime: -1,
    version: -1,
    cversion: -1,
    aversion: -1,
    ephemeral_owner: -1,
    data_length: -1,
    num_children: -1,
    pzxid: Zxid(-1),
};

/// One of Keeper's operations that become a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeeperWrite<'a> {
    /// Fails if the znode exists with this version.
    CheckNotExists(CheckVersionRequest<'a>),
    /// A plain create, for which an existing znode is no error.
    CreateIfNotExists(CreateRequest<'a>),
    /// Deletes a subtree atomically.
    RemoveRecursive(SubtreeRequest<'a>),
    /// A check that also compares the fields of the stat that are not -1.
    CheckStat(CheckVersionRequest<'a>, Stat),
    /// A delete for which a missing znode, another version or children are no error.
    TryRemove(DeleteRequest<'a>),
}

impl<'a> From<KeeperWrite<'a>> for WriteRequest<'a> {
    fn from(write: KeeperWrite<'a>) -> Self {
        WriteRequest::Keeper(Box::new(write))
    }
}

impl<'a> KeeperWrite<'a> {
    /// Reads the body of a request for which [`OpCode::is_keeper_write`] holds.
    #[cold]
    pub(crate) fn read_request(
        op: OpCode,
        input: &mut Reader<'a>,
    ) -> Result<WriteRequest<'a>, DecodeError> {
        if op != OpCode::KeeperMulti {
            return read_part(op.code(), input);
        }
        let mut parts = Vec::new();
        while let MultiHeader { op, done: false, .. } = input.read()? {
            parts.push(read_part(op, input)?);
        }
        Ok(WriteRequest::Multi(parts))
    }

    /// The operation's opcode.
    #[must_use]
    pub fn op(&self) -> OpCode {
        match self {
            KeeperWrite::CheckNotExists(_) => OpCode::CheckNotExists,
            KeeperWrite::CreateIfNotExists(_) => OpCode::CreateIfNotExists,
            KeeperWrite::RemoveRecursive(_) => OpCode::RemoveRecursive,
            KeeperWrite::CheckStat(..) => OpCode::CheckStat,
            KeeperWrite::TryRemove(_) => OpCode::TryRemove,
        }
    }

    pub(crate) fn path(&self) -> &str {
        match self {
            KeeperWrite::CheckNotExists(check) | KeeperWrite::CheckStat(check, _) => &check.path,
            KeeperWrite::CreateIfNotExists(create) => &create.path,
            KeeperWrite::RemoveRecursive(remove) => &remove.path,
            KeeperWrite::TryRemove(delete) => &delete.path,
        }
    }

    pub(crate) fn as_create(&self) -> Option<&CreateRequest<'a>> {
        if let KeeperWrite::CreateIfNotExists(create) = self { Some(create) } else { None }
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        match self {
            KeeperWrite::CheckNotExists(check) => check.write(out),
            KeeperWrite::CreateIfNotExists(create) => create.write(out),
            KeeperWrite::RemoveRecursive(remove) => remove.write(out),
            KeeperWrite::CheckStat(check, stat) => {
                check.write(out);
                stat.write(out);
            }
            KeeperWrite::TryRemove(delete) => delete.write(out),
        }
    }
}

fn read_part<'a>(code: i32, input: &mut Reader<'a>) -> Result<WriteRequest<'a>, DecodeError> {
    let write = match OpCode::from_code(code) {
        Some(OpCode::CheckNotExists) => KeeperWrite::CheckNotExists(input.read()?),
        Some(OpCode::CreateIfNotExists) => {
            KeeperWrite::CreateIfNotExists(CreateRequest::read(OpCode::Create, input)?)
        }
        Some(OpCode::RemoveRecursive) => KeeperWrite::RemoveRecursive(input.read()?),
        Some(OpCode::CheckStat) => KeeperWrite::CheckStat(input.read()?, input.read()?),
        Some(OpCode::TryRemove) => KeeperWrite::TryRemove(input.read()?),
        _ => return Within::read(code, input),
    };
    Ok(write.into())
}

/// True if the body of a multi has one of Keeper's operations, before any malformed one.
#[must_use]
pub fn is_extended_multi(body: &[u8], limits: Limits) -> bool {
    let mut input = Reader::new(body, limits);
    while let Ok(MultiHeader { op, done: false, .. }) = input.read()
        && let Ok(part) = read_part(op, &mut input)
    {
        if matches!(part, WriteRequest::Keeper(_)) {
            return true;
        }
    }
    false
}
