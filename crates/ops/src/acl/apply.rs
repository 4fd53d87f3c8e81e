//! Sets the ACLs of a plan, while other clients use the znodes.
//!
//! # Invariants
//! - All paths are known before the first write, and a setACL needs no permission on a parent. So no
//!   step can lock the command out of a later one.
//! - Each write names the ACL's version, so it never replaces an ACL that the plan has not seen.

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, ErrorCode, ReadError};
use serde::Serialize;

use super::plan::{AclPlan, AclSource, Step, has_reserved};
use super::saved::{deleted_root, walk_acls};
use super::{SharedAcl, or_open};
use crate::pipeline::{TASK_ITEMS, error_of, for_each};
use crate::subtree::{Entry, Found, PathSample};
use crate::{PathContext, Progress};

/// How often a subtree is read again for the znodes that were created meanwhile. Busy clients would
/// never let a search for the last one end.
const LATE_PASSES: usize = 2;

/// What was done so far.
#[derive(Default, Serialize)]
pub struct AclOutcome {
    /// The number of znodes that have got their ACL.
    pub set: u64,
    /// The znodes that clients have created with another ACL since the plan.
    pub late: PathSample,
    /// The number of znodes that were deleted since the plan.
    pub deleted: u64,
    /// The saved znodes that were created again since the plan, and were left alone.
    pub recreated: PathSample,
    /// The saved znodes that were created again just before their write, and have got the old ACL.
    pub overwritten: PathSample,
    /// The znodes that keep an ACL that another client has set since the plan.
    pub conflicts: PathSample,
    /// The znodes that the session may no longer read or change.
    pub denied: PathSample,
}

impl AclOutcome {
    fn check_complete(&self) -> CommandResult {
        let failures = [
            (&self.conflicts, "not set, because another client has changed the ACL meanwhile"),
            (&self.denied, "not set, for lack of permission"),
            (&self.overwritten, "set to the saved ACL although just created again"),
        ];
        let failures = failures.into_iter().filter(|(paths, _)| !paths.is_empty());
        let texts = Vec::from_iter(failures.map(|(paths, what)| format!("{what}: {paths}")));

        if texts.is_empty() { Ok(()) } else { Err(CommandError::new(texts.join("; "))) }
    }
}

impl AclPlan {
    /// Sets the ACLs. `outcome` also tells what was done before an error.
    ///
    /// # Errors
    /// Fails if a znode that still exists has not got its ACL.
    pub async fn apply(&self, client: &Client, outcome: &mut AclOutcome) -> CommandResult {
        self.write(client, &self.steps, outcome).await?;

        let AclSource::Given { path, is_recursive, acl } = &self.source else {
            return outcome.check_complete();
        };
        if outcome.deleted > 0 && matches!(client.exists(path).await, Ok(None)) {
            return Err(deleted_root(path));
        }

        // Until its parent was changed, any client may have added a znode that the plan lacks.
        let passes = if *is_recursive && !self.steps.is_empty() { LATE_PASSES } else { 0 };
        for _ in 0..passes {
            outcome.check_complete()?;
            let late = self.find_late(client, path, acl, outcome).await?;
            if late.is_empty() {
                break;
            }
            self.write(client, &late, outcome).await?;
        }
        outcome.check_complete()
    }

    async fn find_late(
        &self,
        client: &Client,
        root: &str,
        acl: &SharedAcl,
        outcome: &mut AclOutcome,
    ) -> CommandResult<Vec<Step>> {
        // The new ACL need not let this session read the subtree.
        let mut walk = match walk_acls(client, root, true, has_reserved(client)).await {
            Err(error) if error.code == Some(ErrorCode::NoAuth) => return Ok(Vec::new()),
            walk => walk?,
        };

        let mut late = Vec::new();
        while let Some(Entry { path, found }) = walk.next().await? {
            match found {
                // A later version comes from this command, or from a client that came after it.
                Found::Znode(znode) if znode.stat.aversion == 0 => {
                    if !self.logins.is_stored_as(acl, &or_open(znode.acl)) {
                        outcome.late.record(&path);
                        late.push(Step {
                            path,
                            acl: acl.clone(),
                            czxid: znode.stat.czxid,
                            aversion: 0,
                        });
                    }
                }
                Found::Unreadable if path != root => outcome.denied.record(&path),
                Found::Znode(_) | Found::Name | Found::Unreadable => {}
            }
        }
        Ok(late)
    }

    async fn write(
        &self,
        client: &Client,
        steps: &[Step],
        outcome: &mut AclOutcome,
    ) -> CommandResult {
        let mut progress = Progress::new("setting ACLs", steps.len());
        for batch in steps.chunks(TASK_ITEMS) {
            let writes = self.confirm(client, batch, outcome).await?;
            let send = |(step, version): (&Step, i32)| {
                let (client, path, acl) = (client.clone(), step.path.clone(), step.acl.clone());
                async move { client.set_acl(&path, &acl).version(version).await.for_path(&path) }
            };
            let results = for_each(&mut Progress::hidden(), writes.clone(), error_of, send).await;

            // The writes after a failed one were in flight too, and must be counted.
            let mut first_error = None;
            for ((step, _), result) in writes.into_iter().zip(results) {
                match result {
                    Ok(stat) if self.is_saved() && stat.czxid != step.czxid => {
                        outcome.overwritten.record(&step.path);
                    }
                    Ok(_) => outcome.set += 1,
                    Err(error) => match error.code {
                        Some(ErrorCode::NoNode) => outcome.deleted += 1,
                        Some(ErrorCode::BadVersion) => outcome.conflicts.record(&step.path),
                        Some(ErrorCode::NoAuth) => outcome.denied.record(&step.path),
                        _ => first_error = first_error.or(Some(error)),
                    },
                }
            }

            if let Some(error) = first_error {
                return Err(error.advise("the change is incomplete, and a new run finishes it"));
            }
            progress.advance(batch.len(), 0);
        }
        Ok(())
    }

    /// Returns the steps to take, each with the version to name. No setACL can name a znode's
    /// creation, and a plan may be minutes old, so this reads that just before the writes.
    async fn confirm<'s>(
        &self,
        client: &Client,
        steps: &'s [Step],
        outcome: &mut AclOutcome,
    ) -> CommandResult<Vec<(&'s Step, i32)>> {
        let reads = client.metadata_each(steps.iter().map(|step| &step.path)).await;

        let mut writes = Vec::with_capacity(steps.len());
        for (step, read) in steps.iter().zip(reads) {
            match read {
                Err(ReadError::NoNode) => outcome.deleted += 1,
                Err(ReadError::NoAuth) => outcome.denied.record(&step.path),
                Ok(found) if found.stat.czxid == step.czxid => writes.push((step, step.aversion)),
                Ok(_) if self.is_saved() => outcome.recreated.record(&step.path),
                // A given ACL is meant for whichever znode has the path.
                read => writes.push((step, read.for_path(&step.path)?.stat.aversion)),
            }
        }
        Ok(writes)
    }

    fn is_saved(&self) -> bool {
        matches!(self.source, AclSource::Saved(_))
    }
}
