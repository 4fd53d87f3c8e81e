//! SASL between servers: the `quorum.auth.*` keys and the two logins.

use sasl::{ClientLogin, Jaas, Mechanism, Section, ServerLogin, Service};

use super::inactive::CANONICALIZE_HOSTS;
use super::prelude::*;

topic! { "SASL between servers";
    /// Answer members that [authenticate](../operations/security.md#sasl-between-servers). The JAAS
    /// file needs both sections below.
    ENABLE: Flag = file("quorum.auth.enableSasl").flag(false).members();
    /// Authenticate each connection to another member. It needs `enableSasl`.
    LEARNER_REQUIRES: Flag = file("quorum.auth.learnerRequireSasl").flag(false).members();
    /// Refuse members that do not authenticate. It needs `learnerRequireSasl`.
    SERVER_REQUIRES: Flag = file("quorum.auth.serverRequireSasl").flag(false).members();
    /// JAAS section for connections from other members.
    SERVER_SECTION: Text = file("quorum.auth.server.saslLoginContext").text("name", "QuorumServer")
        .members();
    /// JAAS section for connections to other members.
    LEARNER_SECTION: Text = file("quorum.auth.learner.saslLoginContext")
        .text("name", "QuorumLearner").members();
    /// Principal of the other members. `_HOST` stands for the host in a member's `server.N` line.
    SERVICE_PRINCIPAL: Text = file("quorum.auth.kerberos.servicePrincipal")
        .text("principal", "zkquorum/localhost").members();
    /// Default realm, instead of that of krb5.conf. It needs `java.security.krb5.kdc`.
    KRB5_REALM: Raw = define("java.security.krb5.realm").raw("realm", "none");
    /// KDCs of that realm, separated by colons. They are tried before those of krb5.conf.
    KRB5_KDC: Raw = define("java.security.krb5.kdc").raw("hosts", "none");
}

/// The settings of a member with `quorum.auth.enableSasl`.
#[derive(Debug, Clone)]
pub struct QuorumSasl {
    /// The login for connections from other members.
    pub server: ServerLogin,
    /// `serverRequireSasl`: refuse a member that does not authenticate.
    pub is_required: bool,
    /// The login for connections to other members. `None` without `learnerRequireSasl`.
    pub learner: Option<ClientLogin>,
    /// `kerberos.servicePrincipal`, which may contain `_HOST`.
    service_principal: String,
    /// The JAAS sections of the server and the learner, which stand for the logins in comparisons.
    sections: [Section; 2],
}

impl PartialEq for QuorumSasl {
    fn eq(&self, other: &Self) -> bool {
        (self.is_required, self.learner.is_some()) == (other.is_required, other.learner.is_some())
            && (&self.service_principal, &self.sections)
                == (&other.service_principal, &other.sections)
    }
}

impl Eq for QuorumSasl {}

impl QuorumSasl {
    /// Checks that the switches were turned on in the order of the rolling upgrade. As in Java, a
    /// standalone server checks that too.
    pub(crate) fn check_switches(settings: &Settings) -> Result<(), ConfigError> {
        let order = [
            (SERVER_REQUIRES, ENABLE),
            (LEARNER_REQUIRES, ENABLE),
            (SERVER_REQUIRES, LEARNER_REQUIRES),
        ];
        for (key, needed) in order {
            if let (Some(setting), None) = (settings.enabled(&key), settings.enabled(&needed)) {
                return Err(setting.invalid(format!("it needs {}=true", needed.name)));
            }
        }
        Ok(())
    }

