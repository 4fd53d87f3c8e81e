//! Reads the fields of an API request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use cli::shared::parse_acl_entry;
use rookeeper_client::{Acl, validate_path};
use serde_json::Value;

use crate::error::ApiError;

/// The limit on a list, and so on the ZooKeeper requests that one API request has in flight.
const LIST_LENGTH_MAX: usize = 256;

pub(crate) struct Arguments(Value);

impl Arguments {
    pub(crate) fn parse(body: &[u8]) -> Result<Arguments, ApiError> {
        let parsed = serde_json::from_slice(body).map(Arguments);
        parsed.map_err(|error| ApiError::invalid(format!("the request is not JSON: {error}")))
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.0[name] == true
    }

    pub(super) fn has(&self, name: &str) -> bool {
        !self.0[name].is_null()
    }

    pub(super) fn text(&self, name: &str) -> Result<&str, ApiError> {
        self.0[name].as_str().ok_or_else(|| wrong_type(name, "a string"))
    }

    pub(super) fn number<T: TryFrom<i64>>(&self, name: &str) -> Result<T, ApiError> {
        let number = self.0[name].as_i64().and_then(|number| number.try_into().ok());
        number.ok_or_else(|| wrong_type(name, "a whole number in range"))
    }

    pub(super) fn path(&self, name: &str) -> Result<&str, ApiError> {
        let path = self.text(name)?;
        let invalid = |error| ApiError::invalid(format!("invalid path {path:?}: {error}"));
        validate_path(path).map(|()| path).map_err(invalid)
    }

    pub(super) fn list(&self, name: &str) -> Result<Vec<&str>, ApiError> {
        let items = self.0[name].as_array().filter(|items| items.len() <= LIST_LENGTH_MAX);
        let texts = items.and_then(|items| items.iter().map(Value::as_str).collect());
        texts.ok_or_else(|| wrong_type(name, &format!("a list of up to {LIST_LENGTH_MAX} strings")))
    }

    /// Decodes base64. An explicit null is null data.
    pub(super) fn bytes(&self, name: &str) -> Result<Option<Vec<u8>>, ApiError> {
        if self.0.get(name).is_some_and(Value::is_null) {
            return Ok(None);
        }
        BASE64.decode(self.text(name)?).map(Some).map_err(|_| wrong_type(name, "base64"))
    }

    pub(super) fn acl(&self) -> Result<Vec<Acl<'static>>, ApiError> {
        let entries = self.list("acl")?.into_iter().map(parse_acl_entry);
        entries.collect::<Result<_, _>>().map_err(ApiError::invalid)
    }
}

fn wrong_type(name: &str, expected: &str) -> ApiError {
    ApiError::invalid(format!("{name} must be {expected}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_malformed_fields_are_refused() {
        let text = br#"{"path":"/a/","version":4294967296,"data":"?","none":null,"acl":["a:b"]}"#;
        let arguments = Arguments::parse(text).unwrap();
        assert!(arguments.path("path").is_err() && arguments.acl().is_err());
        assert!(arguments.number::<i32>("version").is_err());
        assert!(arguments.bytes("data").is_err() && arguments.bytes("missing").is_err());
        assert_eq!(arguments.bytes("none").unwrap(), None);
        assert!(Arguments::parse(b"[]").unwrap().text("path").is_err());
    }
}
