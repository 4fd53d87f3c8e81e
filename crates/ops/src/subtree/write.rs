//! Writes a subtree, level by level. New znodes go in multis, and others in single requests.
//!
//! # Invariants
//! - No data is open to a client that its own ACL refuses. A znode has its counter before it has
//!   its children.
//! - A znode whose final ACL would expose its old data, or forbid the rest of the copy, gets an
//!   interim ACL. It is named before it is written, since SIGKILL allows no later notice.
//! - An interim ACL stays until the znode is complete, and an equal znode is not written. So a
//!   repetition with `overwrite` can complete a copy that stopped at any point.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;

use command::{CommandError, CommandResult};
use inspect::acl;
use rookeeper_client::{
    Acl, Client, Create, Delete, ErrorCode, Lifetime, MultiError, Perms, Set, SetAclError, SetError,
};
use tokio::sync::OnceCell;
use tree::Owner;

use super::batch::{
    Capacity, Kind, MULTI_BYTES_MAX, MULTI_CREATES_MAX, MULTIS_IN_FLIGHT, Write,
    create_with_ancestors, send_all,
};
use super::counters::{self, Counters, Raise};
use super::plan::{Overwrite, Plan, Step, WriteOptions};
use super::read::read_parent;
use super::target::{changed_after_preview, inspect};
use super::znode::{NodeCopy, SharedAcl};
use super::znodes::Znodes;
use crate::Progress;
use crate::error::{PathContext, is_connection_error};
use crate::interim_acl::{self, OwnIdentity};
use crate::paths::parent_of;
use crate::pipeline::{error_of, for_each};

/// The steps that are prepared at a time. No multi is in flight between two such batches.
const STEPS_MAX: usize = 8192;

/// How often a znode is written that other clients keep creating and deleting.
const ATTEMPTS: usize = 5;

/// The result of [`write_subtree`].
pub struct WriteSummary {
    /// The number of znodes that now equal their source.
    pub count: usize,
    /// True if the target is `/`, and it kept data or an ACL that differs from the source's.
    pub root_differs: bool,
}

