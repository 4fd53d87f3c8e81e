//! ZooKeeper's wire formats: the jute encoding, frames, requests, responses, transactions, ACLs,
//! paths and error codes.
//!
//! Decoding borrows from the input, never panics, and never sizes an allocation by an untrusted
//! length. Only this crate implements jute. It does not depend on trees, sessions or sockets.
//!
//! # Modules
//! - `jute`, `frame`: the encoding. One declaration per record yields its encoder and decoder.
//! - `connect`, `request`, `response`, `multi`, `watch`: the messages of the client port.
//! - `op`, `error_code`, `acl`, `stat`, `path`, `password`: the values in those messages.
//! - `txn`: transactions, as the log and proposals hold them.
//! - `election`, `quorum`, `quorum_auth`, `admission`: the messages between servers.
//! - `admin`, `counter`, `lease`, `lifetime`, `secret`, `trace`: Rookeeper's extensions.
//! - `keeper/`: ClickHouse Keeper's extensions.
//! - `legacy`: what ZooKeeper 3.4 knows of the protocol.
#![no_std]
#![deny(clippy::host_endian_bytes, clippy::little_endian_bytes)]

extern crate alloc;

#[macro_use]
mod jute;

mod acl;
pub mod admin;
mod admission;
mod connect;
pub mod counter;
mod election;
mod error_code;
mod frame;
pub mod keeper;
mod lease;
mod legacy;
pub mod lifetime;
mod multi;
mod op;
mod password;
pub mod path;
mod quorum;
mod quorum_auth;
mod request;
mod response;
mod secret;
mod stat;
pub mod trace;
mod txn;
mod watch;

pub use acl::{Acl, Id, Perms};
pub use admission::{Fingerprint, Inquiry, InquiryAnswer, Pass, PeerRefusal, Responder};
pub use connect::{ConnectRequest, ConnectResponse, PASSWORD_LEN};
pub use election::{ElectionGreeting, ElectionNotification, NOTIFICATION_BYTES_MAX};
pub use error_code::ErrorCode;
pub use frame::{FrameError, Frames, begin_frame, end_frame};
pub use jute::{Buffer, DecodeError, Limits, Reader, Record, Text, text};
pub use lease::{LeaseId, LeaseReply, LeaseRequest, SessionDeadline};
pub use multi::{MultiHeader, MultiResult, read_results};
pub use op::OpCode;
pub use password::{PasswordCheck, PasswordRequest, Passwords, session_password};
pub use quorum::{
    EXTENSIONS, FAST_FAILOVER, LEARNER_DATA, LearnerData, LearnerInfo, NOTICES, PacketKind,
    Packets, QuorumPacket, SessionTouch,
};
pub use quorum_auth::{QuorumAuthPacket, QuorumAuthStatus};
pub use request::{
    AddWatchMode, AddWatchRequest, AuthPacket, CheckVersionRequest, CheckWatchesRequest,
    CreateMode, CreateRequest, DeleteRequest, MultiReadPart, PathRequest, ReadRequest,
    ReconfigRequest, RequestHeader, SetAclRequest, SetDataRequest, SetWatchesRequest, WatchRequest,
    WatchedKind, WriteRequest,
};
pub use response::{
    AclResponse, ChildrenResponse, ClientInfo, DataResponse, ReplyHeader, write_reply,
};
pub use secret::{Secret, SecretRecord};
pub use stat::{Stat, StatPersisted};
pub use txn::{
    CheckTxn, CloseSessionTxn, CreateContainerTxn, CreateTtlTxn, CreateTxn, DeleteTxn, LogEntry,
    SetAclTxn, SetDataTxn, SubTxn, Txn, TxnDigest, TxnHeader,
};
pub use watch::{EventType, KEEPER_STATE_SYNC_CONNECTED, WatcherEvent};
