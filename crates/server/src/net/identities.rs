//! The identities of a client as an operator may see them: without secrets, and of bounded size.

use std::net::{IpAddr, SocketAddr};

use tree::Authenticator;
use wire::Id;

/// The limit on all names of one client. An ellipsis stands for those that do not fit.
const BYTES_MAX: usize = 1 << 10;

/// Each identity as `scheme:name`, apart from the client's address.
#[derive(Clone, Debug, Default)]
pub(crate) struct Identities(Box<[String]>);

impl Identities {
    pub(crate) fn new(schemes: &Authenticator, identities: &[Id<'_>]) -> Identities {
        let mut names = Vec::new();
        let mut free_bytes = BYTES_MAX;
        let mut is_complete = true;
        for id in identities.iter().filter(|id| !matches!(id.scheme(), "ip" | "super")) {
            let Some(rest) = free_bytes.checked_sub(id.scheme().len() + id.name().len()) else {
                is_complete = false;
                continue;
            };
            free_bytes = rest;
            names.push(format!("{}:{}", id.scheme(), public_name(schemes, id)));
        }

        names.extend((!is_complete).then(|| "...".to_owned()));
        Identities(names.into())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(|name| size_of::<String>() + name.capacity()).sum()
    }

    /// The value of a log field; `None` for an anonymous client.
    pub(crate) fn joined(&self) -> Option<String> {
        (!self.is_empty()).then(|| self.0.join(" "))
    }
}

/// A client's address, with its port if that is known.
pub(crate) fn format_address(ip: IpAddr, port: Option<u16>) -> String {
    port.map_or_else(|| ip.to_string(), |port| SocketAddr::new(ip, port).to_string())
}

/// The name of a client or in an ACL, without a secret.
pub(crate) fn public_name<'i>(schemes: &Authenticator, id: &'i Id<'_>) -> &'i str {
    let user = id.name().split(':').next().unwrap_or_default();
    match (id.scheme(), &schemes.digest) {
        ("world" | "ip" | "sasl" | "x509" | node::LOCAL_SCHEME, _) => id.name(),
        ("digest", Some(_)) if !tree::is_bare_secret(id.name()) => user,
        // A Java learner can have a provider whose ids are secrets.
        _ => formats::secrets::HIDDEN,
    }
}
