//! The server's lifecycle: bind the client port, recover the data, start the threads, serve, and
//! shut down.

use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher, Hasher};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use engine::{DiskQueue, DiskSettings, EngineSettings};
use node::zab::Input;
use node::{AuthPolicy, Load, LoadLimits, PeerInput, SessionLimits, Settings};
use storage::{DataDirectory, LogOptions, Origin, Recovered, SnapshotOptions};
use tokio::sync::{mpsc, watch};
use tokio::task::LocalSet;
use tree::{Authenticator, DigestAlgorithm, DigestScheme, Rules};

use crate::acceptor::{Accepted, ConnIds, ConnectionLimiter, accept, serve_clients};
use crate::clock::Clock;
use crate::config::{self, DigestAlg, ServerConfig};
use crate::connection::ConnectionContext;
use crate::disk_thread::DiskThread;
use crate::driver::Driver;
use crate::ensemble::{Ports, QuorumTasks, quorum_settings};
use crate::four_letter::{self, Environment, Whitelist};
use crate::listening::{bind_client_port, bind_peer_ports};
use crate::memory::{Compactor, MemoryBudget};
use crate::metrics::Metrics;
use crate::recovery::{recover, recovery_options};
use crate::signals::Signals;
use crate::startup_port::{StartupPort, Waiting};
use crate::status_collector::{StatusCollector, log_status, quorum_conf};
use crate::version::full_version;

/// The server id in the session ids of a standalone server.
const STANDALONE_ID: u8 = 1;

/// Capacity of the queue from the acceptor to each I/O thread.
const ACCEPTED_QUEUE_MAX: usize = 1024;

/// The longest interval between ticks.
const TICK_MAX: Duration = Duration::from_millis(100);

/// A timer that fires this late indicates that the process was paused.
const PAUSE_THRESHOLD: Duration = Duration::from_millis(500);

/// Maximum consecutive pauses that delay a tick. A process that is always late is overloaded, and
/// timeouts must still expire.
const PAUSES_MAX: usize = 3;

/// How long shutdown waits for the inbox to drain while clients keep sending.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// How long shutdown waits for the core to leave the ensemble. A hand-over takes less, unless the
/// core is waiting for the disk.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(500);

/// An error that keeps the server from starting or continuing.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServerError {
    /// The data directory or its contents are unusable.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// There is no database, and creating one is disabled.
    #[error("{0}")]
    Unformatted(String),
    /// A port cannot be bound.
    #[error("cannot listen on {address}: {source}{hint}")]
    Listen {
        /// The address that could not be bound.
        address: String,
        /// The operating system's error.
        source: std::io::Error,
        /// The suggested remedy.
        hint: String,
    },
    /// A thread or runtime cannot be created.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

impl ServerError {
    /// Returns the exit code that a Java server uses for this error.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            ServerError::Storage(storage::Error::Directory { .. }) => 3,
            ServerError::Storage(_)
            | ServerError::Unformatted(_)
            | ServerError::Listen { .. }
            | ServerError::Thread(_) => 1,
        }
    }
}

/// A running server. It runs until [`Server::stop`] is called or its disk fails.
pub struct Server {
    address: SocketAddr,
    driver: Arc<Driver>,
    stages: watch::Sender<Stage>,
    failed: mpsc::Receiver<storage::Error>,
    disk: JoinHandle<()>,
    threads: Vec<JoinHandle<()>>,
}

/// The reason that the server stopped serving.
#[derive(Debug)]
pub enum ExitReason {
    /// SIGTERM.
    Terminated,
    /// SIGINT.
    Interrupted,
    /// SIGHUP: the terminal was closed.
    HungUp,
    /// The log cannot be written. Nothing that was acknowledged is lost.
    DiskFailed(storage::Error),
    /// The ensemble has changed in a way that this server's files or configuration do not allow.
    /// The error includes the remedy.
    ConfigMismatch(storage::Error),
}

impl ExitReason {
    /// Classifies the error that stopped the disk thread.
    fn from_disk_error(error: storage::Error) -> ExitReason {
        match error {
            storage::Error::Directory { .. } => ExitReason::ConfigMismatch(error),
            _ => ExitReason::DiskFailed(error),
        }
    }
}

/// The server's lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Serving,
    /// No more connections are accepted.
    Closing,
    /// All replies have been flushed, and the I/O threads exit.
    Ended,
}