    /// Reads the JAAS file and the keytabs. Unlike Java it contacts no KDC, so a member starts
    /// while the KDC is down (C-070).
    pub(crate) fn read(settings: &Settings) -> Result<Option<Self>, ConfigError> {
        let Some(enabled) = settings.enabled(&ENABLE) else { return Ok(None) };

        let properties = |name: &str| settings.property(name).map(|setting| setting.value);
        let jaas = Jaas::from_properties(&properties)
            .map_err(|error| enabled.invalid(error.to_string()))?;
        let jaas = jaas.ok_or_else(|| {
            enabled.invalid(format!("name a JAAS file with -D{}", Jaas::PROPERTY))
        })?;

        let server_name = settings.get(&SERVER_SECTION);
        let learner_name = settings.get(&LEARNER_SECTION);
        let section = |name: &str| {
            let missing = || enabled.invalid(jaas.describe_missing(name));
            jaas.section(name).cloned().ok_or_else(missing)
        };
        let sections = [section(&server_name)?, section(&learner_name)?];

        let unusable = |name: &str, error| enabled.invalid(format!("JAAS section {name}: {error}"));
        let server = ServerLogin::new(&sections[0], Service::Quorum, &properties)
            .map_err(|error| unusable(&server_name, error))?;
        // A learner uses DIGEST-MD5 unless `fips-mode` is set to true explicitly (C-071).
        let learner = settings
            .enabled(&LEARNER_REQUIRES)
            .map(|_| ClientLogin::of_learner(&sections[1], &properties));
        let learner = learner.transpose().map_err(|error| unusable(&learner_name, error))?;

        if sections.iter().any(|section| section.mechanism() == Mechanism::Kerberos)
            && let Some(setting) = settings.enabled(&CANONICALIZE_HOSTS)
        {
            let remedy = "it is not supported; write the canonical names in the server.N lines";
            return Err(setting.invalid(remedy));
        }

        Ok(Some(Self {
            server,
            is_required: settings.get(&SERVER_REQUIRES),
            learner,
            service_principal: settings.get(&SERVICE_PRINCIPAL),
            sections,
        }))
    }

    /// The Kerberos principal of the member on `host`.
    #[must_use]
    pub fn principal_of(&self, host: &str) -> String {
        match self.service_principal.split_once("/_HOST") {
            Some((service, realm)) if realm.is_empty() || realm.starts_with('@') => {
                format!("{service}/{}{realm}", host.to_lowercase())
            }
            _ => self.service_principal.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JAAS: &str = "QuorumServer { D required user_a=s3cret; };
        QuorumLearner { D required username=a password=s3cret; };";

    /// Reads a member's configuration with the first `steps` switches on.
    fn read(steps: usize, lines: &str, jaas: &str) -> Result<Option<QuorumSasl>, String> {
        let switches =
            [ENABLE, LEARNER_REQUIRES, SERVER_REQUIRES].map(|key| format!("{}=true\n", key.name));
        let members = "initLimit=1\nsyncLimit=1\nserver.1=a:2:3\nserver.2=b:2:3\n";
        let lines = [members, &switches[..steps].concat(), lines].concat();
        Ok(crate::fixtures::with_jaas(&lines, Some(jaas))?.ensemble.unwrap().sasl)
    }

    #[test]
    fn each_switch_adds_one_step() {
        let steps = [0, 1, 2, 3].map(|steps| read(steps, "", JAAS).unwrap());
        assert!(!format!("{steps:?}").contains("s3cret"));
        let steps = steps.map(|sasl| sasl.map(|it| (it.learner.is_some(), it.is_required)));
        assert_eq!(steps, [None, Some((false, false)), Some((true, false)), Some((true, true))]);
    }

    /// C-071
    #[test]
    fn a_setting_that_cannot_be_honored_stops_the_start() {
        for (steps, lines, jaas, expected) in [
            (0, "quorum.auth.learnerRequireSasl=true", JAAS, "needs quorum.auth.enableSasl"),
            (1, "quorum.auth.serverRequireSasl=true", JAAS, "needs quorum.auth.learnerRequire"),
            (1, "quorum.auth.learner.saslLoginContext=X", JAAS, "no section X"),
            (1, "", "", "no section QuorumServer"),
            (2, "fips-mode=true", JAAS, "forbids DIGEST-MD5"),
            (2, "", &JAAS.replace("username", "user"), "QuorumLearner: the JAAS section needs"),
        ] {
            let error = read(steps, lines, jaas).unwrap_err();
            assert!(error.contains(expected), "{lines}: {error}");
        }
    }

    #[test]
    fn the_host_replaces_its_placeholder() {
        for (setting, principal) in
            [("zk/_HOST", "zk/a.b"), ("zk/_HOST@R", "zk/a.b@R"), ("zk/_HOSTS", "zk/_HOSTS")]
        {
            let lines = format!("quorum.auth.kerberos.servicePrincipal={setting}");
            assert_eq!(read(1, &lines, JAAS).unwrap().unwrap().principal_of("A.b"), principal);
        }
    }
}
