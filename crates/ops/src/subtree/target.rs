//! Reads what the target of a copy has in the place of each znode.

use command::{CommandError, CommandResult};
use rookeeper_client::{Acl, Client, ErrorCode, Lifetime, Metadata, Perms, ReadError};

use super::plan::{Overwrite, WriteOptions};
use super::sample::PathSample;
use super::walker::{BATCH_ZNODES, batch_length, read_metadata};
use super::znode::{NodeCopy, Revision, SharedAcl, counter_of, is_restricted, join};
use super::znodes::Znodes;
use crate::error::{PathContext, read_error};
use crate::paths::parent_of;
use crate::{Progress, permissions, request_error};

/// A znode that exists at the target.
#[derive(Clone, Default)]
pub(super) struct Existing {
    /// Its ACL, if both that and the data are replaced.
    pub(super) old_acl: Option<SharedAcl>,
    pub(super) data_differs: bool,
    pub(super) acl_differs: bool,
    /// The znode may be ephemeral, or complete after an interrupted copy. It is not written.
    pub(super) is_unreadable: bool,
    /// Its ACL permits everything to every client.
    pub(super) is_open: bool,
    /// It has a restricted ACL, where the source's is open.
    keeps_acl: bool,
    /// It gets an ACL that gives everyone a new permission.
    is_opened: bool,
    /// Its source was moved here, and has been created again since, without data.
    keeps_data: bool,
    /// It has another type than its source, which no write can change.
    keeps_type: bool,
    pub(super) counter: u32,
    /// The versions that its writes require; -1 unless the user has previewed it.
    pub(super) version: i32,
    pub(super) aversion: i32,
}

/// Fails if `target` has no parent.
pub async fn check_parent(client: &Client, target: &str) -> CommandResult {
    client.sync(target).await.for_path(target)?;
    let parent = Vec::from_iter(parent_of(target).map(str::to_owned));
    check_exist(client, &parent, "create this parent first").await
}

/// An edited file may leave out the parent of a znode, which the target must then have.
pub(super) async fn check_unlisted_parents(client: &Client, paths: Vec<String>) -> CommandResult {
    check_exist(client, &paths, "create this parent, or add it to the file").await
}

async fn check_exist(client: &Client, parents: &[String], remedy: &str) -> CommandResult {
    for paths in parents.chunks(BATCH_ZNODES) {
        for (path, read) in paths.iter().zip(client.stat_each(paths).await) {
            match read {
                // Creating a child takes no permission to read its parent.
                Ok(_) | Err(ReadError::NoAuth) => {}
                Err(error @ ReadError::NoNode) => {
                    return Err(read_error(&error, path)
                        .with_line(&format!("nothing was written; {remedy}")));
                }
                Err(error) => return Err(read_error(&error, path)),
            }
        }
    }
    Ok(())
}

/// Returns what the target has in the place of each znode; nothing if the target does not exist.
pub(super) async fn inspect_target(
    client: &Client,
    target: &str,
    znodes: &Znodes,
    options: WriteOptions<'_>,
) -> CommandResult<Vec<Option<Existing>>> {
    if read_metadata(client, target).await.is_err_and(|error| error == ReadError::NoNode) {
        return Ok(Vec::new());
    }

    let mut progress = Progress::new("checking the target", znodes.len());
    let mut found = Vec::with_capacity(znodes.len());
    while found.len() < znodes.len() {
        // Only data of the same length is read, so the source's size bounds the replies.
        let rest = found.len()..znodes.len();
        let sizes = rest.clone().map(|it| znodes.node(it).data.as_deref().map_or(0, <[u8]>::len));
        let wanted = |index| (join(target, znodes.path(index)), znodes.node(index));
        let batch = Vec::from_iter(rest.take(batch_length(sizes)).map(wanted));

        found.extend(inspect(client, target, &batch, options).await?);
        progress.advance(batch.len(), 0);
    }

    if let (Some(source), Overwrite::Yes) = (options.moved_from, options.overwrite) {
        keep_moved_data(client, source, target, znodes, &mut found).await?;
    }

    let sample = |is_named: fn(&Existing) -> bool| {
        let mut sample = PathSample::default();
        for (below, _) in
            znodes.paths().zip(&found).filter(|(_, it)| it.as_ref().is_some_and(is_named))
        {
            sample.record(&join(target, below));
        }
        Some(sample).filter(|it| !it.is_empty())
    };
    if let Some(paths) = sample(|it| it.keeps_acl) {
        (options.notify)(&format!(
            "these znodes keep their restricted ACL, where the source's is open: {paths}"
        ));
    }
    if let Some(paths) = sample(|it| it.is_opened) {
        (options.notify)(&format!("the source's ACL opens these znodes to everyone: {paths}"));
    }
    if let Some(paths) = sample(|it| it.keeps_data) {
        (options.notify)(&format!(
            "these znodes keep their data, because a client has created an empty source since: {paths}"
        ));
    }
    if let Some(paths) = sample(|it| it.keeps_type) {
        (options.notify)(&format!("these znodes exist, and so keep their own type: {paths}"));
    }
    Ok(found)
}

