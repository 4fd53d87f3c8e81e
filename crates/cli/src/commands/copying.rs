//! Commands that copy or compare subtrees: `cp`, `mv`, `diff`, `export` and `import`.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;

use serde_json::json;

use super::Command;
use crate::connection::explain_oversized_reply;
use crate::error::{ShellError, check_path};
use crate::export_file;
use crate::node_copy::{
    NodeCopy, Skipped, check_target_outside, delete_copied, differences, read_subtree,
    source_versions, write_subtree,
};
use crate::output::CommandOutput;
use crate::shell::Shell;
use tools::options::{ParsedArgs, flag, value};
use tools::{eprint_if_terminal, eprint_line, print_line};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("cp", "[-f] source target", 2, copy)
        .with_options(&[flag("f", "Overwrite znodes that exist")])
        .extension(),
    Command::new("diff", "[-server host:port] left right", 2, diff)
        .with_options(&[
            value("server", "The servers that have the right subtree").with_long("server")
        ])
        .extension(),
    Command::new("export", "path [file]", 1, export).max_words(2).extension(),
    Command::new("import", "[-f] file path", 2, import)
        .with_options(&[flag("f", "Overwrite znodes that exist")])
        .extension(),
    Command::new("mv", "source target", 2, rename).extension(),
];

fn copy(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    copied(shell, args).map(drop)
}

/// Copies a subtree. Returns the source paths with their versions, parents first, and the number of
/// znodes that were skipped.
fn copied(shell: &Shell, args: &ParsedArgs) -> Result<(Vec<(String, i32)>, usize), ShellError> {
    let client = shell.client()?;
    let (source, target) = (check_path(args.word(1))?, check_path(args.word(2))?);
    check_target_outside(source, target)?;
    let (nodes, skipped) = shell.wait(read_subtree(&client, source))??;
    let versions = source_versions(source, &nodes);
    let (count, root_differs) = write(shell, target, nodes, args.has("f"))?;
    eprint_line(&format!("copied {count} znodes to {target}"));
    report_skipped(shell, skipped)?;
    Ok((versions, skipped.count + usize::from(root_differs)))
}

fn report_skipped(shell: &Shell, skipped: Skipped) -> Result<(), ShellError> {
    if skipped.count > 0 {
        eprint_line(&format!("skipped {} ephemeral or unreadable znodes", skipped.count));
    }
    check_complete(shell, skipped.unreadable)
}

/// In strict mode, a result that lacks znodes for want of permission is a failure.
fn check_complete(shell: &Shell, unreadable: usize) -> Result<(), ShellError> {
    if unreadable > 0 && shell.is_strict() {
        let text = format!("the result is incomplete: no permission to read {unreadable} znodes");
        return Err(ShellError::new(text));
    }
    Ok(())
}

/// Writes znodes at `target`. Returns their number, and whether `/` was left different.
fn write(
    shell: &Shell,
    target: &str,
    znodes: BTreeMap<String, NodeCopy>,
    overwrite: bool,
) -> Result<(usize, bool), ShellError> {
    let written = shell.wait(write_subtree(&shell.client()?, target, znodes, overwrite))??;
    if written.root_differs {
        shell.soft_fail_stderr(
            "/ keeps its own data and ACL, which differ; cp -f and import -f replace them",
        )?;
    }
    Ok((written.count, written.root_differs))
}

fn rename(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let client = shell.client()?;
    let source = args.word(1);
    let (copied, skipped) = copied(shell, args)?;
    if skipped > 0 {
        return Err(ShellError::new(format!(
            "{source} was not deleted, because some znodes were not copied"
        )));
    }
    eprint_if_terminal(&format!("deleted {} znodes in subtree {source}", copied.len()));
    shell.wait(delete_copied(&client, source, &copied))?
}

fn diff(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let client = shell.client()?;
    let (left, skipped) = shell.wait(read_subtree(&client, args.word(1)))??;
    let (right, right_skipped) = match args.value("server") {
        None => shell.wait(read_subtree(&client, args.word(2)))??,
        Some(servers) => {
            let other_client = shell.connect_secondary(servers)?;
            let nodes = shell.wait(read_subtree(&other_client, args.word(2)));
            if let Some(explanation) = explain_oversized_reply(&other_client) {
                eprint_line(&explanation);
            }
            shell.wait(other_client.close())?;
            nodes??
        }
    };
    let unreadable = skipped.unreadable + right_skipped.unreadable;
    let (skipped, right_skipped) = (skipped.count, right_skipped.count);
    if skipped + right_skipped > 0 {
        let (one, other) = (args.word(1), args.word(2));
        eprint_line(&format!(
            "not compared: {skipped} ephemeral or unreadable znodes under {one} and {right_skipped} under {other}"
        ));
    }
    let differing = differences(&left, &right).into_iter().map(|(path, how)| {
        let mark = match how {
            "left" => '<',
            "right" => '>',
            _ => '!',
        };
        let shown = if path.is_empty() { "." } else { path };
        (format!("{mark} {shown}"), json!({ "path": path, "is": how }))
    });
    let output = CommandOutput::rows(differing);
    let differs = !output.lines.is_empty();
    shell.print_output(output);
    if differs { Err(ShellError::new("they differ")) } else { check_complete(shell, unreadable) }
}

fn export(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let client = shell.client()?;
    let (nodes, skipped) = shell.wait(read_subtree(&client, args.word(1)))??;
    let text = export_file::format(&nodes)?;
    match args.words.get(2).filter(|file| *file != "-") {
        None => print_line(&text),
        Some(file) => {
            // The export may contain secrets, so only the owner may read the file.
            let opened =
                OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(file);
            let written = opened.and_then(|mut file| writeln!(file, "{text}"));
            written.map_err(|error| ShellError::new(format!("{file}: {error}")))?;
            eprint_line(&format!("exported {} znodes to {file}", nodes.len()));
        }
    }
    report_skipped(shell, skipped)
}

fn import(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let (file, target) = (args.word(1), check_path(args.word(2))?);
    let znodes = export_file::parse(&shell.read_file(file)?)
        .map_err(|reason| ShellError::new(format!("{file}: {reason}; nothing was imported")))?;
    let (count, _) = write(shell, target, znodes, args.has("f"))?;
    eprint_line(&format!("imported {count} znodes under {target}"));
    Ok(())
}
