//! Polls for a condition that nothing signals.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

/// Polls until `condition` is true. Fails if `condition` fails, or after `timeout`.
pub fn wait_until(
    what: &str,
    timeout: Duration,
    mut condition: impl FnMut() -> Result<bool>,
) -> Result<()> {
    let end = Instant::now() + timeout;
    while !condition()? {
        ensure!(Instant::now() < end, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(5));
    }
    Ok(())
}
