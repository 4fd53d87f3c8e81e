//! Collects the server state that the four-letter words show, and dispatches each word to its
//! formatter.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicI64, Ordering};

use base::{Now, ServerId, SessionId, Zxid};
use node::ServerMode;
use storage::DataDirectory;
use tree::{ConnId, SessionTracker};

use crate::admin::four_letter::{self, BoundedText, Whitelist, Word};
use crate::driver::membership::MembershipView;
use crate::driver::{Driver, DriverState};
use crate::metrics::{
    ConnectionGauges, FileDescriptors, GaugeValues, LeaderGauges, NamespaceQuota, QuorumGauges,
    SessionGauges, TreeGauges, namespace,
};
use crate::net::connection_handle::ConnectionHandle;
use crate::version::full_version;

/// Size limit of a response, so that a four-byte request cannot exhaust the server's memory.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// Java NIO's interest flags.
const READ: u32 = 1;
const WRITE: u32 = 4;

/// Answers four-letter words. Holds their static data; the rest is read from the driver.
pub(crate) struct StatusCollector {
    pub(crate) whitelist: Whitelist,
    /// The settings at the start.
    pub(crate) conf: four_letter::ConfView,
    /// The plaintext client port that is open now; -1 if there is none.
    pub(crate) client_port: AtomicI32,
    pub(crate) environment: four_letter::Environment,
    pub(crate) directory: Arc<DataDirectory>,
    /// The timeout of a connection without a session, and the width of the connection buckets in
    /// `dump`.
    pub(crate) idle_bucket_ms: i64,
    pub(crate) trace_mask: AtomicI64,
}

impl StatusCollector {
    /// Returns the response to a word. `after` holds the bytes that followed the word.
    pub(crate) fn answer(
        &self,
        driver: &Driver,
        requester: &ConnectionHandle,
        word: Word,
        after: &[u8],
    ) -> String {
        if !self.whitelist.allows(word) {
            return word.not_in_whitelist();
        }
        let mode = mode(driver);
        match word {
            Word::Ruok => four_letter::IMOK.into(),
            Word::Isro => four_letter::isro(mode).into(),
            Word::Gtmk => self.trace_mask.load(Ordering::Relaxed).to_string(),
            Word::Stmk => self.set_trace_mask(after),
            Word::Envi => four_letter::answer(ANSWER_BYTES_MAX, |out| self.environment.write(out)),
            _ if mode.is_none() => four_letter::NOT_SERVING.into(),
            Word::Crst => {
                driver.lock().clients.values().for_each(|client| client.reset_stats());
                four_letter::CONNECTION_STATS_RESET.into()
            }
            Word::Srst => {
                driver.metrics.reset();
                four_letter::SERVER_STATS_RESET.into()
            }
            _ => four_letter::answer(ANSWER_BYTES_MAX, |out| {
                let mode = mode.unwrap_or(four_letter::Mode::Standalone);
                self.write(driver, mode, requester, word, out)
            }),
        }
    }

    fn set_trace_mask(&self, after: &[u8]) -> String {
        let Some(mask) = four_letter::trace_mask(after) else { return String::new() };
        self.trace_mask.store(mask, Ordering::Relaxed);
        mask.to_string()
    }

    fn write(
        &self,
        driver: &Driver,
        mode: four_letter::Mode,
        requester: &ConnectionHandle,
        word: Word,
        out: &mut BoundedText,
    ) -> std::fmt::Result {
        match word {
            Word::Srvr => four_letter::srvr(out, &self.server(driver, mode)),
            Word::Stat => {
                let server = self.server(driver, mode);
                four_letter::stat(out, &server, connections(driver, requester))
            }
            Word::Cons => four_letter::cons(out, connections(driver, requester)),
            Word::Conf => four_letter::conf(out, &self.current_conf(driver)),
            Word::Dirs => four_letter::dirs(out, self.sizes()),
            Word::Mntr => {
                let entries = driver.metrics.snapshot().entries(&self.gauges(driver));
                let leader = driver.lock().engine.core.leader();
                four_letter::mntr(out, full_version(), mode, leader, &entries)
            }
            Word::Hash => {
                let log: Vec<(Zxid, u64)> =
                    driver.shared.replica.read().tree.digest_log().collect();
                four_letter::hash(out, log.into_iter().map(|(zxid, sum)| (zxid, sum.cast_signed())))
            }
            Word::Dump => self.dump(driver, mode, out),
            Word::Wchs => four_letter::wchs(out, watch_summary(driver)),
            Word::Wchc => four_letter::wchc(out, watches_by_session(driver)),
            Word::Wchp => four_letter::wchp(out, watches_by_path(driver)),
            _ => Ok(()),
        }
    }

