//! Writes a subtree, level by level, with concurrent requests within a level.
//!
//! # Invariants
//! - No data is open to a client that its own ACL refuses. A znode has its counter before it has
//!   its children.
//! - A znode whose final ACL would expose its old data, or forbid the rest of the copy, gets an
//!   interim ACL. It is named before it is written, since SIGKILL allows no later notice.
//! - An interim ACL stays until the znode is complete, and an equal znode is not written. So a
//!   repetition with `overwrite` can complete a copy that stopped at any point.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use command::{CommandError, CommandResult};
use inspect::acl;
use rookeeper_client::{Acl, Client, Create, Delete, ErrorCode, MultiError, Perms, Set, SetError};
use tokio::sync::OnceCell;

use super::counters;
use super::plan::{Plan, Step, WriteOptions, inspect};
use super::read::read_znode;
use super::walk::{TASK_ITEMS, error_of, for_each};
use super::znode::{NodeCopy, SharedAcl};
use super::znodes::Znodes;
use crate::Progress;
use crate::error::{PathContext, is_connection_error};
use crate::interim_acl::{self, OwnIdentity};

/// How often a znode is written that other clients keep creating and deleting.
const ATTEMPTS: usize = 5;

/// The result of [`write_subtree`].
pub struct WriteSummary {
    /// The number of znodes that now equal their source.
    pub count: usize,
    /// True if the target is `/`, and it kept data or an ACL that differs from the source's.
    pub root_differs: bool,
}

/// Writes the znodes at `target`, and leaves only their paths and versions in `znodes`. An error
/// names each znode that keeps an interim ACL.
pub async fn write_subtree(
    client: &Client,
    target: &str,
    znodes: &mut Znodes,
    options: WriteOptions<'_>,
) -> CommandResult<WriteSummary> {
    let count = znodes.len();
    let kept_root = znodes.position("").filter(|_| target == "/" && !options.overwrite);
    let kept_root = kept_root.map(|index| znodes.node_mut(index));
    let root = kept_root.map(|root| NodeCopy { acl: root.acl.take(), ..root.clone() });
    let mut plan = Plan::new(client, target, znodes, options).await?;

    let mut writer = Writer {
        client,
        trace: options.trace,
        overwrite: options.overwrite,
        progress: Progress::new("writing", count),
        own: OnceCell::new(),
        permitted: HashMap::new(),
        interim: BTreeMap::new(),
    };
    for level in plan.levels() {
        let steps = level.into_iter().flatten().map(|index| plan.take_step(index));
        if let Err(error) = writer.write_level(steps).await {
            return Err(writer.describe_remains(error));
        }
    }

    if let Some(first) = plan.unreadable_paths().next() {
        return Err(CommandError::new(format!(
            "{} existing znodes, such as {first}, are unreadable and were left as they are; \
             all others were written",
            plan.unreadable_paths().count()
        )));
    }

    let root_differs = match root {
        Some(root) => !fill_root(client, &root).await?,
        None => false,
    };
    Ok(WriteSummary { count: count - usize::from(root_differs), root_differs })
}

/// A step that has failed.
struct Failed {
    step: Step,
    error: CommandError,
    /// True if the znode certainly has not got the step's ACL.
    is_rejected: bool,
}

struct Writer<'a> {
    client: &'a Client,
    trace: &'a dyn Fn(&str),
    overwrite: bool,
    progress: Progress,
    own: OnceCell<OwnIdentity>,
    /// Whether an ACL grants this client a set of permissions.
    permitted: HashMap<(Vec<String>, i32), bool>,
    /// The znodes that may have an interim ACL, with their final ones.
    interim: BTreeMap<String, SharedAcl>,
}

