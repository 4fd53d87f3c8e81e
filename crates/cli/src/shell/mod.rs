//! The shell: reads commands from a terminal, a script or the arguments, and runs them in one
//! session.
//!
//! By default, output and exit codes match Apache's shell, which treats some failures as successes.
//! A partial result is never one (C-253). In strict mode (`--json` or `--stop-on-error`), every
//! failure sets the exit code.

mod commands;
mod editor;
mod events;
mod invocation;
mod quota;
mod script;
mod words;

use std::future::Future;
use std::io::{self, IsTerminal, Read};
use std::process::ExitCode;
use std::time::Duration;

use command::{
    ClosedOutput, Color, CommandError, CommandResult, eprint_colored, eprint_line,
    on_closed_output, print_line, write_output,
};
use formats::text::is_odd_space;
use rookeeper_client::{Client, ClientBuilder, RequestError, State, Watch};
use tokio::runtime::Runtime;

use self::editor::Editor;
use self::events::EventPrinter;
use self::script::{Echo, Script};
use crate::common::connection::explain_oversized_reply;
use crate::common::hints::values::{REJECTED_CREDENTIALS, check_servers};
use crate::common::input::open_input;
use crate::common::output::{CommandOutput, show_progress};
use crate::common::runtime;
use crate::common::session::{CONNECT_TIMEOUT, start_client};
use crate::subtrees::context::{Context, SubtreeCommand};

pub use self::commands::{Command, all as all_commands};
pub use self::invocation::{Invocation, translate_shell_arguments};

/// How long the first prompt waits for a server.
const FIRST_PROMPT_TIMEOUT: Duration = Duration::from_secs(1);

const REJECTED_ADDAUTH: &str = "the server rejected the credentials; \
    a password needs the scheme digest, as in `addauth digest USER:PASSWORD`";

/// The exit code after Ctrl-C.
const INTERRUPTED: u8 = 130;

impl Invocation {
    /// Runs the shell, which prints its errors as Apache's does. Returns its exit code.
    pub fn run(self) -> CommandResult<ExitCode> {
        Ok(Shell::run(self).into())
    }
}

/// A watch that the user has set.
pub(crate) struct ActiveWatch {
    pub(crate) path: String,
    /// The event type to print when the watch is removed.
    pub(crate) removal_event: &'static str,
    /// Dropping this removes the watch.
    pub(crate) _watch: Watch,
}

/// The shell's state, which every command receives.
pub(crate) struct Shell {
    runtime: Runtime,
    invocation: Invocation,
    client: Option<Client>,
    pub(crate) event_printer: EventPrinter,
    pub(crate) watches: Vec<ActiveWatch>,
    /// The schemes and credentials added with `addauth`.
    pub(crate) credentials: Vec<(String, String)>,
    /// The command lines so far, indexed by history number.
    pub(crate) history: Vec<String>,
    pub(crate) wants_to_quit: bool,
    /// True if commands are typed at a terminal.
    pub(crate) is_interactive: bool,
    exit_code: u8,
}

impl Shell {
    /// Creates a shell without a session.
    fn new(invocation: Invocation) -> CommandResult<Shell> {
        let runtime = runtime::background_event_loop()?;
        show_progress();
        Ok(Shell {
            runtime,
            client: None,
            event_printer: EventPrinter::default(),
            watches: Vec::new(),
            credentials: Vec::new(),
            history: Vec::new(),
            wants_to_quit: false,
            is_interactive: false,
            exit_code: 0,
            invocation,
        })
    }

