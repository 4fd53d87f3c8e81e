//! Coordination recipes for ZooKeeper: locks, leader elections, queues, barriers, counters, caches,
//! naming, configuration, group membership, jobs and service discovery.
//!
//! Every recipe is built on [`Sessions`], which replaces an expired session with a new one.
//!
//! # Examples
//! ```no_run
//! use rookeeper_client::Client;
//! use rookeeper_recipes::{Mutex, Sessions};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let sessions = Sessions::open(Client::connect("localhost:2181")).await?;
//! let guard = Mutex::new(&sessions, "/locks/report").acquire().await?;
//! guard.run(async { println!("only one process runs this at a time") }).await?;
//! # Ok(()) }
//! ```
//!
//! # Interoperability
//! Recipes use the znode names and data formats of Curator, so Rust and Java processes can share
//! them. Those that take a [`Layout`] can also be shared with kazoo (Python). Each type names its
//! counterpart. A lock or election fails if another [`LockKind`] uses its path, and its holder logs
//! a warning if one appears later.
//!
//! # Locks can be lost
//! If a client is out of contact for a whole session timeout, its session expires and its locks
//! pass to others. [`LockGuard`] reports this in time. [`LockGuard::run`] stops the protected work
//! automatically, and [`LockGuard::fencing_token`] lets external resources reject a stale holder.
//!
//! # Errors
//! Recipes retry transient errors, and continue in a new session when theirs has ended. An error
//! that retrying does not cure names its path. A recipe that works in the background returns it
//! from its waits and from `failed`, or else logs it through `tracing` as a warning, and tries
//! again. [`Retry`](rookeeper_client::Retry) can run any operation that returns an [`Error`].
//!
//! # Changes
//! Every sequence of changes is a `Stream`, and also has a method `next` that needs no import. A
//! canceled `next` loses nothing.
//!
//! # Cancellation
//! Dropping a future removes it from the wait queue and releases anything that it had just
//! acquired. You can use these futures in `select!` or with a timeout.

// Modules:
// - `sessions/`: replaces a session that has expired or can never resume.
// - `internal/`: `OwnedNode`, an ephemeral znode, and `NamedEphemeral`, one with a reusable name.
// - `layout`: the znode names of Curator and kazoo.
// - `cache/`: a copy of a subtree, kept current by watches.
// - `locks/`: locks, semaphores, elections and barriers. `waiter` puts a znode in a wait queue.
// - `nodes/`: znodes that a background task keeps alive.
// - `configuration/`, `discovery/`, `naming`: application settings, services and names.
// - `groups/`: groups of live processes, and the distribution of work among them.
// - `queue/`: queues and jobs.
// - `values/`: counters and other values that change by compare-and-set.

// What every recipe builds on.
mod error;
mod sessions;

mod internal;
mod layout;

// Basic recipes.
mod cache;
mod locks;
mod nodes;

// Recipes that build on other recipes.
mod configuration;
mod discovery;
mod groups;
mod queue;
mod values;

mod naming;

pub use cache::{Cache, Change, Changes, Entry};
pub use configuration::{Configuration, SettingChange, Settings, SettingsWatch};
pub use discovery::{
    InstanceChange, InstanceChanges, Instances, OUT_OF_SERVICE, Provider, Registration,
    ServiceInstance, ServiceType, Services, Strategy, UP, UriSpec,
};
pub use error::Error;
pub use groups::members::Member;
pub use groups::monitor::{MemberChange, Monitor};
pub use groups::shards::{Shard, Shards};
pub use layout::Layout;
pub use locks::barrier::{Barrier, BarrierGuard, DoubleBarrier};
pub use locks::election::{Candidate, LeaderSelector};
pub use locks::kind::LockKind;
pub use locks::latch::{LeaderLatch, Role, Roles};
pub use locks::multi::{MultiLock, MultiLockGuard};
pub use locks::mutex::{LockGuard, Mutex};
pub use locks::read_write::{ReadWriteLock, WriteGuard};
pub use locks::semaphore::Semaphore;
pub use naming::{Names, Target};
pub use nodes::persistent::PersistentNode;
pub use nodes::ttl::TtlNode;
pub use queue::jobs::{Job, JobState, JobStatus, Jobs};
pub use queue::{ById, ByPriority, Delayed, Fifo, Kazoo, Order, Plain, Queue, QueueItem};
pub use sessions::Sessions;
pub use values::counter::{Counter, IdAllocator};
pub use values::shared::SharedValue;