impl Server {
    /// Binds the ports, recovers the data directory, and starts serving.
    ///
    /// # Errors
    /// Returns a [`ServerError`] if any step fails. Files that recovery does not understand are
    /// left unchanged.
    pub fn start(config: &ServerConfig) -> Result<Server, ServerError> {
        config.memory_limit_bytes.into_iter().for_each(crate::memory::configure);
        let clock = Clock::start();
        let metrics = Metrics::new();
        // Bind first, so that a port in use is reported before any file is touched.
        let runtime = single_threaded()?;
        let listener = runtime.block_on(bind_client_port(config))?;
        let address = listener.local_addr()?;
        let port =
            StartupPort { whitelist: whitelist(config), is_member: config.ensemble.is_some() };
        let settings = engine_settings(config);
        let (loaded, waiting) =
            runtime.block_on(port.serve_during(&listener, load(config, &settings, &metrics)));
        let (directory, recovered, ports) = loaded?;
        let is_lost = recovered.origin == Origin::Unformatted;
        let (engine, worker) =
            engine::boot(directory.clone(), &settings, recovered, clock.now(), random_seed())?;
        let tasks = config.ensemble.as_ref().zip(ports);
        let (links, tasks) =
            tasks.map(|(ensemble, ports)| QuorumTasks::new(ensemble, ports)).unzip();
        let driver = Arc::new(Driver::new(engine, clock, metrics, config, links));

        let (fail, failed) = mpsc::channel(1);
        let fsync_warning = Duration::from_millis(config.txn_log.fsync_warning_threshold_ms);
        let disk = DiskThread::new(driver.clone(), fsync_warning);
        let disk = thread::Builder::new().name("log".into()).spawn(move || {
            if let Err(error) = disk.run(worker) {
                // The receiver is gone only if the server is already stopping.
                let _ = fail.try_send(error);
            }
        })?;
        let (stages, stage) = watch::channel(Stage::Serving);
        spawn_purge(config, &directory, stage.clone(), is_lost)?;
        let connection_context =
            Arc::new(connection_context(config, &driver, settings.core, address));
        let listeners = Listeners { runtime, listener, waiting, members: tasks };
        let threads = io_threads(config, &connection_context, listeners, &stage)?;
        Ok(Server { address, driver, stages, failed, disk, threads })
    }

    /// Returns the address of the client port.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until SIGTERM, SIGINT or SIGHUP and then stops cleanly, or until the disk thread
    /// fails.
    pub fn serve(mut self, signals: &mut Signals) -> ExitReason {
        let failure = async {
            // The channel closes without an error only when the server is stopped.
            match self.failed.recv().await {
                Some(error) => ExitReason::from_disk_error(error),
                None => std::future::pending().await,
            }
        };
        signals.wait_for(failure, || log_status(&self.driver)).unwrap_or_else(|end| {
            let signal = match end {
                ExitReason::Interrupted => "SIGINT",
                ExitReason::HungUp => "SIGHUP",
                _ => "SIGTERM",
            };
            tracing::info!(%signal, "shutting down; sending pending replies and closing the log");
            self.stop();
            end
        })
    }

    /// Stops accepting connections, persists and answers the requests in flight, and joins the
    /// threads.
    pub fn stop(self) {
        let voters = self.driver.lock().engine.core.voters();
        if let Some(links) = self.driver.links.as_ref().filter(|_| voters > Some(1)) {
            // A leader hands over first, so that the others elect at once and clients reconnect
            // elsewhere.
            self.driver.submit([PeerInput::Zab(Input::Shutdown).into()]);
            links.wait_until_left(LEAVE_TIMEOUT);
            close_connections(&self.driver);
        }
        self.stages.send_replace(Stage::Closing);
        self.driver.log.update(DiskQueue::close);
        join(self.disk);
        // Let the last durable transactions be answered. Clients may keep sending, hence the
        // deadline.
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        loop {
            let _state = self.driver.lock();
            if self.driver.inbox.is_empty() || Instant::now() > deadline {
                break;
            }
        }
        close_connections(&self.driver);
        self.stages.send_replace(Stage::Ended);
        self.threads.into_iter().for_each(join);
    }
}

