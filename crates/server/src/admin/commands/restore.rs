//! The `restore` command: receives a snapshot into a file, never into memory.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use base::Zxid;
use metrics::Counter;
use platform::file::{free_and_total_bytes, parent, write_options};
use serde_json::json;
use storage::Layout;
use tokio::task::spawn_blocking;

use super::AdminServer;
use super::reply::{Refusal, Reply};
use crate::admin::restore::{RestoreError, check_server, restore};
use crate::admin::status::StatusCollector;
use crate::driver::Driver;
use crate::http::{Request, Response, StatusCode};

/// The file in `dataDir` that takes the body.
fn spool_path(layout: &Layout) -> PathBuf {
    layout.snap_dir.parent().unwrap_or(&layout.snap_dir).join("rookeeper.restore.tmp")
}

/// Removes the body of a `restore`, if there is one. A crash leaves it behind.
pub(crate) fn remove_spool(layout: &Layout) {
    remove(&spool_path(layout));
}

fn remove(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "failed to remove a restore's file");
    }
}

/// The file with a request's body. Dropping it removes the file.
struct Spool {
    path: PathBuf,
    file: File,
}

impl Spool {
    fn create(path: PathBuf) -> io::Result<Spool> {
        let mut options = write_options(0o600);
        options.read(true).create(true).truncate(true);
        Ok(Spool { file: options.open(&path)?, path })
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

impl AdminServer {
    pub(super) async fn restore(
        &self,
        status: &StatusCollector,
        request: &mut Request,
        reply: Reply<'_>,
    ) -> Result<Response, Refusal> {
        if !self.config.restore_enabled {
            let error = "the command is disabled by admin.restore.enabled";
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }

        // A request to the wrong member sends no body, and does not count for the rate limit.
        check_server(&status.driver)
            .map_err(|error| Refusal::new(StatusCode::CONFLICT, error.to_string()))?;

        let count = |counter| move |_: &Refusal| status.driver.metrics.add(counter, 1);
        let permit = self.restores.admit(Instant::now());
        let _permit = permit.inspect_err(count(Counter::RestoreRateLimitedCount))?;

        let path = spool_path(status.driver.shared.directory.layout());
        let received = receive(request, path, self.config.restore_bytes_max).await;
        let spool = received.inspect_err(count(Counter::RestoreErrorCount))?;

        let driver = status.driver.clone();
        let restored = spawn_blocking(move || replace_state(&driver, &spool.path)).await;
        let zxid = restored.map_err(|error| Refusal::internal(error.to_string()))??;
        Ok(reply.show(json!({"last_zxid": zxid.0})))
    }
}

/// Replaces the state durably, on all members (C-108).
fn replace_state(driver: &Driver, snapshot: &Path) -> Result<Zxid, Refusal> {
    restore(driver, snapshot).map_err(|error| {
        if error.is_refusal() {
            return Refusal::new(StatusCode::CONFLICT, error.to_string());
        }

        driver.metrics.add(Counter::RestoreErrorCount, 1);
        match error {
            RestoreError::TooLarge { .. } => {
                Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, error.to_string())
            }
            _ => Refusal::internal(error.to_string()),
        }
    })
}

/// Spools the body. It may take half of the free space, because the log may share the disk.
async fn receive(
    request: &mut Request,
    path: PathBuf,
    bytes_max: u64,
) -> Result<Arc<Spool>, Refusal> {
    let failed = |error: io::Error| Refusal::internal(format!("cannot store the body: {error}"));
    let spool = Arc::new(Spool::create(path).map_err(failed)?);
    let free_bytes = free_and_total_bytes(parent(&spool.path)).map_or(u64::MAX, |[free, _]| free);
    while let Some(chunk) = request.next_chunk(bytes_max.min(free_bytes / 2)).await? {
        let spool = spool.clone();
        let written = spawn_blocking(move || (&spool.file).write_all(&chunk)).await;
        written.map_err(io::Error::from).flatten().map_err(failed)?;
    }
    Ok(spool)
}
