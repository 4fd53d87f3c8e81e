//! The error codes that each operation can return.

use wire::ErrorCode;

const OK: i32 = 0;
const MARSHALLING: i32 = ErrorCode::MarshallingError.code();
const UNIMPLEMENTED: i32 = ErrorCode::Unimplemented.code();
const BAD_ARGUMENTS: i32 = ErrorCode::BadArguments.code();
const NO_NODE: i32 = ErrorCode::NoNode.code();
const NO_AUTH: i32 = ErrorCode::NoAuth.code();
const BAD_VERSION: i32 = ErrorCode::BadVersion.code();
const NO_CHILDREN_FOR_EPHEMERALS: i32 = ErrorCode::NoChildrenForEphemerals.code();
const NODE_EXISTS: i32 = ErrorCode::NodeExists.code();
const NOT_EMPTY: i32 = ErrorCode::NotEmpty.code();
const INVALID_ACL: i32 = ErrorCode::InvalidAcl.code();
const AUTH_FAILED: i32 = ErrorCode::AuthFailed.code();
const NO_WATCHER: i32 = ErrorCode::NoWatcher.code();
const RECONFIG_DISABLED: i32 = ErrorCode::ReconfigDisabled.code();
const QUOTA_EXCEEDED: i32 = ErrorCode::QuotaExceeded.code();
const INCONSISTENT: i32 = ErrorCode::RuntimeInconsistency.code();

/// The possible results of a create.
const CREATE: &[i32] = &[
    OK,
    MARSHALLING,
    UNIMPLEMENTED,
    BAD_ARGUMENTS,
    NO_NODE,
    NO_AUTH,
    NO_CHILDREN_FOR_EPHEMERALS,
    NODE_EXISTS,
    INVALID_ACL,
    QUOTA_EXCEEDED,
];
/// The possible results of a simple read.
const READ: &[i32] = &[OK, MARSHALLING, NO_NODE, NO_AUTH];

/// The codes that a run must produce for each row of the coverage table.
///
/// The list omits codes that a standalone server cannot return (those of a leader or of read-only
/// mode), and `SESSIONEXPIRED`, which occurs only when a request races with its own session's end.
pub const REACHABLE: &[(&str, &[i32])] = &[
    ("Create", CREATE),
    ("Create2", CREATE),
    ("CreateContainer", CREATE),
    ("CreateTtl", CREATE),
    ("Delete", &[OK, MARSHALLING, BAD_ARGUMENTS, NO_NODE, NO_AUTH, BAD_VERSION, NOT_EMPTY]),
    ("SetData", &[OK, MARSHALLING, BAD_ARGUMENTS, NO_NODE, NO_AUTH, BAD_VERSION, QUOTA_EXCEEDED]),
    ("SetAcl", &[OK, MARSHALLING, BAD_ARGUMENTS, NO_NODE, NO_AUTH, BAD_VERSION, INVALID_ACL]),
    ("Exists", &[OK, MARSHALLING, BAD_ARGUMENTS, NO_NODE, NO_AUTH]),
    ("GetData", READ),
    ("GetAcl", READ),
    ("GetChildren", READ),
    ("GetChildren2", READ),
    ("GetAllChildrenNumber", READ),
    ("GetEphemerals", &[OK, MARSHALLING]),
    ("Sync", &[OK, MARSHALLING]),
    ("Multi", &[OK, MARSHALLING]),
    (
        "Multi/any",
        &[
            OK,
            UNIMPLEMENTED,
            BAD_ARGUMENTS,
            NO_NODE,
            NO_AUTH,
            BAD_VERSION,
            NO_CHILDREN_FOR_EPHEMERALS,
            NODE_EXISTS,
            NOT_EMPTY,
            INVALID_ACL,
            QUOTA_EXCEEDED,
        ],
    ),
    ("Multi/others", &[OK, INCONSISTENT]),
    ("Multi/Check", &[OK, BAD_ARGUMENTS, NO_NODE, NO_AUTH, BAD_VERSION]),
    ("MultiRead", &[OK, MARSHALLING]),
    ("MultiRead/any", &[OK, NO_NODE, NO_AUTH]),
    ("AddWatch", &[OK, MARSHALLING]),
    ("CheckWatches", &[OK, MARSHALLING, NO_WATCHER]),
    ("RemoveWatches", &[OK, MARSHALLING, NO_WATCHER]),
    ("SetWatches", &[OK, MARSHALLING]),
    ("SetWatches2", &[OK, MARSHALLING]),
    ("Reconfig", &[MARSHALLING, UNIMPLEMENTED, RECONFIG_DISABLED]),
    ("Auth", &[OK, AUTH_FAILED]),
    ("Sasl", &[OK]),
    ("WhoAmI", &[OK]),
    ("Ping", &[OK]),
    ("CloseSession", &[OK]),
    ("no operation", &[UNIMPLEMENTED]),
];
