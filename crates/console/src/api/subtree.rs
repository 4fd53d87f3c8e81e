//! Operations on subtrees, with the code of the shell's `cp`, `mv`, `diff`, `export`, `import` and
//! `deleteall`. Each measures the subtree first, and refuses one that is too large to hold.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ops::subtree::{
    self, Counters, Difference, Overwrite, Skipped, SubtreeReader, WriteOptions, Znodes, export,
};
use rookeeper_client::{Client, validate_path};
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::extent::{check_content, check_size, measure_all, subject};
use super::{Arguments, Reply};
use crate::error::ApiError;
use crate::limits::Limits;

/// The number of differences that a reply lists.
const DIFFERENCES_MAX: usize = 500;

/// The number of notices that a reply has.
const NOTICES_MAX: usize = 5;

/// The subtrees of one request.
const SELECTED_MAX: usize = 10_000;

/// What an error calls the choice with which a copy is finished.
const OVERWRITE_OPTION: &str = "the option to overwrite";

/// The ancestors of a path, from the root down. The root has the empty path.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(end, _)| &path[..end])
}

/// The subtrees of a request: `path`, or its descendants that `selected` has, one on each line.
pub(super) fn roots(arguments: &Arguments) -> Result<Vec<&str>, ApiError> {
    let path = arguments.path("path")?;
    if !arguments.has("selected") {
        return Ok(vec![path]);
    }

    let lines = arguments.text("selected")?.split('\n');
    if lines.clone().count() > SELECTED_MAX {
        return Err(ApiError::too_large("the selection", &format!("{SELECTED_MAX} znodes")));
    }

    let selected: BTreeSet<&str> = lines.collect();
    for root in &selected {
        let is_below = *root != "/" && ancestors(root).any(|it| it == path.trim_end_matches('/'));
        if validate_path(root).is_err()
            || !is_below
            || ancestors(root).any(|it| selected.contains(it))
        {
            return Err(ApiError::invalid(format!("{root:?} is not a separate subtree of {path}")));
        }
    }
    Ok(selected.into_iter().collect())
}

fn counters(arguments: &Arguments) -> Counters {
    if arguments.flag("counters") || arguments.flag("isMove") {
        Counters::All
    } else {
        Counters::Sequential
    }
}

async fn read(
    client: &Client,
    root: &str,
    counters: Counters,
    limits: &Limits,
) -> Result<(Znodes, Skipped), ApiError> {
    check_content(client, &[root], limits).await?;
    Ok(subtree::read_subtree(client, root, counters).await?)
}

pub(super) async fn count(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let extent = measure_all(client, &roots(arguments)?, &limits.for_paths()).await?;
    Ok(json!({
        "znodes": extent.paths.len(),
        "bytes": extent.data_bytes,
        "ephemerals": extent.ephemerals,
        "unreadable": extent.unreadable,
    }))
}

/// Deletes subtrees, unless they have more znodes than the user confirmed. A deletion that stops
/// partway has a `problem`, and can be undone as well.
pub(super) async fn delete(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let roots = roots(arguments)?;
    for root in &roots {
        subtree::check_removable(root).map_err(|error| ApiError::invalid(error.text))?;
    }

    client.sync(arguments.path("path")?).await?;
    let root = subject(&roots);
    let paths = measure_all(client, &roots, &limits.for_paths()).await?.paths;
    if paths.len() > arguments.number("znodes")? {
        let message = format!("{root} now has {} znodes; nothing was deleted", paths.len());
        return Err(ApiError::new("BadVersion", message));
    }

    let before = client.last_zxid();
    let session = client.status().session.map(|id| format!("{:#x}", id.0));
    let done = subtree::delete_subtree(client, &paths).await?;

    let problem = match done.error.clone().map(|error| error.with_line(&done.summary())) {
        Some(error) if !done.has_effect() => return Err(error.into()),
        problem => problem.map(|error| ApiError::from(error).message),
    };
    Ok(
        json!({ "znodes": done.deleted, "problem": problem, "before": before.to_string(), "session": session }),
    )
}

/// Reads the source of a copy or a move.
async fn read_source(
    client: &Client,
    arguments: &Arguments,
    limits: &Limits,
) -> Result<(Znodes, Skipped), ApiError> {
    let source = arguments.path("path")?;
    let target = arguments.path("target")?;
    let is_move = arguments.flag("isMove");
    subtree::check_target_outside(source, target)?;
    if is_move {
        let checked = subtree::check_movable(source, target, true);
        checked.map_err(|error| ApiError::invalid(error.text))?;
    }

    let (znodes, skipped) = read(client, source, counters(arguments), limits).await?;
    if is_move && skipped.count > 0 {
        let message = format!("{source} has ephemeral or unreadable znodes; nothing was moved");
        return Err(ApiError::new("Failed", message));
    }
    Ok((znodes, skipped))
}

