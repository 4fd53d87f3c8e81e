//! The thread that removes old snapshots and logs.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use storage::DataDirectory;
use tokio::sync::watch;

use crate::config::ServerConfig;
use crate::runtime::{Stage, closing, single_threaded};

/// Periodically removes old snapshots and logs, if configured. Shutdown does not wait for this
/// thread: it may be reading a large snapshot, and a purge is safe to interrupt.
pub(crate) fn spawn_purge(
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
            if tokio::time::timeout(interval, closing(&mut stage)).await.is_ok() {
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
