//! Helpers for the recipe tests.

use std::future::Future;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rookeeper_client::Client;
use rookeeper_recipes::Sessions;

use crate::{Conditions, Kind, Server, Settings, TestBed};

/// Settings with TTL nodes enabled and a fast container reaper.
fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("tickTime=200")
        .line("maxSessionTimeout=60000")
        .line("extendedTypesEnabled=true")
        .line("4lw.commands.whitelist=*")
        .property("znode.container.checkIntervalMs=500")
}

/// Starts servers under all of the run's conditions.
pub fn test_bed() -> Result<TestBed> {
    TestBed::single(&Kind::under_test(), Conditions::current(), settings)
}

/// Connects to the servers of [`test_bed`].
pub async fn sessions_on(bed: &TestBed) -> Result<Sessions> {
    Ok(Sessions::open(bed.client()).await?)
}

/// Starts a standalone server without TLS and SASL, for a test that counts its requests, kills it,
/// or takes over a session. The run's other conditions apply.
pub fn start() -> Result<Server> {
    Server::temporary(Kind::under_test(), |folder| settings(folder).under(Conditions::current()))
}

/// Connects to `server`.
pub async fn sessions(server: &Server) -> Result<Sessions> {
    Ok(Sessions::open(Client::connect(&server.addr().to_string())).await?)
}

/// Runs `future` on a multi-threaded runtime.
pub fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Runtime::new()?.block_on(future)
}

/// Awaits `future` for at most 30 seconds.
pub async fn within<T>(what: &str, future: impl Future<Output = T>) -> Result<T> {
    let limit = std::time::Duration::from_secs(30);
    tokio::time::timeout(limit, future)
        .await
        .with_context(|| format!("timed out waiting for {what}"))
}

/// Polls until `condition` is true, with the time limit of [`within`].
pub async fn eventually(
    what: &str,
    mut condition: impl AsyncFnMut() -> Result<bool>,
) -> Result<()> {
    let polling = async {
        while !condition().await? {
            tokio::task::yield_now().await;
        }
        Ok(())
    };
    within(what, polling).await?
}

/// Fails unless `found` equals `expected`.
pub fn expect<T: PartialEq<U> + std::fmt::Debug, U: std::fmt::Debug>(
    what: &str,
    found: &T,
    expected: &U,
) -> Result<()> {
    ensure!(found == expected, "{what}: found {found:?}, expected {expected:?}");
    Ok(())
}
