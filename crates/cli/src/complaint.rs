use std::fmt;

use rookeeper_client::{ErrorCode, PathError, validate_path};

/// Why a command was not carried out, in the words of ZooKeeper's shell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Complaint {
    pub(crate) text: String,
    pub(crate) exit_code: i32,
    /// The error code of the request that failed, if one did.
    pub(crate) code: Option<ErrorCode>,
}

impl Complaint {
    /// The arguments are invalid.
    pub(crate) const USAGE: i32 = 2;

    /// Command not found, as shells have it.
    pub(crate) const UNKNOWN: i32 = 127;

    pub(crate) fn new(text: impl Into<String>) -> Complaint {
        Complaint { text: text.into(), exit_code: 1, code: None }
    }

    pub(crate) fn with_exit_code(self, exit_code: i32) -> Complaint {
        Complaint { exit_code, ..self }
    }

    /// Somebody has pressed Ctrl-C.
    pub(crate) fn interrupted() -> Complaint {
        Complaint::new("Interrupted").with_exit_code(130)
    }

    /// A server's refusal of something about a path, or the lack of an answer.
    pub(crate) fn refused(
        code: Option<ErrorCode>,
        error: &impl fmt::Display,
        path: &str,
    ) -> Complaint {
        let words = match code {
            Some(ErrorCode::NoNode) => "Node does not exist",
            Some(ErrorCode::NodeExists) => "Node already exists",
            Some(ErrorCode::NotEmpty) => "Node not empty",
            Some(ErrorCode::NoChildrenForEphemerals) => "Ephemerals cannot have children",
            Some(ErrorCode::NotReadOnly) => "Not a read-only call",
            Some(ErrorCode::InvalidAcl) => "Acl is not valid ",
            Some(ErrorCode::NoAuth) => "Insufficient permission ",
            Some(ErrorCode::BadArguments) => "Arguments are not valid ",
            Some(ErrorCode::BadVersion) => "version No is not valid ",
            Some(ErrorCode::QuotaExceeded) => "Quota has exceeded ",
            Some(ErrorCode::ReconfigInProgress) => {
                return Complaint::new(
                    "Another reconfiguration is in progress -- concurrent reconfigs not supported (yet)",
                );
            }
            Some(ErrorCode::NewConfigNoQuorum) => {
                return Complaint::new(
                    "No quorum of new config is connected and up-to-date with the leader of last commmitted config - \
                     try invoking reconfiguration after new servers are connected and synced",
                );
            }
            Some(code) => return Complaint::new(keeper_error(code, path)),
            None => return Complaint::new(error.to_string()),
        };
        Complaint::new(format!("{words}: {path}"))
    }
}

/// As the exceptions of ZooKeeper's Java client say it.
pub(crate) fn keeper_error(code: ErrorCode, path: &str) -> String {
    match path {
        "" => format!("KeeperErrorCode = {}", code.name()),
        _ => format!("KeeperErrorCode = {} for {path}", code.name()),
    }
}

/// Sees that something is a path, before anybody is asked about it.
pub(crate) fn see_path(path: &str) -> Result<&str, Complaint> {
    match validate_path(path) {
        Ok(()) => Ok(path),
        Err(reason @ PathError::At { .. }) => {
            Err(Complaint::new(format!("Invalid path string \"{path}\" caused by {reason}")))
        }
        Err(reason) => Err(Complaint::new(reason.to_string())),
    }
}

/// Turns the errors of the client library into complaints about a path.
pub(crate) trait About<T> {
    fn about(self, path: &str) -> Result<T, Complaint>;
}

macro_rules! about {
    ($($error:ident)*) => {$(
        impl<T> About<T> for Result<T, rookeeper_client::$error> {
            fn about(self, path: &str) -> Result<T, Complaint> {
                self.map_err(|error| {
                    let code = error.code();
                    Complaint { code, ..Complaint::refused(code, &error, path) }
                })
            }
        }
    )*};
}

about! { AccessError CreateError DeleteError MultiError ReadError ReconfigError SetAclError SetError }
