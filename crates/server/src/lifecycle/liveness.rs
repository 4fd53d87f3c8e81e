//! Checks that every I/O thread runs its tasks and that the core handles its inbox.
//!
//! A probe takes the path of a request, up to the core's turn. It involves neither the disk nor
//! another member, because a restart repairs neither. Requests do no work for it.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};

use crate::driver::{Driver, Event, Message};

/// Sends probes through the I/O threads.
#[derive(Default)]
pub(super) struct LivenessProbe {
    threads: Vec<mpsc::Sender<oneshot::Sender<()>>>,
}

impl LivenessProbe {
    /// Returns the task that an I/O thread must run to pass its probes to the core.
    pub(super) fn add_thread(&mut self, driver: Arc<Driver>) -> impl Future<Output = ()> + use<> {
        let (thread, mut probes) = mpsc::channel(1);
        self.threads.push(thread);
        async move {
            while let Some(reply) = probes.recv().await {
                driver.submit([Message::Shell(Event::Probe(reply))]);
            }
        }
    }

    /// Completes once the core has answered a probe from each thread; never if a thread has ended.
    pub(super) async fn run(&self) {
        for thread in &self.threads {
            let (reply, answer) = oneshot::channel();
            if thread.send(reply).await.is_err() || answer.await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::pin::pin;
    use std::time::Duration;

    use tokio::time::timeout;

    use crate::config::ServerConfig;
    use crate::lifecycle::Server;
    use crate::runtime::single_threaded;

    #[test]
    fn a_probe_waits_while_the_core_is_locked() {
        let folder = tempfile::tempdir().unwrap();
        let ip = Some(Ipv4Addr::LOCALHOST.into());
        let config = ServerConfig::with_defaults(ip, 0, folder.path().to_owned());
        let (server, runtime) =
            (Server::start(&config, &|| ()).unwrap(), single_threaded().unwrap());
        {
            let mut probing = pin!(server.probe.run());
            let mut completes_within = |ms| {
                let limit = Duration::from_millis(ms);
                runtime.block_on(async { timeout(limit, &mut probing).await.is_ok() })
            };
            let state = server.driver.lock();
            assert!(!completes_within(300));
            drop(state);
            assert!(completes_within(30_000));
        }
        server.stop();
    }
}
