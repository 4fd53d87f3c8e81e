//! The conversation: lines come in, commands are carried out, and the session lives meanwhile.

use std::future::Future;
use std::io::{self, IsTerminal, Read};
use std::time::Duration;

use rookeeper_client::{Client, Server, State, Watch};
use tokio::runtime::Runtime;

use crate::answer::Answer;
use crate::commands;
use crate::complaint::Complaint;
use crate::connection::{Obstacle, explain_oversized_reply, find_obstacle};
use crate::editor::Editor;
use crate::events::Printing;
use crate::invocation::Invocation;
use crate::script::Script;
use crate::words;
use tools::{ClosedOutput, Colour, complain, complain_in, on_closed_output, say};

/// How long a command waits for a server, where it need not wait for longer.
const PATIENCE: Duration = Duration::from_secs(5);

/// How long the first prompt waits for a server.
const FIRST_PATIENCE: Duration = Duration::from_secs(1);

/// A watch that is kept until it is removed.
pub(crate) struct Kept {
    pub(crate) path: String,
    /// What its removal is called.
    pub(crate) removal: &'static str,
    /// Dropped, the server forgets it.
    pub(crate) _watch: Watch,
}

/// All that a command may use.
pub(crate) struct Shell {
    runtime: Runtime,
    invocation: Invocation,
    client: Option<Client>,
    pub(crate) version: String,
    pub(crate) printing: Printing,
    pub(crate) kept: Vec<Kept>,
    /// Who this is: scheme and credentials.
    pub(crate) proofs: Vec<(String, String)>,
    /// What was typed, by number.
    pub(crate) history: Vec<String>,
    pub(crate) wants_to_quit: bool,
    /// Whether somebody sits at a terminal and types.
    is_typed: bool,
    exit_code: i32,
}

impl Shell {
    pub(crate) fn run(invocation: Invocation, version: &str) -> i32 {
        let is_strict = invocation.is_strict();
        on_closed_output(if is_strict { ClosedOutput::Fail } else { ClosedOutput::Continue });
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = match runtime {
            Ok(runtime) => runtime,
            Err(error) => {
                complain(&format!("no thread can be started: {error}"));
                return 1;
            }
        };
        let mut shell = Shell {
            runtime,
            client: None,
            version: version.to_owned(),
            printing: Printing::default(),
            kept: Vec::new(),
            proofs: Vec::new(),
            history: Vec::new(),
            wants_to_quit: false,
            is_typed: false,
            exit_code: 0,
            invocation,
        };
        let command = shell.invocation.command.clone();
        if commands::asks_for_help(&command) {
            shell.carry_out(&command);
            return shell.exit_code;
        }
        let servers = shell.servers().to_owned();
        shell.printing.turn(!shell.invocation.is_brief());
        shell.greet(&format!("Connecting to {servers}"));
        if let Err(complaint) = shell.connect(&servers) {
            complain(&complaint.text);
            return complaint.exit_code;
        }
        if command.is_empty() {
            shell.converse();
        } else {
            shell.carry_out(&command);
            // As with ZooKeeper's: what is ephemeral lives on until the session expires.
        }
        shell.exit_code
    }

    /// Opens a session, and ends the one that there is.
    pub(crate) fn connect(&mut self, servers: &str) -> Result<(), Complaint> {
        self.close();
        let Invocation { may_be_read_only, waits_for_connection, .. } = self.invocation;
        let timeout = self.invocation.session_timeout();
        let patience = if waits_for_connection { timeout } else { PATIENCE };
        let connect = self.invocation.connection.connect_to(servers);
        let mut connect = connect.session_timeout(timeout).patience(patience);
        if may_be_read_only {
            connect = connect.allow_read_only();
        }
        let _entered = self.runtime.enter();
        let addresses = connect.servers().map_err(|error| Complaint::new(error.to_string()))?;
        let client = connect.start().map_err(|error| Complaint::new(error.to_string()))?;
        self.runtime.spawn(report_obstacle(client.clone(), addresses, self.printing.clone()));
        self.runtime.spawn(self.printing.clone().follow_session(client.clone()));
        self.runtime.spawn(self.printing.clone().follow_changes(client.clone()));
        servers.clone_into(&mut self.invocation.connection.server);
        self.client = Some(client.clone());
        if waits_for_connection {
            let served = self.wait(client.sync("/"))?;
            served.map_err(|error| Complaint::new(error.to_string()))?;
        }
        Ok(())
    }

    /// Ends the session, if there is one.
    pub(crate) fn close(&mut self) {
        self.kept.clear();
        if let Some(client) = &self.client {
            // Somebody may not want to wait for it.
            let _ = self.wait(client.close());
        }
    }

    /// Waits for an answer.
    ///
    /// # Errors
    /// When somebody at a terminal does not want to wait any longer.
    pub(crate) fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T, Complaint> {
        if !self.is_typed {
            // Whatever interrupts a script ends it.
            return Ok(self.runtime.block_on(future));
        }
        self.runtime.block_on(async {
            tokio::select! {
                answer = future => Ok(answer),
                Ok(()) = tokio::signal::ctrl_c() => Err(Complaint::interrupted()),
            }
        })
    }

    /// A session at other servers beside this one, and of the same person.
    pub(crate) fn connect_beside(&self, servers: &str) -> Result<Client, Complaint> {
        let _entered = self.runtime.enter();
        let connect = self.invocation.connection.connect_to(servers);
        let client =
            connect.session_timeout(self.invocation.session_timeout()).patience(PATIENCE).start();
        let client = client.map_err(|error| Complaint::new(error.to_string()))?;
        for (scheme, credentials) in &self.proofs {
            client.authenticate(scheme, credentials.as_bytes());
        }
        Ok(client)
    }

