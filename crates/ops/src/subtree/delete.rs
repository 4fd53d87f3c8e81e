//! Deletes the znodes of a subtree, children first, and counts exactly what is gone.

use std::ops::ControlFlow;

use command::{CommandError, CommandResult, Suggestion};
use rookeeper_client::{Client, ErrorCode, Perms};

use super::batch::{
    Capacity, Failure, MULTI_BYTES_MAX, MULTI_DELETES_MAX, MULTIS_IN_FLIGHT, Write, send_all,
};
use crate::paths::parent_of;
use crate::permissions::{self, Need};
use crate::undo::Chroot;
use crate::{Progress, is_connection_error};

/// The number of deletes in a multi of `deleteall`, unless the user chooses another.
pub const DELETE_BATCH: usize = 1000;

/// What a deletion has done.
#[derive(Debug, Default)]
#[must_use = "a deletion may be incomplete"]
pub struct Deletion {
    /// The number of znodes that it was to delete.
    pub planned: usize,
    /// Those that it has deleted.
    pub deleted: usize,
    /// Those whose delete got no reply, and so may be deleted too.
    pub in_doubt: usize,
    /// Why the first znode has stayed. `None` if all are gone, also if others have deleted some.
    pub error: Option<CommandError>,
}

impl Deletion {
    /// True if the tree may have changed.
    #[must_use]
    pub fn has_effect(&self) -> bool {
        self.deleted + self.in_doubt > 0
    }

    /// Says how much was done.
    #[must_use]
    pub fn summary(&self) -> String {
        let Deletion { planned, deleted, .. } = self;
        match self.in_doubt {
            0 if *deleted == 0 => "nothing was deleted".to_owned(),
            0 => format!("{deleted} of {planned} znodes were deleted"),
            more => format!("{deleted} of {planned} znodes were deleted, and {more} more may be"),
        }
    }
}

/// What a deletion does if a znode is gone already, has changed, or has got a child.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnConflict {
    /// It stops, and the other deletes of that multi do not apply.
    Stop,
    /// It deletes all other znodes.
    Continue,
}

/// A deletion in progress.
pub(super) struct Deleter<'c> {
    client: &'c Client,
    on_conflict: OnConflict,
    progress: Progress,
    /// True after an error that would also hit the later deletes.
    pub(super) has_stopped: bool,
    pub(super) done: Deletion,
}

impl<'c> Deleter<'c> {
    pub(super) fn new(client: &'c Client, planned: usize, on_conflict: OnConflict) -> Deleter<'c> {
        let progress = Progress::new("deleting", planned);
        let done = Deletion { planned, ..Deletion::default() };
        Deleter { client, on_conflict, progress, has_stopped: false, done }
    }

    /// Sends the deletes, up to `batch` in a multi. Tells `on_gone` of each znode that was gone.
    pub(super) async fn delete(
        &mut self,
        deletes: impl Iterator<Item = Write>,
        batch: usize,
        mut on_gone: impl FnMut(&str),
    ) {
        // Only a multi that is not sent yet can be stopped.
        let (in_flight, splits): (_, fn(_) -> _) = match self.on_conflict {
            OnConflict::Stop => (1, |_| false),
            OnConflict::Continue => (MULTIS_IN_FLIGHT, is_conflict),
        };

        let batches = Capacity::new(self.client, MULTI_BYTES_MAX).group(deletes, batch);
        send_all(self.client, batches, in_flight, splits, |count, failures| {
            self.done.deleted += count - failures.len();
            self.progress.advance(count, 0);
            failures.into_iter().for_each(|failure| self.handle_failure(failure, &mut on_gone));
            if self.has_stopped { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })
        .await;
    }

    fn handle_failure(
        &mut self,
        Failure { write, error }: Failure<'_>,
        on_gone: impl FnOnce(&str),
    ) {
        self.done.in_doubt += usize::from(is_connection_error(error.code));
        match error.code.filter(|_| self.on_conflict == OnConflict::Continue) {
            Some(ErrorCode::NoNode) => on_gone(&write.path),
            Some(ErrorCode::BadVersion) => self.keep_changed(&write.path),
            Some(ErrorCode::NotEmpty) => {
                self.done
                    .error
                    .get_or_insert_with(|| error.advise("another client has added a child"));
            }
            _ => self.stop(error),
        }
    }

    /// Records that a znode stays, because it is no longer the one that was read.
    pub(super) fn keep_changed(&mut self, path: &str) {
        self.done.error.get_or_insert_with(|| {
            let error = CommandError::new(format!("another client has changed {path}"));
            CommandError { code: Some(ErrorCode::BadVersion), ..error }
        });
    }

    /// Ends the deletion. This error matters more than an earlier conflict.
    pub(super) fn stop(&mut self, error: CommandError) {
        if !std::mem::replace(&mut self.has_stopped, true) {
            self.done.error = Some(error);
        }
    }

    async fn delete_paths(mut self, paths: &[impl AsRef<str>], batch: usize) -> Deletion {
        let deletes = paths.iter().rev().map(|path| Write::delete(path.as_ref(), -1));
        self.delete(deletes, batch, |_| {}).await;
        self.done
    }
}

fn is_conflict(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NoNode | ErrorCode::NotEmpty | ErrorCode::BadVersion)
}

/// Deletes `paths`, which lists parents before their children, in multis of up to `batch` deletes.
/// Like Apache's `deleteall`, it stops at the first multi that fails.
pub async fn delete_all(client: &Client, paths: &[&str], batch: usize) -> Deletion {
    Deleter::new(client, paths.len(), OnConflict::Stop).delete_paths(paths, batch).await
}

/// Like [`delete_all`], but goes on beside other clients. A znode that gets a child stays, with its
/// ancestors. It fails before the first delete if a permission is missing.
pub async fn delete_subtree(client: &Client, paths: &[impl AsRef<str>]) -> CommandResult<Deletion> {
    let parents = paths.iter().filter_map(|path| parent_of(path.as_ref()));
    check_deletable(client, distinct(parents).into_iter().map(str::to_owned)).await?;

    let deleter = Deleter::new(client, paths.len(), OnConflict::Continue);
    Ok(deleter.delete_paths(paths, MULTI_DELETES_MAX).await)
}

/// Fails if the client may not delete the children of one of the `parents`.
pub(super) async fn check_deletable(
    client: &Client,
    parents: impl Iterator<Item = String>,
) -> CommandResult {
    permissions::check(client, parents.map(|path| Need { path, perms: Perms::DELETE })).await
}

/// Returns each path once. Equal ones are mostly neighbors, so those take no memory.
pub(super) fn distinct<'p>(paths: impl Iterator<Item = &'p str>) -> Vec<&'p str> {
    let mut all = Vec::new();
    for path in paths {
        if all.last() != Some(&path) {
            all.push(path);
        }
    }

    all.sort_unstable();
    all.dedup();
    all
}

/// Returns the start of the command that brings back what this session deletes in `path` from now
/// on. It lacks only the source of the history.
pub fn suggest_undo(client: &Client, path: &str) -> CommandResult<Suggestion> {
    let session = client.status().session;
    let session = session.ok_or_else(|| CommandError::unavailable("the session has ended"))?;

    // A local operator has no chroot.
    let path = Chroot::of(&client.chroot()).to_server(path);
    let to = client.last_zxid().to_string();
    let session = session.to_string();
    let words = [&path, "--to", &to, "--missing-only", "--deleted-by", &session];
    Ok(Suggestion::new("rookeeper undo").args(words))
}
