//! Idle sessions that must outlive the whole run. The load closes its own sessions at random.

use std::time::Duration;

use anyhow::{Context, Result};
use harness::wait_until;
use rookeeper_client::Client;
use tokio::runtime::Runtime;

const CLIENTS: usize = 9;

/// Twice `syncLimit`, so that a session outlasts a paused leader without fast failover.
const SESSION_TIMEOUT: Duration = Duration::from_secs(20);

pub struct IdleSessions {
    clients: Vec<Client>,
    runtime: Runtime,
}

impl IdleSessions {
    pub fn open(servers: &str) -> Result<Self> {
        let mut sessions = Self { clients: Vec::new(), runtime: Runtime::new()? };
        sessions.add(servers)?;
        Ok(sessions)
    }

    pub fn add(&mut self, servers: &str) -> Result<()> {
        let open = async || Client::connect(servers).session_timeout(SESSION_TIMEOUT).await;
        for _ in 0..CLIENTS {
            self.clients.push(self.runtime.block_on(open())?);
        }
        Ok(())
    }

    /// Waits until each client gets a reply. A client never replaces an expired session.
    pub fn assert_alive(&self) -> Result<()> {
        self.clients.iter().try_for_each(|client| {
            let is_served = || Ok(self.runtime.block_on(client.sync("/")).is_ok());
            wait_until("an idle session is served", SESSION_TIMEOUT, is_served)
                .with_context(|| format!("{:?}", client.status()))
        })
    }
}
