//! The interactive line editor, with history and completion of commands, options and paths.

use std::borrow::Cow;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use command::Color;
use rookeeper_client::Client;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::history::FileHistory;
use rustyline::{
    Cmd, ConditionalEventHandler, Context, Event, EventContext, EventHandler, Helper, Hinter,
    KeyCode, RepeatCount, Validator,
};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::shell::commands;

/// The name of the history file in the user's home directory.
const HISTORY_FILE: &str = ".rookeeper_history";

/// The line being typed, shared so that it can be redrawn after asynchronous output.
#[derive(Clone, Debug)]
pub(crate) struct PendingInput(Arc<watch::Sender<Option<Line>>>);

#[derive(Debug)]
struct Line {
    prompt: String,
    before_cursor: String,
    after_cursor: String,
}

impl Default for PendingInput {
    fn default() -> PendingInput {
        PendingInput(Arc::new(watch::Sender::new(None)))
    }
}

impl PendingInput {
    fn begin(&self, prompt: &str) {
        let before_cursor = String::new();
        let after_cursor = String::new();
        self.0.send_replace(Some(Line { prompt: prompt.to_owned(), before_cursor, after_cursor }));
    }

    fn end(&self) {
        self.0.send_replace(None);
    }

    fn update(&self, text: &str, cursor: usize) {
        let (before, after) = text.split_at(cursor);
        self.0.send_modify(|line| {
            if let Some(line) = line {
                before.clone_into(&mut line.before_cursor);
                after.clone_into(&mut line.after_cursor);
            }
        });
    }

    /// Redraws the prompt and the line below what was just printed.
    pub(crate) fn redraw(&self) {
        if let Some(Line { prompt, before_cursor, after_cursor }) = &*self.0.borrow() {
            // `ESC 7` saves the cursor position, and `ESC 8` restores it.
            let prompt = colored_prompt(prompt);
            let mut terminal = io::stdout().lock();
            let _ = write!(terminal, "{prompt}{before_cursor}\x1b7{after_cursor}\x1b8");
            let _ = terminal.flush();
        }
    }
}

/// Passes a bracketed paste on as typed keys, so that each of its lines runs. Only a tab stays
/// text, because a completion could make `delete /a/` name a child.
#[derive(Default)]
struct Paste {
    is_active: AtomicBool,
}

impl ConditionalEventHandler for Paste {
    fn handle(&self, event: &Event, _: RepeatCount, _: bool, _: &EventContext<'_>) -> Option<Cmd> {
        match event.get(0)?.0 {
            key @ (KeyCode::BracketedPasteStart | KeyCode::BracketedPasteEnd) => {
                self.is_active.store(key == KeyCode::BracketedPasteStart, Ordering::Relaxed);
                Some(Cmd::Noop)
            }
            KeyCode::Tab if self.is_active.load(Ordering::Relaxed) => {
                Some(Cmd::Insert(1, "\t".into()))
            }
            _ => None,
        }
    }
}

pub(crate) struct Editor {
    editor: rustyline::Editor<ShellHelper, FileHistory>,
    history: Option<PathBuf>,
    pending_input: PendingInput,
}

impl Editor {
    pub(crate) fn new(
        client: Option<Client>,
        runtime: Handle,
        typed: PendingInput,
    ) -> rustyline::Result<Editor> {
        let mut editor = rustyline::Editor::new()?;
        editor.bind_sequence(Event::Any, EventHandler::Conditional(Box::new(Paste::default())));
        editor.set_helper(Some(ShellHelper { client, runtime, pending_input: typed.clone() }));
        let history = std::env::home_dir().map(|home| home.join(HISTORY_FILE));
        if let Some(path) = &history {
            // The file does not exist on the first run.
            let _ = editor.load_history(path);
        }
        Ok(Editor { editor, history, pending_input: typed })
    }

    /// Reads the next line. Returns `None` at the end of input.
    pub(crate) fn read(&mut self, prompt: &str) -> Option<String> {
        loop {
            self.pending_input.begin(prompt);
            let line = self.editor.readline(prompt);
            self.pending_input.end();

            match line {
                Ok(line) => {
                    // Keep passwords out of the history file.
                    if !may_have_password(&line) {
                        let _ = self.editor.add_history_entry(&line);
                    }
                    return Some(line);
                }
                Err(ReadlineError::Interrupted) => {}
                Err(_) => return None,
            }
        }
    }

    /// Sets the session that is used to complete paths.
    pub(crate) fn set_client(&mut self, client: Option<Client>) {
        if let Some(helper) = self.editor.helper_mut() {
            helper.client = client;
        }
    }
}

impl Drop for Editor {
    fn drop(&mut self) {
        if let Some(path) = &self.history {
            // The history is lost if the home directory is not writable.
            let _ = self.editor.save_history(path);
        }
    }
}

/// Provides completion and highlighting to `rustyline`.
#[derive(Helper, Hinter, Validator)]
struct ShellHelper {
    client: Option<Client>,
    runtime: Handle,
    pending_input: PendingInput,
}

/// Colors the prompt green if the session is connected, and yellow otherwise.
fn colored_prompt(prompt: &str) -> String {
    let is_connected = prompt.contains("(CONNECTED)");
    let color = if is_connected { Color::Green } else { Color::Yellow };
    command::paint(color, prompt, &io::stdout())
}

impl Highlighter for ShellHelper {
    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _: bool) -> Cow<'b, str> {
        colored_prompt(prompt).into()
    }

    /// Called after every key, which makes it the place to record the line. Never asks for a
    /// repaint.
    fn highlight_char(&self, line: &str, position: usize, _: CmdKind) -> bool {
        self.pending_input.update(line, position);
        false
    }
}

impl Completer for ShellHelper {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        position: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        let typed = &line[..position];
        let start = typed.rfind(char::is_whitespace).map_or(0, |index| index + 1);
        let word = &typed[start..];
        let names = match typed[..start].split_whitespace().next() {
            None => commands::names().map(|name| format!("{name} ")).collect(),
            Some(command) if word.starts_with('-') => commands::options(command),
            Some(_) if word.starts_with('/') => self.paths(word),
            Some(_) => Vec::new(),
        };
        Ok((start, names.into_iter().filter(|name| name.starts_with(word)).collect()))
    }
}

impl ShellHelper {
    /// Returns the completion candidates: the children of the path before the last slash of `word`.
    fn paths(&self, word: &str) -> Vec<String> {
        let Some((parent, _)) = word.rsplit_once('/') else { return Vec::new() };
        let Some(client) = &self.client else { return Vec::new() };
        let path = if parent.is_empty() { "/" } else { parent };
        let children = self.runtime.block_on(client.children(path)).unwrap_or_default();
        let mut paths: Vec<String> =
            children.names.iter().map(|name| format!("{parent}/{name}")).collect();
        paths.sort();
        paths
    }
}

/// True for `addauth`, and for an ACL entry with a secret, as in `auth:USER:PASSWORD:cdrwa`.
fn may_have_password(line: &str) -> bool {
    let has_secret = |word: &str| {
        ["auth:", "digest:"].iter().any(|it| word.contains(it)) && word.matches(':').count() > 2
    };
    line.trim_start().starts_with("addauth") || line.split([' ', ',']).any(has_secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_with_passwords_are_recognized() {
        assert!(may_have_password(" addauth digest bob:x"));
        assert!(may_have_password("setAcl /a world:anyone:r,auth:bob:x:cdrwa"));
        assert!(!may_have_password("setAcl /a world:anyone:r,auth::cdrwa"));
    }
}
