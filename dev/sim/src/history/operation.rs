//! The operations that simulated clients issue, their random generation and their encoding.

use std::fmt;

use base::Prng;
use session::{Request, Watch, WatchKind, Watching};
use tree::DigestScheme;
use wire::{
    Acl, AddWatchMode, AddWatchRequest, CheckVersionRequest, CheckWatchesRequest, CreateMode,
    CreateRequest, DeleteRequest, Id, MultiHeader, OpCode, PathRequest, Perms, Record,
    SetAclRequest, SetDataRequest, WatchRequest, WatchedKind, WriteRequest,
};

use super::keeper::KeeperOperation;
use super::reconfig::Reconfig;

/// The znode that publishes the membership.
pub(crate) const CONFIG_PATH: &str = "/zookeeper/config";

/// Time to live of TTL nodes, in milliseconds.
pub(crate) const TTL_MS: i64 = 3000;

/// The `digest` credentials of the clients that authenticate.
pub(crate) const USER_CREDENTIALS: &str = "friend:password";

/// The permissions on a node: a simplified ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permissions {
    /// Permission bits of `world:anyone`.
    pub anyone: i32,
    /// Additional permission bits of the authenticated user.
    pub user: i32,
}

impl Permissions {
    /// All permissions for `world:anyone`.
    pub(crate) const ALL: Permissions = Permissions { anyone: Perms::ALL, user: 0 };

    /// Usually all permissions. READ and ADMIN are always granted, so that clients can make
    /// progress.
    pub(super) fn random(prng: &mut Prng) -> Permissions {
        let lacking = [0, 0, 0, 0, 0, Perms::WRITE, Perms::CREATE, Perms::DELETE];
        let drawn = usize::try_from(prng.below(lacking.len() as u64)).unwrap_or(0);
        let user = if prng.one_in(2) { lacking[drawn] } else { 0 };
        Permissions { anyone: Perms::ALL & !lacking[drawn], user }
    }

    /// Converts to an ACL.
    pub(crate) fn acl(self) -> Vec<Acl<'static>> {
        let mut acl = vec![Acl::world(self.anyone)];
        if self.user != 0 {
            let id = Id::new("digest", DigestScheme::default().identity(USER_CREDENTIALS));
            acl.push(Acl { perms: self.user, id });
        }
        acl
    }

    /// Converts from an ACL that `acl` produced.
    pub(crate) fn from_acl(acl: Option<&[Acl<'_>]>) -> Permissions {
        let perms = |index: usize| acl.and_then(|list| Some(list.get(index)?.perms)).unwrap_or(0);
        Permissions { anyone: perms(0), user: perms(1) }
    }

    /// True if a client, authenticated or not, has at least one of `perms`.
    pub(crate) fn allows(self, perms: i32, is_authenticated: bool) -> bool {
        let user = if is_authenticated { self.user } else { 0 };
        (self.anyone | user) & perms != 0
    }
}

impl fmt::Display for Permissions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.anyone)?;
        if self.user == 0 { Ok(()) } else { write!(f, " (user permissions {:#x})", self.user) }
    }
}

/// A client request in the form that the checkers use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// create2, createContainer or createTTL.
    Create {
        /// The path, without the suffix of a sequential node.
        path: String,
        /// A unique value, which identifies the write.
        data: String,
        /// The kind of node.
        mode: CreateMode,
        /// The node's permissions, which always include READ and ADMIN.
        permissions: Permissions,
    },
    /// delete.
    Delete {
        /// The node's path.
        path: String,
        /// The expected version, or -1 for any.
        version: i32,
    },
    /// setData.
    SetData {
        /// The node's path.
        path: String,
        /// A unique value, which identifies the write.
        data: String,
        /// The expected version, or -1 for any.
        version: i32,
    },
    /// setACL.
    SetAcl {
        /// The node's path.
        path: String,
        /// The new permissions, which always include READ and ADMIN.
        permissions: Permissions,
        /// The expected ACL version, or -1 for any.
        version: i32,
    },
    /// check, within a multi.
    Check {
        /// The node's path.
        path: String,
        /// The expected version, or -1 for any.
        version: i32,
    },
    /// multi: several writes, applied atomically.
    Multi(Vec<Operation>),
    /// exists.
    Exists {
        /// The node's path.
        path: String,
        /// Whether to set a watch.
        watch: bool,
    },
    /// getData.
    GetData {
        /// The node's path.
        path: String,
        /// Whether to set a watch.
        watch: bool,
    },
    /// getChildren2.
    GetChildren {
        /// The node's path.
        path: String,
        /// Whether to set a watch.
        watch: bool,
    },
    /// multiRead: several getData and getChildren operations.
    MultiRead(Vec<Operation>),
    /// getACL.
    GetAcl {
        /// The node's path.
        path: String,
    },
    /// getEphemerals: lists the session's ephemeral nodes.
    GetEphemerals {
        /// The path prefix to match.
        prefix: String,
    },
    /// getAllChildrenNumber: counts a node's descendants.
    CountDescendants {
        /// The node's path.
        path: String,
    },
    /// addWatch.
    AddWatch {
        /// The node's path.
        path: String,
        /// Whether the watch also covers all descendants.
        recursive: bool,
    },
    /// removeWatches.
    RemoveWatches {
        /// The kind of watches to remove.
        kind: WatchedKind,
        /// The node's path.
        path: String,
    },
    /// sync.
    Sync,
    /// reconfig.
    Reconfig(Reconfig),
    /// getData of `/zookeeper/config`.
    GetConfig,
    /// One of ClickHouse Keeper's operations.
    Keeper(Box<KeeperOperation>),
}

