//! Failed requests, in the words of Apache's shell.

use std::fmt;

use command::{CommandError, CommandResult};
use rookeeper_client::{ErrorCode, PathError, validate_path};

/// The error for a request on `path` that was rejected or got no reply.
pub fn request_error(
    code: Option<ErrorCode>,
    error: &impl fmt::Display,
    path: &str,
) -> CommandError {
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
            return CommandError::new(
                "Another reconfiguration is in progress -- concurrent reconfigs not supported (yet)",
            );
        }
        Some(ErrorCode::NewConfigNoQuorum) => {
            return CommandError::new(
                "No quorum of new config is connected and up-to-date with the leader of last commmitted config - \
                 try invoking reconfiguration after new servers are connected and synced",
            );
        }
        Some(code) => return CommandError::new(keeper_error(code, path)),
        None => return CommandError::new(error.to_string()),
    };
    CommandError::new(format!("{words}: {path}"))
}

/// True if `code` means that the connection was lost or the session ended.
pub fn is_connection_error(code: Option<ErrorCode>) -> bool {
    matches!(code, Some(ErrorCode::ConnectionLoss | ErrorCode::SessionExpired))
}

/// Formats an error as the Java client's `KeeperException` does.
pub fn keeper_error(code: ErrorCode, path: &str) -> String {
    match path {
        "" => format!("KeeperErrorCode = {}", code.name()),
        _ => format!("KeeperErrorCode = {} for {path}", code.name()),
    }
}

/// Validates a path before it is sent to the server.
pub fn check_path(path: &str) -> CommandResult<&str> {
    match validate_path(path) {
        Ok(()) => Ok(path),
        Err(reason @ PathError::At { .. }) => {
            Err(CommandError::new(format!("Invalid path string \"{path}\" caused by {reason}")))
        }
        Err(reason) => Err(CommandError::new(reason.to_string())),
    }
}

/// Converts an error of the client library into a `CommandError` that names the path.
pub trait PathContext<T> {
    /// Names `path` in the error.
    fn for_path(self, path: &str) -> CommandResult<T>;
}

macro_rules! about {
    ($($error:ident)*) => {$(
        impl<T> PathContext<T> for Result<T, rookeeper_client::$error> {
            fn for_path(self, path: &str) -> CommandResult<T> {
                self.map_err(|error| {
                    let code = error.code();
                    CommandError { code, ..request_error(code, &error, path) }
                })
            }
        }
    )*};
}

about! { AccessError CreateError DeleteError MultiError ReconfigError SetAclError SetError }

impl<T> PathContext<T> for Result<T, rookeeper_client::ReadError> {
    fn for_path(self, path: &str) -> CommandResult<T> {
        self.map_err(|error| read_error(&error, path))
    }
}

pub(crate) fn read_error(error: &rookeeper_client::ReadError, path: &str) -> CommandError {
    let code = error.code();
    explain_refused_list(CommandError { code, ..request_error(code, error, path) })
}

/// True if a read has failed because the server has no memory for its list of children. No other
/// read of a single znode gets these codes.
pub(crate) fn is_refused_list(code: Option<ErrorCode>) -> bool {
    matches!(code, Some(ErrorCode::MarshallingError | ErrorCode::OperationTimeout))
}

/// Adds the cause and the remedy to the error of a read, if the server has refused a long list.
#[must_use]
pub fn explain_refused_list(error: CommandError) -> CommandError {
    if !is_refused_list(error.code) {
        return error;
    }

    error.with_line(
        "the list of children is too long for the server's memory limit; on a member, \
         `rookeeper du --config zoo.cfg` and `rookeeper find PATH --config zoo.cfg` do without it, \
         and find's --delete removes the old children",
    )
}
