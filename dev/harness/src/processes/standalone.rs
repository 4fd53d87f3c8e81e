//! One server in a temporary folder, for tests that fail by panicking.

use std::time::Duration;

use tempfile::TempDir;

use crate::processes::kind::Kind;
use crate::processes::server::{Server, Settings};

/// A generous time limit for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Creates a temporary folder.
pub fn folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Returns settings with small log preallocation, to keep the files small.
pub fn settings(folder: &TempDir) -> Settings {
    Settings::new(folder.path()).property("zookeeper.preAllocSize=64")
}

/// Starts the server under test.
pub fn start(settings: &Settings) -> Server {
    Server::start(Kind::under_test(), settings).expect("the server starts")
}
