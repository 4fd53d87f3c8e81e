//! Profile-guided optimization: runs an instrumented binary under load, and merges its counters
//! into a profile for the compiler.
//!
//! The compiler optimizes code that the training does not reach for size. So the training covers
//! each role of a server, TLS, snapshots and recovery, not only the most common requests.

use std::fmt::Write;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::{DEADLINE, output_folder};
use crate::fetch::{self, pins};
use crate::process::{Background, run_quiet};

/// The arguments of `rookeeper bench` for each load of the training.
const LOADS: &[&str] = &[
    "load -c 32 -p 16 --keys 100000 --mix get=90,set=10",
    "load -c 32 -p 16 --mix get=100",
    "load -c 32 -p 16 --mix set=100",
    "load -c 32 -p 1 --mix get=50,set=50",
    "load -c 32 -p 16 --mix create=60,create-sequential=10,create-ephemeral=10,delete=20",
    "load -c 32 -p 4 --mix multi-set=60,multi=30,multi-read=10",
    "load -c 32 -p 4 --keys 1000 --tree production --mix exists=60,children=30,sync=10",
    "kafka --partitions 5000",
    "clickhouse --parts 100",
];

/// The loads that run over TLS.
const TLS_LOADS: &[&str] =
    &["load -c 32 -p 16 --mix get=100", "load -c 32 -p 4 --mix get=50,set=50"];

const LOAD_LENGTH: &str = "--seconds 1.5 --warm-up 0";

/// The number of znodes that the servers write to a snapshot and recover.
const RECOVERED_ZNODES: &str = "200000";

/// The exit code of a clean shutdown (C-007).
const EXIT_AFTER_SIGTERM: i32 = 143;

/// The tool that merges counters. It is fetched before the first build takes its minutes.
pub(super) struct Profiler {
    llvm_profdata: PathBuf,
}

impl Profiler {
    pub(super) fn fetch() -> Result<Self> {
        let folder = fetch::conda_environment("llvm-tools", &[pins::LLVM_TOOLS]);
        let folder = folder.context("cannot get llvm-profdata; --no-pgo builds without it")?;
        Ok(Self { llvm_profdata: folder.join("bin/llvm-profdata") })
    }

    /// Trains a binary that was built with `-Cprofile-generate`. Returns the path of the profile.
    pub(super) fn record(&self, binary: &Path) -> Result<PathBuf> {
        let scratch = tempfile::tempdir_in(output_folder())?;
        let training = Training { binary, folder: scratch.path() };
        training.create_certificates()?;
        for members in [1, 3] {
            println!("dist: recording a profile, ensemble size {members}");
            training.run(members).context("the training failed; --no-pgo builds without it")?;
        }
        let profile = output_folder().join("link/rookeeper.profdata");
        let mut merge = Command::new(&self.llvm_profdata);
        run_quiet(merge.args(["merge", "-o"]).arg(&profile).arg(training.counters()), DEADLINE)?;
        Ok(profile)
    }
}

struct Training<'t> {
    binary: &'t Path,
    folder: &'t Path,
}

impl Training<'_> {
    /// The folder to which each process adds its counters when it exits.
    fn counters(&self) -> PathBuf {
        self.folder.join("counters")
    }

    /// The binary, without the variables that would configure it. It runs in the training's folder,
    /// where it finds the certificates.
    fn command(&self) -> Command {
        let mut command = Command::new(self.binary);
        command.env_clear().env("LLVM_PROFILE_FILE", self.counters().join("%m.profraw"));
        command.current_dir(self.folder);
        command
    }

    fn create_certificates(&self) -> Result<()> {
        let arguments = "certs --member 127.0.0.1 --client bench --dir certs";
        run_quiet(self.command().args(arguments.split(' ')), DEADLINE)
    }

    /// Runs all loads against new servers, and restarts them.
    fn run(&self, count: usize) -> Result<()> {
        let members = configure(&self.folder.join(count.to_string()), count)?;
        let addresses = Vec::from_iter(members.iter().map(|it| it.address.as_str())).join(",");
        let bench = |servers: &str, arguments: &str| {
            let mut bench = self.command();
            bench.arg("bench").args(arguments.split(' ')).args(["--server", servers]);
            run_quiet(bench.args(["--timeout", "60"]), DEADLINE)
        };
        let servers = self.start(&members)?;
        bench(&addresses, &format!("fill --tree production --keys {RECOVERED_ZNODES}"))?;
        for load in LOADS {
            bench(&addresses, &format!("{load} {LOAD_LENGTH}"))?;
        }
        for load in TLS_LOADS {
            let stores = "--trust-store certs/ca.pem --key-store certs/client-bench.pem";
            bench(&members[0].secure_address, &format!("{load} {LOAD_LENGTH} {stores}"))?;
        }
        servers.into_iter().try_for_each(Server::stop)?;
        self.start(&members)?.into_iter().try_for_each(Server::stop)
    }

    /// Starts the servers, and waits until each accepts a session.
    fn start(&self, members: &[Member]) -> Result<Vec<Server>> {
        let spawn = |member: &Member| {
            let log = member.folder.join("server.log");
            let (mut server, output) = (self.command(), File::create(&log)?);
            server.arg("server").arg(member.folder.join("zoo.cfg")).stdin(Stdio::null());
            server.stdout(output.try_clone()?).stderr(output);
            Ok(Server { process: Background::start(server)?, log })
        };
        let servers: Vec<Server> = members.iter().map(spawn).collect::<Result<_>>()?;
        for (member, server) in members.iter().zip(&servers) {
            let mut shell = self.command();
            shell.args(["shell", "-waitforconnection", "-server", &member.address, "ls", "/"]);
            run_quiet(&mut shell, DEADLINE).with_context(|| describe(&server.log))?;
        }
        Ok(servers)
    }
}