const PATHS: &[&str] = &["/a", "/b", "/c", "/a/x", "/a/y", "/b/x", "/a/x/z", "/a/x/w"];

/// Weighted toward `Any`, because otherwise nearly every node would keep a persistent watch.
const REMOVED_WATCH_KINDS: &[WatchedKind] = {
    use WatchedKind::{Any, Children, Data, Persistent, PersistentRecursive};
    &[Any, Any, Any, Any, Any, Any, Data, Children, Persistent, PersistentRecursive]
};

/// Path prefix of the nodes that are never deleted.
const PERMANENT_PREFIX: &str = "/kept-";

/// Quota nodes that make the server count the subtree `/a`. Their data never parses as a limit.
const QUOTA_PATHS: &[&str] = &[
    "/zookeeper/quota/a",
    "/zookeeper/quota/a/zookeeper_limits",
    "/zookeeper/quota/a/zookeeper_stats",
];

impl Operation {
    /// Generates a random operation. `name` must be unique, and becomes the data of a write.
    pub(crate) fn random(prng: &mut Prng, name: &str) -> Operation {
        let (path, watch) = (random_path(prng), prng.one_in(2));
        match prng.below(42) {
            0..20 => Operation::random_write(prng, name),
            20..24 => {
                let parts = (0..1 + prng.below(3)).map(|n| {
                    let path = random_path(prng);
                    match Operation::random_write(prng, &format!("{n}.{name}")) {
                        // A multi cannot contain setACL.
                        Operation::SetAcl { version, .. } => Operation::Check { path, version },
                        write => write,
                    }
                });
                Operation::Multi(parts.collect())
            }
            24..27 => Operation::Exists { path, watch },
            27..32 => Operation::GetData { path, watch },
            32..35 => Operation::GetChildren { path, watch },
            35 => Operation::GetAcl { path },
            36 => Operation::AddWatch { path, recursive: watch },
            37 => Operation::RemoveWatches {
                path,
                kind: REMOVED_WATCH_KINDS[prng.pick(REMOVED_WATCH_KINDS.len())],
            },
            38 => {
                let watch = false;
                let parts = (0..prng.below(4)).map(|_| match (random_path(prng), prng.one_in(2)) {
                    (path, true) => Operation::GetData { path, watch },
                    (path, false) => Operation::GetChildren { path, watch },
                });
                Operation::MultiRead(parts.collect())
            }
            39 => Operation::GetEphemerals { prefix: path },
            40 => Operation::CountDescendants { path },
            _ => Operation::Sync,
        }
    }

    pub(super) fn random_write(prng: &mut Prng, name: &str) -> Operation {
        let (path, data) = (random_path(prng), name.to_owned());
        let version = if prng.one_in(4) { i32::from(prng.one_in(2)) } else { -1 };
        match prng.below(20) {
            0..8 => {
                let mode = match prng.below(14) {
                    0..3 => CreateMode::Ephemeral,
                    3..6 => CreateMode::EphemeralSequential,
                    6 => CreateMode::Container,
                    7 => CreateMode::PersistentWithTtl,
                    8 => CreateMode::PersistentSequentialWithTtl,
                    9 => CreateMode::PersistentSequential,
                    _ => CreateMode::Persistent,
                };
                // Clients never delete these nodes, so they would keep a parent from being deleted.
                let path = if mode == CreateMode::PersistentSequential {
                    PERMANENT_PREFIX.into()
                } else {
                    path
                };
                Operation::Create { path, data, mode, permissions: Permissions::random(prng) }
            }
            8..14 => Operation::SetData { path, data, version },
            14 => Operation::SetAcl { path, permissions: Permissions::random(prng), version },
            15 => {
                let path = one_of(prng, QUOTA_PATHS);
                match prng.one_in(4) {
                    true => Operation::Delete { path, version: -1 },
                    false => Operation::Create {
                        path,
                        data,
                        mode: CreateMode::Persistent,
                        permissions: Permissions::ALL,
                    },
                }
            }
            _ => Operation::Delete { path, version },
        }
    }