    fn current_conf(&self, driver: &Driver) -> four_letter::ConfView {
        let quorum = self.conf.quorum.as_ref().zip(driver.links.as_ref());
        let quorum = quorum.and_then(|(start, links)| {
            quorum_conf(links.me, &links.view(), (start.init_limit, start.sync_limit))
        });
        let client_port = self.client_port.load(Ordering::Relaxed);
        four_letter::ConfView { client_port, sizes: self.sizes(), quorum, ..self.conf.clone() }
    }

    fn sizes(&self) -> four_letter::DirsView {
        let (data_dir_bytes, log_dir_bytes) = self.directory.sizes().unwrap_or_default();
        four_letter::DirsView { data_dir_bytes, log_dir_bytes }
    }

    fn server(&self, driver: &Driver, mode: four_letter::Mode) -> four_letter::ServerView<'static> {
        let state = driver.lock();
        let replica = driver.shared.replica.read();
        let snapshot = driver.metrics.snapshot();
        let stats = snapshot.server();
        let latency = &stats.request_latency;
        four_letter::ServerView {
            version: full_version(),
            mode,
            latency: four_letter::LatencyView {
                min: latency.min,
                avg: latency.average(),
                max: latency.max,
            },
            received: stats.packets_received,
            sent: stats.packets_sent,
            connections: state.clients.len() as u64,
            outstanding: outstanding(&state),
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
                four_letter::ProposalSizes { last: size(0), min: size(1), max: size(2) }
            }),
        }
    }

    fn gauges(&self, driver: &Driver) -> GaugeValues {
        // Counting descriptors is slow, so do it before taking the locks.
        let files = FileDescriptors::of_process();
        let state = driver.lock();
        let replica = driver.shared.replica.read();
        let tree = &replica.tree;
        let watch_count = replica.watches.with(|watches| watches.count());
        let uptime_ms = u64::try_from(driver.clock.mono_ms()).unwrap_or(0);
        GaugeValues {
            outstanding_requests: outstanding(&state),
            uptime_ms,
            tree: TreeGauges {
                znode_count: tree.node_count() as u64,
                watch_count: watch_count as u64,
                ephemerals_count: tree.ephemeral_count() as u64,
                approximate_data_size: tree.data_size() as u64,
            },
            sessions: SessionGauges {
                global: tree.sessions().count() as u64,
                local: state.engine.core.local_sessions().len() as u64,
            },
            connections: ConnectionGauges {
                alive: state.clients.len() as u64,
                drop_probability: driver.connect_limiter.lock().throttle.drop_probability(),
                auth_failed_count: driver.auth_failed.load(Ordering::Relaxed),
                outstanding_tls_handshake: driver.tls.handshakes.load(Ordering::Relaxed),
                non_mtls_local_count: driver.tls.plain_local.load(Ordering::Relaxed),
                non_mtls_remote_count: driver.tls.plain_remote.load(Ordering::Relaxed),
            },
            quorum_cert_expiry_seconds: driver
                .tls
                .peers
                .endpoint
                .as_ref()
                .map(|it| it.expiry_seconds()),
            client_port_cert_expiry_seconds: driver
                .tls
                .client
                .as_ref()
                .map(|it| it.expiry_seconds()),
            files,
            quotas: tree.quotas().filter_map(quota_gauge).collect(),
            quorum: quorum_gauges(driver, &state, driver.clock.mono_ms()),
        }
    }

    fn dump(
        &self,
        driver: &Driver,
        mode: four_letter::Mode,
        out: &mut BoundedText,
    ) -> std::fmt::Result {
        let state = driver.lock();
        let now = driver.clock.now();
        let locals = state.engine.core.local_sessions();
        let locals = (!locals.is_empty()).then(|| self.sessions_by_expiry(&state, locals, now));
        let connections = self.connections_by_expiry(&state, now);
        let replica = driver.shared.replica.read();
        let tree = &replica.tree;
        let sessions = if matches!(mode, four_letter::Mode::Follower | four_letter::Mode::Observer)
        {
            let mut known: Vec<_> = tree.sessions().collect();
            known.sort_unstable_by_key(|(id, _)| id.0);
            four_letter::Sessions::Known(known)
        } else {
            four_letter::Sessions::ByExpiry(self.sessions_by_expiry(
                &state,
                state.engine.core.sessions(),
                now,
            ))
        };
        let owners = tree.ephemeral_owners();
        let ephemerals = owners.map(|id| (id, tree.ephemerals(id).collect::<Vec<String>>()));
        let ephemerals: Vec<_> = ephemerals.collect();
        four_letter::dump(out, &sessions, locals.as_ref(), ephemerals, &connections)
    }

    /// Groups sessions by expiry time. A session with activity that the core has not seen yet is
    /// listed in the bucket that it will move to.
    fn sessions_by_expiry(
        &self,
        state: &DriverState,
        sessions: &SessionTracker,
        now: Now,
    ) -> four_letter::ExpirySets<four_letter::SessionEntry> {
        let mut sets: BTreeMap<i64, Vec<four_letter::SessionEntry>> = BTreeMap::new();
        for (due, id) in
            sessions.buckets().flat_map(|(due, ids)| ids.iter().map(move |id| (due, *id)))
        {
            let conn = state.engine.core.connection_of(id);
            let client = conn.and_then(|conn| state.clients.get(&conn));
            let touched_due = client.zip(sessions.session(id)).map_or(due, |(client, tracked)| {
                let last_seen_ms = client.state.last_seen_ms(now.mono_ms);
                bucket(last_seen_ms + i64::from(tracked.timeout_ms), self.conf.tick_time_ms)
            });
            sets.entry(due.max(touched_due)).or_default().push(four_letter::SessionEntry(id));
        }
        expiry_sets(sets, now)
    }

    fn connections_by_expiry(
        &self,
        state: &DriverState,
        now: Now,
    ) -> four_letter::ExpirySets<four_letter::ConnectionEntry> {
        let mut sets: BTreeMap<i64, Vec<four_letter::ConnectionEntry>> = BTreeMap::new();
        for client in sorted_connections(state) {
            let idle_ms = match client.state.timeout_ms() {
                0 => self.idle_bucket_ms,
                timeout_ms => timeout_ms.into(),
            };
            let last_seen_ms = client.state.last_seen_ms(now.mono_ms);
            let due = bucket(last_seen_ms + idle_ms, self.idle_bucket_ms);
            let entry = four_letter::ConnectionEntry {
                remote: client.peer,
                session: client.state.session(),
            };
            sets.entry(due).or_default().push(entry);
        }
        expiry_sets(sets, now)
    }
}

