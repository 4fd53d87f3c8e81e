//! The `restore` command: receives a snapshot into a file, never into memory.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use base::Zxid;
use serde_json::json;
use tokio::task::spawn_blocking;

use super::AdminServer;
use super::reply::{Refusal, Reply};
use crate::admin::restore::restore;
use crate::admin::status::StatusCollector;
use crate::driver::Driver;
use crate::http::{Request, Response, StatusCode};
use crate::metrics::Counter;

/// The name in `dataDir`. A file that a crash leaves behind is overwritten by the next `restore`.
const SPOOL_FILE: &str = "rookeeper.restore.tmp";

/// The file with a request's body. Dropping it removes the file.
struct Spool {
    path: PathBuf,
    file: File,
}

impl Spool {
    fn create(dir: &Path) -> io::Result<Spool> {
        let (path, mut options) = (dir.join(SPOOL_FILE), File::options());
        options.read(true).write(true).create(true).truncate(true).mode(0o600);
        Ok(Spool { file: options.open(&path)?, path })
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.path) {
            tracing::warn!(path = %self.path.display(), %error, "failed to remove a restore's file");
        }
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
        let count = |counter| move |_: &Refusal| status.driver.metrics.add(counter, 1);
        let permit = self.restores.admit(Instant::now());
        let _permit = permit.inspect_err(count(Counter::RestoreRateLimitedCount))?;
        let snap_dir = &status.driver.shared.directory.layout().snap_dir;
        let data_dir = snap_dir.parent().unwrap_or(snap_dir);
        let received = receive(request, data_dir, self.config.restore_bytes_max).await;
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
        Refusal::internal(error.to_string())
    })
}

/// Spools the body. It may take half of the free space, because the log may share the disk.
async fn receive(request: &mut Request, dir: &Path, bytes_max: u64) -> Result<Arc<Spool>, Refusal> {
    let failed = |error: io::Error| Refusal::internal(format!("cannot store the body: {error}"));
    let spool = Arc::new(Spool::create(dir).map_err(failed)?);
    let space = rustix::fs::fstatvfs(&spool.file).map_err(|error| failed(error.into()))?;
    let free_bytes = space.f_bavail.saturating_mul(space.f_frsize);
    while let Some(chunk) = request.next_chunk(bytes_max.min(free_bytes / 2)).await? {
        let spool = spool.clone();
        let written = spawn_blocking(move || (&spool.file).write_all(&chunk)).await;
        written.map_err(io::Error::from).flatten().map_err(failed)?;
    }
    Ok(spool)
}
