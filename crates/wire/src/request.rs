//! Requests from client to server.

use alloc::boxed::Box;
use alloc::vec::Vec;

use base::Zxid;

use crate::acl::Acl;
use crate::jute::{Buffer, DecodeError, Limits, Reader, Record, Text};
use crate::keeper::KeeperWrite;
use crate::multi::{read_ops, write_ops};
use crate::op::OpCode;

records! {
    /// Precedes every request after the handshake.
    #[derive(Copy)]
    pub struct RequestHeader {
        /// Chosen by the client, echoed in the reply.
        pub xid: i32,
        /// An [`OpCode`], not yet validated.
        pub op: i32,
    }

    /// A request whose body is only a path.
    pub struct PathRequest<'a> {
        /// The node.
        pub path: Text<'a>,
    }

    /// A path, and whether to watch it.
    pub struct WatchRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// Whether to set a one-shot watch.
        pub watch: bool,
    }

    /// delete.
    pub struct DeleteRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The expected version, or -1 for any.
        pub version: i32,
    }

    /// setData.
    pub struct SetDataRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The new data.
        pub data: Buffer<'a>,
        /// The expected version, or -1 for any.
        pub version: i32,
    }

    /// setACL.
    pub struct SetAclRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The new ACL.
        pub acl: Option<Vec<Acl<'a>>>,
        /// The expected ACL version, or -1 for any.
        pub version: i32,
    }

    /// check, within a multi.
    pub struct CheckVersionRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The expected version, or -1 for any.
        pub version: i32,
    }

    /// reconfig.
    pub struct ReconfigRequest<'a> {
        /// Server lines to add or replace, joined by commas.
        pub joining_servers: Option<Text<'a>>,
        /// Server ids to remove, joined by commas.
        pub leaving_servers: Option<Text<'a>>,
        /// The complete new membership, for a non-incremental reconfiguration.
        pub new_members: Option<Text<'a>>,
        /// The expected configuration version, or -1 for any.
        pub config_id: i64,
    }

    /// auth.
    pub struct AuthPacket<'a> {
        /// 0; ignored.
        pub kind: i32,
        /// The scheme.
        pub scheme: Option<Text<'a>>,
        /// The credentials.
        pub auth: Buffer<'a>,
    }

    /// addWatch.
    pub struct AddWatchRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The watch mode.
        pub mode: AddWatchMode,
    }

    /// checkWatches and removeWatches.
    pub struct CheckWatchesRequest<'a> {
        /// The node.
        pub path: Text<'a>,
        /// The kind of watches.
        pub kind: WatchedKind,
    }
}

