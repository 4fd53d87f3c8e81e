//! Starts the I/O threads. Each serves a share of the clients; the first also runs the listeners,
//! the timer and the connections to other members.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use tokio::sync::{mpsc, watch};
use tokio::task::LocalSet;

use super::acceptors::ClientAcceptors;
use super::liveness::LivenessProbe;
use crate::client::acceptor::{Accepted, ClientPort, ConnIds, ConnectionLimiter, serve_clients};
use crate::client::connection::ConnectionContext;
use crate::client::operators;
use crate::config::ServerConfig;
use crate::driver::timer::tick;
use crate::quorum::QuorumTasks;
use crate::runtime::{Stage, single_threaded};

/// Capacity of the queue from the acceptor to each I/O thread.
const ACCEPTED_QUEUE_MAX: usize = 1024;

/// The configured count, or one thread per two cores, from 1 to 8. The other cores are left to
/// clients, the disk thread and the kernel.
fn io_thread_count(configured: Option<u32>) -> usize {
    let by_cores =
        || thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8));
    configured.and_then(|count| usize::try_from(count).ok()).unwrap_or_else(by_cores)
}

/// The runtime and listeners that the first I/O thread takes over from startup.
pub(super) struct Listeners {
    pub(super) runtime: tokio::runtime::Runtime,
    pub(super) ports: Vec<ClientPort>,
    pub(super) members: Option<QuorumTasks>,
}

pub(super) fn io_threads(
    config: &ServerConfig,
    connection_context: &Arc<ConnectionContext>,
    listeners: Listeners,
    stage: &watch::Receiver<Stage>,
) -> std::io::Result<(Vec<JoinHandle<()>>, LivenessProbe)> {
    let mut probe = LivenessProbe::default();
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
    let is_unified = config.tls.client.as_ref().is_some_and(|client| client.is_unified);

    let Listeners { runtime, ports, members } = listeners;
    let bind = || runtime.block_on(async { operators::bind(&config.dirs.data_dir) });
    let local_socket = config.access.has_local_operators.then(bind).flatten();
    let mut first = Some((ports, members, workers, local_socket));

    // Create all runtimes first, so that a failure occurs before any client is served.
    let others = (1..receivers.len()).map(|_| single_threaded());
    let runtimes = std::iter::once(Ok(runtime)).chain(others).collect::<Result<Vec<_>, _>>()?;

    for (number, (receiver, runtime)) in receivers.into_iter().zip(runtimes).enumerate() {
        let ids = ids.clone();
        let listen = config.listen.clone();
        let connection_context = connection_context.clone();
        let standby_tls = config.tls.standby.clone();
        let limiter = limiter.clone();
        let mut stage = stage.clone();
        let listeners = first.take();
        let probes = probe.add_thread(connection_context.driver.clone());

        let name = format!("io-{number}");
        threads.push(thread::Builder::new().name(name).spawn(move || {
            let local = LocalSet::new();
            let driver = connection_context.driver.clone();
            local.spawn_local(async move { driver.run().await });
            local.spawn_local(probes);

            let serving = serve_clients(connection_context.clone(), ids, listen.clone(), receiver);
            if let Some((ports, members, workers, local_socket)) = listeners {
                if let Some(socket) = local_socket {
                    local.spawn_local(operators::accept(socket, workers[0].clone(), stage.clone()));
                }
                for endpoint in connection_context.services.tls.reloaded() {
                    local.spawn_local(endpoint.clone().reload_forever());
                }
                local.spawn_local(tick(connection_context.driver.clone(), stage.clone()));

                let context = connection_context.clone();
                let stage = stage.clone();
                let acceptors = ClientAcceptors {
                    listen,
                    is_unified,
                    standby_tls,
                    limiter,
                    context,
                    workers,
                    stage,
                };
                local.spawn_local(acceptors.run(ports, members));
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

    Ok((threads, probe))
}
