//! What clients ask for.

use std::fmt;

use base::Prng;
use session::{Request, Watch, WatchKind, Watching};
use tree::DigestScheme;
use wire::{
    Acl, AddWatchMode, AddWatchRequest, CheckVersionRequest, CheckWatchesRequest, CreateMode,
    CreateRequest, DeleteRequest, Id, MultiHeader, OpCode, PathRequest, Perms, Record,
    SetAclRequest, SetDataRequest, WatchRequest, WatchedKind, WriteRequest,
};

/// How long nodes with a time to live may be unused, in milliseconds.
pub(crate) const TTL_MS: i64 = 3000;

/// What proves that a client is one of the friends.
pub(crate) const FRIENDS_PROOF: &str = "friend:password";

/// What may be done with a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rights {
    /// By anybody.
    pub all: i32,
    /// By friends, besides.
    pub friends: i32,
}

impl Rights {
    /// Anybody may do everything.
    pub(crate) const ALL: Rights = Rights { all: Perms::ALL, friends: 0 };

    /// Mostly all of them; never without those that everybody needs to go on.
    fn draw(prng: &mut Prng) -> Rights {
        let lacking = [0, 0, 0, 0, 0, Perms::WRITE, Perms::CREATE, Perms::DELETE];
        let drawn = usize::try_from(prng.below(lacking.len() as u64)).unwrap_or(0);
        let friends = if prng.one_in(2) { lacking[drawn] } else { 0 };
        Rights { all: Perms::ALL & !lacking[drawn], friends }
    }

    /// As the list that a node has.
    pub(crate) fn acl(self) -> Vec<Acl<'static>> {
        let mut acl = vec![Acl::world(self.all)];
        if self.friends != 0 {
            let id = Id::new("digest", DigestScheme::default().identity(FRIENDS_PROOF));
            acl.push(Acl { perms: self.friends, id });
        }
        acl
    }

    /// What such a list says.
    pub(crate) fn of(acl: Option<&[Acl<'_>]>) -> Rights {
        let perms = |place: usize| acl.and_then(|list| Some(list.get(place)?.perms)).unwrap_or(0);
        Rights { all: perms(0), friends: perms(1) }
    }

    /// Whether one of these may be done by a friend, or by anybody.
    pub(crate) fn allow(self, perms: i32, is_friend: bool) -> bool {
        let friends = if is_friend { self.friends } else { 0 };
        (self.all | friends) & perms != 0
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.all)?;
        if self.friends == 0 { Ok(()) } else { write!(f, " (friends {:#x})", self.friends) }
    }
}

/// A request, as the checkers understand it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// create2, createContainer or createTTL.
    Create {
        /// Without the number of a sequential one.
        path: String,
        /// Like no other, so that it says whose it is.
        data: String,
        /// How.
        mode: CreateMode,
        /// What may be done with it; always to read it and to change this.
        rights: Rights,
    },
    /// delete.
    Delete {
        /// Which node.
        path: String,
        /// The version expected.
        version: i32,
    },
    /// setData.
    SetData {
        /// Which node.
        path: String,
        /// Like no other.
        data: String,
        /// The version expected.
        version: i32,
    },
    /// setACL.
    SetAcl {
        /// Which node.
        path: String,
        /// As of a create.
        rights: Rights,
        /// The version of the ACL expected.
        version: i32,
    },
    /// check, within a multi.
    Check {
        /// Which node.
        path: String,
        /// The version expected.
        version: i32,
    },
    /// Several of those above as one.
    Multi(Vec<Ask>),
    /// exists.
    Exists {
        /// Which node.
        path: String,
        /// Whether to watch it.
        watch: bool,
    },
    /// getData.
    GetData {
        /// Which node.
        path: String,
        /// Whether to watch it.
        watch: bool,
    },
    /// getChildren2.
    GetChildren {
        /// Which node.
        path: String,
        /// Whether to watch it.
        watch: bool,
    },
    /// Several getData and getChildren as one.
    MultiRead(Vec<Ask>),
    /// getACL.
    GetAcl {
        /// Which node.
        path: String,
    },
    /// getEphemerals: those of the session.
    GetEphemerals {
        /// What their paths begin with.
        prefix: String,
    },
    /// getAllChildrenNumber: of all that is below a node.
    CountBelow {
        /// Which node.
        path: String,
    },
    /// addWatch.
    AddWatch {
        /// Which node.
        path: String,
        /// Whether everything below it is watched too.
        below: bool,
    },
    /// removeWatches.
    RemoveWatches {
        /// Which of its watches.
        kind: WatchedKind,
        /// Which node's.
        path: String,
    },
    /// sync.
    Sync,
}

const PATHS: &[&str] = &["/a", "/b", "/c", "/a/x", "/a/y", "/b/x", "/a/x/z", "/a/x/w"];

/// Mostly all: else hardly a node would be without a watch that stays.
const REMOVED: &[WatchedKind] = {
    use WatchedKind::{Any, Children, Data, Persistent, PersistentRecursive};
    &[Any, Any, Any, Any, Any, Any, Data, Children, Persistent, PersistentRecursive]
};