impl Writer<'_> {
    async fn write_level(&mut self, level: impl Iterator<Item = Step>) -> CommandResult {
        // The children of these znodes are in this level.
        let mut complete: BTreeSet<String> = self.interim.keys().cloned().collect();
        let mut raises = Vec::new();

        let mut level = level.peekable();
        while level.peek().is_some() {
            let mut batch: Vec<Step> = level.by_ref().take(TASK_ITEMS).collect();
            raises.extend(batch.iter().filter_map(|it| it.raise.clone()));

            for attempt in 1..=ATTEMPTS {
                self.choose_interim_acls(&mut batch, &mut complete).await?;
                batch = self.write_znodes(batch, self.overwrite && attempt < ATTEMPTS).await?;
            }
        }

        // A repeated step may have chosen its ACL differently.
        complete.retain(|path| self.interim.contains_key(path));
        counters::raise(self.client, raises).await?;
        self.set_final_acls(Vec::from_iter(complete)).await
    }

    /// Adds to `complete` the znodes that need their interim ACL only during this level.
    async fn choose_interim_acls(
        &mut self,
        steps: &mut [Step],
        complete: &mut BTreeSet<String>,
    ) -> CommandResult {
        for step in steps {
            if self.choose_interim_acl(step).await? && step.new_children == 0 {
                complete.insert(step.path.clone());
            }
        }
        Ok(())
    }

    /// Replaces the ACL of a step by an interim one, if it needs that. Returns true if it does.
    async fn choose_interim_acl(&mut self, step: &mut Step) -> CommandResult<bool> {
        let old = step.existing.as_ref().and_then(|it| it.old_acl.as_deref());
        let common =
            old.zip(step.node.acl.as_deref()).and_then(|(old, new)| interim_acl::common(old, new));
        if common.is_none() && !self.needs_interim_acl(step).await? {
            return Ok(false);
        }

        let own = self.own.get_or_try_init(|| OwnIdentity::ask(self.client)).await?;
        let perms = step.needed_perms();
        let Some(acl) = &mut step.node.acl else { return Ok(false) };
        let interim = Arc::new(own.extend(common.as_deref().unwrap_or(acl), perms)?);
        if interim == *acl {
            return Ok(false);
        }

        (self.trace)(&interim_acl::notice(&step.path));
        self.interim.insert(step.path.clone(), std::mem::replace(acl, interim));
        if let Some(existing) = &mut step.existing {
            existing.acl_differs = true;
        }
        Ok(true)
    }

    /// With `may_repeat`, returns new steps for the znodes that another client has created or
    /// deleted since they were inspected.
    async fn write_znodes(
        &mut self,
        steps: Vec<Step>,
        may_repeat: bool,
    ) -> CommandResult<Vec<Step>> {
        let write = |step: Step| {
            let client = self.client.clone();
            async move {
                let written = write_with_acl(&client, &step).await;
                let is_rejected = written.as_ref().is_err_and(|it| !is_connection_error(it.code));
                let result =
                    if written.is_ok() { write_data(&client, &step).await } else { written };
                result.err().map(|error| Box::new(Failed { step, error, is_rejected }))
            }
        };
        let outcomes = for_each(
            &mut self.progress,
            steps,
            |it: &Option<Box<Failed>>| Some(&it.as_ref()?.error),
            write,
        )
        .await;

        let mut outdated = Vec::new();
        let mut first_error = None;
        for failed in outcomes.into_iter().flatten() {
            let Failed { mut step, error, is_rejected } = *failed;
            let is_outdated = matches!(error.code, Some(ErrorCode::NodeExists | ErrorCode::NoNode));
            if is_rejected || is_outdated {
                step.node.acl = self.interim.remove(&step.path).or(step.node.acl);
            }

            if is_outdated && may_repeat {
                outdated.push((step, error));
            } else {
                first_error.get_or_insert(error);
            }
        }
        first_error.map_or(Ok(()), Err)?;

        let mut repeated = Vec::new();
        for (mut step, error) in outdated {
            match inspect(self.client, &step.path, &step.node, true).await {
                Ok(existing) if existing.as_ref().is_none_or(|it| !it.is_unreadable) => {
                    step.existing = existing;
                }
                // The other client's znode is ephemeral or unreadable, and so stays.
                _ => return Err(error),
            }
            repeated.push(step);
        }
        Ok(repeated)
    }

    async fn set_final_acls(&mut self, paths: Vec<String>) -> CommandResult {
        let mut progress = Progress::new("setting ACLs", paths.len());
        let set = |path: String| {
            let client = self.client.clone();
            let acl = self.interim[&path].clone();
            async move { client.set_acl(&path, &acl).await.for_path(&path).map(|_| path) }
        };
        let outcomes = for_each(&mut progress, paths, error_of, set).await;

        for path in outcomes.iter().flatten() {
            self.interim.remove(path);
            (self.trace)(&format!("{path} has its final ACL"));
        }
        outcomes.into_iter().try_for_each(|outcome| outcome.map(drop))
    }

    /// True if the znode's final ACL may forbid the writes that follow it.
    async fn needs_interim_acl(&mut self, step: &Step) -> CommandResult<bool> {
        let perms = step.needed_perms();
        let Some(acl) = step.node.acl.as_ref().filter(|_| perms != 0) else { return Ok(false) };
        if !step.node.has_restricted_acl() || is_unreadable(step) {
            return Ok(false);
        }

        let key = (acl.iter().map(acl::text).collect(), perms);
        if let Some(is_permitted) = self.permitted.get(&key) {
            return Ok(!is_permitted);
        }

        // A multi cannot set an ACL, so the new ACL of an existing znode cannot be tried.
        if step.existing.as_ref().is_some_and(|existing| existing.acl_differs) {
            return Ok(true);
        }
        let new_acl = step.existing.is_none().then_some(acl.as_slice());
        let is_permitted = try_writes(self.client, &step.path, new_acl, perms).await?;
        self.permitted.insert(key, is_permitted);
        Ok(!is_permitted)
    }

    fn describe_remains(&self, error: CommandError) -> CommandError {
        let error = self.interim.iter().fold(error, |error, (path, acl)| {
            let acl: Vec<String> = acl.iter().map(acl::text).collect();
            error.with_line(&format!("{path} may keep an interim ACL instead of {}", acl.join(",")))
        });
        error.with_line("the copy is incomplete; remove the cause and repeat it with -f")
    }
}

