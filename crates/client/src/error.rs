//! What may go wrong: with any request ([`RequestError`]), and with each kind of them.

use wire::path::PathError;
use wire::{DecodeError, ErrorCode};

/// How a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SessionEnd {
    /// The servers did not hear it for its whole timeout.
    #[error("the session has expired")]
    Expired,
    /// The server did not believe who it said it was.
    #[error("the credentials were refused")]
    AuthFailed,
    /// It was closed here.
    #[error("the client is closed")]
    Closed,
}

/// Why any request may fail.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// It was sent, and the connection was lost before an answer came: it was carried out, or will be, or never.
    #[error("the connection was lost, and nobody knows whether the request was carried out")]
    ConnectionLost,
    /// The server has answered with more than [`response_bytes_max`](crate::Connect::response_bytes_max) allows. Nobody knows whether it has carried the request
    /// out, and asking again gives the same. [`Client::take_oversized_reply`](crate::Client::take_oversized_reply) has the details.
    #[error("the reply exceeds the client's size limit (response_bytes_max)")]
    TooLong,
    /// No server served the session for as long as requests wait; it was not carried out.
    #[error("no server could be reached in time")]
    Unreachable,
    /// The session is over; it was not carried out.
    #[error(transparent)]
    SessionOver(#[from] SessionEnd),
    /// It was not sent: what it names is no path.
    #[error("{path:?} is no path: {reason}")]
    InvalidPath {
        /// What was named.
        path: String,
        /// What is wrong with it.
        reason: PathError,
    },
    /// The server has refused it, in a way that this kind of request does not tell apart.
    #[error("the server refuses it: {}", .0.name())]
    Refused(ErrorCode),
    /// The server has refused it with a number that nobody knows.
    #[error("the server refuses it with the unknown error {0}")]
    RefusedWith(i32),
    /// What the server answers cannot be read; it was carried out.
    #[error("the answer cannot be read: {0}")]
    Unreadable(DecodeError),
}

impl RequestError {
    /// What the server, or ZooKeeper's Java client, calls it.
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
            RequestError::RefusedWith(_) => return None,
        })
    }

    /// Whether the same request may succeed a moment later.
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
            | RequestError::Unreadable(_) => false,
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
            /// Anything that may go wrong with any request.
            #[error(transparent)]
            Failed(#[from] RequestError),
        }

        impl $name {
            /// What the server, or ZooKeeper's Java client, calls it.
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

/// The number in a reply that says no.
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
    /// Why a znode was not created.
    CreateError {
        NodeExists "the znode exists already",
        NoNode "its parent does not exist",
        NoChildrenForEphemerals "its parent is ephemeral, and cannot have children",
        InvalidAcl "the access control list is empty, or names nobody",
        NoAuth "the parent's access control list does not permit it",
        QuotaExceeded "it would exceed a quota",
    }

    /// Why a znode was not read.
    ReadError {
        NoNode "the znode does not exist",
        NoAuth "its access control list does not permit it",
    }

    /// Why data was not set.
    SetError {
        NoNode "the znode does not exist",
        BadVersion "the znode has another version",
        NoAuth "its access control list does not permit it",
        QuotaExceeded "it would exceed a quota",
    }

    /// Why a znode was not deleted.
    DeleteError {
        NoNode "the znode does not exist",
        BadVersion "the znode has another version",
        NotEmpty "the znode has children",
        NoAuth "the parent's access control list does not permit it",
    }

    /// Why an access control list was not set.
    SetAclError {
        NoNode "the znode does not exist",
        BadVersion "the access control list has another version",
        InvalidAcl "the access control list is empty, or names nobody",
        NoAuth "the present one does not permit it",
    }

    /// Why a request failed that any session may make.
    AccessError {
        NoAuth "it is not permitted",
    }

    /// Why the ensemble was not changed.
    ReconfigError {
        NoAuth "the access control list of /zookeeper/config does not permit it",
        BadVersion "the ensemble has changed since",
        ReconfigInProgress "it is being changed already",
        NewConfigNoQuorum "no quorum of the new ensemble is connected and up to date",
        ReconfigDisabled "reconfigEnabled is not set on the servers",
    }
}

/// Why a multi was not carried out. Nothing of it was.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MultiError {
    /// One of its parts was refused.
    #[error("part {part} is refused: {}", .code.name())]
    Part {
        /// Which, counted from 0.
        part: usize,
        /// Why.
        code: ErrorCode,
    },
    /// Anything that may go wrong with any request.
    #[error(transparent)]
    Failed(#[from] RequestError),
}

impl MultiError {
    /// What the server, or ZooKeeper's Java client, calls it.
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
