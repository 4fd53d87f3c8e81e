//! Authentication of clients: the providers in `authProvider.*`, the SASL login and enforcement.

use node::AuthPolicy;
use sasl::{Jaas, Mechanism, Section, ServerLogin, Service};
use tree::SaslScheme;

use super::error::ConfigError;
use super::notice::Notice;
use formats::number::{is_boolean, is_true};
use super::server_config::{Access, ServerConfig};
use super::settings::{Setting, Settings};

/// The package of Apache's providers.
pub(crate) const PROVIDER_PACKAGE: &str = "org.apache.zookeeper.server.auth.";

/// SASL on the client port.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientSasl {
    /// The server's credentials. `None` if no JAAS file has the server's section.
    pub login: Option<SaslLogin>,
    /// The `sasl` ACL scheme, if its provider is registered.
    pub scheme: Option<SaslScheme>,
    /// `superUser` and `superUser.*`.
    pub super_users: Vec<String>,
}

/// A login, which equals another if their JAAS sections do.
#[derive(Debug, Clone)]
pub struct SaslLogin {
    section: Section,
    /// The credentials with which clients are accepted.
    pub server: ServerLogin,
}

impl PartialEq for SaslLogin {
    fn eq(&self, other: &Self) -> bool {
        self.section == other.section
    }
}

impl Eq for SaslLogin {}

impl SaslLogin {
    /// The server's Kerberos principal, if it has one.
    pub fn principal(&self) -> Option<&str> {
        self.section.principal()
    }

    /// The only mechanism that clients can use.
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        self.server.mechanism()
    }
}

impl Access {
    /// Registers the classes in `authProvider.*`.
    pub(crate) fn apply_providers(&mut self, settings: &Settings) {
        let value = |name| settings.property(name).map(|setting| setting.value);
        self.ensemble_names = value("zookeeper.ensembleAuthName")
            .map(|names| names.split(',').map(|name| name.trim().to_owned()).collect());
        for provider in with_prefix(settings, "zookeeper.authProvider.") {
            match provider.value.trim().strip_prefix(PROVIDER_PACKAGE) {
                Some("EnsembleAuthenticationProvider") => {
                    self.ensemble_names.get_or_insert_default();
                }
                Some("DigestAuthenticationProvider") => self.digest_provider_enabled = true,
                Some("SASLAuthenticationProvider") => {
                    let any_user_id = value("zookeeper.letAnySaslUserDoX");
                    self.sasl.scheme = Some(SaslScheme { any_user_id });
                }
                // `ip` is always on, and the TLS settings look for the X509 provider.
                _ => {}
            }
        }
    }
}

