//! The `snapshot` command: has the disk thread write a snapshot, and sends that file.
//!
//! The caller's rights are checked twice. The check of the tree keeps a caller without them from
//! filling the disk and using up the rate limit. The check of the file decides, because an ACL can
//! change in between.

use std::fs::File;
use std::io::Seek;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::Zxid;
use httpd::header::HeaderValue;
use metrics::Counter;
use storage::{SnapshotFile, read_snapshot_acls};
use tokio::time::timeout;
use wire::Id;

use super::auth::{Authorizer, refuse_snapshot};
use super::reply::{Refusal, Reply};
use super::{AdminServer, log_refusal};
use crate::admin::lanes::Lane;
use crate::admin::status::StatusCollector;
use crate::http::{Body, Request, Response, StatusCode, respond};

/// The limit on waiting for a snapshot in progress and then writing a new one.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3600);

impl AdminServer {
    pub(super) async fn snapshot(
        &self,
        status: &Arc<StatusCollector>,
        request: &Request,
        reply: Reply<'_>,
    ) -> Result<Response, Refusal> {
        if !self.config.snapshot_enabled {
            let error = "the command is disabled by admin.snapshot.enabled";
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }

        let identities = self.authorizer.identify(request)?;
        let caller = Caller { authorizer: self.authorizer.clone(), identities };
        let log = |refusal: &Refusal| log_refusal(request, refusal);
        caller.clone().check_tree(status.clone()).await.inspect_err(log)?;

        let permit = self.snapshots.admit(Instant::now());
        let count = |_: &Refusal| status.driver.metrics.add(Counter::SnapshotRateLimitedCount, 1);
        let _permit = permit.inspect_err(count)?;

        let failed = || Refusal::internal("no snapshot was written; see the server's log");
        let snapshot = take_snapshot(status).await.ok_or_else(failed)?;

        let is_streaming =
            request.query("streaming").next().is_none_or(|it| it.eq_ignore_ascii_case("true"));
        let mut response = if is_streaming {
            let file = caller.open(snapshot.clone()).await.inspect_err(log)?;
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

#[derive(Clone)]
struct Caller {
    authorizer: Arc<Authorizer>,
    identities: Vec<Id<'static>>,
}

impl Caller {
    async fn check_tree(self, status: Arc<StatusCollector>) -> Result<(), Refusal> {
        let Caller { authorizer, identities } = self;
        if authorizer.skips_acls(&identities) {
            return Ok(());
        }

        let may_read = move || status.acls().all(|acl| authorizer.may_read(&identities, &acl));
        if Lane::Paths.run(may_read).await? { Ok(()) } else { Err(refuse_snapshot()) }
    }

    /// Opens the snapshot, if the caller may read all of it.
    async fn open(self, snapshot: SnapshotFile) -> Result<File, Refusal> {
        let mut file = File::open(&snapshot.path).map_err(cannot_read)?;
        let Caller { authorizer, identities } = self;
        if authorizer.skips_acls(&identities) {
            return Ok(file);
        }

        let check = move || {
            let mut may_read = true;
            read_snapshot_acls(&mut file, &snapshot, &mut |acl| {
                may_read &= authorizer.may_read(&identities, acl);
            })
            .map_err(cannot_read)?;

            file.rewind().map_err(cannot_read)?;
            if may_read { Ok(file) } else { Err(refuse_snapshot()) }
        };
        Lane::Files.run(check).await?
    }
}

fn cannot_read(error: impl std::fmt::Display) -> Refusal {
    Refusal::internal(format!("cannot read the snapshot: {error}"))
}

async fn take_snapshot(status: &StatusCollector) -> Option<SnapshotFile> {
    // The disk thread writes no snapshot before the first transaction, but the first start did.
    if status.driver.shared.replica.read().tree.last_zxid() == Zxid::ZERO {
        return status.last_snapshot();
    }
    timeout(WRITE_TIMEOUT, status.driver.log.request_snapshot()).await.ok()?.ok()
}
