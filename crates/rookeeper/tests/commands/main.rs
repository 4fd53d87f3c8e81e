//! The command line against a real server: options, output and exit codes.
//!
//! These tests need only the build tools. Those that need Apache ZooKeeper, Python or namespaces
//! are in `dev/compat/tests`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod applications;
mod backup;
mod bench;
mod certs;
mod chart_members;
mod cleanup_undo;
mod common_options;
mod connection;
mod contract;
mod copies;
mod differences;
mod doctor;
mod help;
mod history;
mod import;
mod interruptions;
mod keeper;
mod large_trees;
mod limits;
mod local_cluster;
mod operators;
mod permissions;
mod records;
mod runbooks;
mod scripts;
mod session_logs;
mod sessions;
mod silent_changes;
mod space;
mod status;
mod subtrees;
mod tls_ports;
mod unanswered;
mod undo;
mod znodes;

use compat::Workspace;
