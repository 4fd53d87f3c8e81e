//! The workload's write requests and their predictable replies.

use anyhow::{Result, bail, ensure};
use wire::{
    Acl, CheckVersionRequest, CreateMode, CreateRequest, DeleteRequest, ErrorCode, Id, MultiResult,
    OpCode, SetAclRequest, SetDataRequest, Stat, Text, WriteRequest, read_results,
};

use crate::processes::client::{Frame, reader};

/// The ACLs that the workload uses. Each grants the worker all permissions.
const LISTS: [&[(i32, &str, &str)]; 4] = [
    &[(31, "world", "anyone")],
    &[(31, "world", "anyone"), (1, "ip", "127.0.0.1")],
    &[(7, "digest", "joe:2Lc7wj0HVkAm0Lj9NzkOzr0OW20="), (31, "world", "anyone")],
    &[(31, "world", "anyone"), (3, "ip", "10.0.0.8"), (16, "digest", "ann:x")],
];

/// Number of ACLs to choose from.
pub const ACLS: usize = LISTS.len();

/// Returns the ACL with index `number`, which must be below [`ACLS`].
#[must_use]
pub fn acl(number: usize) -> Vec<Acl<'static>> {
    let entries = LISTS[number].iter();
    entries.map(|&(perms, scheme, id)| Acl { perms, id: Id::new(scheme, id) }).collect()
}

/// The TTL in milliseconds, longer than any run.
const TTL_MS: i64 = 24 * 3600 * 1000;

/// A write request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// One of the four create operations, selected by `mode` and `stat`.
    Create {
        /// The path, without a sequence number.
        path: String,
        /// The node's data.
        data: Vec<u8>,
        /// The index of the ACL.
        acl: usize,
        /// The kind of znode.
        mode: CreateMode,
        /// Requests the stat in the reply (create2), if the mode allows a choice.
        stat: bool,
    },
    /// A delete.
    Delete {
        /// The znode's path.
        path: String,
        /// The expected version, or -1 for any.
        version: i32,
    },
    /// A setData.
    SetData {
        /// The znode's path.
        path: String,
        /// The new data.
        data: Vec<u8>,
        /// The expected version, or -1 for any.
        version: i32,
    },
    /// A setACL.
    SetAcl {
        /// The znode's path.
        path: String,
        /// The index of the new ACL.
        acl: usize,
        /// The expected ACL version, or -1 for any.
        version: i32,
    },
    /// A check inside a multi.
    Check {
        /// The znode's path.
        path: String,
        /// The expected version.
        version: i32,
    },
    /// An atomic group of writes.
    Multi(Vec<Write>),
    /// A closeSession.
    Close,
}

impl Write {
    /// Converts the write to its wire form.
    #[must_use]
    pub fn request(&self) -> WriteRequest<'_> {
        match self {
            Write::Create { path, data, acl: number, mode, .. } => {
                WriteRequest::Create(CreateRequest {
                    op: self.op(),
                    path: path.into(),
                    data: Some(data),
                    acl: Some(acl(*number)),
                    flags: *mode as i32,
                    ttl_ms: TTL_MS,
                })
            }
            &Write::Delete { ref path, version } => {
                WriteRequest::Delete(DeleteRequest { path: path.into(), version })
            }
            &Write::SetData { ref path, ref data, version } => {
                WriteRequest::SetData(SetDataRequest {
                    path: path.into(),
                    data: Some(data),
                    version,
                })
            }
            &Write::SetAcl { ref path, acl: number, version } => {
                let acl = Some(acl(number));
                WriteRequest::SetAcl(SetAclRequest { path: path.into(), acl, version })
            }
            &Write::Check { ref path, version } => {
                WriteRequest::Check(CheckVersionRequest { path: path.into(), version })
            }
            Write::Multi(parts) => WriteRequest::Multi(parts.iter().map(Write::request).collect()),
            Write::Close => WriteRequest::CloseSession,
        }
    }

    /// Returns the opcode.
    #[must_use]
    pub fn op(&self) -> OpCode {
        match self {
            Write::Create { mode: CreateMode::Container, .. } => OpCode::CreateContainer,
            Write::Create { mode, .. } if mode.has_ttl() => OpCode::CreateTtl,
            Write::Create { stat: true, .. } => OpCode::Create2,
            Write::Create { .. } => OpCode::Create,
            Write::Delete { .. } => OpCode::Delete,
            Write::SetData { .. } => OpCode::SetData,
            Write::SetAcl { .. } => OpCode::SetAcl,
            Write::Check { .. } => OpCode::Check,
            Write::Multi(_) => OpCode::Multi,
            Write::Close => OpCode::CloseSession,
        }
    }
}

/// The part of a reply that the only writer of a subtree can predict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// An error code.
    Failed(i32),
    /// The path of the created znode.
    Created(String),
    /// The new data version or ACL version.
    Set(i32),
    /// Success without a result.
    Done,
    /// The results of a multi's operations.
    Multi(Vec<Reply>),
}

impl Reply {
    /// Returns the reply to a failed request.
    #[must_use]
    pub const fn error(code: ErrorCode) -> Reply {
        Reply::Failed(code.code())
    }

    /// Returns true if the write, including every operation of a multi, succeeded.
    #[must_use]
    pub fn is_success(&self) -> bool {
        match self {
            Reply::Failed(_) => false,
            Reply::Multi(parts) => parts.iter().all(Reply::is_success),
            _ => true,
        }
    }

    /// Decodes the reply to `write`, and checks that its stats carry the reply's zxid.
    ///
    /// # Errors
    /// Returns an error if the reply is malformed or a stat has a different zxid.
    pub fn decode(write: &Write, frame: &Frame) -> Result<Reply> {
        if frame.header.err != 0 {
            return Ok(Reply::Failed(frame.header.err));
        }
        let mut input = reader(&frame.body);
        Ok(match write.op() {
            OpCode::Create => Reply::Created(input.read::<Text<'_>>()?.into_owned()),
            OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                let path: Text<'_> = input.read()?;
                created(path, &input.read()?, frame)?
            }
            OpCode::SetData => set(&input.read()?, frame)?,
            OpCode::SetAcl => Reply::Set(input.read::<Stat>()?.aversion),
            OpCode::Multi => {
                let results = read_results(&mut input)?.into_iter();
                Reply::Multi(results.map(|result| part(result, frame)).collect::<Result<_>>()?)
            }
            _ => Reply::Done,
        })
    }
}

fn part(result: MultiResult<'_>, frame: &Frame) -> Result<Reply> {
    Ok(match result {
        MultiResult::Create(path) => Reply::Created(path.into_owned()),
        MultiResult::Create2(path, stat) => created(path, &stat, frame)?,
        MultiResult::Delete | MultiResult::Check => Reply::Done,
        MultiResult::SetData(stat) => set(&stat, frame)?,
        MultiResult::Error(code) => Reply::Failed(code),
        MultiResult::Children(_) | MultiResult::Data(..) => bail!("a read in a multi"),
    })
}

fn created(path: Text<'_>, stat: &Stat, frame: &Frame) -> Result<Reply> {
    let zxid = frame.header.zxid;
    ensure!(
        (stat.czxid, stat.mzxid, stat.pzxid) == (zxid, zxid, zxid),
        "created by {zxid:?}: {stat:?}"
    );
    Ok(Reply::Created(path.into_owned()))
}

fn set(stat: &Stat, frame: &Frame) -> Result<Reply> {
    ensure!(stat.mzxid == frame.header.zxid, "set by {:?}: {stat:?}", frame.header.zxid);
    Ok(Reply::Set(stat.version))
}
