//! TLS for clients and between servers. The stores are read at startup, not here.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tls::{ClientAuth, NamePolicy, Purpose};

use super::access::is_registered;
use super::prelude::*;
use crate::{Admin, Ensemble, Listen, Scheme};

topic! { "TLS";
    /// Port for clients that serves only [TLS](../operations/tls.md).
    SECURE_PORT: Int = file("secureClientPort").int("port", "none");
    /// Address to bind for `secureClientPort`.
    SECURE_PORT_ADDRESS: Raw = file("secureClientPortAddress").raw("host", "all addresses");
    /// Serve both TLS and plaintext on `clientPort`.
    CLIENT_UNIFICATION: Flag = property("client.portUnification").flag(false);
    /// Use TLS on the quorum and election ports.
    SSL_QUORUM: Flag = file("sslQuorum").flag(false).members();
    /// Accept both TLS and plaintext on those ports, for a [rolling
    /// switch](../operations/tls.md#between-servers).
    QUORUM_UNIFICATION: Flag = file("portUnification").flag(false).members();
    /// Reload the stores of those ports when they change.
    QUORUM_RELOAD: Flag = file("sslQuorumReloadCertFiles").flag(true).members();
    /// Stores, protocols and checks: `ssl.NAME` for clients, `ssl.quorum.NAME` between servers.
    /// [TLS](../operations/tls.md#settings) lists the names.
    SSL: Raw = property("ssl.*").only(is_known).raw("various", "none");
    /// The [trusted issuers](../operations/tls.md#a-store-for-each-side) of clients, in place of
    /// `ssl.trustStore.*`.
    SERVER_TRUST: Raw = property("ssl.server.trustStore.*").only(is_known).raw("various", "none");
    /// The trusted issuers of members that connect, in place of `ssl.quorum.trustStore.*`.
    QUORUM_SERVER_TRUST: Raw = property("ssl.quorum.server.trustStore.*").only(is_known)
        .raw("various", "none");
    /// The certificate for connecting to other members, in place of `ssl.quorum.keyStore.*`.
    QUORUM_CLIENT_KEYS: Raw = property("ssl.quorum.client.keyStore.*").only(is_known)
        .raw("various", "none");
    /// Selects the [rule for names](../operations/tls.md#names) in certificates, as in Java. It
    /// does not select FIPS cryptography.
    FIPS_MODE: Flag = property("fips-mode").flag(true);
    /// Certificate subject of the superuser, who passes every ACL check.
    SUPER_USER: Raw = property("X509AuthenticationProvider.superUser").raw("subject", "none");
    // Java has no limit unless one is set (C-065).
    /// Limit on TLS handshakes with clients in progress. Further connections wait, or are closed if
    /// the key is set.
    HANDSHAKE_LIMIT: Typed<Option<u32>, u32> = property("netty.server.outstandingHandshake.limit")
        .custom("handshakes", 1000, |key, it| it.unsigned(key).filter(|limit| *limit > 0));
}

/// The JVM's properties that restrict TLS, each with the `ssl.*` key that has the same effect here.
const JVM_RESTRICTIONS: [(&str, &str); 3] = [
    ("jdk.tls.server.protocols", "enabledProtocols"),
    ("jdk.tls.server.cipherSuites", "ciphersuites"),
    ("com.sun.net.ssl.checkRevocation", "crl"),
];

/// The TLS configuration.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Tls {
    /// TLS for clients; `None` if no port offers it.
    pub client: Option<ClientTls>,
    /// For a secure port that a reconfiguration may add: its settings, or why there are none. It is
    /// `Some` on a member with `reconfigEnabled` whose `client` is `None`.
    pub standby: Option<Result<ClientTls, String>>,
    /// TLS between servers; `None` if it is off, or the server is standalone.
    pub quorum: Option<QuorumTls>,
    /// HTTPS of the admin server; `None` if it is off.
    pub admin: Option<tls::Settings>,
    /// What the `x509` login at the admin server trusts; `None` if there is no such login.
    pub admin_login: Option<tls::Settings>,
    /// HTTPS of the Prometheus endpoint; `None` if it is off.
    pub metrics: Option<tls::Settings>,
    /// True if ACLs may use the `x509` scheme.
    pub has_x509_scheme: bool,
    /// `X509AuthenticationProvider.superUser`: the subject that passes every ACL check.
    pub x509_super_user: Option<String>,
}

/// TLS on `secureClientPort` and on a unified `clientPort`.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientTls {
    /// The `ssl.*` properties.
    pub settings: tls::Settings,
    /// `client.portUnification`: `clientPort` serves both plaintext and TLS.
    pub is_unified: bool,
    pub handshakes_max: u32,
    /// True if the operator has set that limit. As in Java, further connections are then closed.
    pub is_handshake_limit_set: bool,
}

