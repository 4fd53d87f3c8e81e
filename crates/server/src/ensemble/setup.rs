//! What a member of an ensemble is made of, and the tasks that connect it.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::{ServerId, Zxid};
use bytes::Bytes;
use node::zab::{self, History, Kept, Notification, Patience, Quorum as Voters, Timing};
use node::{Introduction, Membership};
use storage::{DataDirectory, Origin, Recovered, SnapshotOptions};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use wire::Limits;

use super::election_port::{Call, Talk, accept_calls, talk};
use super::links::{Errand, Links};
use super::quorum_port::{Quorum, accept_learners, run_errands};
use super::state::Taking;
use crate::config::{Ensemble, PeerAddress, ServerConfig};
use crate::hub::Hub;
use crate::memory::Part;
use crate::server::Stage;

/// The longest rest after attempts in vain to lead or to learn, in milliseconds.
const REST_MS_MAX: i64 = 1_000;

/// A server does not show its state to clients that only read before it was without a leader for so long, in milliseconds, or a tick.
const SHOWS_AFTER_MS_MIN: i64 = 2_000;

/// Calls that wait for the task that talks to the caller.
const CALLS_MAX: usize = 4;

/// Where the members are, and how long it may take to reach one. Names are looked up anew at each call.
#[derive(Clone)]
pub(crate) struct Addresses {
    servers: Arc<BTreeMap<ServerId, PeerAddress>>,
    patience: Duration,
}

impl Addresses {
    fn of(ensemble: &Ensemble) -> Addresses {
        let servers = ensemble.servers.iter();
        let servers = servers.map(|(id, peer)| (ServerId(*id), peer.address.clone())).collect();
        let patience = Duration::from_millis(ensemble.connect_timeout_ms.into());
        Addresses { servers: Arc::new(servers), patience }
    }

    async fn call(&self, address: String) -> io::Result<TcpStream> {
        let connected = timeout(self.patience, TcpStream::connect(address)).await;
        let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "nothing answers in time");
        let socket = connected.map_err(silent)??;
        socket.set_nodelay(true)?;
        Ok(socket)
    }

    /// Where the server is told how others vote.
    pub(super) fn election(&self, server: ServerId) -> String {
        self.port_of(server, |address| address.election_port)
    }

    /// Where it can be followed.
    pub(super) fn quorum(&self, server: ServerId) -> String {
        self.port_of(server, |address| address.quorum_port)
    }

    fn port_of(&self, server: ServerId, port: impl Fn(&PeerAddress) -> u16) -> String {
        let address = self.servers.get(&server);
        address.map_or_else(String::new, |address| format!("{}:{}", address.host, port(address)))
    }

    pub(super) async fn call_election_port(&self, server: ServerId) -> io::Result<TcpStream> {
        self.call(self.election(server)).await
    }

    pub(super) async fn call_quorum_port(&self, server: ServerId) -> io::Result<TcpStream> {
        self.call(self.quorum(server)).await
    }
}

/// Where other members call this server.
pub(crate) struct Ports {
    election: TcpListener,
    quorum: TcpListener,
}

/// Opens both ports. An error names the address.
pub(crate) async fn open_ports(ensemble: &Ensemble) -> Result<Ports, (String, io::Error)> {
    let Some(me) = ensemble.servers.get(&ensemble.my_id) else {
        return Err((String::new(), io::ErrorKind::NotFound.into()));
    };
    let host = me.address.host.trim_start_matches('[').trim_end_matches(']');
    let is_anywhere = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
    let open = async |port: u16| {
        let address = format!("{}:{port}", me.address.host);
        let opened = match ensemble.listen_on_all_ips || is_anywhere {
            true => listen_everywhere(port).await,
            false => listen_at(&address).await,
        };
        opened.map_err(|error| (address, error))
    };
    let election = open(me.address.election_port).await?;
    Ok(Ports { election, quorum: open(me.address.quorum_port).await? })
}

/// A machine without IPv6 has half of everywhere.
async fn listen_everywhere(port: u16) -> io::Result<TcpListener> {
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
        }
        bound => bound,
    }
}

/// Of a name with several addresses Java's members call the first of IPv4.
async fn listen_at(address: &str) -> io::Result<TcpListener> {
    let mut addresses: Vec<SocketAddr> = lookup_host(address).await?.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    TcpListener::bind(&addresses[..]).await
}

fn members(ensemble: &Ensemble) -> zab::Ensemble {
    let voters = || ensemble.servers.iter().filter(|(_, peer)| peer.votes);
    let observers = ensemble.servers.iter().filter(|(_, peer)| !peer.votes);
    zab::Ensemble {
        quorum: match &ensemble.groups {
            None => Voters::Majority(voters().map(|(id, _)| ServerId(*id)).collect()),
            Some(shares) => Voters::Hierarchical(
                shares
                    .iter()
                    .map(|(id, share)| {
                        let member = zab::Member { group: share.group, weight: share.weight };
                        (ServerId(*id), member)
                    })
                    .collect(),
            ),
        },
        observers: observers.map(|(id, _)| ServerId(*id)).collect(),
    }
}

/// Whether the others can decide without this server.
#[must_use]
pub fn is_spare(ensemble: &Ensemble) -> bool {
    let me = ServerId(ensemble.my_id);
    members(ensemble).quorum.is_met(|server| server != me)
}

