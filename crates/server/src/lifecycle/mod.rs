//! The server's lifecycle: bind the client port, recover the data, start the threads, serve, and
//! shut down.

mod acceptors;
mod audit;
mod auth_gaps;
pub(crate) mod dry_run;
mod http_thread;
mod io_threads;
mod limits_file;
mod listeners;
mod liveness;
mod lone_member;
mod ports;
mod recovery;
mod settings;
pub(crate) mod signals;
pub(crate) mod survivor;
mod systemd;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use engine::{DiskQueue, EngineSettings};
use metrics::Metrics;
use node::PeerInput;
use node::zab::Input;
use storage::{DataDirectory, Origin, Recovered};
use tokio::sync::{mpsc, watch};

use self::http_thread::HttpThreads;
use self::io_threads::{Listeners, io_threads};
use self::limits_file::LimitsFile;
use self::liveness::LivenessProbe;
use self::ports::bind_ports_during;
use self::recovery::recover;
use self::settings::{connection_context, engine_settings};
use self::signals::Signals;
use self::systemd::ServiceManager;
use crate::admin::commands::remove_spool;
use crate::admin::status::{StatusSlot, log_status};
use crate::admin::status_reader::StatusReader;
use crate::audit::AuditLog;
use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::disk::DiskThread;
use crate::disk::purge::spawn_purge;
use crate::disk::writers::WritersThread;
use crate::driver::Driver;
use crate::health::spawn_monitor;
use crate::net::tls::ServerTls;
use crate::quorum::{QuorumTasks, announce_loading};
use crate::runtime::{Stage, random_secret, random_seed, single_threaded};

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
    /// A member would serve alone, beside its ensemble.
    #[error("{0}")]
    LoneMember(String),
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
    /// A key store or trust store is unusable (C-060).
    #[error(transparent)]
    Tls(#[from] tls::Error),
    /// The file of the audit log cannot be opened.
    #[error("cannot open the audit log {}: {source}; check rookeeper.audit.file", path.display())]
    AuditFile {
        /// The file.
        path: std::path::PathBuf,
        /// The operating system's error.
        source: std::io::Error,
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
            | ServerError::LoneMember(_)
            | ServerError::Listen { .. }
            | ServerError::Tls(_)
            | ServerError::AuditFile { .. }
            | ServerError::Thread(_) => 1,
        }
    }
}

/// A running server. It runs until [`Server::stop`] is called or its disk fails.
pub struct Server {
    address: SocketAddr,
    secure_address: Option<SocketAddr>,
    /// Dropped before the driver, which holds the lock of the directory.
    _writers: Option<WritersThread>,
    driver: Arc<Driver>,
    stages: watch::Sender<Stage>,
    failed: mpsc::Receiver<storage::Error>,
    disk: JoinHandle<()>,
    threads: Vec<JoinHandle<()>>,
    probe: LivenessProbe,
    systemd: Option<Arc<ServiceManager>>,
    audit: Option<AuditLog>,
    http: HttpThreads,
    status: StatusReader,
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
    /// The standard input of a temporary server was closed.
    InputClosed,
    /// The log cannot be written. Nothing that was acknowledged is lost.
    DiskFailed(storage::Error),
    /// The files do not allow a step, such as the truncation that a leader asks for.
    /// The error includes the remedy.
    UnusableDirectory(storage::Error),
}

impl ExitReason {
    /// Classifies the error that stopped the disk thread.
    fn from_disk_error(error: storage::Error) -> ExitReason {
        match error {
            storage::Error::Directory { .. } => ExitReason::UnusableDirectory(error),
            _ => ExitReason::DiskFailed(error),
        }
    }
}

fn record_retention(ServerConfig { dirs, history, .. }: &ServerConfig) {
    if let Err(error) = inspect::retention_file::write(
        &dirs.data_dir,
        history.retention_ms,
        history.retention_bytes_max,
    ) {
        tracing::warn!(%error, "cannot record the history retention; a manual purge may ignore it");
    }
}

