//! Runs an ensemble of servers on one machine. Members are addressed by `myid`: `ensemble[1]`.

mod builder;
mod change;
mod dynamic;
mod operator;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::{Index, IndexMut};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
pub use builder::{EnsembleBuilder, Ports};
pub use change::{CONFIG_NODE, Change, Config};
pub use dynamic::SUPER_USER;
pub use operator::Operator;
use tempfile::TempDir;

use crate::faults::quorum_proxy::QuorumProxy;
use crate::load::{BurstEnd, Load, ObservedTree, observed};
use crate::processes::client::Session;
use crate::processes::kind::Kind;
pub use crate::processes::server::Id;
use crate::processes::server::{Server, Settings};
use crate::processes::status::Status;
use crate::processes::wait::{retry, wait_for, wait_until};

/// Time limit for every wait.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A running ensemble, which is killed on drop. [`Ensemble::of`] and [`Ensemble::dynamic`] build
/// one.
#[derive(Debug)]
pub struct Ensemble {
    /// Every server that has been started, running or not.
    pub servers: BTreeMap<Id, Server>,
    /// The ports of each id. A test that moves a server to other ports updates its entry.
    pub ports: BTreeMap<Id, Ports>,
    /// The proxy between the members, if the test controls their traffic.
    pub proxy: Option<QuorumProxy>,
    /// The highest id among the initial voters.
    last_voter: Id,
    /// The settings of each id that a dynamic ensemble may start. Empty in a static ensemble.
    dynamic_settings: BTreeMap<Id, Settings>,
    folder: PathBuf,
    _temporary: Option<TempDir>,
}

impl Ensemble {
    /// Starts a server of a static ensemble with these `server.N` lines, without waiting.
    pub fn add(
        &mut self,
        id: Id,
        kind: Kind,
        mut settings: Settings,
        lines: &[String],
    ) -> Result<()> {
        // First, so that a test can override them.
        settings.lines.splice(..0, ["initLimit=10", "syncLimit=5"].map(String::from));
        settings.lines.extend_from_slice(lines);
        settings.write_myid(id)?;
        self.servers.insert(id, Server::spawn(kind, &settings)?);
        Ok(())
    }

    /// Returns the ids of all servers that have been started.
    pub fn ids(&self) -> Vec<Id> {
        self.servers.keys().copied().collect()
    }

    /// Returns the initial voter after `id`. The first one comes after the last.
    pub fn next(&self, id: Id) -> Id {
        id % self.last_voter + 1
    }

    /// Returns the initial voter before `id`. The last one comes before the first.
    pub fn previous(&self, id: Id) -> Id {
        if id == 1 { self.last_voter } else { id - 1 }
    }

    /// Returns all ids in cyclic order, starting with `first`.
    pub fn ids_from(&self, first: Id) -> Vec<Id> {
        self.servers.range(first..).chain(self.servers.range(..first)).map(|it| *it.0).collect()
    }

    /// Returns the directory of a server's configuration files and output.
    pub fn folder(&self, id: Id) -> PathBuf {
        self.folder.join(id.to_string())
    }

    /// Returns a server's client address.
    pub fn addr(&self, id: Id) -> SocketAddr {
        match self.is_dynamic() {
            true => (self.host(id), self.ports[&id].client).into(),
            false => self[id].addr(),
        }
    }

    /// Returns the client addresses of `ids`.
    pub fn socket_addrs(&self, ids: &[Id]) -> Vec<SocketAddr> {
        ids.iter().map(|id| self.addr(*id)).collect()
    }

    /// Returns the connect string of `ids`.
    pub fn addrs(&self, ids: &[Id]) -> String {
        ids.iter().map(|id| self.addr(*id).to_string()).collect::<Vec<_>>().join(",")
    }

    /// Returns the connect string of the whole ensemble.
    pub fn connect_string(&self) -> String {
        self.addrs(&self.ids())
    }

