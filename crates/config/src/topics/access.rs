//! Authentication of clients: the providers, and the schemes that are enforced.

use std::fmt;

use node::{AuthPolicy, SessionAccess};
use tree::{Authenticator, DigestAlgorithm};

use super::prelude::*;
use super::sasl::{ALLOW_FAILED, ClientSasl, REQUIRE_SASL};

topic! { "Authentication";
    /// Skip all ACL checks.
    SKIP_ACL: Text = property("skipACL").text("yes, no", "no");
    /// Enable the `digest` scheme.
    DIGEST_PROVIDER: Flag = property("DigestAuthenticationProvider.enabled").flag(true);
    /// Hash of digest ids: SHA1, or SHA or SHA3 with -224, -256, -384 or -512.
    DIGEST_ALG: Raw = property("DigestAuthenticationProvider.digestAlg").raw("algorithm", "`SHA1`");
    /// Digest id of the superuser, who passes every ACL check.
    SUPER_DIGEST: Raw = property("DigestAuthenticationProvider.superDigest")
        .raw("user:hash", "none");
    /// Enable Apache's SASL, X509, digest, IP or ensemble provider. Any other class gets a warning.
    PROVIDERS: Raw = property("authProvider.*").raw("class name", "none");
    /// Names of this ensemble, separated by commas. A client that sends another name with the
    /// `ensemble` scheme is disconnected.
    ENSEMBLE_NAMES: Raw = property("ensembleAuthName").raw("list", "none");
    /// Serve only clients that have authenticated with one of `enforce.auth.schemes`.
    ENFORCE: Strict = property("enforce.auth.enabled").strict();
    /// Schemes for `enforce.auth.enabled`, separated by commas. Each needs a provider.
    ENFORCED_SCHEMES: Raw = property("enforce.auth.schemes").raw("list", "none");
    /// SASL user to whom a new tree's `/`, `/zookeeper` and `/zookeeper/quota` are restricted,
    /// before any client can write. Set it on every voter. It has no effect once `/` has had a
    /// child or another ACL.
    INITIAL_OWNER: Raw = property("rookeeper.initialOwner").raw("id", "none");
    /// What clients on a loopback address may do with [all
    /// sessions](../operations/client-limits.md#sessions). The superuser may always list and close
    /// them.
    LOOPBACK_ACCESS: Raw = property("rookeeper.loopbackSessionAccess")
        .raw("none, list, close", "`none`; without a file `close`, or `list` with a superuser");
    /// The server's own user and root are [superusers on this
    /// machine](../operations/incidents.md#local-operators), through `--config`.
    LOCAL_OPERATORS: Flag = property("rookeeper.localOperators").flag(true);
}

/// The package of Apache's providers.
const PROVIDER_PACKAGE: &str = "org.apache.zookeeper.server.auth.";

/// ACL and authentication settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub skip_acl: bool,
    pub has_local_operators: bool,
    pub digest_provider_enabled: bool,
    pub digest_alg: DigestAlgorithm,
    pub super_digest: Option<Secret>,
    /// `None` if the `ensemble` scheme is off, and empty if it accepts every name.
    pub ensemble_names: Option<Vec<String>>,
    pub sasl: ClientSasl,
    pub policy: AuthPolicy,
}

impl Access {
    pub(crate) fn read(settings: &Settings, has_x509_scheme: bool) -> Result<Self, ConfigError> {
        let split = |it: Setting| it.value.split(',').map(|name| name.trim().to_owned()).collect();
        let names = settings.get(&ENSEMBLE_NAMES).map(split);
        let mut access = Self {
            skip_acl: settings
                .yes_or_no(&SKIP_ACL, "ACL checks are disabled, so every client has full access"),
            digest_provider_enabled: settings.get(&DIGEST_PROVIDER)
                || is_registered(settings, "Digest"),
            has_local_operators: settings.get(&LOCAL_OPERATORS),
            digest_alg: digest_alg(settings)?,
            super_digest: settings.value(&SUPER_DIGEST).map(Secret::new),
            ensemble_names: names.or_else(|| is_registered(settings, "Ensemble").then(Vec::new)),
            sasl: ClientSasl::read(settings, is_registered(settings, "SASL"))?,
            policy: AuthPolicy::default(),
        };

        let required_schemes = required_schemes(settings, |scheme| match scheme {
            "ip" => true,
            "digest" => access.digest_provider_enabled,
            "sasl" => access.sasl.scheme.is_some(),
            "x509" => has_x509_scheme,
            "ensemble" => access.ensemble_names.is_some(),
            _ => false,
        })?;
        let allow_sasl_failure = settings.get(&ALLOW_FAILED);

        if required_schemes.is_empty() {
            let text =
                "this requires nothing, in ZooKeeper either; set sessionRequireClientSASLAuth=true";
            settings.warn(&super::inactive::REQUIRE_SCHEME, text);
        }

        check_unknown_providers(settings, &required_schemes)?;
        access.sasl.warn_if_unusable(settings, required_schemes.iter().any(|it| it == "sasl"));

        let loopback_access = loopback_access(settings, &access)?;
        let initial_owner = initial_owner(settings, &access.sasl)?;
        access.policy =
            AuthPolicy { required_schemes, allow_sasl_failure, loopback_access, initial_owner };
        Ok(access)
    }

    /// True if clients on this machine may see other sessions, as on a server without a file.
    #[must_use]
    pub fn trusts_loopback(&self) -> bool {
        self.policy.loopback_access != SessionAccess::None
    }
}