fn is_unreadable(step: &Step) -> bool {
    step.existing.as_ref().is_some_and(|existing| existing.is_unreadable)
}

/// Asks the server whether a znode, or a new one with `new_acl`, grants `perms`. The multi ends in
/// two contradictory checks and so changes nothing. Only the server knows super users and the hashes
/// of passwords.
pub(crate) async fn try_writes(
    client: &Client,
    path: &str,
    new_acl: Option<&[Acl<'static>]>,
    perms: i32,
) -> CommandResult<bool> {
    let child = counters::interim_child(path);
    let counter = wire::counter::request_data(0);

    let mut multi = client.multi();
    let mut writes = 0;
    if let Some(acl) = new_acl {
        multi = multi.create(Create::new(path, b"").acl(acl));
        writes += 1;
    }
    if perms & Perms::WRITE != 0 {
        multi = multi.set(Set::new(path, b""));
        writes += 1;
    }
    if perms & Perms::ADMIN != 0 {
        multi = multi.create(counters::jump(&child, &counter));
        writes += 1;
    } else if perms & Perms::CREATE != 0 {
        multi = multi.create(Create::new(&child, b""));
        writes += 1;
    }
    if perms & Perms::DELETE != 0 {
        multi = multi.delete(Delete::new(&child));
        writes += 1;
    }

    match multi.check(path, 0).check(path, 1).await {
        Err(MultiError::Part { part, .. }) => Ok(part >= writes),
        tried => tried.for_path(path).map(|_| true),
    }
}

/// Creates the znode, or sets the ACL of the existing one, so that the new data is never readable
/// under the old ACL.
async fn write_with_acl(client: &Client, step: &Step) -> CommandResult {
    let Step { path, node, .. } = step;
    if let Some(existing) = &step.existing {
        return match node.acl.as_deref().filter(|_| existing.acl_differs) {
            Some(acl) => client.set_acl(path, acl).await.for_path(path).map(drop),
            None => Ok(()),
        };
    }

    let mut create = client.create(path, node.data.as_deref().unwrap_or_default());
    if let Some(acl) = node.acl.as_deref() {
        create = create.acl(acl);
    }
    if node.data.is_none() {
        create = create.without_data();
    }
    create.await.for_path(path).map(drop)
}

async fn write_data(client: &Client, step: &Step) -> CommandResult {
    match step.existing.as_ref().is_some_and(|existing| existing.data_differs) {
        true => set_data(client, &step.path, &step.node).await.for_path(&step.path),
        false => Ok(()),
    }
}

async fn set_data(client: &Client, path: &str, node: &NodeCopy) -> Result<(), SetError> {
    let set = client.set(path, node.data.as_deref().unwrap_or_default());
    let set = if node.data.is_none() { set.without_data() } else { set };
    set.await.map(drop)
}

/// Writes to `/`, which always exists, without overwriting anything: the data is set only if `/`
/// has none and has the same ACL. Returns whether `/` now equals `node`.
async fn fill_root(client: &Client, node: &NodeCopy) -> CommandResult<bool> {
    let root = match read_znode(client, "/").await {
        Err(error) if error.code == Some(ErrorCode::NoAuth) => None,
        read => read?,
    };
    let Some((root, _)) = root else { return Ok(false) };

    if node.acl.is_some() && node.acl != root.acl {
        return Ok(false);
    }
    if root.data == node.data {
        return Ok(true);
    }
    if root.data.is_some_and(|data| !data.is_empty()) {
        return Ok(false);
    }

    match set_data(client, "/", node).await {
        Err(SetError::NoAuth) => Ok(false),
        set => set.for_path("/").map(|()| true),
    }
}
