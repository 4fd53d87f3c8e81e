//! The entry point: carries out the plan, and executes its arguments.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, ExitCode};

use platform::file::{create_dirs, replace, sync_dir};

use super::system::System;
use super::{environment, exec, log, lossy};
use crate::host::{Host, User};
use crate::plan::{Action, plan};
use crate::{Result, parent};

pub(super) fn run(system: &System<'_>, words: &[OsString]) -> Result<ExitCode> {
    let default = ["zkServer.sh", "start-foreground"].map(OsString::from);
    let words = if words.is_empty() { &default } else { words };
    let plan = plan(system, system.root, &environment(), &lossy(words));
    for message in &plan.messages {
        log(message);
    }

    let actions = plan.actions?;
    let mut command = match actions.last() {
        Some(&Action::Restart(user, switch)) => {
            let mut command = system.as_user(user, switch);
            command.arg(format!("{}/entrypoint.sh", system.scripts));
            command
        }
        // Bash also runs a user's script that has no `#!` line, which may need more than `sh`.
        _ => {
            let mut command = Command::new("/bin/bash");
            command.args(["-c", r#"exec -- "$@""#, "entrypoint"]);
            command
        }
    };

    for action in &actions {
        apply(system, action, &mut command)?;
    }
    Ok(exec(command.args(words)))
}

pub(super) fn apply(system: &System<'_>, action: &Action, command: &mut Command) -> Result {
    let check = |path: &str, result: io::Result<()>| {
        result.map_err(|error| format!("uid {} cannot write {path}: {error}", system.uid()))
    };

    match action {
        Action::CreateDir(path) => check(path, fs::create_dir_all(path))?,
        // A restart on a full volume must reach the server, which purges.
        Action::Write { path, text, .. }
            if !system.is_link(path) && system.read_text(path).as_ref() == Some(text) => {}
        Action::Write { path, text, is_private } => check(path, write(path, text, *is_private))?,
        Action::Link { path, target } => {
            check(path, prepare_private(path).and_then(|()| symlink(target, path)))?;
        }
        Action::Remove(path) => check(path, remove(path))?,
        Action::HandOver(path, user) => hand_over(path, *user),
        Action::Export(name, Some(value)) => _ = command.env(name, value),
        Action::Export(name, None) => _ = command.env_remove(name),
        Action::Restart(..) => {}
    }
    Ok(())
}

fn remove(path: &str) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Creates the directory of a private file, and frees its name.
fn prepare_private(path: &str) -> io::Result<()> {
    create_dirs(parent(path).as_ref(), 0o700)?;
    remove(path)
}

/// Writes a file durably. A private one is replaced atomically; `myid` may be a mount point.
fn write(path: &str, text: &str, is_private: bool) -> io::Result<()> {
    let dir = Path::new(parent(path));
    if is_private {
        create_dirs(dir, 0o700)?;
        return replace(path.as_ref(), 0o600, text.as_bytes());
    }
    let mut file = File::create(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    sync_dir(dir)
}

/// Read-only mounts fail here, and need no new owner unless the next pass says so.
fn hand_over(path: &str, User { uid, gid }: User) {
    let _ = fs::create_dir_all(path);
    let start = if Path::new(path).is_dir() { format!("{path}/") } else { path.into() };
    let test = format!("! -uid {uid} -exec chown --no-dereference {uid}:{gid} {{}} +");
    let _ = Command::new("find").arg(start).args(test.split(' ')).output();
}