/// What the names of nodes begin with that stay for ever.
const KEPT: &str = "/kept-";

/// Nodes that make the server count what is below `/a`: the limits say nothing that it could read as one.
const QUOTA_PATHS: &[&str] = &[
    "/zookeeper/quota/a",
    "/zookeeper/quota/a/zookeeper_limits",
    "/zookeeper/quota/a/zookeeper_stats",
];

impl Ask {
    /// Anything; `name` is like no other.
    pub(crate) fn draw(prng: &mut Prng, name: &str) -> Ask {
        let (path, watch) = (draw_path(prng), prng.one_in(2));
        match prng.below(42) {
            0..20 => Ask::draw_write(prng, name),
            20..24 => {
                let parts = (0..1 + prng.below(3)).map(|n| {
                    let path = draw_path(prng);
                    match Ask::draw_write(prng, &format!("{name}.{n}")) {
                        // Not within a multi.
                        Ask::SetAcl { version, .. } => Ask::Check { path, version },
                        write => write,
                    }
                });
                Ask::Multi(parts.collect())
            }
            24..27 => Ask::Exists { path, watch },
            27..32 => Ask::GetData { path, watch },
            32..35 => Ask::GetChildren { path, watch },
            35 => Ask::GetAcl { path },
            36 => Ask::AddWatch { path, below: watch },
            37 => Ask::RemoveWatches { path, kind: REMOVED[prng.pick(REMOVED.len())] },
            38 => {
                let watch = false;
                let parts = (0..prng.below(4)).map(|_| match (draw_path(prng), prng.one_in(2)) {
                    (path, true) => Ask::GetData { path, watch },
                    (path, false) => Ask::GetChildren { path, watch },
                });
                Ask::MultiRead(parts.collect())
            }
            39 => Ask::GetEphemerals { prefix: path },
            40 => Ask::CountBelow { path },
            _ => Ask::Sync,
        }
    }

    fn draw_write(prng: &mut Prng, name: &str) -> Ask {
        let (path, data) = (draw_path(prng), name.to_owned());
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
                // Nobody finds those to delete them: what they are in stays for ever.
                let path =
                    if mode == CreateMode::PersistentSequential { KEPT.into() } else { path };
                Ask::Create { path, data, mode, rights: Rights::draw(prng) }
            }
            8..14 => Ask::SetData { path, data, version },
            14 => Ask::SetAcl { path, rights: Rights::draw(prng), version },
            15 => {
                let path = one_of(prng, QUOTA_PATHS);
                match prng.one_in(4) {
                    true => Ask::Delete { path, version: -1 },
                    false => Ask::Create {
                        path,
                        data,
                        mode: CreateMode::Persistent,
                        rights: Rights::ALL,
                    },
                }
            }
            _ => Ask::Delete { path, version },
        }
    }

    /// An ephemeral that goes with its session at once, if the server does as it should.
    pub(crate) fn last_words(name: &str) -> Ask {
        let mode = CreateMode::EphemeralSequential;
        Ask::Create { path: "/last".into(), data: name.into(), mode, rights: Rights::ALL }
    }

    /// What it alone writes.
    pub(crate) fn data(&self) -> Option<&str> {
        match self {
            Ask::Create { data, .. } | Ask::SetData { data, .. } => Some(data),
            _ => None,
        }
    }

    /// Whether it becomes a transaction.
    #[must_use]
    pub fn is_write(&self) -> bool {
        match self {
            Ask::Create { .. }
            | Ask::Delete { .. }
            | Ask::SetData { .. }
            | Ask::SetAcl { .. }
            | Ask::Check { .. }
            | Ask::Multi(_) => true,
            Ask::Exists { .. }
            | Ask::GetData { .. }
            | Ask::GetChildren { .. }
            | Ask::MultiRead(_)
            | Ask::GetAcl { .. }
            | Ask::GetEphemerals { .. }
            | Ask::CountBelow { .. }
            | Ask::AddWatch { .. }
            | Ask::RemoveWatches { .. }
            | Ask::Sync => false,
        }
    }

    /// As the session takes it.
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
            Ask::Exists { path, watch } => {
                read(path, *watch, WatchKind::Data);
                OpCode::Exists
            }
            Ask::GetData { path, watch } => {
                read(path, *watch, WatchKind::Data);
                OpCode::GetData
            }
            Ask::GetChildren { path, watch } => {
                read(path, *watch, WatchKind::Children);
                OpCode::GetChildren2
            }
            Ask::MultiRead(parts) => {
                for part in parts {
                    // Within another, getChildren is the one without a stat.
                    let (path, op) = match part {
                        Ask::GetData { path, .. } => (path, OpCode::GetData),
                        Ask::GetChildren { path, .. } => (path, OpCode::GetChildren),
                        other => unreachable!("{other} does not stand within another"),
                    };
                    MultiHeader { op: op.code(), done: false, err: -1 }.write(&mut body);
                    WatchRequest { path: path.into(), watch: false }.write(&mut body);
                }
                MultiHeader::END.write(&mut body);
                OpCode::MultiRead
            }
            Ask::GetAcl { path } => return of_path(OpCode::GetAcl, path),
            Ask::GetEphemerals { prefix } => return of_path(OpCode::GetEphemerals, prefix),
            Ask::CountBelow { path } => return of_path(OpCode::GetAllChildrenNumber, path),
            Ask::AddWatch { path, below } => {
                let (mode, kind) = match below {
                    true => (AddWatchMode::PersistentRecursive, WatchKind::Recursive),
                    false => (AddWatchMode::Persistent, WatchKind::Persistent),
                };
                AddWatchRequest { path: path.into(), mode }.write(&mut body);
                watching = Watching::Adds(Watch { kind, path: path.clone() });
                OpCode::AddWatch
            }
            Ask::RemoveWatches { path, kind } => {
                let kind = *kind;
                CheckWatchesRequest { path: path.into(), kind }.write(&mut body);
                watching = Watching::Removes(path.clone(), kind);
                OpCode::RemoveWatches
            }
            Ask::Sync => return of_path(OpCode::Sync, "/"),
            write => {
                let write = write.write_request();
                write.write(&mut body);
                write.op()
            }
        };
        Request { op, body, watching }
    }

    fn write_request(&self) -> WriteRequest<'_> {
        match self {
            Ask::Create { path, data, mode, rights } => WriteRequest::Create(CreateRequest {
                op: match mode {
                    CreateMode::Container => OpCode::CreateContainer,
                    mode if mode.has_ttl() => OpCode::CreateTtl,
                    _ => OpCode::Create2,
                },
                path: path.into(),
                data: Some(data.as_bytes()),
                acl: Some(rights.acl()),
                flags: *mode as i32,
                ttl_ms: TTL_MS,
            }),
            Ask::SetAcl { path, rights, version } => WriteRequest::SetAcl(SetAclRequest {
                path: path.into(),
                acl: Some(rights.acl()),
                version: *version,
            }),
            Ask::Delete { path, version } => {
                WriteRequest::Delete(DeleteRequest { path: path.into(), version: *version })
            }
            Ask::SetData { path, data, version } => WriteRequest::SetData(SetDataRequest {
                path: path.into(),
                data: Some(data.as_bytes()),
                version: *version,
            }),
            Ask::Check { path, version } => {
                WriteRequest::Check(CheckVersionRequest { path: path.into(), version: *version })
            }
            Ask::Multi(parts) => {
                WriteRequest::Multi(parts.iter().map(Ask::write_request).collect())
            }
            Ask::Exists { .. }
            | Ask::GetData { .. }
            | Ask::GetChildren { .. }
            | Ask::MultiRead(_)
            | Ask::GetAcl { .. }
            | Ask::GetEphemerals { .. }
            | Ask::CountBelow { .. }
            | Ask::AddWatch { .. }
            | Ask::RemoveWatches { .. }
            | Ask::Sync => unreachable!("{self} is no write"),
        }
    }
}

