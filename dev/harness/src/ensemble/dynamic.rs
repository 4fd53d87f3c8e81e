//! Changes the membership of an ensemble that [`Ensemble::dynamic`] has built.
//!
//! The harness writes a server's `zoo.cfg` only when a test asks for it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::builder::ID_MAX;
use super::{Change, Config, Ensemble, Id, TIMEOUT};
use crate::faults::network::Network;
use crate::processes::client::Session;
use crate::processes::kind::Kind;
use crate::processes::server::{Server, Settings};
use crate::processes::wait::{retry, wait_until};

/// The `digest` credentials of the super user.
pub const SUPER_USER: &str = "super:test";

const SUPER_DIGEST: &str =
    "zookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The lines that every server gets. Ticks are short, and the limits allow for a busy machine.
const LINES: [&str; 6] = [
    "tickTime=200",
    "initLimit=50",
    "syncLimit=25",
    "maxSessionTimeout=600000",
    "reconfigEnabled=true",
    "standaloneEnabled=false",
];

pub(super) fn settings(folder: &Path) -> Settings {
    let mut settings = Settings { keeps_config: true, ..Settings::new(folder) };
    settings.lines.retain(|line| !line.starts_with("tickTime="));
    settings.lines.extend(LINES.map(String::from));
    settings.property(SUPER_DIGEST).property("zookeeper.preAllocSize=64")
}

impl Ensemble {
    /// Runs a test on a network that has a host for each id of a dynamic ensemble. On loopback,
    /// every joiner would be admitted for its address.
    pub fn on_hosts(test: impl FnOnce(&Network) -> Result<()>) -> Result<()> {
        Network::run_isolated(ID_MAX.into(), test)
    }

    pub(super) fn host(&self, id: Id) -> Ipv4Addr {
        self.dynamic_settings.get(&id).map_or(Ipv4Addr::LOCALHOST, |settings| settings.host)
    }

    fn line(&self, id: Id, role: &str) -> String {
        self.ports[&id].line(id, role).replace("127.0.0.1", &self.host(id).to_string())
    }

    pub(super) fn is_dynamic(&self) -> bool {
        !self.dynamic_settings.is_empty()
    }

    fn settings(&self, id: Id) -> Result<Settings> {
        let settings = self.dynamic_settings.get(&id).context("not an id of a dynamic ensemble")?;
        Ok(Settings { port: Some(self.ports[&id].client), ..settings.clone() })
    }

    /// Returns the line that makes `id` a voter.
    #[must_use]
    pub fn voter(&self, id: Id) -> String {
        self.line(id, "participant")
    }

    /// Returns the lines that make `ids` voters.
    #[must_use]
    pub fn voters(&self, ids: &[Id]) -> Vec<String> {
        ids.iter().map(|id| self.voter(*id)).collect()
    }

    /// Returns the line that makes `id` an observer.
    #[must_use]
    pub fn observer(&self, id: Id) -> String {
        self.line(id, "observer")
    }

    /// Writes a server's `myid`, and its `zoo.cfg` with the settings and then `lines`. The file has
    /// no `clientPort` unless `lines` has.
    pub fn configure(&self, id: Id, lines: &[String]) -> Result<()> {
        let settings = self.settings(id)?;
        settings.write_myid(id)?;
        let data_dir = [format!("dataDir={}", settings.data_dir.display())];
        let all = [&data_dir, &settings.lines[..], lines].concat();
        Ok(fs::write(settings.folder.join("zoo.cfg"), all.join("\n") + "\n")?)
    }

    /// Like [`Ensemble::configure`], with `lines` in the dynamic file `name`.
    pub fn configure_dynamic(&self, id: Id, name: &str, lines: &[String]) -> Result<()> {
        let path = self.folder(id).join(name);
        self.configure(id, &[format!("dynamicConfigFile={}", path.display())])?;
        Ok(fs::write(path, lines.join("\n"))?)
    }

    /// Starts a server from the files in its folder, without waiting. Kills it first if it runs.
    pub fn spawn(&mut self, id: Id, kind: &Kind) -> Result<()> {
        self.servers.remove(&id);
        self.servers.insert(id, Server::spawn(kind.clone(), &self.settings(id)?)?);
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

    /// Waits until a server grants a session, and authenticates it as the super user. Creating the
    /// session is a write, so the server has then applied all earlier writes.
    pub fn session(&self, id: Id) -> Result<Session> {
        retry(&format!("server {id} grants a session"), TIMEOUT, || {
            let mut session = Session::open(self.addr(id), 600_000)?;
            session.auth_digest(SUPER_USER).map(|()| session)
        })
    }

    /// Returns the configuration in a server's tree.
    pub fn config(&self, id: Id) -> Result<Config> {
        Config::read(&mut self.session(id)?)
    }

    /// Sends a change to a server as the super user, and returns the new configuration.
    ///
    /// The reply may be lost if the leader or this server's role changes. Use
    /// [`Ensemble::reconfig_with_handover`] for such a change.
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
        retry(&format!("server {id} has the configuration"), TIMEOUT, || {
            let config = self.config(id)?;
            ensure!(condition(&config), "the last one was {config:#?}");
            Ok(config)
        })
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
