//! The `restore` command: receives a snapshot into a file, never into memory.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use tokio::task::spawn_blocking;

use super::AdminServer;
use super::reply::Refusal;
use crate::admin::status::StatusCollector;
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
        received.and_then(replace_state).inspect_err(count(Counter::RestoreErrorCount))
    }
}

/// A running server keeps its state, and names the offline command instead (C-108).
fn replace_state(_snapshot: Arc<Spool>) -> Result<Response, Refusal> {
    let error = "a running server cannot replace its data; stop it and run `rookeeper restore`";
    Err(Refusal::new(StatusCode::NOT_IMPLEMENTED, error))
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
    let mut magic = [0; 4];
    if spool.file.read_exact_at(&mut magic, 0).is_err() || magic != *b"ZKSN" {
        return Err(Refusal::internal("the body is not an uncompressed snapshot"));
    }
    Ok(spool)
}
