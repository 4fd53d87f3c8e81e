//! Runs an ensemble of servers on one machine.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use crate::faults::network::Network;
use crate::faults::quorum_proxy::QuorumProxy;
use crate::harness::client::Session;
use crate::harness::kind::Kind;
use crate::harness::ports;
use crate::harness::server::{Server, Settings, four_letter_word};
use crate::load::{self, Load, ObservedTree, observed};

/// Time limit for electing a leader.
const ELECTION_DEADLINE: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A running ensemble, configured with [`load::settings`] by default. Member indices start at 0,
/// and `myid` at 1.
#[derive(Debug)]
pub struct Ensemble {
    /// The members.
    pub servers: Vec<Server>,
    /// The proxy between the members, if the test controls their traffic.
    pub proxy: Option<QuorumProxy>,
}

impl Ensemble {
    /// Starts one voter for each of `kinds` and waits until all serve.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start(kinds: &[Kind], folder: &Path) -> Result<Ensemble> {
        Ensemble::start_with(kinds, folder, load::settings)
    }

    /// Starts an ensemble with custom settings, computed from each member's directory.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_with(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<Ensemble> {
        Ensemble::start_with_observers(kinds, folder, settings, 0)
    }

    /// Starts an ensemble whose last `observers` members are observers.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_with_observers(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
        observers: u16,
    ) -> Result<Ensemble> {
        let first = ports::free(3 * u16::try_from(kinds.len())?);
        Ensemble::start_at(first, kinds, member_settings(kinds, folder, settings), observers, None)
    }

    /// Starts an ensemble with each member on its own host of `network`.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_on(
        network: &Network,
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<Ensemble> {
        let mut all = member_settings(kinds, folder, settings);
        for (host, settings) in all.iter_mut().enumerate() {
            (settings.host, settings.wrapper) = (Network::address(host), network.wrapper(host));
        }
        Ensemble::start_at(ports::free(3 * u16::try_from(kinds.len())?), kinds, all, 0, None)
    }

    /// Starts an ensemble whose members communicate through a proxy, which can hold and record
    /// their traffic.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_proxied(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
        is_recorded: bool,
    ) -> Result<Ensemble> {
        Ensemble::start_proxied_with_observers(kinds, folder, settings, is_recorded, 0)
    }

    /// Like [`Ensemble::start_proxied`], and the last `observers` members are observers.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_proxied_with_observers(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
        is_recorded: bool,
        observers: u16,
    ) -> Result<Ensemble> {
        let count = u16::try_from(kinds.len())?;
        let first = ports::free(3 * count);
        let own: Vec<[u16; 2]> = (0..count).map(|n| own_ports(first, n)).collect();
        Ensemble::start_at(
            first,
            kinds,
            member_settings(kinds, folder, settings),
            observers,
            Some(QuorumProxy::new(&own, is_recorded)?),
        )
    }

    /// Starts an ensemble with the given settings, adding none that would affect a benchmark.
    ///
    /// # Errors
    /// Returns an error if a server does not start serving.
    pub fn start_with_settings(kinds: &[Kind], all: Vec<Settings>) -> Result<Ensemble> {
        Ensemble::start_at(ports::free(3 * u16::try_from(kinds.len())?), kinds, all, 0, None)
    }

    fn start_at(
        first: u16,
        kinds: &[Kind],
        all: Vec<Settings>,
        observers: u16,
        proxy: Option<QuorumProxy>,
    ) -> Result<Ensemble> {
        let count = u16::try_from(kinds.len())?;
        let observes = |n: u16| n + observers >= count;
        let line = |me: u16, n: u16| {
            let link = (usize::from(me), usize::from(n));
            let proxied = proxy.as_ref().and_then(|proxy| proxy.ports(link));
            let [quorum, election] = proxied.unwrap_or_else(|| own_ports(first, n));
            let role = if observes(n) { ":observer" } else { "" };
            format!("server.{}={}:{quorum}:{election}{role}", n + 1, all[usize::from(n)].host)
        };
        let mut servers = Vec::new();
        for (n, kind) in (0..count).zip(kinds) {
            let mut settings = all[usize::from(n)].clone();
            settings.port = Some(first + 3 * n);
            // First, so that a test can override them.
            settings.lines.splice(..0, ["initLimit=10", "syncLimit=5"].map(String::from));
            settings.lines.extend((0..count).map(|other| line(n, other)));
            settings.lines.extend(observes(n).then(|| "peerType=observer".to_owned()));
            fs::create_dir_all(&settings.data_dir)?;
            fs::write(settings.data_dir.join("myid"), format!("{}\n", n + 1))?;
            servers.push(Server::spawn(kind.clone(), &settings)?);
        }
        let mut ensemble = Ensemble { servers, proxy };
        ensemble.wait_until_serving()?;
        Ok(ensemble)
    }

    /// Waits until all members serve.
    ///
    /// # Errors
    /// Returns an error if a member exits or times out.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        self.servers.iter_mut().try_for_each(Server::wait_until_ready)
    }

    /// Returns a member's client address.
    #[must_use]
    pub fn addr(&self, member: usize) -> SocketAddr {
        self.servers[member].addr()
    }

    /// Returns the connect string of the whole ensemble.
    #[must_use]
    pub fn addrs(&self) -> String {
        self.servers.iter().map(|server| server.addr().to_string()).collect::<Vec<_>>().join(",")
    }

    /// Returns a member's quorum and election addresses.
    #[must_use]
    pub fn peer_addrs(&self, member: usize) -> [SocketAddr; 2] {
        let client = self.addr(member);
        [1, 2].map(|further| (client.ip(), client.port() + further).into())
    }

    /// Waits for a leader and returns its index.
    ///
    /// # Errors
    /// Returns an error if no leader is elected in time.
    pub fn leader(&self) -> Result<usize> {
        let end = Instant::now() + ELECTION_DEADLINE;
        while Instant::now() < end {
            let leads = |server: &Server| {
                four_letter_word(server.addr(), "srvr").is_ok_and(|it| it.contains("Mode: leader"))
            };
            if let Some(leader) = self.servers.iter().position(leads) {
                return Ok(leader);
            }
            thread::sleep(POLL_INTERVAL);
        }
        bail!("no leader was elected\n{}", self.logs())
    }

    /// Returns all member indices, starting with the leader.
    ///
    /// # Errors
    /// Returns an error if no leader is elected in time.
    pub fn leader_first(&self) -> Result<Vec<usize>> {
        let (leader, count) = (self.leader()?, self.servers.len());
        Ok((leader..leader + count).map(|member| member % count).collect())
    }

    /// Waits until these members have lost their leader and stopped serving.
    ///
    /// # Errors
    /// Returns an error if one of them keeps serving.
    pub fn wait_until_not_serving(&self, members: &[usize]) -> Result<()> {
        let end = Instant::now() + ELECTION_DEADLINE;
        for member in members {
            let srvr = || self.servers[*member].four_letter("srvr");
            while !srvr().is_ok_and(|it| it.contains("not currently serving")) {
                ensure!(
                    Instant::now() < end,
                    "server {} is still serving\n{}",
                    member + 1,
                    self.logs()
                );
                thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(())
    }

    /// Waits until exactly one member has client connections, and returns it.
    ///
    /// # Errors
    /// Returns an error on timeout.
    pub fn member_with_clients(&self) -> Result<usize> {
        let end = Instant::now() + ELECTION_DEADLINE;
        while Instant::now() < end {
            // `cons` also lists its own connection.
            let has_clients = |server: &Server| -> Result<bool> {
                Ok(server.four_letter("cons")?.lines().filter(|line| !line.is_empty()).count() > 1)
            };
            let with_clients = self.servers.iter().map(has_clients).collect::<Result<Vec<_>>>()?;
            let mut members = (0..).zip(with_clients).filter_map(|(n, has)| has.then_some(n));
            if let (Some(member), None) = (members.next(), members.next()) {
                return Ok(member);
            }
            thread::sleep(POLL_INTERVAL);
        }
        bail!("expected clients on exactly one server\n{}", self.logs())
    }

    /// Reads a member's whole tree.
    ///
    /// Opening the session waits for all previously acknowledged writes. A member without a current
    /// leader disconnects, and the read is retried.
    ///
    /// # Errors
    /// Returns an error if the member does not serve in time.
    pub fn read(&mut self, member: usize) -> Result<ObservedTree> {
        self.retry(member, observed::read)
    }

    /// Waits until a write through `member` commits. The write is a session creation.
    ///
    /// # Errors
    /// Returns an error on timeout.
    pub fn wait_for_write(&mut self, member: usize) -> Result<()> {
        self.retry(member, |address| Session::open(address, 60_000)?.close())
    }

    fn retry<T>(&mut self, member: usize, ask: fn(SocketAddr) -> Result<T>) -> Result<T> {
        let end = Instant::now() + ELECTION_DEADLINE;
        loop {
            self.servers[member].restart_after_known_crash()?;
            match ask(self.addr(member)) {
                Err(_) if Instant::now() < end => thread::sleep(POLL_INTERVAL),
                read => return read.with_context(|| format!("server {}", member + 1)),
            }
        }
    }

    /// Checks that every member's tree matches the writes of `load`.
    ///
    /// # Errors
    /// Returns an error if a tree does not match.
    pub fn assert_converged(&mut self, load: &mut Load) -> Result<()> {
        (0..self.servers.len()).try_for_each(|member| {
            let seen = self.read(member)?;
            let context = || format!("server {}\n{}", member + 1, self.logs());
            load.verify(&seen).with_context(context)
        })
    }

    /// Returns the tail of each member's log, for error messages.
    #[must_use]
    pub fn logs(&self) -> String {
        let logs = self.servers.iter().enumerate();
        logs.map(|(n, server)| format!("--- server {}\n{}\n", n + 1, server.log_tail())).collect()
    }
}

/// Returns the settings of each member, in its own subdirectory.
fn member_settings(
    kinds: &[Kind],
    folder: &Path,
    settings: impl Fn(&Path) -> Settings,
) -> Vec<Settings> {
    let of_member = |id: usize| {
        let mut settings = settings(&folder.join(id.to_string()));
        // Use Java's default, so that Rookeeper also soon has to sync learners from the log or by
        // snapshot. A later line overrides this.
        settings.lines.insert(0, "commitLogCount=500".into());
        settings
    };
    (1..=kinds.len()).map(of_member).collect()
}

/// Returns the quorum and election ports on which a member listens.
fn own_ports(first: u16, member: u16) -> [u16; 2] {
    [first + 3 * member + 1, first + 3 * member + 2]
}
