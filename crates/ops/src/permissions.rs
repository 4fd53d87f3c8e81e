//! Checks the permissions of a plan before its first write.
//!
//! Only the server knows superusers, providers and the hashes of passwords. So it gets a trial
//! write that cannot succeed, and its error tells whether the ACL was the obstacle.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use rookeeper_client::{Acl, Client, Create, Delete, ErrorCode, MultiError, Perms, ReadError, Set};
use tokio::sync::OnceCell;

use crate::pipeline::{TASK_ITEMS, error_of, for_each};
use crate::subtree::counters::interim_child;
use crate::{PathContext, Progress, request_error};

const NAMES: [(i32, &str); 4] = [
    (Perms::CREATE, "CREATE"),
    (Perms::DELETE, "DELETE"),
    (Perms::WRITE, "WRITE"),
    (Perms::ADMIN, "ADMIN"),
];

/// Permissions on an existing znode.
pub(crate) struct Need {
    pub(crate) path: String,
    pub(crate) perms: i32,
}

/// Whether an ACL grants a permission. A trial is a logged transaction, so znodes share theirs.
#[derive(Default)]
struct Verdicts(Mutex<HashMap<(Vec<String>, i32), Verdict>>);

type Verdict = Arc<OnceCell<bool>>;

impl Verdicts {
    fn get(&self, acl: &[Acl<'_>], perm: i32) -> Verdict {
        // ACLs that are unreadable, or whose hashes are masked, may differ although they look equal.
        if acl.is_empty() || acl.iter().any(is_masked) {
            return Verdict::default();
        }

        let key = (acl.iter().map(inspect::acl::text).collect(), perm);
        self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone()
    }
}

/// True if the server has hidden the hash of a digest, as it does without ADMIN permission.
pub(crate) fn is_masked(entry: &Acl<'_>) -> bool {
    entry.id.scheme() == "digest" && entry.id.name().ends_with(":x")
}

/// True if `acl` gives `perms` to every client.
pub(crate) fn is_open(acl: &[Acl<'_>], perms: i32) -> bool {
    acl.iter().any(|it| *it == Acl::world(it.perms | perms))
}

/// Fails if the client lacks one of the permissions. It changes no znode.
pub(crate) async fn check(client: &Client, needs: impl IntoIterator<Item = Need>) -> CommandResult {
    refuse(&find_denied(client, needs).await?)
}

/// Fails unless `denied` is empty.
pub(crate) fn refuse(denied: &[Need]) -> CommandResult {
    let Some(first) = denied.iter().min_by_key(|it| &it.path) else { return Ok(()) };
    let names = NAMES.iter().filter(|(perm, _)| first.perms & perm != 0).map(|(_, name)| *name);

    let code = Some(ErrorCode::NoAuth);
    let mut error = CommandError { code, ..request_error(code, &"", &escape_field(&first.path)) };
    error = error.advise(&format!("this client lacks {}", Vec::from_iter(names).join(", ")));
    if denied.len() > 1 {
        error = error.advise(&format!("{} znodes refuse it in all", denied.len()));
    }
    Err(error.advise("nothing was written"))
}

/// Returns the permissions that the client lacks.
pub(crate) async fn find_denied(
    client: &Client,
    needs: impl IntoIterator<Item = Need>,
) -> CommandResult<Vec<Need>> {
    let verdicts = Arc::new(Verdicts::default());
    let mut needs = needs.into_iter().peekable();
    let mut progress = Progress::new("checking permissions", needs.size_hint().0);

    let mut denied = Vec::new();
    while needs.peek().is_some() {
        let batch = Vec::from_iter(needs.by_ref().take(TASK_ITEMS));
        let reads = client.metadata_each(batch.iter().map(|need| &need.path)).await;
        progress.advance(batch.len(), 0);

        let mut in_doubt = Vec::new();
        for (need, read) in batch.into_iter().zip(reads) {
            let acl = match read {
                // The write itself reports that its znode is gone.
                Err(ReadError::NoNode) => continue,
                Err(ReadError::NoAuth) => Arc::default(),
                read => read.for_path(&need.path)?.acl,
            };
            if !is_open(&acl, need.perms) {
                in_doubt.push((need, acl));
            }
        }

        let ask = |(need, acl)| keep_denied(client.clone(), need, acl, Arc::clone(&verdicts));
        for result in for_each(&mut Progress::hidden(), in_doubt, error_of, ask).await {
            denied.extend(result?);
        }
    }
    Ok(denied)
}

async fn keep_denied(
    client: Client,
    Need { path, mut perms }: Need,
    acl: Arc<Vec<Acl<'static>>>,
    verdicts: Arc<Verdicts>,
) -> CommandResult<Option<Need>> {
    for (perm, _) in NAMES {
        let trial = || is_granted(&client, &path, perm);
        if perms & perm != 0
            && (is_open(&acl, perm) || *verdicts.get(&acl, perm).get_or_try_init(trial).await?)
        {
            perms &= !perm;
        }
    }
    Ok((perms != 0).then_some(Need { path, perms }))
}

async fn is_granted(client: &Client, path: &str, perm: i32) -> CommandResult<bool> {
    let child = interim_child(path);
    let multi = match perm {
        Perms::CREATE => client.multi().create(Create::new(&child, b"")),
        Perms::DELETE => client.multi().delete(Delete::new(&child)),
        Perms::WRITE => client.multi().set(Set::new(path, b"")),
        _ => return try_set_acl(client, path, &[Acl::world(0)]).await,
    };

    // Two contradictory checks roll the write back.
    match multi.check(path, 0).check(path, 1).await {
        Err(MultiError::Part { part, code }) => Ok(part > 0 || code != ErrorCode::NoAuth),
        tried => tried.for_path(path).map(|_| true),
    }
}

/// Tells whether `acl` would give `perm` to the client. The trial creates a child of `path` and is
/// rolled back, so there is no answer where the client cannot create one.
pub(crate) async fn would_grant(
    client: &Client,
    path: &str,
    acl: &[Acl<'static>],
    perm: i32,
) -> CommandResult<Option<bool>> {
    // A multi can try WRITE, but not ADMIN.
    let holders = acl.iter().filter(|entry| entry.perms & perm != 0);
    let acl = Vec::from_iter(holders.map(|it| Acl { perms: Perms::WRITE, id: it.id.clone() }));

    if acl.is_empty() {
        return Ok(None);
    }

    let child = interim_child(path);
    let multi =
        client.multi().create(Create::new(&child, b"").acl(&acl)).set(Set::new(&child, b""));
    match multi.check(path, 0).check(path, 1).await {
        Err(MultiError::Part { part: 1, code: ErrorCode::NoAuth }) => Ok(Some(false)),
        Err(MultiError::Part { part, .. }) => Ok((part > 1).then_some(true)),
        tried => tried.for_path(path).map(|_| None),
    }
}

/// True if the client may set an ACL on `path`. Fails if `acl` is invalid.
///
/// No multi holds a setACL, so this one has a version that takes four billion changes to reach.
pub(crate) async fn try_set_acl(
    client: &Client,
    path: &str,
    acl: &[Acl<'_>],
) -> CommandResult<bool> {
    let tried = client.set_acl(path, acl).version(-2).await.for_path(path);
    match tried.as_ref().map_err(|error| error.code) {
        Err(Some(ErrorCode::NoAuth)) => Ok(false),
        Err(Some(ErrorCode::BadVersion | ErrorCode::NoNode)) => Ok(true),
        _ => tried.map(|_| true),
    }
}