    fn run(invocation: Invocation) -> u8 {
        let is_strict = invocation.is_strict();
        on_closed_output(if is_strict { ClosedOutput::Fail } else { ClosedOutput::Continue });
        let mut shell = match invocation.check_option_order().and_then(|()| Shell::new(invocation))
        {
            Ok(shell) => shell,
            Err(error) => {
                eprint_line(&error.text);
                return error.exit_code;
            }
        };

        let command = shell.invocation.command.clone();
        if command.first().is_some_and(|name| !commands::is_extension(name)) {
            command::keep_stderr_plain();
        }
        if commands::is_help_request(&command) {
            shell.execute(&command, &[]);
            return shell.exit_code;
        }

        let servers = shell.servers().to_owned();
        shell.event_printer.set_enabled(!shell.invocation.is_brief());
        shell.print_banner(&format!("Connecting to {}", command::secrets::hide(&servers)));
        if let Err(error) = shell.connect(&servers) {
            eprint_line(&error.text);
            return error.exit_code;
        }

        if command.is_empty() {
            shell.run_repl();
        } else {
            shell.execute(&command, &[]);
            // As in Apache's shell, the session is not closed, so its ephemeral znodes remain until
            // it expires. No script for that shell has `--config`.
            if shell.invocation.connection.settings.local.is_some() {
                shell.event_printer.hide_close();
                shell.close();
            }
        }
        shell.exit_code
    }

    /// Closes the current session and opens a new one.
    pub(crate) fn connect(&mut self, servers: &str) -> CommandResult {
        check_servers(servers).map_err(CommandError::new)?;
        self.close();

        let Invocation { may_be_read_only, waits_for_connection, .. } = self.invocation;
        let timeout = self.invocation.session_timeout();
        let connect_timeout = if waits_for_connection { timeout } else { CONNECT_TIMEOUT };
        let connect = self.invocation.connection.settings.connect_to(servers);
        let mut connect = connect.session_timeout(timeout).connect_timeout(connect_timeout);
        if may_be_read_only {
            connect = connect.allow_read_only();
        }

        let client = self.start_client(connect)?;
        self.runtime.spawn(self.event_printer.clone().print_session_events(client.clone()));
        self.runtime.spawn(self.event_printer.clone().print_watch_events(client.clone()));
        servers.clone_into(&mut self.invocation.connection.server);
        self.client = Some(client.clone());

        if waits_for_connection {
            let connected = self.wait(client.sync("/"))?;
            connected.map_err(CommandError::new)?;
        }
        Ok(())
    }

    fn start_client(&self, connect: ClientBuilder) -> CommandResult<Client> {
        let _entered = self.runtime.enter();
        let settings = self.invocation.connection.settings.clone();
        let pending_input = self.event_printer.pending_input.clone();
        start_client(connect, settings, move || pending_input.redraw())
    }

    /// Closes the session, if there is one.
    pub(crate) fn close(&mut self) {
        self.watches.clear();
        if let Some(client) = &self.client {
            // The user may interrupt the wait.
            let _ = self.wait(client.close());
        }
    }

    /// Blocks until `future` completes.
    ///
    /// # Errors
    /// Returns an error if the user presses Ctrl-C in an interactive shell.
    pub(crate) fn wait<T>(&self, future: impl Future<Output = T>) -> CommandResult<T> {
        if !self.is_interactive {
            // In a script, SIGINT terminates the process.
            return Ok(self.runtime.block_on(future));
        }
        self.runtime.block_on(async {
            tokio::select! {
                answer = future => Ok(answer),
                Ok(()) = tokio::signal::ctrl_c() => {
                    Err(CommandError::new("Interrupted").with_exit_code(INTERRUPTED))
                }
            }
        })
    }

    /// Opens an additional session on `servers`, with the same credentials.
    fn connect_secondary(&self, servers: &str) -> CommandResult<Client> {
        check_servers(servers).map_err(CommandError::usage)?;
        let connect = self.invocation.connection.settings.connect_to(servers);
        let connect = connect.session_timeout(self.invocation.session_timeout());
        let client = self.start_client(connect.connect_timeout(CONNECT_TIMEOUT))?;
        for (scheme, credentials) in &self.credentials {
            client.authenticate(scheme, credentials.as_bytes());
        }
        Ok(client)
    }

    /// Prints a command's result, as text or JSON.
    pub(crate) fn print_output(&self, answer: CommandOutput) {
        answer.print(self.invocation.prints_json);
    }