/// Waits until a member's ports can be bound, recovers the data, and binds them.
async fn load(
    config: &ServerConfig,
    settings: &EngineSettings,
    metrics: &Metrics,
) -> Result<(Arc<DataDirectory>, Recovered, Option<Ports>), ServerError> {
    // The ports stay closed during recovery; otherwise elections would wait for this member.
    drop(bind_peer_ports(config).await?);
    let (owned, settings, metrics) = (config.clone(), settings.clone(), metrics.clone());
    let recovering = tokio::task::spawn_blocking(move || {
        let directory = Arc::new(DataDirectory::open(&owned.dirs.options())?);
        if !directory.is_locked() {
            tracing::warn!(
                "cannot lock rookeeper.lock; a second server on this directory may not be refused"
            );
        }
        recover(&owned, &settings, &directory, &metrics).map(|recovered| (directory, recovered))
    });
    let (directory, recovered) = recovering.await.map_err(std::io::Error::from)??;
    Ok((directory, recovered, bind_peer_ports(config).await?))
}

/// Closes all client connections once their buffered output is sent.
fn close_connections(driver: &Driver) {
    let clients: Vec<_> = driver.lock().clients.values().cloned().collect();
    for client in clients {
        client.outbox.lock().close();
        client.flush();
    }
}

fn join(thread: JoinHandle<()>) {
    // A thread that panicked has already printed its message.
    let _ = thread.join();
}

pub(crate) fn single_threaded() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Returns a hash seed from the operating system's randomness.
pub(crate) fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish()
}

pub(crate) fn snapshot_options(config: &ServerConfig) -> SnapshotOptions {
    SnapshotOptions {
        compression: match config.snapshots.compression {
            config::Compression::None => storage::Compression::None,
            config::Compression::Gzip => storage::Compression::Gzip,
            config::Compression::Snappy => storage::Compression::Snappy,
        },
        digest: config.features.digest,
        last_zxid: config.snapshots.serialize_last_processed_zxid,
    }
}

fn limits(config: &ServerConfig) -> wire::Limits {
    wire::Limits::new(
        config.limits.jute_max_buffer_bytes,
        config.limits.jute_max_buffer_extra_bytes,
    )
}

pub(crate) fn schemes(config: &ServerConfig) -> Authenticator {
    let access = &config.access;
    let algorithm = match access.digest_alg {
        DigestAlg::Sha1 => DigestAlgorithm::Sha1,
        DigestAlg::Sha224 => DigestAlgorithm::Sha224,
        DigestAlg::Sha256 => DigestAlgorithm::Sha256,
        DigestAlg::Sha384 => DigestAlgorithm::Sha384,
        DigestAlg::Sha512 => DigestAlgorithm::Sha512,
        DigestAlg::Sha3With224 => DigestAlgorithm::Sha3_224,
        DigestAlg::Sha3With256 => DigestAlgorithm::Sha3_256,
        DigestAlg::Sha3With384 => DigestAlgorithm::Sha3_384,
        DigestAlg::Sha3With512 => DigestAlgorithm::Sha3_512,
    };
    let super_digest = access.super_digest.as_ref().map(|digest| digest.reveal().to_owned());
    let digest = DigestScheme { algorithm, super_digest };
    Authenticator {
        digest: access.digest_provider_enabled.then_some(digest),
        ..Authenticator::default()
    }
}

fn settings(config: &ServerConfig) -> Settings {
    let clamp = |ms: u32| i32::try_from(ms).unwrap_or(i32::MAX);
    let limits = limits(config);
    Settings {
        server_id: config.ensemble.as_ref().map_or(STANDALONE_ID, |ensemble| {
            // As in Java, session ids contain only the lowest byte of the server id.
            ensemble.my_id.to_le_bytes()[0]
        }),
        tick_ms: config.sessions.tick_time_ms.into(),
        sessions: SessionLimits {
            timeout_ms_min: clamp(config.sessions.min_session_timeout_ms),
            timeout_ms_max: clamp(config.sessions.max_session_timeout_ms),
        },
        rules: Rules {
            schemes: schemes(config),
            skip_acl: config.access.skip_acl,
            enforce_quota: config.features.enforce_quota,
            close_session_without_paths: !config.features.close_session_txn,
            reconfig_enabled: config.features.reconfig,
            entry_bytes_max: limits.field_bytes_max as usize,
        },
        limits,
        reap_interval_ms: config.reaper.check_interval_ms.into(),
        reap_per_minute: config.reaper.max_per_minute.into(),
        never_used_ms: config
            .reaper
            .max_never_used_interval_ms
            .map_or(0, |ms| i64::try_from(ms).unwrap_or(i64::MAX)),
        throttle: config.request_throttle,
        ensemble_names: config.access.ensemble_names.clone(),
        auth_policy: AuthPolicy::default(),
    }
}

