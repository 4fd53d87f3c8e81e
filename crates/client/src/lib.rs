//! An asynchronous client for Apache ZooKeeper 3.5 and later, and for Rookeeper.
//!
//! A [`Client`] is one session. It finds a server, keeps the session alive, and goes on at another server when it loses its own;
//! requests are sent at once, one behind the other, and answered in that order. Clones share the session, which ends with the last of
//! them.
//!
//! ```no_run
//! use rookeeper_client::{Client, Create};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect("localhost:2181,other:2181/app").await?;
//! client.create("/settings", b"blue").await?;
//! let (settings, mut changes) = client.get_and_watch("/settings").await?;
//! println!("{:?} as of version {}", settings.data, settings.stat.version);
//!
//! client.create("/members/member-", b"10.0.0.7").ephemeral().sequential().await?;
//! if let Some(event) = changes.next().await {
//!     println!("{} has changed: {:?}", event.path, event.kind);
//! }
//! client.multi().check("/settings", 1).create(Create::new("/done", b"")).await?;
//! # Ok(()) }
//! ```
//!
//! # What has become of a request
//! Every error says whether the request can have been carried out. [`Failure::ConnectionLost`] alone leaves that open: it was sent, and no
//! answer came. Whoever repeats it must be able to live with having done it twice; [`Create::protected`] finds out, and [`Retry`] does the
//! repeating.
//!
//! # When a future is dropped
//! A request that was not sent yet never is; one that was is carried out, and its answer is let go. A watch that is dropped is taken back from
//! the server.
//!
//! # Where it runs
//! On tokio, unless another [`Runtime`] is given: connections, clock, tasks and chance all come from there.

mod address;
mod client;
mod connect;
mod deprecated;
mod driver;
mod error;
mod operations;
mod retry;
mod runtime;
mod shared;
mod status;
mod watch;

pub use address::{AddressError, Server};
pub use base::{SessionId, Zxid};
pub use client::Client;
pub use connect::{ClientBuilder, ConnectError};
pub use error::{
    AccessError, CreateError, DeleteError, MultiError, ReadError, ReconfigError, RequestError,
    SessionEnd, SetAclError, SetError,
};
pub use operations::{
    Children, Create, Created, Delete, Multi, Node, OpResult, Reconfigure, Set, SetAcl,
};
pub use retry::{Retry, Transient};
pub use runtime::{BoxFuture, Runtime, Tokio, Transport};
pub use session::OversizedReply;
pub use status::{State, Status, StatusWatch};
pub use watch::{Event, EventKind, Watch};
pub use wire::path::{PathError, validate as validate_path};
pub use wire::{Acl, ErrorCode, Id, Perms, Stat};

#[allow(deprecated, reason = "exports the old names")]
pub use deprecated::{Connect, Done, Failure, Pending};
