//! The `addWatch`, `removewatches`, `printwatches`, `watch` and `edit` commands.

use std::fs;

use command::options::{ParsedArgs, flag, value};
use command::{CommandError, CommandResult, eprint_line, is_output_closed, print_line};
use formats::escape::escape_field;
use ops::{PathContext, check_path};
use rookeeper_client::{Client, Event, Watch};
use serde_json::json;

use super::Command;
use crate::common::output::CommandOutput;
use crate::shell::{ActiveWatch, Shell};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("addWatch", ADD, 1, add).with_options(&[value(
        "m",
        "PERSISTENT for one znode, or PERSISTENT_RECURSIVE for a subtree",
    )]),
    Command::new("printwatches", "on|off", 0, print_watches).max_words(1).offline(),
    Command::new("edit", "path", 1, edit).extension(),
    Command::new("removewatches", "path [-c|-d|-a] [-l]", 1, remove).with_options(&[
        flag("c", "child watcher type"),
        flag("d", "data watcher type"),
        flag("p", "persistent watcher type"),
        flag("r", "persistent recursive watcher type"),
        flag("a", "any watcher type"),
        flag("l", "remove locally when there is no server connection"),
    ]),
    Command::new("watch", "[-f] path", 1, watch)
        .with_options(&[flag("f", "Follow until interrupted, which is the default")])
        .extension(),
];

/// Used if `$EDITOR` is not set.
const DEFAULT_EDITOR: &str = if platform::IS_WINDOWS { "notepad" } else { "vi" };

const ADD: &str = "[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE";

impl Shell {
    /// Keeps a watch until it is removed, or the session ends.
    pub(crate) fn retain_watch(&mut self, path: &str, removal_event: &'static str, watch: Watch) {
        self.watches.push(ActiveWatch { path: path.to_owned(), removal_event, _watch: watch });
    }
}

fn add(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let usage = || CommandError::new(format!("addWatch {ADD}"));
    let path = check_path(args.word(1))?;

    let mode = args.value("m").unwrap_or("PERSISTENT_RECURSIVE").to_uppercase();
    let (removal_event, added) = match mode.as_str() {
        _ if args.words.len() > 2 => return Err(usage()),
        "PERSISTENT" => ("PersistentWatchRemoved", shell.wait(Client::watch(&client, path))?),
        "PERSISTENT_RECURSIVE" => {
            ("PersistentWatchRemoved", shell.wait(client.watch_subtree(path))?)
        }
        _ => return Err(usage()),
    };

    shell.retain_watch(path, removal_event, added.for_path(path)?);
    Ok(())
}

/// Prints every change in a subtree until interrupted.
fn watch(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;

    let was_on = shell.event_printer.is_on();
    // The event printer would print each event a second time.
    shell.event_printer.set_enabled(false);

    let result = shell.wait(async {
        let mut changes = client.watch_subtree(path).await.for_path(path)?;
        eprint_line(&format!("watching all changes under {path}; press Ctrl-C to stop"));
        while let Some(Event { kind, path, .. }) = changes.next().await {
            let kind = format!("{kind:?}");
            let value = json!({ "kind": kind, "path": path });
            shell
                .print_output(CommandOutput::new(format!("{kind} {}", escape_field(&path)), value));
            if is_output_closed() {
                return Ok(());
            }
        }
        Err(CommandError::new("Not connected"))
    });

    shell.event_printer.set_enabled(was_on);
    // Ctrl-C is the normal way to end this command.
    result.unwrap_or(Ok(()))
}

fn edit(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let node = shell.wait(client.get(path))?.for_path(path)?;

    let failed = |error: std::io::Error| CommandError::new(error.to_string());
    // The file is closed, because editors on Windows cannot save an open one.
    let file = tempfile::NamedTempFile::new().map_err(failed)?.into_temp_path();
    fs::write(&file, &node.data).map_err(failed)?;

    let editor = std::env::var("EDITOR").unwrap_or_else(|_| DEFAULT_EDITOR.to_owned());
    let mut words = editor.split_whitespace();
    let mut command = std::process::Command::new(words.next().unwrap_or(DEFAULT_EDITOR));
    let status = command.args(words).arg(&file).status();
    let status = status.map_err(|error| CommandError::new(format!("{editor}: {error}")))?;

    let data = fs::read(&file).map_err(failed)?;
    if !status.success() {
        return shell.soft_fail_stderr(format!("{editor} failed; {path} is unchanged"));
    }
    if data == node.data {
        eprint_line(&format!("{path} is unchanged"));
        return Ok(());
    }

    let set = client.set(path, &data).version(node.stat.version).into_future();
    let set = shell.wait(set).and_then(|set| set.for_path(path).map(drop));
    if set.is_err() {
        let kept = file.keep().map_err(|error| failed(error.error))?;
        eprint_line(&format!("your edits are saved in {}", kept.display()));
    }
    set
}

fn remove(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let path = check_path(args.word(1))?;
    let kinds = [
        ("c", "ChildWatchRemoved"),
        ("d", "DataWatchRemoved"),
        ("p", "PersistentWatchRemoved"),
        ("r", "PersistentWatchRemoved"),
    ];
    let wanted =
        kinds.iter().find(|(option, _)| args.has(option)).map(|(_, removal_event)| *removal_event);
    let is_match = |kept: &mut ActiveWatch| {
        kept.path == path && wanted.is_none_or(|it| it == kept.removal_event)
    };

    let mut removed: Vec<&str> =
        shell.watches.extract_if(.., is_match).map(|kept| kept.removal_event).collect();
    removed.sort_unstable();
    removed.dedup();
    if removed.is_empty() {
        return Err(CommandError::new(format!("KeeperErrorCode = No such watcher for {path}")));
    }

    for removal_event in removed {
        shell.event_printer.print("SyncConnected", removal_event, path, -1);
    }
    Ok(())
}

fn print_watches(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    match args.words.get(1) {
        Some(word) => shell.event_printer.set_enabled(word == "on"),
        None => print_line(&format!(
            "printwatches is {}",
            if shell.event_printer.is_on() { "on" } else { "off" }
        )),
    }
    Ok(())
}