fn engine_settings(config: &ServerConfig) -> EngineSettings {
    let (log, limits, bytes) = (&config.txn_log, &config.limits, |kb: u64| kb.saturating_mul(1024));
    EngineSettings {
        core: settings(config),
        quorum: config.ensemble.as_ref().map(|ensemble| quorum_settings(ensemble, config)),
        recovery: recovery_options(config),
        disk: DiskSettings {
            log: LogOptions {
                preallocate_bytes: bytes(log.pre_alloc_kb),
                force_sync: log.force_sync,
            },
            log_bytes_max: log.size_limit_kb.map(bytes),
            snap_count: config.snapshots.snap_count.map(u64::from),
            snap_bytes_max: config.snapshots.size_limit_kb.map(bytes),
        },
        load: LoadLimits {
            soft: Load {
                requests: limits.global_outstanding_limit as usize,
                bytes: MemoryBudget::IN_FLIGHT_SOFT.bytes(),
            },
            hard_bytes: MemoryBudget::IN_FLIGHT_HARD.bytes(),
            large_threshold: limits.large_request_threshold_bytes.map(|bytes| bytes as usize),
            large_bytes: limits.large_request_max_bytes as usize,
        },
    }
}

fn whitelist(config: &ServerConfig) -> Whitelist {
    match &config.whitelist {
        config::AllowedWords::All => Whitelist::parse(Some("*"), false),
        config::AllowedWords::Listed(names) => {
            Whitelist::from_names(names.iter().map(String::as_str), config.features.read_only_mode)
        }
    }
}

fn connection_context(
    config: &ServerConfig,
    driver: &Arc<Driver>,
    settings: Settings,
    address: SocketAddr,
) -> ConnectionContext {
    let version_2 = |dir: &std::path::Path| dir.join("version-2");
    let conf = four_letter::ConfView {
        client_port: address.port().into(),
        secure_client_port: -1,
        data_dir: version_2(&config.dirs.data_dir),
        data_log_dir: version_2(&config.dirs.data_log_dir),
        sizes: four_letter::DirsView { data_dir_bytes: 0, log_dir_bytes: 0 },
        tick_time_ms: config.sessions.tick_time_ms.into(),
        max_client_cnxns: config.limits.max_client_cnxns.into(),
        min_session_timeout_ms: config.sessions.min_session_timeout_ms.into(),
        max_session_timeout_ms: config.sessions.max_session_timeout_ms.into(),
        client_port_listen_backlog: config.listen.backlog.map_or(-1, i64::from),
        server_id: config.ensemble.as_ref().map_or(0, |ensemble| ensemble.my_id),
        quorum: config.ensemble.as_ref().and_then(quorum_conf),
    };
    ConnectionContext {
        driver: driver.clone(),
        settings: Arc::new(settings),
        status: StatusCollector {
            whitelist: whitelist(config),
            conf,
            environment: Environment::of_process(full_version()),
            directory: driver.shared.directory.clone(),
            idle_bucket_ms: i64::from(config.listen.sessionless_cnxn_timeout_ms).max(1),
            trace_mask: AtomicI64::new(four_letter::TRACE_MASK),
        },
    }
}

/// Periodically removes old snapshots and logs, if configured. Shutdown does not wait for this
/// thread: it may be reading a large snapshot, and a purge is safe to interrupt.
fn spawn_purge(
    config: &ServerConfig,
    directory: &Arc<DataDirectory>,
    mut stage: watch::Receiver<Stage>,
    mut skip_first: bool,
) -> std::io::Result<()> {
    let Some(hours) = config.purge.interval_hours else { return Ok(()) };
    let interval = Duration::from_secs(u64::from(hours) * 3600);
    let retain = config.purge.snap_retain_count as usize;
    let directory = directory.clone();
    let runtime = single_threaded()?;
    let purging = async move {
        loop {
            if !std::mem::take(&mut skip_first) {
                purge(&directory, retain);
            }
            let closing = stage.wait_for(|stage| *stage >= Stage::Closing);
            if tokio::time::timeout(interval, closing).await.is_ok() {
                return;
            }
        }
    };
    let purge = move || runtime.block_on(purging);
    thread::Builder::new().name("purge".into()).spawn(purge).map(drop)
}

fn purge(directory: &DataDirectory, retain: usize) {
    match directory.purge(retain) {
        Ok(removed) => removed.iter().for_each(|path| {
            tracing::info!(path = %path.display(), "purged old file");
        }),
        Err(error) => tracing::error!(%error, "purge failed; old snapshots and logs remain"),
    }
}

/// The configured count, or one thread per two cores, from 1 to 8. The other cores are left to
/// clients, the disk thread and the kernel.
fn io_thread_count(configured: Option<u32>) -> usize {
    let by_cores =
        || thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8));
    configured.and_then(|count| usize::try_from(count).ok()).unwrap_or_else(by_cores)
}

