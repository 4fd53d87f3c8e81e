//! Loaded stores, and the rustls configuration of a connection.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::{env, fmt};

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::{CryptoProvider, aws_lc_rs::default_provider};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection};
use rustls::{NamedGroup, SignatureScheme, SupportedCipherSuite};

use crate::certificate::{Side, name_text};
use crate::p521::P521;
use crate::reloadable::Stores;
use crate::store::{self, Identity};
use crate::verify::Verifier;
use crate::verify::names::NameCheck;
use crate::verify::path::TrustStore;
use crate::verify::revocation::RevocationChecker;
use crate::{CertificateInfo, ClientAuth, Error, Password, Purpose, Settings, StoreFile};

/// Where systems keep their CA bundle.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// TLS settings with their stores loaded.
pub struct Context {
    settings: Settings,
    provider: Arc<CryptoProvider>,
    keys: Stores<Vec<Identity>>,
    trust: Stores<TrustStore>,
    revocation: Option<Arc<RevocationChecker>>,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Context {
    /// Reads the stores. This blocks, for up to a second with a strongly encrypted one.
    pub fn load(settings: Settings) -> Result<Self, Error> {
        let bundle = match &settings.trust_store {
            None if settings.purpose == Purpose::Client => Some(system_bundle()?),
            _ => None,
        };

        // A store that no side of this purpose uses is not read, so it need not exist.
        let if_taken = |side| settings.purpose.sides().contains(&side).then_some(side);
        let keys_of = |side| settings.key_store_of(if_taken(side)?);
        let trust_of = |side| settings.trust_store_of(if_taken(side)?).or(bundle.as_ref());

        let keys =
            Stores::load(keys_of(Side::Server), keys_of(Side::Client), store::parse_identities)?;
        let trust =
            Stores::load(trust_of(Side::Server), trust_of(Side::Client), |bytes, password| {
                TrustStore::new(store::parse_trusted(bytes, password)?)
            })?;

        let mut provider =
            CryptoProvider { cipher_suites: settings.suites.clone(), ..default_provider() };
        // The curves get Java's order. A Java server would otherwise take P-384, which costs it
        // several times as much CPU as X25519.
        provider.kx_groups.sort_by_key(|group| group.name() == NamedGroup::secp384r1);
        provider.kx_groups.push(&P521);

        let revocation =
            (settings.crl || settings.ocsp).then(|| RevocationChecker::new(settings.ocsp));
        Ok(Self {
            settings,
            provider: provider.into(),
            keys,
            trust,
            revocation: revocation.map(Arc::new),
        })
    }

    /// The settings that were loaded.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Reads the stores again, and returns an outcome for each whose content or password changed:
    /// its path if new connections now use it, or why the previous content stays in use. Each
    /// change is reported once. Comparing content also catches a swapped symlink (C-063).
    pub fn reload(&self) -> Vec<Result<PathBuf, Error>> {
        self.keys.reload().chain(self.trust.reload()).collect()
    }

    /// The errors of the stores whose last reload has failed. [`Context::load`] would fail too.
    pub fn reload_failures(&self) -> Vec<Error> {
        self.keys.failures().chain(self.trust.failures()).collect()
    }

    /// The chain of each usable key that this endpoint has for `side`, leaf first.
    pub fn key_chains(&self, side: Side) -> Vec<Vec<CertificateInfo>> {
        self.keys.current(side).iter().map(|identity| identity.chain.clone()).collect()
    }

    /// The certificates that this endpoint trusts when it is on `side`.
    pub fn trusted_certificates(&self, side: Side) -> Vec<CertificateInfo> {
        self.trust.current(side).certificates().cloned().collect()
    }

    /// Checks that a peer with the same settings accepts one of the keys for `side`. Names and
    /// revocation are not checked. The error is the cause.
    pub fn check_own_trust(&self, side: Side) -> Result<(), String> {
        let trust = self.trust.current(match side {
            Side::Server => Side::Client,
            Side::Client => Side::Server,
        });
        let mut result = Err("there is no key store".to_owned());
        for identity in self.keys.current(side).iter() {
            if let Some((leaf, rest)) = identity.key.cert.split_first() {
                result = result.or(trust.build_path(leaf, rest, side, UnixTime::now()).map(drop));
            }
        }
        result
    }

    /// Whether this endpoint trusts a client's chain, leaf first, that another endpoint has received.
    /// No name is checked. It blocks while it checks revocation.
    pub fn trusts_client(&self, chain: &[CertificateDer<'_>]) -> bool {
        let verifier = self.verifier(Side::Server, None);
        chain.split_first().is_some_and(|(leaf, rest)| {
            verifier.verify(leaf, rest, Side::Client, UnixTime::now()).is_ok()
        })
    }

    /// Whether a handshake can wait for DNS, a CRL or an OCSP responder, for several seconds. If
    /// so, call `process_new_packets` on a thread that may block until the handshake is done.
    pub fn may_block(&self) -> bool {
        let settings = &self.settings;
        let checks_names = settings.checks_server_name() || settings.checks_client_name();
        self.revocation.is_some() || (settings.allow_reverse_dns && checks_names)
    }

    /// Starts the server side of a connection from `peer`.
    pub fn accept(&self, peer: IpAddr) -> Result<ServerConnection, rustls::Error> {
        ServerConnection::new(self.server_config(peer)?)
    }

    /// What [`accept`](Self::accept) passes to rustls. It is valid for this one peer only.
    pub fn server_config(&self, peer: IpAddr) -> Result<Arc<ServerConfig>, rustls::Error> {
        let settings = &self.settings;
        let name_check =
            settings.checks_client_name().then(|| NameCheck::of_client(settings, peer));

        let builder = ServerConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&settings.versions())?;
        let builder = match settings.client_auth {
            ClientAuth::None => builder.with_no_client_auth(),
            _ => builder.with_client_cert_verifier(self.verifier(Side::Server, name_check)),
        };

        let mut config = builder.with_cert_resolver(self.resolver(Side::Server));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// Starts the client side of a connection to `host`, which was reached at `address`.
    pub fn connect(&self, host: &str, address: IpAddr) -> Result<ClientConnection, rustls::Error> {
        let (config, name) = self.client_config(host, address)?;
        ClientConnection::new(config, name)
    }

    /// What [`connect`](Self::connect) passes to rustls. It is valid for this one peer only.
    pub fn client_config(
        &self,
        host: &str,
        address: IpAddr,
    ) -> Result<(Arc<ClientConfig>, ServerName<'static>), rustls::Error> {
        let settings = &self.settings;
        let name_check = settings
            .checks_server_name()
            .then(|| NameCheck::of_server(settings, host, Some(address)));

        let mut config = ClientConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&settings.versions())?
            .dangerous()
            .with_custom_certificate_verifier(self.verifier(Side::Client, name_check))
            .with_client_cert_resolver(self.resolver(Side::Client));
        config.resumption = Resumption::disabled();

        // The name is only for SNI. Java rejects one with an underscore.
        let name = ServerName::try_from(host.to_owned()).ok().filter(|_| !host.contains('_'));
        Ok((Arc::new(config), name.unwrap_or_else(|| address.into())))
    }

    fn verifier(&self, side: Side, name_check: Option<NameCheck>) -> Arc<Verifier> {
        Arc::new(Verifier {
            trust: self.trust.current(side),
            name_check,
            revocation: self.revocation.clone(),
            is_mandatory: self.settings.client_auth == ClientAuth::Need,
            algorithms: self.provider.signature_verification_algorithms,
        })
    }

    fn resolver(&self, side: Side) -> Arc<KeyResolver> {
        Arc::new(KeyResolver {
            keys: self.keys.current(side),
            suites: self.settings.suites.clone(),
        })
    }
}

fn system_bundle() -> Result<StoreFile, Error> {
    let installed = || SYSTEM_BUNDLES.iter().map(PathBuf::from).find(|path| path.is_file());
    let path = env::var_os("SSL_CERT_FILE").map(PathBuf::from).or_else(installed);
    let problem = "not set, and the system has no CA bundle; name the file with the servers' CA";
    let path = path.ok_or_else(|| Purpose::Client.error("trustStore.location", problem))?;
    let key = "ssl.trustStore".to_owned();
    Ok(StoreFile { key, path, password: Password::Text(String::new()) })
}

/// Picks among several keys as Java does: one that the peer can use, preferably valid now.
#[derive(Debug)]
struct KeyResolver {
    keys: Arc<Vec<Identity>>,
    suites: Vec<SupportedCipherSuite>,
}

impl KeyResolver {
    fn pick(
        &self,
        schemes: &[SignatureScheme],
        side: Side,
        is_wanted: impl Fn(&Identity) -> bool,
    ) -> Option<Arc<CertifiedKey>> {
        let now = UnixTime::now().as_secs().cast_signed();
        let usable = self.keys.iter().filter(|own| own.key.key.choose_scheme(schemes).is_some());
        let best = usable.max_by_key(|own| {
            let leaf = own.chain.first();
            let allows = |leaf: &CertificateInfo| match side {
                Side::Server => leaf.allows_server,
                Side::Client => leaf.allows_client,
            };
            (is_wanted(own), leaf.map(|leaf| (allows(leaf), leaf.is_valid_at(now), leaf.not_after)))
        });
        best.map(|own| own.key.clone())
    }
}

impl ResolvesServerCert for KeyResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.pick(hello.signature_schemes(), Side::Server, |own| {
            self.suites.iter().any(|suite| {
                hello.cipher_suites().contains(&suite.suite())
                    && suite.usable_for_signature_algorithm(own.key.key.algorithm())
            })
        })
    }
}

impl ResolvesClientCert for KeyResolver {
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let issuers: Vec<_> = issuers.iter().filter_map(|der| name_text(der)).collect();
        self.pick(schemes, Side::Client, |own| {
            own.chain.iter().any(|link| issuers.contains(&link.issuer))
        })
    }

    fn has_certs(&self) -> bool {
        !self.keys.is_empty()
    }
}
