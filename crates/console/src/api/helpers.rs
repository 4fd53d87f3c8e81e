//! Helpers of the editors, which need no server.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;
use sha1::{Digest, Sha1};
use yaml_rust2::parser::{Event, Parser};

use super::{Arguments, Reply};
use crate::error::ApiError;

/// Returns the id of a `digest` ACL entry, for servers with the default algorithm.
pub(super) fn digest(arguments: &Arguments) -> Reply {
    let user = arguments.text("user")?;
    let password = arguments.text("password")?;
    let hash = BASE64.encode(Sha1::digest(format!("{user}:{password}")));
    Ok(json!({ "id": format!("{user}:{hash}") }))
}

/// Returns the first syntax error of a YAML text. It builds no document, so aliases cost nothing.
pub(super) fn check_yaml(arguments: &Arguments, bytes_max: usize) -> Reply {
    let text = arguments.text("text")?;
    if text.len() > bytes_max {
        let message = format!("YAML of more than {bytes_max} bytes is not checked");
        return Err(ApiError::new("TooLarge", message));
    }

    let mut parser = Parser::new_from_str(text);
    loop {
        match parser.next_token() {
            Ok((Event::StreamEnd, _)) => return Ok(json!({ "problem": null })),
            Ok(_) => {}
            Err(error) => return Ok(json!({ "problem": error.to_string() })),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_zookeeper() {
        let arguments = Arguments::parse(br#"{"user":"super","password":"test"}"#).unwrap();
        assert_eq!(digest(&arguments).unwrap()["id"], "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }

    #[test]
    fn invalid_yaml_has_a_problem() {
        let check = |body: &[u8]| check_yaml(&Arguments::parse(body).unwrap(), 9).unwrap();
        assert!(check(br#"{"text":"a: [1, 2]"}"#)["problem"].is_null());
        assert!(check(br#"{"text":"a: [1, 2"}"#)["problem"].is_string());
    }
}
