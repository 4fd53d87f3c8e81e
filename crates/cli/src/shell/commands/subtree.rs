//! Recursive commands: `deleteall`, `tree`, `find`, `grep` and `du`.

use std::cmp::Reverse;

use command::options::{ParsedArgs, flag, value};
use command::{CommandError, CommandResult, eprint_if_terminal};
use formats::escape::{escape_field, escape_lines};
use inspect::usage::Usage;
use ops::check_path;
use ops::space::{Filter, Measured, measure};
use ops::subtree::{DELETE_BATCH, Detail, Entry, Found, Listing, PathSample, Rules, Walk};
use serde_json::json;

use super::{Command, parse_number};
use crate::common::output::{CommandOutput, PathPrinter};
use crate::shell::Shell;
use crate::subtrees::find::print_paths;
use crate::subtrees::tree::{Tree, name};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("deleteall", "path [-b batch size]", 1, delete_all)
        .with_options(&[value("b", "Deletes per multi request; the default is 1000")]),
    Command::new("du", "path", 1, du).extension(),
    Command::new("find", "path pattern", 2, find).extension(),
    Command::new("grep", "[-i] path text", 2, grep)
        .with_options(&[flag("i", "Ignore case")])
        .extension(),
    Command::new("tree", "[-L depth] path", 1, tree)
        .with_options(&[value("L", "Read only this many levels")])
        .extension(),
];

const DELETE_FAILED: &str = "Failed to delete some node(s) in the subtree!";

/// Lists the subtree at `path`.
pub(crate) fn load(shell: &Shell, path: &str) -> CommandResult<Listing> {
    let path = check_path(path)?;
    let client = shell.client()?;
    shell.wait(Listing::load(&client, path))?
}

fn delete_all(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let batch = args.value("b").map_or(Ok(DELETE_BATCH), str::parse);
    let batch = batch.map_err(|_| CommandError::new("-b argument must be an int value"))?.max(1);

    let listing = load(shell, args.word(1))?;
    let paths = listing.paths()?;
    eprint_if_terminal(&format!("deleting {} znodes in subtree {}", paths.len(), args.word(1)));

    let done = shell.wait(ops::subtree::delete_all(&client, &paths, batch))?;
    let Some(cause) = done.error.clone().map(|it| it.with_line(&done.summary())) else {
        return Ok(());
    };

    // Scripts compare stderr with that of Apache's shell.
    if shell.is_strict() {
        return Err(CommandError::new(format!("{DELETE_FAILED}\n{}", cause.text)));
    }
    eprint_if_terminal(&cause.text);
    Err(CommandError::new(DELETE_FAILED))
}

/// Visits the path and the data of each znode in a subtree, and returns those that it cannot read.
fn visit_data(
    shell: &Shell,
    root: &str,
    mut visit: impl FnMut(&str, &[u8]),
) -> CommandResult<PathSample> {
    let root = check_path(root)?;
    let client = shell.client()?;
    shell.wait(async {
        let mut walk = Walk::open(&client, root, Rules::new(Detail::AllData)).await?;
        while let Some(Entry { path, found }) = walk.next().await? {
            if let Found::Znode(znode) = found {
                visit(&path, znode.data.as_deref().unwrap_or_default());
            }
        }
        Ok(walk.unreadable)
    })?
}

/// Prints the paths in a subtree. Like Apache's shell, it stops at a znode that it may not list.
pub(super) fn list(shell: &Shell, root: &str) -> CommandResult {
    let listing = load(shell, root)?;
    let mut printer = PathPrinter::new(shell.prints_json());
    let listed = listing.visit(|path| printer.push_row(path, &[path]));
    printer.finish();
    listed
}

fn tree(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let depth = args.value("L").map(parse_number).transpose()?;
    shell.run_subtree_command(&Tree { path: args.word(1).into(), depth })
}

/// The names above a znode, from the top down.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path[..path.len() - name(path).len()].split('/')
}

fn find(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let root = check_path(args.word(1))?;
    let filter = Filter { pattern: Some(args.word(2).to_owned()), ..Filter::default() };
    let client = shell.client()?;

    shell.wait(async {
        let mut found = ops::space::find(&client, root, &filter, &mut |_, _| {}).await?;
        print_paths(&client, &mut found, shell.prints_json()).await?;
        found.unreadable.check_readable()
    })?
}

fn grep(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let folded = |text: &str| if args.has("i") { text.to_lowercase() } else { text.to_owned() };
    let wanted = folded(args.word(2));
    let mut found = Vec::new();
    let unreadable = visit_data(shell, args.word(1), |path, data| {
        let text = String::from_utf8_lossy(data);
        let lines = text.lines().filter(|line| folded(line).contains(&wanted));
        found.extend(lines.map(|line| (path.to_owned(), line.to_owned())));
    })?;

    // The order of `ls -R`, in which siblings come before their descendants.
    found.sort_by(|(one, _), (other, _)| ancestors(one).cmp(ancestors(other)));
    shell.print_output(CommandOutput::list(found.into_iter().map(|(path, line)| {
        let row = format!("{}: {}", escape_field(&path), escape_lines(&line));
        (row, json!({ "path": path, "line": line }))
    })));
    unreadable.check_readable()
}

fn du(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let root = check_path(args.word(1))?;
    let client = shell.client()?;

    // All children are listed, so only what is printed or sorted by is kept of each.
    let row = |it: Usage| (Reverse(it.memory_bytes), it.path, it.znodes, it.bytes);
    let mut sums = Vec::new();
    let keep_child = |usage: Usage| sums.extend((usage.depth == 1).then(|| row(usage)));
    let Measured { total, unreadable, .. } =
        shell.wait(measure(&client, root, None, &mut |_, _| {}, keep_child))??;
    sums.push(row(total));
    sums.sort_unstable();

    let rows = sums.into_iter().map(|(_, path, znodes, bytes)| {
        let value =
            shell.prints_json().then(|| json!({ "path": path, "znodes": znodes, "bytes": bytes }));
        (format!("{bytes:>12} {znodes:>12}  {path}"), value.unwrap_or_default())
    });
    let mut output = CommandOutput::rows(rows);
    output.lines.insert(0, format!("{:>12} {:>12}  path", "bytes", "znodes"));
    shell.print_output(output);
    unreadable.check_readable()
}
