//! Retry policies, with exponential backoff and full jitter.

use std::future::IntoFuture;
use std::time::Duration;

use crate::client::Client;
use crate::error::RequestError;
use crate::runtime::BoxFuture;

/// An error type that can tell whether a retry may succeed.
pub trait Transient {
    /// Returns `true` if a retry may succeed.
    fn is_transient(&self) -> bool;
}

impl Transient for RequestError {
    fn is_transient(&self) -> bool {
        RequestError::is_transient(self)
    }
}

/// A policy for retrying after transient errors, such as a lost connection or a throttled request.
///
/// The retried operation must be idempotent, because a failed attempt may have been applied. It
/// can also be a recipe of `rookeeper-recipes`, whose error type implements [`Transient`].
///
/// # Examples
/// ```no_run
/// use std::time::Duration;
/// use rookeeper_client::Retry;
///
/// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
/// let retry = Retry::exponential().max_elapsed(Duration::from_secs(60));
/// let node = retry.run(&client, || client.get("/settings")).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// The initial and the maximum delay.
    delays: (Duration, Duration),
    retries_max: u32,
    max_elapsed: Duration,
}

impl Retry {
    /// Retries forever with exponential backoff from 100 ms to 10 s.
    ///
    /// Each delay is random between zero and the current bound, so that clients do not retry in
    /// step.
    #[must_use]
    pub const fn exponential() -> Retry {
        Retry::backoff(Duration::from_millis(100), Duration::from_secs(10))
    }

    /// Retries forever after random delays, whose bound doubles from `first` up to `longest`.
    #[must_use]
    pub const fn backoff(first: Duration, longest: Duration) -> Retry {
        Retry { delays: (first, longest), retries_max: u32::MAX, max_elapsed: Duration::MAX }
    }

    /// Retries forever with a constant delay.
    #[must_use]
    pub const fn fixed(delay: Duration) -> Retry {
        Retry::backoff(delay, delay)
    }

    /// Limits the number of retries. The first attempt does not count.
    #[must_use]
    pub const fn max_retries(mut self, count: u32) -> Retry {
        self.retries_max = count;
        self
    }

    /// Gives up if the next retry would start more than `time` after the first attempt.
    #[must_use]
    pub const fn max_elapsed(mut self, time: Duration) -> Retry {
        self.max_elapsed = time;
        self
    }

    /// Runs `attempt`, and retries it after transient errors as the policy allows.
    ///
    /// # Errors
    /// Returns the error of the last attempt.
    pub fn run<'a, T, E, A>(
        &self,
        client: &'a Client,
        attempt: impl FnMut() -> A + Send + 'a,
    ) -> BoxFuture<'a, Result<T, E>>
    where
        T: Send + 'a,
        E: Transient + Send + 'a,
        A: IntoFuture<Output = Result<T, E>, IntoFuture: Send> + Send + 'a,
    {
        Box::pin(self.run_attempts(client, attempt))
    }

    async fn run_attempts<T, E: Transient, A: IntoFuture<Output = Result<T, E>>>(
        self,
        client: &Client,
        mut attempt: impl FnMut() -> A,
    ) -> Result<T, E> {
        let runtime = client.runtime();
        let start = runtime.now();
        let mut failed = 0;
        loop {
            let error = match attempt().await {
                Err(error) if error.is_transient() && failed < self.retries_max => error,
                outcome => return outcome,
            };
            let delay = self.delay(failed, runtime.random());
            if (runtime.now() - start).saturating_add(delay) > self.max_elapsed {
                return Err(error);
            }

            tracing::info!(failures = failed + 1, ?delay, "retrying after a transient error");
            runtime.sleep(delay).await;
            failed += 1;
        }
    }

    fn delay(&self, failed: u32, random: u64) -> Duration {
        let (first, longest) = self.delays;
        if first == longest {
            return first;
        }
        let ceiling = first.saturating_mul(1 << failed.min(20)).min(longest);
        let nanos = u64::try_from(ceiling.as_nanos()).unwrap_or(u64::MAX).max(1);
        Duration::from_nanos(random % nanos)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_grows_up_to_the_maximum() {
        let retry = Retry::backoff(Duration::from_millis(100), Duration::from_secs(1));
        let longest = |failed| {
            let drawn = (0..1000).map(|n| retry.delay(failed, n * 7_919_000_003));
            drawn.max().unwrap_or_default().as_millis()
        };
        assert!((90..=100).contains(&longest(0)), "{}", longest(0));
        assert!((180..=200).contains(&longest(1)), "{}", longest(1));
        assert!((900..=1000).contains(&longest(60)), "{}", longest(60));
        assert_eq!(Retry::fixed(Duration::from_secs(3)).delay(9, 5), Duration::from_secs(3));
    }
}
