//! Decides which requests may use the console.
//!
//! The `Host` check stops DNS rebinding, the `Origin` check stops requests of other sites, and the
//! access token stops users who should not get the console's address or identity (C-124).

use std::io;
use std::net::IpAddr;

use httpd::header::{AUTHORIZATION, HOST, HeaderMap, HeaderName, ORIGIN};
use subtle::ConstantTimeEq;

use crate::Options;
use crate::error::ApiError;

pub(crate) struct Guard {
    allowed_hosts: Vec<String>,
    token: Option<String>,
}

impl Guard {
    pub(crate) fn new(options: &Options) -> Guard {
        Guard { allowed_hosts: options.allowed_hosts.clone(), token: options.token.clone() }
    }

    /// True if `Host` is an IP address, `localhost` or an allowed name. Any port is accepted,
    /// because a tunnel changes it.
    pub(crate) fn allows_host(&self, headers: &HeaderMap) -> bool {
        let authority = text(headers, &HOST);
        let host = match authority.rsplit_once(':') {
            Some((host, port)) if port.parse::<u16>().is_ok() => host,
            _ => authority,
        };
        let mut names = self.allowed_hosts.iter().map(String::as_str).chain(["localhost"]);
        host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || names.any(|name| name.eq_ignore_ascii_case(host))
    }

    /// Checks that an API request comes from the console's own page, and has the access token.
    pub(crate) fn check_api(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        // A proxy may add TLS, so the scheme is not compared.
        let origin = text(headers, &ORIGIN).split_once("://").map(|(_, authority)| authority);
        if origin != Some(text(headers, &HOST)) {
            return Err(ApiError::new("Forbidden", "the request's Origin is not the console"));
        }
        let given = text(headers, &AUTHORIZATION).strip_prefix("Bearer ").unwrap_or_default();
        match &self.token {
            Some(token) if !is_same_secret(token, given) => {
                Err(ApiError::new("Token", "the access token is missing or wrong"))
            }
            _ => Ok(()),
        }
    }
}

/// The value of a header, or nothing if it is missing or not ASCII.
pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

pub(crate) fn is_same_secret(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}

/// Returns 128 random bits in hexadecimal.
pub(crate) fn random_token() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(HeaderName, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect()
    }

    fn guard() -> Guard {
        Guard { allowed_hosts: vec!["zk.example".into()], token: Some("secret".into()) }
    }

    #[test]
    fn only_addresses_and_known_names_are_hosts() {
        for (host, is_allowed) in [
            ("127.0.0.1:8180", true),
            ("[::1]:8180", true),
            ("[::1]", true),
            ("LOCALHOST:9", true),
            ("zk.example", true),
            ("zk.example.test:8180", false),
            ("127.0.0.1.test", false),
            ("localhost:80.test", false),
            ("", false),
        ] {
            assert_eq!(guard().allows_host(&headers(&[(HOST, host)])), is_allowed, "{host}");
        }
    }

    #[test]
    fn the_api_needs_the_own_origin_and_the_token() {
        for (origin, authorization, expected) in [
            ("http://localhost:1", "Bearer secret", None),
            ("https://localhost:1", "Bearer secret", None),
            ("http://localhost:2", "Bearer secret", Some("Forbidden")),
            ("null", "Bearer secret", Some("Forbidden")),
            ("", "Bearer secret", Some("Forbidden")),
            ("http://localhost:1", "Bearer secre", Some("Token")),
            ("http://localhost:1", "", Some("Token")),
        ] {
            let all = [(HOST, "localhost:1"), (ORIGIN, origin), (AUTHORIZATION, authorization)];
            let refusal = guard().check_api(&headers(&all)).err().map(|error| error.kind);
            assert_eq!(refusal, expected, "{origin} {authorization}");
        }
    }
}
