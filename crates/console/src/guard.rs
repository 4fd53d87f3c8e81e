//! Decides which requests may use the console.
//!
//! The `Host` check stops DNS rebinding, the `Origin` check stops requests of other sites, and the
//! access token stops users who should not get the console's address or identity (C-124).

use std::io;

use httpd::header::{AUTHORIZATION, HOST, HeaderMap, HeaderName, ORIGIN};
use httpd::{Version, is_known_host, without_port};
use subtle::ConstantTimeEq;

use crate::Options;
use crate::error::ApiError;

/// Headers that proxies add, and browsers do not send.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

pub(crate) struct Guard {
    allowed_hosts: Vec<String>,
    token: Option<String>,
    /// True if the sessions match the `ip` ACLs of this machine.
    lends_address: bool,
}

impl Guard {
    pub(crate) fn new(options: &Options) -> Guard {
        Guard {
            allowed_hosts: options.allowed_hosts.clone(),
            token: options.token.clone(),
            lends_address: options.relay_credentials().is_none(),
        }
    }

    /// True if `Host` is an IP address, `localhost` or an allowed name.
    pub(crate) fn allows_host(&self, headers: &HeaderMap) -> bool {
        is_known_host(text(headers, &HOST), &self.allowed_hosts)
    }

    /// Checks that an API request comes from the console's own page, and has the access token.
    pub(crate) fn check_api(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        if !self.is_own_origin(headers) {
            let message = "the request's Origin is not the console; a proxy must pass Host on \
                           unchanged, with its port";
            return Err(ApiError::new("Forbidden", message));
        }

        let given = text(headers, &AUTHORIZATION).strip_prefix("Bearer ").unwrap_or_default();
        match &self.token {
            Some(token) if !is_same_secret(token, given) => {
                Err(ApiError::new("Token", "the access token is missing or wrong"))
            }
            _ => Ok(()),
        }
    }

    /// True if a proxy's visitor gets the console's address without a token. That is allowed,
    /// because the proxy may have authenticated the visitor.
    pub(crate) fn lends_address_to_proxy(&self) -> bool {
        self.token.is_none() && self.lends_address
    }

    /// A proxy may add TLS, so the scheme is not compared. It may also drop the port from `Host`.
    /// Then only the token tells the console's page from one on another port.
    fn is_own_origin(&self, headers: &HeaderMap) -> bool {
        let host = text(headers, &HOST);
        text(headers, &ORIGIN).split_once("://").is_some_and(|(_, origin)| {
            origin == host || (self.token.is_some() && without_port(origin) == host)
        })
    }
}

/// True if the request shows that it has passed a proxy. No browser uses HTTP/1.0, as nginx does.
pub(crate) fn is_proxied(headers: &HeaderMap, version: Version) -> bool {
    version == Version::HTTP_10 || PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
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
        Guard {
            allowed_hosts: vec!["zk.example".into()],
            token: Some("secret".into()),
            lends_address: true,
        }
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
