//! Java's `ssl.*` and `ssl.quorum.*` properties.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::cipher_suite as suite;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::{Error, Side};

/// The stores. The last two replace one of the first two for one side of a handshake.
const STORES: [&str; 4] = ["keyStore", "trustStore", "client.keyStore", "server.trustStore"];

/// What follows the name of a store in its properties.
const STORE_PROPERTIES: [&str; 4] = ["location", "password", "passwordPath", "type"];

/// The properties that are not about a store.
const OTHER_PROPERTIES: [&str; 11] = [
    "allowReverseDnsLookup",
    "ciphersuites",
    "clientAuth",
    "clientHostnameVerification",
    "context.supplier.class",
    "crl",
    "enabledProtocols",
    "handshakeDetectionTimeoutMillis",
    "hostnameVerification",
    "ocsp",
    "protocol",
];

/// The names that [`Settings::parse`] reads after the [prefix](Purpose::prefix).
pub fn property_names() -> impl Iterator<Item = String> {
    let of_store = |store| STORE_PROPERTIES.map(|name| format!("{store}.{name}"));
    STORES.into_iter().flat_map(of_store).chain(OTHER_PROPERTIES.map(str::to_owned))
}

/// The suites by IANA name. As in Java, all are enabled by default.
static SUITES: [(&str, &SupportedCipherSuite); 9] = [
    ("TLS_AES_128_GCM_SHA256", &suite::TLS13_AES_128_GCM_SHA256),
    ("TLS_AES_256_GCM_SHA384", &suite::TLS13_AES_256_GCM_SHA384),
    ("TLS_CHACHA20_POLY1305_SHA256", &suite::TLS13_CHACHA20_POLY1305_SHA256),
    ("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", &suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
    ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", &suite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
    ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", &suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
    ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", &suite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384),
    (
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
        &suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
    (
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
        &suite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
];

/// What a set of TLS settings is used for. It selects the prefix and the defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A client of ZooKeeper.
    Client,
    /// A server's port for clients.
    ClientPort,
    /// The quorum and election ports, for dialing and accepting.
    Quorum,
    /// The `x509` login at the admin server. It checks a certificate as a port for clients does,
    /// and presents none.
    AdminLogin,
}

impl Purpose {
    /// The prefix of the properties, without `zookeeper.`.
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Client | Self::ClientPort | Self::AdminLogin => "ssl.",
            Self::Quorum => "ssl.quorum.",
        }
    }

    /// The sides of a handshake that an endpoint with this purpose takes.
    pub fn sides(self) -> &'static [Side] {
        match self {
            Self::Client => &[Side::Client],
            Self::ClientPort | Self::AdminLogin => &[Side::Server],
            Self::Quorum => &[Side::Server, Side::Client],
        }
    }

    pub(crate) fn error(self, name: &str, problem: impl Into<String>) -> Error {
        Error::Setting { key: format!("{}{name}", self.prefix()), problem: problem.into() }
    }
}

/// Whether the accepting side asks for a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientAuth {
    /// It does not ask.
    None,
    /// A certificate is optional, but must be trusted if it is sent.
    Want,
    /// A trusted certificate is required.
    Need,
}

/// What happens to a peer whose certificate names another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NamePolicy {
    /// It is admitted.
    Ignore,
    /// It is admitted, and the caller should log a warning.
    Warn,
    /// It is refused.
    Enforce,
}

/// The password of a store. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub enum Password {
    /// The password itself; empty if none is set.
    Text(String),
    /// A UTF-8 file with the password. One trailing newline is dropped. If that fails, it is tried
    /// without a byte order mark and any trailing line endings.
    File(PathBuf),
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(_) => f.write_str("Text(..)"),
            Self::File(path) => f.debug_tuple("File").field(path).finish(),
        }
    }
}

/// A key store or trust store: JKS, PKCS12 or PEM, recognized by content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreFile {
    /// The start of the store's properties, such as `ssl.keyStore`.
    pub key: String,
    /// The file.
    pub path: PathBuf,
    /// The password of the store and of its keys.
    pub password: Password,
}

