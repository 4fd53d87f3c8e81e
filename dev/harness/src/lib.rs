//! Test harness for running Rookeeper with Apache ZooKeeper and its clients.
//!
//! The tests are in `tests/` of the root package. `cargo xtask fetch` downloads what they need
//! beyond Rust. Each module imports only from those declared before it.

pub mod processes;

pub mod faults;

pub mod load;

pub mod ensemble;

pub mod test_bed;

pub mod acknowledgement;
pub mod admin;
pub mod configuration;
pub mod container;
pub mod differential;
pub mod library;
pub mod reference;
pub mod release;
pub mod runbook;
pub mod script;

pub use devtools::conditions::{Conditions, Switch};
pub use faults::{
    bad_clients, connection_cutter, delay_line, fixtures, network, partitions, quorum_proxy,
    slow_disk, small_disk, strace,
};
pub use processes::child_process::{self, ChildProcess};
pub use processes::command_line::Workspace;
pub use processes::endpoint::Endpoint;
pub use processes::failures::Failures;
pub use processes::foreign_client::{self, ForeignClient};
pub use processes::kdc::{self, Kdc};
pub use processes::kind::{self, JAVA, Kind, Release, class_path, java, ours};
pub use processes::runner::{Outcome, Runner};
pub use processes::server::{self, Server, Settings, StartFailure};
pub use processes::status::{Status, four_letter_word};
pub use processes::wait::{assert_soon, retry, wait_for, wait_until};
pub use processes::{
    availability_probe, client, curator_load, dir_checksum, http, javac, ports, process,
    standalone, workspace,
};
pub use test_bed::TestBed;
