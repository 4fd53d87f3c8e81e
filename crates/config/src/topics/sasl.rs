//! SASL for clients. The crate `sasl` looks up the keys for Kerberos and the super password.

use sasl::{Jaas, Mechanism, Section, ServerLogin, Service};
use tree::SaslScheme;

use super::prelude::*;

topic! { "SASL for clients";
    /// JAAS file. [SASL](../operations/security.md#sasl-for-clients) is on if it has the server's
    /// section.
    JAAS_FILE: Raw = define("java.security.auth.login.config").raw("path", "none");
    /// The server's section in the JAAS file.
    SERVER_SECTION: Text = property("sasl.serverconfig").text("name", "Server");
    /// Serve only clients that have authenticated with SASL. This overrides `enforce.auth.*`.
    REQUIRE_SASL: Strict = property("sessionRequireClientSASLAuth").strict();
    /// Keep a client connected, without an identity, if its exchange fails. It has no effect if
    /// `sasl` is enforced.
    ALLOW_FAILED: Flag = property("allowSaslFailedClients").flag(false);
    /// SASL user that passes every ACL check.
    SUPER_USER: Raw = property("superUser").raw("id", "none");
    /// Another such user; the suffix is arbitrary.
    SUPER_USERS: Raw = property("superUser.*").raw("id", "none");
    /// Replaces the password of `user_super` in the JAAS file.
    SUPER_PASSWORD: Raw = property("SASLAuthenticationProvider.superPassword")
        .raw("password", "none");
    /// Every SASL user matches the `sasl` ACL entries that have this id.
    ANY_USER_ID: Raw = property("letAnySaslUserDoX").raw("id", "none");
    /// Kerberos configuration.
    KRB5_CONF: Raw = define("java.security.krb5.conf").raw("path", "/etc/krb5.conf");
    /// Stop the start if the Kerberos configuration has no default realm.
    REQUIRE_KERBEROS: Flag = property("requireKerberosConfig").flag(false);
    /// Rules that map a Kerberos principal to a short name.
    AUTH_TO_LOCAL: Text = property("security.auth_to_local").text("rules", "DEFAULT");
    /// Leave the host out of a client's id.
    REMOVE_HOST: Flag = property("kerberos.removeHostFromPrincipal").flag(false);
    /// Leave the realm out of a client's id.
    REMOVE_REALM: Flag = property("kerberos.removeRealmFromPrincipal").flag(false);
}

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

impl ClientSasl {
    pub(crate) fn read(settings: &Settings, has_provider: bool) -> Result<Self, ConfigError> {
        let users = settings.get(&SUPER_USER).into_iter().chain(settings.matching(&SUPER_USERS));
        Ok(Self {
            login: login(settings)?,
            scheme: has_provider.then(|| SaslScheme { any_user_id: settings.value(&ANY_USER_ID) }),
            super_users: users.map(|setting| setting.value).collect(),
        })
    }

    pub(crate) fn warn_if_unusable(&self, settings: &Settings, is_required: bool) {
        let remedy = match settings.get(&JAAS_FILE) {
            Some(file) => {
                format!("add the section {} to {}", settings.get(&SERVER_SECTION), file.value)
            }
            None => {
                format!("set -D{} to a JAAS file that has the server's section", Jaas::PROPERTY)
            }
        };
        let unusable = |state| format!("{state}, but no client can authenticate with it; {remedy}");

        let warning = match &self.login {
            None if is_required => unusable("SASL is required"),
            None if self.scheme.is_some() => unusable("the SASL provider is registered"),
            Some(_) if self.scheme.is_none() => {
                "clients can authenticate with SASL, but ACLs cannot name them; set \
                 authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
                    .to_owned()
            }
            _ => return,
        };
        settings.add_notice(Notice::warning(warning));
    }
}

/// Reads the JAAS file and the keytab. Unlike Java, the server asks no KDC for a ticket, because
/// accepting clients needs none (C-077).
fn login(settings: &Settings) -> Result<Option<SaslLogin>, ConfigError> {
    let Some(file) = settings.get(&JAAS_FILE) else { return Ok(None) };
    let invalid = |error: sasl::Error| file.invalid(error.to_string());
    let properties = |name: &str| settings.property(name).map(|setting| setting.value);

    let name = settings.get(&SERVER_SECTION);
    let jaas = Jaas::from_properties(&properties).map_err(invalid)?.unwrap_or_default();
    let Some(section) = jaas.section(&name) else {
        let text = format!("{}, so SASL is off for clients", jaas.describe_missing(&name));
        settings.add_notice(Notice::note(text));
        return Ok(None);
    };

    let server = ServerLogin::new(section, Service::Client, &properties).map_err(invalid)?;
    Ok(Some(SaslLogin { section: section.clone(), server }))
}

#[cfg(test)]
mod tests {
    use crate::fixtures::with_jaas as read;

    const PROVIDER: &str =
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n";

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
            ("rookeeper.initialOwner=app", "it needs authProvider.sasl="),
            (&format!("{PROVIDER}rookeeper.initialOwner=a@b@c"), "write a SASL user"),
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
    fn a_jaas_file_without_the_section_is_named_as_the_cause() {
        for (jaas, cause) in [
            ("", "it is empty"),
            ("// Server { D required; };", "only comments"),
            ("Server { };", "no section Server with a login module"),
            ("Client { D required; };", "no section Server, so"),
        ] {
            let config = read(PROVIDER, Some(jaas)).unwrap();
            let notices = String::from_iter(config.notices.iter().map(ToString::to_string));
            assert!(notices.contains(cause), "{notices}");
            assert!(notices.contains("add the section Server to "), "{notices}");
            assert!(!notices.contains("set -D"), "{notices}");
        }
    }

    #[test]
    fn super_users_may_have_a_suffix() {
        let config = read("superUser=a\nsuperUser.2=b\nsuperUsers=c", None).unwrap();
        assert_eq!(config.access.sasl.super_users, ["a", "b"]);
    }
}
