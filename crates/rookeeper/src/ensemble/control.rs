//! Requests to a running `rookeeper ensemble`: lines from stdin or a named pipe, and signals.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use command::eprint_line;
use platform::terminal::ForegroundInput;

pub(super) const USAGE: &str = "commands: start N, stop N, kill N, restart N, pause N, resume N, leader; N is an id or `leader`";

/// The capacity of the request queue. Senders block when it is full.
const REQUESTS_MAX: usize = 16;

/// How often a non-blocking input is read.
const INPUT_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Start,
    Stop,
    Kill,
    Restart,
    Pause,
    Resume,
}

impl Action {
    const ALL: [Action; 6] =
        [Action::Start, Action::Stop, Action::Kill, Action::Restart, Action::Pause, Action::Resume];

    pub(super) fn name(self) -> &'static str {
        match self {
            Action::Start => "start",
            Action::Stop => "stop",
            Action::Kill => "kill",
            Action::Restart => "restart",
            Action::Pause => "pause",
            Action::Resume => "resume",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Id(u16),
    Leader,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Member(Action, Target),
    /// Asks which member leads.
    Leader,
}

pub(super) enum Input {
    /// A request, or why the line is none. Both get their reply in the order of the lines.
    Line(Result<Request, String>),
    /// The stdin of a temporary ensemble is closed.
    End,
}

/// The source of requests. Dropping it removes the named pipe.
pub(super) struct Control {
    inputs: Receiver<Input>,
    /// Keeps the channel open, so that a wait lasts its time after all inputs have ended.
    _sender: SyncSender<Input>,
    signals: Arc<AtomicUsize>,
    pipe: Option<PathBuf>,
}

impl Control {
    pub(super) fn open(pipe: &Path, ends_with_stdin: bool) -> io::Result<Control> {
        // A signal must not wait in the queue.
        let signals = Arc::new(AtomicUsize::new(0));
        let counter = signals.clone();
        platform::signal::on_termination(move || {
            counter.fetch_add(1, Ordering::Relaxed);
        })?;

        let (sender, inputs) = mpsc::sync_channel(REQUESTS_MAX);
        if io::stdin().is_terminal() && !ends_with_stdin {
            forward_lines(ForegroundInput, sender.clone(), None);
        } else {
            forward_lines(io::stdin(), sender.clone(), ends_with_stdin.then_some(Input::End));
        }

        let opened = open_pipe(pipe).map(|file| forward_lines(file, sender.clone(), None));
        if let Err(error) = &opened {
            eprint_line(&format!("{}: {error}; commands are read from stdin only", pipe.display()));
        }

        let pipe = opened.is_ok().then(|| std::path::absolute(pipe)).transpose()?;
        Ok(Control { inputs, _sender: sender, signals, pipe })
    }

    pub(super) fn pipe(&self) -> Option<&Path> {
        self.pipe.as_deref()
    }

    pub(super) fn next(&self, timeout: Duration) -> Option<Input> {
        self.inputs.recv_timeout(timeout).ok()
    }

    /// How many times SIGINT, SIGTERM or SIGHUP has come.
    pub(super) fn signals(&self) -> usize {
        self.signals.load(Ordering::Relaxed)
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

/// Sends each line of `input`, and then `last`.
fn forward_lines(
    input: impl Read + Send + 'static,
    inputs: SyncSender<Input>,
    last: Option<Input>,
) {
    thread::spawn(move || {
        let lines = BufReader::new(Blocking(input)).split(b'\n').map_while(Result::ok);
        let requests = lines.filter_map(|line| {
            let line = String::from_utf8_lossy(&line);
            let line = line.trim();
            let unknown = || format!("unknown command {line:?}; {USAGE}");
            (!line.is_empty()).then(|| Input::Line(parse(line).ok_or_else(unknown)))
        });

        // A send fails only while the program exits.
        let _ = requests.chain(last).try_for_each(|input| inputs.send(input));
    });
}

/// A parent may have made the pipe non-blocking, and an empty one has not ended.
struct Blocking<R>(R);

impl<R: Read> Read for Blocking<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    thread::sleep(INPUT_POLL_INTERVAL);
                }
                result => return result,
            }
        }
    }
}

fn parse(line: &str) -> Option<Request> {
    let (action, target) = match Vec::from_iter(line.split_whitespace())[..] {
        ["leader"] => return Some(Request::Leader),
        [action, "leader"] => (action, Target::Leader),
        [action, id] => (action, Target::Id(id.parse().ok()?)),
        _ => return None,
    };
    Some(Request::Member(Action::ALL.into_iter().find(|it| it.name() == action)?, target))
}
