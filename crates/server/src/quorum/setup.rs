//! Sets up an ensemble member: its quorum settings, its two ports, and their tasks.

use std::cell::RefCell;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::ServerId;
use engine::Shared;
use node::zab::{ElectionTimeouts, MemberAddress, PeerAddress, Quorum, ReconfigRules, Timing};
use node::{QuorumSettings, ServerMode};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, spawn_local};
use wire::{Limits, Secret};

use super::auth::PeerAuth;
use super::directory::Directory;
use super::election_link::LinkContext;
use super::election_port::ElectionPort;
use super::gate::Gate;
use super::master_port::MasterPort;
use super::quorum_port::{PeerRole, QuorumContext, admit_learner, run_jobs};
use super::rehearsal::rehearse_disks_forever;
use super::shared_port::find_shared_addresses;
use super::{keepalive, oracle};
use crate::config::{Ensemble, ServerConfig};
use crate::driver::Driver;
use crate::driver::jobs::{BackgroundJob, JobQueue};
use crate::driver::links::PeerLinks;
use crate::driver::membership::MembershipView;
use crate::net::listen_address::ListenAddress;
use crate::net::listener::accept_peers;
use crate::net::tls::peers::PeerTls;
use crate::runtime::Stage;

/// The longest backoff after failed attempts to lead or follow.
const BACKOFF_MS_MAX: i64 = 1_000;

/// A server enters read-only mode only after it has had no leader for this long, or for one tick if
/// that is longer.
const READ_ONLY_DELAY_MS_MIN: i64 = 2_000;

/// Length of the accept queue of each port.
pub(crate) const PEER_BACKLOG: u32 = 1024;

/// How many servers that no `server.N` line names may be connected to each port.
pub(super) const UNLISTED_MAX: usize = 16;

/// Capacity of the queue of visitors that have no task yet.
const VISITOR_QUEUE_MAX: usize = 64;

/// The refusal of a server beyond [`UNLISTED_MAX`].
pub(super) fn too_many_unlisted(ServerId(id): ServerId) -> io::Error {
    io::Error::other(format!(
        "there is no line server.{id} here, and {UNLISTED_MAX} such servers are connected"
    ))
}

/// The listeners for other members.
pub(crate) struct Ports {
    pub(crate) election: Vec<(ListenAddress, TcpListener)>,
    pub(crate) quorum: Vec<(ListenAddress, TcpListener)>,
}

/// The addresses of the election port and of the quorum port.
pub(crate) fn peer_addresses(own: &MemberAddress, is_everywhere: bool) -> [Vec<ListenAddress>; 2] {
    let ports: [fn(&PeerAddress) -> u16; 2] = [|it| it.election_port, |it| it.quorum_port];
    ports.map(|port| {
        let address = |peer| match is_everywhere {
            true => ListenAddress::everywhere(port(peer)),
            false => ListenAddress::new(&peer.host, port(peer)),
        };
        own.peers.iter().map(address).collect()
    })
}

/// Opens both ports, each on at least one of its addresses. An error names the address. A quorum
/// address that another member shares stays closed until this server leads (C-239).
pub(crate) async fn open_ports(ensemble: &Ensemble) -> Result<Ports, (String, io::Error)> {
    let open = async |addresses: Vec<ListenAddress>| {
        let mut listeners = Vec::new();
        let mut failure = None;
        for address in addresses {
            match address.resolve().await.and_then(|it| it.bind(PEER_BACKLOG)) {
                Ok(listener) => listeners.push((address, listener)),
                Err(error) => drop(failure.get_or_insert((address.to_string(), error))),
            }
        }
        failure.filter(|_| listeners.is_empty()).map_or(Ok(listeners), Err)
    };

    let view = MembershipView::at_start(ensemble);
    let shared = find_shared_addresses(ensemble.me(), &view, ensemble.listen_on_all_ips).await;
    let [election, mut quorum] = peer_addresses(&view.own, ensemble.listen_on_all_ips);
    quorum.retain(|address| !shared.contains(address));

    Ok(Ports { election: open(election).await?, quorum: open(quorum).await? })
}

