//! Finds the KDCs of a realm.

use platform::dns::{self, Scope};

use super::config::Config;
use crate::{Error, Result, bail};

/// The KDCs of krb5.conf, or else those of the realm's SRV records, as in Java.
pub(super) fn find_kdcs(config: &Config, realm: &str) -> Result<Vec<String>> {
    let listed = config.kdcs(realm)?;
    if !listed.is_empty() {
        return Ok(listed.into_iter().map(String::from).collect());
    }

    // `_udp` and `_tcp` may be zones of their own, so one can fail while the other answers.
    let mut failure = None;
    for protocol in ["udp", "tcp"] {
        match dns::services(&format!("_kerberos._{protocol}.{realm}"), Scope::Exact) {
            Ok(found) if found.is_empty() => {}
            Ok(found) => {
                return Ok(found.iter().map(|(host, port)| format!("{host}:{port}")).collect());
            }
            Err(error) => failure = Some(error),
        }
    }

    let unlisted = format!("krb5.conf names no kdc for realm {realm}");
    if let Some(error) = failure {
        return Err(Error::transient(format!("{unlisted}, and its SRV lookup failed: {error}")));
    }
    bail!("{unlisted}, and DNS has no SRV record _kerberos._udp.{realm}")
}
