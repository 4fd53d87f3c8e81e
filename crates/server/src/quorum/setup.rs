//! Sets up an ensemble member: its quorum settings, its two ports, and their tasks.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use base::ServerId;
use node::QuorumSettings;
use node::zab::{ElectionTimeouts, Notification, Timing};
use tokio::net::{TcpListener, lookup_host};
use tokio::sync::{mpsc, watch};
use wire::Limits;

use super::auth::PeerAuth;
use super::election_port::ElectionPort;
use super::quorum_port::{QuorumContext, admit_learner, run_jobs};
use crate::config::{Ensemble, PeerAddress, ServerConfig};
use crate::driver::Driver;
use crate::driver::links::{BackgroundJob, PeerLinks};
use crate::net::dialer::{Host, unbracketed};
use crate::net::listener::{accept_peers, listen_everywhere};
use crate::runtime::Stage;

/// The longest backoff after failed attempts to lead or follow.
const BACKOFF_MS_MAX: i64 = 1_000;

/// A server enters read-only mode only after it has had no leader for this long, or for one tick if
/// that is longer.
const READ_ONLY_DELAY_MS_MIN: i64 = 2_000;

/// Length of the accept queue of each port.
const BACKLOG: u32 = 1024;

/// How many servers that no `server.N` line names may be connected to each port.
pub(super) const UNLISTED_MAX: usize = 16;

/// A member's host and ports.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) host: Rc<Host>,
    pub(super) quorum_port: u16,
    pub(super) election_port: u16,
}

/// The endpoints of all members, each with a lookup started.
fn endpoints(ensemble: &Ensemble) -> BTreeMap<ServerId, Endpoint> {
    let endpoint = |address: &PeerAddress| {
        let host = Host::new(&address.host, ensemble.connect_timeout());
        host.refresh();
        Endpoint { host, quorum_port: address.quorum_port, election_port: address.election_port }
    };
    ensemble.servers.iter().map(|(id, peer)| (ServerId(*id), endpoint(&peer.address))).collect()
}

/// The listeners for other members.
pub(crate) struct Ports {
    election: TcpListener,
    quorum: TcpListener,
}

/// Opens both ports. An error names the address.
pub(crate) async fn open_ports(ensemble: &Ensemble) -> Result<Ports, (String, io::Error)> {
    let Some(me) = ensemble.servers.get(&ensemble.my_id) else {
        return Err((String::new(), io::ErrorKind::NotFound.into()));
    };
    let host = unbracketed(&me.address.host);
    let is_anywhere = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
    let open = async |port: u16| {
        let address = format!("{}:{port}", me.address.host);
        let opened = match ensemble.listen_on_all_ips || is_anywhere {
            true => listen_everywhere(port, BACKLOG),
            false => listen_at(host, port).await,
        };
        opened.map_err(|error| (address, error))
    };
    let election = open(me.address.election_port).await?;
    Ok(Ports { election, quorum: open(me.address.quorum_port).await? })
}

/// Prefers IPv4, because Java members connect to the first IPv4 address of a name.
async fn listen_at(host: &str, port: u16) -> io::Result<TcpListener> {
    let mut addresses: Vec<SocketAddr> = lookup_host((host, port)).await?.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    TcpListener::bind(&addresses[..]).await
}

/// Returns true if the other voters can form a quorum without this server.
#[must_use]
pub fn has_quorum_without_me(ensemble: &Ensemble) -> bool {
    let me = ServerId(ensemble.my_id);
    ensemble.quorum_config().quorum.is_met(|server| server != me)
}

/// Builds the core's quorum settings from the configuration.
pub(crate) fn quorum_settings(ensemble: &Ensemble, config: &ServerConfig) -> QuorumSettings {
    let tick_ms = i64::from(config.sessions.tick_time_ms);
    let ticks = |count: u32| tick_ms * i64::from(count);
    QuorumSettings {
        me: ServerId(ensemble.my_id),
        ensemble: ensemble.quorum_config(),
        pending: None,
        reconfig: None,
        timing: Timing {
            tick_ms,
            init_ms: ticks(ensemble.init_limit),
            sync_ms: ticks(ensemble.sync_limit),
            backoff_ms_max: BACKOFF_MS_MAX,
            election: ElectionTimeouts::default(),
            epoch_txns_max: ensemble.epoch_txns_max,
        },
        leader_serves: ensemble.leader_serves,
        local_sessions: ensemble.local_sessions,
        read_only_after_ms: config
            .features
            .read_only_mode
            .then(|| tick_ms.max(READ_ONLY_DELAY_MS_MIN)),
    }
}

/// The ports and channel receivers that the ensemble's tasks start with.
pub(crate) struct QuorumTasks {
    ensemble: Ensemble,
    ports: Ports,
    votes: BTreeMap<ServerId, watch::Receiver<Option<Notification>>>,
    jobs: mpsc::UnboundedReceiver<BackgroundJob>,
}

impl QuorumTasks {
    /// Creates the channels, and returns the driver's ends and the tasks' ends.
    pub(crate) fn new(ensemble: &Ensemble, ports: Ports) -> (PeerLinks, QuorumTasks) {
        let me = ServerId(ensemble.my_id);
        let others = ensemble.servers.keys().map(|id| ServerId(*id)).filter(|id| *id != me);
        let (mut senders, mut receivers) = (BTreeMap::new(), BTreeMap::new());
        for other in others {
            let (sender, receiver) = watch::channel(None);
            senders.insert(other, sender);
            receivers.insert(other, receiver);
        }
        let (jobs, job_receiver) = mpsc::unbounded_channel();
        let links = PeerLinks::new(me, senders, jobs);
        (
            links,
            QuorumTasks { ensemble: ensemble.clone(), ports, votes: receivers, jobs: job_receiver },
        )
    }

    /// Spawns the tasks on the current thread's `LocalSet`.
    pub(crate) async fn spawn(
        self,
        driver: Arc<Driver>,
        limits: Limits,
        stage: watch::Receiver<Stage>,
    ) {
        let (me, endpoints) = (ServerId(self.ensemble.my_id), endpoints(&self.ensemble));
        let own = endpoints.get(&me).map(|own| own.host.with_port(own.election_port));
        let auth = Rc::new(PeerAuth::new(&self.ensemble));
        let election = ElectionPort {
            auth: auth.clone(),
            driver: driver.clone(),
            me,
            own_address: own.unwrap_or_default(),
            config: self.ensemble.quorum_config().into(),
            is_strict: self.ensemble.strict_membership,
            connect_timeout: self.ensemble.connect_timeout(),
            stage: stage.clone(),
            peers: RefCell::default(),
        };
        election.start(self.ports.election, &endpoints, self.votes);
        let quorum = Rc::new(QuorumContext {
            driver: driver.clone(),
            me,
            ensemble: self.ensemble.quorum_config(),
            is_strict: self.ensemble.strict_membership,
            endpoints,
            auth,
            limits,
            log_share: self.ensemble.diff_limit_permille,
        });
        tokio::task::spawn_local(run_jobs(quorum.clone(), self.jobs));
        let admit = move |transport| admit_learner(quorum.clone(), transport);
        let tls = driver.tls.peers.clone();
        tokio::task::spawn_local(accept_peers(self.ports.quorum, "quorum", stage, tls, admit));
    }
}
