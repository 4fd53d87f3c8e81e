//! The error type of all recipes.

use rookeeper_client::{ErrorCode, RequestError, SessionEnd, Transient};

/// An error from a recipe.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A request failed. After [`RequestError::ConnectionLost`], it may have been applied.
    #[error("{path}: {failure}")]
    Failed {
        /// The path of the znode.
        path: String,
        /// The cause.
        failure: RequestError,
    },
    /// A znode does not have the form that this recipe, or its Java or Python counterpart, writes.
    #[error("unexpected znode state at {path}: {what}")]
    Foreign {
        /// The path of the znode.
        path: String,
        /// A description of the problem.
        what: String,
    },
    /// A conditional write failed because the znode changed after the given version.
    #[error("{path} was modified concurrently")]
    Changed {
        /// The path of the znode.
        path: String,
    },
    /// A lock, lease or leadership was lost with its session or znode. Another client may hold it.
    #[error("{path} is no longer held")]
    Lost {
        /// The path of the znode that represented it.
        path: String,
    },
}

impl Error {
    pub(crate) fn foreign(path: &str, what: impl Into<String>) -> Error {
        Error::Foreign { path: path.to_owned(), what: what.into() }
    }

    /// Returns the ZooKeeper error code of the failed request, if there is one.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Error::Failed { failure, .. } => failure.code(),
            Error::Foreign { .. } | Error::Changed { .. } | Error::Lost { .. } => None,
        }
    }

    /// Returns the request error. Other variants map to `NoNode`.
    pub(crate) fn failure(self) -> RequestError {
        match self {
            Error::Failed { failure, .. } => failure,
            Error::Foreign { .. } | Error::Changed { .. } | Error::Lost { .. } => {
                RequestError::Refused(ErrorCode::NoNode)
            }
        }
    }

    /// The error of a recipe whose background task has ended with its client.
    pub(crate) fn closed(path: &str) -> Error {
        Error::Failed { path: path.to_owned(), failure: SessionEnd::Closed.into() }
    }

    /// Returns true if a retry in the same session may succeed.
    pub(crate) fn is_transient_in_session(&self) -> bool {
        matches!(self, Error::Failed { failure, .. } if failure.is_transient())
    }

    /// Returns true if the session expired, so that a new session may succeed.
    pub(crate) fn has_expired(&self) -> bool {
        matches!(
            self,
            Error::Failed { failure: RequestError::SessionOver(SessionEnd::Expired), .. }
        )
    }

    /// Returns true if the application has closed the client.
    pub(crate) fn is_closed(&self) -> bool {
        matches!(self, Error::Failed { failure: RequestError::SessionOver(SessionEnd::Closed), .. })
    }

    /// Returns true if no session can succeed: the client was closed, or authentication failed.
    pub(crate) fn is_final(&self) -> bool {
        matches!(
            self,
            Error::Failed {
                failure: RequestError::SessionOver(SessionEnd::Closed | SessionEnd::AuthFailed),
                ..
            }
        )
    }
}

/// Lets [`Retry`](rookeeper_client::Retry) run a recipe again after a lost connection, an expired
/// session or a lost lock.
///
/// # Examples
/// ```no_run
/// use rookeeper_client::Retry;
/// use rookeeper_recipes::{Error, Mutex, Sessions};
///
/// # async fn example(sessions: Sessions) -> Result<(), Error> {
/// let lock = Mutex::new(&sessions, "/locks/report");
/// let report = || async { lock.acquire().await?.run(async { println!("writing") }).await };
/// Retry::exponential().max_retries(5).run(&sessions.client(), report).await?;
/// # Ok(()) }
/// ```
impl Transient for Error {
    fn is_transient(&self) -> bool {
        self.is_transient_in_session()
            || self.has_expired()
            || self.code() == Some(ErrorCode::NotReadOnly)
            || matches!(self, Error::Lost { .. })
    }
}

/// Attaches a znode's path to a request error.
pub(crate) trait At<T> {
    fn at(self, path: &str) -> Result<T, Error>;
}

impl<T, E: Into<RequestError>> At<T> for Result<T, E> {
    fn at(self, path: &str) -> Result<T, Error> {
        self.map_err(|error| Error::Failed { path: path.to_owned(), failure: error.into() })
    }
}