impl Server {
    /// Binds the ports, recovers the data directory, and starts serving. Calls `before_serving`
    /// before any client or member is answered; from then on the server is owed a clean stop.
    ///
    /// # Errors
    /// Returns a [`ServerError`] if any step fails. Files that recovery does not understand are
    /// left unchanged.
    pub fn start(config: &ServerConfig, before_serving: &dyn Fn()) -> Result<Server, ServerError> {
        if let Some(limit_bytes) = config.memory_limit_bytes {
            crate::memory::configure(limit_bytes);
        }
        let audit = audit::start_audit(config)?;
        let started = Server::start_parts(config, audit.as_ref(), before_serving);
        if let Some(audit) = &audit {
            audit.record_start(started.is_ok());
        }
        started.map(|server| Server { audit, ..server })
    }

    fn start_parts(
        config: &ServerConfig,
        audit: Option<&AuditLog>,
        before_serving: &dyn Fn(),
    ) -> Result<Server, ServerError> {
        let clock = Clock::start();
        let metrics = Metrics::new();
        let tls = ServerTls::load(&config.tls)?;
        let status = Arc::new(StatusSlot::new());
        let mut http = HttpThreads::start(config, &tls, &metrics, &status)?;

        // Bind first, so that a port in use is reported before any data file is touched.
        let runtime = single_threaded()?;
        let spare_secret = Some(random_secret()?);
        let settings = EngineSettings { spare_secret, ..engine_settings(config) };
        let systemd = ServiceManager::from_env().map(Arc::new);
        let loading = load(config, &tls, &settings, &metrics, systemd.clone());
        let loading = bind_ports_during(config, &tls, loading);
        let ((directory, recovered), client_ports, ports) = runtime.block_on(loading)?;
        remove_spool(directory.layout());

        let no_port = || std::io::Error::other("no client port is configured");
        let address = client_ports.first().ok_or_else(no_port)?.listener.local_addr()?;
        let secure_port = client_ports.iter().find(|port| port.is_secure_only());
        let secure_address = secure_port.map(|it| it.listener.local_addr()).transpose()?;

        let is_lost = recovered.origin == Origin::Unformatted;
        let zxid = recovered.tree.last_zxid();
        let (writers, writers_thread) = WritersThread::start(config, &directory, zxid)?;
        let (engine, worker) =
            engine::boot(directory.clone(), &settings, recovered, clock.now(), random_seed())?;

        let tasks = config.ensemble.as_ref().zip(ports);
        let tick_ms = settings.core.tick_ms;
        let shared = engine.shared().clone();
        let key = random_secret()?;
        let (links, tasks) =
            tasks.map(|(it, ports)| QuorumTasks::new(it, tick_ms, ports, shared, key)).unzip();
        let tracker = audit.map(|audit| audit.tracker.clone());
        let driver = Arc::new(Driver::new(engine, clock, metrics, tracker, writers, links));

        let (fail, failed) = mpsc::channel(1);
        let disk = DiskThread::new(driver.clone(), config);
        let disk = thread::Builder::new().name("log".into()).spawn(move || {
            if let Err(error) = disk.run(worker) {
                // The receiver is gone only if the server is already stopping.
                let _ = fail.try_send(error);
            }
        })?;

        let (stages, stage) = watch::channel(Stage::Serving);
        spawn_purge(config, &directory, stage.clone(), is_lost)?;
        record_retention(config);

        let limits_file = LimitsFile::load(config);
        let limits = limits_file.limits.clone();
        limits_file.spawn_reloader(&driver, stage.clone())?;

        let connection_context =
            Arc::new(connection_context(config, &driver, tls, limits, settings.core, address));
        spawn_monitor(&connection_context.status.health)?;

        let listeners = Listeners { runtime, ports: client_ports, members: tasks };
        before_serving();
        let (threads, probe) = io_threads(config, &connection_context, listeners, &stage)?;
        status.get_or_init(|| connection_context.status.clone());
        http.add_jmx_exporter(config, &connection_context.status);

        Ok(Server {
            address,
            secure_address,
            _writers: writers_thread,
            driver,
            stages,
            failed,
            disk,
            threads,
            probe,
            systemd,
            audit: None,
            http,
            status: StatusReader(Arc::downgrade(&connection_context.status)),
        })
    }

    /// Returns the address of the plain client port, or of the secure one if there is no other.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of the secure client port, if there is one.
    #[must_use]
    pub fn secure_address(&self) -> Option<SocketAddr> {
        self.secure_address
    }

