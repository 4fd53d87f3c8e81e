//! The errors of API requests.

use command::CommandError;
use httpd::{BodyError, StatusCode};
use rookeeper_client::{ErrorCode, RequestError};

/// A failed request, as the page receives it.
#[derive(Debug)]
pub(crate) struct ApiError {
    /// What the page acts on: one of ZooKeeper's error names, or one of the console's own.
    pub(crate) kind: &'static str,
    pub(crate) message: String,
}

impl ApiError {
    pub(crate) fn new(kind: &'static str, message: impl Into<String>) -> ApiError {
        ApiError { kind, message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> ApiError {
        ApiError::new("Invalid", message)
    }

    /// `subject` has more than `limit`, which is a number with its unit.
    pub(crate) fn too_large(subject: &str, limit: &str) -> ApiError {
        let message = format!("{subject} has more than {limit}; use rookeeper shell for it");
        ApiError::new("TooLarge", message)
    }

    pub(crate) fn busy() -> ApiError {
        ApiError::new("Busy", "another large operation is running; try again")
    }

    pub(crate) fn refused() -> ApiError {
        ApiError::new("AuthFailed", "the server requires valid credentials")
    }

    /// A refusal by ZooKeeper is the regular result of a valid request, so its status is 200.
    pub(crate) fn status(&self) -> StatusCode {
        match self.kind {
            "Forbidden" | "ReadOnly" | "Token" => StatusCode::FORBIDDEN,
            "Invalid" => StatusCode::BAD_REQUEST,
            "TooLarge" => StatusCode::PAYLOAD_TOO_LARGE,
            "Busy" => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::OK,
        }
    }

    fn from_code(code: Option<ErrorCode>, message: String) -> ApiError {
        let kind = match code {
            Some(ErrorCode::NoNode) => "NoNode",
            Some(ErrorCode::NoAuth) => "NoAuth",
            Some(ErrorCode::BadVersion) => "BadVersion",
            Some(ErrorCode::ConnectionLoss | ErrorCode::SessionExpired) => "Disconnected",
            Some(ErrorCode::AuthFailed | ErrorCode::SessionClosedRequireSaslAuth) => {
                return ApiError::refused();
            }
            _ => "Failed",
        };
        ApiError { kind, message }
    }
}

impl From<BodyError> for ApiError {
    fn from(error: BodyError) -> ApiError {
        match error {
            BodyError::TooLarge(limit) => {
                ApiError::too_large("the request", &format!("{limit} bytes"))
            }
            BodyError::TimedOut | BodyError::Broken => ApiError::invalid(error.to_string()),
        }
    }
}

impl From<CommandError> for ApiError {
    fn from(error: CommandError) -> ApiError {
        ApiError::from_code(error.code, error.text.replacen(" : ", ": ", 1))
    }
}

macro_rules! from_client_errors {
    ($($error:ident)*) => {$(
        impl From<rookeeper_client::$error> for ApiError {
            fn from(error: rookeeper_client::$error) -> ApiError {
                if error == RequestError::TooLong.into() {
                    return ApiError::too_large("the server's reply", "this console can hold");
                }
                ApiError::from_code(error.code(), error.to_string())
            }
        }
    )*};
}

from_client_errors! { AccessError CreateError ReadError SetAclError SetError }