    /// Says what a command has found out or done.
    pub(crate) fn answer(&self, answer: Answer) {
        answer.print(self.invocation.speaks_json);
    }

    /// Says something that is no answer.
    pub(crate) fn remark(&self, line: &str) {
        if self.invocation.speaks_json { complain(line) } else { say(line) }
    }

    /// True with `--json` or `--stop-on-error`, where every failure sets the exit code.
    pub(crate) fn is_strict(&self) -> bool {
        self.invocation.is_strict()
    }

    /// Handles a failure that Apache's shell prints on stdout and treats as a success.
    pub(crate) fn forgive(&self, complaint: Complaint) -> Result<(), Complaint> {
        if self.is_strict() {
            return Err(complaint);
        }
        say(&complaint.text);
        Ok(())
    }

    /// Handles a failure that Apache's shell prints on stderr and treats as a success.
    pub(crate) fn tolerate(&self, text: impl Into<String>) -> Result<(), Complaint> {
        if self.is_strict() {
            return Err(Complaint::new(text));
        }
        complain(&text.into());
        Ok(())
    }

    /// Reads a file that a command names. `-` is standard input.
    pub(crate) fn read_file(&self, name: &str) -> Result<Vec<u8>, Complaint> {
        let mut bytes = Vec::new();
        let read = match name {
            "-" if self.invocation.command.is_empty() => {
                return Err(Complaint::new(
                    "cannot read -, because the commands come from standard input",
                ));
            }
            "-" => io::stdin().read_to_end(&mut bytes).map(|_| bytes),
            _ => std::fs::read(name),
        };
        read.map_err(|error| Complaint::new(format!("{name}: {error}")))
    }

    /// Says what only people want to hear.
    fn greet(&self, line: &str) {
        if !self.invocation.is_brief() {
            say(line);
        }
    }

    /// What keeps every command from success: no server serves it, or the path that stands for the root is not there.
    fn trouble(&self) -> Option<String> {
        let client = self.client.as_ref()?;
        if let Some(trouble) = explain_oversized_reply(client).or_else(|| client.trouble()) {
            return Some(trouble);
        }
        if client.status().state == State::AuthFailed {
            return Some("the server rejected the credentials".to_owned());
        }
        let (_, root) = self.servers().split_once('/')?;
        let lacks_root = matches!(self.wait(client.exists("/")), Ok(Ok(None)));
        lacks_root.then(|| format!("/{root} is not there, and so is nothing below it"))
    }

    /// The session.
    ///
    /// # Errors
    /// When it is over.
    pub(crate) fn client(&self) -> Result<Client, Complaint> {
        let client = self.client.clone().filter(|client| !client.status().state.is_over());
        client.ok_or_else(|| Complaint::new("Not connected"))
    }

    pub(crate) fn servers(&self) -> &str {
        &self.invocation.connection.server
    }

    fn converse(&mut self) {
        self.greet("Welcome to ZooKeeper!");
        self.is_typed = io::stdin().is_terminal();
        let editor = self.is_typed.then(|| {
            let typed = self.printing.typed.clone();
            Editor::new(self.client.clone(), self.runtime.handle().clone(), typed)
        });
        let Some(Ok(mut editor)) = editor else {
            self.greet("JLine support is disabled");
            return self.run_script();
        };
        self.greet("JLine support is enabled");
        // So that the prompt need not say that it is still connecting.
        if let Some(client) = self.client.clone() {
            let served = async { client.status_watch().wait_for(|it| it.connections > 0).await };
            let _ = self.wait(async { tokio::time::timeout(FIRST_PATIENCE, served).await });
        }
        while !self.wants_to_quit {
            let Some(line) = editor.read(&self.prompt()) else { break };
            self.take(&line);
            editor.follow(self.client.clone());
        }
        self.close();
    }

    fn run_script(&mut self) {
        let mut script = Script::new(io::stdin().lock());
        while !self.wants_to_quit {
            match script.next() {
                Some(Ok(line)) => self.take(&line),
                Some(Err(text)) => self.fail(&Complaint::new(text)),
                // Apache's shell prints the `Closed` event after `quit`, but not at the end of input.
                None => {
                    self.printing.hide_close();
                    break;
                }
            }
        }
        if self.invocation.stops_on_error && self.exit_code != 0 {
            complain(&format!("stopped at line {}", script.line_number()));
            self.printing.hide_close();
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

    /// Carries out a line that was typed.
    fn take(&mut self, line: &str) {
        let words = words::split(line);
        if words.is_empty() || line.trim_start().starts_with('#') {
            return;
        }
        self.history.push(line.to_owned());
        self.carry_out(&words);
    }

    pub(crate) fn carry_out(&mut self, words: &[String]) {
        if !self.is_strict() {
            // Apache's shell exits with the code of the last command.
            self.exit_code = 0;
        }
        if let Err(complaint) = commands::carry_out(self, words) {
            self.fail(&complaint);
            if let Some(trouble) = self.trouble() {
                complain(&trouble);
            }
        }
    }

    fn fail(&mut self, complaint: &Complaint) {
        complain_in(Colour::Red, &complaint.text);
        self.exit_code = complaint.exit_code;
        self.wants_to_quit |= self.invocation.stops_on_error;
    }
}

/// Reports at once why there is no session. The client keeps trying, since a server may be starting.
async fn report_obstacle(client: Client, servers: Vec<Server>, printing: Printing) {
    if let Some(Obstacle::Unreachable(reason) | Obstacle::NoSession(reason)) =
        find_obstacle(&client, &servers).await
    {
        complain_in(Colour::Yellow, &format!("{reason}; retrying"));
        printing.typed.repeat();
    }
}
