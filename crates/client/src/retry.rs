use std::future::IntoFuture;
use std::time::Duration;

use crate::client::Client;
use crate::error::RequestError;
use crate::runtime::BoxFuture;

/// Errors that may be gone a moment later.
pub trait Transient {
    /// Whether it may.
    fn is_transient(&self) -> bool;
}

impl Transient for RequestError {
    fn is_transient(&self) -> bool {
        RequestError::is_transient(self)
    }
}

/// When to try again what has failed for a reason that may pass: a lost connection, a busy server. Whatever is tried again must be such that it may be
/// done twice.
///
/// ```no_run
/// use std::time::Duration;
/// use rookeeper_client::Retry;
///
/// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
/// let patient = Retry::exponential().within(Duration::from_secs(60));
/// let node = patient.run(&client, || client.get("/settings")).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// The first rest, and the longest.
    delays: (Duration, Duration),
    retries_max: u32,
    max_elapsed: Duration,
}

impl Retry {
    /// After a rest of up to 100 ms, then up to 200 ms, and so on up to 10 s, for ever. Each is drawn, so that many clients do not come back at once.
    #[must_use]
    pub const fn exponential() -> Retry {
        Retry::backoff(Duration::from_millis(100), Duration::from_secs(10))
    }

    /// The same from the first to the longest of these rests.
    #[must_use]
    pub const fn backoff(first: Duration, longest: Duration) -> Retry {
        Retry { delays: (first, longest), retries_max: u32::MAX, max_elapsed: Duration::MAX }
    }

    /// After the same rest each time, for ever.
    #[must_use]
    pub const fn fixed(delay: Duration) -> Retry {
        Retry::backoff(delay, delay)
    }

    /// Not more often than this, beside the first attempt.
    #[must_use]
    pub const fn max_retries(mut self, count: u32) -> Retry {
        self.retries_max = count;
        self
    }

    /// Not once so much time has passed.
    #[must_use]
    pub const fn max_elapsed(mut self, time: Duration) -> Retry {
        self.max_elapsed = time;
        self
    }

    /// Makes an attempt, and others where that fails for a reason that may pass.
    ///
    /// # Errors
    /// That of the last attempt.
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