    /// Returns a server's quorum and election addresses.
    pub fn peer_addrs(&self, id: Id) -> [SocketAddr; 2] {
        self.ports[&id].for_peers().map(|port| (self.addr(id).ip(), port).into())
    }

    /// Kills servers and waits until they have exited.
    pub fn kill(&mut self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| self[*id].kill9())
    }

    /// Kills all servers.
    pub fn kill_all(&mut self) -> Result<()> {
        self.kill(&self.ids())
    }

    /// Kills those of `ids` that run, and then starts all of them without waiting.
    pub fn respawn(&mut self, ids: &[Id]) -> Result<()> {
        self.kill(ids)?;
        ids.iter().try_for_each(|id| match self.is_dynamic() {
            // The client port may have changed.
            true => self.spawn(*id, &self[*id].kind().clone()),
            false => self[*id].respawn(),
        })
    }

    /// Kills the servers that run, and then starts all without waiting.
    pub fn respawn_all(&mut self) -> Result<()> {
        self.respawn(&self.ids())
    }

    /// Stops a server cleanly once another has acknowledged `writes` writes. Returns that other.
    pub fn terminate_under_load(&mut self, id: Id, load: &mut Load, writes: usize) -> Result<Id> {
        // Clients of the leader are unaffected when a follower stops. When the leader stops,
        // clients keep their connections only with fast failover.
        let (other, end) = match self.leader()? {
            leader if leader == id => (self.next(id), BurstEnd::LeaderLost),
            leader => (leader, BurstEnd::Drained),
        };
        load.resume(self.addr(other))?;
        load.burst(self.addr(other), writes, end, || self[id].terminate().map(drop))?;
        Ok(other)
    }

    /// Returns `leader`, `follower` or `observer`, or `None` if the server does not serve.
    pub fn mode(&self, id: Id) -> Option<String> {
        Status::srvr(self.addr(id)).ok()?.mode()
    }

    /// Returns a number of `mntr`, such as `zk_synced_followers`.
    pub fn metric(&self, id: Id, name: &str) -> Result<i64> {
        Status::mntr(self.addr(id))?.get(name)
    }

    /// Returns the servers that report to be the leader. Two do so during a handover.
    pub fn leaders(&self) -> Vec<Id> {
        self.ids().into_iter().filter(|id| self.mode(*id).as_deref() == Some("leader")).collect()
    }

    /// Waits until exactly one server leads, and returns it.
    pub fn leader(&self) -> Result<Id> {
        wait_for("exactly one server leads", TIMEOUT, || Ok(only(&self.leaders())))
            .with_context(|| self.logs())
    }

    /// Returns all ids in cyclic order, starting with the leader.
    pub fn leader_first(&self) -> Result<Vec<Id>> {
        Ok(self.ids_from(self.leader()?))
    }

    /// Waits until exactly one server has client connections, and returns it.
    pub fn member_with_clients(&self) -> Result<Id> {
        let find = || {
            let mut found = Vec::new();
            for (id, server) in &self.servers {
                // `cons` also lists its own connection.
                let count = server.four_letter("cons")?.lines().filter(|it| !it.is_empty()).count();
                found.extend((count > 1).then_some(*id));
            }
            Ok(only(&found))
        };
        wait_for("exactly one server has clients", TIMEOUT, find).with_context(|| self.logs())
    }

    /// Waits until all servers serve on the ports that they were started with, and own these.
    pub fn wait_until_ready(&mut self) -> Result<()> {
        // The cause is often in the log of another server, which has exited.
        let waited = self.servers.values_mut().try_for_each(Server::wait_until_ready);
        waited.with_context(|| self.logs())
    }

    /// Waits until the servers serve. Fails at once if one has exited.
    pub fn wait_until_serving(&mut self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| {
            wait_until(&format!("server {id} serves"), TIMEOUT, || {
                self[*id].restart_after_known_crash()?;
                ensure!(self[*id].is_running(), "server {id} has exited");
                Ok(self.mode(*id).is_some())
            })
        })
    }

    /// Waits until the servers answer that they do not serve.
    pub fn wait_until_not_serving(&self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| {
            let is_out = || Ok(Status::srvr(self.addr(*id)).is_ok_and(|it| it.is_not_serving()));
            wait_until(&format!("server {id} stops serving"), TIMEOUT, is_out)
                .with_context(|| self.logs())
        })
    }

    /// Waits until a server reports `mode`.
    pub fn wait_for_mode(&self, id: Id, mode: &str) -> Result<()> {
        let what = format!("server {id} is {mode}");
        wait_until(&what, TIMEOUT, || Ok(self.mode(id).as_deref() == Some(mode)))
    }

    /// Waits until a number of `mntr` has this value.
    pub fn wait_for_metric(&self, id: Id, name: &str, value: i64) -> Result<()> {
        let what = format!("server {id} has {name} {value}");
        wait_until(&what, TIMEOUT, || Ok(self.metric(id, name).ok() == Some(value)))
    }

    /// Waits until a write through a server commits. The write is a session creation.
    pub fn wait_for_write(&mut self, id: Id) -> Result<()> {
        self.ask(id, |address| Session::open(address, 60_000)?.close())
    }

    /// Reads a server's whole tree.
    ///
    /// Opening the session waits for all previously acknowledged writes. A member without a current
    /// leader disconnects, and the read is retried.
    pub fn read(&mut self, id: Id) -> Result<ObservedTree> {
        self.ask(id, observed::read)
    }

    fn ask<T>(&mut self, id: Id, request: fn(SocketAddr) -> Result<T>) -> Result<T> {
        retry(&format!("server {id} answers"), TIMEOUT, || {
            self[id].restart_after_known_crash()?;
            request(self.addr(id))
        })
    }

    /// Checks that every server's tree matches the writes of `load`.
    pub fn assert_converged(&mut self, load: &mut Load) -> Result<()> {
        self.ids().into_iter().try_for_each(|id| {
            load.verify(&self.read(id)?).with_context(|| format!("server {id}\n{}", self.logs()))
        })
    }

    /// Checks that `ids` have the same tree, except for [`CONFIG_NODE`], which each writes itself.
    pub fn assert_same_tree(&mut self, ids: &[Id]) -> Result<()> {
        let first = self.read(ids[0])?;
        for id in &ids[1..] {
            let other = self.read(*id)?;
            // ZooKeeper 3.4 may lack the config node, which also shows in the stat of its parent.
            let have_config = first.contains_key(CONFIG_NODE) && other.contains_key(CONFIG_NODE);
            let is_shared =
                |path: &&String| *path != CONFIG_NODE && (have_config || *path != "/zookeeper");
            for path in first.keys().chain(other.keys()).filter(is_shared) {
                let both = [first.get(path), other.get(path)];
                ensure!(both[0] == both[1], "{path} differs on {} and {id}: {both:#?}", ids[0]);
            }
        }
        Ok(())
    }

    /// Returns the tail of each server's log, for error messages.
    pub fn logs(&self) -> String {
        let all = self.servers.iter();
        all.map(|(id, it)| format!("--- server {id}, {}\n{}\n", it.kind(), it.log_tail())).collect()
    }
}

fn only(ids: &[Id]) -> Option<Id> {
    (ids.len() == 1).then(|| ids[0])
}

impl Index<Id> for Ensemble {
    type Output = Server;

    fn index(&self, id: Id) -> &Server {
        self.servers.get(&id).unwrap_or_else(|| panic!("server {id} was never started"))
    }
}

impl IndexMut<Id> for Ensemble {
    fn index_mut(&mut self, id: Id) -> &mut Server {
        self.servers.get_mut(&id).unwrap_or_else(|| panic!("server {id} was never started"))
    }
}

impl Drop for Ensemble {
    fn drop(&mut self) {
        // The test runner shows this if the test has failed.
        if self.is_dynamic() {
            print!("{}", self.logs());
        }
    }
}
