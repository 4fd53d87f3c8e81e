//! ZooKeeper's beans and their attributes, from the server's status. Those of connections are
//! left out, and so are the settings of Java's throttlers, batches and caches.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::ServerId;
use jiff::Timestamp;
use metrics::jmx::{Bean, Value};
use node::zab::{MemberAddress, PeerAddress};

use crate::admin::status::StatusCollector;
use crate::admin::views::{BufferSizes, DirsView, Mode, ServerView};
use crate::config::ServerConfig;
use crate::driver::membership::MembershipView;

/// The number of fast leader election, the only algorithm.
const ELECTION_TYPE: i64 = 3;

/// The status, and the settings that it lacks.
pub(super) struct BeanSource {
    pub(super) status: Arc<StatusCollector>,
    pub(super) started_ms: i64,
    has_digest: bool,
    has_quorum_tls: bool,
    has_port_unification: bool,
    secure_ip: IpAddr,
    max_cnxns: i64,
    jute_max_buffer_bytes: u64,
}

impl BeanSource {
    pub(super) fn new(config: &ServerConfig, status: Arc<StatusCollector>) -> BeanSource {
        let now = status.driver.clock.now();
        let quorum_tls = config.tls.quorum.as_ref();
        BeanSource {
            status,
            started_ms: now.wall_ms - now.mono_ms,
            has_digest: config.features.digest,
            has_quorum_tls: quorum_tls.is_some_and(|tls| tls.dials_tls),
            has_port_unification: quorum_tls.is_some_and(|tls| tls.is_unified),
            secure_ip: config.listen.secure.and_then(|it| it.ip).unwrap_or([0; 4].into()),
            max_cnxns: config.limits.max_cnxns.into(),
            jute_max_buffer_bytes: config.limits.jute_max_buffer_bytes as u64,
        }
    }

    pub(super) fn collect(&self, sizes: Option<DirsView>) -> Vec<Bean> {
        let mode = self.status.mode();
        let Some(links) = &self.status.driver.links else {
            let port = self.status.client_port.load(Ordering::Relaxed);
            let server = Bean::named(&[&format!("StandaloneServer_port{port}")]);
            return self.server_beans(server, Mode::Standalone, sizes).into();
        };

        let view = links.view();
        let ensemble = self.ensemble_bean(links.me, &view);
        let own = self.own_replica_bean(&ensemble, links.me, &view, mode);

        // As in Java, these are absent during an election, so dashboards count the serving members.
        let role = match mode {
            Some(Mode::Leader) => Some("Leader"),
            Some(Mode::Follower) => Some("Follower"),
            Some(Mode::Observer) => Some("Observer"),
            Some(Mode::ReadOnly) => Some("ReadOnlyServer"),
            Some(Mode::Standalone) | None => None,
        };
        let server =
            role.zip(mode).map(|(role, mode)| self.server_beans(own.child(role), mode, sizes));

        let leader = mode.and_then(|mode| self.status.member(mode)?.leader);
        let others = view.membership.committed.addresses.iter().filter(|(id, _)| **id != links.me);
        let mut beans = Vec::from_iter(others.map(|(id, address)| {
            let mut replica = replica_bean(&ensemble, *id, address, &view);
            let client = address.client.as_ref().map(|it| format!("{}:{}", it.host, it.port));
            replica.add("ClientAddress", client.unwrap_or_default());
            replica.add("Leader", leader == Some(*id));
            replica
        }));

        beans.extend([ensemble, own].into_iter().chain(server.into_iter().flatten()));
        beans
    }

    fn ensemble_bean(&self, me: ServerId, view: &MembershipView) -> Bean {
        let name = format!("ReplicatedServer_id{}", me.0);
        let config = &view.membership.committed;

        let mut bean = Bean::named(&[&name]);
        bean.add("Name", name);
        bean.add("QuorumSize", (config.addresses.len() - config.observers.len()) as u64);
        bean.add("DigestEnabled", self.has_digest);
        bean.add("SslQuorum", self.has_quorum_tls);
        bean.add("PortUnification", self.has_port_unification);
        self.add_tick_limits(&mut bean);
        bean
    }

    fn own_replica_bean(
        &self,
        ensemble: &Bean,
        me: ServerId,
        view: &MembershipView,
        mode: Option<Mode>,
    ) -> Bean {
        let state = match mode {
            Some(Mode::Leader) => "leading",
            Some(Mode::Follower) => "following",
            Some(Mode::Observer) => "observing",
            Some(Mode::Standalone | Mode::ReadOnly) | None => "leaderelection",
        };
        let config = &view.membership.committed;

        let mut bean = replica_bean(ensemble, me, &view.own, view);
        bean.add("ClientAddress", self.status.client_address().unwrap_or_default());
        bean.add("Leader", mode == Some(Mode::Leader));
        bean.add("State", state);
        bean.add("PartOfEnsemble", config.contains(me));
        bean.add("ConfigVersion", config.version.0);
        bean.add("ElectionType", ELECTION_TYPE);
        self.add_tick_limits(&mut bean);
        self.add_settings(&mut bean);
        bean
    }