/// Returns true if the other voters can form a quorum without this server.
#[must_use]
pub fn has_quorum_without_me(ensemble: &Ensemble) -> bool {
    let membership = &ensemble.membership;
    let mut configs = std::iter::once(&membership.committed).chain(&membership.pending);
    configs.all(|config| config.quorum.is_met(|server| server != ensemble.me()))
}

/// How far a leader's proposals in flight may exceed `globalOutstandingLimit`. Followers forward as
/// many again, and each connection finishes the pipeline that it has begun to read.
const IN_FLIGHT_FACTOR: u32 = 10;

/// That bound for the default limit. Many connections reach it under a lower limit too.
const IN_FLIGHT_MIN: u32 = 10_000;

/// Builds the core's quorum settings from the configuration.
pub(crate) fn quorum_settings(ensemble: &Ensemble, config: &ServerConfig) -> QuorumSettings {
    let tick_ms = i64::from(config.sessions.tick_time_ms);
    let ticks = |count: u32| tick_ms * i64::from(count);
    let outstanding_max = config.limits.global_outstanding_limit;

    QuorumSettings {
        me: ensemble.me(),
        ensemble: (*ensemble.membership.committed).clone(),
        pending: ensemble.membership.pending.as_deref().cloned(),
        reconfig: config.features.reconfig.then_some(ReconfigRules {
            voters_min: if ensemble.standalone_enabled { 2 } else { 1 },
            allows_multi_address: ensemble.multi_address.allows_lines,
        }),
        has_oracle: ensemble.oracle_path.is_some(),
        observer_master_seed: ensemble
            .observer_master_port
            .map(|port| RandomState::new().hash_one(port)),
        timing: Timing {
            tick_ms,
            init_ms: ticks(ensemble.init_limit),
            sync_ms: ticks(ensemble.sync_limit),
            failover_ms: ensemble.failover_timeout_ms.map(i64::from),
            backoff_ms_max: BACKOFF_MS_MAX,
            election: ElectionTimeouts::default(),
            epoch_txns_max: ensemble.epoch_txns_max,
            in_flight_max: outstanding_max.saturating_mul(IN_FLIGHT_FACTOR).max(IN_FLIGHT_MIN),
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
    tick_ms: i64,
    ports: Ports,
    view: watch::Receiver<MembershipView>,
    jobs: mpsc::Receiver<BackgroundJob>,
    /// Random for this process.
    process_key: Secret,
}

impl QuorumTasks {
    /// Creates the channels, and returns the driver's ends and the tasks' ends.
    pub(crate) fn new(
        ensemble: &Ensemble,
        tick_ms: i64,
        ports: Ports,
        shared: Arc<Shared>,
        process_key: Secret,
    ) -> (PeerLinks, QuorumTasks) {
        let (views, view) = watch::channel(MembershipView::at_start(ensemble));
        let (sender, jobs) = JobQueue::new(shared);
        let links = PeerLinks::new(ensemble.me(), views, sender);
        (links, QuorumTasks { ensemble: ensemble.clone(), tick_ms, ports, view, jobs, process_key })
    }

    /// Spawns the tasks on the current thread's `LocalSet`. The caller serves the ports.
    pub(crate) fn spawn(
        self,
        driver: Arc<Driver>,
        tls: PeerTls,
        limits: Limits,
        stage: watch::Receiver<Stage>,
    ) -> (PeerAcceptors, Ports) {
        let QuorumTasks { ensemble, tick_ms, ports, view, jobs, process_key } = self;
        if let Some(timeout_ms) = ensemble.failover_timeout_ms {
            let sync_limit_ms = tick_ms * i64::from(ensemble.sync_limit);
            keepalive::spawn(&driver, Duration::from_millis(timeout_ms.into()), sync_limit_ms);
        }

        let directory = Rc::new(Directory::new(view, ensemble.connect_timeout(), tls));
        let auth = Rc::new(PeerAuth::new(&ensemble));
        let gate =
            Gate::new(&ensemble, driver.clone(), directory.clone(), auth.clone(), process_key);
        let gate = Rc::new(gate);
        spawn_local(admit_self_as_leader(driver.clone()));
        spawn_local(rehearse_disks_forever(driver.clone()));

        let (visitors, arrivals) = mpsc::channel(VISITOR_QUEUE_MAX);
        let context = Rc::new(LinkContext {
            gate: gate.clone(),
            visitors,
            auth: auth.clone(),
            driver: driver.clone(),
            directory: directory.clone(),
            me: ensemble.me(),
            is_dynamic: ensemble.files.is_some(),
            multi_address: ensemble.multi_address,
        });
        let peers = RefCell::default();
        let election = Rc::new(ElectionPort { context, stage, peers });
        election.start(arrivals);

        let quorum = Rc::new(QuorumContext {
            driver,
            me: ensemble.me(),
            gate,
            directory,
            auth,
            leader_links: watch::Sender::new(0),
            holds_shared_port: watch::Sender::new(false),
            limits,
            log_share: ensemble.diff_limit_permille,
            master_port: ensemble.observer_master_port,
        });
        spawn_local(run_jobs(quorum.clone(), jobs));

        let listens_everywhere = ensemble.listen_on_all_ips;
        if let Some(port) = ensemble.observer_master_port {
            let quorum = quorum.clone();
            let stage = election.stage.clone();
            spawn_local(Rc::new(MasterPort { quorum, port, listens_everywhere, stage }).run());
        }

        if let Some(path) = ensemble.oracle_path {
            let voters = &ensemble.membership.committed.quorum;
            if !matches!(voters, Quorum::Majority(voters) if voters.len() == 2) {
                tracing::warn!(
                    "the oracle has no effect unless there are two voters and no groups"
                );
            }
            oracle::spawn(quorum.driver.clone(), path);
        }

        (PeerAcceptors { election, quorum, listens_everywhere }, ports)
    }
}

/// Counts this process as admitted once it leads.
async fn admit_self_as_leader(driver: Arc<Driver>) {
    let mut mode = driver.mode.subscribe();
    let has_led = mode.wait_for(|mode| *mode == ServerMode::Leading).await.is_ok();

    if let Some(links) = driver.links.as_ref().filter(|_| has_led) {
        links.admission.record_own_admission();
    }
}

/// Starts the tasks that accept other servers.
pub(crate) struct PeerAcceptors {
    election: Rc<ElectionPort>,
    quorum: Rc<QuorumContext>,
    /// `quorumListenOnAllIPs`.
    pub(crate) listens_everywhere: bool,
}

impl PeerAcceptors {
    pub(crate) fn view(&self) -> watch::Receiver<MembershipView> {
        self.quorum.directory.view.clone()
    }

    /// Records whether this server shares a quorum address, on which it listens only while it is
    /// elected.
    pub(crate) fn set_shared_port(&self, has_shared: bool, is_elected: bool) {
        self.quorum.gate.shares_quorum_port.set(has_shared);
        self.quorum.holds_shared_port.send_replace(has_shared && is_elected);
    }

    pub(crate) fn spawn_election(&self, listener: TcpListener) -> JoinHandle<()> {
        let port = self.election.clone();
        let stage = port.stage.clone();
        let tls = port.context.directory.tls.clone();
        let admit = move |transport| port.clone().admit(transport);
        spawn_local(accept_peers(listener, "election", stage, tls, admit))
    }

    pub(crate) fn spawn_quorum(&self, listener: TcpListener) -> JoinHandle<()> {
        let quorum = self.quorum.clone();
        let stage = self.election.stage.clone();
        let tls = quorum.directory.tls.clone();
        let admit = move |transport| admit_learner(quorum.clone(), transport, PeerRole::Learner);
        spawn_local(accept_peers(listener, "quorum", stage, tls, admit))
    }
}
