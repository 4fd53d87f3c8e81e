//! Test harness for running Rookeeper with Apache ZooKeeper and its clients.
//!
//! The suites are this package's integration tests. Run `cargo xtask fetch` first to download their
//! dependencies. Each module imports only from those declared before it.

pub mod harness;

pub mod faults;

pub mod load;

pub mod dynamic;
pub mod ensemble;

pub mod acknowledgement;
pub mod configuration;
pub mod container;
pub mod differential;
pub mod release;
pub mod script;

pub use faults::{
    bad_clients, connection_cutter, fixtures, network, partitions, quorum_proxy, slow_disk,
    small_disk, strace,
};
pub use harness::child_process::{self, ChildProcess};
pub use harness::foreign_client::{self, ForeignClient};
pub use harness::kdc::{self, Kdc};
pub use harness::kind::{self, Kind, Release, class_path, java};
pub use harness::server::{self, Server, Settings, StartFailure, four_letter_word};
pub use harness::wait::wait_until;
pub use harness::{
    availability_probe, client, curator_load, dir_checksum, javac, ports, process, workspace,
};
