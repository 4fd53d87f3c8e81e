//! Collects the views of the status model from the running server.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicI32, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::{Now, ServerId, SessionId, Zxid};
use metrics::{
    BusiestView, ConnectionGauges, FileDescriptors, GaugeValues, LeaderGauges, NamespaceQuota,
    QuorumGauges, SessionGauges, TreeGauges, namespace,
};
use node::{ServerCore, ServerMode, Visibility};
use storage::{RealDisk, SnapshotFile, valid_snapshots};
use tree::{ConnId, SessionTracker};
use wire::Id;

use super::environment::Environment;
use super::views::{
    BufferSizes, ClientView, ConfView, ConnectionEntry, ConnectionView, DirsView, DumpView,
    ExpirySet, ExpirySets, LatencyView, MemberView, Mode, MonitorView, QuorumConf, ServerView,
    SessionEntry, SessionView, Sessions, WatchSummary,
};
use crate::admin::history_start::HistoryStartCache;
use crate::config::Whitelist;
use crate::driver::membership::MembershipView;
use crate::driver::{Driver, DriverState};
use crate::health::Health;
use crate::memory::MemoryBudget;
use crate::net::connection_handle::ConnectionHandle;
use crate::net::link::Link;
use crate::net::services::Services;
use crate::version::full_version;

/// Java NIO's interest flags.
const READ: u32 = 1;
const WRITE: u32 = 4;

/// How often `wchs` checks whether the watches of closed connections are freed, and the pause between
/// two checks.
const RECLAIM_CHECKS_MAX: usize = 200;
const RECLAIM_PAUSE: Duration = Duration::from_millis(10);

/// The collector, once the data is loaded.
pub(crate) type StatusSlot = OnceLock<Arc<StatusCollector>>;

/// Holds the static part of the status; the rest is read from the driver and the services.
pub(crate) struct StatusCollector {
    pub(crate) driver: Arc<Driver>,
    pub(crate) services: Arc<Services>,
    pub(crate) health: Arc<Health>,
    pub(crate) whitelist: Whitelist,
    /// The settings at the start.
    pub(crate) conf: ConfView,
    /// The plaintext client port that is open now; -1 if there is none.
    pub(crate) client_port: AtomicI32,
    /// The secure client port that is open now; -1 if there is none.
    pub(crate) secure_client_port: AtomicI32,
    /// `clientPortAddress`.
    pub(crate) client_ip: Option<IpAddr>,
    pub(crate) environment: Environment,
    /// The timeout of a connection without a session, and the width of the connection buckets in
    /// `dump`.
    pub(crate) idle_bucket_ms: i64,
    pub(crate) trace_mask: AtomicI64,
    pub(crate) history_start: HistoryStartCache,
}

impl StatusCollector {
    /// The server's mode; `None` while it is looking for a leader.
    pub(super) fn mode(&self) -> Option<Mode> {
        match self.driver.lock().engine.core.mode() {
            ServerMode::Standalone => Some(Mode::Standalone),
            ServerMode::Leading => Some(Mode::Leader),
            ServerMode::Following => Some(Mode::Follower),
            ServerMode::Observing => Some(Mode::Observer),
            ServerMode::ReadOnly => Some(Mode::ReadOnly),
            ServerMode::Looking => None,
        }
    }

    pub(super) fn monitor(&self, mode: Mode) -> MonitorView {
        let entries = self.driver.metrics.snapshot().entries(&self.gauges());
        let leader = self.driver.lock().engine.core.leader();
        MonitorView { version: full_version(), mode, leader, entries }
    }

    /// `None` on a standalone server, and in read-only mode.
    pub(super) fn member(&self, mode: Mode) -> Option<MemberView> {
        let links = self.driver.links.as_ref().filter(|_| mode != Mode::ReadOnly)?;
        let followed = self.driver.lock().engine.core.leader();
        let leader = if mode == Mode::Leader { Some(links.me) } else { followed };
        Some(MemberView { id: links.me, leader, view: links.view() })
    }

