//! Finds the KDCs of a realm.

use super::config::Config;
use crate::{Error, Result, bail};

/// The KDCs of krb5.conf, or else those of the realm's SRV records, as in Java.
pub(super) fn find_kdcs(config: &Config, realm: &str) -> Result<Vec<String>> {
    let listed = config.kdcs(realm)?;
    if !listed.is_empty() {
        return Ok(listed.into_iter().map(String::from).collect());
    }

    let unlisted = format!("krb5.conf names no kdc for realm {realm}");
    for protocol in ["udp", "tcp"] {
        let found = platform::dns::services(&format!("_kerberos._{protocol}.{realm}"));
        let found = found.map_err(|error| {
            Error::transient(format!("{unlisted}, and its SRV lookup failed: {error}"))
        })?;

        if !found.is_empty() {
            return Ok(found.iter().map(|(host, port)| format!("{host}:{port}")).collect());
        }
    }
    bail!("{unlisted}, and DNS has no SRV record _kerberos._udp.{realm}")
}
