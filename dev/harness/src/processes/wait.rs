//! Polls for a condition that nothing signals. [`wait_for`] has the loop.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

/// Polls until `find` returns a value. Fails if `find` fails, or after `timeout`.
pub fn wait_for<T>(
    what: &str,
    timeout: Duration,
    mut find: impl FnMut() -> Result<Option<T>>,
) -> Result<T> {
    let end = Instant::now() + timeout;
    loop {
        if let Some(found) = find()? {
            return Ok(found);
        }
        ensure!(Instant::now() < end, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(5));
    }
}

/// Polls until `condition` is true. Fails if `condition` fails, or after `timeout`.
pub fn wait_until(
    what: &str,
    timeout: Duration,
    mut condition: impl FnMut() -> Result<bool>,
) -> Result<()> {
    wait_for(what, timeout, || Ok(condition()?.then_some(())))
}

/// Repeats `attempt` until it succeeds. After `timeout`, fails with its last error.
pub fn retry<T>(
    what: &str,
    timeout: Duration,
    mut attempt: impl FnMut() -> Result<T>,
) -> Result<T> {
    let mut last = None;
    let outcome = wait_for(what, timeout, || Ok(attempt().map_err(|it| last = Some(it)).ok()));
    outcome.map_err(|timed_out| match last {
        Some(error) => error.context(timed_out),
        None => timed_out,
    })
}

/// Polls until `condition` is true, and panics after 30 seconds.
#[track_caller]
pub fn assert_soon(what: &str, mut condition: impl FnMut() -> bool) {
    wait_until(what, Duration::from_secs(30), || Ok(condition())).expect("the condition holds");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_returns_the_first_success_or_the_last_error() {
        let mut texts = ["", "x", "7"].into_iter();
        let mut parse = || Ok(texts.next().unwrap().parse::<u8>()?);
        let error = retry("it parses", Duration::ZERO, &mut parse).unwrap_err();
        assert!(format!("{error:#}").contains("until it parses: cannot parse"), "{error:#}");
        assert_eq!(retry("it parses", Duration::from_secs(60), parse).unwrap(), 7);
    }
}