    /// The links to the synchronized observers of a leader or an observer master.
    pub(super) fn observers(&self) -> Vec<Arc<Link>> {
        let ids: Vec<ServerId> = self.driver.lock().engine.core.synced_observers().collect();
        ids.into_iter().filter_map(|id| self.driver.links.as_ref()?.link_to(id)).collect()
    }

    /// The plaintext client port as `host:port`, if there is one.
    pub(super) fn client_address(&self) -> Option<String> {
        let port = u16::try_from(self.client_port.load(Ordering::Relaxed)).ok()?;
        Some(SocketAddr::new(self.client_ip.unwrap_or([0; 4].into()), port).to_string())
    }

    /// The last zxid and the tree's digest at it, unless digests are disabled.
    pub(super) fn digest(&self) -> Option<(Zxid, u64, bool)> {
        let tree = &self.driver.shared.replica.read().tree;
        (!tree.options().digest_disabled)
            .then(|| (tree.last_zxid(), tree.digest(), tree.has_portable_digest()))
    }

    pub(super) fn digests(&self) -> Vec<(Zxid, i64)> {
        let replica = self.driver.shared.replica.read();
        replica.tree.digest_log().map(|(zxid, sum)| (zxid, sum.cast_signed())).collect()
    }

    pub(super) fn last_snapshot(&self) -> Option<SnapshotFile> {
        valid_snapshots(&RealDisk, &self.driver.shared.directory.layout().snap_dir, 1).ok()?.pop()
    }

    pub(super) fn response_sizes(&self) -> BufferSizes {
        let stats = self.driver.metrics.snapshot().server().clone();
        let min = stats.response_bytes.min;
        let max = stats.response_bytes.max;
        let sizes = stats.last_response_bytes.map(|last| [last, min, max].map(u64::cast_signed));
        let [last, min, max] = sizes.unwrap_or([-1; 3]);
        BufferSizes { last, min, max }
    }

    /// All client connections. `requester` is the one that has sent a four-letter word.
    pub(super) fn clients(
        &self,
        requester: Option<ConnId>,
    ) -> impl Iterator<Item = ClientView> + use<> {
        let view = move |client: Arc<ConnectionHandle>| {
            let is_tls = client.outbox.lock().is_tls();
            let connection = connection(&client, Some(client.state.id) == requester);
            ClientView { connection, established_ms: client.opened_wall_ms, is_tls }
        };
        self.handles().map(view)
    }