    pub(crate) fn run_subtree_command(&self, command: &impl SubtreeCommand) -> CommandResult {
        let context = Context {
            client: &self.client()?,
            prints_json: self.prints_json(),
            prints_summary: false,
            connect: &|servers| self.connect_secondary(servers),
        };
        self.wait(command.execute(&context))?
    }

    /// Prints a notice on stdout, or on stderr in JSON mode.
    pub(crate) fn print_notice(&self, line: &str) {
        if self.invocation.prints_json { eprint_line(line) } else { print_line(line) }
    }

    pub(crate) fn prints_json(&self) -> bool {
        self.invocation.prints_json
    }

    /// True with `--json` or `--stop-on-error`, where every failure sets the exit code.
    pub(crate) fn is_strict(&self) -> bool {
        self.invocation.is_strict()
    }

    /// Handles a failure that Apache's shell prints on stdout and treats as a success.
    pub(crate) fn soft_fail_stdout(&self, error: CommandError) -> CommandResult {
        if self.is_strict() {
            return Err(error);
        }
        print_line(&error.text);
        Ok(())
    }

    /// Handles a failure that Apache's shell prints on stderr and treats as a success.
    pub(crate) fn soft_fail_stderr(&self, text: impl Into<String>) -> CommandResult {
        if self.is_strict() {
            return Err(CommandError::new(text.into()));
        }
        eprint_line(&text.into());
        Ok(())
    }

    /// Fails if a command names standard input as its file, while the shell reads from there.
    pub(crate) fn check_input(&self, name: &str) -> CommandResult {
        if name == "-" && self.invocation.command.is_empty() {
            let text = "cannot read -, because the commands come from standard input";
            return Err(CommandError::new(text));
        }
        Ok(())
    }

    /// Reads the whole of a file that a command names.
    pub(crate) fn read_file(&self, name: &str) -> CommandResult<Vec<u8>> {
        self.check_input(name)?;

        let mut bytes = Vec::new();
        let read = open_input(name)?.read_to_end(&mut bytes);
        read.map_err(|error| CommandError::new(format!("{name}: {error}")))?;
        Ok(bytes)
    }

    /// Prints a line of the startup banner, unless the banner is suppressed.
    fn print_banner(&self, line: &str) {
        if !self.invocation.is_brief() {
            print_line(line);
        }
    }

    /// Looks for an underlying cause of a failed command: an oversized reply, no connection,
    /// rejected credentials or a missing chroot.
    fn diagnose_failure(&self) -> Option<String> {
        let client = self.client.as_ref()?;
        if let Some(trouble) =
            explain_oversized_reply(client).or_else(|| client.last_connect_error())
        {
            return Some(trouble);
        }
        if client.status().state == State::AuthFailed {
            let text =
                if self.credentials.is_empty() { REJECTED_CREDENTIALS } else { REJECTED_ADDAUTH };
            return Some(text.to_owned());
        }

        match self.wait(client.check_chroot()) {
            Ok(Err(cause @ RequestError::NoChroot { .. })) => Some(cause.to_string()),
            Ok(_) | Err(_) => None,
        }
    }

    /// Returns the client of the current session.
    ///
    /// # Errors
    /// Returns an error if there is no session, or it has ended.
    pub(crate) fn client(&self) -> CommandResult<Client> {
        let client = self.client.clone().filter(|client| !client.status().state.is_terminal());
        client.ok_or_else(|| CommandError::new("Not connected"))
    }

    /// True if SASL has failed, or the server has rejected credentials in a shell with `--auth`.
    pub(crate) fn has_login_failed(&self) -> bool {
        let Some(client) = &self.client else { return false };
        let has_sasl_failed = client.last_connect_error().is_some();
        let has_auth_option = self.invocation.connection.settings.auth.is_some();
        client.status().state == State::AuthFailed && (has_sasl_failed || has_auth_option)
    }

    pub(crate) fn servers(&self) -> &str {
        &self.invocation.connection.server
    }

