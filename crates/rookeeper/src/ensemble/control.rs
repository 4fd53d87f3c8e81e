//! Requests to a running `rookeeper ensemble`: lines from stdin or a named pipe, and signals.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use command::eprint_line;
use platform::terminal::ForegroundInput;

pub(super) const USAGE: &str = "commands: start N, stop N, kill N, restart N";

/// The capacity of the request queue. Senders block when it is full.
const REQUESTS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Start,
    Stop,
    Kill,
    Restart,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// An action on the server with this id.
    Member(Action, u16),
    /// SIGINT, SIGTERM or SIGHUP.
    Shutdown,
}

/// The source of requests. Dropping it removes the named pipe.
pub(super) struct Control {
    requests: Receiver<Request>,
    pipe: Option<PathBuf>,
}

impl Control {
    pub(super) fn open(pipe: &Path) -> io::Result<Control> {
        let (sender, requests) = mpsc::sync_channel(REQUESTS_MAX);
        let signals = sender.clone();
        // A send fails only while the program exits.
        let on_signal = move || signals.send(Request::Shutdown).unwrap_or(());
        platform::signal::on_termination(on_signal)?;

        if io::stdin().is_terminal() {
            forward_lines(ForegroundInput, sender.clone());
        } else {
            forward_lines(io::stdin(), sender.clone());
        }

        let opened = open_pipe(pipe).map(|file| forward_lines(file, sender));
        if let Err(error) = &opened {
            eprint_line(&format!("{}: {error}; commands are read from stdin only", pipe.display()));
        }
        Ok(Control { requests, pipe: opened.is_ok().then(|| pipe.to_owned()) })
    }

    pub(super) fn next(&self, timeout: Duration) -> Option<Request> {
        self.requests.recv_timeout(timeout).ok()
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        if let Some(pipe) = &self.pipe {
            // A pipe that stays behind is replaced by the next run.
            let _ = fs::remove_file(pipe);
        }
    }
}

fn open_pipe(path: &Path) -> io::Result<File> {
    // `echo start 1 > control` without a running ensemble leaves a regular file.
    let is_file = fs::metadata(path).is_ok_and(|file| file.is_file());
    if is_file && fs::read_to_string(path).is_ok_and(|text| parse(&text).is_some()) {
        fs::remove_file(path)?;
    }
    platform::file::open_fifo(path)
}

fn forward_lines(input: impl Read + Send + 'static, requests: SyncSender<Request>) {
    thread::spawn(move || {
        for line in BufReader::new(input).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line);
            match parse(&line) {
                Some(request) if requests.send(request).is_err() => return,
                None if !line.trim().is_empty() => {
                    eprint_line(&format!("unknown command {:?}; {USAGE}", line.trim()));
                }
                _ => {}
            }
        }
    });
}

fn parse(line: &str) -> Option<Request> {
    let (action, id) = line.trim().split_once(char::is_whitespace)?;
    let action = match action {
        "start" => Action::Start,
        "stop" => Action::Stop,
        "kill" => Action::Kill,
        "restart" => Action::Restart,
        _ => return None,
    };
    Some(Request::Member(action, id.trim().parse().ok()?))
}
