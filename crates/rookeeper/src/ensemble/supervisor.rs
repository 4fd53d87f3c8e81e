//! Runs the members of `rookeeper ensemble`, from their start to their end.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::{Duration, Instant};

use platform::signal::Signal;

use super::actions::{self, Failure};
use super::control::{Control, Input, Request};
use super::member::Member;
use super::output;
use super::startup::{Progress, Startup};
use super::survey::Survey;

/// How often the members are checked for an exit.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct Supervisor {
    /// In the order of their ids, from 1.
    pub(super) members: Vec<Member>,
    control: Control,
    progress: Receiver<Progress>,
    dir: PathBuf,
    is_temporary: bool,
    is_ready: bool,
    failed_requests: usize,
}

impl Supervisor {
    pub(super) fn new(
        members: Vec<Member>,
        control: Control,
        startup: Startup,
        dir: &Path,
    ) -> Supervisor {
        Supervisor {
            members,
            control,
            is_temporary: startup.is_temporary,
            progress: startup.spawn(),
            dir: dir.to_owned(),
            is_ready: false,
            failed_requests: 0,
        }
    }

    /// Starts all members, the `delayed` ones once there is a quorum. Returns when all have exited.
    ///
    /// # Errors
    /// If a member fails to start, if all of them exit without a request to shut down, or if a
    /// request to a temporary ensemble has failed.
    pub(super) fn run(mut self, delayed: &[u16]) -> io::Result<()> {
        for id in delayed {
            output::log(&format!("server {id} waits for a quorum with the voters of the last run"));
        }
        let mut first = self.members.iter_mut().filter(|it| !delayed.contains(&it.id));
        let outcome = first.try_for_each(Member::start).and_then(|()| self.run_until_shutdown());

        self.stop_all()?;
        outcome?;
        match self.failed_requests {
            count @ 1.. if self.is_temporary => {
                Err(io::Error::other(format!("{count} of the commands failed; see their replies")))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn survey(&self) -> Survey {
        Survey::take(&self.members, &self.dir)
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.control.signals() > 0
    }

    /// Handles the exits of members, and the progress of the start.
    pub(super) fn check_members(&mut self) -> io::Result<()> {
        // A temporary ensemble takes no command yet that could bring a member back.
        let needs_all = self.is_temporary && !self.is_ready;
        for member in &mut self.members {
            let Some(status) = member.reap()? else { continue };
            let id = member.id;
            if needs_all || (member.starts == 1 && is_startup_failure(status)) {
                let text = format!("server {id} failed to start; see its output above");
                return Err(io::Error::other(text));
            }
            output::log(&format!("to start it again, type: start {id}"));
        }

        match self.progress.try_recv() {
            Ok(Progress::Quorum) => {
                self.members.iter_mut().filter(|it| it.starts == 0).try_for_each(Member::start)?;
            }
            Ok(Progress::Ready) => self.is_ready = true,
            Ok(Progress::Failed(problem)) => return Err(io::Error::other(problem)),
            Err(_) => {}
        }
        Ok(())
    }

    fn run_until_shutdown(&mut self) -> io::Result<()> {
        // The first line of a temporary ensemble is its connect string, so the replies wait.
        while self.is_temporary && !self.is_ready && !self.is_interrupted() {
            thread::sleep(POLL_INTERVAL);
            self.check_members()?;
        }

        // After the last exit, a user at a terminal or a script that sends requests may start more.
        let mut is_controlled = self.is_temporary || io::stdin().is_terminal();
        while is_controlled || self.members.iter().any(Member::is_running) {
            let input = self.control.next(POLL_INTERVAL);
            if self.is_interrupted() {
                return Ok(());
            }
            self.check_members()?;

            match input {
                Some(Input::End) => return Ok(()),
                Some(Input::Line(request)) => {
                    is_controlled |= request.is_ok();
                    self.handle_request(request)?;
                }
                None => {}
            }
        }
        Err(io::Error::other("all servers have exited; their last output is above"))
    }

    /// Prints exactly one reply, on which a program may wait.
    fn handle_request(&mut self, request: Result<Request, String>) -> io::Result<()> {
        let started = Instant::now();
        match request.map_err(Failure::Refused).and_then(|it| actions::apply(self, it)) {
            Ok((name, id)) => {
                output::reply(&format!("ok {name} {id} ({} ms)", started.elapsed().as_millis()));
            }
            Err(Failure::Refused(reason)) => {
                self.failed_requests += 1;
                output::reply(&format!("error: {reason}"));
            }
            Err(Failure::Fatal(error)) => {
                output::reply(&format!("error: {error}"));
                return Err(error);
            }
        }
        Ok(())
    }

    fn stop_all(&mut self) -> io::Result<()> {
        // The data of a temporary ensemble needs no snapshots.
        let signal = if self.is_temporary { Signal::Kill } else { Signal::Terminate };
        self.members.iter_mut().for_each(|member| member.stop(signal));

        let signals = self.control.signals().min(1);
        while self.members.iter().any(Member::is_running) {
            thread::sleep(POLL_INTERVAL);
            // A second Ctrl-C does not wait for snapshots.
            if self.control.signals() > signals {
                self.members.iter_mut().for_each(|member| member.stop(Signal::Kill));
            }
            self.members.iter_mut().try_for_each(|member| member.reap().map(drop))?;
        }
        Ok(())
    }
}

/// True for the exit codes of a taken port, a bad configuration or data directory, and a missing
/// program.
fn is_startup_failure(status: ExitStatus) -> bool {
    matches!(status.code(), Some(1..=3 | 126 | 127))
}