/// The TLS settings for one [`Purpose`].
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// What the settings are used for.
    pub purpose: Purpose,
    /// The local keys and their certificates. Servers need one.
    pub key_store: Option<StoreFile>,
    /// The trusted certificates. A client without one uses the system's CA bundle.
    pub trust_store: Option<StoreFile>,
    /// `client.keyStore`, which replaces `key_store` for the dialing side.
    pub client_key_store: Option<StoreFile>,
    /// `server.trustStore`, which replaces `trust_store` for the accepting side.
    pub server_trust_store: Option<StoreFile>,
    /// Whether the accepting side asks for a certificate.
    pub client_auth: ClientAuth,
    /// The dialing side's check, from `hostnameVerification`. It is never [`NamePolicy::Warn`].
    pub server_names: NamePolicy,
    /// The accepting side's check, which also needs `clientHostnameVerification`.
    pub client_names: NamePolicy,
    /// Whether a name check may fall back on the PTR record of the peer's address.
    pub allow_reverse_dns: bool,
    /// `fips-mode`. As in Java, it selects the name rule; it does not select FIPS cryptography.
    pub fips_mode: bool,
    /// Whether revocation is checked against the CRLs that certificates name.
    pub crl: bool,
    /// Whether revocation is checked by OCSP, with CRLs as the fallback.
    pub ocsp: bool,
    /// How long a unified quorum port waits for the first byte before it assumes plaintext.
    pub detection_timeout: Duration,
    /// The enabled suites, each of an enabled protocol version.
    pub suites: Vec<SupportedCipherSuite>,
    /// Warnings for the log, about settings that have less effect than they suggest.
    pub notices: Vec<String>,
}

impl Settings {
    /// Parses the settings. `property` gets names without `zookeeper.`, such as
    /// `ssl.keyStore.location` and `fips-mode`. No file is read.
    pub fn parse(
        purpose: Purpose,
        property: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, Error> {
        let mut parser = Parser { purpose, property, notices: Vec::new() };
        if parser.get("context.supplier.class").is_some() {
            let problem = "Java classes cannot be loaded; remove it and set keyStore.location";
            return Err(purpose.error("context.supplier.class", problem));
        }

        let is_quorum = purpose == Purpose::Quorum;
        let fips_mode = parse_flag("fips-mode", property("fips-mode"), true)?;
        let (server_names, client_names) = parser.name_policies(fips_mode)?;
        let settings = Self {
            purpose,
            key_store: parser.store("keyStore")?.filter(|_| purpose != Purpose::AdminLogin),
            trust_store: parser.store("trustStore")?,
            client_key_store: parser.store_of(Side::Client, "client.keyStore")?,
            server_trust_store: parser.store_of(Side::Server, "server.trustStore")?,
            client_auth: parser.client_auth()?,
            server_names,
            client_names,
            allow_reverse_dns: parser.flag("allowReverseDnsLookup", is_quorum)?,
            fips_mode,
            crl: parser.flag("crl", false)?,
            ocsp: parser.flag("ocsp", false)?,
            detection_timeout: parser.detection_timeout()?,
            suites: parser.suites()?,
            notices: parser.notices,
        };

        settings.require_stores()?;
        Ok(settings)
    }

    /// Java starts without these stores and then fails every handshake, or trusts every public CA
    /// to name members (C-060).
    fn require_stores(&self) -> Result<(), Error> {
        let purpose = self.purpose;
        if matches!(purpose, Purpose::ClientPort | Purpose::Quorum) && self.key_store.is_none() {
            let problem = "not set; name the file with this server's key and certificate";
            return Err(purpose.error("keyStore.location", problem));
        }

        let problem = match purpose {
            Purpose::Quorum if self.server_trust_store.is_some() => {
                "not set; name the file with the CA of the members' server certificates, which \
                 may be the system's bundle"
            }
            Purpose::Quorum => "not set; name the file with the members' CA or certificates",
            Purpose::ClientPort if self.client_auth == ClientAuth::Need => {
                "not set; name the file with the clients' CA, or set ssl.clientAuth=none"
            }
            Purpose::ClientPort | Purpose::Client | Purpose::AdminLogin => return Ok(()),
        };
        match purpose.sides().iter().all(|side| self.trust_store_of(*side).is_some()) {
            true => Ok(()),
            false => Err(purpose.error("trustStore.location", problem)),
        }
    }

    /// The store with the certificate that this endpoint presents when it is on `side`.
    pub fn key_store_of(&self, side: Side) -> Option<&StoreFile> {
        let own = self.client_key_store.as_ref().filter(|_| side == Side::Client);
        own.or(self.key_store.as_ref())
    }

    /// The store by which this endpoint judges its peer when it is on `side`.
    pub fn trust_store_of(&self, side: Side) -> Option<&StoreFile> {
        let own = self.server_trust_store.as_ref().filter(|_| side == Side::Server);
        own.or(self.trust_store.as_ref())
    }

    /// Whether the dialing side checks the server's name.
    pub fn checks_server_name(&self) -> bool {
        self.server_names == NamePolicy::Enforce
    }

    /// Whether the accepting side checks the name in a client's certificate.
    pub fn checks_client_name(&self) -> bool {
        self.client_names == NamePolicy::Enforce
    }

    /// The protocol versions that have an enabled suite.
    pub fn versions(&self) -> Vec<&'static SupportedProtocolVersion> {
        let is_used = |version: &_| self.suites.iter().any(|suite| suite.version() == *version);
        [&TLS13, &TLS12].into_iter().filter(is_used).collect()
    }
}

