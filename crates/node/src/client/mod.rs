//! The client side of a server: the protocol of one connection, and the core's view of them all.
//!
//! On a connection's own task:
//! - `connection`, `auth/`, `pause`: framing, the handshake, authentication and backpressure.
//! - `direct_reads`: the fast path for reads.
//! - `reservation`: what any other request takes of the connection's share.
//! - `limited/`: the protocol under client limits.
//! - `host`: what a connection needs from the shell.
//!
//! In the core:
//! - `table`, `queue`: all connections, and the unanswered requests of each.
//! - `reply`, `sink`: the replies to writes, and where they go.
//!
//! In both:
//! - `state`, `gate`, `backpressure`: what the two sides share without a lock.
//! - `read/`, `cost`: answering a read, and estimating a request's cost.
//! - `keeper/`: ClickHouse Keeper's extensions.

mod backpressure;
mod gate;
mod large_list;
mod session;
mod state;

mod auth;
mod connection;
mod cost;
mod direct_reads;
mod host;
pub(crate) mod keeper;
mod limited;
mod pause;
mod read;
mod reservation;
mod wrong_protocol;

mod queue;
mod reply;
mod reply_tail;
mod sink;
mod slow;
mod table;

// The gate names its atomics through this path, so that a model checker can replace them.
use core::sync::atomic;

pub use backpressure::{Backpressure, Load, LoadLimits};
pub use connection::ClientConnection;
pub use direct_reads::DirectReads;
pub use gate::ReadGate;
pub use host::{
    ClientError, ClientInput, ConnectionEvent, ConnectionHost, SaslExchange, SaslStep, WordMatch,
};
pub use keeper::{KeeperOffer, WideReplies};
pub use large_list::ListMonitor;
pub use limited::{LimitEvent, LimitHost, LimitRefusal};
pub use pause::{Pause, Polled, Step};
pub(crate) use queue::{ClientRequest, KeptWrite, PendingRequest, RequestMeta, Totals};
pub use read::{ReadContext, RestoredWatch, WatchType, read, restored_watches};
pub(crate) use reply::{error_of, multi_error_of, refused_multi, write_outcome};
pub use reply_tail::ReplyTail;
pub use reservation::OUTPUT_SHARE_BYTES_MAX;
pub use session::Handshake;
pub use sink::{
    Admission, ClientWrite, Completion, ForcedClose, Monitor, Query, RejectedReconfig, Sink,
    WithheldEvent,
};
pub(crate) use slow::first_path;
pub use slow::{LARGE_REQUEST_BYTES, SlowRequest};
pub use state::ConnectionState;
pub(crate) use table::{Connection, Connections, GivenPassword, LeaseState};
pub use wrong_protocol::WrongProtocol;