/// A lock's client creates the parents again that an incomplete move has deleted. The move that
/// finishes it must not replace the only copy of their data. Such a copy is newer than the source's
/// root, and older than its own source.
async fn keep_moved_data(
    client: &Client,
    source: &str,
    target: &str,
    znodes: &Znodes,
    found: &mut [Option<Existing>],
) -> CommandResult {
    let is_emptied = |index: &usize| {
        let node = znodes.node(*index);
        let is_blank =
            node.revision.version == 0 && node.data.as_deref().is_none_or(<[u8]>::is_empty);
        is_blank && found[*index].as_ref().is_some_and(|it| it.data_differs)
    };
    let emptied = Vec::from_iter((0..found.len()).filter(is_emptied));

    for indexes in emptied.chunks(BATCH_ZNODES) {
        let root = read_metadata(client, source).await.for_path(source)?.stat;
        let paths = |root| indexes.iter().map(move |index| join(root, znodes.path(*index)));
        let sources = client.stat_each(paths(source)).await;
        let copies = client.stat_each(paths(target)).await;

        for (index, reads) in indexes.iter().zip(sources.into_iter().zip(copies)) {
            let Some(existing) = &mut found[*index] else { continue };
            match reads {
                (Ok(blank), Ok(copy)) => {
                    let is_moved = (root.czxid..blank.czxid).contains(&copy.czxid);
                    existing.keeps_data = is_moved && copy.data_length > 0;
                }
                // The server removes such a parent again if it is a container.
                (Err(ReadError::NoNode), Ok(copy)) => existing.keeps_data = copy.data_length > 0,
                (_, Err(ReadError::NoNode)) => {}
                (Err(error), _) | (_, Err(error)) => {
                    return Err(read_error(&error, &join(source, znodes.path(*index))));
                }
            }
            if existing.keeps_data {
                existing.data_differs = false;
                existing.old_acl = None;
            }
        }
    }
    Ok(())
}

/// Compares znodes with those at their paths below `target`. Fails if one must not be overwritten.
pub(super) async fn inspect(
    client: &Client,
    target: &str,
    wanted: &[(String, &NodeCopy)],
    options: WriteOptions<'_>,
) -> CommandResult<Vec<Option<Existing>>> {
    let reads = client.metadata_each(wanted.iter().map(|(path, _)| path)).await;
    let mut found = Vec::with_capacity(wanted.len());
    let mut same_length = Vec::new();
    for ((path, node), read) in wanted.iter().zip(reads) {
        let revision = read.as_ref().ok().map(|it| Revision::of(&it.stat));
        let data_bytes = node.data.as_deref().map_or(0, <[u8]>::len);
        let is_compared = |it: &Metadata| it.stat.data_length.unsigned_abs() as usize == data_bytes;
        if options.overwrites() && read.as_ref().is_ok_and(is_compared) {
            same_length.push(found.len());
        }

        found.push(compare_metadata(path, node, read, options)?);
        check_previewed(target, path, revision, options)?;
    }

    let reads = client.get_each(same_length.iter().map(|index| &wanted[*index].0)).await;
    for (index, read) in same_length.into_iter().zip(reads) {
        let (path, node) = &wanted[index];
        let is_equal = match read {
            // The write finds out about a znode that has vanished.
            Err(ReadError::NoAuth | ReadError::NoNode) => false,
            read => read
                .map(|it| (!it.is_null).then_some(&it.data[..]) == node.data.as_deref())
                .for_path(path)?,
        };
        if let Some(existing) = found[index].as_mut().filter(|_| is_equal) {
            existing.data_differs = false;
            existing.old_acl = None;
        }
    }
    Ok(found)
}

