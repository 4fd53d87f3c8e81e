//! Loaded stores, their reload, and the rustls configuration of a connection.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{env, fmt};

use aws_lc_rs::digest::{SHA256, digest};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::{CryptoProvider, aws_lc_rs::default_provider};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection};
use rustls::{NamedGroup, SignatureScheme, SupportedCipherSuite};

use crate::certificate::{Side, name_text};
use crate::p521::P521;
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
    keys: Reloadable<Vec<Identity>>,
    trust: Reloadable<TrustStore>,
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
        let prefix = settings.purpose.prefix();
        let trust_store = match &settings.trust_store {
            None if settings.purpose == Purpose::Client => Some(system_bundle()?),
            file => file.clone(),
        };

        let key_store = settings.key_store.clone();
        let keys =
            Reloadable::load(format!("{prefix}keyStore"), key_store, store::parse_identities)?;
        let trust =
            Reloadable::load(format!("{prefix}trustStore"), trust_store, |bytes, password| {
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
        [self.keys.reload(), self.trust.reload()].into_iter().flatten().collect()
    }

    /// The chain of each usable key, leaf first.
    pub fn key_chains(&self) -> Vec<Vec<CertificateInfo>> {
        self.keys.current().iter().map(|identity| identity.chain.clone()).collect()
    }

    /// The certificates of the trust store.
    pub fn trusted_certificates(&self) -> Vec<CertificateInfo> {
        self.trust.current().certificates().cloned().collect()
    }

    /// Checks that a peer with the same trust store accepts one of the keys, as a server or as a
    /// client. Names and revocation are not checked. The error is the cause.
    pub fn check_own_trust(&self, as_server: bool) -> Result<(), String> {
        let side = if as_server { Side::Server } else { Side::Client };
        let trust = self.trust.current();
        let mut result = Err("there is no key store".to_owned());
        for identity in self.keys.current().iter() {
            if let Some((leaf, rest)) = identity.key.cert.split_first() {
                result = result.or(trust.build_path(leaf, rest, side, UnixTime::now()).map(drop));
            }
        }
        result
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
            _ => builder.with_client_cert_verifier(self.verifier(name_check)),
        };

        let mut config = builder.with_cert_resolver(self.resolver());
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
            .with_custom_certificate_verifier(self.verifier(name_check))
            .with_client_cert_resolver(self.resolver());
        config.resumption = Resumption::disabled();

        // The name is only for SNI. Java rejects one with an underscore.
        let name = ServerName::try_from(host.to_owned()).ok().filter(|_| !host.contains('_'));
        Ok((Arc::new(config), name.unwrap_or_else(|| address.into())))
    }

    fn verifier(&self, name_check: Option<NameCheck>) -> Arc<Verifier> {
        Arc::new(Verifier {
            trust: self.trust.current(),
            name_check,
            revocation: self.revocation.clone(),
            is_mandatory: self.settings.client_auth == ClientAuth::Need,
            algorithms: self.provider.signature_verification_algorithms,
        })
    }

    fn resolver(&self) -> Arc<KeyResolver> {
        Arc::new(KeyResolver { keys: self.keys.current(), suites: self.settings.suites.clone() })
    }
}

fn system_bundle() -> Result<StoreFile, Error> {
    let installed = || SYSTEM_BUNDLES.iter().map(PathBuf::from).find(|path| path.is_file());
    let path = env::var_os("SSL_CERT_FILE").map(PathBuf::from).or_else(installed);
    let problem = "not set, and the system has no CA bundle; name the file with the servers' CA";
    let path = path.ok_or_else(|| Purpose::Client.error("trustStore.location", problem))?;
    Ok(StoreFile { path, password: Password::Text(String::new()) })
}

type Parse<T> = fn(&[u8], &str) -> Result<T, String>;

/// The last good content of a store. It is empty if no file is set.
struct Reloadable<T> {
    /// The start of the store's properties, such as `ssl.keyStore`.
    key: String,
    file: Option<StoreFile>,
    parse: Parse<T>,
    current: Mutex<Arc<T>>,
    /// A hash of what the last attempt read, or why it could not read.
    last_read: Mutex<Result<Vec<u8>, Error>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<T: Default> Reloadable<T> {
    fn load(key: String, file: Option<StoreFile>, parse: Parse<T>) -> Result<Self, Error> {
        let last_read = Mutex::new(Ok(Vec::new()));
        let store = Self { key, file, parse, current: Mutex::default(), last_read };
        store.reload().transpose()?;
        Ok(store)
    }

    fn current(&self) -> Arc<T> {
        lock(&self.current).clone()
    }

    /// Returns `None` if nothing has changed.
    fn reload(&self) -> Option<Result<PathBuf, Error>> {
        let file = self.file.as_ref()?;
        let mut last_read = lock(&self.last_read);

        let read = self.read(file);
        let hash = read.as_ref().map_err(Error::clone).map(|(bytes, password)| {
            [digest(&SHA256, bytes).as_ref(), digest(&SHA256, password.as_bytes()).as_ref()]
                .concat()
        });
        if *last_read == hash {
            return None;
        }
        *last_read = hash;

        Some(read.and_then(|(bytes, password)| {
            let parsed = (self.parse)(&bytes, &password).or_else(|problem| {
                // The exact text comes first, because a store may have been made with it.
                let bare = password.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
                match file.password {
                    Password::File(_) if bare != password => (self.parse)(&bytes, bare),
                    _ => Err(problem),
                }
            });

            let parsed = parsed.map_err(|problem| self.error("location", &file.path, problem))?;
            *lock(&self.current) = Arc::new(parsed);
            Ok(file.path.clone())
        }))
    }

    fn read(&self, file: &StoreFile) -> Result<(Vec<u8>, String), Error> {
        let read = |name, path: &Path| {
            store::read_file(path).map_err(|error| {
                self.error(name, path, format!("{error}; check the path and its permissions"))
            })
        };

        let password = match &file.password {
            Password::Text(text) => text.clone(),
            Password::File(path) => {
                let text = String::from_utf8_lossy(&read("passwordPath", path)?).into_owned();
                text.strip_suffix('\n').unwrap_or(&text).to_owned()
            }
        };
        Ok((read("location", &file.path)?, password))
    }

    fn error(&self, name: &str, path: &Path, problem: String) -> Error {
        Error::File { key: format!("{}.{name}", self.key), path: path.into(), problem }
    }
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
