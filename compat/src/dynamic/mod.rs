//! Runs an ensemble whose membership changes.
//!
//! Servers are addressed by their `myid`. The harness writes a server's `zoo.cfg` only when a test
//! asks for it, so a restart uses the files that the server has rewritten.

mod change;

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
pub use change::{CONFIG_NODE, Change, Config};
use tempfile::TempDir;

use crate::harness::client::Session;
use crate::harness::kind::Kind;
use crate::harness::ports;
use crate::harness::server::{Server, Settings, four_letter_word};
use crate::harness::wait::wait_until;

/// A server's `myid`, from 1 to [`ID_MAX`].
pub type Id = u16;

/// The highest id for which ports are reserved.
pub const ID_MAX: Id = 9;

/// The `digest` credentials of the super user.
pub const SUPER_USER: &str = "super:test";

const SUPER_DIGEST: &str =
    "zookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// Time limit for every wait.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The lines that every server gets. Ticks are short, and the limits allow for a busy machine.
const LINES: [&str; 6] = [
    "tickTime=200",
    "initLimit=50",
    "syncLimit=25",
    "maxSessionTimeout=600000",
    "reconfigEnabled=true",
    "standaloneEnabled=false",
];

/// A server's ports on the loopback address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ports {
    /// The port for clients.
    pub client: u16,
    /// The port on which a leader accepts learners.
    pub quorum: u16,
    /// The port for leader election.
    pub election: u16,
}

impl Ports {
    /// Reserves three ports.
    #[must_use]
    pub fn free() -> Ports {
        Ports::starting_at(ports::free(3))
    }

    fn starting_at(first: u16) -> Ports {
        Ports { client: first, quorum: first + 1, election: first + 2 }
    }

    /// Returns a server line with these ports, exactly as a server prints it.
    #[must_use]
    pub fn line(self, id: Id, role: &str) -> String {
        let Ports { client, quorum, election } = self;
        format!("server.{id}=127.0.0.1:{quorum}:{election}:{role};127.0.0.1:{client}")
    }
}

/// Servers with `reconfigEnabled=true`, `standaloneEnabled=false` and a [super user](SUPER_USER).
///
/// Dropping it kills the servers and prints the ends of their logs, which the test runner shows if
/// the test has failed.
pub struct DynamicEnsemble {
    /// Every server that has been started, running or not.
    pub servers: BTreeMap<Id, Server>,
    /// The ports of each id. A test that moves a server to other ports updates its entry.
    pub ports: BTreeMap<Id, Ports>,
    customize: Box<dyn Fn(Id, Settings) -> Settings + Send + Sync>,
    folder: TempDir,
}

impl DynamicEnsemble {
    /// Returns an ensemble without servers. `customize` adjusts the settings of each server, for
    /// example with the line `skipACL=yes`.
    pub fn new(
        customize: impl Fn(Id, Settings) -> Settings + Send + Sync + 'static,
    ) -> Result<DynamicEnsemble> {
        let first = ports::free(3 * ID_MAX);
        let ports = (1..=ID_MAX).map(|id| (id, Ports::starting_at(first + 3 * (id - 1))));
        Ok(DynamicEnsemble {
            servers: BTreeMap::new(),
            ports: ports.collect(),
            customize: Box::new(customize),
            folder: tempfile::tempdir()?,
        })
    }

    /// Starts one voter for each of `kinds`, with ids from 1, and waits until all serve.
    pub fn start(kinds: &[Kind]) -> Result<DynamicEnsemble> {
        DynamicEnsemble::start_with(kinds, |_, settings| settings)
    }

    /// Like [`DynamicEnsemble::start`], with adjusted settings.
    pub fn start_with(
        kinds: &[Kind],
        customize: impl Fn(Id, Settings) -> Settings + Send + Sync + 'static,
    ) -> Result<DynamicEnsemble> {
        let mut ensemble = DynamicEnsemble::new(customize)?;
        let ids: Vec<Id> = (1..).take(kinds.len()).collect();
        let lines = ensemble.voters(&ids);
        for (id, kind) in ids.iter().zip(kinds) {
            ensemble.launch(*id, kind, &lines)?;
        }
        ensemble.wait_until_serving(&ids)?;
        Ok(ensemble)
    }

    /// Returns the line that makes `id` a voter.
    #[must_use]
    pub fn voter(&self, id: Id) -> String {
        self.ports[&id].line(id, "participant")
    }

    /// Returns the lines that make `ids` voters.
    #[must_use]
    pub fn voters(&self, ids: &[Id]) -> Vec<String> {
        ids.iter().map(|id| self.voter(*id)).collect()
    }

    /// Returns the line that makes `id` an observer.
    #[must_use]
    pub fn observer(&self, id: Id) -> String {
        self.ports[&id].line(id, "observer")
    }

