//! What takes a subtree elsewhere: cp, mv, diff, export, import.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;

use rookeeper_client::Delete;
use serde_json::json;

use super::Command;
use crate::answer::Answer;
use crate::complaint::{Complaint, see_path};
use crate::connection::explain_oversized_reply;
use crate::export_file;
use crate::held::{Held, LeftOut, put, take};
use crate::shell::Shell;
use tools::options::{Given, flag, value};
use tools::{complain, mention, say};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("cp", "[-f] source target", 2, copy)
        .with(&[flag("f", "Overwrite znodes that exist")])
        .extension(),
    Command::new("diff", "[-server host:port] left right", 2, diff)
        .with(&[value("server", "The servers that have the right subtree").or("server")])
        .extension(),
    Command::new("export", "path [file]", 1, export).at_most(2).extension(),
    Command::new("import", "[-f] file path", 2, import)
        .with(&[flag("f", "Overwrite znodes that exist")])
        .extension(),
    Command::new("mv", "source target", 2, rename).extension(),
];

fn copy(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    copied(shell, given).map(drop)
}

/// What is copied, parents first and each as of its version; and how many were left out.
fn copied(shell: &Shell, given: &Given) -> Result<(Vec<(String, i32)>, usize), Complaint> {
    let client = shell.client()?;
    let (source, target) = (see_path(given.word(1))?, see_path(given.word(2))?);
    let root = source.trim_end_matches('/');
    let inside = target.strip_prefix(root);
    if inside.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')) {
        return Err(Complaint::new(format!("{target} is {source}, or below it")));
    }
    let (taken, left_out) = shell.wait(take(&client, source))??;
    let versions =
        taken.iter().map(|(below, held)| (format!("{root}{below}"), held.version)).collect();
    let (count, root_differs) = write(shell, target, taken, given.has("f"))?;
    complain(&format!("{count} znodes are copied to {target}"));
    report_left_out(shell, left_out)?;
    Ok((versions, left_out.count + usize::from(root_differs)))
}

fn report_left_out(shell: &Shell, left_out: LeftOut) -> Result<(), Complaint> {
    if left_out.count > 0 {
        complain(&format!("{} are not: they are ephemeral, or may not be read", left_out.count));
    }
    check_complete(shell, left_out.unreadable)
}

/// In strict mode, a result that lacks znodes for want of permission is a failure.
fn check_complete(shell: &Shell, unreadable: usize) -> Result<(), Complaint> {
    if unreadable > 0 && shell.is_strict() {
        let text = format!("the result is incomplete: no permission to read {unreadable} znodes");
        return Err(Complaint::new(text));
    }
    Ok(())
}

/// Writes znodes at `target`. Returns their number, and whether `/` was left different.
fn write(
    shell: &Shell,
    target: &str,
    znodes: BTreeMap<String, Held>,
    overwrites: bool,
) -> Result<(usize, bool), Complaint> {
    let written = shell.wait(put(&shell.client()?, target, znodes, overwrites))??;
    if written.root_differs {
        shell.tolerate(
            "/ keeps its own data and ACL, which differ; cp -f and import -f replace them",
        )?;
    }
    Ok((written.count, written.root_differs))
}

fn rename(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let source = given.word(1);
    let (copied, left_out) = copied(shell, given)?;
    if left_out > 0 {
        return Err(Complaint::new(format!("{source} stays where it is")));
    }
    mention(&format!("{} znodes are deleted, from {source} down", copied.len()));
    // What has come or changed since then is not at the target, and stays.
    for copied in copied.rchunks(1000) {
        let deletes = copied.iter().rev().fold(client.multi(), |multi, (path, version)| {
            multi.delete(Delete::new(path).version(*version))
        });
        shell.wait(deletes.into_future())?.map_err(|error| {
            Complaint::new(format!("{source} stays, as far as it is not deleted yet: {error}"))
        })?;
    }
    Ok(())
}

fn diff(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let (left, left_out) = shell.wait(take(&client, given.word(1)))??;
    let (right, right_out) = match given.value("server") {
        None => shell.wait(take(&client, given.word(2)))??,
        Some(servers) => {
            let beside = shell.connect_beside(servers)?;
            let taken = shell.wait(take(&beside, given.word(2)));
            if let Some(explanation) = explain_oversized_reply(&beside) {
                complain(&explanation);
            }
            shell.wait(beside.close())?;
            taken??
        }
    };
    let unreadable = left_out.unreadable + right_out.unreadable;
    let (left_out, right_out) = (left_out.count, right_out.count);
    if left_out + right_out > 0 {
        let (one, other) = (given.word(1), given.word(2));
        complain(&format!(
            "not compared: {left_out} below {one}, and {right_out} below {other}, are ephemeral or may not be read"
        ));
    }
    let all: BTreeMap<&String, ()> =
        left.keys().chain(right.keys()).map(|path| (path, ())).collect();
    let differing = all.into_keys().filter_map(|path| {
        let (mark, how) = match (left.get(path), right.get(path)) {
            (Some(one), Some(other)) if (&one.data, &one.acl) == (&other.data, &other.acl) => {
                return None;
            }
            (Some(_), Some(_)) => ('!', "other"),
            (Some(_), None) => ('<', "left"),
            (None, _) => ('>', "right"),
        };
        let shown = if path.is_empty() { "." } else { path };
        Some((format!("{mark} {shown}"), json!({ "path": path, "is": how })))
    });
    let answer = Answer::rows(differing);
    let differs = !answer.lines.is_empty();
    shell.answer(answer);
    if differs { Err(Complaint::new("they differ")) } else { check_complete(shell, unreadable) }
}

fn export(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let (taken, left_out) = shell.wait(take(&client, given.word(1)))??;
    let text = export_file::format(&taken)?;
    match given.words.get(2).filter(|file| *file != "-") {
        None => say(&text),
        Some(file) => {
            // What is not for everybody may be in it.
            let opened =
                OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(file);
            let written = opened.and_then(|mut file| writeln!(file, "{text}"));
            written.map_err(|error| Complaint::new(format!("{file}: {error}")))?;
            complain(&format!("{} znodes are in {file}", taken.len()));
        }
    }
    report_left_out(shell, left_out)
}

fn import(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let (file, target) = (given.word(1), see_path(given.word(2))?);
    let znodes = export_file::parse(&shell.read_file(file)?)
        .map_err(|reason| Complaint::new(format!("{file}: {reason}; nothing was imported")))?;
    let (count, _) = write(shell, target, znodes, given.has("f"))?;
    complain(&format!("{count} znodes are written below {target}"));
    Ok(())
}