pub(super) async fn preview_copy(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let (znodes, _) = read_source(client, arguments, limits).await?;
    preview(client, arguments.path("target")?, znodes, limits).await
}

/// Copies a subtree. With `isMove`, then deletes the source.
pub(super) async fn copy(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let source = arguments.path("path")?;
    let is_move = arguments.flag("isMove");
    let (mut znodes, skipped) = read_source(client, arguments, limits).await?;
    if is_move {
        subtree::check_source_deletable(client, source, &znodes).await?;
    }

    let target = arguments.path("target")?;
    let mut reply =
        write(client, target, &mut znodes, arguments, skipped.notices(is_move), limits).await?;
    if is_move {
        subtree::delete_copied(client, source, &znodes, Counters::All, OVERWRITE_OPTION).await?;
    }
    reply["skipped"] = skipped.count.into();
    reply["unreadable"] = skipped.unreadable.into();
    Ok(reply)
}

/// Writes the znodes. It overwrites only a target that the preview saw in full and that is
/// unchanged. The reply has `notices` and those of the write.
async fn write(
    client: &Client,
    target: &str,
    znodes: &mut Znodes,
    arguments: &Arguments,
    notices: Vec<String>,
    limits: &Limits,
) -> Reply {
    let path_bytes = znodes.paths().map(|below| target.len() + below.len()).sum();
    check_size("the copy", znodes.len(), path_bytes, limits)?;

    let previewed = match arguments.flag("overwrite") {
        true => Some(read_previewed(client, target, znodes, arguments, limits).await?),
        false => None,
    };

    let notices = RefCell::new(notices);
    let omitted = Cell::new(0);
    let notify = |notice: &str| match &mut *notices.borrow_mut() {
        notices if notices.len() < NOTICES_MAX => notices.push(notice.to_owned()),
        _ => omitted.set(omitted.get() + 1),
    };
    // The page gets no reply if this process is killed, so interim ACLs are named on stderr.
    let trace = |line: &str| command::eprint_line(&format!("console: {}", line.escape_debug()));

    let options = WriteOptions {
        overwrite: previewed.as_ref().map_or(Overwrite::No, Overwrite::Previewed),
        overwrite_option: OVERWRITE_OPTION,
        moved_from: arguments.flag("isMove").then(|| arguments.path("path")).transpose()?,
        counters: counters(arguments),
        notify: &notify,
        trace: &trace,
    };
    let written = subtree::write_subtree(client, target, znodes, options).await?;

    let mut notices = notices.into_inner();
    if let more @ 1.. = omitted.get() {
        notices.push(format!("and {more} more notices"));
    }
    let skipped = usize::from(written.root_differs);
    Ok(json!({ "znodes": written.count, "skipped": skipped, "notices": notices }))
}

/// Exports subtrees as one file whose root is `path`. The file has the znodes that lead to them, so
/// that it can be imported anywhere.
pub(super) async fn export(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let roots = roots(arguments)?;
    let counters = counters(arguments);
    let base = arguments.path("path")?.trim_end_matches('/');
    check_content(client, &roots, limits).await?;
    let mut znodes = BTreeMap::new();
    let mut skipped = 0;
    let mut unreadable = 0;
    let mut notices = Vec::new();
    let mut bytes = 0;
    for root in roots {
        let prefix = &root.trim_end_matches('/')[base.len()..];
        let mut reader = SubtreeReader::open(client, root, counters).await?;
        while let Some((below, copy)) = reader.next().await? {
            znodes.insert(format!("{prefix}{below}"), copy);
        }

        let left_out = reader.finish();
        skipped += left_out.count;
        unreadable += left_out.unreadable;
        for notice in left_out.notices(false) {
            if notices.len() < NOTICES_MAX && !notices.contains(&notice) {
                notices.push(notice);
            }
        }

        for below in ancestors(prefix) {
            if znodes.contains_key(below) {
                continue;
            }
            let path = &root[..(base.len() + below.len()).max(1)];
            let (copy, data_bytes) = subtree::read_parent(client, path, counters).await?;
            znodes.insert(below.to_owned(), copy);
            bytes += path.len() + data_bytes;
            check_size("the selection", znodes.len(), bytes, limits)?;
        }
    }

    let znodes = Znodes::from(znodes);
    let (text, notice) = export::format(&znodes)?;
    notices.extend(notice);
    let mut reply = json!({ "znodes": znodes.len(), "skipped": skipped, "notices": notices });
    reply["unreadable"] = unreadable.into();
    reply["text"] = text.into();
    Ok(reply)
}

