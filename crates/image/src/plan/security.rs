//! Translates Bitnami's variables for authentication and TLS.

use sasl::Jaas;

use super::context::Context;
use super::defaults::{Image, check_synonyms};
use super::jaas::{CLIENT_SWITCH, Logins, QUORUM_SWITCH};
use super::translate::Translator;
use crate::Result;
use crate::zoo_cfg::ZooCfg;

const SASL_PROVIDER: &str = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
const CLIENT_TLS: &str = "ZOO_TLS_CLIENT_ENABLE";
const QUORUM_TLS: &str = "ZOO_TLS_QUORUM_ENABLE";

/// Bitnami's image does not start without authentication unless a variable allows that.
pub(super) fn check_anonymous_login(context: &Context<'_>, image: Image) -> Result {
    let variables = &context.variables;
    let choice = variables.take("ALLOW_ANONYMOUS_LOGIN").or(variables.take("ALLOW_EMPTY_PASSWORD"));
    if variables.is_on(CLIENT_SWITCH) || choice.map_or(image != Image::Bitnami, |it| it == "true") {
        return Ok(());
    }
    Err(format!(
        "authentication is off; set {CLIENT_SWITCH}=yes, or ALLOW_ANONYMOUS_LOGIN=yes to serve \
         every client"
    ))
}

/// Refuses an existing `zoo.cfg` that would turn a requested protection off.
pub(super) fn check_protection(context: &Context<'_>, file: &ZooCfg, path: &str) -> Result {
    let has_provider = file.has_value(SASL_PROVIDER)
        || context.variables.join(&["JVMFLAGS"]).contains(SASL_PROVIDER);
    let is_true = |key| file.get(key) == Some("true");

    for (switch, is_present, line) in [
        (CLIENT_SWITCH, has_provider, format!("authProvider.1={SASL_PROVIDER}").as_str()),
        (QUORUM_SWITCH, is_true("quorum.auth.enableSasl"), "quorum.auth.enableSasl=true"),
        (QUORUM_TLS, is_true("sslQuorum"), "sslQuorum=true"),
        (CLIENT_TLS, file.get("secureClientPort").is_some(), "secureClientPort"),
    ] {
        if context.variables.is_on(switch) && !is_present {
            return Err(format!("{switch} is on, but {path} exists and does not have {line}"));
        }
    }
    Ok(())
}

impl Translator<'_> {
    pub(super) fn translate_authentication(&mut self, logins: &Logins) -> Result {
        let variables = &self.context.variables;
        if variables.is_on(CLIENT_SWITCH) {
            self.settings.put("authProvider.1", SASL_PROVIDER, CLIENT_SWITCH);
        }
        if variables.is_on(QUORUM_SWITCH) {
            for key in ["enableSasl", "learnerRequireSasl", "serverRequireSasl"] {
                self.settings.put(&format!("quorum.auth.{key}"), "true", QUORUM_SWITCH);
            }
        }

        if !logins.is_empty() && variables.is_on("ZOO_FIPS_MODE") {
            self.context.warn(
                "ZOO_FIPS_MODE has no effect: it would forbid DIGEST-MD5, which the accounts use",
            );
        } else {
            self.map("fips-mode", "ZOO_FIPS_MODE", "");
        }

        let flags = self.jvm_flags();
        let flag = format!("-D{}=", Jaas::PROPERTY);
        let mut files = flags.split_whitespace().filter_map(|word| word.strip_prefix(&flag));
        let own = logins.mounted.as_deref();
        if !logins.is_empty() && files.any(|file| Some(file) != own) {
            return Err(format!(
                "the JVM flags name a JAAS file, but {CLIENT_SWITCH} and {QUORUM_SWITCH} use {}; \
                 use only one of them",
                own.unwrap_or("a generated one")
            ));
        }
        Ok(())
    }

    /// Passwords go to files in `dir`, where they need no escapes.
    pub(super) fn translate_tls(&mut self, dir: &str) -> Result {
        if self.context.variables.is_on(CLIENT_TLS) {
            self.map("secureClientPort", "ZOO_TLS_PORT_NUMBER", "3181");
            self.settings.put_default("client.secure", "true");
            self.map("ssl.clientAuth", "ZOO_TLS_CLIENT_AUTH", "need");
            self.translate_stores("ZOO_TLS_CLIENT", "ssl", dir)?;
        }

        if self.context.variables.is_on(QUORUM_TLS) {
            self.settings.put("sslQuorum", "true", QUORUM_TLS);
            let names = ["ZOO_TLS_QUORUM_AUTH", "ZOO_TLS_QUORUM_CLIENT_AUTH"];
            check_synonyms(self.context, names)?;
            self.map_either("ssl.quorum.clientAuth", names, "need");
            self.translate_stores("ZOO_TLS_QUORUM", "ssl.quorum", dir)?;
        }
        Ok(())
    }

    fn translate_stores(&mut self, side: &str, prefix: &str, dir: &str) -> Result {
        let Context { variables, host, .. } = self.context;
        let factory = "org.apache.zookeeper.server.NettyServerCnxnFactory";
        self.settings.put_default("serverCnxnFactory", factory);
        variables.require(&format!("{side}_KEYSTORE_FILE"), &format!("{side}_ENABLE"))?;

        for store in ["keyStore", "trustStore"] {
            let key = format!("{prefix}.{store}");
            let [file, format, password] = ["FILE", "TYPE", "PASSWORD"]
                .map(|it| format!("{side}_{}_{it}", store.to_uppercase()));
            let Some(path) = variables.take(&file) else { continue };
            if host.read(path).is_none() {
                return Err(format!("{file}={path}: uid {} cannot read this file", host.uid()));
            }

            self.settings.put(&format!("{key}.location"), path, &file);
            if let Some(value) = variables.take(&format) {
                self.settings.put(&format!("{key}.type"), &value.to_uppercase(), &format);
            }
            if let Some(value) = variables.take(&password) {
                let path = format!("{dir}/{key}.password");
                self.settings.put(&format!("{key}.passwordPath"), &path, &password);
                self.context.write_private(path, format!("{value}\n"));
            }
        }
        Ok(())
    }
}