/// What the brain of a member is told at its birth.
pub(crate) fn membership(
    ensemble: &Ensemble,
    config: &ServerConfig,
    recovered: &mut Recovered,
    is_quarantined: bool,
) -> Membership {
    let tick_ms = i64::from(config.sessions.tick_time_ms);
    let epochs = recovered.epochs;
    let kept = std::mem::take(&mut recovered.kept);
    let entries = kept.entries.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
    let kept_most =
        Kept { count: ensemble.transactions_kept as usize, bytes: Part::HISTORY.bytes() };
    let ticks = |count: u32| tick_ms * i64::from(count);
    Membership {
        me: ServerId(ensemble.my_id),
        ensemble: members(ensemble),
        timing: Timing {
            tick_ms,
            init_ms: ticks(ensemble.init_limit),
            sync_ms: ticks(ensemble.sync_limit),
            rest_ms_max: REST_MS_MAX,
            election: Patience::default(),
            epoch_txns_max: ensemble.epoch_txns_max,
        },
        leader_serves: ensemble.leader_serves,
        local_sessions: ensemble.local_sessions,
        members: ensemble.to_text(),
        is_quarantined,
        shows_after_ms: config.features.read_only_mode.then(|| tick_ms.max(SHOWS_AFTER_MS_MIN)),
        epochs: zab::Epochs {
            accepted: epochs.accepted.unwrap_or(0),
            current: epochs.current.unwrap_or(0),
        },
        history: match recovered.origin {
            Origin::Unformatted => History::lost(kept_most),
            Origin::Snapshot(_) | Origin::FirstStart | Origin::LogOnly => {
                History::recovered(kept.base, entries, Zxid::ZERO, kept_most)
            }
        },
    }
}

/// The ends of all that connects the hub with the tasks of the ensemble.
pub(crate) struct Tasks {
    ensemble: Ensemble,
    ports: Ports,
    votes: BTreeMap<ServerId, watch::Receiver<Option<Notification>>>,
    errands: mpsc::UnboundedReceiver<Errand>,
}

/// What a state is taken with.
pub(crate) struct TakingOptions {
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) tree: tree::Options,
    pub(crate) limits: Limits,
}

impl Tasks {
    /// What the hub needs of them, and what they begin with.
    pub(crate) fn new(ensemble: &Ensemble, ports: Ports) -> (Links, Tasks) {
        let me = ServerId(ensemble.my_id);
        let votes = ensemble.servers.get(&ensemble.my_id).is_some_and(|peer| peer.votes);
        let introduction = Introduction { server: me, votes };
        let others = ensemble.servers.keys().map(|id| ServerId(*id)).filter(|id| *id != me);
        let (mut senders, mut receivers) = (BTreeMap::new(), BTreeMap::new());
        for other in others {
            let (sender, receiver) = watch::channel(None);
            senders.insert(other, sender);
            receivers.insert(other, receiver);
        }
        let (errands, to_run) = mpsc::unbounded_channel();
        let links = Links::new(introduction, senders, errands);
        (links, Tasks { ensemble: ensemble.clone(), ports, votes: receivers, errands: to_run })
    }

    /// Starts them, on the present thread's local set.
    pub(crate) async fn begin(
        self,
        hub: Arc<Hub>,
        with: TakingOptions,
        stage: watch::Receiver<Stage>,
    ) {
        let TakingOptions { directory, snapshot, tree, limits } = with;
        let addresses = Addresses::of(&self.ensemble);
        let (me, config): (ServerId, Arc<str>) =
            (ServerId(self.ensemble.my_id), self.ensemble.to_text().into());
        let mut calls = BTreeMap::new();
        for (peer, vote) in self.votes {
            let (call, called) = mpsc::channel::<Call>(CALLS_MAX);
            calls.insert(peer, call);
            let (hub, addresses, config) = (hub.clone(), addresses.clone(), config.clone());
            let (calls, rest) = (called, Duration::ZERO);
            let it =
                Talk { hub, me, peer, addresses, config, vote, calls, rest, unreachable: None };
            tokio::task::spawn_local(talk(it, stage.clone()));
        }
        tokio::task::spawn_local(accept_calls(self.ports.election, me, calls, stage.clone()));
        let taking = Taking { hub: hub.clone(), directory, snapshot, tree, turn: Arc::default() };
        let quorum = Rc::new(Quorum {
            hub: hub.clone(),
            me,
            ensemble: members(&self.ensemble),
            addresses,
            limits,
            taking: Arc::new(taking),
            log_share: self.ensemble.log_share,
        });
        tokio::task::spawn_local(accept_learners(self.ports.quorum, quorum.clone(), stage.clone()));
        tokio::task::spawn_local(run_errands(quorum, self.errands));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A port whose queue is full answers nobody, as a machine does that is gone.
    #[tokio::test]
    async fn a_member_that_does_not_answer_is_given_up() {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let listener = socket.listen(0).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let addresses = Addresses { servers: Arc::default(), patience: Duration::from_millis(100) };
        let mut connected = Vec::new();
        let call = || timeout(Duration::from_secs(10), addresses.call(address.clone()));
        while let Ok(socket) = call().await.expect("the system's own patience is minutes") {
            connected.push(socket);
            assert!(connected.len() < 10, "the queue is never full");
        }
    }
}