/// The runtime and listeners that the first I/O thread takes over from startup.
struct Listeners {
    runtime: tokio::runtime::Runtime,
    listener: tokio::net::TcpListener,
    waiting: Vec<Waiting>,
    members: Option<QuorumTasks>,
}

fn io_threads(
    config: &ServerConfig,
    connection_context: &Arc<ConnectionContext>,
    listeners: Listeners,
    stage: &watch::Receiver<Stage>,
) -> std::io::Result<Vec<JoinHandle<()>>> {
    let ids = Arc::new(ConnIds::default());
    let mut workers = Vec::new();
    let mut threads = Vec::new();
    let mut receivers = Vec::new();
    for _ in 0..io_thread_count(config.listen.io_threads) {
        let (worker, receiver) = mpsc::channel::<Accepted>(ACCEPTED_QUEUE_MAX);
        workers.push(worker);
        receivers.push(receiver);
    }
    let limiter = ConnectionLimiter::new(config.limits.max_client_cnxns, config.limits.max_cnxns);
    let Listeners { runtime, listener, waiting, members } = listeners;
    let mut first = Some((listener, waiting, members, workers));
    // Create all runtimes first, so that a failure occurs before any client is served.
    let others = (1..receivers.len()).map(|_| single_threaded());
    let runtimes = std::iter::once(Ok(runtime)).chain(others).collect::<Result<Vec<_>, _>>()?;
    for (number, (receiver, runtime)) in receivers.into_iter().zip(runtimes).enumerate() {
        let (ids, listen) = (ids.clone(), config.listen.clone());
        let (connection_context, limiter, mut stage) =
            (connection_context.clone(), limiter.clone(), stage.clone());
        let listeners = first.take();
        let name = format!("io-{number}");
        threads.push(thread::Builder::new().name(name).spawn(move || {
            let local = LocalSet::new();
            let driver = connection_context.driver.clone();
            local.spawn_local(async move { driver.run().await });
            let serving = serve_clients(connection_context.clone(), ids, listen, receiver);
            if let Some((listener, waiting, members, workers)) = listeners {
                let driver = connection_context.driver.clone();
                if let Some(tasks) = members {
                    let limits = connection_context.settings.limits;
                    local.spawn_local(tasks.spawn(driver.clone(), limits, stage.clone()));
                }
                local.spawn_local(tick(driver, stage.clone()));
                local.spawn_local(accept(
                    listener,
                    waiting,
                    limiter,
                    connection_context,
                    workers,
                    stage.clone(),
                ));
            }
            // Dropping the `LocalSet` closes the remaining connections.
            let _ended = runtime.block_on(local.run_until(async {
                let ended = stage.wait_for(|stage| *stage == Stage::Ended);
                tokio::join!(serving, ended).1.is_ok()
            }));
            // Do not wait for name lookups, which may be slow.
            runtime.shutdown_background();
        })?);
    }
    Ok(threads)
}

/// Sleeps, and sleeps again after waking much too late. The process or its machine was then paused,
/// and the pings received meanwhile must be read before sessions are expired (C-031).
async fn sleep_detecting_pause(mut wait: Duration) {
    for _ in 0..PAUSES_MAX {
        let wakes = Instant::now() + wait;
        tokio::time::sleep(wait).await;
        let late = wakes.elapsed();
        if late < PAUSE_THRESHOLD {
            return;
        }
        tracing::warn!(
            "the server woke up {} ms late: it was stopped, or is overloaded",
            late.as_millis()
        );
        wait = PAUSE_THRESHOLD;
    }
}

/// Submits a tick when the core's timeout is due, and runs the periodic memory checks.
async fn tick(driver: Arc<Driver>, mut stage: watch::Receiver<Stage>) {
    let mut compactor = Compactor::new();
    loop {
        let due_ms = driver.next_timeout_ms() - driver.clock.mono_ms();
        let wait = Duration::from_millis(u64::try_from(due_ms).unwrap_or(0).max(1)).min(TICK_MAX);
        tokio::select! {
            () = sleep_detecting_pause(wait) => {}
            () = driver.timer_changed.notified() => continue,
            _ = stage.wait_for(|stage| *stage >= Stage::Closing) => return,
        }
        driver.inbox.put_tick(driver.clock.mono_ms());
        driver.drive();
        driver.enforce_memory_limits();
        compactor.check(&driver);
    }
}