/// Writes the znodes at `target`, and takes their data and ACLs out of `znodes`. An error says how
/// much was written, and names each znode that keeps an interim ACL.
pub async fn write_subtree(
    client: &Client,
    target: &str,
    znodes: &mut Znodes,
    options: WriteOptions<'_>,
) -> CommandResult<WriteSummary> {
    let count = znodes.len();
    let kept_root = znodes.position("").filter(|_| target == "/" && !options.overwrites());
    let kept_root = kept_root.map(|index| znodes.node_mut(index));
    let root = kept_root.map(|root| NodeCopy { acl: root.acl.take(), ..root.clone() });
    let mut plan = Plan::new(client, target, znodes, options).await?;

    let mut writer = Writer {
        client,
        target,
        options,
        capacity: Capacity::for_copy(client),
        written: 0,
        in_doubt: 0,
        reapable: HashMap::new(),
        raises: Vec::new(),
        progress: Progress::new("writing", count),
        own: OnceCell::new(),
        permitted: HashMap::new(),
        interim: BTreeMap::new(),
    };
    for level in plan.levels() {
        let steps = level.into_iter().flatten().map(|index| plan.take_step(index));
        if let Err(error) = writer.write_level(steps).await {
            return Err(writer.describe_remains(error, count));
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
    target: &'a str,
    options: WriteOptions<'a>,
    capacity: Capacity,
    /// The number of znodes that have their data, and of those whose write got no reply.
    written: usize,
    in_doubt: usize,
    /// The new container and TTL znodes that need more than their create. The server may delete one
    /// before it has its first child, so each has the writes that make it again.
    reapable: HashMap<String, Option<(Write, Option<Raise>)>>,
    /// The counters to raise at the end of the level.
    raises: Vec<Raise>,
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
        let may_repeat = matches!(self.options.overwrite, Overwrite::Yes);

        let mut level = level.peekable();
        while level.peek().is_some() {
            let mut batch: Vec<Step> = level.by_ref().take(STEPS_MAX).collect();
            self.raises.extend(batch.iter().filter_map(|it| it.raise.clone()));

            for attempt in 1..=ATTEMPTS {
                self.choose_interim_acls(&mut batch, &mut complete).await?;
                self.record_reapable(&batch);
                let singles = self.create_in_multis(batch).await?;
                batch = self.write_singly(singles, may_repeat && attempt < ATTEMPTS).await?;
            }
        }

        // A repeated step may have chosen its ACL differently.
        complete.retain(|path| self.interim.contains_key(path));
        let raises = std::mem::take(&mut self.raises);
        counters::raise(self.client, raises, |path| self.reapable.contains_key(path)).await?;
        self.set_final_acls(Vec::from_iter(complete)).await
    }

    fn record_reapable(&mut self, steps: &[Step]) {
        for step in steps.iter().filter(|it| it.node.lifetime.is_some() && it.needed_perms() != 0) {
            let writes =
                (step.new_children > 0).then(|| (to_create(step, &mut None), step.raise.clone()));
            self.reapable.insert(step.path.clone(), writes);
        }
    }

    /// Creates the new znodes. Returns the other steps, and those that the server has refused.
    async fn create_in_multis(&mut self, steps: Vec<Step>) -> CommandResult<Vec<Step>> {
        let fits =
            |step: &Step| step.node.data.as_deref().map_or(0, <[u8]>::len) < self.capacity.bytes;
        let (mut new, mut singles): (Vec<_>, Vec<_>) =
            steps.into_iter().partition(|step| step.existing.is_none() && fits(step));

        let mut last_acl = None;
        let creates = new.iter().map(|step| to_create(step, &mut last_acl));
        let batches = self.capacity.group(creates, MULTI_CREATES_MAX);

        let mut refused = BTreeSet::new();
        let mut error = None;
        send_all(
            self.client,
            batches,
            MULTIS_IN_FLIGHT,
            |_| false,
            |count, failures| {
                self.count_written(count - failures.len());
                let Some(first) = failures.first() else { return ControlFlow::Continue(()) };
                if !is_connection_error(first.error.code) {
                    refused.extend(failures.iter().map(|it| Arc::clone(&it.write.path)));
                    return ControlFlow::Continue(());
                }

                self.in_doubt += count;
                error.get_or_insert_with(|| first.error.clone());
                ControlFlow::Break(())
            },
        )
        .await;

        error.map_or(Ok(()), Err)?;
        singles.extend(new.extract_if(.., |step| refused.contains(&*step.path)));
        Ok(singles)
    }

    fn count_written(&mut self, count: usize) {
        self.written += count;
        self.progress.advance(count, 0);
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

        (self.options.trace)(&interim_acl::notice(&step.path));
        self.interim.insert(step.path.clone(), std::mem::replace(acl, interim));
        if let Some(existing) = &mut step.existing {
            existing.acl_differs = true;
        }
        Ok(true)
    }

    /// With `may_repeat`, returns new steps for the znodes that another client has created or
    /// deleted since they were inspected.
    async fn write_singly(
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
            &mut Progress::hidden(),
            steps,
            |it: &Option<Box<Failed>>| Some(&it.as_ref()?.error),
            write,
        )
        .await;

        self.count_written(outcomes.iter().filter(|it| it.is_none()).count());

        let mut outdated = Vec::new();
        let mut first_error = None;
        for failed in outcomes.into_iter().flatten() {
            let Failed { mut step, mut error, is_rejected } = *failed;
            if self.has_lost_parent(&step, &error) {
                match self.create_with_parent(&step).await {
                    Ok(()) => continue,
                    Err(cause) => error = cause,
                }
            }

            let is_outdated = matches!(error.code, Some(ErrorCode::NodeExists | ErrorCode::NoNode));
            if is_rejected || is_outdated {
                step.node.acl = self.interim.remove(&step.path).or(step.node.acl);
            }
            self.in_doubt += usize::from(is_connection_error(error.code));

            if is_outdated && may_repeat {
                outdated.push((step, error));
            } else if error.code == Some(ErrorCode::BadVersion) {
                first_error.get_or_insert_with(|| changed_after_preview(&step.path));
            } else {
                first_error.get_or_insert(error);
            }
        }
        first_error.map_or(Ok(()), Err)?;

        let mut repeated = Vec::new();
        for (mut step, error) in outdated {
            let wanted = [(step.path.clone(), &step.node)];
            match inspect(self.client, self.target, &wanted, self.options)
                .await
                .map(|mut it| it.pop())
            {
                Ok(Some(existing)) if existing.as_ref().is_none_or(|it| !it.is_unreadable) => {
                    step.existing = existing;
                }
                // The other client's znode is ephemeral or unreadable, and so stays.
                _ => return Err(error),
            }
            repeated.push(step);
        }
        Ok(repeated)
    }

    fn has_lost_parent(&self, step: &Step, error: &CommandError) -> bool {
        error.code == Some(ErrorCode::NoNode)
            && parent_of(&step.path).is_some_and(|parent| self.reapable.contains_key(parent))
    }

    /// Creates a znode whose parent the server has reaped, and that parent again.
    async fn create_with_parent(&mut self, step: &Step) -> CommandResult {
        let writes_of = |path: &str| self.reapable.get(path)?.as_ref();
        let raises = &mut self.raises;

        // The counter is raised after the children this time, or the parent could vanish again.
        let on_created = |write: &Write| {
            if let Some((_, Some(raise))) =
                writes_of(&write.path).filter(|_| *write.path != step.path)
            {
                raises.push(Raise {
                    from: Some(raise.new_children),
                    new_children: 0,
                    ..raise.clone()
                });
            }
        };
        let create = to_create(step, &mut None);
        let find = |path: &str| writes_of(path).map(|(create, _)| create);
        let capacity = Capacity::new(self.client, MULTI_BYTES_MAX);
        create_with_ancestors(self.client, capacity, &create, find, on_created).await?;

        self.count_written(1);
        Ok(())
    }

    async fn set_final_acls(&mut self, paths: Vec<String>) -> CommandResult {
        let mut progress = Progress::new("setting ACLs", paths.len());
        let set = |path: String| {
            let client = self.client.clone();
            let acl = self.interim[&path].clone();
            let may_vanish = self.reapable.contains_key(&path);
            async move {
                match client.set_acl(&path, &acl).await {
                    Err(SetAclError::NoNode) if may_vanish => Ok(path),
                    set => set.for_path(&path).map(|_| path),
                }
            }
        };
        let outcomes = for_each(&mut progress, paths, error_of, set).await;

        for path in outcomes.iter().flatten() {
            self.interim.remove(path);
            (self.options.trace)(&format!("{path} has its final ACL"));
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

    fn describe_remains(&self, error: CommandError, count: usize) -> CommandError {
        let error = self.interim.iter().fold(error, |error, (path, acl)| {
            let acl: Vec<String> = acl.iter().map(acl::text).collect();
            error.with_line(&format!("{path} may keep an interim ACL instead of {}", acl.join(",")))
        });

        let Writer { written, options, .. } = self;
        let doubt = match self.in_doubt {
            0 if *written == 0 && self.interim.is_empty() => {
                return error.with_line("nothing was written");
            }
            0 => String::new(),
            more => format!(", and {more} more may be"),
        };
        error.with_line(&format!(
            "the copy is incomplete: {written} of {count} znodes were written{doubt}; remove the \
             cause and repeat it with {}",
            options.overwrite_option
        ))
    }
}

/// The ACL of the last create, as its znode has it and as a write has it.
type LastAcl = Option<(Option<SharedAcl>, Arc<[Acl<'static>]>)>;

fn to_create(Step { path, node, .. }: &Step, last_acl: &mut LastAcl) -> Write {
    last_acl.take_if(|(last, _)| *last != node.acl);
    let (_, acl) = last_acl.get_or_insert_with(|| {
        let entries = node.acl.as_deref().cloned().unwrap_or_else(|| vec![Acl::world(Perms::ALL)]);
        (node.acl.clone(), entries.into())
    });

    let owner = match node.lifetime() {
        Lifetime::Container => Owner::Container,
        Lifetime::Ttl(ttl) => Owner::Ttl(i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX)),
        Lifetime::Persistent | Lifetime::Ephemeral => Owner::Persistent,
    };
    Write {
        path: path.as_str().into(),
        kind: Kind::Create { data: node.data.clone(), acl: Arc::clone(acl), owner },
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
            Some(acl) => {
                client.set_acl(path, acl).version(existing.aversion).await.for_path(path).map(drop)
            }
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
    let create = match node.lifetime() {
        Lifetime::Container => create.container(),
        Lifetime::Ttl(ttl) => create.ttl(ttl),
        Lifetime::Persistent | Lifetime::Ephemeral => create,
    };
    create.await.for_path(path).map(drop)
}

async fn write_data(client: &Client, step: &Step) -> CommandResult {
    match step.existing.as_ref().filter(|existing| existing.data_differs) {
        Some(it) => set_data(client, &step.path, &step.node, it.version).await.for_path(&step.path),
        None => Ok(()),
    }
}

async fn set_data(
    client: &Client,
    path: &str,
    node: &NodeCopy,
    version: i32,
) -> Result<(), SetError> {
    let set = client.set(path, node.data.as_deref().unwrap_or_default()).version(version);
    let set = if node.data.is_none() { set.without_data() } else { set };
    set.await.map(drop)
}

/// Writes to `/`, which always exists, without overwriting anything: the data is set only if `/`
/// has none and has the same ACL. Returns whether `/` now equals `node`.
async fn fill_root(client: &Client, node: &NodeCopy) -> CommandResult<bool> {
    let root = match read_parent(client, "/", Counters::None).await {
        Err(error) if error.code == Some(ErrorCode::NoAuth) => return Ok(false),
        read => read?.0,
    };

    if node.acl.is_some() && node.acl != root.acl {
        return Ok(false);
    }
    if root.data == node.data {
        return Ok(true);
    }
    if root.data.is_some_and(|data| !data.is_empty()) {
        return Ok(false);
    }

    match set_data(client, "/", node, root.revision.version).await {
        Err(SetError::NoAuth | SetError::BadVersion) => Ok(false),
        set => set.for_path("/").map(|()| true),
    }
}
