//! Waits for the first quorum, and then tells the user that the ensemble is ready.

use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use command::{Suggestion, eprint_if_terminal, eprint_line};

use super::{output, survey};

/// How long the servers may take to load their data and form their first quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(120);

/// How long the last line of the start waits for the servers outside the first quorum.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// What the supervisor learns of the start.
pub(super) enum Progress {
    Quorum,
    Ready,
    /// The program that waits for the ensemble would wait forever.
    Failed(String),
}

pub(super) struct Startup {
    pub(super) servers: Vec<SocketAddr>,
    pub(super) connect_string: String,
    pub(super) super_user: Option<String>,
    /// The path and the content.
    pub(super) ready_file: Option<(PathBuf, String)>,
    pub(super) is_temporary: bool,
}

impl Startup {
    /// Follows the start on a thread of its own.
    pub(super) fn spawn(self) -> Receiver<Progress> {
        let (progress, receiver) = mpsc::sync_channel(2);
        output::set_starting(true);

        thread::spawn(move || {
            let outcome = self.finish(&progress);
            output::set_starting(false);

            let is_awaited = self.is_temporary || self.ready_file.is_some();
            // A send fails only while the program exits.
            match outcome {
                Ok(()) => drop(progress.send(Progress::Ready)),
                Err(problem) if is_awaited => drop(progress.send(Progress::Failed(problem))),
                Err(problem) => eprint_line(&problem),
            }
        });
        receiver
    }

    fn finish(&self, progress: &SyncSender<Progress>) -> Result<(), String> {
        let deadline = Instant::now() + QUORUM_TIMEOUT;
        let late = |what| format!("{what} within {} s", QUORUM_TIMEOUT.as_secs());
        if !self.wait_for_serving(1, deadline) {
            return Err(late("no quorum"));
        }
        // A send fails only while the program exits.
        let _ = progress.send(Progress::Quorum);
        self.allow_reconfig();

        // A test relies on all members. A user may have stopped one already.
        let deadline = if self.is_temporary { deadline } else { Instant::now() + JOIN_TIMEOUT };
        if !self.wait_for_serving(self.servers.len(), deadline) && self.is_temporary {
            return Err(late("not all servers have joined"));
        }
        self.announce()
    }

    /// Returns false if fewer than `count` servers serve at the deadline.
    fn wait_for_serving(&self, count: usize, deadline: Instant) -> bool {
        while Instant::now() < deadline {
            let modes = self.servers.iter().map(|server| survey::mode_at(*server));
            if modes.filter(survey::is_serving).take(count).count() == count {
                return true;
            }
            thread::sleep(survey::INTERVAL);
        }
        false
    }

    fn allow_reconfig(&self) {
        let Some(user) = &self.super_user else { return };
        match cli::ensemble::allow_local_reconfig(&self.connect_string, user, QUORUM_TIMEOUT) {
            Ok(()) => output::log("`rookeeper cluster` is allowed from this machine"),
            Err(error) => eprint_line(&format!("cannot allow `rookeeper cluster`: {}", error.text)),
        }
    }

    /// Prints the addresses, below what the servers have logged.
    fn announce(&self) -> Result<(), String> {
        if let Some((path, text)) = &self.ready_file {
            platform::file::save(path, 0o666, |mut file| file.write_all(text.as_bytes()))
                .map_err(|error| format!("cannot create {}: {error}", path.display()))?;
        }

        let servers = &self.connect_string;
        if self.is_temporary {
            output::reply(servers);
            return Ok(());
        }

        output::reply(&format!("ready; clients connect to {servers}; Ctrl-C stops all servers"));
        let example = Suggestion::new("rookeeper status --server").args(servers.split(',').take(1));
        eprint_if_terminal(&format!("in another terminal, try: {example}"));
        Ok(())
    }
}
