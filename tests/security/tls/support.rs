//! Certificates from openssl and keytool, and a small TLS client.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use harness::{Kind, Server, Settings, ports, process};
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use tempfile::TempDir;
use tls::rustls::{ClientConnection, StreamOwned};
use tls::{Context, Purpose};

pub const PASSWORD: &str = "changeit";
pub const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
pub const LOCALHOST: &str = "subjectAltName=DNS:localhost,IP:127.0.0.1";

pub const DEADLINE: Duration = Duration::from_secs(30);

/// A folder of certificates. `NAME.key` is a key, `NAME.crt` its certificate, and `NAME.pem` a key
/// store with both and the chain. It starts with the CA `ca`.
pub struct Pki(TempDir);

impl Pki {
    pub fn new() -> Result<Pki> {
        let pki = Pki(tempfile::tempdir()?);
        pki.self_sign("ca", "/CN=ca")?;
        Ok(pki)
    }

    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder().join(name)
    }

    /// Runs a shell command in the folder.
    pub fn run(&self, command: &str) -> Result<()> {
        let mut shell = Command::new("sh");
        process::run_quiet(shell.args(["-ec", command]).current_dir(self.folder()), DEADLINE)
    }

    pub fn keytool(&self, arguments: &str) -> Result<()> {
        let quick = "-J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC";
        self.run(&format!("keytool {quick} -noprompt -storepass {PASSWORD} {arguments}"))
    }

    /// Makes a certificate with `CA:TRUE`.
    pub fn self_sign(&self, name: &str, subject: &str) -> Result<()> {
        self.run(&format!(
            "openssl req -x509 {NEW_KEY} -subj '{subject}' -keyout {name}.key -out {name}.crt
             cat {name}.key {name}.crt > {name}.pem"
        ))
    }

    /// Issues a certificate for `CN=name`. Without extensions, OpenSSL 3.0 writes version 1.
    pub fn issue(&self, name: &str, issuer: &str, extensions: &str) -> Result<()> {
        self.run(&format!(
            "openssl req {NEW_KEY} -subj /CN={name} -keyout {name}.key -out {name}.csr"
        ))?;
        self.sign(name, issuer, extensions, 30)
    }

    /// Signs `NAME.csr`.
    pub fn sign(&self, name: &str, issuer: &str, extensions: &str, days: i32) -> Result<()> {
        fs::write(self.path("extensions"), extensions)?;
        let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
        self.run(&format!(
            "openssl x509 -req -in {name}.csr -CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial \
                 -days {days} {extensions} -out {name}.crt
             touch {name}.key; cat {name}.key {name}.crt {issuer}.crt > {name}.pem"
        ))
    }

    /// Loads client settings, given as `NAME=VALUE` without `ssl.`. `@` stands for the folder.
    pub fn load(&self, settings: &str) -> Result<Context> {
        let settings = settings.replace('@', &format!("{}/", self.folder().display()));
        let property = |key: &str| {
            let mut pairs = settings.split_whitespace().filter_map(|pair| pair.split_once('='));
            pairs
                .find(|pair| key.strip_prefix("ssl.") == Some(pair.0))
                .map(|pair| pair.1.to_owned())
        };
        Ok(Context::load(tls::Settings::parse(Purpose::Client, &property)?)?)
    }

    /// A client with `NAME.pem` that trusts the CA.
    pub fn client(&self, name: &str) -> Result<Context> {
        self.load(&format!("keyStore.location=@{name}.pem trustStore.location=@ca.crt"))
    }

    /// Settings with a secure port and a new certificate from the CA, followed by `lines`.
    pub fn settings(&self, lines: &str) -> Result<(Settings, SocketAddr)> {
        self.issue("server", "ca", LOCALHOST)?;
        let port = ports::free(1);
        let mut settings = Settings::new(self.folder())
            .line(format!("secureClientPort={port}\nsecureClientPortAddress=127.0.0.1"))
            .line("ssl.keyStore.location=server.pem\nssl.trustStore.location=ca.crt");
        settings.lines.extend(lines.split_whitespace().map(String::from));
        Ok((settings, ([127, 0, 0, 1], port).into()))
    }

    /// Starts a server with [`Pki::settings`], and returns it with its secure address.
    pub fn serve(&self, lines: &str) -> Result<(Server, SocketAddr)> {
        let (settings, address) = self.settings(lines)?;
        Ok((Server::start(Kind::rookeeper(), &settings)?, address))
    }
}

/// Issues `good` and `revoked` with `extensions`, and writes the CA's database, `index`.
pub fn issue_and_revoke(pki: &Pki, extensions: &str) -> Result<()> {
    let config = "[ca]\ndefault_ca=ca\ndatabase=index\ncertificate=ca.crt\nprivate_key=ca.key\n\
                  default_md=sha256\ndefault_crl_days=1\n";
    fs::write(pki.path("ca.cnf"), config)?;
    pki.issue("good", "ca", extensions)?;
    pki.issue("revoked", "ca", extensions)?;
    pki.run("touch index; openssl ca -config ca.cnf -valid good.crt; openssl ca -config ca.cnf -revoke revoked.crt")
}

pub type Stream = StreamOwned<ClientConnection, TcpStream>;

pub fn connect(client: &Context, address: SocketAddr) -> Result<Stream> {
    let socket = TcpStream::connect_timeout(&address, DEADLINE)?;
    socket.set_read_timeout(Some(DEADLINE))?;
    socket.set_nodelay(true)?;
    Ok(StreamOwned::new(client.connect("localhost", address.ip())?, socket))
}

/// Sends a four-letter word inside TLS. The answer must end with `close_notify`.
pub fn word(client: &Context, address: SocketAddr, word: &str) -> Result<String> {
    let (mut stream, mut answer) = (connect(client, address)?, String::new());
    stream.write_all(word.as_bytes())?;
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Waits until the server has logged `text`, and returns the number of such lines.
pub fn wait_for_log(server: &Server, text: &str) -> Result<usize> {
    server.wait_for_log(text)?;
    Ok(server.log().lines().filter(|line| line.contains(text)).count())
}

/// Binds a free port. A peer that never connects must fail the test, not hang it.
pub fn listen() -> Result<TcpListener> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    set_socket_timeout(&listener, Timeout::Recv, Some(Duration::from_secs(30)))?;
    Ok(listener)
}
