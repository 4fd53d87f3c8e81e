//! Tests of the server process: startup, failed starts, shutdown, disk failures, and the client
//! protocol on real sockets.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod audit;
mod auth;
mod bad_clients;
mod containers;
mod disk;
mod frames;
mod growth;
mod interruptions;
mod memory;
mod operators;
mod ordering;
mod sessions;
mod shares;
mod shutdown;
mod start_failures;
mod systemd;

use std::time::Duration;

use compat::{Kind, Server, Settings};
use tempfile::TempDir;

/// A generous time limit for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

fn folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Returns settings with small log preallocation, to keep the files small.
fn settings(folder: &TempDir) -> Settings {
    Settings::new(folder.path()).property("zookeeper.preAllocSize=64")
}

fn start(settings: &Settings) -> Server {
    Server::start(Kind::under_test(), settings).expect("the server starts")
}
