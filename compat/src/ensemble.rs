//! Several servers that belong together, on one machine.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use crate::client::Session;
use crate::kind::Kind;
use crate::load::{self, Load, ObservedTree, observed};
use crate::network::Network;
use crate::ports;
use crate::quorum_proxy::QuorumProxy;
use crate::server::{Server, Settings, four_letter_word};

/// How long servers may take to find a leader.
const ELECTION_DEADLINE: Duration = Duration::from_secs(60);

/// The pause between two looks at something that cannot be awaited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// An ensemble; by itself it is set up for a load ([`load::settings`]). Members are counted from 0, and `myid` from 1.
#[derive(Debug)]
pub struct Ensemble {
    /// Its members.
    pub servers: Vec<Server>,
    /// What connects them, if tests may hold it up.
    pub proxy: Option<QuorumProxy>,
}

impl Ensemble {
    /// Starts one server of each kind, all voters, and waits until they serve.
    ///
    /// # Errors
    /// When one does not.
    pub fn start(kinds: &[Kind], folder: &Path) -> Result<Ensemble> {
        Ensemble::start_with(kinds, folder, load::settings)
    }

    /// The same with settings of the caller's, given each member's folder.
    ///
    /// # Errors
    /// When one does not serve.
    pub fn start_with(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<Ensemble> {
        Ensemble::start_with_observers(kinds, folder, settings, 0)
    }

    /// The same, but the last of them have no vote.
    ///
    /// # Errors
    /// When one does not serve.
    pub fn start_with_observers(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
        observers: u16,
    ) -> Result<Ensemble> {
        let first = ports::free(3 * u16::try_from(kinds.len())?);
        Ensemble::start_at(first, kinds, member_settings(kinds, folder, settings), observers, None)
    }

    /// The same with each on a host of its own.
    ///
    /// # Errors
    /// When one does not serve.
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

    /// The same with wires between them that can be held up, and are listened to if it is to be recorded.
    ///
    /// # Errors
    /// When one does not serve.
    pub fn start_proxied(
        kinds: &[Kind],
        folder: &Path,
        settings: impl Fn(&Path) -> Settings,
        is_recorded: bool,
    ) -> Result<Ensemble> {
        let count = u16::try_from(kinds.len())?;
        let first = ports::free(3 * count);
        let own: Vec<[u16; 2]> = (0..count).map(|n| own_ports(first, n)).collect();
        Ensemble::start_at(
            first,
            kinds,
            member_settings(kinds, folder, settings),
            0,
            Some(QuorumProxy::new(&own, is_recorded)?),
        )
    }

    /// Starts servers with these settings and no others that would make a difference to a measurement.
    ///
    /// # Errors
    /// When one does not serve.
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

    /// Waits until all serve.
    ///
    /// # Errors
    /// When one has ended, or does not serve in time.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        self.servers.iter_mut().try_for_each(Server::wait_until_ready)
    }

    /// Where clients reach a member.
    #[must_use]
    pub fn addr(&self, member: usize) -> SocketAddr {
        self.servers[member].addr()
    }

    /// Where clients reach all of them.
    #[must_use]
    pub fn addrs(&self) -> String {
        self.servers.iter().map(|server| server.addr().to_string()).collect::<Vec<_>>().join(",")
    }

    /// Where the others reach a member: its ports for the quorum and for elections.
    #[must_use]
    pub fn peer_addrs(&self, member: usize) -> [SocketAddr; 2] {
        let client = self.addr(member);
        [1, 2].map(|further| (client.ip(), client.port() + further).into())
    }

    /// Who leads; waits until somebody does.
    ///
    /// # Errors
    /// When nobody does in time.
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
        bail!("nobody leads\n{}", self.logs())
    }

    /// All members, from the leader on.
    ///
    /// # Errors
    /// When nobody leads in time.
    pub fn leader_first(&self) -> Result<Vec<usize>> {
        let (leader, count) = (self.leader()?, self.servers.len());
        Ok((leader..leader + count).map(|member| member % count).collect())
    }

    /// Waits until these members have noticed that they have no leader.
    ///
    /// # Errors
    /// When one goes on serving.
    pub fn wait_until_not_serving(&self, members: &[usize]) -> Result<()> {
        let end = Instant::now() + ELECTION_DEADLINE;
        for member in members {
            let srvr = || self.servers[*member].four_letter("srvr");
            while !srvr().is_ok_and(|it| it.contains("not currently serving")) {
                ensure!(Instant::now() < end, "server {} goes on\n{}", member + 1, self.logs());
                thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(())
    }

    /// The member that all clients are connected to; waits until the last connections to others have ended.
    ///
    /// # Errors
    /// When there is none in time.
    pub fn member_with_clients(&self) -> Result<usize> {
        let end = Instant::now() + ELECTION_DEADLINE;
        while Instant::now() < end {
            // Whoever asks is a connection as well.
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
        bail!("clients are connected to none, or to several\n{}", self.logs())
    }

    /// The whole tree as a member shows it. A new session waits for all that was acknowledged before; while the member has no leader, or
    /// one that is none any more, it hangs up, and is asked again.
    ///
    /// # Errors
    /// When it does not serve in time.
    pub fn read(&mut self, member: usize) -> Result<ObservedTree> {
        self.retry(member, observed::read)
    }

    /// Waits until a member has a write decided: the begin of a session.
    ///
    /// # Errors
    /// When it does not in time.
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

    /// Sees that every member holds what a load has left.
    ///
    /// # Errors
    /// When one does not.
    pub fn assert_converged(&mut self, load: &mut Load) -> Result<()> {
        (0..self.servers.len()).try_for_each(|member| {
            let seen = self.read(member)?;
            let context = || format!("server {}\n{}", member + 1, self.logs());
            load.verify(&seen).with_context(context)
        })
    }

    /// The ends of all logs, for messages.
    #[must_use]
    pub fn logs(&self) -> String {
        let logs = self.servers.iter().enumerate();
        logs.map(|(n, server)| format!("--- server {}\n{}\n", n + 1, server.log_tail())).collect()
    }
}

/// The settings of each member, in a folder of its own.
fn member_settings(
    kinds: &[Kind],
    folder: &Path,
    settings: impl Fn(&Path) -> Settings,
) -> Vec<Settings> {
    let of_member = |id: usize| {
        let mut settings = settings(&folder.join(id.to_string()));
        // Java's default, so that ours soon need their log or their state as well. A later line wins.
        settings.lines.insert(0, "commitLogCount=500".into());
        settings
    };
    (1..=kinds.len()).map(of_member).collect()
}

/// Where a member listens to the others: the ports for the quorum and for elections.
fn own_ports(first: u16, member: u16) -> [u16; 2] {
    [first + 3 * member + 1, first + 3 * member + 2]
}
