//! Transactions, as they are encoded in the log and in proposals.

use alloc::vec::Vec;

use base::{SessionId, Zxid};

use crate::acl::Acl;
use crate::jute::{Buffer, DecodeError, Limits, Reader, Record, Text};
use crate::op::OpCode;
use crate::path;

records! {
    /// Precedes every transaction in the log and in proposals (32 bytes).
    #[derive(Copy)]
    pub struct TxnHeader {
        /// The requesting session, or 0 for a transaction that the server generated.
        pub session: SessionId,
        /// The request's xid, or 0 for a transaction that the server generated.
        pub cxid: i32,
        /// The transaction's position in the total order.
        pub zxid: Zxid,
        /// The time at which it was prepared, in wall-clock milliseconds.
        pub time_ms: i64,
        /// An [`OpCode`].
        pub op: i32,
    }

    /// The expected digest of the tree after the transaction is applied (12 bytes).
    #[derive(Copy)]
    pub struct TxnDigest {
        /// The digest algorithm's version, currently 2.
        pub version: i32,
        /// The sum of the digests of all nodes.
        pub tree_digest: i64,
    }

    /// create and create2.
    pub struct CreateTxn<'a> {
        /// The node, with its sequence number.
        pub path: Text<'a>,
        /// The node's data.
        pub data: Buffer<'a>,
        /// The node's ACL, with `auth` entries expanded. Null in logs of very old servers.
        pub acl: Option<Vec<Acl<'a>>>,
        /// True if the node is ephemeral, and owned by the header's session.
        pub ephemeral: bool,
        /// The parent's stored cversion after the transaction, or -1 in logs that lack it.
        pub parent_cversion: i32,
    }

    /// createContainer.
    pub struct CreateContainerTxn<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The node's data.
        pub data: Buffer<'a>,
        /// The node's ACL.
        pub acl: Option<Vec<Acl<'a>>>,
        /// The parent's stored cversion after the transaction.
        pub parent_cversion: i32,
    }

    /// createTTL.
    pub struct CreateTtlTxn<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The node's data.
        pub data: Buffer<'a>,
        /// The node's ACL.
        pub acl: Option<Vec<Acl<'a>>>,
        /// The parent's stored cversion after the transaction.
        pub parent_cversion: i32,
        /// Time to live in milliseconds.
        pub ttl_ms: i64,
    }

    /// delete and deleteContainer.
    pub struct DeleteTxn<'a> {
        /// The node.
        pub path: Text<'a>,
    }

    /// setData and reconfig.
    pub struct SetDataTxn<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The new data.
        pub data: Buffer<'a>,
        /// The node's version after the transaction.
        pub version: i32,
    }

    /// setACL.
    pub struct SetAclTxn<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The new ACL.
        pub acl: Option<Vec<Acl<'a>>>,
        /// The node's ACL version after the transaction.
        pub version: i32,
    }

    /// check, within a multi.
    pub struct CheckTxn<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The version checked, plus one.
        pub version: i32,
    }

    /// closeSession.
    pub struct CloseSessionTxn<'a> {
        /// The session's ephemeral nodes, in deletion order.
        pub paths: Vec<Text<'a>>,
    }

    /// One part of a multi, still encoded.
    pub struct SubTxn<'a> {
        /// An [`OpCode`]; -1 for an operation of a multi that failed.
        pub op: i32,
        /// The part's record.
        pub data: Buffer<'a>,
    }
}

