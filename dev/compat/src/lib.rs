//! Test harness for running Rookeeper with Apache ZooKeeper and its clients.
//!
//! The tests are in `tests/` of the root package. `cargo xtask fetch` downloads what they need
//! beyond Rust. Each module imports only from those declared before it.

pub mod harness;

pub mod faults;

pub mod load;

pub mod ensemble;

pub mod test_bed;

pub mod acknowledgement;
pub mod configuration;
pub mod container;
pub mod differential;
pub mod library;
pub mod release;
pub mod runbook;
pub mod script;

pub use devtools::conditions::{Conditions, Switch};
pub use faults::{
    bad_clients, connection_cutter, delay_line, fixtures, network, partitions, quorum_proxy,
    slow_disk, small_disk, strace,
};
pub use harness::child_process::{self, ChildProcess};
pub use harness::command_line::Workspace;
pub use harness::endpoint::Endpoint;
pub use harness::failures::Failures;
pub use harness::foreign_client::{self, ForeignClient};
pub use harness::kdc::{self, Kdc};
pub use harness::kind::{self, JAVA, Kind, Release, class_path, java, ours};
pub use harness::runner::{Outcome, Runner};
pub use harness::server::{self, Server, Settings, StartFailure};
pub use harness::status::{Status, four_letter_word};
pub use harness::wait::{assert_soon, retry, wait_for, wait_until};
pub use harness::{
    availability_probe, client, curator_load, dir_checksum, http, javac, ports, process,
    standalone, workspace,
};
pub use test_bed::TestBed;