    /// What a reader with these identities may see of a path.
    pub(super) fn visibility<'s>(&'s self, identities: &'s [Id<'static>]) -> Visibility<'s> {
        Visibility::new(&self.services.settings, identities)
    }

    /// The `limit` busiest paths, client addresses and sessions.
    pub(super) fn busiest(&self, limit: usize, visibility: Visibility<'_>) -> BusiestView {
        // Reads wait for this lock, so the sorting is done on a copy.
        let mut busiest = self.services.busiest.lock().clone();
        busiest.rename_paths(|path| visibility.show(&self.driver.shared.replica.read().tree, path));
        busiest.into_view(limit, self.driver.clock.mono_ms())
    }

    pub(super) fn reset_connections(&self) {
        self.handles().for_each(|client| client.reset_stats());
    }

    /// True while the count of watched paths includes those of closed connections.
    fn is_reclaiming(&self) -> bool {
        self.driver.shared.replica.read().watches.with(|watches| watches.unreclaimed() > 0)
    }

    /// Waits a bounded time for the count of watched paths to be exact (C-192).
    pub(super) async fn wait_for_reclaim(&self) {
        for _ in (0..RECLAIM_CHECKS_MAX).take_while(|_| self.is_reclaiming()) {
            tokio::time::sleep(RECLAIM_PAUSE).await;
        }
    }

    pub(super) fn watch_summary(&self) -> WatchSummary {
        let driver = &*self.driver;
        let replica = driver.shared.replica.read();
        let summary = replica.watches.with(|watches| watches.summary());
        WatchSummary {
            connections: summary.connections as u64,
            paths: summary.paths as u64,
            watches: summary.watches as u64,
        }
    }

    pub(super) fn conf(&self) -> ConfView {
        let quorum = self.conf.quorum.as_ref().zip(self.driver.links.as_ref());
        let quorum = quorum.and_then(|(start, links)| {
            quorum_conf(links.me, &links.view(), (start.init_limit, start.sync_limit))
        });

        let client_port = self.client_port.load(Ordering::Relaxed);
        let secure_client_port = self.secure_client_port.load(Ordering::Relaxed);
        ConfView {
            client_port,
            secure_client_port,
            sizes: self.sizes(),
            quorum,
            ..self.conf.clone()
        }
    }

    pub(super) fn sizes(&self) -> DirsView {
        let (data_dir_bytes, log_dir_bytes) =
            self.driver.shared.directory.sizes().unwrap_or_default();
        DirsView { data_dir_bytes, log_dir_bytes }
    }

    pub(super) fn server(&self, mode: Mode) -> ServerView<'static> {
        let driver = &*self.driver;
        let snapshot = driver.metrics.snapshot();
        let state = driver.lock();
        let replica = driver.shared.replica.read();

        let stats = snapshot.server();
        let latency = &stats.request_latency;
        ServerView {
            version: full_version(),
            mode,
            latency: LatencyView { min: latency.min, avg: latency.average(), max: latency.max },
            received: stats.packets_received,
            sent: stats.packets_sent,
            connections: state.clients.len() as u64,
            outstanding: outstanding(driver),
            // Only a Java leader shows the start of its epoch before the first transaction.
            zxid: match state.engine.core.mode() {
                ServerMode::Leading => state.engine.core.visible_zxid(&replica.tree),
                _ => replica.tree.last_zxid(),
            },
            node_count: replica.tree.node_count() as u64,
            proposal_sizes: state.engine.core.leader_stats().map(|leadership| {
                let size = |index: usize| {
                    let bytes = leadership.proposal_bytes.map(|bytes| bytes[index]);
                    bytes.and_then(|bytes| i64::try_from(bytes).ok()).unwrap_or(-1)
                };
                BufferSizes { last: size(0), min: size(1), max: size(2) }
            }),
        }
    }

    pub(super) fn gauges(&self) -> GaugeValues {
        let driver = &*self.driver;
        let tls = &self.services.tls;
        // These two are slow, so read them before taking the locks.
        let files = FileDescriptors::of_process();
        let quotas = quota_gauges(self);

        let state = driver.lock();
        let replica = driver.shared.replica.read();
        let tree = &replica.tree;
        let watch_count = replica.watches.with(|watches| watches.count());
        let uptime_ms = u64::try_from(driver.clock.mono_ms()).unwrap_or(0);

        GaugeValues {
            outstanding_requests: outstanding(driver),
            uptime_ms,
            tree: TreeGauges {
                znode_count: tree.node_count() as u64,
                watch_count: watch_count as u64,
                ephemerals_count: tree.ephemeral_count() as u64,
                approximate_data_size: tree.data_size() as u64,
            },
            sessions: SessionGauges {
                global: tree.session_count() as u64,
                local: state.engine.core.local_sessions().len() as u64,
            },
            connections: ConnectionGauges {
                alive: state.clients.len() as u64,
                drop_probability: self.services.throttle.lock().drop_probability(),
                auth_failed_count: self.services.auth_failed.load(Ordering::Relaxed),
                outstanding_tls_handshake: tls.handshakes.load(Ordering::Relaxed),
                non_mtls_local_count: tls.plain_local.load(Ordering::Relaxed),
                non_mtls_remote_count: tls.plain_remote.load(Ordering::Relaxed),
            },
            files,
            quotas,
            quorum: quorum_gauges(driver, &state, driver.clock.mono_ms()),
            ..self.certificate_gauges()
        }
    }

    /// Only the gauges of the certificates, which also exist while the server does not serve.
    pub(super) fn certificate_gauges(&self) -> GaugeValues {
        let tls = &self.services.tls;
        GaugeValues {
            quorum_cert_expiry_seconds: tls.peers.endpoint.as_ref().map(|it| it.expiry_seconds()),
            client_port_cert_expiry_seconds: tls.client.get().map(|it| it.expiry_seconds()),
            ..GaugeValues::default()
        }
    }

    pub(super) fn dump(&self, mode: Mode) -> DumpView {
        let now = self.driver.clock.now();
        let locals = self.sessions_by_expiry(ServerCore::local_sessions, now);
        let locals = Some(locals).filter(|sets| sets.member_count > 0);
        let sessions = if matches!(mode, Mode::Follower | Mode::Observer) {
            Sessions::Known(self.known_sessions())
        } else {
            Sessions::ByExpiry(self.sessions_by_expiry(ServerCore::sessions, now))
        };
        DumpView { sessions, locals, connections: self.connections_by_expiry(now) }
    }

    /// Groups sessions by expiry time. A session with activity that the core has not seen yet is
    /// listed in the bucket that it will move to.
    fn sessions_by_expiry(
        &self,
        tracker: fn(&ServerCore) -> &SessionTracker,
        now: Now,
    ) -> ExpirySets<SessionEntry> {
        let mut sets: BTreeMap<i64, Vec<SessionEntry>> = BTreeMap::new();
        for shard in 0..SessionTracker::SHARDS {
            let state = self.driver.lock();
            for (id, tracked) in tracker(&state.engine.core).shard(shard).filter(|it| !it.1.closing)
            {
                let conn = state.engine.core.connection_of(id);
                let client = conn.and_then(|conn| state.clients.get(&conn));
                let touched_due = client.map_or(tracked.deadline, |client| {
                    let last_seen_ms = client.state.last_seen_ms();
                    bucket(last_seen_ms + i64::from(tracked.timeout_ms), self.conf.tick_time_ms)
                });
                sets.entry(tracked.deadline.max(touched_due)).or_default().push(SessionEntry(id));
            }
        }

        sets.values_mut().for_each(|set| set.sort_unstable_by_key(|entry| entry.0));
        expiry_sets(sets, now)
    }

    fn connections_by_expiry(&self, now: Now) -> ExpirySets<ConnectionEntry> {
        let mut sets: BTreeMap<i64, Vec<ConnectionEntry>> = BTreeMap::new();
        for client in self.handles() {
            let idle_ms = match client.state.timeout_ms() {
                0 => self.idle_bucket_ms,
                timeout_ms => timeout_ms.into(),
            };
            let last_seen_ms = client.state.last_seen_ms();
            let due = bucket(last_seen_ms + idle_ms, self.idle_bucket_ms);

            let entry = ConnectionEntry { remote: client.peer, session: client.state.session() };
            sets.entry(due).or_default().push(entry);
        }

        expiry_sets(sets, now)
    }
}

