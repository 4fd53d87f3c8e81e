//! Compares a subtree with its target, and lists the writes. Whatever can be refused in advance is
//! refused here, before the first write.

use std::collections::BTreeMap;

use rookeeper_client::{Acl, Client, ErrorCode, ReadError};
use tools::{CommandError, CommandResult};

use super::counters::{Children, Counters, Raise, children_by_parent, choose_jumps};
use super::walk::{error_of, for_each};
use super::znode::{NodeCopy, Znodes, counter_of, join};
use crate::Progress;
use crate::acl;
use crate::error::PathContext;

/// How a subtree is written.
#[derive(Clone, Copy)]
pub struct WriteOptions<'n> {
    /// True if existing znodes are overwritten. Otherwise they are an error.
    pub overwrite: bool,
    /// With [`Counters::None`], no counter is raised. Otherwise the znodes specify their counters.
    pub counters: Counters,
    /// Receives each way in which the result may surprise the user, before the first write.
    pub notify: &'n dyn Fn(&str),
    /// Receives a line before each interim ACL is set, and one after it is replaced.
    pub trace: &'n dyn Fn(&str),
}

/// A znode that exists at the target.
#[derive(Clone, Default)]
pub(super) struct Existing {
    /// Its ACL, if both that and the data are replaced.
    pub(super) old_acl: Option<Vec<Acl<'static>>>,
    pub(super) data_differs: bool,
    pub(super) acl_differs: bool,
    /// The znode may be ephemeral, or complete after an interrupted copy. It is not written.
    pub(super) is_unreadable: bool,
    counter: u32,
}

/// The writes for one znode.
pub(super) struct Step {
    pub(super) path: String,
    pub(super) node: NodeCopy,
    pub(super) existing: Option<Existing>,
    pub(super) new_children: u32,
    /// How the counter must advance before the new children are created.
    pub(super) raise: Option<Raise>,
}

/// Returns the steps level by level, parents first.
pub(super) async fn plan(
    client: &Client,
    target: &str,
    znodes: Znodes,
    options: WriteOptions<'_>,
) -> CommandResult<Vec<Vec<Step>>> {
    for (below, node) in &znodes {
        let path = join(target, below);
        node.check_acl_not_masked(&path)?;
        if let Some(problem) = node.acl.iter().flatten().find_map(acl::unusable_digest) {
            (options.notify)(&format!("{path}: {problem}"));
        }
    }
    let existing = inspect_target(client, target, &znodes, options.overwrite).await?;
    let mut new_children: BTreeMap<&str, u32> = BTreeMap::new();
    for below in znodes.keys().filter(|below| !existing.contains_key(*below)) {
        if let Some((parent, _)) = below.rsplit_once('/') {
            *new_children.entry(parent).or_default() += 1;
        }
    }
    let children = children_by_parent(&znodes);
    let counts = znodes.iter().map(|(below, node)| {
        let created = new_children.get(below.as_str()).copied().unwrap_or(0);
        let reached = existing.get(below).map_or(0, |it| it.counter).saturating_add(created);
        let children = children.get(below.as_str()).copied().unwrap_or_default();
        match existing.get(below).is_some_and(|it| it.is_unreadable) {
            true => (created, 0),
            false => {
                (created, counter_steps((target, below), node.counter, reached, children, options))
            }
        }
    });
    let counts: Vec<(u32, u32)> = counts.collect();
    let mut levels: BTreeMap<usize, Vec<Step>> = BTreeMap::new();
    for ((below, node), (new_children, steps)) in znodes.into_iter().zip(counts) {
        let (path, existing) = (join(target, &below), existing.get(&below).cloned());
        let from = existing.as_ref().map(|it| it.counter);
        let raise = (steps > 0).then(|| Raise {
            parent: path.clone(),
            from,
            steps,
            new_children,
            jumps: false,
        });
        let step = Step { path, node, existing, new_children, raise };
        levels.entry(below.matches('/').count()).or_default().push(step);
    }
    let mut levels: Vec<Vec<Step>> = levels.into_values().collect();
    let raises = levels.iter_mut().flatten().filter_map(|step| step.raise.as_mut());
    choose_jumps(client, raises.collect()).await?;
    Ok(levels)
}

