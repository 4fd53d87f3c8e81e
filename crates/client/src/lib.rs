//! An asynchronous client for Apache ZooKeeper 3.4 and later, and for Rookeeper.
//!
//! A [`Client`] is a handle to one session. It picks a server, keeps the session alive, and fails
//! over to another server when the connection is lost. Requests are pipelined and complete in the
//! order in which they were sent. Clones share the session, which closes when the last one is
//! dropped, even if the runtime is shutting down by then.
//!
//! # Examples
//! ```no_run
//! use rookeeper_client::{Client, Create};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect("localhost:2181,other:2181/app").await?;
//! client.create("/settings", b"blue").await?;
//! let (settings, mut changes) = client.get_and_watch("/settings").await?;
//! println!("{:?} as of version {}", settings.data, settings.stat.version);
//!
//! client.create("/members/member-", b"10.0.0.7").parents().ephemeral().sequential().await?;
//! if let Some(event) = changes.next().await {
//!     println!("{} has changed: {:?}", event.path, event.kind);
//! }
//! client.multi().check("/settings", 1).create(Create::new("/done", b"")).await?;
//! # Ok(()) }
//! ```
//!
//! # Errors and retries
//! Each error says whether the request may have been applied. After
//! [`RequestError::ConnectionLost`] the outcome is unknown: the request was sent, but no reply
//! arrived. Retry it only if it is idempotent. [`Retry`] runs a request with backoff, and
//! [`Create::protected`] makes a create safe against connection loss.
//!
//! # Cancellation
//! Dropping a future withdraws its request if it has not been sent. A request that was sent still
//! runs, and its reply is discarded. Dropping a watch removes it from the server.
//!
//! # Changing ensembles
//! [`Client::reconfigure`] changes the members, and [`EnsembleConfig`] is their parsed list.
//! [`Client::update_servers`] gives a session a new server list, and with
//! [`ClientBuilder::follow_config`] the client does so by itself.
//!
//! # TLS and SASL
//! The cargo features `tls` and `sasl` add the types `Tls` and `Sasl`, and the methods of
//! [`ClientBuilder`] that take them. [`Security`] reads both from the Java client's properties.
//! `tls` needs a C compiler. Stores are read again for each connection.
//!
//! The client never falls back to plaintext or to no identity. After a failed TLS handshake it
//! tries the other servers, and while the KDC does not answer it keeps trying. If a server refuses
//! the SASL credentials, the session ends in [`State::AuthFailed`]. A refusal by the KDC fails only
//! a new client, because the keytab of one with a session may be renewed.
//! [`Client::last_connect_error`] has the reason in each case.
//!
//! # Logging
//! Connection changes, failed attempts and retries are events of the `tracing` crate, with targets
//! that begin with `rookeeper_client`.
//!
//! # Runtime
//! The client runs on Tokio by default. Implement [`Runtime`] to supply your own connections,
//! clock, tasks and randomness, for example for a proxy or simulation.

// Modules:
// - `connect`, `client`: the options of a session, and its handle.
// - `operations/`: the ZooKeeper operations and their builders.
// - `shared`: the state in which callers enqueue requests, under a lock.
// - `driver`: the task that does the session's I/O.
// - `watch`, `status`: streams of watch events and of session states.
// - `runtime`: the source of connections, time, tasks and randomness.
// - `security/`: TLS and SASL, as cargo features. Their blocking work runs on separate threads.
// - `srv`: looks up the servers of `dns-srv://`, and has the task that refreshes them.
// - `ensemble/`: parses `/zookeeper/config`, and has the task that follows it.

mod address;
mod client;
mod connect;
mod connect_failure;
mod driver;
mod ensemble;
mod error;
mod final_close;
mod operations;
mod probe;
mod retry;
mod runtime;
mod security;
mod server_list;
mod shared;
mod srv;
mod status;
mod watch;

pub use address::{AddressError, Server};
pub use base::{SessionId, Zxid};
pub use client::Client;
pub use connect::{ClientBuilder, ConnectError};
pub use connect_failure::{ConnectCause, ConnectFailure};
pub use ensemble::{EnsembleConfig, Member, ParseConfigError, PeerAddress, Role};
pub use error::{
    AccessError, CreateError, DeleteError, MultiError, ReadError, ReconfigError, RequestError,
    SessionEnd, SetAclError, SetError,
};
pub use operations::{
    Children, Create, Created, Delete, Lifetime, Metadata, Multi, Node, OpResult, Reconfigure, Set,
    SetAcl,
};
pub use retry::{Retry, Transient};
pub use runtime::{BoxFuture, Runtime, Tokio, Transport};
#[cfg(feature = "sasl")]
pub use security::{Sasl, SaslBuilder};
pub use security::{Security, SecurityError};
#[cfg(feature = "tls")]
pub use security::{Tls, TlsBuilder};
pub use session::OversizedReply;
pub use status::{State, Status, StatusWatch};
pub use watch::{Event, EventKind, Watch};
pub use wire::path::{PathError, validate as validate_path};
pub use wire::{Acl, ErrorCode, Id, Perms, Stat};

#[doc(hidden)]
pub mod admin {
    pub use wire::admin::*;

    pub use crate::operations::AdminReply;
}
