//! Read-only commands, such as `get`, `ls` and `stat`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use command::options::{ParsedArgs, flag};
use command::{CommandError, CommandResult, eprint_line};
use formats::escape::escape_field;
use inspect::acl::letters;
use ops::{NodeContent, PathContext, check_path};
use serde_json::json;

use super::Command;
use crate::common::dump;
use crate::common::output::CommandOutput;
use crate::shell::Shell;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("get", GET, 1, get).max_words(2).with_options(&[
        flag("s", "Print znode stats additionally"),
        flag("w", "Watch for changes on the znode"),
        flag("b", "Output data in base64 format"),
        flag("x", "Output data in hexdump format"),
    ]),
    Command::new("getAcl", "[-s] path", 1, get_acl)
        .with_options(&[flag("s", "Also print the stat")]),
    Command::new("getAllChildrenNumber", "path", 1, count),
    Command::new("getEphemerals", "path", 0, ephemerals).max_words(1),
    Command::new("ls", "[-s] [-w] [-R] path", 1, ls).max_words(2).with_options(&[
        flag("s", "Also print the stat"),
        flag("w", "Watch for the next change of the children"),
        flag("R", "List the whole subtree, one path per line"),
    ]),
    Command::new("stat", "[-w] path", 1, stat)
        .max_words(2)
        .with_options(&[flag("w", "Watch for the next change, creation or deletion")]),
];

const GET: &str = "[-s] [-w] [-b] [-x] path
 -b   Output data in base64 format
 -s   Print znode stats additionally
 -w   Watch for changes on the znode
 -x   Output data in hexdump format
";

/// True if a watch is requested, with `-w` or with the deprecated form `get path watch`.
fn wants_watch(args: &ParsedArgs, usage: &str) -> bool {
    let is_old = args.words.len() > 2;
    if is_old {
        let name = args.word(0);
        eprint_line(&format!(
            "'{name} path [watch]' has been deprecated. Please use '{name} {usage} path' instead."
        ));
    }
    is_old || args.has("w")
}

fn get(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let node = if wants_watch(args, "[-s] [-w]") {
        let (node, watch) = shell.wait(client.get_and_watch(path))?.for_path(path)?;
        shell.retain_watch(path, "DataWatchRemoved", watch);
        node
    } else {
        shell.wait(client.get(path))?.for_path(path)?
    };

    if shell.prints_json() && (args.has("x") || args.has("b")) {
        eprint_line("warning: -b and -x have no effect with --json");
    }

    let value = json!(NodeContent::from_node(path, &node));
    let data = if node.is_null { b"null".to_vec() } else { node.data };
    let shown = match (args.has("x"), args.has("b")) {
        (true, _) => dump::hex(&data),
        (false, true) => BASE64.encode(&data),
        (false, false) => String::from_utf8_lossy(&data).into_owned(),
    };
    shell.print_output(CommandOutput::new(shown, value).with_stat(&node.stat, args.has("s")));
    Ok(())
}

fn ls(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    if args.has("R") {
        if args.has("w") {
            eprint_line("warning: -w has no effect with -R; use addWatch");
        }
        if args.has("s") && shell.is_strict() {
            eprint_line("warning: -s has no effect with -R");
        }
        return super::subtree::list(shell, path);
    }

    let mut children = if wants_watch(args, "[-w]") {
        let (children, watch) = shell.wait(client.children_and_watch(path))?.for_path(path)?;
        shell.retain_watch(path, "ChildWatchRemoved", watch);
        children
    } else {
        shell.wait(client.children(path))?.for_path(path)?
    };

    children.names.sort();
    let shown = format!("[{}]", children.names.join(", "));
    let value = json!({ "path": path, "children": children.names });
    shell.print_output(CommandOutput::new(shown, value).with_stat(&children.stat, args.has("s")));
    Ok(())
}

fn stat(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let stat = if wants_watch(args, "[-w]") {
        let (stat, watch) = shell.wait(client.exists_and_watch(path))?.for_path(path)?;
        shell.retain_watch(path, "DataWatchRemoved", watch);
        stat
    } else {
        shell.wait(client.exists(path))?.for_path(path)?
    };

    let stat = stat.ok_or_else(|| CommandError::new(format!("Node does not exist: {path}")))?;
    shell.print_output(CommandOutput::json_only(json!({ "path": path })).with_stat(&stat, true));
    Ok(())
}

fn get_acl(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let (acl, stat) = shell.wait(client.acl(path))?.for_path(path)?;

    let entries = acl.iter().map(|entry| {
        let scheme = entry.id.scheme();
        let id = entry.id.name();
        let perms = letters(entry.perms);
        let value = json!({ "scheme": scheme, "id": id, "perms": perms });
        (format!("'{},'{}\n: {perms}", escape_field(scheme), escape_field(id)), value)
    });

    let mut output = CommandOutput::list(entries);
    output.value = json!({ "path": path, "acl": output.value });
    shell.print_output(output.with_stat(&stat, args.has("s")));
    Ok(())
}

fn count(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let count = shell.wait(client.count_descendants(path))?.for_path(path)?;
    shell.print_output(CommandOutput::new(
        count.to_string(),
        json!({ "path": path, "count": count }),
    ));
    Ok(())
}

fn ephemerals(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let prefix = if args.words.len() > 1 { check_path(args.word(1))? } else { "/" };
    let mut paths = shell.wait(client.ephemerals(prefix))?.for_path(prefix)?;
    paths.sort();
    shell.print_output(CommandOutput::new(format!("[{}]", paths.join(", ")), json!(paths)));
    Ok(())
}