/// Returns how far a counter must be raised beyond `reached`, its value after the creates alone.
fn counter_steps(
    (target, below): (&str, &str),
    counter: Option<u32>,
    reached: u32,
    children: Children<'_>,
    options: WriteOptions<'_>,
) -> u32 {
    if options.counters == Counters::None {
        return 0;
    }
    let wanted = counter.unwrap_or(children.above_highest);
    let notice = match (counter, children.ignored) {
        (None, Some(child)) => Some(format!(
            "the counter stays below the digits that end {}, which look like a time or an id",
            join(target, child)
        )),
        (Some(_), _) if wanted.max(reached) < children.above_highest => Some(format!(
            "the counter is not above the highest child's number, {}, as in the source",
            children.above_highest - 1
        )),
        (Some(1..), _) if reached > wanted => {
            Some(format!("the counter will be {reached}, not {wanted}; it cannot be lowered"))
        }
        _ => None,
    };
    if let Some(notice) = notice {
        (options.notify)(&format!("{}: {notice}", join(target, below)));
    }
    wanted.saturating_sub(reached)
}

/// Returns the znodes that exist at the target, by relative path.
async fn inspect_target(
    client: &Client,
    target: &str,
    znodes: &Znodes,
    overwrite: bool,
) -> CommandResult<BTreeMap<String, Existing>> {
    client.sync(target).await.for_path(target)?;
    if client.acl(target).await.is_err_and(|error| error == ReadError::NoNode) {
        return Ok(BTreeMap::new());
    }
    let mut progress = Progress::new("checking the target", znodes.len());
    let found = for_each(&mut progress, znodes.iter().collect(), error_of, |(below, node)| {
        let (client, path, node) = (client.clone(), join(target, below), node.clone());
        let below = below.clone();
        async move { Ok(inspect(&client, &path, &node, overwrite).await?.map(|it| (below, it))) }
    });
    found.await.into_iter().filter_map(Result::transpose).collect()
}

/// Compares `node` with the znode at `path`, if that exists. Fails if it must not be overwritten.
async fn inspect(
    client: &Client,
    path: &str,
    node: &NodeCopy,
    overwrite: bool,
) -> CommandResult<Option<Existing>> {
    let (acl, stat) = match client.acl(path).await {
        Err(ReadError::NoNode) => return Ok(None),
        // `/` always exists. Its data and ACL are handled after the copy.
        Ok((_, stat)) if !overwrite && path == "/" => {
            return Ok(Some(Existing { counter: counter_of(&stat), ..Existing::default() }));
        }
        Err(ReadError::NoAuth) if !overwrite && path == "/" => {
            return Ok(Some(Existing::default()));
        }
        // The copy would be deleted with the session that owns the znode.
        Ok((_, stat)) if stat.ephemeral_owner != 0 && overwrite => {
            return Err(CommandError::new(format!("{path} is ephemeral; nothing was written")));
        }
        Ok(_) | Err(ReadError::NoAuth) if !overwrite => {
            let exists = crate::request_error(Some(ErrorCode::NodeExists), &"", path);
            return Err(exists.with_line("nothing was written; -f overwrites existing znodes"));
        }
        Err(ReadError::NoAuth) => {
            return Ok(Some(Existing { is_unreadable: true, ..Existing::default() }));
        }
        read => read.for_path(path)?,
    };
    let data_differs = match client.get(path).await {
        Err(ReadError::NoAuth) => true,
        read => read.map(|it| (!it.is_null).then_some(it.data) != node.data).for_path(path)?,
    };
    let acl_differs = node.acl.as_ref().is_some_and(|wanted| *wanted != acl);
    Ok(Some(Existing {
        old_acl: (data_differs && acl_differs).then_some(acl),
        data_differs,
        acl_differs,
        is_unreadable: false,
        counter: counter_of(&stat),
    }))
}