    /// Returns a server's client address.
    #[must_use]
    pub fn addr(&self, id: Id) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ports[&id].client).into()
    }

    /// Returns the connect string of `ids`.
    #[must_use]
    pub fn addrs(&self, ids: &[Id]) -> String {
        ids.iter().map(|id| self.addr(*id).to_string()).collect::<Vec<_>>().join(",")
    }

    /// Returns the directory of a server's `zoo.cfg` and dynamic files.
    #[must_use]
    pub fn folder(&self, id: Id) -> PathBuf {
        self.folder.path().join(id.to_string())
    }

    fn settings(&self, id: Id) -> Settings {
        let mut settings = Settings::new(self.folder(id));
        settings.lines.retain(|line| !line.starts_with("tickTime="));
        settings.lines.extend(LINES.map(String::from));
        (settings.port, settings.keeps_config) = (Some(self.ports[&id].client), true);
        (self.customize)(id, settings.property(SUPER_DIGEST).property("zookeeper.preAllocSize=64"))
    }

    /// Writes a server's `myid`, and its `zoo.cfg` with the settings and then `lines`. The file has
    /// no `clientPort` unless `lines` has.
    pub fn configure(&self, id: Id, lines: &[String]) -> Result<()> {
        let settings = self.settings(id);
        fs::create_dir_all(&settings.data_dir)?;
        fs::write(settings.data_dir.join("myid"), format!("{id}\n"))?;
        let data_dir = [format!("dataDir={}", settings.data_dir.display())];
        let all = [&data_dir, &settings.lines[..], lines].concat();
        Ok(fs::write(settings.folder.join("zoo.cfg"), all.join("\n") + "\n")?)
    }

    /// Like [`DynamicEnsemble::configure`], with `lines` in the dynamic file `name`.
    pub fn configure_dynamic(&self, id: Id, name: &str, lines: &[String]) -> Result<()> {
        let path = self.folder(id).join(name);
        self.configure(id, &[format!("dynamicConfigFile={}", path.display())])?;
        Ok(fs::write(path, lines.join("\n"))?)
    }

    /// Starts a server from the files in its folder, without waiting. Kills it first if it runs.
    pub fn spawn(&mut self, id: Id, kind: &Kind) -> Result<()> {
        self.servers.remove(&id);
        self.servers.insert(id, Server::spawn(kind.clone(), &self.settings(id))?);
        Ok(())
    }

    /// Configures a server with `lines` and starts it, without waiting.
    pub fn launch(&mut self, id: Id, kind: &Kind, lines: &[String]) -> Result<()> {
        self.servers.remove(&id);
        self.configure(id, lines)?;
        self.spawn(id, kind)
    }

    /// Starts joiners, each with the current members and itself. Waits until they follow without a
    /// vote, so that they count for the quorum of a new configuration.
    pub fn join(&mut self, ids: &[Id], kind: &Kind) -> Result<()> {
        let members = self.config(self.leader()?)?.lines();
        for id in ids {
            self.launch(*id, kind, &[&members[..], &[self.voter(*id)]].concat())?;
        }
        self.wait_until_serving(ids)
    }

    /// Kills servers and waits until they have exited.
    pub fn kill(&mut self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| self.server(*id)?.kill9())
    }

    /// Kills the servers that run, and starts all from their own files without waiting.
    pub fn respawn(&mut self, ids: &[Id]) -> Result<()> {
        self.kill(ids)?;
        ids.iter().try_for_each(|id| {
            let kind = self.server(*id)?.kind().clone();
            self.spawn(*id, &kind)
        })
    }

    /// Returns a server that has been started.
    pub fn server(&mut self, id: Id) -> Result<&mut Server> {
        self.servers.get_mut(&id).with_context(|| format!("server {id} was never started"))
    }

    /// Returns `leader`, `follower` or `observer`, or `None` if the server does not serve.
    #[must_use]
    pub fn mode(&self, id: Id) -> Option<String> {
        let reply = four_letter_word(self.addr(id), "srvr").ok()?;
        reply.lines().find_map(|line| line.strip_prefix("Mode: ")).map(String::from)
    }

    /// Returns a value of `mntr`, such as `zk_synced_followers`.
    #[must_use]
    pub fn metric(&self, id: Id, name: &str) -> Option<String> {
        let reply = four_letter_word(self.addr(id), "mntr").ok()?;
        reply.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('\t')).map(String::from)
    }

    /// Waits until the servers serve. Fails at once if one has exited.
    pub fn wait_until_serving(&mut self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| {
            wait_until(&format!("server {id} serves"), TIMEOUT, || {
                let server = self.server(*id)?;
                server.restart_after_known_crash()?;
                ensure!(server.is_running(), "server {id} has exited");
                Ok(self.mode(*id).is_some())
            })
        })
    }

    /// Waits until a server reports `mode`.
    pub fn wait_for_mode(&self, id: Id, mode: &str) -> Result<()> {
        let what = format!("server {id} is {mode}");
        wait_until(&what, TIMEOUT, || Ok(self.mode(id).as_deref() == Some(mode)))
    }

    /// Returns the servers that report to be the leader. Two do so during a handover.
    #[must_use]
    pub fn leaders(&self) -> Vec<Id> {
        let leads = |id: &Id| self.mode(*id).as_deref() == Some("leader");
        self.servers.keys().copied().filter(leads).collect()
    }

    /// Waits until exactly one server leads, and returns it.
    pub fn leader(&self) -> Result<Id> {
        let mut leaders = Vec::new();
        wait_until("exactly one server leads", TIMEOUT, || {
            leaders = self.leaders();
            Ok(leaders.len() == 1)
        })?;
        Ok(leaders[0])
    }

    /// Waits until a server grants a session, and authenticates it as the super user. Creating the
    /// session is a write, so the server has then applied all earlier writes.
    pub fn session(&self, id: Id) -> Result<Session> {
        let mut opened = None;
        wait_until(&format!("server {id} grants a session"), TIMEOUT, || {
            let session = Session::open(self.addr(id), 600_000);
            opened = session.and_then(|mut it| it.auth_digest(SUPER_USER).map(|()| it)).ok();
            Ok(opened.is_some())
        })?;
        opened.context("no session")
    }

    /// Returns the configuration in a server's tree.
    pub fn config(&self, id: Id) -> Result<Config> {
        Config::read(&mut self.session(id)?)
    }

    /// Sends a change to a server as the super user, and returns the new configuration.
    ///
    /// The reply may be lost if the leader or this server's role changes. Use
    /// [`DynamicEnsemble::reconfig_with_handover`] for such a change.
    pub fn reconfig(&self, id: Id, change: &Change) -> Result<Config> {
        Ok(change.send(&mut self.session(id)?)?.0)
    }

    /// Sends a change whose reply may be lost, and waits until that server serves with a newer
    /// configuration. Returns that configuration.
    pub fn reconfig_with_handover(&self, id: Id, change: &Change) -> Result<Config> {
        let mut session = self.session(id)?;
        let before = Config::read(&mut session)?.version;
        match change.send(&mut session) {
            Err(error) if error.is::<wire::ErrorCode>() => Err(error),
            _ => self.wait_for_config(id, |config| config.version > before),
        }
    }

    /// Waits until a server serves with a configuration that satisfies `condition`.
    pub fn wait_for_config(&self, id: Id, condition: impl Fn(&Config) -> bool) -> Result<Config> {
        let mut last = None;
        let waited = wait_until(&format!("server {id} has the configuration"), TIMEOUT, || {
            last = Config::read(&mut self.session(id)?).ok();
            Ok(last.as_ref().is_some_and(&condition))
        });
        waited.with_context(|| format!("the last one was {last:#?}"))?;
        last.context("no configuration")
    }

    /// Returns the configuration that a server would start from: the dynamic file that the last
    /// line of its `zoo.cfg` names, with the version from that file's name.
    pub fn stored_config(&self, id: Id) -> Result<Config> {
        let text = fs::read_to_string(self.folder(id).join("zoo.cfg"))?;
        let path = text.lines().last().and_then(|line| line.strip_prefix("dynamicConfigFile="));
        let path = path.with_context(|| format!("zoo.cfg of server {id} is static:\n{text}"))?;
        let suffix = path.rsplit('.').next().unwrap_or_default();
        let version = i64::from_str_radix(suffix, 16).unwrap_or(0);
        Ok(Config { version, ..Config::parse(&fs::read_to_string(path)?)? })
    }

    /// Waits until each server has activated `config`: it is in the tree and in the files, and no
    /// change is pending.
    pub fn wait_until_active(&self, ids: &[Id], config: &Config) -> Result<()> {
        ids.iter().try_for_each(|id| {
            self.wait_for_config(*id, |seen| seen == config)?;
            let next = self.folder(*id).join("zoo.cfg.dynamic.next");
            wait_until(&format!("server {id} has stored {config:#?}"), TIMEOUT, || {
                Ok(self.stored_config(*id).is_ok_and(|it| it == *config) && !next.exists())
            })
        })
    }
}

impl Drop for DynamicEnsemble {
    fn drop(&mut self) {
        for (id, server) in std::mem::take(&mut self.servers) {
            println!("--- server {id}, {}\n{}", server.kind(), server.log_tail());
        }
    }
}