    /// Creates an ephemeral node as a session closes. A correct server does not leave it behind.
    pub(crate) fn final_ephemeral(name: &str) -> Operation {
        let mode = CreateMode::EphemeralSequential;
        Operation::Create {
            path: "/last".into(),
            data: name.into(),
            mode,
            permissions: Permissions::ALL,
        }
    }

    /// The unique data of a create or setData.
    pub(crate) fn data(&self) -> Option<&str> {
        match self {
            Operation::Create { data, .. } | Operation::SetData { data, .. } => Some(data),
            _ => None,
        }
    }

    /// True if the operation becomes a transaction.
    #[must_use]
    pub fn is_write(&self) -> bool {
        match self {
            Operation::Create { .. }
            | Operation::Delete { .. }
            | Operation::SetData { .. }
            | Operation::SetAcl { .. }
            | Operation::Check { .. }
            | Operation::Reconfig(_)
            | Operation::Multi(_) => true,
            Operation::Keeper(operation) => operation.is_write(),
            Operation::Exists { .. }
            | Operation::GetData { .. }
            | Operation::GetChildren { .. }
            | Operation::MultiRead(_)
            | Operation::GetAcl { .. }
            | Operation::GetEphemerals { .. }
            | Operation::CountDescendants { .. }
            | Operation::AddWatch { .. }
            | Operation::RemoveWatches { .. }
            | Operation::GetConfig
            | Operation::Sync => false,
        }
    }

    /// Encodes the operation as a request for the session.
    pub(crate) fn request(&self) -> Request {
        let mut body = Vec::new();
        let mut watching = Watching::Unchanged;
        let mut read = |path: &str, watch: bool, kind: WatchKind| {
            WatchRequest { path: path.into(), watch }.write(&mut body);
            if watch {
                watching = Watching::Adds(Watch { kind, path: path.into() });
            }
        };
        let op = match self {
            Operation::Exists { path, watch } => {
                read(path, *watch, WatchKind::Data);
                OpCode::Exists
            }
            Operation::GetData { path, watch } => {
                read(path, *watch, WatchKind::Data);
                OpCode::GetData
            }
            Operation::GetChildren { path, watch } => {
                read(path, *watch, WatchKind::Children);
                OpCode::GetChildren2
            }
            Operation::GetConfig => {
                read(CONFIG_PATH, false, WatchKind::Data);
                OpCode::GetData
            }
            Operation::MultiRead(parts) => {
                write_multi_read(parts, &mut body);
                OpCode::MultiRead
            }
            Operation::GetAcl { path } => return path_request(OpCode::GetAcl, path),
            Operation::GetEphemerals { prefix } => {
                return path_request(OpCode::GetEphemerals, prefix);
            }
            Operation::CountDescendants { path } => {
                return path_request(OpCode::GetAllChildrenNumber, path);
            }
            Operation::AddWatch { path, recursive: below } => {
                let (mode, kind) = match below {
                    true => (AddWatchMode::PersistentRecursive, WatchKind::Recursive),
                    false => (AddWatchMode::Persistent, WatchKind::Persistent),
                };
                AddWatchRequest { path: path.into(), mode }.write(&mut body);
                watching = Watching::Adds(Watch { kind, path: path.clone() });
                OpCode::AddWatch
            }
            Operation::RemoveWatches { path, kind } => {
                let kind = *kind;
                CheckWatchesRequest { path: path.into(), kind }.write(&mut body);
                watching = Watching::Removes(path.clone(), kind);
                OpCode::RemoveWatches
            }
            Operation::Sync => return path_request(OpCode::Sync, "/"),
            Operation::Keeper(operation) => return operation.request(),
            write => {
                let write = write.write_request();
                write.write(&mut body);
                write.op()
            }
        };
        Request { op, body, watching }
    }

