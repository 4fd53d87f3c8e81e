//! The SASL credentials of a client, and its side of an exchange.

use std::net::IpAddr;
use std::path::Path;

use platform::dns::SlowAnswers;
use sasl::{ClientLogin, Initiator, Jaas, Mechanism, Section, Service};
use session::SaslEvent;

use super::{Exchange, Lookup, OpenError, Properties, Security, SecurityError, flag};
use crate::connect_failure::{ConnectCause, ConnectFailure};
use crate::runtime::unblock;

const SERVER_PRINCIPAL: &str = "zookeeper.server.principal";
const SERVICE_NAME: &str = "zookeeper.sasl.client.username";
const ALLOW_REVERSE_LOOKUP: &str = "zookeeper.sasl.client.allowReverseDnsLookup";

/// SASL credentials, for DIGEST-MD5 or Kerberos. Clones share their Kerberos tickets.
///
/// The client authenticates on every connection, before it restores watches or sends a request. If
/// the server refuses, the session ends in [`State::AuthFailed`](crate::State::AuthFailed), and
/// [`Client::last_connect_error`](crate::Client::last_connect_error) has the cause. SASL does not
/// encrypt the connection.
///
/// # Examples
/// ```no_run
/// # use rookeeper_client::{Client, Sasl};
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let sasl = Sasl::keytab("app@EXAMPLE.COM", "app.keytab").load()?;
/// let client = Client::connect("zk1.example.com").sasl(sasl).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub struct Sasl {
    login: ClientLogin,
    /// The properties that select the server's principal.
    naming: Properties,
    canonicalizes: bool,
    /// True if a server that is given as an address goes by its PTR name in any case (C-236).
    allows_reverse_lookup: bool,
}

/// A builder for [`Sasl`].
#[derive(Clone, Debug)]
#[must_use = "has no effect until loaded"]
pub struct SaslBuilder {
    section: Section,
    properties: Properties,
}

impl Sasl {
    /// Authenticates with DIGEST-MD5.
    pub fn password(user: &str, password: &str) -> SaslBuilder {
        SaslBuilder::new(Section::password(user, password))
    }

    /// Authenticates with Kerberos, with keys from a keytab. Tickets are obtained as needed.
    pub fn keytab(principal: &str, keytab: impl AsRef<Path>) -> SaslBuilder {
        SaslBuilder::new(Section::keytab(principal, keytab.as_ref()))
    }

    /// Authenticates with Kerberos, with the tickets of `kinit`. The default cache is
    /// `$KRB5CCNAME`, or else `/tmp/krb5cc_UID`.
    pub fn ticket_cache(cache: Option<&Path>) -> SaslBuilder {
        SaslBuilder::new(Section::ticket_cache(cache))
    }

    /// Returns the login and the principal of a server. With Kerberos it blocks on DNS. For
    /// Rookeeper's load generator; not part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn login_for(&self, host: &str, peer: Option<IpAddr>) -> (ClientLogin, String) {
        let needs_lookup = self.login.mechanism() == Mechanism::Kerberos
            && self.naming.get(SERVER_PRINCIPAL).is_none()
            && (self.canonicalizes || self.allows_reverse_lookup && host.parse::<IpAddr>().is_ok());
        let canonical = peer.filter(|_| needs_lookup).and_then(canonical_name);
        let host = canonical.as_deref().unwrap_or(host).trim_end_matches('.');
        (self.login.clone(), sasl::server_principal(host, &|key| self.naming.get(key)))
    }

    fn load(section: &Section, get: Lookup<'_>) -> Result<Sasl, SecurityError> {
        // Unlike in Java, only an explicit `fips-mode=true` forbids DIGEST-MD5 (C-086).
        let login =
            ClientLogin::new(section, get).map_err(|error| SecurityError(error.to_string()))?;
        let mut sasl = Sasl {
            login,
            naming: Properties::default(),
            canonicalizes: false,
            allows_reverse_lookup: false,
        };
        if section.mechanism() == Mechanism::Kerberos {
            let keys = [SERVER_PRINCIPAL, SERVICE_NAME].into_iter();
            sasl.naming.0.extend(keys.filter_map(|key| Some((key.to_owned(), get(key)?))));
            sasl.canonicalizes = flag(get, "zookeeper.sasl.client.canonicalize.hostname", true)?;
            sasl.allows_reverse_lookup = flag(get, ALLOW_REVERSE_LOOKUP, true)?;
        }
        Ok(sasl)
    }

    /// Blocks on DNS, and on the KDC if there is no valid ticket. A ticket is used until it
    /// expires, so that a slow KDC does not delay a reconnect. After a refusal the KDC is asked once.
    fn start(&self, host: &str, peer: Option<IpAddr>) -> Result<Exchange, OpenError> {
        let (login, server) = self.login_for(host, peer);
        let started = login.try_initiator(Service::Client, &server);
        let started = started.filter(|_| !login.has_new_refusal(&server));
        let started = started.unwrap_or_else(|| login.initiator(Service::Client, &server));
        let (mut initiator, mut first) = started.map_err(|error| OpenError {
            failure: ConnectFailure::new(
                ConnectCause::Sasl,
                format!("SASL failed: no ticket for {server}: {error}"),
            ),
            is_refusal: !error.is_transient(),
        })?;

        Ok(Box::new(move |event| {
            step(&mut initiator, &mut first, event).map_err(|cause| {
                login.mark_ticket_refused(&server);
                format!("SASL failed: {cause} ({})", login.mechanism())
            })
        }))
    }
}

