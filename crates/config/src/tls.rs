//! TLS for clients and between servers. The stores are read at startup, not here.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tls::{ClientAuth, NamePolicy, Purpose};

use super::error::ConfigError;
use super::http::{Admin, Scheme};
use super::notice::Notice;
use super::server_config::ServerConfig;
use super::settings::Settings;

const X509_PROVIDER: &str = "org.apache.zookeeper.server.auth.X509AuthenticationProvider";

/// Java has no limit unless one is set (C-065).
const HANDSHAKES_MAX: u32 = 1000;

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
    /// TLS between servers; `None` if it is off, or the server is standalone.
    pub quorum: Option<QuorumTls>,
    /// HTTPS of the admin server; `None` if it is off.
    pub admin: Option<tls::Settings>,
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
    /// `netty.server.outstandingHandshake.limit`.
    pub handshakes_max: u32,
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
    settings: &'s mut Settings,
    used: RefCell<BTreeSet<String>>,
}

impl ServerConfig {
    /// Applies the TLS keys.
    ///
    /// # Errors
    /// Returns an error if a port that uses TLS has an invalid or incomplete setting.
    pub(crate) fn apply_tls(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        let mut reader = Reader { settings, used: RefCell::default() };
        self.tls.client = self.client_tls(&mut reader)?;
        self.tls.quorum = if self.ensemble.is_some() { reader.quorum_tls()? } else { None };
        let https = self.http.admin.as_ref().filter(|admin| admin.scheme != Scheme::Http);
        self.tls.admin = https.map(|admin| reader.admin_tls(admin)).transpose()?;
        reader.report_unused(&self.tls);
        let is_registered = settings.properties().iter().any(|(name, property)| {
            name.starts_with("zookeeper.authProvider.") && property.value.trim() == X509_PROVIDER
        });
        self.tls.has_x509_scheme = is_registered || self.tls.client.is_some();
        let super_user = settings.property("zookeeper.X509AuthenticationProvider.superUser");
        // An empty value would match every certificate that has only alternative names.
        self.tls.x509_super_user = super_user.map(|it| it.value).filter(|it| !it.is_empty());
        Ok(())
    }

    fn client_tls(&mut self, reader: &mut Reader<'_>) -> Result<Option<ClientTls>, ConfigError> {
        let is_unified = reader.settings.flag("zookeeper.client.portUnification", false);
        if !is_unified && self.listen.secure.is_none() {
            return Ok(None);
        }
        // Such a file started earlier releases. Java starts too, and serves no TLS client (C-060).
        if self.listen.has_plain_port && reader.get("ssl.keyStore.location").is_none() {
            let key =
                self.listen.secure.take().map_or("client.portUnification", |_| "secureClientPort");
            reader.settings.add_notice(Notice::warning(format!(
                "not supported, and ignored: {key} (without ssl.keyStore.location, no port serves TLS)"
            )));
            return Ok(None);
        }
        if reader.get("ssl.authProvider").is_some_and(|scheme| scheme.trim() != "x509") {
            let problem = "Java classes cannot be loaded, so only x509 is supported";
            return Err(reader.error("ssl.authProvider", problem));
        }
        let limit =
            reader.settings.above_zero("zookeeper.netty.server.outstandingHandshake.limit", None);
        let settings = reader.parse(Purpose::ClientPort)?;
        Ok(Some(ClientTls {
            settings,
            is_unified,
            handshakes_max: limit.unwrap_or(HANDSHAKES_MAX),
        }))
    }
}

impl Reader<'_> {
    fn quorum_tls(&mut self) -> Result<Option<QuorumTls>, ConfigError> {
        let dials_tls = self.settings.flag_in_file("sslQuorum", false);
        let is_unified = self.settings.flag_in_file("portUnification", false);
        if !dials_tls && !is_unified {
            return Ok(None);
        }
        let reloads = self.settings.flag_in_file("sslQuorumReloadCertFiles", true);
        Ok(Some(QuorumTls {
            settings: self.parse(Purpose::Quorum)?,
            dials_tls,
            is_unified,
            reloads,
        }))
    }

    /// As in Java, the admin server uses the stores of the quorum ports, and checks no host name.
    fn admin_tls(&mut self, admin: &Admin) -> Result<tls::Settings, ConfigError> {
        let client_auth = if admin.needs_client_auth { ClientAuth::Need } else { ClientAuth::None };
        let settings = self.parse(Purpose::Quorum)?;
        let (server_names, client_names) = (NamePolicy::Ignore, NamePolicy::Ignore);
        Ok(tls::Settings { client_auth, server_names, client_names, ..settings })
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

    /// Refuses a JVM property that would leave a port less restricted than in Java.
    fn check_jvm_restrictions(&self, purpose: Purpose) -> Result<(), ConfigError> {
        let prefix = if matches!(purpose, Purpose::Quorum) { "ssl.quorum." } else { "ssl." };
        for (property, key) in JVM_RESTRICTIONS {
            let key = format!("{prefix}{key}");
            if let Some(setting) = self.settings.property(property)
                && !setting.value.trim().eq_ignore_ascii_case("false")
                && self.get(&key).is_none()
            {
                return Err(setting.invalid(format!("only a JVM reads this; set {key} instead")));
            }
        }
        Ok(())
    }

    fn parse(&mut self, purpose: Purpose) -> Result<tls::Settings, ConfigError> {
        self.check_jvm_restrictions(purpose)?;
        let parsed = tls::Settings::parse(purpose, &|key| self.get(key)).map_err(|error| {
            let (tls::Error::Setting { key, problem } | tls::Error::File { key, problem, .. }) =
                error;
            self.error(&key, &problem)
        })?;
        for notice in &parsed.notices {
            self.settings.add_notice(Notice::warning(notice));
        }
        Ok(parsed)
    }

    /// Names the `ssl.*` keys without an effect. Where TLS is on, one of them is likely a typo.
    fn report_unused(self, tls: &Tls) {
        let mut used = self.used.into_inner();
        used.insert("ssl.sslProvider".to_owned());
        let keys = self.settings.properties().iter().map(|(name, _)| name);
        let keys = keys.filter_map(|name| name.strip_prefix("zookeeper."));
        let unused = keys.filter(|key| key.starts_with("ssl.") && !used.contains(*key));
        let is_on = |key: &&str| match key.starts_with("ssl.quorum.") {
            true => tls.quorum.is_some() || tls.admin.is_some(),
            false => tls.client.is_some(),
        };
        let (unknown, off): (Vec<_>, Vec<_>) = unused.partition(is_on);
        let list = |keys: Vec<&str>| (!keys.is_empty()).then(|| keys.join(", "));
        let (unknown, off) = (list(unknown), list(off));
        if let Some(keys) = unknown {
            let text = format!("no effect: {keys}; check the spelling, and the store's location");
            self.settings.add_notice(Notice::warning(text));
        }
        if let Some(keys) = off {
            let text = format!("ignored: {keys} (TLS is off on the ports that they are for)");
            self.settings.add_notice(Notice::note(text));
        }
    }
}