    pub(super) fn write_request(&self) -> WriteRequest<'_> {
        match self {
            Operation::Create { path, data, mode, permissions } => {
                WriteRequest::Create(CreateRequest {
                    op: match mode {
                        CreateMode::Container => OpCode::CreateContainer,
                        mode if mode.has_ttl() => OpCode::CreateTtl,
                        _ => OpCode::Create2,
                    },
                    path: path.into(),
                    data: Some(data.as_bytes()),
                    acl: Some(permissions.acl()),
                    flags: *mode as i32,
                    ttl_ms: TTL_MS,
                })
            }
            Operation::SetAcl { path, permissions, version } => {
                WriteRequest::SetAcl(SetAclRequest {
                    path: path.into(),
                    acl: Some(permissions.acl()),
                    version: *version,
                })
            }
            Operation::Delete { path, version } => {
                WriteRequest::Delete(DeleteRequest { path: path.into(), version: *version })
            }
            Operation::SetData { path, data, version } => WriteRequest::SetData(SetDataRequest {
                path: path.into(),
                data: Some(data.as_bytes()),
                version: *version,
            }),
            Operation::Check { path, version } => {
                WriteRequest::Check(CheckVersionRequest { path: path.into(), version: *version })
            }
            Operation::Keeper(write) => write.write_request(),
            Operation::Reconfig(reconfig) => WriteRequest::Reconfig(reconfig.request()),
            Operation::Multi(parts) => {
                WriteRequest::Multi(parts.iter().map(Operation::write_request).collect())
            }
            Operation::Exists { .. }
            | Operation::GetData { .. }
            | Operation::GetChildren { .. }
            | Operation::MultiRead(_)
            | Operation::GetAcl { .. }
            | Operation::GetEphemerals { .. }
            | Operation::CountDescendants { .. }
            | Operation::AddWatch { .. }
            | Operation::RemoveWatches { .. }
            | Operation::GetConfig
            | Operation::Sync => unreachable!("{self} is not a write"),
        }
    }
}

fn write_multi_read(parts: &[Operation], body: &mut Vec<u8>) {
    for part in parts {
        // A multiRead uses getChildren, which returns no stat.
        let (path, op) = match part {
            Operation::GetData { path, .. } => (path, OpCode::GetData),
            Operation::GetChildren { path, .. } => (path, OpCode::GetChildren),
            other => unreachable!("{other} cannot be part of a multi"),
        };
        MultiHeader { op: op.code(), done: false, err: -1 }.write(body);
        WatchRequest { path: path.into(), watch: false }.write(body);
    }
    MultiHeader::END.write(body);
}

/// Builds a request whose body is only a path.
fn path_request(op: OpCode, path: &str) -> Request {
    let mut body = Vec::new();
    PathRequest { path: path.into() }.write(&mut body);
    Request { op, body, watching: Watching::Unchanged }
}

pub(super) fn random_path(prng: &mut Prng) -> String {
    one_of(prng, PATHS)
}

fn one_of(prng: &mut Prng, paths: &[&str]) -> String {
    paths[usize::try_from(prng.below(paths.len() as u64)).unwrap_or(0)].into()
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let watched = |watch: &bool| if *watch { " and watch" } else { "" };
        match self {
            Operation::Create { path, data, mode, permissions } => {
                write!(f, "create {path} \"{data}\" {mode:?} {permissions}")
            }
            Operation::Delete { path, version } => write!(f, "delete {path} {version}"),
            Operation::SetData { path, data, version } => {
                write!(f, "set {path} \"{data}\" {version}")
            }
            Operation::SetAcl { path, permissions, version } => {
                write!(f, "setAcl {path} {permissions} {version}")
            }
            Operation::Check { path, version } => write!(f, "check {path} {version}"),
            Operation::Multi(parts) | Operation::MultiRead(parts) => {
                write!(f, "{}", if self.is_write() { "multi" } else { "multiRead" })?;
                parts.iter().try_for_each(|part| write!(f, " ({part})"))
            }
            Operation::Exists { path, watch } => write!(f, "exists {path}{}", watched(watch)),
            Operation::GetData { path, watch } => write!(f, "get {path}{}", watched(watch)),
            Operation::GetChildren { path, watch } => {
                write!(f, "getChildren {path}{}", watched(watch))
            }
            Operation::GetAcl { path } => write!(f, "getAcl {path}"),
            Operation::GetEphemerals { prefix } => write!(f, "getEphemerals {prefix}"),
            Operation::CountDescendants { path } => write!(f, "getAllChildrenNumber {path}"),
            Operation::AddWatch { path, recursive: false } => write!(f, "addWatch {path}"),
            Operation::AddWatch { path, recursive: true } => {
                write!(f, "addWatch {path} recursive")
            }
            Operation::RemoveWatches { path, kind } => write!(f, "removeWatches {path} {kind:?}"),
            Operation::Sync => write!(f, "sync"),
            Operation::Reconfig(reconfig) => reconfig.fmt(f),
            Operation::Keeper(operation) => write!(f, "{operation:?}"),
            Operation::GetConfig => write!(f, "get {CONFIG_PATH}"),
        }
    }
}
