//! addWatch, removewatches, printwatches.

use std::fs;

use rookeeper_client::{Client, Event, Watch};
use serde_json::json;

use super::Command;
use crate::answer::Answer;
use crate::complaint::{About, Complaint, see_path};
use crate::shell::{Kept, Shell};
use tools::options::{Given, flag, value};
use tools::{complain, escape_field, is_output_closed, say};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("addWatch", ADD, 1, add)
        .with(&[value("m", "PERSISTENT for one znode, or PERSISTENT_RECURSIVE for a subtree")]),
    Command::new("printwatches", "on|off", 0, print).at_most(1).offline(),
    Command::new("edit", "path", 1, edit).extension(),
    Command::new("removewatches", "path [-c|-d|-a] [-l]", 1, remove).with(&[
        flag("c", "child watcher type"),
        flag("d", "data watcher type"),
        flag("p", "persistent watcher type"),
        flag("r", "persistent recursive watcher type"),
        flag("a", "any watcher type"),
        flag("l", "remove locally when there is no server connection"),
    ]),
    Command::new("watch", "[-f] path", 1, watch)
        .with(&[flag("f", "Follow until interrupted, which is the default")])
        .extension(),
];

/// What is used where nothing else is said.
const EDITOR: &str = "vi";

const ADD: &str = "[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE";

impl Shell {
    /// Keeps a watch until it is removed, or the session ends.
    pub(crate) fn keep(&mut self, path: &str, removal: &'static str, watch: Watch) {
        self.kept.push(Kept { path: path.to_owned(), removal, _watch: watch });
    }
}

fn add(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let usage = || Complaint::new(format!("addWatch {ADD}"));
    let path = see_path(given.word(1))?;
    let mode = given.value("m").unwrap_or("PERSISTENT_RECURSIVE").to_uppercase();
    let (removal, added) = match mode.as_str() {
        _ if given.words.len() > 2 => return Err(usage()),
        "PERSISTENT" => ("PersistentWatchRemoved", shell.wait(Client::watch(&client, path))?),
        "PERSISTENT_RECURSIVE" => {
            ("PersistentWatchRemoved", shell.wait(client.watch_subtree(path))?)
        }
        _ => return Err(usage()),
    };
    shell.keep(path, removal, added.about(path)?);
    Ok(())
}

/// Tells of every change below a znode until it is interrupted.
fn watch(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let was_on = shell.printing.is_on();
    // Nothing is to be told twice.
    shell.printing.turn(false);
    let told = shell.wait(async {
        let mut changes = client.watch_subtree(path).await.about(path)?;
        complain(&format!("all changes below {path}; Ctrl-C ends it"));
        while let Some(Event { kind, path, .. }) = changes.next().await {
            let kind = format!("{kind:?}");
            let value = json!({ "kind": kind, "path": path });
            shell.answer(Answer::new(format!("{kind} {}", escape_field(&path)), value));
            if is_output_closed() {
                return Ok(());
            }
        }
        Err(Complaint::new("Not connected"))
    });
    shell.printing.turn(was_on);
    // Whoever interrupts it has seen enough.
    told.unwrap_or(Ok(()))
}

fn edit(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let node = shell.wait(client.get(path))?.about(path)?;
    let failed = |error: std::io::Error| Complaint::new(error.to_string());
    let file = tempfile::NamedTempFile::new().map_err(failed)?;
    fs::write(file.path(), &node.data).map_err(failed)?;
    let editor = std::env::var("EDITOR").unwrap_or_else(|_| EDITOR.to_owned());
    let mut words = editor.split_whitespace();
    let mut command = std::process::Command::new(words.next().unwrap_or(EDITOR));
    let ended = command.args(words).arg(file.path()).status();
    let ended = ended.map_err(|error| Complaint::new(format!("{editor}: {error}")))?;
    let data = fs::read(file.path()).map_err(failed)?;
    if !ended.success() {
        return shell.tolerate(format!("{editor} failed; {path} is left as it is"));
    }
    if data == node.data {
        complain(&format!("{path} is left as it is"));
        return Ok(());
    }
    let set = client.set(path, &data).version(node.stat.version).into_future();
    let set = shell.wait(set).and_then(|set| set.about(path).map(drop));
    if set.is_err() {
        let (_, kept) = file.keep().map_err(|error| failed(error.error))?;
        complain(&format!("what you wrote is kept in {}", kept.display()));
    }
    set
}

fn remove(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let path = see_path(given.word(1))?;
    let kinds = [
        ("c", "ChildWatchRemoved"),
        ("d", "DataWatchRemoved"),
        ("p", "PersistentWatchRemoved"),
        ("r", "PersistentWatchRemoved"),
    ];
    let wanted = kinds.iter().find(|(option, _)| given.has(option)).map(|(_, removal)| *removal);
    let is_meant =
        |kept: &mut Kept| kept.path == path && wanted.is_none_or(|it| it == kept.removal);
    let mut removed: Vec<&str> =
        shell.kept.extract_if(.., is_meant).map(|kept| kept.removal).collect();
    removed.sort_unstable();
    removed.dedup();
    if removed.is_empty() {
        return Err(Complaint::new(format!("KeeperErrorCode = No such watcher for {path}")));
    }
    for removal in removed {
        shell.printing.print("SyncConnected", removal, path, -1);
    }
    Ok(())
}

fn print(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    match given.words.get(1) {
        Some(word) => shell.printing.turn(word == "on"),
        None => {
            say(&format!("printwatches is {}", if shell.printing.is_on() { "on" } else { "off" }))
        }
    }
    Ok(())
}
