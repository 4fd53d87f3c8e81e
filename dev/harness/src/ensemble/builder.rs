//! Chooses the ports and settings of an ensemble's members, and starts them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use super::{Ensemble, Id, dynamic};
use crate::faults::network::Network;
use crate::faults::quorum_proxy::QuorumProxy;
use crate::load;
use crate::processes::kind::Kind;
use crate::processes::ports;
use crate::processes::server::Settings;

/// The highest id that a dynamic ensemble can start.
pub(super) const ID_MAX: Id = 9;

/// A server's ports.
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
    pub fn free() -> Ports {
        Ports::starting_at(ports::free(3))
    }

    fn starting_at(first: u16) -> Ports {
        Ports { client: first, quorum: first + 1, election: first + 2 }
    }

    /// Returns a server line with these ports on loopback, exactly as a server prints it.
    pub fn line(self, id: Id, role: &str) -> String {
        let Ports { client, quorum, election } = self;
        format!("server.{id}=127.0.0.1:{quorum}:{election}:{role};127.0.0.1:{client}")
    }

    pub(super) fn for_peers(self) -> [u16; 2] {
        [self.quorum, self.election]
    }
}

/// The options of an [`Ensemble`].
#[must_use]
pub struct EnsembleBuilder<'a> {
    kinds: Vec<Kind>,
    folder: Option<PathBuf>,
    settings: Box<dyn Fn(&Path) -> Settings + 'a>,
    customize: Box<dyn Fn(Id, Settings) -> Settings + 'a>,
    observers: u16,
    links: Links<'a>,
    has_short_history: bool,
    is_dynamic: bool,
    shares_quorum_port: bool,
    has_java_passwords: bool,
}

/// How the members reach each other.
enum Links<'a> {
    Direct,
    Routed(&'a Network),
    Proxied { is_recorded: bool },
}

impl Ensemble {
    /// One voter for each of `kinds`, with ids from 1 and [`load::settings`], in a temporary folder.
    pub fn of<'a>(kinds: &[Kind]) -> EnsembleBuilder<'a> {
        EnsembleBuilder {
            kinds: kinds.to_vec(),
            folder: None,
            settings: Box::new(load::settings),
            customize: Box::new(|_, settings| settings),
            observers: 0,
            links: Links::Direct,
            has_short_history: true,
            is_dynamic: false,
            shares_quorum_port: false,
            // Otherwise the ensemble would keep out a founder that starts late.
            has_java_passwords: kinds.iter().any(|kind| *kind != kinds[0]),
        }
    }

    /// Like [`Ensemble::of`], with `reconfigEnabled=true`, `standaloneEnabled=false` and a
    /// [super user](super::SUPER_USER). A restart uses the files that the server has rewritten.
    pub fn dynamic<'a>(kinds: &[Kind]) -> EnsembleBuilder<'a> {
        let builder = Ensemble::of(kinds).settings(dynamic::settings).default_history();
        EnsembleBuilder { is_dynamic: true, ..builder }
    }
}

impl<'a> EnsembleBuilder<'a> {
    /// Puts each member's directory into `folder`, under its id.
    pub fn folder(self, folder: impl AsRef<Path>) -> Self {
        Self { folder: Some(folder.as_ref().to_owned()), ..self }
    }

    /// Computes each member's settings from its directory.
    pub fn settings(self, settings: impl Fn(&Path) -> Settings + 'a) -> Self {
        Self { settings: Box::new(settings), ..self }
    }

    /// Adjusts each member's settings.
    pub fn customize(self, customize: impl Fn(Id, Settings) -> Settings + 'a) -> Self {
        Self { customize: Box::new(customize), ..self }
    }

    /// Makes this many members observers: those with the highest ids.
    pub fn observers(self, observers: u16) -> Self {
        Self { observers, ..self }
    }

    /// Gives all members the same quorum port.
    pub fn shared_quorum_port(self) -> Self {
        Self { shares_quorum_port: true, ..self }
    }

