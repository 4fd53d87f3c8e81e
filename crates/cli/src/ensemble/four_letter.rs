//! `rookeeper 4lw`.

use std::process::ExitCode;
use std::time::Duration;

use command::{CommandError, CommandResult, eprint_line, print_line};
use futures_util::future::join_all;
use ops::members::{Inspector, WordError};
use rookeeper_client::Server;
use serde_json::json;

use crate::common::connection::{ConnectionOptions, TIMEOUT};
use crate::common::output::CommandOutput;
use crate::common::runtime::run_client;

const WORDS: [&str; 18] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst",
    "srvr", "stat", "stmk", "wchc", "wchp", "wchs",
];

const TRUNCATED: &str = "The response is truncated at ";

/// How long `ruok` may go unanswered before the server is asked whether it is loading.
const LOADING_DELAY: Duration = Duration::from_millis(100);

/// Send a four-letter word, such as ruok, srvr or mntr, to each server.
///
/// The exit code is 1 if a server rejects the word, truncates its response or is not serving,
/// and 125 if a server does not respond.
#[derive(clap::Args)]
#[command(mut_arg("server", |arg| arg.help("Servers to query: a:2181,b:2181")))]
#[command(mut_arg("timeout", |arg| arg.help("Seconds to wait for a response").default_value("10")))]
// Accepted with a warning, so that a script can pass the same options to every command.
#[command(mut_arg("auth", |arg| arg.env(None).hide(true)))]
#[command(
    after_help = "Examples:\n  rookeeper 4lw ruok\n  rookeeper 4lw mntr --server zoo1,zoo2,zoo3"
)]
pub struct FourLetterWord {
    /// The four-letter word to send.
    #[arg(value_parser = WORDS)]
    word: String,

    /// The trace mask that stmk sets.
    #[arg(required_if_eq("word", "stmk"))]
    mask: Option<i64>,

    /// Print one JSON object per server.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connection: ConnectionOptions,
}

impl FourLetterWord {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(&self) -> CommandResult<u8> {
        if self.mask.is_some() && self.word != "stmk" {
            return Err(CommandError::usage(format!("{} takes no argument", self.word)));
        }
        if self.connection.settings.auth.is_some() {
            eprint_line(
                "warning: --auth has no effect, because four-letter words carry no credentials",
            );
        }
        if self.connection.settings.security.sasl().is_some() {
            eprint_line("warning: SASL has no effect, because four-letter words have no session");
        }

        let servers = self.connection.servers()?;
        let mut request = self.word.clone().into_bytes();
        request.extend(self.mask.iter().flat_map(|mask| mask.to_be_bytes()));
        let inspector = self.connection.inspector(TIMEOUT);
        let responses =
            join_all(servers.iter().map(|server| ask(&inspector, server, &request))).await;

        let mut exit_code = 0;
        for (server, response) in servers.iter().zip(responses) {
            let last_line = response.as_ref().ok().and_then(|text| text.lines().next_back());
            if last_line.is_some_and(|line| line.starts_with(TRUNCATED)) {
                eprint_line(&format!("rookeeper: {server}: the server truncated its response"));
                exit_code = exit_code.max(1);
            }

            match response {
                Ok(text) if self.json => {
                    CommandOutput::json_only(json!({ "server": server.to_string(), "text": text }))
                        .print(true);
                }
                Ok(text) => {
                    if servers.len() > 1 {
                        print_line(&format!("==> {server} <=="));
                    }
                    print_line(text.strip_suffix('\n').unwrap_or(&text));
                }
                Err(error) => {
                    eprint_line(&format!("rookeeper: {server}: {error}"));
                    let has_answered =
                        matches!(error, WordError::NotServing | WordError::NotAllowed);
                    let code = if has_answered { 1 } else { CommandError::UNAVAILABLE };
                    exit_code = exit_code.max(code);
                }
            }
        }
        Ok(exit_code)
    }
}

/// This command's `ruok` is a liveness probe. A server that is loading (C-045) or waits for admission
/// (C-244) passes only `ruoklive`. That is not sent first, because Java resets a connection that
/// has unread bytes.
async fn ask(inspector: &Inspector, server: &Server, request: &[u8]) -> Result<String, WordError> {
    let live = async {
        tokio::time::sleep(LOADING_DELAY).await;
        inspector.send(server, b"ruoklive").await
    };
    tokio::select! {
        response = inspector.send(server, request) => match response {
            Err(WordError::NotServing) if request == b"ruok" => {
                inspector.send(server, b"ruoklive").await
            }
            response => response,
        },
        response @ (Ok(_) | Err(WordError::NotAllowed)) = live, if request == b"ruok" => response,
    }
}