/// A proxy or sidecar makes remote clients look local, so a server with a file trusts no address
/// unless it is told to (C-195).
fn loopback_access(settings: &Settings, access: &Access) -> Result<SessionAccess, ConfigError> {
    let has_superuser = access.super_digest.is_some()
        || !access.sasl.super_users.is_empty()
        || settings.find(&super::tls::SUPER_USER).is_some();
    match settings.get(&LOOPBACK_ACCESS) {
        None if settings.path().is_some() => Ok(SessionAccess::None),
        None if has_superuser => Ok(SessionAccess::List),
        None => Ok(SessionAccess::Close),
        Some(setting) => match setting.value.trim().to_ascii_lowercase().as_str() {
            "none" => Ok(SessionAccess::None),
            "list" => Ok(SessionAccess::List),
            "close" => Ok(SessionAccess::Close),
            _ => Err(setting.invalid("write none, list or close")),
        },
    }
}

/// An id that no ACL can hold is an error, because the tree would stay open.
fn initial_owner(settings: &Settings, sasl: &ClientSasl) -> Result<Option<String>, ConfigError> {
    let Some(setting) = settings.get(&INITIAL_OWNER) else { return Ok(None) };
    let schemes = Authenticator { sasl: sasl.scheme.clone(), ..Authenticator::default() };

    if !schemes.supports("sasl") {
        let provider = format!("{PROVIDER_PACKAGE}SASLAuthenticationProvider");
        Err(setting.invalid(format!("it needs authProvider.sasl={provider}")))
    } else if setting.value.is_empty() || !schemes.is_valid_id("sasl", &setting.value) {
        Err(setting.invalid("write a SASL user or a Kerberos principal"))
    } else {
        Ok(Some(setting.value))
    }
}

/// The short name of the class, if it is one of Apache's providers.
fn provider_name(provider: &Setting) -> Option<&str> {
    let class = provider.value.trim().strip_prefix(PROVIDER_PACKAGE)?;
    let name = class.strip_suffix("AuthenticationProvider")?;
    matches!(name, "SASL" | "X509" | "Digest" | "IP" | "Ensemble").then_some(name)
}

pub(crate) fn is_registered(settings: &Settings, name: &str) -> bool {
    settings.matching(&PROVIDERS).any(|provider| provider_name(&provider) == Some(name))
}

/// Warns of each class that is not Apache's. Its scheme has no provider, so it admits no client.
/// But the class may have replaced a scheme whose own provider admits every client (C-075).
fn check_unknown_providers(settings: &Settings, required: &[String]) -> Result<(), ConfigError> {
    for provider in settings.matching(&PROVIDERS).filter(|it| provider_name(it).is_none()) {
        if let Some(open) = required.iter().find(|it| matches!(it.as_str(), "digest" | "ip")) {
            return Err(provider.invalid(format!(
                "unknown provider, and without it the enforced scheme {open:?} admits every \
                 client; enforce sasl or x509, or remove this key"
            )));
        }
        settings.add_notice(provider.warning(format!(
            "unknown provider, so its scheme is denied; the known ones are \
             {PROVIDER_PACKAGE}NAMEAuthenticationProvider with SASL, X509, Digest, IP or Ensemble"
        )));
    }
    Ok(())
}

/// A typo in a switch is an error, because it would admit every client (C-076).
fn required_schemes(
    settings: &Settings,
    has_provider: impl Fn(&str) -> bool,
) -> Result<Vec<String>, ConfigError> {
    let switch = |key: &Strict| settings.get(key).map(|_| settings.enabled(key));
    let (setting, list) = match (switch(&REQUIRE_SASL)?, switch(&ENFORCE)?) {
        (Some(setting), _) => (setting, "sasl".to_owned()),
        (None, None) => return Ok(Vec::new()),
        (None, Some(enabled)) => {
            let remedy = "list the schemes in enforce.auth.schemes";
            let list = settings.get(&ENFORCED_SCHEMES).ok_or_else(|| enabled.invalid(remedy))?;
            (list.clone(), list.value)
        }
    };

    // Java's `split` drops empty names at the end.
    let schemes = list.trim_end_matches(',').split(',').map(|scheme| scheme.trim().to_owned());
    let schemes: Vec<String> = schemes.collect();
    match schemes.iter().find(|scheme| !has_provider(scheme)) {
        Some(scheme) => Err(setting.invalid(format!(
            "the scheme {scheme:?} has no provider; register one with authProvider.NAME"
        ))),
        None => Ok(schemes),
    }
}

/// Java accepts the names with or without the dash, in any case.
fn digest_alg(settings: &Settings) -> Result<DigestAlgorithm, ConfigError> {
    let Some(setting) = settings.get(&DIGEST_ALG) else { return Ok(DigestAlgorithm::default()) };
    match setting.value.to_ascii_uppercase().replacen("SHA-", "SHA", 1).as_str() {
        "SHA" | "SHA1" => Ok(DigestAlgorithm::Sha1),
        "SHA224" => Ok(DigestAlgorithm::Sha224),
        "SHA256" => Ok(DigestAlgorithm::Sha256),
        "SHA384" => Ok(DigestAlgorithm::Sha384),
        "SHA512" => Ok(DigestAlgorithm::Sha512),
        "SHA3-224" => Ok(DigestAlgorithm::Sha3_224),
        "SHA3-256" => Ok(DigestAlgorithm::Sha3_256),
        "SHA3-384" => Ok(DigestAlgorithm::Sha3_384),
        "SHA3-512" => Ok(DigestAlgorithm::Sha3_512),
        _ => Err(setting.invalid("write SHA1, or SHA or SHA3 with -224, -256, -384 or -512")),
    }
}

/// A value that must not be logged. `Debug` prints a placeholder.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a value so that it cannot be printed by accident.
    #[must_use]
    pub fn new(value: impl Into<String>) -> Self {
        Self(value.into())
    }

    /// Returns the secret, for comparing credentials.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}
