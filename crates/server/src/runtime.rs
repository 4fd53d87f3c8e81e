//! What the server's threads and tasks have in common: their runtime, the shutdown signal and random
//! seeds.

use std::hash::{BuildHasher, Hasher, RandomState};

use tokio::sync::watch;

/// The server's lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Serving,
    /// No more connections are accepted.
    Closing,
    /// All replies have been flushed, and the I/O threads exit.
    Ended,
}

/// Completes once the server no longer accepts connections.
pub(crate) async fn closing(stage: &mut watch::Receiver<Stage>) {
    // An error means that the server was dropped.
    let _ = stage.wait_for(|stage| *stage >= Stage::Closing).await;
}

pub(crate) fn single_threaded() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Returns a hash seed from the operating system's randomness.
pub(crate) fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// A key from the system's source of randomness.
///
/// # Errors
/// Returns an error if the system has none.
pub fn random_secret() -> std::io::Result<wire::Secret> {
    let mut halves = [[0; 16]; 2];
    getrandom::fill(halves.as_flattened_mut())?;
    Ok(wire::Secret::new(halves.map(u128::from_be_bytes)))
}
