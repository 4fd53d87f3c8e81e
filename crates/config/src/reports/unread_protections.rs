//! Finds the protections that a server lacks because they are in `KAFKA_OPTS` or the like (C-190).
//!
//! A broker or another client may share those variables. So only the flags count that no client
//! reads, and only if the configuration does not give the same protection in another way.

use formats::number::is_true;
use sasl::Jaas;

use crate::reports::disclosed::disclose;
use crate::settings::{Setting, Settings};
use crate::topics::access::PROVIDERS;
use crate::topics::sasl::SERVER_SECTION;
use crate::topics::tls::{CLIENT_UNIFICATION, SECURE_PORT};
use crate::{Admin, CommandLine, Origin, Scheme, ServerConfig};

/// The switches with which ZooKeeper's client and Kafka's turn TLS on.
const CLIENT_TLS_SWITCHES: [&str; 2] = ["zookeeper.client.secure", "zookeeper.ssl.client.enable"];

/// The TLS keys that refuse some peers, after `ssl.` or `ssl.quorum.`.
const TLS_RESTRICTIONS: [&str; 4] = ["ciphersuites", "crl", "enabledProtocols", "ocsp"];

/// Returns each such flag with its variable, and without secrets.
pub(crate) fn unread_protections(
    line: &CommandLine,
    own: &Settings,
    config: &ServerConfig,
) -> Vec<String> {
    let foreign = Settings::without_file(line.foreign.clone());
    let comparison = Comparison { foreign: &foreign, own, config };

    let missing = line.foreign.iter().filter(|(name, flag)| comparison.is_missing(name, flag));
    let describe = |(_, Setting { key, value, origin }): (_, &Setting)| {
        format!("{origin} has {key}={}", disclose(key, value, true))
    };
    let describe_file = |name| format!("{name} names a file of options that cannot be read");
    missing.map(describe).chain(line.foreign_unreadable.iter().map(describe_file)).collect()
}

struct Comparison<'a> {
    foreign: &'a Settings,
    own: &'a Settings,
    config: &'a ServerConfig,
}

impl Comparison<'_> {
    fn is_missing(&self, name: &str, Setting { value, .. }: &Setting) -> bool {
        // In Java too, `zoo.cfg` overrides a flag.
        let is_settled =
            |own: Setting| own.value == *value || matches!(own.origin, Origin::Line { .. });
        if self.own.property(name).is_some_and(is_settled) {
            return false;
        }

        let Some(key) = name.strip_prefix("zookeeper.") else {
            return name == Jaas::PROPERTY && self.lacks_login();
        };
        if let Some(key) = key.strip_prefix("ssl.") {
            let is_unset = self.own.property(name).is_none_or(|own| own.value == "false");
            return (is_unset && self.lacks_tls(key, value)) || self.lacks_client_auth(key, value);
        }
        if let Some(key) = key.strip_prefix("admin.") {
            return self.config.http.admin.as_ref().is_some_and(|it| is_laxer(it, key, value));
        }
        self.lacks_access_rule(key, value)
    }

    /// A JAAS file is the server's if it has its section. One that cannot be read may have it.
    fn lacks_login(&self) -> bool {
        let properties = |name: &str| {
            let setting = self.foreign.property(name).or_else(|| self.own.property(name));
            setting.map(|it| it.value)
        };
        let section = self.foreign.get_or(&SERVER_SECTION, self.own.get(&SERVER_SECTION));
        let has_section = |jaas: Jaas| jaas.section(&section).is_some();

        self.config.access.sasl.login.is_none()
            && Jaas::from_properties(&properties).map_or(true, |it| it.is_some_and(has_section))
    }

    fn lacks_access_rule(&self, key: &str, value: &str) -> bool {
        let access = &self.config.access;
        let required = &access.policy.required_schemes;
        let is_on = is_true(value);

        match key {
            "sessionRequireClientSASLAuth" => is_on && *required != ["sasl"],
            "enforce.auth.enabled" => is_on && required.is_empty(),
            "enforce.auth.schemes" => {
                !required.iter().all(|scheme| value.split(',').any(|it| it.trim() == scheme))
            }
            "allowSaslFailedClients" => !is_on && access.policy.allow_sasl_failure,
            "skipACL" => value != "yes" && access.skip_acl,
            "DigestAuthenticationProvider.enabled" => !is_on && access.digest_provider_enabled,
            "ensembleAuthName" => access.ensemble_names.as_ref().is_none_or(Vec::is_empty),
            "audit.enable" => is_on && self.config.audit.is_none(),
            "rookeeper.localOperators" => !is_on && access.has_local_operators,
            "rookeeper.consoleReadOnly" => {
                is_on && self.config.http.console.as_ref().is_some_and(|it| !it.is_read_only)
            }
            _ if PROVIDERS.matches_pattern(key) => {
                !self.own.matching(&PROVIDERS).any(|own| own.value.trim() == value.trim())
            }
            _ => false,
        }
    }

    /// For a `key` after `ssl.` that the server lacks, or has turned off.
    fn lacks_tls(&self, key: &str, value: &str) -> bool {
        let tls = &self.config.tls;
        let restricts = |key: &str| TLS_RESTRICTIONS.contains(&key) && value != "false";

        match key.strip_prefix("quorum.") {
            Some(key) => {
                let narrows_trust = key == "server.trustStore.location";
                (tls.quorum.is_some() || tls.admin.is_some()) && (narrows_trust || restricts(key))
            }
            // Without this store, the port for TLS stays closed, and leaves only the plain one.
            None if key == "keyStore.location" => {
                let wants_tls = self.own.find(&SECURE_PORT).is_some_and(|it| it.value != "0")
                    || self.own.enabled(&CLIENT_UNIFICATION).is_some();
                wants_tls && tls.client.is_none()
            }
            None if key == "server.trustStore.location" => tls.client.is_some(),
            // Clients read these keys too.
            None => {
                let is_for_client =
                    CLIENT_TLS_SWITCHES.iter().any(|it| self.foreign.property(it).is_some());
                tls.client.is_some() && restricts(key) && !is_for_client
            }
        }
    }

    /// Certificates are required by default, so only another flag can have lifted that.
    fn lacks_client_auth(&self, key: &str, value: &str) -> bool {
        let tls = &self.config.tls;
        let settings = match key {
            "clientAuth" => tls.client.as_ref().map(|it| &it.settings),
            "quorum.clientAuth" => tls.quorum.as_ref().map(|it| &it.settings),
            _ => None,
        };
        value.eq_ignore_ascii_case("need")
            && settings.is_some_and(|it| it.client_auth != tls::ClientAuth::Need)
    }
}