/// A change of the tree or of the session table, as all servers apply it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Txn<'a> {
    /// create.
    Create(CreateTxn<'a>),
    /// create2.
    Create2(CreateTxn<'a>),
    /// createContainer.
    CreateContainer(CreateContainerTxn<'a>),
    /// createTTL.
    CreateTtl(CreateTtlTxn<'a>),
    /// delete.
    Delete(DeleteTxn<'a>),
    /// deleteContainer.
    DeleteContainer(DeleteTxn<'a>),
    /// setData.
    SetData(SetDataTxn<'a>),
    /// reconfig.
    Reconfig(SetDataTxn<'a>),
    /// setACL.
    SetAcl(SetAclTxn<'a>),
    /// check.
    Check(CheckTxn<'a>),
    /// createSession, with the timeout in milliseconds.
    CreateSession(i32),
    /// closeSession; `None` when the log does not carry the paths.
    CloseSession(Option<CloseSessionTxn<'a>>),
    /// A failed write, with its error code.
    Error(i32),
    /// multi.
    Multi(Vec<SubTxn<'a>>),
}

impl<'a> Txn<'a> {
    /// The transaction's opcode.
    #[must_use]
    pub fn op(&self) -> OpCode {
        match self {
            Txn::Create(_) => OpCode::Create,
            Txn::Create2(_) => OpCode::Create2,
            Txn::CreateContainer(_) => OpCode::CreateContainer,
            Txn::CreateTtl(_) => OpCode::CreateTtl,
            Txn::Delete(_) => OpCode::Delete,
            Txn::DeleteContainer(_) => OpCode::DeleteContainer,
            Txn::SetData(_) => OpCode::SetData,
            Txn::Reconfig(_) => OpCode::Reconfig,
            Txn::SetAcl(_) => OpCode::SetAcl,
            Txn::Check(_) => OpCode::Check,
            Txn::CreateSession(_) => OpCode::CreateSession,
            Txn::CloseSession(_) => OpCode::CloseSession,
            Txn::Error(_) => OpCode::Error,
            Txn::Multi(_) => OpCode::Multi,
        }
    }

    /// Reads the record of a transaction of type `op`.
    ///
    /// # Errors
    /// Returns an error if the record is malformed or `op` is not a transaction type.
    #[inline]
    pub fn read(op: i32, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let unknown = DecodeError::Unknown { what: "transaction type", value: op };
        Ok(match OpCode::from_code(op).ok_or(unknown)? {
            OpCode::Create => Txn::Create(read_create(input)?),
            OpCode::Create2 => Txn::Create2(input.read()?),
            OpCode::CreateContainer => Txn::CreateContainer(input.read()?),
            OpCode::CreateTtl => Txn::CreateTtl(input.read()?),
            OpCode::Delete => Txn::Delete(input.read()?),
            OpCode::DeleteContainer => Txn::DeleteContainer(input.read()?),
            OpCode::SetData => Txn::SetData(input.read()?),
            OpCode::Reconfig => Txn::Reconfig(input.read()?),
            OpCode::SetAcl => Txn::SetAcl(input.read()?),
            OpCode::Check => Txn::Check(input.read()?),
            OpCode::CreateSession => Txn::CreateSession(input.read()?),
            OpCode::CloseSession => Txn::CloseSession(read_close_session(input)),
            OpCode::Error => Txn::Error(input.read()?),
            OpCode::Multi => Txn::Multi(input.read()?),
            _ => return Err(unknown),
        })
    }

    /// Appends the record to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        match self {
            Txn::Create(txn) | Txn::Create2(txn) => txn.write(out),
            Txn::CreateContainer(txn) => txn.write(out),
            Txn::CreateTtl(txn) => txn.write(out),
            Txn::Delete(txn) | Txn::DeleteContainer(txn) => txn.write(out),
            Txn::SetData(txn) | Txn::Reconfig(txn) => txn.write(out),
            Txn::SetAcl(txn) => txn.write(out),
            Txn::Check(txn) => txn.write(out),
            Txn::CreateSession(timeout_ms) => timeout_ms.write(out),
            Txn::CloseSession(paths) => {
                if let Some(paths) = paths {
                    paths.write(out);
                }
            }
            Txn::Error(code) => code.write(out),
            Txn::Multi(parts) => parts.write(out),
        }
    }
}

/// Reads a create. Before 3.4, the record ends without the parent's cversion (`CreateTxnV0`).
fn read_create<'a>(input: &mut Reader<'a>) -> Result<CreateTxn<'a>, DecodeError> {
    Ok(CreateTxn {
        path: input.read()?,
        data: input.read()?,
        acl: input.read()?,
        ephemeral: input.read()?,
        parent_cversion: if input.rest().is_empty() { -1 } else { input.read()? },
    })
}

/// Length of an encoded transaction header.
const HEADER_LEN: usize = 32;
const DIGEST_LEN: usize = 12;

/// Reads the paths of a closeSession, if present. They are absent with
/// `closeSessionTxn.enabled=false`, and no flag says so. The input is therefore consumed only if it
/// decodes as paths followed by a digest or the end.
fn read_close_session<'a>(input: &mut Reader<'a>) -> Option<CloseSessionTxn<'a>> {
    let mut attempt = input.clone();
    let paths: CloseSessionTxn<'a> = attempt.read().ok()?;
    if !matches!(attempt.rest().len(), 0 | DIGEST_LEN) {
        return None;
    }
    *input = attempt;
    Some(paths)
}

impl<'a> SubTxn<'a> {
    /// Decodes the part's record.
    ///
    /// # Errors
    /// Returns an error if the record is malformed.
    pub fn txn(&self, limits: Limits) -> Result<Txn<'a>, DecodeError> {
        Txn::read(self.op, &mut Reader::new(self.data.unwrap_or_default(), limits))
    }
}

/// A log entry, which is also the payload of a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry<'a> {
    /// The session, zxid, time and type.
    pub header: TxnHeader,
    /// The change to apply.
    pub txn: Txn<'a>,
    /// The expected digest after the change, if the preparing server has digests enabled.
    pub digest: Option<TxnDigest>,
}

impl<'a> LogEntry<'a> {
    /// Decodes an entry's payload.
    ///
    /// # Errors
    /// Returns an error if the entry is malformed.
    pub fn decode(payload: &'a [u8], limits: Limits) -> Result<Self, DecodeError> {
        let mut input = Reader::new(payload, limits);
        let header: TxnHeader = input.read()?;
        let txn = Txn::read(header.op, &mut input)?;
        let digest = if input.rest().len() < DIGEST_LEN { None } else { Some(input.read()?) };
        Ok(LogEntry { header, txn, digest })
    }

    /// The path at the start of an encoded entry's record. It is not validated, so use it only for
    /// prefetching.
    #[must_use]
    pub fn leading_path(payload: &[u8]) -> Option<&[u8]> {
        path::leading(payload.get(HEADER_LEN..)?)
    }

    /// Appends the payload to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        self.header.write(out);
        self.txn.write(out);
        if let Some(digest) = &self.digest {
            digest.write(out);
        }
    }
}