/// TLS on the quorum and election ports.
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumTls {
    /// The `ssl.quorum.*` properties.
    pub settings: tls::Settings,
    /// `sslQuorum`: connections to other members use TLS.
    pub dials_tls: bool,
    /// `portUnification`: both ports also accept plaintext.
    pub is_unified: bool,
    /// `sslQuorumReloadCertFiles`, which unlike in Java is on by default (C-063).
    pub reloads: bool,
}

/// Reads the `ssl.*` properties, and remembers which of them have an effect.
struct Reader<'s> {
    settings: &'s Settings,
    used: RefCell<BTreeSet<String>>,
}

impl Tls {
    /// Fails if a port that uses TLS has an invalid or incomplete setting.
    pub(crate) fn read(
        settings: &Settings,
        listen: &mut Listen,
        ensemble: Option<&Ensemble>,
        admin: Option<&Admin>,
    ) -> Result<Tls, ConfigError> {
        let reader = Reader { settings, used: RefCell::default() };
        let client = reader.client_tls(listen)?;
        let https = admin.filter(|admin| admin.scheme != Scheme::Http);

        let may_get_port = client.is_none() && ensemble.is_some_and(|it| it.files.is_some());
        let standby = may_get_port.then(|| reader.standby_port());

        let has_x509_scheme = client.is_some() || is_registered(settings, "X509");
        let has_login = has_x509_scheme && https.is_some_and(|admin| admin.needs_client_auth);
        let tls = Tls {
            has_x509_scheme,
            client,
            standby,
            quorum: if ensemble.is_some() { reader.quorum_tls()? } else { None },
            admin: https.map(|admin| reader.admin_tls(admin)).transpose()?,
            admin_login: has_login.then(|| reader.admin_login()).transpose()?,
            metrics: None,
            // An empty value would match every certificate that has only alternative names.
            x509_super_user: settings.value(&SUPER_USER).filter(|it| !it.is_empty()),
        };

        reader.report_unused(&tls);
        Ok(tls)
    }
}

/// Refuses a JVM property that would leave a port less restricted than in Java.
pub(super) fn check_jvm_restrictions(
    settings: &Settings,
    prefix: &str,
    is_set: impl Fn(&str) -> bool,
) -> Result<(), ConfigError> {
    for (property, key) in JVM_RESTRICTIONS {
        let key = format!("{prefix}{key}");
        if let Some(setting) = settings.property(property)
            && !setting.value.trim().eq_ignore_ascii_case("false")
            && !is_set(&key)
        {
            return Err(setting.invalid(format!("only a JVM reads this; set {key} instead")));
        }
    }
    Ok(())
}

/// The `ssl.*` keys that Java has.
pub(crate) fn known_keys() -> impl Iterator<Item = String> {
    let of_purpose = |purpose: Purpose| {
        tls::property_names().map(move |name| format!("{}{name}", purpose.prefix()))
    };
    let of_both = [Purpose::ClientPort, Purpose::Quorum].into_iter().flat_map(of_purpose);
    of_both.chain(["ssl.authProvider", "ssl.sslProvider"].map(str::to_owned))
}

pub(super) fn is_known(key: &str) -> bool {
    known_keys().any(|known| known == key)
}

