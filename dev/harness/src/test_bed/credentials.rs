//! The certificates and the SASL user of a test bed, in the form that each side needs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use devtools::conditions::{Conditions, Switch};
use rookeeper_client::{ClientBuilder, Sasl, Tls};
use tempfile::TempDir;

use crate::processes::process::run_quiet;
use crate::processes::runner::Runner;
use crate::processes::server::Settings;

/// The client's name, in its certificate and in SASL.
const USER: &str = "app";
const PASSWORD: &str = "app-password";

const SERVER_STORE: &str = "member-127.0.0.1.pem";
const SERVER_CA: &str = "ca.pem";
const CLIENT_STORE: &str = "client-app.pem";
const CLIENT_CA: &str = "client-ca.pem";
const JAAS: &str = "jaas.conf";
const PASSWORD_FILE: &str = "password";

/// Time limit for `rookeeper certs`.
const CERTS_DEADLINE: Duration = Duration::from_secs(60);

/// The files for TLS and SASL, as far as the conditions have them.
#[derive(Debug)]
pub struct Credentials {
    folder: TempDir,
    has_tls: bool,
    has_sasl: bool,
}

impl Credentials {
    /// Creates the files in a temporary folder.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn create(conditions: Conditions) -> Result<Credentials> {
        let credentials = Credentials {
            folder: tempfile::tempdir()?,
            has_tls: conditions.has(Switch::Tls),
            has_sasl: conditions.has(Switch::Sasl),
        };

        if credentials.has_tls {
            let mut certs = Runner::rookeeper();
            certs.args(["certs", "--member", "127.0.0.1,localhost", "--client", USER, "--dir"]);
            run_quiet(certs.arg(credentials.folder.path()), CERTS_DEADLINE)?;
        }

        if credentials.has_sasl {
            let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
            let sections = format!(
                "Server {{ {module} user_{USER}=\"{PASSWORD}\"; }};\n\
                 Client {{ {module} username=\"{USER}\" password=\"{PASSWORD}\"; }};\n"
            );
            fs::write(credentials.path(JAAS), sections)?;
            fs::write(credentials.path(PASSWORD_FILE), PASSWORD)?;
        }
        Ok(credentials)
    }

    /// A temporary folder, which a client program may use as its working directory.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder().join(name)
    }

    fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Adds a secure port and SASL to a server. It then admits no session without SASL, and the
    /// secure port admits none without a certificate, so a client cannot ignore its conditions.
    pub(super) fn secure(&self, mut settings: Settings, secure_port: u16) -> Settings {
        if self.has_tls {
            let host = settings.host;
            settings = settings
                .line(format!("secureClientPort={secure_port}\nsecureClientPortAddress={host}"))
                .line("serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory")
                .line(format!("ssl.keyStore.location={}", self.text(SERVER_STORE)))
                .line(format!("ssl.trustStore.location={}", self.text(CLIENT_CA)));
        }

        if self.has_sasl {
            // Only Java needs this for DIGEST-MD5 (C-071).
            settings.jvm.push("-Dzookeeper.fips-mode=false".into());
            settings = settings
                .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
                .line("sessionRequireClientSASLAuth=true")
                .property(format!("java.security.auth.login.config={}", self.text(JAAS)));
        }
        settings
    }

    /// The environment of a Java or Python client. `Check.java` and `kazoo/conditions.py` read the
    /// `CLIENT_*` variables.
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = Vec::new();
        let mut properties = Vec::new();
        let mut identities = Vec::new();

        if self.has_sasl {
            identities.push(format!("sasl:{USER}"));
            variables.push(("CLIENT_SASL_USER", USER.to_owned()));
            variables.push(("CLIENT_SASL_PASSWORD", PASSWORD.to_owned()));
            properties.push(format!("-Djava.security.auth.login.config={}", self.text(JAAS)));
            properties.push("-Dzookeeper.fips-mode=false".to_owned());
        }

        if self.has_tls {
            identities.push(format!("x509:CN={USER}"));
            variables.push(("CLIENT_TRUST_STORE", self.text(SERVER_CA)));
            variables.push(("CLIENT_KEY_STORE", self.text(CLIENT_STORE)));
            properties.extend([
                "-Dzookeeper.client.secure=true".to_owned(),
                "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty".into(),
                format!("-Dzookeeper.ssl.trustStore.location={}", self.text(SERVER_CA)),
                format!("-Dzookeeper.ssl.keyStore.location={}", self.text(CLIENT_STORE)),
            ]);
        }

        if !identities.is_empty() {
            variables.push(("CLIENT_IDENTITIES", identities.join(" ")));
            variables.push(("JDK_JAVA_OPTIONS", properties.join(" ")));
        }
        variables
    }

    /// The options of the C client's shell.
    pub fn c_shell_arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if self.has_tls {
            let store = self.text(CLIENT_STORE);
            // The CA, the certificate, its key, and a password that the key does not need.
            arguments
                .extend(["--ssl".into(), format!("{},{store},{store},none", self.text(SERVER_CA))]);
        }

        if self.has_sasl {
            let login = ["--mechlist", "DIGEST-MD5", "--server-fqdn", "zk-sasl-md5"];
            arguments.extend(login.map(String::from));
            arguments.extend(["--user".into(), USER.into()]);
            arguments.extend(["--password-file".into(), self.text(PASSWORD_FILE)]);
        }
        arguments
    }

    /// Gives the Rust client its credentials.
    pub(super) fn configure(&self, mut builder: ClientBuilder) -> Result<ClientBuilder> {
        if self.has_tls {
            let tls = Tls::builder().trust_store(self.path(SERVER_CA), "");
            builder = builder.tls(tls.key_store(self.path(CLIENT_STORE), "").load()?);
        }
        if self.has_sasl {
            builder = builder.sasl(Sasl::password(USER, PASSWORD).load()?);
        }
        Ok(builder)
    }
}