/// Warns of each class that is not Apache's. Its scheme has no provider, so it admits no client.
/// But the class may have replaced a scheme whose own provider admits every client (C-075).
fn check_unknown_providers(
    settings: &mut Settings,
    required: &[String],
) -> Result<(), ConfigError> {
    for provider in with_prefix(settings, "zookeeper.authProvider.") {
        let class = provider.value.trim().strip_prefix(PROVIDER_PACKAGE);
        let name = class.and_then(|class| class.strip_suffix("AuthenticationProvider"));
        if matches!(name, Some("SASL" | "X509" | "Digest" | "IP" | "Ensemble")) {
            continue;
        }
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

impl ServerConfig {
    /// Reads the SASL login and the enforcement. The providers and TLS must have been applied.
    pub(crate) fn apply_client_auth(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        let super_users = settings.property("zookeeper.superUser").into_iter();
        let super_users = super_users.chain(with_prefix(settings, "zookeeper.superUser."));
        self.access.sasl.super_users = super_users.map(|setting| setting.value).collect();
        self.access.sasl.login = login(settings)?;
        self.access.policy = AuthPolicy {
            required_schemes: self.required_schemes(settings)?,
            allow_sasl_failure: settings.flag("zookeeper.allowSaslFailedClients", false),
        };
        check_unknown_providers(settings, &self.access.policy.required_schemes)?;
        let is_required = self.access.policy.required_schemes.iter().any(|scheme| scheme == "sasl");
        let warning = match &self.access.sasl.login {
            None if is_required => {
                "SASL is required, but no client can authenticate with it; set \
                 -Djava.security.auth.login.config to a JAAS file that has the server's section"
            }
            None if self.access.sasl.scheme.is_some() => {
                "the SASL provider is registered, but no client can authenticate with it; set \
                 -Djava.security.auth.login.config to a JAAS file that has the server's section"
            }
            Some(_) if self.access.sasl.scheme.is_none() => {
                "clients can authenticate with SASL, but ACLs cannot name them; set \
                 authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
            }
            _ => return Ok(()),
        };
        settings.add_notice(Notice::warning(warning));
        Ok(())
    }

    fn required_schemes(&self, settings: &Settings) -> Result<Vec<String>, ConfigError> {
        let sasl_only = switch(settings, "zookeeper.sessionRequireClientSASLAuth")?;
        let (setting, list) = match (sasl_only, switch(settings, "zookeeper.enforce.auth.enabled")?)
        {
            (Some(setting), _) => (setting, "sasl".to_owned()),
            (None, None) => return Ok(Vec::new()),
            (None, Some(enabled)) => {
                let remedy = "list the schemes in enforce.auth.schemes";
                let list = settings.property("zookeeper.enforce.auth.schemes");
                let list = list.ok_or_else(|| enabled.invalid(remedy))?;
                (list.clone(), list.value)
            }
        };
        // Java's `split` drops empty names at the end.
        let schemes = list.trim_end_matches(',').split(',').map(|scheme| scheme.trim().to_owned());
        let schemes: Vec<String> = schemes.collect();
        match schemes.iter().find(|scheme| !self.has_provider(scheme)) {
            Some(scheme) => Err(setting.invalid(format!(
                "the scheme {scheme:?} has no provider; register one with authProvider.NAME"
            ))),
            None => Ok(schemes),
        }
    }

    fn has_provider(&self, scheme: &str) -> bool {
        match scheme {
            "ip" => true,
            "digest" => self.access.digest_provider_enabled,
            "sasl" => self.access.sasl.scheme.is_some(),
            "x509" => self.tls.has_x509_scheme,
            "ensemble" => self.access.ensemble_names.is_some(),
            _ => false,
        }
    }
}

/// Returns the setting if it is `true`. Java reads a typo as `false`, which would admit every
/// client (C-076).
fn switch(settings: &Settings, name: &str) -> Result<Option<Setting>, ConfigError> {
    match settings.property(name) {
        Some(setting) if !is_boolean(&setting.value) => Err(setting.invalid("write true or false")),
        setting => Ok(setting.filter(|setting| is_true(&setting.value))),
    }
}

fn with_prefix(settings: &Settings, prefix: &str) -> Vec<Setting> {
    let names = settings.properties().iter().filter(|(name, _)| name.starts_with(prefix));
    names.filter_map(|(name, _)| settings.property(name)).collect()
}

/// Reads the JAAS file and the keytab. Unlike Java, the server asks no KDC for a ticket, because
/// accepting clients needs none (C-077).
fn login(settings: &mut Settings) -> Result<Option<SaslLogin>, ConfigError> {
    let Some(file) = settings.property(Jaas::PROPERTY) else { return Ok(None) };
    let invalid = |error: sasl::Error| file.invalid(error.to_string());
    let properties = |name: &str| settings.property(name).map(|setting| setting.value);
    let name = properties("zookeeper.sasl.serverconfig").unwrap_or_else(|| "Server".to_owned());
    let jaas = Jaas::from_properties(&properties).map_err(invalid)?.unwrap_or_default();
    let Some(section) = jaas.section(&name) else {
        let text = format!("the JAAS file has no section {name:?}, so SASL is off for clients");
        settings.add_notice(Notice::note(text));
        return Ok(None);
    };
    let server = ServerLogin::new(section, Service::Client, &properties).map_err(invalid)?;
    Ok(Some(SaslLogin { section: section.clone(), server }))
}

#[cfg(test)]
mod tests {
    use crate::{CommandLine, ServerConfig, SystemEnv};

    const PROVIDER: &str =
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n";

    fn read(lines: &str, jaas: Option<&str>) -> Result<ServerConfig, String> {
        let folder = tempfile::tempdir().unwrap();
        let [file, jaas_file] = ["zoo.cfg", "jaas.conf"].map(|name| folder.path().join(name));
        std::fs::write(&file, format!("dataDir=/d\nclientPort=1\n{lines}")).unwrap();
        std::fs::write(&jaas_file, jaas.unwrap_or_default()).unwrap();
        let flag =
            jaas.map(|_| format!("-Djava.security.auth.login.config={}", jaas_file.display()));
        let line = CommandLine::read(flag.as_slice(), |_| None).unwrap();
        let config = ServerConfig::from_file(&file, &line, &SystemEnv::current().unwrap());
        config.map_err(|error| error.to_string())
    }

    #[test]
    fn an_empty_x509_super_user_names_no_subject() {
        for (value, expected) in [("", None), ("CN=a", Some("CN=a"))] {
            let config = read(&format!("X509AuthenticationProvider.superUser={value}"), None);
            assert_eq!(config.unwrap().tls.x509_super_user.as_deref(), expected);
        }
    }

    #[test]
    fn enforcement_keys_select_the_required_schemes() {
        for (lines, expected) in [
            ("enforce.auth.schemes=nonsense", &[][..]),
            ("enforce.auth.enabled=true\nenforce.auth.schemes=sasl , digest,", &["sasl", "digest"]),
            ("sessionRequireClientSASLAuth=TRUE\nenforce.auth.schemes=ip", &["sasl"]),
        ] {
            let config = read(&format!("{PROVIDER}{lines}"), None).unwrap();
            assert_eq!(config.access.policy.required_schemes, expected, "{lines}");
        }
    }

    /// C-075, C-076
    #[test]
    fn a_setting_that_cannot_be_honored_stops_the_start() {
        for (lines, expected) in [
            (
                "authProvider.1=a.B\nenforce.auth.enabled=true\nenforce.auth.schemes=digest",
                "admits every client",
            ),
            ("sessionRequireClientSASLAuth=true", "\"sasl\" has no provider"),
            ("sessionRequireClientSASLAuth=", "write true or false"),
            ("enforce.auth.enabled=yes", "write true or false"),
            ("enforce.auth.enabled=true", "list the schemes"),
            ("enforce.auth.enabled=true\nenforce.auth.schemes=", "\"\" has no provider"),
            ("enforce.auth.enabled=true\nenforce.auth.schemes=ip,x509", "\"x509\" has no"),
        ] {
            let error = read(lines, None).unwrap_err();
            assert!(error.contains(expected), "{lines}: {error}");
        }
        let error = read("", Some("Server { D required user_a=\"s3cret\" };")).unwrap_err();
        assert!(error.contains("jaas.conf") && !error.contains("s3cret"), "{error}");
    }

    #[test]
    fn the_server_section_enables_sasl() {
        let jaas = Some("Other { D required user_a=\"s3cret\"; };");
        assert_eq!(read("", jaas).unwrap().access.sasl.login, None);
        let config = read("sasl.serverconfig=Other", jaas).unwrap();
        assert!(config.access.sasl.login.is_some());
        assert!(config.notices[0].to_string().contains("ACLs cannot name them"));
        assert!(!format!("{config:?}").contains("s3cret"));
    }

    #[test]
    fn super_users_may_have_a_suffix() {
        let config = read("superUser=a\nsuperUser.2=b\nsuperUsers=c", None).unwrap();
        assert_eq!(config.access.sasl.super_users, ["a", "b"]);
    }
}