    /// The address of the Prometheus endpoint, if its port could be opened at the start.
    #[must_use]
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        self.http.metrics_address
    }

    /// The address of the admin server, if its port could be opened at the start.
    #[must_use]
    pub fn admin_address(&self) -> Option<SocketAddr> {
        self.http.admin_address
    }

    /// Returns a reader of the status, for other threads of this process.
    #[must_use]
    pub fn status_reader(&self) -> StatusReader {
        self.status.clone()
    }

    /// Serves until SIGTERM, SIGINT or SIGHUP and then stops cleanly, or until the disk thread
    /// fails. If systemd started the process, it is told that the server is ready.
    pub fn serve(mut self, signals: &mut Signals) -> ExitReason {
        let failure = async {
            // The channel closes without an error only when the server is stopped.
            match self.failed.recv().await {
                Some(error) => ExitReason::from_disk_error(error),
                None => std::future::pending().await,
            }
        };
        let failure = async {
            let Some(systemd) = &self.systemd else { return failure.await };
            tokio::select! {
                end = failure => end,
                never = systemd.report_serving(self.driver.mode.subscribe(), &self.probe) => match never {},
            }
        };

        signals.wait_for(failure, || log_status(&self.driver)).unwrap_or_else(|end| {
            if let Some(systemd) = &self.systemd { systemd.report_stopping(); }

            let signal = match end {
                ExitReason::Interrupted => "SIGINT",
                ExitReason::HungUp => "SIGHUP",
                ExitReason::InputClosed => "end of input",
                _ => "SIGTERM",
            };
            let myid = self.driver.myid();
            tracing::info!(%signal, myid, "shutting down; sending pending replies and closing the log");

            self.stop();
            end
        })
    }

    /// Stops accepting connections, persists and answers the requests in flight, and joins the
    /// threads.
    pub fn stop(self) {
        if let Some(audit) = &self.audit {
            audit.record_stop();
        }

        let voters = self.driver.lock().engine.core.voters();
        if let Some(links) = self.driver.links.as_ref().filter(|_| voters > Some(1)) {
            // A leader hands over first, so that the others elect at once and clients reconnect
            // elsewhere.
            self.driver.submit([PeerInput::Zab(Input::Shutdown).into()]);
            links.wait_until_left(LEAVE_TIMEOUT);
            close_connections(&self.driver);
        }
        if let Some(links) = &self.driver.links {
            links.wait_for_lingering(LEAVE_TIMEOUT);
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

/// Locks the data directory and recovers the data. A member meanwhile tells the others to wait.
async fn load(
    config: &ServerConfig,
    tls: &ServerTls,
    settings: &EngineSettings,
    metrics: &Metrics,
    systemd: Option<Arc<ServiceManager>>,
) -> Result<(Arc<DataDirectory>, Recovered), ServerError> {
    let owned = config.clone();
    let settings = settings.clone();
    let metrics = metrics.clone();
    let recovering = tokio::task::spawn_blocking(move || {
        let directory = Arc::new(DataDirectory::open(&owned.dirs.options())?);
        if !directory.is_locked() {
            tracing::warn!(
                "cannot lock rookeeper.lock; a second server on this directory may not be refused"
            );
        }

        let recovered = recover(&owned, &settings, &directory, &metrics, systemd.as_deref());
        recovered.map(|recovered| (directory, recovered))
    });

    tokio::select! {
        recovered = recovering => recovered.map_err(std::io::Error::from)?,
        never = announce_loading(config.ensemble.as_ref(), &tls.peers) => match never {},
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::jobs::{BackgroundJob, JobQueue};

    #[test]
    fn a_full_job_queue_ends_the_view_on_another_thread() {
        let (folder, ip) = (tempfile::tempdir().unwrap(), Some([127, 0, 0, 1].into()));
        let config = ServerConfig::with_defaults(ip, 0, folder.path().into());
        let server = Server::start(&config, &|| ()).unwrap();
        let shared = server.driver.shared.clone();
        server.stop();
        let (queue, jobs) = JobQueue::new(shared.clone());
        while jobs.capacity() > 0 {
            queue.push(BackgroundJob::Connect(base::ServerId(1), 0));
        }
        let view = shared.replica.write().tree.view();
        let (_reading, started) = (shared.replica.read(), Instant::now());
        queue.push(BackgroundJob::SyncLearner {
            to: None,
            since: None,
            comparison: None,
            is_in_epoch: false,
            view,
        });
        // A waiting writer keeps new readers out.
        while shared.replica.try_read().is_some() {
            assert!(started.elapsed() < Duration::from_secs(30), "the view stays");
            thread::yield_now();
        }
    }
}