pub(super) fn parse_file(arguments: &Arguments, limits: &Limits) -> Result<Znodes, ApiError> {
    let parsed = export::parse(&arguments.bytes("file")?.unwrap_or_default()[..]);
    let znodes = parsed
        .map_err(|reason| ApiError::new("Failed", format!("not an export file: {reason}")))?;
    check_size("the file", znodes.len(), 0, limits)?;
    Ok(znodes)
}

/// Reads the target of a copy, which need not exist. Fails unless a preview can show all of it.
async fn read_target(client: &Client, path: &str, limits: &Limits) -> Result<Znodes, ApiError> {
    subtree::check_parent(client, path).await?;
    match read(client, path, Counters::None, limits).await {
        Err(error) if error.kind == "NoNode" => Ok(Znodes::default()),
        Ok((_, skipped)) if skipped.unreadable > 0 => {
            let message = format!("{path} has znodes that cannot be listed; nothing was written");
            Err(ApiError::new("NoAuth", message))
        }
        read => read.map(|(znodes, _)| znodes),
    }
}

/// Hashes the state of the `existing` znodes that `wanted` would overwrite.
fn fingerprint(existing: &Znodes, wanted: &Znodes) -> String {
    let mut hash = Sha1::new();
    for (below, node) in existing.iter().filter(|(below, _)| wanted.get(below).is_some()) {
        hash.update(format!("{below}\0{:?}\0", node.revision));
    }
    BASE64.encode(hash.finalize())
}

/// Reads the target of a copy, and fails unless it is what the preview has shown.
async fn read_previewed(
    client: &Client,
    path: &str,
    wanted: &Znodes,
    arguments: &Arguments,
    limits: &Limits,
) -> Result<Znodes, ApiError> {
    let existing = read_target(client, path, limits).await?;
    if fingerprint(&existing, wanted) != arguments.text("fingerprint")? {
        let message = format!("{path} changed after the preview; nothing was written");
        return Err(ApiError::new("BadVersion", message));
    }
    Ok(existing)
}

pub(super) async fn import(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let path = arguments.path("path")?;
    write(client, path, &mut parse_file(arguments, limits)?, arguments, Vec::new(), limits).await
}

pub(super) async fn preview_import(
    client: &Client,
    arguments: &Arguments,
    limits: &Limits,
) -> Reply {
    preview(client, arguments.path("path")?, parse_file(arguments, limits)?, limits).await
}

/// Lists what `wanted` would create (`right`) and change (`other`) at `path`.
async fn preview(client: &Client, path: &str, mut wanted: Znodes, limits: &Limits) -> Reply {
    let existing = read_target(client, path, limits).await?;
    wanted.omit_open_acls();

    let mut differences = subtree::differences(&existing, &wanted);
    differences.retain(|(_, how)| *how != Difference::OnlyLeft);
    let rows = differences.iter().take(DIFFERENCES_MAX).map(|(path, how)| describe(path, *how));
    Ok(json!({
        "differences": rows.collect::<Value>(),
        "total": differences.len(),
        "znodes": wanted.len(),
        "existing": wanted.paths().filter_map(|below| existing.get(below)).count(),
        "fingerprint": fingerprint(&existing, &wanted),
    }))
}

pub(super) async fn compare(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let open = async |name| {
        let root = arguments.path(name)?;
        check_content(client, &[root], limits).await?;
        Ok::<_, ApiError>(SubtreeReader::open(client, root, Counters::All).await?)
    };
    let readers = [open("path").await?, open("target").await?];

    let mut rows = Vec::new();
    let mut total = 0;
    let report = |path: &str, how, _| {
        rows.extend((total < DIFFERENCES_MAX).then(|| describe(path, how)));
        total += 1;
    };
    let [left, right] =
        subtree::stream_differences(readers, arguments.flag("counters"), report).await?;
    Ok(json!({
        "differences": rows,
        "total": total,
        "skipped": left.count + right.count,
        "unreadable": left.unreadable + right.unreadable,
    }))
}

fn describe(path: &str, how: Difference) -> Value {
    json!({ "path": path, "is": how.name() })
}
