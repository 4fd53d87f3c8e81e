//! The TLS port of a measured server, with certificates from `rookeeper certs`.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use harness::{Runner, ports, process};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

const DEADLINE: Duration = Duration::from_secs(60);

/// A `secureClientPort` that requires a client certificate.
#[derive(Debug, Clone)]
pub struct SecurePort {
    /// The address to connect to.
    pub address: SocketAddr,
    certificates: PathBuf,
}

impl SecurePort {
    /// Reserves a port, and creates the certificates of both sides below `folder`.
    ///
    /// # Errors
    /// Returns an error if `rookeeper certs` fails.
    pub fn new(folder: &Path) -> Result<Self> {
        let certificates = folder.join("certs");
        let mut command = Runner::rookeeper();
        command.args(["certs", "--member", "127.0.0.1", "--client", "bench", "--dir"]);
        process::run_quiet(command.arg(&certificates), DEADLINE)?;
        Ok(Self { address: (Ipv4Addr::LOCALHOST, ports::free(1)).into(), certificates })
    }

    /// Returns the lines of `zoo.cfg`, for both kinds of server.
    pub fn server_lines(&self) -> [String; 5] {
        [
            "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory".to_owned(),
            format!("secureClientPort={}", self.address.port()),
            format!("secureClientPortAddress={}", self.address.ip()),
            format!("ssl.keyStore.location={}", self.file("member-127.0.0.1.pem")),
            format!("ssl.trustStore.location={}", self.file("client-ca.pem")),
        ]
    }

    /// Returns the options with which `rookeeper bench` connects.
    pub fn client_options(&self) -> [String; 2] {
        [
            format!("--trust-store={}", self.file("ca.pem")),
            format!("--key-store={}", self.file("client-bench.pem")),
        ]
    }

    /// Returns what a client in this process connects with. It resumes no TLS sessions.
    ///
    /// # Errors
    /// Returns an error if the certificates cannot be loaded.
    pub fn connector(&self) -> Result<(TlsConnector, ServerName<'static>)> {
        let settings = tls::Settings::parse(tls::Purpose::Client, &|key| match key {
            "ssl.trustStore.location" => Some(self.file("ca.pem")),
            "ssl.keyStore.location" => Some(self.file("client-bench.pem")),
            _ => None,
        })?;
        let host = self.address.ip();
        let (config, name) =
            tls::Context::load(settings)?.client_config(&host.to_string(), host)?;
        Ok((config.into(), name))
    }

    fn file(&self, name: &str) -> String {
        self.certificates.join(name).display().to_string()
    }
}
