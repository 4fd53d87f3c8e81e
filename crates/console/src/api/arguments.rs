//! Reads the fields of an API request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ops::acl::parse_usable_entry;
use rookeeper_client::{Acl, validate_path};
use serde_json::Value;

use crate::error::ApiError;

/// The limit on a list, and so on the ZooKeeper requests that one API request has in flight.
const LIST_LENGTH_MAX: usize = 256;

/// The limit on the fields and list items of a request together.
const VALUES_MAX: usize = 2 * LIST_LENGTH_MAX;

pub(crate) struct Arguments(Value);

impl Arguments {
    pub(crate) fn parse(body: &[u8]) -> Result<Arguments, ApiError> {
        if !is_flat_object(body) {
            let shape = format!("a JSON object of up to {VALUES_MAX} scalars, alone or in lists");
            return Err(wrong_type("the request", &shape));
        }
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
        let entries = self.list("acl")?.into_iter().map(parse_usable_entry);
        entries.collect::<Result<_, _>>().map_err(ApiError::invalid)
    }
}

/// Checks the shape before parsing, because a parsed value takes up to 100 times the memory of its
/// text. The parser checks the syntax.
fn is_flat_object(body: &[u8]) -> bool {
    let Some(fields) = body.trim_ascii_start().strip_prefix(b"{") else { return false };

    let mut in_string = false;
    let mut is_escaped = false;
    let mut in_list = false;
    let mut values = 1;
    for byte in fields {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'"' => in_string = !in_string,
            _ if in_string => is_escaped = *byte == b'\\',
            b'[' if !in_list => in_list = true,
            b'[' | b'{' => return false,
            b']' => in_list = false,
            b',' => values += 1,
            _ => {}
        }
    }
    values <= VALUES_MAX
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
    }

    #[test]
    fn only_small_flat_objects_are_parsed() {
        let long = format!(r#"{{"a":[{}0]}}"#, "0,".repeat(VALUES_MAX));
        for body in [r#"[{"a":0}]"#, r#"{"a":{}}"#, r#"{"a":[[]]}"#, r#"{"\\":[{}]}"#, &long] {
            assert!(Arguments::parse(body.as_bytes()).is_err(), "{body}");
        }
        assert!(Arguments::parse(br#" {"a":"\"{[[","b":["]"],"c":[]}"#).is_ok());
    }
}
