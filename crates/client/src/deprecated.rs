//! Deprecated names, kept so that code written against earlier releases still compiles.

use std::time::Duration;

use crate::{BoxFuture, Client, ClientBuilder, Retry, State, Status, StatusWatch};

// Re-exports, because `use Failure::ConnectionLost` does not work through a type alias.
#[doc(no_inline)]
pub use crate::{OpResult as Done, RequestError as Failure};

/// Deprecated name of [`ClientBuilder`].
#[deprecated(note = "renamed to `ClientBuilder`")]
pub type Connect = ClientBuilder;

/// Deprecated name of [`BoxFuture`].
#[deprecated(note = "renamed to `BoxFuture`")]
pub type Pending<'a, T> = BoxFuture<'a, T>;

impl Client {
    /// Deprecated name of [`last_connect_error`](Self::last_connect_error).
    #[deprecated(note = "renamed to `last_connect_error`")]
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        self.last_connect_error()
    }

    /// Deprecated name of [`delete_guaranteed`](Self::delete_guaranteed).
    #[deprecated(note = "renamed to `delete_guaranteed`")]
    pub fn delete_surely(&self, path: &str) {
        self.delete_guaranteed(path);
    }
}

impl ClientBuilder {
    /// Deprecated name of [`connect_timeout`](Self::connect_timeout).
    #[deprecated(note = "renamed to `connect_timeout`")]
    pub fn patience(self, timeout: Duration) -> ClientBuilder {
        self.connect_timeout(timeout)
    }
}

impl Retry {
    /// Deprecated name of [`backoff`](Self::backoff).
    #[deprecated(note = "renamed to `backoff`")]
    #[must_use]
    pub const fn between(first: Duration, longest: Duration) -> Retry {
        Self::backoff(first, longest)
    }

    /// Deprecated name of [`fixed`](Self::fixed).
    #[deprecated(note = "renamed to `fixed`")]
    #[must_use]
    pub const fn every(delay: Duration) -> Retry {
        Self::fixed(delay)
    }

    /// Deprecated name of [`max_retries`](Self::max_retries).
    #[deprecated(note = "renamed to `max_retries`")]
    #[must_use]
    pub const fn times(self, count: u32) -> Retry {
        self.max_retries(count)
    }

    /// Deprecated name of [`max_elapsed`](Self::max_elapsed).
    #[deprecated(note = "renamed to `max_elapsed`")]
    #[must_use]
    pub const fn within(self, time: Duration) -> Retry {
        self.max_elapsed(time)
    }
}

impl State {
    /// Deprecated name of [`is_terminal`](Self::is_terminal).
    #[deprecated(note = "renamed to `is_terminal`")]
    #[must_use]
    pub fn is_over(self) -> bool {
        self.is_terminal()
    }
}

impl StatusWatch {
    /// Deprecated name of [`current`](Self::current).
    #[deprecated(note = "renamed to `current`")]
    #[must_use]
    pub fn now(&self) -> Status {
        self.current()
    }
}