/// A request that names a path and nothing else.
fn of_path(op: OpCode, path: &str) -> Request {
    let mut body = Vec::new();
    PathRequest { path: path.into() }.write(&mut body);
    Request { op, body, watching: Watching::Unchanged }
}

fn draw_path(prng: &mut Prng) -> String {
    one_of(prng, PATHS)
}

fn one_of(prng: &mut Prng, paths: &[&str]) -> String {
    paths[usize::try_from(prng.below(paths.len() as u64)).unwrap_or(0)].into()
}

impl fmt::Display for Ask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let watched = |watch: &bool| if *watch { " and watch" } else { "" };
        match self {
            Ask::Create { path, data, mode, rights } => {
                write!(f, "create {path} \"{data}\" {mode:?} {rights}")
            }
            Ask::Delete { path, version } => write!(f, "delete {path} {version}"),
            Ask::SetData { path, data, version } => write!(f, "set {path} \"{data}\" {version}"),
            Ask::SetAcl { path, rights, version } => write!(f, "setAcl {path} {rights} {version}"),
            Ask::Check { path, version } => write!(f, "check {path} {version}"),
            Ask::Multi(parts) | Ask::MultiRead(parts) => {
                write!(f, "{}", if self.is_write() { "multi" } else { "multiRead" })?;
                parts.iter().try_for_each(|part| write!(f, " ({part})"))
            }
            Ask::Exists { path, watch } => write!(f, "exists {path}{}", watched(watch)),
            Ask::GetData { path, watch } => write!(f, "get {path}{}", watched(watch)),
            Ask::GetChildren { path, watch } => write!(f, "children of {path}{}", watched(watch)),
            Ask::GetAcl { path } => write!(f, "getAcl {path}"),
            Ask::GetEphemerals { prefix } => write!(f, "its ephemerals {prefix}..."),
            Ask::CountBelow { path } => write!(f, "count all below {path}"),
            Ask::AddWatch { path, below: false } => write!(f, "watch {path} for ever"),
            Ask::AddWatch { path, below: true } => write!(f, "watch all of {path} for ever"),
            Ask::RemoveWatches { path, kind } => write!(f, "watch {path} no more ({kind:?})"),
            Ask::Sync => write!(f, "sync"),
        }
    }
}
