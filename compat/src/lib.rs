//! Test harness for running Rookeeper with Apache ZooKeeper and its clients.
//!
//! The suites are this package's integration tests. Run `cargo xtask fetch` first to download their
//! dependencies.

pub mod acknowledgement;
pub mod child_process;
pub mod client;
pub mod configuration;
pub mod connection_cutter;
pub mod differential;
pub mod dir_checksum;
pub mod ensemble;
pub mod fixtures;
pub mod foreign_client;
pub mod javac;
pub mod kind;
pub mod load;
pub mod measure;
pub mod network;
pub mod ports;
// `process` and `workspace` are links to the files of `xtask`. A dependency on that unpublished
// crate would make `cargo package --workspace` fail.
pub mod availability_probe;
pub mod bad_clients;
pub mod partitions;
pub mod process;
pub mod quorum_proxy;
pub mod release;
pub mod script;
pub mod server;
pub mod slow_disk;
pub mod small_disk;
pub mod strace;
pub mod workspace;

pub use child_process::ChildProcess;
pub use foreign_client::ForeignClient;
pub use kind::{Kind, Release, class_path, java};
pub use server::{Server, Settings, StartFailure, four_letter_word};
