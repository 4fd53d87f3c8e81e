//! The TLS settings of a client.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::sync::Arc;

use tls::{Context, Purpose, Settings};

use super::tls_stream::TlsStream;
use super::{Lookup, Properties, Security, SecurityError};
use crate::address::Server;
use crate::connect_failure::{ConnectCause, ConnectFailure};
use crate::runtime::{Tokio, Transport, unblock};

const JVM_TRUST_STORE: &str = "javax.net.ssl.trustStore";
const JVM_TRUST_STORE_PASSWORD: &str = "javax.net.ssl.trustStorePassword";

/// TLS settings with their stores loaded. Clones share them.
///
/// Stores are JKS, PKCS12 or PEM files. Each new connection uses their current content, or the last
/// usable one, so a renewed certificate needs no restart.
///
/// # Examples
/// ```no_run
/// # use rookeeper_client::{Client, Tls};
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let tls = Tls::builder().trust_store("ca.pem", "").key_store("app.p12", "password").load()?;
/// let client = Client::connect("zk1:2281").tls(tls).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub struct Tls(Arc<Context>);

/// A builder for [`Tls`].
#[derive(Clone, Debug)]
#[must_use = "has no effect until loaded"]
pub struct TlsBuilder(Properties);

impl Tls {
    /// Returns a builder. By default the client trusts the system's CAs, checks the server's name,
    /// and has no certificate.
    pub fn builder() -> TlsBuilder {
        TlsBuilder(Properties::default())
    }

    /// Opens a TLS connection on Tokio, without a session, for example for a four-letter word. The
    /// caller sets the deadline.
    ///
    /// # Errors
    /// Returns an error that names the cause if the connection or its handshake fails.
    pub async fn connect(&self, server: &Server) -> io::Result<Box<dyn Transport>> {
        let security = Security { tls: Some(self.clone()), ..Security::default() };
        security.open_without_sasl(&Tokio::default(), server).await
    }

    /// For Rookeeper's load generator. Not part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn context(&self) -> Arc<Context> {
        self.0.clone()
    }

    fn load(get: Lookup<'_>) -> Result<Tls, SecurityError> {
        // Without a trust store of its own, Java's client uses the JVM's, not the public CAs.
        let location = get("zookeeper.ssl.trustStore.location").unwrap_or_default();
        let jvm_store = location.trim().is_empty().then(|| get(JVM_TRUST_STORE)).flatten();

        let settings = Settings::parse(Purpose::Client, &|key| {
            let own = get(&format!("zookeeper.{key}"));
            match (key, &jvm_store) {
                ("ssl.trustStore.location", Some(path)) => Some(path.clone()),
                ("ssl.trustStore.password", Some(_)) => get(JVM_TRUST_STORE_PASSWORD).or(own),
                _ => own,
            }
        });

        let context = settings.and_then(Context::load);
        Ok(Tls(Arc::new(context.map_err(|error| SecurityError(error.to_string()))?)))
    }
}

impl TlsBuilder {
    /// Sets the file with the trusted CAs or certificates. A PEM file needs no password.
    pub fn trust_store(self, path: impl AsRef<Path>, password: &str) -> TlsBuilder {
        self.property("zookeeper.ssl.trustStore.location", &path.as_ref().to_string_lossy())
            .property("zookeeper.ssl.trustStore.password", password)
    }

    /// Sets the file with the client's key and certificate chain. The password may be empty.
    ///
    /// It is `zookeeper.ssl.keyStore`, so the property `zookeeper.ssl.client.keyStore.location`
    /// replaces it, as in Java.
    pub fn key_store(self, path: impl AsRef<Path>, password: &str) -> TlsBuilder {
        self.property("zookeeper.ssl.keyStore.location", &path.as_ref().to_string_lossy())
            .property("zookeeper.ssl.keyStore.password", password)
    }

    /// Sets any TLS property of the Java client, such as `zookeeper.ssl.ciphersuites`.
    pub fn property(mut self, name: &str, value: &str) -> TlsBuilder {
        self.0.0.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Reads the stores. This blocks, for up to a second with a strongly encrypted one.
    ///
    /// # Errors
    /// Returns an error if a store is unusable, or a property is invalid or has no effect.
    pub fn load(self) -> Result<Tls, SecurityError> {
        self.0.use_all(Tls::load)
    }
}

impl Security {
    pub(crate) fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    pub(super) fn load_tls(&mut self, get: Lookup<'_>) -> Result<(), SecurityError> {
        let tls = self.tls.insert(Tls::load(get)?);
        self.warnings.extend_from_slice(&tls.0.settings().notices);
        Ok(())
    }

    pub(super) async fn start_tls(
        &self,
        transport: Box<dyn Transport>,
        host: &str,
        peer: Option<IpAddr>,
    ) -> io::Result<Box<dyn Transport>> {
        let Some(Tls(context)) = &self.tls else { return Ok(transport) };
        let failure =
            |text: &str| io::Error::other(ConnectFailure::new(ConnectCause::Handshake, text));

        let settings = context.settings();
        if peer.is_none() && settings.checks_server_name() && !settings.fips_mode {
            let cause = "TLS with zookeeper.fips-mode=false needs Runtime::connect_with_peer";
            return Err(failure(cause));
        }

        let peer = peer.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        let shared = context.clone();
        let host = host.trim_end_matches('.').to_owned();
        let connection = unblock(move || {
            for error in shared.reload().into_iter().filter_map(Result::err) {
                tracing::warn!(%error, "cannot reload a TLS store; its old content stays in use");
            }
            shared.connect(&host, peer)
        });
        let connection = connection.await?.map_err(|error| failure(&error.to_string()))?;

        Ok(Box::new(TlsStream::handshake(transport, connection, context.may_block()).await?))
    }
}
