//! Sends the writes of a plan.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::{Acl, Client, ErrorCode, ReadError};

use super::missing::Preempted;
use super::{Action, Plan};
use crate::pipeline::IN_FLIGHT_MAX;
use crate::subtree::batch::{Failure, Kind, Write, send};
use crate::{PathContext, Progress, is_connection_error};

/// A setACL, which no multi can hold.
#[derive(Clone)]
pub(super) struct AclWrite {
    pub(super) path: Arc<str>,
    pub(super) acl: Arc<[Acl<'static>]>,
    pub(super) version: i32,
}

impl Plan {
    /// Applies the plan. It stops at the first write that fails, and names the znode. Returns the
    /// number of missing znodes that other clients have created first.
    pub async fn apply(&self, client: &Client) -> CommandResult<usize> {
        let total = self.requests();
        let mut done = 0;
        let mut progress = Progress::new("writing", total);
        let mut count = || {
            done += 1;
            progress.advance(1, 0);
        };

        let mut preempted = Preempted::default();
        let Err(error) = self.send_all(client, &mut preempted, &mut count).await else {
            return Ok(preempted.paths.len());
        };
        if done == 0 && !preempted.has_written && !is_connection_error(error.code) {
            return Err(error.advise("nothing was written"));
        }

        let interim = self.final_acls.iter().rev().take(total - done + IN_FLIGHT_MAX);
        let error = interim.fold(error, |error, AclWrite { path, .. }| {
            error.with_line(&format!("{path} may keep an interim ACL"))
        });
        Err(error.with_line(&format!(
            "the undo stopped after {done} of {total} requests; repeat it to {} to finish it",
            self.to.zxid
        )))
    }

    /// Fails if the plan leaves out a znode or a counter that it should restore.
    pub fn check_complete(&self) -> CommandResult {
        let mut skipped = self.rows.iter().filter(|row| row.action == Action::Skip);
        let Some(first) = skipped.next() else {
            return self.doubt.as_ref().map_or(Ok(()), |doubt| {
                Err(CommandError::new(format!("the undo is incomplete: {doubt}")))
            });
        };

        Err(CommandError::new(format!(
            "the undo is incomplete: it skips {}, because {} ({} skipped in all)",
            first.path,
            first.detail,
            skipped.count() + 1
        )))
    }

    async fn send_all(
        &self,
        client: &Client,
        preempted: &mut Preempted,
        count: &mut impl FnMut(),
    ) -> CommandResult {
        self.set_acls(client, &self.first_acls, preempted, count).await?;
        for batch in self.capacity.batches(&self.writes) {
            if self.only_creates {
                self.create_missing(client, batch, preempted).await?;
            } else {
                check_not_replaced(client, &batch).await?;
                send(client, &batch).await.map_err(explain)?;
            }
            count();
        }
        self.set_acls(client, &self.final_acls, preempted, count).await
    }

    async fn set_acls(
        &self,
        client: &Client,
        all: &[AclWrite],
        preempted: &Preempted,
        count: &mut impl FnMut(),
    ) -> CommandResult {
        let set = async |write: &AclWrite| match set_acl(client, write).await {
            Err(error) if self.only_creates && error.code == Some(ErrorCode::NoNode) => Ok(()),
            set => set,
        };

        for writes in all.chunks(IN_FLIGHT_MAX) {
            let own = writes.iter().filter(|it| !preempted.paths.contains(&it.path));
            let results = join_all(own.map(&set)).await;
            results.iter().flatten().for_each(|()| count());
            results.into_iter().collect::<CommandResult>()?;
        }
        Ok(())
    }
}

async fn set_acl(client: &Client, AclWrite { path, acl, version }: &AclWrite) -> CommandResult {
    let set = client.set_acl(path, acl).version(*version).await;
    set.for_path(path).map(drop).map_err(|error| name_conflict(error, path))
}

/// A version does not tell a znode from one that has replaced it, so this compares their czxids.
async fn check_not_replaced(client: &Client, batch: &[&Write]) -> CommandResult {
    let existing = batch.iter().filter_map(|write| match write.kind {
        Kind::Set { seen, .. } => Some((&write.path, seen?.czxid)),
        Kind::Delete { czxid, .. } => Some((&write.path, czxid?)),
        Kind::Create { .. } | Kind::Counter { .. } => None,
    });
    let existing = Vec::from_iter(existing);

    let stats = client.stat_each(existing.iter().map(|(path, _)| path)).await;
    for ((path, czxid), stat) in existing.into_iter().zip(stats) {
        match stat {
            Ok(stat) if stat.czxid != czxid => return Err(conflict(path, "was replaced")),
            // The restored ACL may lack READ, and the write names a znode that is missing.
            Ok(_) | Err(ReadError::NoAuth | ReadError::NoNode) => {}
            failed => failed.for_path(path).map(drop)?,
        }
    }
    Ok(())
}

/// Says which change of another client has failed a write, if one has.
pub(super) fn explain(Failure { write, error }: Failure<'_>) -> CommandError {
    match (&write.kind, error.code) {
        (Kind::Create { .. } | Kind::Counter { .. }, Some(ErrorCode::NoNode)) => {
            name_conflict(error, write.needs().0)
        }
        _ => name_conflict(error, &write.path),
    }
}

fn name_conflict(error: CommandError, path: &str) -> CommandError {
    let code = error.code;
    let named = match code {
        Some(ErrorCode::BadVersion) => conflict(path, "was changed"),
        Some(ErrorCode::NodeExists) => conflict(path, "was created"),
        Some(ErrorCode::NoNode) => conflict(path, "was deleted"),
        Some(ErrorCode::NotEmpty) => conflict(path, "got a child"),
        Some(ErrorCode::QuotaExceeded) => {
            error.advise("an undo adds before it deletes, so raise the quota while it runs")
        }
        _ => error,
    };
    CommandError { code, ..named }
}

fn conflict(path: &str, what: &str) -> CommandError {
    CommandError::new(format!("concurrent change: {path} {what} after the plan was made"))
}
