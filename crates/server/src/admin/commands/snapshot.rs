//! The `snapshot` command: has the disk thread write a snapshot, and sends that file.

use std::fs::File;
use std::time::{Duration, Instant};

use base::Zxid;
use httpd::header::HeaderValue;
use metrics::Counter;
use storage::SnapshotFile;
use tokio::time::timeout;

use super::AdminServer;
use super::reply::{Refusal, Reply};
use crate::admin::status::StatusCollector;
use crate::http::{Body, Request, Response, StatusCode, respond};

/// The limit on waiting for a snapshot in progress and then writing a new one.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3600);

impl AdminServer {
    pub(super) async fn snapshot(
        &self,
        status: &StatusCollector,
        request: &Request,
        reply: Reply<'_>,
    ) -> Result<Response, Refusal> {
        if !self.config.snapshot_enabled {
            let error = "the command is disabled by admin.snapshot.enabled";
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }

        let permit = self.snapshots.admit(Instant::now());
        let count = |_: &Refusal| status.driver.metrics.add(Counter::SnapshotRateLimitedCount, 1);
        let _permit = permit.inspect_err(count)?;

        let failed = || Refusal::internal("no snapshot was written; see the server's log");
        let snapshot = take_snapshot(status).await.ok_or_else(failed)?;

        let is_streaming =
            request.query("streaming").next().is_none_or(|it| it.eq_ignore_ascii_case("true"));
        let mut response = if is_streaming {
            let file = File::open(&snapshot.path)
                .map_err(|error| Refusal::internal(format!("cannot open the snapshot: {error}")))?;
            respond(
                StatusCode::OK,
                "application/octet-stream",
                Body::from_file(file, snapshot.bytes),
            )
        } else {
            reply.show(())
        };

        let zxid = HeaderValue::try_from(snapshot.zxid.to_string()).expect("a zxid is ASCII");
        response.headers_mut().insert("last_zxid", zxid);
        response.headers_mut().insert("snapshot_size", snapshot.bytes.into());

        tracing::info!(peer = %request.peer, zxid = %snapshot.zxid, "snapshot taken on request");
        Ok(response)
    }
}

async fn take_snapshot(status: &StatusCollector) -> Option<SnapshotFile> {
    // The disk thread writes no snapshot before the first transaction, but the first start did.
    if status.driver.shared.replica.read().tree.last_zxid() == Zxid::ZERO {
        return status.last_snapshot();
    }
    timeout(WRITE_TIMEOUT, status.driver.log.request_snapshot()).await.ok()?.ok()
}
