//! Sends the writes of a plan.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::{Acl, Client, ErrorCode, MultiError, Perms};

use super::missing::Preempted;
use super::write::{AclWrite, Kind, Write};
use super::{Action, Plan};
use crate::subtree::{error_of, for_each};
use crate::{PathContext, Progress, is_connection_error};

/// The maximum number of single writes in flight.
pub(super) const IN_FLIGHT_MAX: usize = 64;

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
        if done == 0 && !preempted.has_split_a_batch && !is_connection_error(error.code) {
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
                send(client, &batch).await?;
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
        Kind::Delete { seen } => Some((&write.path, seen.czxid)),
        Kind::Create { .. } | Kind::Counter { .. } => None,
    });
    let check = |(path, czxid): (&Arc<str>, _)| {
        let client = client.clone();
        let path = path.clone();
        async move {
            match client.exists(&path).await.for_path(&path) {
                Ok(Some(stat)) if stat.czxid != czxid => Err(conflict(&path, "was replaced")),
                // The restored ACL may lack READ.
                Err(error) if error.code != Some(ErrorCode::NoAuth) => Err(error),
                Ok(_) | Err(_) => Ok(()),
            }
        }
    };

    let checks = for_each(&mut Progress::hidden(), existing.collect(), error_of, check).await;
    checks.into_iter().collect()
}

pub(super) async fn send(client: &Client, batch: &[&Write]) -> CommandResult {
    // The longest data fits only in a request of its own.
    if let [Write { path, kind: Kind::Set { data: Some(data), seen } }] = batch {
        let set = client.set(path, data).version(seen.map_or(0, |seen| seen.version)).await;
        return set.for_path(path).map(drop).map_err(|error| name_conflict(error, path));
    }

    let hidden = [Acl::world(Perms::DELETE)];
    let sent = batch.iter().fold(client.multi(), |multi, it| it.add_to(multi, &hidden)).await;

    let part = if let Err(MultiError::Part { part, .. }) = sent { part } else { 0 };
    let mut parts = batch.iter().flat_map(|write| std::iter::repeat_n(write, write.parts()));
    let write = parts.nth(part).unwrap_or(&batch[0]);
    sent.for_path(&write.path).map(drop).map_err(|error| match (&write.kind, error.code) {
        (Kind::Create { .. } | Kind::Counter { .. }, Some(ErrorCode::NoNode)) => {
            name_conflict(error, write.needs().0)
        }
        _ => name_conflict(error, &write.path),
    })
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
