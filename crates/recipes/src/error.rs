use rookeeper_client::{ErrorCode, RequestError, SessionEnd};

/// Why a recipe did not do what it was asked for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A request for this znode has failed. With [`Failure::ConnectionLost`] nobody knows whether it was carried out.
    #[error("{path}: {failure}")]
    Failed {
        /// The znode.
        path: String,
        /// Why.
        failure: RequestError,
    },
    /// What is there is not what this recipe, or its counterpart in Java or Python, would have left.
    #[error("{path} is not as it should be: {what}")]
    Foreign {
        /// The znode.
        path: String,
        /// What is wrong with it.
        what: String,
    },
    /// Somebody else has changed it since the version that this change was made for.
    #[error("{path} was changed meanwhile")]
    Changed {
        /// The znode.
        path: String,
    },
    /// The session or the znode behind a lock, a lease or an office is gone: others may have it.
    #[error("{path} is held no more")]
    Lost {
        /// The znode that stood for it.
        path: String,
    },
}

impl Error {
    pub(crate) fn foreign(path: &str, what: impl Into<String>) -> Error {
        Error::Foreign { path: path.to_owned(), what: what.into() }
    }

    /// What the server has refused a request with, if it did.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Error::Failed { failure, .. } => failure.code(),
            Error::Foreign { .. } | Error::Changed { .. } | Error::Lost { .. } => None,
        }
    }

    /// Why a request has failed.
    pub(crate) fn failure(self) -> RequestError {
        match self {
            Error::Failed { failure, .. } => failure,
            Error::Foreign { .. } | Error::Changed { .. } | Error::Lost { .. } => {
                RequestError::Refused(ErrorCode::NoNode)
            }
        }
    }

    /// Whether it may succeed a moment later.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self, Error::Failed { failure, .. } if failure.is_transient())
    }

    /// Whether another session could do it.
    pub(crate) fn has_expired(&self) -> bool {
        matches!(
            self,
            Error::Failed { failure: RequestError::SessionOver(SessionEnd::Expired), .. }
        )
    }

    /// Whether no session will ever do it: the client was closed, or is not believed.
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

/// Says which znode an error is about.
pub(crate) trait At<T> {
    fn at(self, path: &str) -> Result<T, Error>;
}

impl<T, E: Into<RequestError>> At<T> for Result<T, E> {
    fn at(self, path: &str) -> Result<T, Error> {
        self.map_err(|error| Error::Failed { path: path.to_owned(), failure: error.into() })
    }
}