impl Reader<'_> {
    /// Removes the secure port from `listen` if it cannot be served.
    fn client_tls(&self, listen: &mut Listen) -> Result<Option<ClientTls>, ConfigError> {
        let is_unified = self.settings.get(&CLIENT_UNIFICATION);
        if !is_unified && listen.secure.is_none() {
            return Ok(None);
        }

        // Such a file started earlier releases. Java starts too, and serves no TLS client (C-060).
        if listen.has_plain_port && self.get("ssl.keyStore.location").is_none() {
            let key = listen.secure.take().map_or(CLIENT_UNIFICATION.name, |_| SECURE_PORT.name);
            self.settings.add_notice(Notice::warning(format!(
                "not supported, and ignored: {key} (without ssl.keyStore.location, no port serves TLS)"
            )));
            return Ok(None);
        }
        self.client_port(is_unified).map(Some)
    }

    /// A mistake in these settings must not stop a member that does not use them yet.
    fn standby_port(&self) -> Result<ClientTls, String> {
        let port = self.client_port(false).map_err(|error| error.to_string());
        if let Err(error) = &port
            && self.settings.property("zookeeper.ssl.keyStore.location").is_some()
        {
            let text = format!("a reconfig could not open a secure port: {error}");
            self.settings.add_notice(Notice::warning(text));
        }
        port
    }

    fn client_port(&self, is_unified: bool) -> Result<ClientTls, ConfigError> {
        if self.get("ssl.authProvider").is_some_and(|scheme| scheme.trim() != "x509") {
            let problem = "Java classes cannot be loaded, so only x509 is supported";
            return Err(self.error("ssl.authProvider", problem));
        }

        let limit = self.settings.get(&HANDSHAKE_LIMIT);
        let handshakes_max = limit.unwrap_or(HANDSHAKE_LIMIT.default);
        let is_handshake_limit_set = limit.is_some();
        let settings = self.parse(Purpose::ClientPort)?;
        Ok(ClientTls { settings, is_unified, handshakes_max, is_handshake_limit_set })
    }

    fn quorum_tls(&self) -> Result<Option<QuorumTls>, ConfigError> {
        let dials_tls = self.settings.get(&SSL_QUORUM);
        let is_unified = self.settings.get(&QUORUM_UNIFICATION);
        if !dials_tls && !is_unified {
            return Ok(None);
        }

        let reloads = self.settings.get(&QUORUM_RELOAD);
        Ok(Some(QuorumTls {
            settings: self.parse(Purpose::Quorum)?,
            dials_tls,
            is_unified,
            reloads,
        }))
    }

    /// As in Java, the admin server uses the shared stores of the quorum ports, and checks no host
    /// name.
    fn admin_tls(&self, admin: &Admin) -> Result<tls::Settings, ConfigError> {
        let client_auth = if admin.needs_client_auth { ClientAuth::Need } else { ClientAuth::None };
        let settings = self.parse(Purpose::Quorum)?;
        let server_names = NamePolicy::Ignore;
        let client_names = NamePolicy::Ignore;
        Ok(tls::Settings {
            client_auth,
            server_names,
            client_names,
            client_key_store: None,
            server_trust_store: None,
            ..settings
        })
    }

    /// An `x509` id names a client. So as in Java, the clients' trust store must vouch for it,
    /// although the handshake has used that of the quorum ports.
    fn admin_login(&self) -> Result<tls::Settings, ConfigError> {
        let get = |key: &str| self.get(key);
        tls::Settings::parse(Purpose::AdminLogin, &get).map_err(|error| self.locate(error))
    }

    fn get(&self, key: &str) -> Option<String> {
        self.used.borrow_mut().insert(key.to_owned());
        self.settings.property(&format!("zookeeper.{key}")).map(|setting| setting.value)
    }

    fn error(&self, key: &str, problem: &str) -> ConfigError {
        match self.settings.property(&format!("zookeeper.{key}")) {
            Some(setting) => setting.invalid(problem),
            None => self.settings.missing(key, problem.trim_start_matches("not set; ")),
        }
    }

    fn locate(&self, error: tls::Error) -> ConfigError {
        let (tls::Error::Setting { key, problem } | tls::Error::File { key, problem, .. }) = error;
        self.error(&key, &problem)
    }

    fn parse(&self, purpose: Purpose) -> Result<tls::Settings, ConfigError> {
        check_jvm_restrictions(self.settings, purpose.prefix(), |key| self.get(key).is_some())?;
        let parsed =
            tls::Settings::parse(purpose, &|key| self.get(key)).map_err(|it| self.locate(it))?;
        for notice in &parsed.notices {
            self.settings.add_notice(Notice::warning(notice));
        }
        Ok(parsed)
    }

    /// Names the `ssl.*` keys without an effect. Unknown ones have a warning of their own.
    fn report_unused(self, tls: &Tls) {
        let mut used = self.used.into_inner();
        used.insert("ssl.sslProvider".to_owned());
        let keys = self.settings.properties().iter().map(|(name, _)| name);
        let keys = keys.filter_map(|name| name.strip_prefix("zookeeper."));
        let of_servers = keys.filter(|key| is_known(key) && !key.starts_with("ssl.client."));
        let unused = of_servers.filter(|key| !used.contains(*key));

        let is_on = |key: &&str| match key.starts_with("ssl.quorum.") {
            true => tls.quorum.is_some() || tls.admin.is_some(),
            false => tls.client.is_some() || matches!(tls.standby, Some(Ok(_))),
        };
        let (incomplete, off): (Vec<_>, Vec<_>) = unused.partition(is_on);
        let list = |keys: Vec<&str>| (!keys.is_empty()).then(|| keys.join(", "));
        let incomplete = list(incomplete);
        let off = list(off);

        if let Some(keys) = incomplete {
            let text = format!("no effect: {keys}; the store's location is not set");
            self.settings.add_notice(Notice::warning(text));
        }
        if let Some(keys) = off {
            let text = format!("ignored: {keys} (TLS is off on the ports that they are for)");
            self.settings.add_notice(Notice::note(text));
        }
    }
}
