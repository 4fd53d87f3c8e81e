//! The server as a process: how it starts, refuses to start and ends, what it does when its disk fails, and how it
//! keeps the client protocol on real sockets.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod auth;
mod bad_clients;
mod containers;
mod disk;
mod frames;
mod growth;
mod memory;
mod ordering;
mod sessions;
mod shutdown;
mod start_failures;

use std::time::{Duration, Instant};

use compat::{Kind, Server, Settings};
use tempfile::TempDir;

/// How long anything may take on a busy machine before it counts as never.
const TIMEOUT: Duration = Duration::from_secs(30);

fn folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Short logs: what a test looks through is small.
fn settings(folder: &TempDir) -> Settings {
    Settings::new(folder.path()).property("zookeeper.preAllocSize=64")
}

fn start(settings: &Settings) -> Server {
    Server::start(Kind::under_test(), settings).expect("the server starts")
}

/// Looks until `seen` is there; for what nobody tells.
fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < end, "never: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