/// True if the open admin port allows what a `key` after `admin.` forbids.
fn is_laxer(admin: &Admin, key: &str, value: &str) -> bool {
    let is_on = is_true(value);
    match key {
        "enableServer" => !is_on,
        "serverAddress" => admin.host == "0.0.0.0" && value != admin.host,
        "forceHttps" => is_on && admin.scheme != Scheme::Https,
        "needClientAuth" => is_on && !admin.needs_client_auth,
        "snapshot.enabled" => !is_on && admin.snapshot_enabled,
        "restore.enabled" => !is_on && admin.restore_enabled,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::fixtures::FakeEnv;

    const SASL: &str = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
    const TLS: &str = "secureClientPort=2 ssl.keyStore.location=/k ssl.trustStore.location=/t";

    /// The words of `lines` are those of `zoo.cfg`. In `flags`, `-Z` stands for `-Dzookeeper.`.
    fn starts(lines: &str, flags: &str) -> bool {
        let text = format!("dataDir=/d clientPort=1 {lines}").replace(' ', "\n");
        let flags = flags.replace("-Z", "-Dzookeeper.");
        let line = CommandLine::read(&[], |name| (name == "KAFKA_OPTS").then(|| flags.clone()));
        let env = FakeEnv(&[("zoo.cfg", text.as_bytes())]);
        let config = ServerConfig::from_file(Path::new("/zoo.cfg"), &line.unwrap(), &env);
        config.unwrap().check_protections().is_ok()
    }

    #[test]
    fn a_protection_without_effect_stops_the_start() {
        for (lines, flags) in [
            ("", "-ZsessionRequireClientSASLAuth=true"),
            ("", "-Zenforce.auth.enabled=true"),
            ("", &format!("-ZauthProvider.1={SASL}")),
            ("", "-Zaudit.enable=true"),
            ("", "@/gone"),
            ("", "-XX:VMOptionsFile=/gone"),
            ("", "-Djava.security.auth.login.config=/gone"),
            ("", "-ZDigestAuthenticationProvider.enabled=false"),
            ("admin.serverPort=9", "-Zadmin.enableServer=false"),
            ("admin.serverPort=9", "-Zadmin.serverAddress=127.0.0.1"),
            ("admin.serverPort=9", "-Zadmin.restore.enabled=false"),
            ("secureClientPort=2", "-Zssl.keyStore.location=/k"),
            (TLS, "-Zssl.enabledProtocols=TLSv1.3"),
            (TLS, "-Zssl.server.trustStore.location=/narrow"),
        ] {
            assert!(!starts(lines, flags), "{flags}");
        }
    }

    #[test]
    fn flags_of_a_client_or_in_effect_do_not() {
        let client = "-Zclient.secure=true -Zssl.keyStore.location=/c -Zssl.keyStore.password=p \
                      -Zssl.crl=true -Zsasl.client=true";
        let enforced =
            format!("authProvider.a={SASL} enforce.auth.enabled=true enforce.auth.schemes=sasl");
        for (lines, flags) in [
            ("", client),
            (TLS, client),
            ("", "-Z4lw.commands.whitelist=ruok -ZsnapCount=9 -ZrequireClientAuthScheme=sasl"),
            ("", "-Zadmin.enableServer=false -Zadmin.serverAddress=127.0.0.1"),
            ("", "-ZsessionRequireClientSASLAuth=false -Zssl.quorum.crl=true"),
            ("audit.enable=false", "-Zaudit.enable=true"),
            (&enforced, &format!("-ZauthProvider.1={SASL} -ZsessionRequireClientSASLAuth=true")),
        ] {
            assert!(starts(lines, flags), "{flags}");
        }
    }
}
