//! The same stores and settings in Apache ZooKeeper's TLS code and in ours, in real handshakes with
//! the JDK. The scripts in `tests/security/tls/cases` make the files, and list who must accept each
//! case. Every difference is a row of the ledger: C-061, C-062, C-067, C-170, C-171 or C-172.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::{ChildProcess, Release, java, javac, process, workspace};
use tls::rustls::StreamOwned;
use tls::{Context, Purpose, Settings};

use crate::security::tls::support::{Pki, listen};

const DEADLINE: Duration = Duration::from_secs(120);

const DEFAULTS: &str = "keyStore.location=own.pem trustStore.location=trust.pem peer=own.pem \
    hostnameVerification=false protocol=TLSv1.3 version=TLSv1.3 host=localhost";

/// Success, or the cause of a refusal.
type Outcome<T = ()> = Result<T, String>;

/// The settings of one case, with the JVM that runs its Java sides.
struct Case<'a> {
    settings: BTreeMap<&'a str, &'a str>,
    jvm: &'a mut ChildProcess,
}

impl Case<'_> {
    fn send(&mut self, command: &str) -> Result<()> {
        let pairs = self.settings.iter().map(|(key, value)| format!("{key}={value}"));
        self.jvm.send_line(&format!("{command} {}", pairs.collect::<Vec<_>>().join(" ")))
    }

    fn receive(&mut self) -> Result<Outcome<u16>> {
        let line = self.jvm.wait_for_line("=> ")?;
        Ok(line.trim_start_matches("=> ").parse().map_err(|_| line))
    }

    fn call(&mut self, command: &str) -> Result<Outcome<u16>> {
        self.send(command)?;
        self.receive()
    }

    fn run_java(&mut self, role: &str) -> Result<Outcome> {
        let (dialer, listener) =
            if role == "dial" { ("member", "peer") } else { ("peer", "member") };
        match self.call(&format!("{listener} listen"))? {
            Ok(port) => Ok(self.call(&format!("{dialer} {port}"))?.map(drop)),
            Err(cause) => Ok(Err(cause)),
        }
    }

    fn load(&self, pki: &Pki) -> Result<Context, tls::Error> {
        Context::load(Settings::parse(Purpose::Quorum, &|key| {
            let value = *self.settings.get(key.trim_start_matches("ssl.quorum."))?;
            let is_path = key.ends_with(".location");
            Some(if is_path { pki.path(value).display().to_string() } else { value.into() })
        })?)
    }

    fn dial(&mut self, context: &Context) -> Result<Outcome> {
        let port = self.call("peer listen")?.map_err(anyhow::Error::msg)?;
        let socket = prepare(TcpStream::connect((Ipv4Addr::LOCALHOST, port))?)?;
        let connection = context.connect(self.settings["host"], socket.peer_addr()?.ip())?;
        Ok(StreamOwned::new(connection, socket).read_exact(&mut [0]).map_err(describe))
    }

    fn accept(&mut self, context: &Context) -> Result<Outcome> {
        let listener = listen()?;
        self.send(&format!("peer {}", listener.local_addr()?.port()))?;
        let (socket, peer) = listener.accept()?;
        let sent = StreamOwned::new(context.accept(peer.ip())?, prepare(socket)?).write_all(&[1]);
        Ok(sent.map_err(describe).and(self.receive()?.map(drop)))
    }
}

fn prepare(socket: TcpStream) -> Result<TcpStream> {
    socket.set_read_timeout(Some(DEADLINE))?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

fn describe(error: io::Error) -> String {
    error.downcast().map_or_else(|other| other.to_string(), |error| tls::describe(&error))
}

/// Runs a line of the case list, and returns how it deviates from its verdict.
fn run_case(line: &str, pki: &Pki, jvm: &mut ChildProcess) -> Result<Vec<String>> {
    let [expected, cause, settings] = line.split('|').collect::<Vec<_>>()[..] else {
        bail!("malformed case");
    };
    let words = DEFAULTS.split_whitespace().chain(settings.split_whitespace());
    let settings = words.map(|word| word.split_once('=').context("malformed setting"));
    let mut case = Case { settings: settings.collect::<Result<_>>()?, jvm };
    case.settings.retain(|_, value| !value.is_empty());
    let (context, mut failures) = (case.load(pki), Vec::new());
    for role in case.settings.get("role").map_or(vec!["accept", "dial"], |&role| vec![role]) {
        let java = case.run_java(role)?;
        let ours = match &context {
            Ok(context) if role == "dial" => case.dial(context)?,
            Ok(context) => case.accept(context)?,
            Err(error) => Err(error.to_string()),
        };
        let verdict = match (java.is_ok(), ours.is_ok()) {
            (true, true) => "both",
            (true, false) => "java",
            (false, true) => "rookeeper",
            (false, false) => "neither",
        };
        let is_expected = verdict == expected || (expected == "not-rookeeper" && ours.is_err());
        if !is_expected || ours.as_ref().is_err_and(|text| !text.contains(cause)) {
            failures.push(format!("{line} ({role})\n  Java: {java:?}\n  ours: {ours:?}"));
        }
    }
    Ok(failures)
}

fn compare(list: &str) -> Result<()> {
    let pki = Pki::new()?;
    let mut script = Command::new(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/security/tls/cases").join(list),
    );
    process::run_quiet(
        script.env("CACHE", workspace::cache()).current_dir(pki.folder()),
        DEADLINE,
    )?;
    let classes = javac::compile(&Release::V3_9.class_path(), &["Handshakes"])?;
    let mut jvm = ChildProcess::start(java(&classes, "Handshakes").current_dir(pki.folder()))?;
    let (cases, mut failures) = (fs::read_to_string(pki.path("cases"))?, Vec::new());
    for line in cases.lines() {
        failures.extend(run_case(line, &pki, &mut jvm).context(line.to_owned())?);
    }
    println!("{} cases", cases.lines().count());
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

#[test]
fn tls_stores_are_judged_as_in_java() -> Result<()> {
    compare("stores.sh")
}

#[test]
fn tls_algorithms_are_judged_as_in_java() -> Result<()> {
    compare("algorithms.sh")
}

#[test]
fn tls_extensions_are_judged_as_in_java() -> Result<()> {
    compare("extensions.sh")
}

#[test]
fn tls_host_names_are_judged_as_in_java() -> Result<()> {
    compare("names.sh")
}