    /// Fills the server's bean, and adds that of its tree.
    fn server_beans(&self, mut bean: Bean, mode: Mode, sizes: Option<DirsView>) -> [Bean; 2] {
        let status = &self.status;
        let driver = &status.driver;
        let server = status.server(mode);

        self.add_settings(&mut bean);
        bean.add("JuteMaxBufferSize", self.jute_max_buffer_bytes);
        bean.add("ClientPort", status.client_port.load(Ordering::Relaxed).to_string());
        self.add_secure_port(&mut bean);
        bean.add("Version", server.version);

        add_traffic(&mut bean, &server, status.response_sizes());
        bean.add("AuthFailedCount", status.services.auth_failed.load(Ordering::Relaxed));
        bean.add("FsyncThresholdExceedCount", driver.log.slow_fsyncs.load(Ordering::Relaxed));
        bean.add("TxnLogElapsedSyncTime", driver.log.last_fsync_ms.load(Ordering::Relaxed));
        if let Some(sizes) = sizes {
            bean.add("DataDirSize", sizes.data_dir_bytes);
            bean.add("LogDirSize", sizes.log_dir_bytes);
        }

        let election_ms = driver.lock().quorum_metrics.election.took_ms();
        if matches!(mode, Mode::Leader | Mode::Follower) {
            bean.add("ElectionTimeTaken", election_ms.unwrap_or(-1));
        }

        let watches = driver.shared.replica.read().watches.with(|watches| watches.count());
        let mut tree = bean.child("InMemoryDataTree");
        tree.add("NodeCount", server.node_count);
        tree.add("WatchCount", watches as u64);
        tree.add("LastZxid", format!("{:#x}", server.zxid.0));
        [bean, tree]
    }

    fn add_secure_port(&self, bean: &mut Bean) {
        let port = u16::try_from(self.status.secure_client_port.load(Ordering::Relaxed)).ok();
        let address = port.map(|port| format!("{}:{port}", self.secure_ip));
        bean.add("SecureClientPort", port.map(|port| port.to_string()).unwrap_or_default());
        bean.add("SecureClientAddress", address.unwrap_or_default());

        let tls = &self.status.services.tls;
        bean.add("NonMTLSLocalConnCount", tls.plain_local.load(Ordering::Relaxed));
        bean.add("NonMTLSRemoteConnCount", tls.plain_remote.load(Ordering::Relaxed));
    }

    fn add_tick_limits(&self, bean: &mut Bean) {
        if let Some(quorum) = &self.status.conf.quorum {
            bean.add("InitLimit", i64::from(quorum.init_limit));
            bean.add("SyncLimit", i64::from(quorum.sync_limit));
        }
    }

    fn add_settings(&self, bean: &mut Bean) {
        let conf = &self.status.conf;
        bean.add("TickTime", conf.tick_time_ms);
        bean.add("MinSessionTimeout", conf.min_session_timeout_ms);
        bean.add("MaxSessionTimeout", conf.max_session_timeout_ms);
        bean.add("MaxCnxns", self.max_cnxns);
        bean.add("MaxClientCnxnsPerHost", conf.max_client_cnxns);

        let started = Timestamp::from_millisecond(self.started_ms).unwrap_or_default();
        bean.add("StartTime", started.strftime("%a %b %d %T UTC %Y").to_string());
    }
}

/// The attributes that every member has.
fn replica_bean(
    ensemble: &Bean,
    id: ServerId,
    address: &MemberAddress,
    view: &MembershipView,
) -> Bean {
    let name = format!("replica.{}", id.0);
    let is_observer = view.membership.committed.observers.contains(&id);
    let addresses = |port: fn(&PeerAddress) -> u16| {
        let each = address.peers.iter().map(|peer| format!("{}:{}", peer.host, port(peer)));
        each.collect::<Vec<_>>().join("|")
    };

    let mut bean = ensemble.child(&name);
    bean.add("Name", name);
    bean.add("LearnerType", if is_observer { "OBSERVER" } else { "PARTICIPANT" });
    bean.add("QuorumAddress", addresses(|peer| peer.quorum_port));
    bean.add("ElectionAddress", addresses(|peer| peer.election_port));
    bean
}

fn add_traffic(bean: &mut Bean, server: &ServerView<'_>, responses: BufferSizes) {
    bean.add("MinRequestLatency", server.latency.min);
    bean.add("AvgRequestLatency", Value::Decimal(server.latency.avg));
    bean.add("MaxRequestLatency", server.latency.max);
    bean.add("NumAliveConnections", server.connections);
    bean.add("OutstandingRequests", server.outstanding);
    bean.add("PacketsReceived", server.received);
    bean.add("PacketsSent", server.sent);

    bean.add("LastClientResponseSize", responses.last);
    bean.add("MinClientResponseSize", responses.min);
    bean.add("MaxClientResponseSize", responses.max);
    if let Some(proposals) = server.proposal_sizes {
        bean.add("LastProposalSize", proposals.last);
        bean.add("MinProposalSize", proposals.min);
        bean.add("MaxProposalSize", proposals.max);
    }
}
