//! Starts and observes the server that is being measured.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::network::Network;
use harness::processes::usage::Usage;
use harness::processes::wait::wait_until;
use harness::slow_disk::with_fsync_delay;
use harness::{Runner, Server, Settings, ports};

use super::footprint::cpu_time;
use super::secure_port::SecurePort;
use crate::gray::NO_DNS;
use crate::java;
use crate::row::Setup;
use crate::subject::Subject;

/// Returns the settings of a server for `setup` in `folder`.
pub fn settings(setup: &Setup, folder: &Path) -> Settings {
    let mut settings = java::settings(folder, setup.heap);
    settings.jvm.extend(setup.java_flags.iter().map(|&flag| flag.to_owned()));

    settings.lines.extend(setup.lines.iter().map(|&line| line.to_owned()));
    if setup.is_routed {
        settings.jvm.push(NO_DNS.into());
    }
    if setup.sync_delay_us > 0 {
        settings = with_fsync_delay(settings, setup.sync_delay_us);
    }
    settings
}

/// All members share `observerMasterPort`, so each gets a loopback address of its own.
fn with_observer_master(settings: Settings, id: Id, port: u16) -> Settings {
    let [high, low] = id.to_be_bytes();
    Settings { host: Ipv4Addr::new(127, 0, high, low), ..settings }
        .line(format!("observerMasterPort={port}"))
}

/// A running server or ensemble, which is killed on drop.
#[derive(Debug)]
pub enum RunningServer {
    /// A standalone Rookeeper or Apache ZooKeeper server.
    Standalone(Server),
    /// An ensemble and its leader.
    Replicated(Ensemble, Id),
    /// The null server.
    Null(NullServer),
}

/// The process of a null server.
#[derive(Debug)]
pub struct NullServer {
    child: Child,
    address: SocketAddr,
}

impl RunningServer {
    /// Starts the server or ensemble for `setup`. A standalone server also gets the port `secure`.
    ///
    /// # Errors
    /// Returns an error if it does not start serving.
    pub fn start(
        subject: Subject,
        setup: &Setup,
        folder: &Path,
        secure: Option<&SecurePort>,
        network: Option<&Network>,
    ) -> Result<Self> {
        match subject.kind() {
            Some(kind) if setup.members > 1 => {
                let mut builder = Ensemble::of(&vec![kind; setup.members])
                    .observers(setup.observers)
                    .default_history();
                if setup.has_observer_masters {
                    let port = ports::free(1);
                    builder = builder.customize(move |id, it| with_observer_master(it, id, port));
                }
                if let Some(network) = network {
                    builder = builder.network(network);
                }

                let ensemble = builder.folder(folder).settings(|it| settings(setup, it)).start()?;
                let leader = ensemble.leader()?;
                Ok(Self::Replicated(ensemble, leader))
            }
            Some(kind) => {
                let mut settings = settings(setup, folder);
                settings.lines.extend(secure.iter().flat_map(|port| port.server_lines()));
                let server = Server::start(kind, &settings)?;

                // Apache ZooKeeper serves on its plain port before it binds the secure one.
                if let Some(secure) = secure {
                    wait_until("the secure port is open", TIMEOUT, || {
                        Ok(ports::listens(server.pid(), secure.address.port()))
                    })?;
                }
                Ok(Self::Standalone(server))
            }
            None => Ok(Self::Null(NullServer::start(setup, folder)?)),
        }
    }

    /// Returns the client address of the server, or of the ensemble's leader.
    pub fn address(&self) -> SocketAddr {
        match self {
            Self::Standalone(server) => server.addr(),
            Self::Replicated(ensemble, leader) => ensemble.addr(*leader),
            Self::Null(server) => server.address,
        }
    }

    /// Returns the client addresses of all servers. The leader comes first.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        match self {
            Self::Replicated(ensemble, leader) => {
                ensemble.socket_addrs(&ensemble.ids_from(*leader))
            }
            Self::Standalone(_) | Self::Null(_) => vec![self.address()],
        }
    }

    /// Checks that the member that led at the start still leads, if this is an ensemble.
    ///
    /// # Errors
    /// Returns an error if another member leads, or none.
    pub fn ensure_same_leader(&self) -> Result<()> {
        if let Self::Replicated(ensemble, leader) = self {
            ensure!(ensemble.leader()? == *leader, "the leader has changed");
        }
        Ok(())
    }

    /// Returns the resource usage of the server, or of the ensemble's leader.
    ///
    /// # Errors
    /// Returns an error if the process no longer exists.
    pub fn usage(&self) -> Result<Usage> {
        Usage::of(self.pid())
    }

    /// Returns the CPU time of each server since its start.
    ///
    /// # Errors
    /// Returns an error if a process no longer exists.
    pub fn cpu_times(&self) -> Result<Vec<Duration>> {
        self.pids().into_iter().map(cpu_time).collect()
    }

    /// Returns the process ids of all servers.
    pub fn pids(&self) -> Vec<u32> {
        match self {
            Self::Replicated(ensemble, _) => ensemble.servers.values().map(Server::pid).collect(),
            Self::Standalone(_) | Self::Null(_) => vec![self.pid()],
        }
    }

    /// Returns a connect string of all servers. The leader comes first, so that it gets the same
    /// share of the connections in every round.
    pub fn connect_string(&self) -> String {
        match self {
            Self::Replicated(ensemble, leader) => ensemble.addrs(&ensemble.ids_from(*leader)),
            Self::Standalone(_) | Self::Null(_) => self.address().to_string(),
        }
    }

    /// Returns the process id of the server, or of the ensemble's leader.
    pub fn pid(&self) -> u32 {
        match self {
            Self::Standalone(server) => server.pid(),
            Self::Replicated(ensemble, leader) => ensemble[*leader].pid(),
            Self::Null(server) => server.child.id(),
        }
    }
}

impl NullServer {
    fn start(setup: &Setup, folder: &Path) -> Result<Self> {
        fs::create_dir_all(folder)?;
        let value_bytes = setup.value_bytes();
        let mut command = Runner::rookeeper();
        command.args(["bench", "null", "--port", "0", "--value-bytes", &value_bytes.to_string()]);
        // The library that delays fsyncs is preloaded as for the other servers.
        command.envs(settings(setup, folder).env);
        command.arg("--dir").arg(folder).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.spawn().context("failed to start the null server")?;
        let mut line = String::new();
        let stdout = child.stdout.take().context("no pipe")?;
        BufReader::new(stdout).read_line(&mut line)?;
        let Some(address) = line.trim().strip_prefix("listening on ") else {
            // The child has printed the reason to stderr.
            let _ = child.kill();
            bail!("the null server is not listening: {line}");
        };
        Ok(Self { address: address.parse()?, child })
    }
}

impl Drop for NullServer {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