macro_rules! numbered {
    ($($(#[$meta:meta])* $name:ident $what:literal { $($(#[$doc:meta])* $variant:ident = $value:literal,)* })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(i32)]
        pub enum $name {
            $($(#[$doc])* $variant = $value,)*
        }

        impl $name {
            /// Returns the value with this number, if there is one.
            #[must_use]
            pub const fn from_code(code: i32) -> Option<$name> {
                match code {
                    $($value => Some($name::$variant),)*
                    _ => None,
                }
            }
        }

        impl<'a> Record<'a> for $name {
            fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
                let value = input.read()?;
                $name::from_code(value).ok_or(DecodeError::Unknown { what: $what, value })
            }
            fn write(&self, out: &mut Vec<u8>) {
                (*self as i32).write(out);
            }
        }
    )*};
}

numbered! {
    /// The mode of a persistent watch.
    AddWatchMode "watch mode" {
        /// Watches the node and its list of children.
        Persistent = 0,
        /// Watches the node and all its descendants.
        PersistentRecursive = 1,
    }

    /// The kind of watches to check or remove (Java's `WatcherType`).
    WatchedKind "watcher type" {
        /// One-shot child watches.
        Children = 1,
        /// One-shot data watches.
        Data = 2,
        /// Watches of any kind.
        Any = 3,
        /// Persistent watches.
        Persistent = 4,
        /// Persistent recursive watches.
        PersistentRecursive = 5,
    }

    /// The kind of node to create.
    CreateMode "create mode" {
        /// Exists until it is deleted.
        Persistent = 0,
        /// Deleted when its session ends.
        Ephemeral = 1,
        /// Persistent, with a sequence number appended to its name.
        PersistentSequential = 2,
        /// Ephemeral, with a sequence number appended to its name.
        EphemeralSequential = 3,
        /// Deleted by the server after its last child is deleted.
        Container = 4,
        /// Deleted by the server if it has no children and is not modified within its TTL.
        PersistentWithTtl = 5,
        /// A TTL node with a sequence number appended to its name.
        PersistentSequentialWithTtl = 6,
    }
}

impl ReconfigRequest<'_> {
    /// The next leader, if this is Rookeeper's request for a transfer of the leadership:
    /// `leader=ID` in place of the joining servers. Other servers reject that as a malformed server
    /// line.
    #[must_use]
    pub fn successor(&self) -> Option<base::ServerId> {
        let id = self.joining_servers.as_deref()?.strip_prefix("leader=")?.parse().ok()?;
        let is_alone = self.leaving_servers.as_deref().unwrap_or_default().is_empty()
            && self.new_members.as_deref().unwrap_or_default().is_empty()
            && self.config_id == -1;
        is_alone.then_some(base::ServerId(id))
    }
}

impl CreateMode {
    /// Whether the session owns the node.
    #[must_use]
    pub const fn is_ephemeral(self) -> bool {
        matches!(self, CreateMode::Ephemeral | CreateMode::EphemeralSequential)
    }

    /// Whether a number is appended to the name.
    #[must_use]
    pub const fn is_sequential(self) -> bool {
        use CreateMode::{EphemeralSequential, PersistentSequential, PersistentSequentialWithTtl};
        matches!(self, PersistentSequential | EphemeralSequential | PersistentSequentialWithTtl)
    }

    /// Whether the node has a time to live.
    #[must_use]
    pub const fn has_ttl(self) -> bool {
        matches!(self, CreateMode::PersistentWithTtl | CreateMode::PersistentSequentialWithTtl)
    }
}

/// create, create2, createContainer and createTTL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateRequest<'a> {
    /// The opcode of one of the four create operations.
    pub op: OpCode,
    /// The node, without the sequence number.
    pub path: Text<'a>,
    /// The node's data.
    pub data: Buffer<'a>,
    /// The node's ACL.
    pub acl: Option<Vec<Acl<'a>>>,
    /// A [`CreateMode`], not yet validated.
    pub flags: i32,
    /// Time to live in milliseconds; read and written for createTTL only.
    pub ttl_ms: i64,
}

impl<'a> CreateRequest<'a> {
    /// Reads the body of the create operation `op`.
    ///
    /// # Errors
    /// Returns an error if the body is malformed.
    pub fn read(op: OpCode, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(CreateRequest {
            op,
            path: input.read()?,
            data: input.read()?,
            acl: input.read()?,
            flags: input.read()?,
            ttl_ms: if op == OpCode::CreateTtl { input.read()? } else { 0 },
        })
    }

    /// Appends the body to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        self.path.write(out);
        self.data.write(out);
        self.acl.write(out);
        self.flags.write(out);
        if self.op == OpCode::CreateTtl {
            self.ttl_ms.write(out);
        }
    }
}

/// setWatches and setWatches2.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetWatchesRequest<'a> {
    /// The newest zxid that the client has seen.
    pub relative_zxid: Zxid,
    /// Nodes watched by getData, or by exists while they existed.
    pub data: Vec<Text<'a>>,
    /// Nodes watched by exists while absent.
    pub exist: Vec<Text<'a>>,
    /// Nodes watched by getChildren.
    pub child: Vec<Text<'a>>,
    /// Nodes with a persistent watch; setWatches2 only.
    pub persistent: Vec<Text<'a>>,
    /// Nodes with a persistent recursive watch; setWatches2 only.
    pub persistent_recursive: Vec<Text<'a>>,
}

impl<'a> SetWatchesRequest<'a> {
    fn read(op: OpCode, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let mut request = SetWatchesRequest {
            relative_zxid: input.read()?,
            data: paths(input)?,
            exist: paths(input)?,
            child: paths(input)?,
            ..SetWatchesRequest::default()
        };

        if op == OpCode::SetWatches2 {
            request.persistent = paths(input)?;
            request.persistent_recursive = paths(input)?;
        }
        Ok(request)
    }

    /// Appends the body of `op` (setWatches or setWatches2) to `out`.
    pub fn write(&self, op: OpCode, out: &mut Vec<u8>) {
        self.relative_zxid.write(out);
        self.data.write(out);
        self.exist.write(out);
        self.child.write(out);
        if op == OpCode::SetWatches2 {
            self.persistent.write(out);
            self.persistent_recursive.write(out);
        }
    }
}

