//! Random requests for the model-based test.

use base::Prng;

const PATHS: &[&str] = &["/", "/a", "/b", "/a/x", "/a/y", "/b/x", "/a/x/z", "/missing"];
/// The few ACLs that the model knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    All,
    /// World-readable, with no other permission.
    Read,
    /// All permissions for the user `u` only.
    User,
}

impl Access {
    pub fn acl_text(self) -> &'static str {
        match self {
            Access::All => "anyone=cdrwa",
            Access::Read => "anyone=r",
            Access::User => "digest:u:p=cdrwa",
        }
    }

    pub fn permits_change(self, caller: Caller) -> bool {
        self == Access::All || (self == Access::User && caller.is_user)
    }

    pub fn permits_read(self, caller: Caller) -> bool {
        self != Access::User || caller.is_user
    }
}

/// The session that sends a request.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    pub session: i64,
    /// True if the client has authenticated as the user `u`.
    pub is_user: bool,
}

/// A request in the model's representation.
#[derive(Clone, Debug)]
pub enum ModelRequest {
    Create {
        path: String,
        data: String,
        ephemeral: bool,
        sequential: bool,
        access: Access,
    },
    Delete {
        path: String,
        version: i32,
    },
    SetData {
        path: String,
        data: String,
        version: i32,
    },
    SetAcl {
        path: String,
        access: Access,
        version: i32,
    },
    Check {
        path: String,
        version: i32,
    },
    Multi(Vec<ModelRequest>),
    CloseSession,
    Exists {
        path: String,
        watch: bool,
    },
    GetData {
        path: String,
        watch: bool,
    },
    GetChildren {
        path: String,
        watch: bool,
    },
    GetEphemerals,
    Sync,
    Ping,
    AddWatch {
        path: String,
        recursive: bool,
    },
    RemoveWatches {
        path: String,
    },
    SetWatches {
        since: i64,
        path: String,
    },
    /// A request with a truncated body.
    Undecodable(&'static str),
}

impl ModelRequest {
    pub fn is_write(&self) -> bool {
        match self {
            ModelRequest::Create { .. }
            | ModelRequest::Delete { .. }
            | ModelRequest::SetData { .. }
            | ModelRequest::SetAcl { .. }
            | ModelRequest::Check { .. }
            | ModelRequest::Multi(_)
            | ModelRequest::CloseSession => true,
            // Only an undecodable multi consumes a zxid.
            ModelRequest::Undecodable(op) => *op == "multi",
            _ => false,
        }
    }

    /// The request in the syntax of the `command` module.
    pub fn line(&self) -> String {
        let watched = |watch: bool| if watch { " watch" } else { "" };
        match self {
            ModelRequest::Create { path, data, ephemeral, sequential, access } => {
                let ephemeral = if *ephemeral { " ephemeral" } else { "" };
                let sequential = if *sequential { " sequential" } else { "" };
                let acl = access.acl_text();
                format!("create2 {path} \"{data}\"{ephemeral}{sequential} acl={acl}")
            }
            ModelRequest::Delete { path, version } => format!("delete {path} version={version}"),
            ModelRequest::SetData { path, data, version } => {
                format!("setData {path} \"{data}\" version={version}")
            }
            ModelRequest::SetAcl { path, access, version } => {
                format!("setACL {path} acl={} version={version}", access.acl_text())
            }
            ModelRequest::Check { path, version } => format!("check {path} version={version}"),
            ModelRequest::Multi(parts) => {
                let parts: Vec<String> = parts.iter().map(ModelRequest::line).collect();
                format!("multi {}", parts.join(" ; "))
            }
            ModelRequest::CloseSession => "closeSession".into(),
            ModelRequest::Exists { path, watch } => format!("exists {path}{}", watched(*watch)),
            ModelRequest::GetData { path, watch } => format!("getData {path}{}", watched(*watch)),
            ModelRequest::GetChildren { path, watch } => {
                format!("getChildren2 {path}{}", watched(*watch))
            }
            ModelRequest::GetEphemerals => "getEphemerals".into(),
            ModelRequest::Sync => "sync /any".into(),
            ModelRequest::Ping => "ping".into(),
            ModelRequest::AddWatch { path, recursive: true } => {
                format!("addWatch {path} recursive")
            }
            ModelRequest::AddWatch { path, .. } => format!("addWatch {path} persistent"),
            ModelRequest::RemoveWatches { path } => format!("removeWatches {path} any"),
            ModelRequest::SetWatches { since, path } => {
                format!("setWatches since={since} data={path} exist={path} child={path}")
            }
            ModelRequest::Undecodable(op) => format!("{op} …"),
        }
    }
}

/// Generates random requests.
pub struct RequestGenerator<'p>(pub &'p mut Prng);

impl RequestGenerator<'_> {
    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.0.below(u64::try_from(bound).unwrap())).unwrap()
    }

    fn path(&mut self) -> String {
        PATHS[self.below(PATHS.len())].into()
    }

    fn version(&mut self) -> i32 {
        [-1, -1, 0, 1][self.below(4)]
    }

    fn access(&mut self) -> Access {
        [Access::All, Access::All, Access::All, Access::Read, Access::User][self.below(5)]
    }

    /// A random request from a client whose last seen zxid is `seen`.
    pub fn request(&mut self, seen: i64) -> ModelRequest {
        let (path, watch) = (self.path(), self.0.one_in(2));
        match self.below(40) {
            0..12 => self.part(path),
            12..15 => {
                let count = self.below(4);
                ModelRequest::Multi((0..count).map(|_| self.part_of_multi()).collect())
            }
            // Replaces an existing node with an ephemeral one.
            38 => {
                let delete = ModelRequest::Delete { path: path.clone(), version: -1 };
                let (data, access) = (String::from("mine"), Access::All);
                let create =
                    ModelRequest::Create { path, data, ephemeral: true, sequential: false, access };
                ModelRequest::Multi(vec![delete, create])
            }
            // Restricting the root's ACL would block the rest of the run.
            15 if path != "/" => {
                ModelRequest::SetAcl { path, access: self.access(), version: self.version() }
            }
            16..20 => ModelRequest::Exists { path, watch },
            20..25 => ModelRequest::GetData { path, watch },
            25..29 => ModelRequest::GetChildren { path, watch },
            29 => ModelRequest::GetEphemerals,
            30 => ModelRequest::Sync,
            31..33 => ModelRequest::Ping,
            33 => ModelRequest::AddWatch { path, recursive: watch },
            34 => ModelRequest::RemoveWatches { path },
            35 => ModelRequest::SetWatches { since: seen, path },
            36 => {
                ModelRequest::Undecodable(["create", "getData", "multi", "addWatch"][self.below(4)])
            }
            37 if self.0.one_in(3) => ModelRequest::CloseSession,
            _ => ModelRequest::GetData { path, watch },
        }
    }

    fn part_of_multi(&mut self) -> ModelRequest {
        let (path, version) = (self.path(), self.version());
        if self.0.one_in(5) { ModelRequest::Check { path, version } } else { self.part(path) }
    }

    /// A write that is valid both alone and inside a multi.
    fn part(&mut self, path: String) -> ModelRequest {
        let version = self.version();
        let data = format!("{}", self.0.below(1000));
        match self.below(8) {
            0..3 => {
                let (ephemeral, sequential) = (self.0.one_in(2), self.0.one_in(6));
                ModelRequest::Create { path, data, ephemeral, sequential, access: self.access() }
            }
            3..5 => ModelRequest::SetData { path, data, version },
            _ => ModelRequest::Delete { path, version },
        }
    }
}
