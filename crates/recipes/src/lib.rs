//! What people build on ZooKeeper: locks, elections, queues, barriers, counters, caches, names, configuration, groups, jobs, and service discovery.
//!
//! All of them stand on [`Sessions`]: one session after the other.
//!
//! ```no_run
//! use rookeeper_client::Client;
//! use rookeeper_recipes::{Mutex, Sessions};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let sessions = Sessions::open(Client::connect("localhost:2181")).await?;
//! let only_one = Mutex::new(&sessions, "/locks/only-one").acquire().await?;
//! only_one.run(async { println!("no other of these processes does this now") }).await?;
//! # Ok(()) }
//! ```
//!
//! # With whom they share the tree
//! With programs on Curator for Java, whose names and bytes they write, and where there is a [`Layout`] for it with those on kazoo for Python. Each type says what its counterpart is
//! called there.
//!
//! # What is held may be lost
//! A session that is not heard for its whole timeout is ended, and what it held goes to others. [`Held`] tells in time, has work stop by itself
//! ([`Held::run`]), and has a number that lets others refuse who comes too late ([`Held::fence`]).
//!
//! # When a future is dropped
//! Whoever waits leaves the line, and what was just taken is given back. So any of them may stand in a `select!` or under a timeout.

mod backlog;
mod barrier;
mod cache;
mod configuration;
mod counter;
mod deprecated;
mod discovery;
mod election;
mod error;
mod jobs;
mod layout;
mod lock;
mod members;
mod named_ephemeral;
mod naming;
mod node;
mod owned_node;
mod queue;
mod read_write;
mod reader;
mod semaphore;
mod sessions;
mod shards;
mod subtree;
mod task;
mod ttl;
mod value;
mod waiter;

pub use barrier::{Barrier, BarrierGuard, DoubleBarrier};
pub use cache::{Cache, Change, Changes, Entry};
pub use configuration::{Configuration, SettingChange, Settings, SettingsWatch};
pub use counter::{Counter, IdAllocator};
pub use discovery::{
    InstanceChange, InstanceChanges, Instances, OUT_OF_SERVICE, Provider, Registration,
    ServiceInstance, ServiceType, Services, Strategy, UP, UriSpec,
};
pub use election::{Candidate, LeaderLatch, LeaderSelector, Role};
pub use error::Error;
pub use jobs::{Job, JobState, JobStatus, Jobs};
pub use layout::Layout;
pub use lock::{LockGuard, Mutex, acquire_all};
pub use members::{Member, MemberChange, Monitor};
pub use naming::{Names, Target};
pub use node::PersistentNode;
pub use queue::{ById, ByPriority, Delayed, Fifo, Kazoo, Order, Plain, Queue, QueueItem};
pub use read_write::{ReadWriteLock, WriteGuard};
pub use semaphore::Semaphore;
pub use sessions::Sessions;
pub use shards::{Shard, Shards};
pub use ttl::TtlNode;
pub use value::SharedValue;

#[allow(deprecated, reason = "exports the old names")]
pub use deprecated::{Arrival, ByDue, Held, Inside, Numbers, Report, Taken, Writing};