/// Reads a list of paths. A null list is an error, as in Java.
fn paths<'a>(input: &mut Reader<'a>) -> Result<Vec<Text<'a>>, DecodeError> {
    input.read::<Option<Vec<Text<'a>>>>()?.ok_or(DecodeError::Null)
}

/// A request that becomes a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteRequest<'a> {
    /// Any of the four creates.
    Create(CreateRequest<'a>),
    /// delete.
    Delete(DeleteRequest<'a>),
    /// deleteContainer. Issued by the server's reaper, or forwarded by a member before 3.9.6.
    DeleteContainer(PathRequest<'a>),
    /// setData.
    SetData(SetDataRequest<'a>),
    /// setACL.
    SetAcl(SetAclRequest<'a>),
    /// check, within a multi only.
    Check(CheckVersionRequest<'a>),
    /// multi: several writes, applied atomically.
    Multi(Vec<WriteRequest<'a>>),
    /// reconfig.
    Reconfig(ReconfigRequest<'a>),
    /// closeSession.
    CloseSession,
    /// One of ClickHouse Keeper's operations.
    Keeper(Box<KeeperWrite<'a>>),
}

impl<'a> WriteRequest<'a> {
    /// Decodes the body of the write `op`. Trailing bytes are ignored, as in Java.
    ///
    /// # Errors
    /// Returns an error if the body is malformed or `op` is not a client write.
    pub fn decode(op: OpCode, body: &'a [u8], limits: Limits) -> Result<Self, DecodeError> {
        let mut input = Reader::new(body, limits);
        match op {
            OpCode::Multi => Ok(WriteRequest::Multi(read_ops(&mut input)?)),
            OpCode::CloseSession => Ok(WriteRequest::CloseSession),
            OpCode::SetAcl => Ok(WriteRequest::SetAcl(input.read()?)),
            OpCode::DeleteContainer => Ok(WriteRequest::DeleteContainer(input.read()?)),
            OpCode::Reconfig => Ok(WriteRequest::Reconfig(input.read()?)),
            _ if op.is_keeper_write() => KeeperWrite::read_request(op, &mut input),
            _ => WriteRequest::read_simple(op, &mut input),
        }
    }

    /// Reads one of the operations that are also allowed in a multi.
    pub(crate) fn read_simple(op: OpCode, input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        match op {
            OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                Ok(WriteRequest::Create(CreateRequest::read(op, input)?))
            }
            OpCode::Delete => Ok(WriteRequest::Delete(input.read()?)),
            OpCode::SetData => Ok(WriteRequest::SetData(input.read()?)),
            OpCode::Check => Ok(WriteRequest::Check(input.read()?)),
            other => Err(DecodeError::Unknown { what: "operation", value: other.code() }),
        }
    }

    /// True if the request creates an ephemeral node.
    #[must_use]
    pub fn makes_ephemeral(&self) -> bool {
        let mode = |part: &Self| CreateMode::from_code(part.as_create()?.flags);
        self.parts().iter().filter_map(mode).any(CreateMode::is_ephemeral)
    }

    /// The operations of a multi, or this single one.
    #[must_use]
    pub fn parts(&self) -> &[WriteRequest<'a>] {
        if let WriteRequest::Multi(parts) = self { parts } else { core::slice::from_ref(self) }
    }

    /// The arguments, if this operation can create a node.
    #[must_use]
    pub fn as_create(&self) -> Option<&CreateRequest<'a>> {
        match self {
            WriteRequest::Create(create) => Some(create),
            WriteRequest::Keeper(write) => write.as_create(),
            _ => None,
        }
    }

    /// The request's opcode.
    #[must_use]
    pub fn op(&self) -> OpCode {
        match self {
            WriteRequest::Create(create) => create.op,
            WriteRequest::Delete(_) => OpCode::Delete,
            WriteRequest::DeleteContainer(_) => OpCode::DeleteContainer,
            WriteRequest::SetData(_) => OpCode::SetData,
            WriteRequest::SetAcl(_) => OpCode::SetAcl,
            WriteRequest::Check(_) => OpCode::Check,
            WriteRequest::Multi(_) => OpCode::Multi,
            WriteRequest::Reconfig(_) => OpCode::Reconfig,
            WriteRequest::CloseSession => OpCode::CloseSession,
            WriteRequest::Keeper(write) => write.op(),
        }
    }

    /// The request's path, if it has exactly one.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        match self {
            WriteRequest::Create(create) => Some(&create.path),
            WriteRequest::Delete(delete) => Some(&delete.path),
            WriteRequest::DeleteContainer(delete) => Some(&delete.path),
            WriteRequest::SetData(set) => Some(&set.path),
            WriteRequest::SetAcl(set) => Some(&set.path),
            WriteRequest::Check(check) => Some(&check.path),
            WriteRequest::Keeper(write) => Some(write.path()),
            WriteRequest::Multi(_) | WriteRequest::Reconfig(_) | WriteRequest::CloseSession => None,
        }
    }

    /// Appends the body to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        match self {
            WriteRequest::Create(create) => create.write(out),
            WriteRequest::Delete(delete) => delete.write(out),
            WriteRequest::DeleteContainer(delete) => delete.write(out),
            WriteRequest::SetData(set) => set.write(out),
            WriteRequest::SetAcl(set) => set.write(out),
            WriteRequest::Check(check) => check.write(out),
            WriteRequest::Multi(ops) => write_ops(ops, out),
            WriteRequest::Reconfig(reconfig) => reconfig.write(out),
            WriteRequest::CloseSession => {}
            WriteRequest::Keeper(write) => write.write(out),
        }
    }
}

/// One part of a multiRead. The watch flags are read and ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MultiReadPart<'a> {
    /// getChildren.
    GetChildren(WatchRequest<'a>),
    /// getData.
    GetData(WatchRequest<'a>),
}

/// A request that the client's server answers from its local state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadRequest<'a> {
    /// ping.
    Ping,
    /// exists.
    Exists(WatchRequest<'a>),
    /// getData.
    GetData(WatchRequest<'a>),
    /// getACL.
    GetAcl(PathRequest<'a>),
    /// getChildren: names only.
    GetChildren(WatchRequest<'a>),
    /// getChildren2: names and stat.
    GetChildren2(WatchRequest<'a>),
    /// getAllChildrenNumber.
    GetAllChildrenNumber(PathRequest<'a>),
    /// getEphemerals; the prefix may be null.
    GetEphemerals(Option<Text<'a>>),
    /// sync. A standalone server answers it like any other read.
    Sync(PathRequest<'a>),
    /// multiRead: getData and getChildren only.
    MultiRead(Vec<MultiReadPart<'a>>),
    /// checkWatches.
    CheckWatches(CheckWatchesRequest<'a>),
    /// removeWatches.
    RemoveWatches(CheckWatchesRequest<'a>),
    /// setWatches and setWatches2.
    SetWatches(SetWatchesRequest<'a>),
    /// addWatch.
    AddWatch(AddWatchRequest<'a>),
    /// whoAmI.
    WhoAmI,
}

impl<'a> ReadRequest<'a> {
    /// Decodes the body of the read `op`. Trailing bytes are ignored, as in Java.
    ///
    /// # Errors
    /// Returns an error if the body is malformed or `op` is not a read.
    pub fn decode(op: OpCode, body: &'a [u8], limits: Limits) -> Result<Self, DecodeError> {
        let mut input = Reader::new(body, limits);
        let input = &mut input;
        Ok(match op {
            OpCode::Ping => ReadRequest::Ping,
            OpCode::Exists => ReadRequest::Exists(input.read()?),
            OpCode::GetData => ReadRequest::GetData(input.read()?),
            OpCode::GetAcl => ReadRequest::GetAcl(input.read()?),
            OpCode::GetChildren => ReadRequest::GetChildren(input.read()?),
            OpCode::GetChildren2 => ReadRequest::GetChildren2(input.read()?),
            OpCode::GetAllChildrenNumber => ReadRequest::GetAllChildrenNumber(input.read()?),
            OpCode::GetEphemerals => ReadRequest::GetEphemerals(input.read()?),
            OpCode::Sync => ReadRequest::Sync(input.read()?),
            OpCode::MultiRead => ReadRequest::MultiRead(read_ops(input)?),
            OpCode::CheckWatches => ReadRequest::CheckWatches(input.read()?),
            OpCode::RemoveWatches => ReadRequest::RemoveWatches(input.read()?),
            OpCode::SetWatches | OpCode::SetWatches2 => {
                ReadRequest::SetWatches(SetWatchesRequest::read(op, input)?)
            }
            OpCode::AddWatch => ReadRequest::AddWatch(input.read()?),
            OpCode::WhoAmI => ReadRequest::WhoAmI,
            other => {
                return Err(DecodeError::Unknown { what: "operation", value: other.code() });
            }
        })
    }
}
