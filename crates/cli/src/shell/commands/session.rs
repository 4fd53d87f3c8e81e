//! Commands for the session and the shell itself, such as `connect`, `close` and `quit`.

use std::time::Duration;

use command::options::ParsedArgs;
use command::{CommandError, CommandResult, eprint_if_terminal, print_line};
use ops::PathContext;
use serde_json::json;

use super::Command;
use crate::common::output::CommandOutput;
use crate::shell::Shell;
use crate::shell::words;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("addauth", "scheme auth", 1, authenticate).max_words(2),
    Command::new("close", "", 0, close),
    Command::new("connect", "host:port", 0, connect).max_words(1).offline(),
    Command::new("exit", "", 0, quit).offline().extension(),
    Command::new("help", "[command]", 0, super::help::help).max_words(1).offline().extension(),
    Command::new("history", "", 0, history).offline(),
    Command::new("quit", "", 0, quit).offline(),
    Command::new("redo", "cmdno", 0, redo).max_words(1).offline(),
    Command::new("sync", "path", 1, sync),
    Command::new("version", "", 0, version).offline(),
    Command::new("whoami", "", 0, who_am_i),
];

/// The number of lines that `history` prints, including its own.
const HISTORY_LINES: usize = 11;

const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

fn authenticate(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let scheme = args.word(1);
    let credentials = args.word(2);
    let client = shell.client()?;
    client.authenticate(scheme, credentials.as_bytes());
    shell.credentials.push((scheme.to_owned(), credentials.to_owned()));
    if shell.is_strict() {
        // Replies come in order, so a rejection of the credentials fails this request.
        shell.wait(client.sync("/"))?.for_path("")?;
    }
    note_unverified(&[scheme]);
    Ok(())
}

/// A server accepts every digest password, and confirms only the superuser's.
fn is_unverified(schemes: &[&str]) -> bool {
    schemes.contains(&"digest") && !schemes.contains(&"super")
}

/// Keeps a wrong password from looking signed in. Scripts get the output of Apache's shell.
fn note_unverified(schemes: &[&str]) {
    if is_unverified(schemes) {
        eprint_if_terminal(
            "note: the password is not verified; a wrong one shows the same user, but matches no ACL",
        );
    }
}

fn close(shell: &mut Shell, _: &ParsedArgs) -> CommandResult {
    shell.close();
    Ok(())
}

fn connect(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let servers = args.words.get(1).cloned().unwrap_or_else(|| shell.servers().to_owned());
    shell.connect(&servers)
}

fn quit(shell: &mut Shell, _: &ParsedArgs) -> CommandResult {
    shell.close();
    shell.wants_to_quit = true;
    Ok(())
}

fn history(shell: &mut Shell, _: &ParsedArgs) -> CommandResult {
    let first = shell.history.len().saturating_sub(HISTORY_LINES);
    for (number, line) in shell.history.iter().enumerate().skip(first) {
        print_line(&format!("{number} - {line}"));
    }
    if shell.history.is_empty() {
        // A command that is passed as an argument has no history.
        print_line("0 - null");
    }
    Ok(())
}

fn redo(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let Some(number) = args.words.get(1) else { return Ok(()) };
    let number: i64 = super::parse_number(number)?;
    let last = shell.history.len().saturating_sub(1);
    let line = usize::try_from(number).ok().filter(|number| *number < last);
    let line = line.map(|number| shell.history[number].clone());
    let line = line.ok_or_else(|| CommandError::new("Command index out of range"))?;

    let words = words::split(&line);
    if words.all.first().is_some_and(|name| name == "redo") {
        return Err(CommandError::new("No redoing redos"));
    }

    if let Some(redo) = shell.history.last_mut() {
        *redo = line;
    }
    super::execute(shell, &words.all, &words.unquoted)
}

fn sync(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let path = args.word(1);
    let synced =
        shell.wait(async { tokio::time::timeout(SYNC_TIMEOUT, client.sync(path)).await })?;
    match synced {
        Ok(synced) => synced.for_path(path)?,
        Err(_) => {
            return Err(CommandError::new(format!(
                "KeeperErrorCode = OperationTimeout for {path}"
            )));
        }
    }

    shell.print_output(CommandOutput::new("Sync is OK", json!({ "path": path })));
    Ok(())
}

fn version(shell: &mut Shell, _: &ParsedArgs) -> CommandResult {
    let version = crate::common::version();
    let shown = format!("ZooKeeper CLI version: {version}");
    shell.print_output(CommandOutput::new(shown, json!({ "version": version })));
    Ok(())
}

fn who_am_i(shell: &mut Shell, _: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let ids = shell.wait(client.who_am_i())?.for_path("")?;
    let mut output = CommandOutput::rows(ids.iter().map(|id| {
        let scheme = id.scheme();
        let name = id.name();
        (format!("{scheme}: {name}"), json!({ "scheme": scheme, "id": name }))
    }));
    output.lines.insert(0, "Auth scheme: User".to_owned());
    shell.print_output(output);
    note_unverified(&Vec::from_iter(ids.iter().map(rookeeper_client::Id::scheme)));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::is_unverified;

    #[test]
    fn only_the_superusers_digest_password_is_verified() {
        assert!(is_unverified(&["ip", "digest"]));
        assert!(!is_unverified(&["ip", "super", "digest"]));
        assert!(!is_unverified(&["ip", "sasl"]));
    }
}
