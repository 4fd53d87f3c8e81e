//! What may go wrong: with any request ([`RequestError`]), and with each kind of them.

use wire::path::PathError;
use wire::{DecodeError, ErrorCode};

/// The reason why a session ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SessionEnd {
    /// The ensemble received nothing from the client for a whole session timeout.
    #[error("the session has expired")]
    Expired,
    /// The server rejected the credentials.
    #[error("the credentials were refused")]
    AuthFailed,
    /// The client closed the session.
    #[error("the client is closed")]
    Closed,
}

/// An error that any request can return.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The connection was lost after the request was sent. The request may have been applied, may
    /// still be applied, or may never be.
    #[error("the connection was lost; the request may or may not have been applied")]
    ConnectionLost,
    /// The reply exceeded [`response_bytes_max`](crate::ClientBuilder::response_bytes_max). The
    /// outcome of the request is unknown, and a retry fails in the same way.
    /// [`Client::take_oversized_reply`](crate::Client::take_oversized_reply) has the details.
    #[error("the reply exceeds the client's size limit (response_bytes_max)")]
    TooLong,
    /// No server was available within the connect timeout. The request was not sent.
    #[error("no server could be reached in time")]
    Unreachable,
    /// The session has ended. The request was not applied.
    #[error(transparent)]
    SessionOver(#[from] SessionEnd),
    /// The path is invalid. The request was not sent.
    #[error("invalid path {path:?}: {reason}")]
    InvalidPath {
        /// The invalid path.
        path: String,
        /// Why the path is invalid.
        reason: PathError,
    },
    /// The server rejected the request with an error code that has no variant of its own in the
    /// operation's error type.
    #[error("the server rejected the request: {}", .0.name())]
    Refused(ErrorCode),
    /// The server rejected the request with an unknown error code.
    #[error("the server rejected the request with unknown error code {0}")]
    RefusedWith(i32),
    /// The reply could not be decoded. The request was applied.
    #[error("cannot decode the reply: {0}")]
    Unreadable(DecodeError),
    /// The chroot of the connect string does not exist. Requests for a single znode report that as
    /// `NoNode`; see [`Client::check_chroot`](crate::Client::check_chroot).
    #[error("the chroot {chroot} does not exist; create it first")]
    #[non_exhaustive]
    NoChroot {
        /// The path of the chroot.
        chroot: String,
    },
}

impl RequestError {
    /// Returns the error code that the server sent or the Java client would report, if it is known.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        Some(match self {
            RequestError::ConnectionLost | RequestError::TooLong | RequestError::Unreachable => {
                ErrorCode::ConnectionLoss
            }
            RequestError::SessionOver(SessionEnd::AuthFailed) => ErrorCode::AuthFailed,
            RequestError::SessionOver(_) => ErrorCode::SessionExpired,
            RequestError::InvalidPath { .. } => ErrorCode::BadArguments,
            RequestError::Refused(code) => *code,
            RequestError::Unreadable(_) => ErrorCode::MarshallingError,
            RequestError::NoChroot { .. } => ErrorCode::NoNode,
            RequestError::RefusedWith(_) => return None,
        })
    }

    /// Returns `true` if a retry of the same request may succeed.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        let busy = [ErrorCode::ThrottledOp, ErrorCode::OperationTimeout, ErrorCode::SessionMoved];
        match self {
            RequestError::ConnectionLost | RequestError::Unreachable => true,
            RequestError::Refused(code) => busy.contains(code),
            RequestError::TooLong
            | RequestError::SessionOver(_)
            | RequestError::InvalidPath { .. }
            | RequestError::RefusedWith(_)
            | RequestError::Unreadable(_)
            | RequestError::NoChroot { .. } => false,
        }
    }
}

