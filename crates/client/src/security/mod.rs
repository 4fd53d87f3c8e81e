//! TLS and SASL: their settings, and the steps that precede a session's handshake.
//!
//! Files, DNS and the KDC are used on threads of their own, never on the executor.

mod dns;
#[cfg(feature = "sasl")]
mod sasl;
#[cfg(feature = "tls")]
mod tls;
#[cfg(feature = "tls")]
mod tls_stream;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::{fmt, io};

use formats::escape::escape_field;
use formats::protection::looks_like_protection;
use session::SaslEvent;

use self::dns::DnsSettings;
#[cfg(feature = "sasl")]
pub use self::sasl::{Sasl, SaslBuilder};
#[cfg(feature = "tls")]
pub use self::tls::{Tls, TlsBuilder};
use crate::address::Server;
use crate::connect_failure::ConnectFailure;
use crate::runtime::{Runtime, Transport};

const SECURE: &str = "zookeeper.client.secure";
const JAAS_FILE: &str = "java.security.auth.login.config";

/// An invalid TLS or SASL setting, or an unusable file. The message contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SecurityError(String);

/// The TLS and SASL settings of a client. The default has neither.
///
/// # Examples
/// ```no_run
/// # use rookeeper_client::{Client, Security};
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let security = Security::from_properties([
///     ("zookeeper.client.secure", "true"),
///     ("zookeeper.ssl.trustStore.location", "ca.pem"),
///     ("java.security.auth.login.config", "jaas.conf"),
/// ])?;
/// let client = Client::connect("zk1:2281").security(security).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, Default)]
pub struct Security {
    #[cfg(feature = "tls")]
    pub(crate) tls: Option<Tls>,
    #[cfg(feature = "sasl")]
    pub(crate) sasl: Option<Sasl>,
    pub(crate) dns: DnsSettings,
    unused: Vec<String>,
    warnings: Vec<String>,
}

impl Security {
    /// Reads the properties of ZooKeeper's Java client, and the files that they name. This blocks.
    ///
    /// `zookeeper.client.secure=true` turns on TLS, with `zookeeper.ssl.*`. A JAAS file in
    /// `java.security.auth.login.config` turns on SASL if it has the client's section, unless
    /// `zookeeper.sasl.client` is `false`. `zookeeper.shuffleDnsResponse` and
    /// `zookeeper.hostProvider.dnsSrvRefreshIntervalSeconds` are read too.
    ///
    /// A property that has no effect and looks like a protection, such as a misspelled
    /// `zookeeper.ssl.*` key, is logged, and is among the [`warnings`](Self::warnings).
    ///
    /// # Errors
    /// Returns an error if a value is invalid, a file is unusable, or the properties ask for a
    /// cargo feature that is off.
    pub fn from_properties(
        properties: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) -> Result<Security, SecurityError> {
        let values = properties.into_iter().map(|(key, value)| (key.into(), value.into()));
        Security::load_with_jaas(&Properties(values.collect())).map(Security::warn_of_unused)
    }

    fn load_with_jaas(properties: &Properties) -> Result<Security, SecurityError> {
        Security::load(properties, |security, get| {
            if !flag(get, "zookeeper.sasl.client", true)? {
                return Ok(());
            }
            match get(JAAS_FILE) {
                Some(_) => security.load_sasl(get),
                None if get("zookeeper.sasl.clientconfig").is_none() => Ok(()),
                None => {
                    Err(SecurityError(format!("zookeeper.sasl.clientconfig needs {JAAS_FILE}")))
                }
            }
        })
    }

    fn load(
        properties: &Properties,
        load_sasl: impl FnOnce(&mut Security, Lookup<'_>) -> Result<(), SecurityError>,
    ) -> Result<Security, SecurityError> {
        let mut security = Security::default();
        let (loaded, unused) = properties.track(|get| {
            security.dns = DnsSettings::load(get)?;
            if flag(get, SECURE, false)? {
                // Java needs its Netty socket for TLS, so such files name it.
                get("zookeeper.clientCnxnSocket");
                security.load_tls(get)?;
            }
            load_sasl(&mut security, get)
        });
        loaded.map(|()| Security { unused, ..security })
    }

    /// A protection that is dropped must not depend on the caller to be noticed.
    fn warn_of_unused(mut self) -> Security {
        for key in self.unused.iter().filter(|key| looks_like_protection(key)) {
            let key = escape_field(key);
            tracing::warn!(%key, "security property has no effect");
            self.warnings.push(format!("{key} has no effect"));
        }
        self
    }

    /// Returns the time between lookups of a `dns-srv://` name. For Rookeeper's live views; not part
    /// of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn srv_refresh_interval(&self) -> Duration {
        self.dns.srv_refresh_interval()
    }

    /// Returns the names of the given properties that have no effect.
    #[must_use]
    pub fn unused_properties(&self) -> &[String] {
        &self.unused
    }

    /// Returns messages about settings that have less effect than they suggest.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns the TLS settings, if TLS is on.
    #[cfg(feature = "tls")]
    #[must_use]
    pub fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// Returns the SASL credentials, if SASL is on.
    #[cfg(feature = "sasl")]
    #[must_use]
    pub fn sasl(&self) -> Option<&Sasl> {
        self.sasl.as_ref()
    }

    /// Opens a connection, completes its TLS handshake, and obtains the first SASL token.
    pub(crate) async fn open(
        &self,
        runtime: &dyn Runtime,
        server: &Server,
    ) -> Result<Opened, OpenError> {
        let (transport, peer) = runtime.connect_with_peer(server).await?;
        let peer = peer.or_else(|| server.host.parse().ok());
        let transport = self.start_tls(transport, &server.host, peer).await?;
        Ok(Opened { transport, exchange: self.start_sasl(&server.host, peer).await? })
    }

    /// Opens a connection for a four-letter word, which needs no SASL.
    pub(crate) async fn open_without_sasl(
        &self,
        runtime: &dyn Runtime,
        server: &Server,
    ) -> io::Result<Box<dyn Transport>> {
        let (transport, peer) = runtime.connect_with_peer(server).await?;
        self.start_tls(transport, &server.host, peer.or_else(|| server.host.parse().ok())).await
    }
}

#[cfg(not(feature = "tls"))]
impl Security {
    pub(crate) fn has_tls(&self) -> bool {
        false
    }

    fn load_tls(&mut self, _: Lookup<'_>) -> Result<(), SecurityError> {
        Err(SecurityError(format!("{SECURE} needs the feature `tls` of rookeeper-client")))
    }

    async fn start_tls(
        &self,
        transport: Box<dyn Transport>,
        _: &str,
        _: Option<std::net::IpAddr>,
    ) -> io::Result<Box<dyn Transport>> {
        Ok(transport)
    }
}

#[cfg(not(feature = "sasl"))]
impl Security {
    pub(crate) fn has_sasl(&self) -> bool {
        false
    }

    fn load_sasl(&mut self, _: Lookup<'_>) -> Result<(), SecurityError> {
        Err(SecurityError(format!("{JAAS_FILE} needs the feature `sasl` of rookeeper-client")))
    }

    async fn start_sasl(
        &self,
        _: &str,
        _: Option<std::net::IpAddr>,
    ) -> Result<Option<Exchange>, OpenError> {
        Ok(None)
    }
}

/// One connection's SASL exchange. It returns the next token, `None` on success, or the cause of
/// the failure.
pub(crate) type Exchange = Box<dyn FnMut(SaslEvent) -> Result<Option<Vec<u8>>, String> + Send>;

/// A connection that is ready for the session's handshake.
pub(crate) struct Opened {
    pub(crate) transport: Box<dyn Transport>,
    pub(crate) exchange: Option<Exchange>,
}

/// Why a connection could not be opened.
pub(crate) struct OpenError {
    pub(crate) failure: ConnectFailure,
    /// True if the KDC refused the login, so that a retry would fail too.
    pub(crate) is_refusal: bool,
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> OpenError {
        OpenError { failure: ConnectFailure::from_io(error), is_refusal: false }
    }
}

/// Looks up a Java property by its full name.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Java properties. `Debug` shows only their names, since values can be passwords.
#[derive(Clone, Default)]
struct Properties(BTreeMap<String, String>);

impl Properties {
    fn get(&self, key: &str) -> Option<String> {
        self.0.get(key).cloned()
    }

    /// Returns the result of `read`, and the names that it did not look up.
    fn track<T>(&self, read: impl FnOnce(Lookup<'_>) -> T) -> (T, Vec<String>) {
        let unused = RefCell::new(self.0.keys().cloned().collect::<BTreeSet<_>>());
        let result = read(&|key| {
            unused.borrow_mut().remove(key);
            self.get(key)
        });
        (result, unused.into_inner().into_iter().collect())
    }

    /// Fails if `read` does not look up every property.
    #[cfg(any(feature = "tls", feature = "sasl"))]
    fn use_all<T>(
        &self,
        read: impl FnOnce(Lookup<'_>) -> Result<T, SecurityError>,
    ) -> Result<T, SecurityError> {
        match self.track(read) {
            (Ok(_), unused) if !unused.is_empty() => {
                Err(SecurityError(format!("no effect: {}", unused.join(", "))))
            }
            (result, _) => result,
        }
    }
}

impl fmt::Debug for Properties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// Java reads any other word as false, which would silently turn security off (C-085).
fn flag(get: Lookup<'_>, key: &str, default: bool) -> Result<bool, SecurityError> {
    let Some(value) = get(key) else { return Ok(default) };
    let parsed = value.trim().to_ascii_lowercase().parse();
    parsed.map_err(|_| SecurityError(format!("{key}: use true or false")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_without_effect_are_named() {
        let password = "zookeeper.ssl.keyStore.password";
        let security =
            Security::from_properties([(SECURE, "False"), (password, "s3cret")]).unwrap();
        assert_eq!(security.unused_properties(), [password]);
        assert!(!security.has_tls() && !format!("{security:?}").contains("s3cret"));
    }

    #[test]
    fn only_a_protection_without_effect_is_a_warning() {
        let properties =
            [("zookeeper.ssl.trustStor.location", "ca.pem"), ("zookeeper.log.dir", "/")];
        let security = Security::from_properties(properties).unwrap();
        assert_eq!(security.warnings(), ["zookeeper.ssl.trustStor.location has no effect"]);
    }

    /// C-085
    #[test]
    fn a_setting_that_cannot_be_honored_is_an_error() {
        for property in
            [(SECURE, "yes"), (JAAS_FILE, "/missing"), ("zookeeper.sasl.clientconfig", "App")]
        {
            assert!(Security::from_properties([property]).is_err(), "{property:?}");
        }
    }
}