    fn run_repl(&mut self) {
        self.print_banner("Welcome to ZooKeeper!");
        self.is_interactive = io::stdin().is_terminal();
        let editor = self.is_interactive.then(|| {
            let pending_input = self.event_printer.pending_input.clone();
            Editor::new(self.client.clone(), self.runtime.handle().clone(), pending_input)
        });
        let Some(Ok(mut editor)) = editor else {
            return self.run_script();
        };

        self.prepare_first_prompt();
        while !self.wants_to_quit {
            let Some(line) = editor.read(&self.prompt()) else { break };
            self.execute_line(&line);
            editor.set_client(self.client.clone());
        }

        self.close();
    }

    /// Ends the banner and waits briefly, so that the first prompt does not show CONNECTING.
    fn prepare_first_prompt(&self) {
        self.print_banner("JLine support is enabled");
        let Some(mut status) = self.client.as_ref().map(Client::status_watch) else { return };

        let connected = self.runtime.spawn(async move {
            let connected = status.wait_for(|it| it.connections > 0);
            let _ = tokio::time::timeout(FIRST_PROMPT_TIMEOUT, connected).await;
            // The event printer shares this thread, and its lines belong before the prompt.
            tokio::task::yield_now().await;
        });
        let _ = self.wait(connected);
    }

    fn run_script(&mut self) {
        let echo = if self.prints_json() { Echo::Nothing } else { Echo::from_jvm_flags() };
        if echo == Echo::Nothing {
            self.print_banner("JLine support is disabled");
        } else {
            self.prepare_first_prompt();
        }

        let mut script = Script::new(io::stdin().lock());
        while !self.wants_to_quit {
            if echo != Echo::Nothing {
                write_output(self.prompt().as_bytes());
            }
            match script.next() {
                Some(Ok(line)) => {
                    if echo == Echo::PromptAndLine {
                        print_line(&line);
                    }
                    self.execute_line(&line);
                }
                Some(Err(text)) => self.fail(&CommandError::new(text)),
                // Apache's shell prints the `Closed` event after `quit`, but not at the end of
                // input.
                None => {
                    self.event_printer.hide_close();
                    break;
                }
            }
        }

        if self.invocation.stops_on_error && self.exit_code != 0 {
            eprint_line(&format!("stopped at line {}", script.line_number()));
            self.event_printer.hide_close();
        }
        self.close();
    }

    fn prompt(&self) -> String {
        let state = match self.client.as_ref().map(|client| client.status().state) {
            Some(State::Connected) => "CONNECTED",
            Some(State::ReadOnly) => "CONNECTEDREADONLY",
            Some(State::AuthFailed) => "AUTH_FAILED",
            Some(State::Closed | State::Expired) | None => "CLOSED",
            Some(_) => "CONNECTING",
        };
        format!("[zk: {}({state}) {}] ", self.servers(), self.history.len())
    }

    /// Adds a line to the history and executes it. Skips blank lines and comments.
    fn execute_line(&mut self, line: &str) {
        let words = words::split(line);
        let text = line.trim_start_matches(|it: char| it.is_whitespace() || is_odd_space(it));
        if words.all.is_empty() || text.is_empty() || text.starts_with('#') {
            return;
        }

        words.all.iter().for_each(|word| command::secrets::remember(word));
        if words.has_unclosed_quote {
            eprint_line("warning: a quote is not closed, and is ignored");
        }
        self.history.push(line.to_owned());
        self.execute(&words.all, &words.unquoted);
    }

    /// Executes a command. `unquoted` are those of its words that are known to have had no quotes.
    fn execute(&mut self, words: &[String], unquoted: &[String]) {
        if !self.is_strict() {
            // Apache's shell exits with the code of the last command.
            self.exit_code = 0;
        }
        if let Err(error) = commands::execute(self, words, unquoted) {
            self.fail(&error);
            let refusal = self.wait(self.invocation.connection.find_refusal(error.code));
            if let Some(trouble) = refusal.ok().flatten().or_else(|| self.diagnose_failure()) {
                eprint_line(&trouble);
            }
        }
    }

    fn fail(&mut self, error: &CommandError) {
        eprint_colored(Color::Red, &error.text);
        self.exit_code = error.exit_code;
        self.wants_to_quit |= self.invocation.stops_on_error;
    }
}