/// Java reads any other word as false, which would silently turn a check off (C-060).
fn parse_flag(key: &str, value: Option<String>, default: bool) -> Result<bool, Error> {
    match value.map(|value| value.trim().to_ascii_lowercase()).as_deref() {
        None | Some("") => Ok(default),
        Some("true") => Ok(true),
        Some("false") => Ok(false),
        Some(_) => Err(Error::Setting { key: key.into(), problem: "use true or false".into() }),
    }
}

struct Parser<'a> {
    purpose: Purpose,
    property: &'a dyn Fn(&str) -> Option<String>,
    notices: Vec<String>,
}

impl Parser<'_> {
    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.purpose.prefix())
    }

    fn get(&self, name: &str) -> Option<String> {
        let value = (self.property)(&self.key(name))?;
        Some(value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn flag(&self, name: &str, default: bool) -> Result<bool, Error> {
        parse_flag(&self.key(name), self.get(name), default)
    }

    /// Returns the policies of the dialing and the accepting side.
    fn name_policies(&self, fips_mode: bool) -> Result<(NamePolicy, NamePolicy), Error> {
        let any = "hostnameVerification";
        let clients = "clientHostnameVerification";
        let is_quorum = self.purpose == Purpose::Quorum;
        let checks_servers = self.flag(any, true)?;
        let checks_clients = self.flag(clients, is_quorum)? && checks_servers;

        // The accepting side knows only a source address, which NAT or a new pod changes. Before
        // 3.9.6, members checked no names in FIPS mode, so enforcing a mere default there could
        // cost the quorum (C-170). A store for one side is newer, and often stands beside a public
        // CA, whose certificates only their names tell apart.
        let is_unset = |name| self.get(name).is_none();
        let enforcing = [any, clients, "client.keyStore.location", "server.trustStore.location"];
        let is_default = is_quorum && fips_mode && enforcing.into_iter().all(is_unset);
        let policy = |is_on, is_default| match (is_on, is_default) {
            (false, _) => NamePolicy::Ignore,
            (true, true) => NamePolicy::Warn,
            (true, false) => NamePolicy::Enforce,
        };
        Ok((policy(checks_servers, false), policy(checks_clients, is_default)))
    }

    fn store(&self, store: &str) -> Result<Option<StoreFile>, Error> {
        let Some(path) = self.get(&format!("{store}.location")) else { return Ok(None) };

        let type_key = format!("{store}.type");
        let kind = self.get(&type_key).map(|kind| kind.to_ascii_uppercase());
        if !matches!(kind.as_deref(), None | Some("JKS" | "PKCS12" | "PEM")) {
            let problem = "use JKS, PKCS12 or PEM; keytool -importkeystore converts other stores";
            return Err(self.purpose.error(&type_key, problem));
        }

        let text = (self.property)(&self.key(&format!("{store}.password")));
        let password = match self.get(&format!("{store}.passwordPath")) {
            Some(path) => Password::File(path.into()),
            None => Password::Text(text.unwrap_or_default()),
        };
        Ok(Some(StoreFile { key: self.key(store), path: path.into(), password }))
    }

    /// Reads a store that only `side` uses. Servers and clients often share their JVM flags.
    fn store_of(&self, side: Side, store: &str) -> Result<Option<StoreFile>, Error> {
        if self.purpose.sides().contains(&side) { self.store(store) } else { Ok(None) }
    }

    fn client_auth(&self) -> Result<ClientAuth, Error> {
        match self.get("clientAuth").map(|value| value.to_ascii_lowercase()).as_deref() {
            None | Some("need") => Ok(ClientAuth::Need),
            Some("want") => Ok(ClientAuth::Want),
            Some("none") => Ok(ClientAuth::None),
            Some(_) => Err(self.purpose.error("clientAuth", "use need, want or none")),
        }
    }

    fn detection_timeout(&self) -> Result<Duration, Error> {
        let name = "handshakeDetectionTimeoutMillis";
        match self.get(name).map_or(Ok(0), |value| value.parse::<i32>()) {
            Ok(ms @ 1..) => Ok(Duration::from_millis(ms.unsigned_abs().into())),
            Ok(_) => Ok(Duration::from_secs(5)),
            Err(_) => Err(self.purpose.error(name, "use a number of milliseconds")),
        }
    }

    fn versions(&mut self) -> Result<Vec<&'static SupportedProtocolVersion>, Error> {
        let protocol = self.get("protocol");
        let (key, list) = match (self.get("enabledProtocols"), protocol.as_deref(), self.purpose) {
            (Some(list), _, _) => ("enabledProtocols", list),
            (None, None | Some("TLS"), _)
            | (None, Some("TLSv1.3"), Purpose::Quorum)
            | (
                None,
                Some("TLSv1.2"),
                Purpose::Client | Purpose::ClientPort | Purpose::AdminLogin,
            ) => {
                return Ok(vec![&TLS13, &TLS12]);
            }
            // `ssl.protocol=TLSv1.3` excludes 1.2, as it does in Java before 3.9.6 (C-066).
            (None, Some(protocol), _) => ("protocol", protocol.to_owned()),
        };

        let versions = self.select(key, &list, |name| match name {
            "TLSv1.3" => Some(&TLS13),
            "TLSv1.2" => Some(&TLS12),
            _ => None,
        });
        if versions.is_empty() {
            return Err(self.purpose.error(key, "use TLSv1.3 or TLSv1.2"));
        }
        Ok(versions)
    }

    fn suites(&mut self) -> Result<Vec<SupportedCipherSuite>, Error> {
        let versions = self.versions()?;
        let mut suites = match self.get("ciphersuites") {
            Some(list) => self.select("ciphersuites", &list, |name| {
                SUITES.iter().find(|suite| suite.0 == name).map(|suite| *suite.1)
            }),
            None => SUITES.iter().map(|suite| *suite.1).collect(),
        };
        suites.retain(|suite| versions.contains(&suite.version()));

        if suites.is_empty() {
            let usable = SUITES.iter().filter(|suite| versions.contains(&suite.1.version()));
            let names: Vec<_> = usable.map(|suite| suite.0).collect();
            let problem = format!(
                "no suite is usable with the enabled protocols; add one of {}",
                names.join(", ")
            );
            return Err(self.purpose.error("ciphersuites", problem));
        }
        Ok(suites)
    }

    /// Looks up each name of a list. Unsupported ones are skipped with a notice (C-062).
    fn select<T>(&mut self, name: &str, list: &str, find: impl Fn(&str) -> Option<T>) -> Vec<T> {
        let items = || list.split(',').map(str::trim).filter(|item| !item.is_empty());
        let skipped: Vec<_> = items().filter(|item| find(item).is_none()).collect();
        if !skipped.is_empty() {
            let notice = format!("{}: skipped unsupported {}", self.key(name), skipped.join(", "));
            self.notices.push(notice);
        }
        items().filter_map(&find).collect()
    }
}
