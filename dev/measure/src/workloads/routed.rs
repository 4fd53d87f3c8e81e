//! Runs a setup whose members have a network of their own.
//!
//! Only a new process can be the router of such a network. That process holds the [`Fixture`]. It
//! reads the id of a row from each line of its input, and prints a [`Reply`] as a line of JSON.

use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Stdio};

use anyhow::{Context, Result, anyhow, ensure};
use harness::network::Network;
use serde::{Deserialize, Serialize};

use super::{Fixture, Scale};
use crate::record::Measurements;
use crate::row::{Row, Setup};
use crate::rows;
use crate::subject::Subject;

/// The measurements of a row, or its error. The first reply follows the start, and is empty.
type Reply = Result<Measurements, String>;

/// The argument of `--routed`.
#[derive(Serialize, Deserialize)]
struct Launch {
    setup: String,
    subject: Subject,
    folder: PathBuf,
    is_smoke: bool,
}

/// The process that holds the fixture. Dropping this stops its servers.
pub struct Router {
    child: Child,
    replies: BufReader<ChildStdout>,
}

impl Router {
    pub(super) fn start(
        setup: &Setup,
        subject: Subject,
        scale: &Scale,
        folder: &Path,
    ) -> Result<Self> {
        let launch = Launch {
            setup: setup.name.to_owned(),
            subject,
            folder: folder.to_owned(),
            is_smoke: scale.divisor > 1,
        };
        let mut command = Network::router_command()?;
        command.args(["--routed", &serde_json::to_string(&launch)?]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());

        let mut child = command.spawn().context("failed to start the router")?;
        let replies = BufReader::new(child.stdout.take().context("no pipe")?);
        let mut router = Self { child, replies };

        router.receive()?;
        Ok(router)
    }

    pub(super) fn work(&mut self, row: &Row) -> Result<Measurements> {
        let input = self.child.stdin.as_mut().context("no pipe")?;
        writeln!(input, "{}", row.id).context("the router has exited")?;
        self.receive()
    }

    fn receive(&mut self) -> Result<Measurements> {
        let mut line = String::new();
        ensure!(self.replies.read_line(&mut line)? > 0, "the router has exited");

        let reply: Reply = serde_json::from_str(&line).context(line)?;
        reply.map_err(|error| anyhow!(error))
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        // `wait` first closes the input, at whose end the router stops its servers and exits.
        let _ = self.child.wait();
    }
}

/// Starts the setup that `argument` describes, and runs rows on it until the input ends.
///
/// # Errors
/// Returns an error if `argument` is malformed, or a row is unknown.
pub fn serve(argument: &str) -> Result<()> {
    let Launch { setup, subject, folder, is_smoke } = serde_json::from_str(argument)?;
    let setup = rows::all().map(|row| row.setup).find(|it| it.name == setup).context(setup)?;
    let scale = if is_smoke { &Scale::SMOKE } else { &Scale::FULL };

    let mut fixture = match Fixture::set_up(setup, subject, scale, &folder) {
        Ok(fixture) => fixture,
        Err(error) => return reply(Err(error)),
    };
    reply(Ok(Measurements::new()))?;

    for id in io::stdin().lines() {
        let id = id?;
        let row = rows::find(&id).context(id)?;
        reply(fixture.work(&row.work))?;
    }
    Ok(())
}

fn reply(result: Result<Measurements>) -> Result<()> {
    let reply: Reply = result.map_err(|error| format!("{error:#}"));
    Ok(writeln!(io::stdout(), "{}", serde_json::to_string(&reply)?)?)
}