/// The files and the client addresses of one server.
struct Member {
    folder: PathBuf,
    address: String,
    secure_address: String,
}

/// Writes the configuration of a standalone server or an ensemble, on free loopback ports.
fn configure(folder: &Path, count: usize) -> Result<Vec<Member>> {
    /// The client, quorum, election and TLS ports.
    const PORTS: usize = 4;
    // All ports stay bound until the last is chosen, so that they differ.
    let listeners = (0..PORTS * count).map(|_| TcpListener::bind("127.0.0.1:0"));
    let listeners: Vec<TcpListener> = listeners.collect::<Result<_, _>>()?;
    let ports = listeners.iter().map(|it| Ok(it.local_addr()?.port()));
    let ports: Vec<u16> = ports.collect::<Result<_>>()?;
    let mut common = String::from("initLimit=30\nsyncLimit=30\nmaxClientCnxns=0\n");
    common += "admin.enableServer=false\nclientPortAddress=127.0.0.1\n";
    common += "secureClientPortAddress=127.0.0.1\nssl.trustStore.location=certs/client-ca.pem\n";
    common += "ssl.keyStore.location=certs/member-127.0.0.1.pem\n";
    for (id, ports) in (1..).zip(ports.chunks(PORTS)).filter(|_| count > 1) {
        writeln!(common, "server.{id}=127.0.0.1:{}:{}", ports[1], ports[2])?;
    }
    let member = |(id, ports): (usize, &[u16])| {
        let (folder, port, secure_port) = (folder.join(id.to_string()), ports[0], ports[3]);
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("myid"), id.to_string())?;
        let mut text = format!("{common}clientPort={port}\nsecureClientPort={secure_port}\n");
        writeln!(text, "dataDir={}", folder.display())?;
        fs::write(folder.join("zoo.cfg"), text)?;
        let [address, secure_address] = [port, secure_port].map(|it| format!("127.0.0.1:{it}"));
        Ok(Member { folder, address, secure_address })
    };
    (1..).zip(ports.chunks(PORTS)).map(member).collect()
}

struct Server {
    process: Background,
    log: PathBuf,
}

impl Server {
    /// Shuts the server down. A killed process would not write its counters.
    fn stop(self) -> Result<()> {
        let status = self.process.terminate(DEADLINE).with_context(|| describe(&self.log))?;
        let is_clean = status.code() == Some(EXIT_AFTER_SIGTERM);
        ensure!(is_clean, "a server ended with {status}; {}", describe(&self.log));
        Ok(())
    }
}

fn describe(log: &Path) -> String {
    format!("the server's log is:\n{}", fs::read_to_string(log).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dist::output_of;

    /// The format of the counters changes with LLVM's major version.
    #[test]
    fn pinned_llvm_tools_match_the_compiler() {
        let rustc = output_of(Command::new("rustc").arg("-vV")).unwrap();
        let major = |version: &str| version.split('.').next().unwrap().to_owned();
        let compiler = major(rustc.split_once("LLVM version: ").unwrap().1);
        assert_eq!(major(pins::LLVM_TOOLS.split_once('=').unwrap().1), compiler);
    }
}