    /// Begins with Java's session passwords if one of these `kinds` is not Rookeeper, because it
    /// joins later.
    pub fn open_to<'k>(self, kinds: impl IntoIterator<Item = &'k Kind>) -> Self {
        let has_java = kinds.into_iter().any(|kind| matches!(kind, Kind::Java(_)));
        Self { has_java_passwords: self.has_java_passwords || has_java, ..self }
    }

    /// Runs each member on its own host of `network`.
    pub fn network(self, network: &'a Network) -> Self {
        Self { links: Links::Routed(network), ..self }
    }

    /// Connects the members through a proxy, which can hold their traffic.
    pub fn proxied(self) -> Self {
        Self { links: Links::Proxied { is_recorded: false }, ..self }
    }

    /// Connects the members through a proxy, which can hold their traffic and records it.
    pub fn recorded(self) -> Self {
        Self { links: Links::Proxied { is_recorded: true }, ..self }
    }

    /// Leaves `commitLogCount` unset, as a benchmark must. Otherwise it has Java's default, so that
    /// Rookeeper also soon has to sync learners from the log or by snapshot.
    pub fn default_history(self) -> Self {
        Self { has_short_history: false, ..self }
    }

    /// Starts the members, and waits until all serve.
    pub fn start(self) -> Result<Ensemble> {
        let (folder, temporary) = match self.folder.clone() {
            Some(folder) => (folder, None),
            None => tempfile::tempdir().map(|it| (it.path().to_owned(), Some(it)))?,
        };
        let count = u16::try_from(self.kinds.len())?;
        let last = if self.is_dynamic { ID_MAX } else { count };
        let first = ports::free(3 * last);
        let shared = self.shares_quorum_port.then_some(Ports::starting_at(first).quorum);
        let ports = (first..).step_by(3).map(Ports::starting_at);
        let ports = ports.map(|it| Ports { quorum: shared.unwrap_or(it.quorum), ..it });
        let mut ensemble = Ensemble {
            servers: BTreeMap::new(),
            ports: (1..=last).zip(ports).collect(),
            proxy: None,
            last_voter: count - self.observers,
            dynamic_settings: BTreeMap::new(),
            folder,
            _temporary: temporary,
        };
        let all = (1..=last).map(|id| (id, self.member_settings(&ensemble, id))).collect();
        if self.is_dynamic {
            let is_plain = self.observers == 0 && !matches!(self.links, Links::Proxied { .. });
            ensure!(is_plain, "a dynamic ensemble starts with voters, and without a proxy");
            ensemble.dynamic_settings = all;
            let lines = ensemble.voters(&Vec::from_iter(1..=count));
            (1..).zip(&self.kinds).try_for_each(|(id, kind)| ensemble.launch(id, kind, &lines))?;
        } else {
            self.spawn_static(&mut ensemble, &all)?;
        }
        ensemble.wait_until_ready()?;
        Ok(ensemble)
    }

    fn member_settings(&self, ensemble: &Ensemble, id: Id) -> Settings {
        let mut settings = (self.customize)(id, (self.settings)(&ensemble.folder(id)));
        settings.port = Some(ensemble.ports[&id].client);
        settings.has_java_passwords |= self.has_java_passwords;
        if self.has_short_history {
            // First, so that a test can override it.
            settings.lines.insert(0, "commitLogCount=500".into());
        }
        if let Links::Routed(network) = self.links {
            let host = Network::host_of(id);
            (settings.host, settings.wrapper) = (Network::address(host), network.wrapper(host));
        }
        settings
    }

    fn spawn_static(&self, ensemble: &mut Ensemble, all: &BTreeMap<Id, Settings>) -> Result<()> {
        if let Links::Proxied { is_recorded } = self.links {
            let own = Vec::from_iter(ensemble.ports.values().map(|ports| ports.for_peers()));
            ensemble.proxy = Some(QuorumProxy::new(&own, is_recorded)?);
        }
        for ((&id, settings), kind) in all.iter().zip(&self.kinds) {
            let mut lines = Vec::from_iter(ensemble.ports.iter().map(|(&peer, ports)| {
                let proxied = ensemble.proxy.as_ref().and_then(|proxy| proxy.ports((id, peer)));
                let [quorum, election] = proxied.unwrap_or(ports.for_peers());
                let role = if peer > ensemble.last_voter { ":observer" } else { "" };
                format!("server.{peer}={}:{quorum}:{election}{role}", all[&peer].host)
            }));
            lines.extend((id > ensemble.last_voter).then(|| "peerType=observer".to_owned()));
            ensemble.add(id, kind.clone(), settings.clone(), &lines)?;
        }
        Ok(())
    }
}