fn check_previewed(
    target: &str,
    path: &str,
    now: Option<Revision>,
    options: WriteOptions<'_>,
) -> CommandResult {
    let Overwrite::Previewed(previewed) = options.overwrite else { return Ok(()) };
    let below = path[target.trim_end_matches('/').len()..].trim_end_matches('/');
    if previewed.get(below).map(|it| it.revision) == now {
        return Ok(());
    }
    Err(changed_after_preview(path).advise("nothing was written"))
}

pub(super) fn changed_after_preview(path: &str) -> CommandError {
    let error = CommandError::new(format!("{path} changed after the preview"));
    CommandError { code: Some(ErrorCode::BadVersion), ..error }
}

/// Describes the znode at `path` as if its data differed.
fn compare_metadata(
    path: &str,
    node: &NodeCopy,
    read: Result<Metadata, ReadError>,
    options: WriteOptions<'_>,
) -> CommandResult<Option<Existing>> {
    let Metadata { acl, stat, lifetime, .. } = match read {
        Err(ReadError::NoNode) => return Ok(None),
        // `/` always exists. Its data and ACL are handled after the copy.
        Ok(_) | Err(ReadError::NoAuth) if !options.overwrites() && path == "/" => {
            let counter = read.map_or(0, |it| counter_of(&it.stat));
            return Ok(Some(Existing { counter, ..Existing::default() }));
        }
        Ok(_) | Err(ReadError::NoAuth) if !options.overwrites() => {
            let remedy = format!(
                "nothing was written; {} overwrites existing znodes",
                options.overwrite_option
            );
            return Err(request_error(Some(ErrorCode::NodeExists), &"", path).with_line(&remedy));
        }
        Err(ReadError::NoAuth) => {
            return Ok(Some(Existing { is_unreadable: true, ..Existing::default() }));
        }
        read => read.for_path(path)?,
    };

    // The server would delete the copy, and after a move that is the only one.
    let keeps_type = lifetime.is_some_and(|it| it != node.lifetime());
    let would_lose = keeps_type && options.moved_from.is_some();
    let refused_type = match lifetime {
        Some(Lifetime::Ephemeral) => Some("ephemeral"),
        Some(Lifetime::Container) if would_lose => Some("a container, unlike its source"),
        Some(Lifetime::Ttl(_)) if would_lose => {
            Some("a TTL znode, and its source has another lifetime")
        }
        _ => None,
    };
    if let Some(refused) = refused_type {
        return Err(CommandError::new(format!("{path} is {refused}; nothing was written")));
    }

    let acl_differs = node.acl.as_ref().is_some_and(|wanted| *wanted != acl);
    let is_opened = node
        .acl_entries()
        .iter()
        .any(|it| *it == Acl::world(it.perms) && !permissions::is_open(&acl, it.perms));
    let is_previewed = matches!(options.overwrite, Overwrite::Previewed(_));
    Ok(Some(Existing {
        data_differs: true,
        acl_differs,
        is_unreadable: false,
        is_open: permissions::is_open(&acl, Perms::ALL),
        keeps_acl: node.acl.is_none() && is_restricted(&acl),
        is_opened,
        keeps_data: false,
        keeps_type,
        counter: counter_of(&stat),
        version: if is_previewed { stat.version } else { -1 },
        aversion: if is_previewed { stat.aversion } else { -1 },
        old_acl: acl_differs.then_some(acl),
    }))
}