/// The server's mode; `None` while it is looking for a leader.
fn mode(driver: &Driver) -> Option<four_letter::Mode> {
    match driver.lock().engine.core.mode() {
        ServerMode::Standalone => Some(four_letter::Mode::Standalone),
        ServerMode::Leading => Some(four_letter::Mode::Leader),
        ServerMode::Following => Some(four_letter::Mode::Follower),
        ServerMode::Observing => Some(four_letter::Mode::Observer),
        ServerMode::ReadOnly => Some(four_letter::Mode::ReadOnly),
        ServerMode::Looking => None,
    }
}

/// The end of the bucket of width `width_ms` that contains `at_ms`.
fn bucket(at_ms: i64, width_ms: i64) -> i64 {
    (at_ms / width_ms + 1) * width_ms
}

fn expiry_sets<T>(sets: BTreeMap<i64, Vec<T>>, now: Now) -> four_letter::ExpirySets<T> {
    let member_count = sets.values().map(Vec::len).sum();
    let set = |(due, members)| four_letter::ExpirySet {
        expires_ms: due + now.wall_ms - now.mono_ms,
        members,
    };
    four_letter::ExpirySets { sets: sets.into_iter().map(set).collect(), member_count }
}

/// The connections in the order in which they were accepted.
fn sorted_connections(state: &DriverState) -> Vec<&Arc<ConnectionHandle>> {
    let mut clients: Vec<_> = state.clients.values().collect();
    clients.sort_unstable_by_key(|client| client.state.id);
    clients
}