/// The end of the bucket of width `width_ms` that contains `at_ms`.
fn bucket(at_ms: i64, width_ms: i64) -> i64 {
    (at_ms / width_ms + 1) * width_ms
}

fn expiry_sets<T>(sets: BTreeMap<i64, Vec<T>>, now: Now) -> ExpirySets<T> {
    let member_count = sets.values().map(Vec::len).sum();
    let set = |(due, members)| ExpirySet { expires_ms: due + now.wall_ms - now.mono_ms, members };
    ExpirySets { sets: sets.into_iter().map(set).collect(), member_count }
}

/// Clients choose the number and the names of quotas, so those beyond the budget are left out.
fn quota_gauges(status: &StatusCollector) -> Vec<NamespaceQuota> {
    let mut free_bytes = MemoryBudget::QUOTA_GAUGES.bytes();
    let fitting = status.quotas().filter_map(quota_gauge).map_while(|quota| {
        free_bytes = free_bytes.checked_sub(size_of_val(&quota) + quota.namespace.len())?;
        Some(quota)
    });
    fitting.collect()
}

fn quota_gauge(
    (path, limits, used): (String, tree::QuotaLimits, tree::QuotaLimits),
) -> Option<NamespaceQuota> {
    let either = |soft: i64, hard: i64| if hard >= 0 { hard } else { soft };
    Some(NamespaceQuota {
        namespace: namespace(&path)?.into(),
        count_limit: either(limits.count, limits.count_hard),
        bytes_limit: either(limits.bytes, limits.bytes_hard),
        count_usage: used.count,
        bytes_usage: used.bytes,
    })
}