macro_rules! errors {
    ($($(#[doc = $doc:literal])* $name:ident { $($variant:ident $text:literal,)* })*) => {$(
        $(#[doc = $doc])*
        #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
        #[non_exhaustive]
        pub enum $name {
            $(
                #[doc = concat!($text, ".")]
                #[error($text)]
                $variant,
            )*
            /// An error that any request can return.
            #[error(transparent)]
            Failed(#[from] RequestError),
        }

        impl $name {
            /// Returns the error code that the server sent or the Java client would report.
            #[must_use]
            pub fn code(&self) -> Option<ErrorCode> {
                match self {
                    $($name::$variant => Some(ErrorCode::$variant),)*
                    $name::Failed(failure) => failure.code(),
                }
            }
        }

        impl From<Refusal> for $name {
            fn from(refusal: Refusal) -> $name {
                match refusal.code() {
                    $(Some(ErrorCode::$variant) => $name::$variant,)*
                    _ => $name::Failed(refusal.into()),
                }
            }
        }

        impl From<$name> for RequestError {
            fn from(error: $name) -> RequestError {
                match error {
                    $($name::$variant => RequestError::Refused(ErrorCode::$variant),)*
                    $name::Failed(failure) => failure,
                }
            }
        }

        impl crate::retry::Transient for $name {
            fn is_transient(&self) -> bool {
                matches!(self, $name::Failed(failure) if failure.is_transient())
            }
        }
    )*};
}

/// The nonzero error code of a reply.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refusal(pub(crate) i32);

impl Refusal {
    pub(crate) fn code(self) -> Option<ErrorCode> {
        ErrorCode::from_code(self.0)
    }
}

impl From<Refusal> for RequestError {
    fn from(refusal: Refusal) -> RequestError {
        match refusal.code() {
            Some(ErrorCode::SessionExpired) => SessionEnd::Expired.into(),
            Some(code) => RequestError::Refused(code),
            None => RequestError::RefusedWith(refusal.0),
        }
    }
}

errors! {
    /// An error from creating a znode.
    CreateError {
        NodeExists "the znode already exists",
        NoNode "the parent znode does not exist",
        NoChildrenForEphemerals "the parent znode is ephemeral and cannot have children",
        InvalidAcl "the ACL is empty or invalid",
        NoAuth "permission denied by the parent's ACL",
        QuotaExceeded "the write would exceed a quota",
    }

    /// An error from reading a znode.
    ReadError {
        NoNode "the znode does not exist",
        NoAuth "permission denied by the znode's ACL",
    }

    /// An error from setting a znode's data.
    SetError {
        NoNode "the znode does not exist",
        BadVersion "the znode's version does not match the expected version",
        NoAuth "permission denied by the znode's ACL",
        QuotaExceeded "the write would exceed a quota",
    }

    /// An error from deleting a znode.
    DeleteError {
        NoNode "the znode does not exist",
        BadVersion "the znode's version does not match the expected version",
        NotEmpty "the znode has children",
        NoAuth "permission denied by the parent's ACL",
    }

    /// An error from setting a znode's access control list.
    SetAclError {
        NoNode "the znode does not exist",
        BadVersion "the ACL's version does not match the expected version",
        InvalidAcl "the ACL is empty or invalid",
        NoAuth "permission denied by the znode's current ACL",
    }

    /// An error from a request whose only specific failure is a missing permission.
    AccessError {
        NoAuth "permission denied",
    }

    /// An error from reconfiguring the ensemble.
    ReconfigError {
        NoAuth "permission denied by the ACL of /zookeeper/config",
        BadVersion "the configuration's version does not match the expected version",
        ReconfigInProgress "another reconfiguration is in progress",
        NewConfigNoQuorum "no quorum of the new ensemble is connected and up to date",
        ReconfigDisabled "reconfigEnabled is not set on the servers",
    }
}

/// An error from a multi. A multi is atomic: it is never applied in part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MultiError {
    /// The server rejected one operation, so none was applied.
    #[error("multi failed at operation {part}: {}", .code.name())]
    Part {
        /// The zero-based index of the operation.
        part: usize,
        /// Why the operation was rejected.
        code: ErrorCode,
    },
    /// An error that any request can return.
    #[error(transparent)]
    Failed(#[from] RequestError),
}

impl MultiError {
    /// Returns the error code that the server sent or the Java client would report, if it is known.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            MultiError::Part { code, .. } => Some(*code),
            MultiError::Failed(failure) => failure.code(),
        }
    }
}

impl From<MultiError> for RequestError {
    fn from(error: MultiError) -> RequestError {
        match error {
            MultiError::Part { code, .. } => RequestError::Refused(code),
            MultiError::Failed(failure) => failure,
        }
    }
}

impl From<Refusal> for MultiError {
    fn from(refusal: Refusal) -> MultiError {
        MultiError::Failed(refusal.into())
    }
}

impl crate::retry::Transient for MultiError {
    fn is_transient(&self) -> bool {
        matches!(self, MultiError::Failed(failure) if failure.is_transient())
    }
}