fn step(
    initiator: &mut Initiator,
    first: &mut Vec<u8>,
    event: SaslEvent,
) -> Result<Option<Vec<u8>>, String> {
    match event {
        SaslEvent::Started => Ok(Some(std::mem::take(first))),
        SaslEvent::Rejected => Err("the server rejected the credentials".to_owned()),
        SaslEvent::Token(token) => initiator.step(&token).map_err(|error| match token.is_empty() {
            true => "the server has no SASL, or did not accept the credentials".to_owned(),
            false => error.to_string(),
        }),
    }
}

/// Java's `getCanonicalHostName`: the PTR name, if it resolves back to the address.
fn canonical_name(address: IpAddr) -> Option<String> {
    static NAMES: SlowAnswers<IpAddr, Option<String>> = SlowAnswers::new();

    NAMES.get_or(address, || Ok(look_up_canonical_name(address))).ok()?
}

fn look_up_canonical_name(address: IpAddr) -> Option<String> {
    let name = dns_lookup::lookup_addr(&address).ok()?;
    let is_confirmed = dns_lookup::lookup_host(&name).ok()?.any(|found| found == address);
    (is_confirmed && name.parse::<IpAddr>().is_err()).then_some(name)
}

impl SaslBuilder {
    fn new(section: Section) -> SaslBuilder {
        SaslBuilder { section, properties: Properties::default() }
    }

    /// Sets the Kerberos configuration file. The default is the system's `krb5.conf`.
    pub fn krb5_conf(self, path: impl AsRef<Path>) -> SaslBuilder {
        self.property("java.security.krb5.conf", &path.as_ref().to_string_lossy())
    }

    /// Sets the servers' Kerberos principal. The default is `zookeeper/HOST`, with the canonical
    /// name of each server.
    pub fn server_principal(self, principal: &str) -> SaslBuilder {
        self.property(SERVER_PRINCIPAL, principal)
    }

    /// Sets any SASL property of the Java client, such as `zookeeper.server.realm`.
    pub fn property(mut self, name: &str, value: &str) -> SaslBuilder {
        self.properties.0.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Reads the Kerberos files, if any. This blocks, but contacts no KDC.
    ///
    /// # Errors
    /// Returns an error if a file is unusable, or a property is invalid or has no effect.
    pub fn load(self) -> Result<Sasl, SecurityError> {
        self.properties.use_all(|get| Sasl::load(&self.section, get))
    }
}

impl Security {
    /// Like [`from_properties`](Self::from_properties), with these credentials in place of a JAAS
    /// file. The properties can name `krb5.conf` and the servers' principal.
    ///
    /// # Errors
    /// Returns an error if a value is invalid or a file is unusable.
    pub fn from_properties_with(
        properties: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
        credentials: SaslBuilder,
    ) -> Result<Security, SecurityError> {
        Security::from_shared_properties(properties, Some(credentials))
            .map(Security::warn_of_unused)
    }

    /// Reads properties of which some are for servers, so the caller warns of the unused ones. For
    /// Rookeeper's commands; not part of the stable API.
    #[doc(hidden)]
    pub fn from_shared_properties(
        properties: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
        credentials: Option<SaslBuilder>,
    ) -> Result<Security, SecurityError> {
        let values = properties.into_iter().map(|(key, value)| (key.into(), value.into()));
        let Some(SaslBuilder { section, properties: mut all }) = credentials else {
            return Security::load_with_jaas(&Properties(values.collect()));
        };

        all.0.extend(values);
        Security::load(&all, |security, get| {
            security.sasl = Some(Sasl::load(&section, get)?);
            Ok(())
        })
    }

    pub(crate) fn has_sasl(&self) -> bool {
        self.sasl.is_some()
    }

    pub(super) fn load_sasl(&mut self, get: Lookup<'_>) -> Result<(), SecurityError> {
        let jaas = Jaas::from_properties(get).map_err(|error| SecurityError(error.to_string()))?;
        let jaas = jaas.unwrap_or_default();
        let chosen = get("zookeeper.sasl.clientconfig");
        let name = chosen.as_deref().unwrap_or("Client");
        let missing = jaas.describe_missing(name);
        match jaas.section(name) {
            Some(section) => self.sasl = Some(Sasl::load(section, get)?),
            None if chosen.is_some() => return Err(SecurityError(missing)),
            // A server's JAAS file often reaches its host's clients through `JVMFLAGS`.
            None => self.warnings.push(format!("{missing}, so SASL is off")),
        }
        Ok(())
    }

    pub(super) async fn start_sasl(
        &self,
        host: &str,
        peer: Option<IpAddr>,
    ) -> Result<Option<Exchange>, OpenError> {
        let Some(sasl) = self.sasl.clone() else { return Ok(None) };
        if sasl.login.mechanism() == Mechanism::DigestMd5 {
            return sasl.start(host, peer).map(Some);
        }
        let host = host.to_owned();
        unblock(move || sasl.start(&host, peer)).await?.map(Some)
    }
}