/// The ensemble settings for `conf`.
pub(crate) fn quorum_conf(
    me: ServerId,
    view: &MembershipView,
    (init_limit, sync_limit): (u32, u32),
) -> Option<QuorumConf> {
    let own = view.own.peers.first()?;
    let committed = &view.membership.committed;
    Some(QuorumConf {
        init_limit,
        sync_limit,
        election_port: own.election_port,
        quorum_port: own.quorum_port,
        votes: !committed.observers.contains(&me),
        membership: committed.to_text(),
    })
}

fn quorum_gauges(driver: &Driver, state: &DriverState, now_ms: i64) -> Option<QuorumGauges> {
    driver.links.as_ref()?;
    let leader = state.engine.core.leader_stats().map(|leadership| LeaderGauges {
        learners: leadership.learners as u64,
        synced_followers: leadership.synced_followers as u64,
        synced_non_voting_followers: leadership.synced_non_voting_followers as u64,
        synced_observers: leadership.synced_observers as u64,
        pending_syncs: leadership.pending_syncs as u64,
        uptime_ms: u64::try_from(now_ms - leadership.since_ms).unwrap_or(0),
        proposal_bytes: leadership.proposal_bytes.map(|bytes| bytes.map(|bytes| bytes as u64)),
    });

    let served_observers = state.engine.core.served_observers().map(|count| count as u64);
    Some(QuorumGauges { size: state.engine.core.voters()? as u64, leader, served_observers })
}

/// Logs the server's status on SIGQUIT, in place of a JVM's thread dump.
pub(crate) fn log_status(driver: &Driver) {
    let state = driver.lock();
    let mode = match state.engine.core.mode() {
        ServerMode::Standalone => "standalone",
        ServerMode::Looking => "looking",
        ServerMode::ReadOnly => "read-only",
        ServerMode::Leading => "leader",
        ServerMode::Following => "follower",
        ServerMode::Observing => "observer",
    };

    let replica = driver.shared.replica.read();
    tracing::info!(
        mode,
        leader = state.engine.core.leader().map(|leader| leader.0),
        zxid = %replica.tree.last_zxid(),
        znodes = replica.tree.node_count(),
        sessions = replica.tree.session_count(),
        connections = state.clients.len(),
        outstanding = outstanding(driver),
        "status"
    );
}

fn outstanding(driver: &Driver) -> u64 {
    driver.shared.backpressure.outstanding() as u64
}

fn connection(client: &ConnectionHandle, is_requester: bool) -> ConnectionView {
    let (sent, is_blocked, is_full) = {
        let outbox = client.outbox.lock();
        (outbox.packets, outbox.unsent_bytes() > 0, outbox.is_at_share(0))
    };

    let stats = client.stats.lock();
    let latency = stats.latency;
    let last = stats.last;
    let session = (client.state.session() != SessionId::NONE).then(|| SessionView {
        id: client.state.session(),
        last_operation: last.op,
        established_ms: client.opened_wall_ms,
        timeout_ms: client.state.timeout_ms().into(),
        last_cxid: last.xid.map(i64::from),
        last_zxid: last.zxid,
        last_response_ms: last.response_ms,
        last_latency_ms: latency.last_ms,
        min_latency_ms: latency.min_ms,
        avg_latency_ms: latency.total_ms.checked_div(latency.count).unwrap_or(0),
        max_latency_ms: latency.max_ms,
    });

    let is_read = !is_full && !client.state.gate.is_paused();
    let interest_ops = if is_read { READ } else { 0 } | if is_blocked { WRITE } else { 0 };
    ConnectionView {
        remote: client.peer,
        interest_ops: if is_requester { 0 } else { interest_ops },
        queued: client.state.gate.in_flight() as u64,
        received: stats.received,
        sent,
        session,
    }
}