fn quota_gauge(
    (path, limits, used): (&str, tree::QuotaLimits, tree::QuotaLimits),
) -> Option<NamespaceQuota> {
    let either = |soft: i64, hard: i64| if hard >= 0 { hard } else { soft };
    Some(NamespaceQuota {
        namespace: namespace(path)?.into(),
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
) -> Option<four_letter::QuorumConf> {
    let (own, committed) = (view.own.peers.first()?, &view.membership.committed);
    Some(four_letter::QuorumConf {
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
        sessions = replica.tree.sessions().count(),
        connections = state.clients.len(),
        outstanding = outstanding(&state),
        "status"
    );
}

fn outstanding(state: &DriverState) -> u64 {
    state.clients.values().map(|client| client.state.gate.in_flight() as u64).sum()
}

fn connections(driver: &Driver, requester: &ConnectionHandle) -> Vec<four_letter::ConnectionView> {
    let state = driver.lock();
    let view =
        |client: &Arc<ConnectionHandle>| connection(client, client.state.id == requester.state.id);
    sorted_connections(&state).into_iter().map(view).collect()
}

fn connection(client: &ConnectionHandle, is_requester: bool) -> four_letter::ConnectionView {
    let (sent, is_blocked, is_full) = {
        let outbox = client.outbox.lock();
        (outbox.packets, outbox.unsent_bytes() > 0, outbox.is_full())
    };
    let stats = client.stats.lock();
    let (latency, last) = (stats.latency, stats.last);
    let session = (client.state.session() != SessionId::NONE).then(|| four_letter::SessionView {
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
    four_letter::ConnectionView {
        remote: client.peer,
        interest_ops: if is_requester { 0 } else { interest_ops },
        queued: client.state.gate.in_flight() as u64,
        received: stats.received,
        sent,
        session,
    }
}

fn watch_summary(driver: &Driver) -> four_letter::WatchSummary {
    let replica = driver.shared.replica.read();
    let summary = replica.watches.with(|watches| watches.summary());
    four_letter::WatchSummary {
        connections: summary.connections as u64,
        paths: summary.paths as u64,
        watches: summary.watches as u64,
    }
}

fn sessions_of(driver: &Driver) -> HashMap<ConnId, SessionId> {
    let state = driver.lock();
    state.clients.iter().map(|(id, client)| (*id, client.state.session())).collect()
}

fn watches_by_session(driver: &Driver) -> Vec<(SessionId, Vec<String>)> {
    let sessions = sessions_of(driver);
    let replica = driver.shared.replica.read();
    replica.watches.with(|watches| {
        let named = watches.by_connection(&replica.tree);
        named.filter_map(|(conn, paths)| Some((*sessions.get(&conn)?, paths))).collect()
    })
}

fn watches_by_path(driver: &Driver) -> Vec<(String, Vec<SessionId>)> {
    let sessions = sessions_of(driver);
    let replica = driver.shared.replica.read();
    replica.watches.with(|watches| {
        let named = watches.by_path(&replica.tree);
        let sessions = |conns: Vec<ConnId>| {
            conns.iter().filter_map(|conn| sessions.get(conn).copied()).collect()
        };
        named.map(|(path, conns)| (path, sessions(conns))).collect()
    })
}
