//! The maintainer that the Debian package and the RPM name.

use std::env;

use anyhow::{Context, Result, ensure};

const VARIABLE: &str = "ROOKEEPER_MAINTAINER";

/// The domain is reserved (RFC 2606). lintian rejects the reserved top-level domains.
const PLACEHOLDER: &str = "Maintainer not set <placeholder@example.org>";

/// The value of [`VARIABLE`], or the placeholder if it is unset or empty.
pub(super) fn from_environment() -> Result<String> {
    let value = env::var_os(VARIABLE).unwrap_or_default();
    parse(value.to_str().with_context(|| format!("{VARIABLE} is not UTF-8"))?).map(str::to_owned)
}

fn parse(value: &str) -> Result<&str> {
    if value.is_empty() {
        return Ok(PLACEHOLDER);
    }
    let parts = value.strip_suffix('>').and_then(|rest| rest.split_once(" <"));
    let is_mailbox =
        parts.is_some_and(|(name, mail)| !name.trim().is_empty() && mail.contains('@'));
    ensure!(is_mailbox, "{VARIABLE} is {value:?}; expected `Name <user@domain>`");
    // The value is inserted into a TOML string and an RPM macro.
    let is_special = |it: char| it.is_control() || "\"%\\".contains(it);
    ensure!(
        !value.contains(is_special),
        "{VARIABLE} must have no control character, double quote, percent sign or backslash"
    );
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_maintainer_is_a_name_and_an_address() {
        assert_eq!(parse("").unwrap(), PLACEHOLDER);
        for valid in [PLACEHOLDER, "Zoë O'Neil <zoe@example.org>"] {
            assert_eq!(parse(valid).unwrap(), valid);
        }
        for invalid in ["a@example.org", " <a@example.org>", "A <a>", "A\nB <a@b>", "%{a} <a@b>"] {
            assert!(parse(invalid).unwrap_err().to_string().contains(VARIABLE), "{invalid}");
        }
    }
}
