//! The server's log: where lines go, and the limits that keep logging from harming the server.
//! `recipes` has the log of the recipe commands.

mod file;
mod java_layout;
mod queue;
mod rate_limit;
pub(crate) mod ready_lines;
pub(crate) mod recipes;

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use platform::terminal::{Stream, is_file};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::prelude::*;

use self::file::LogFile;
use self::java_layout::JavaLayout;
use self::queue::{LogQueue, QueueWriter};
use self::rate_limit::RateLimit;

/// The target of the lines that report lost lines. They are never rate-limited.
const OWN_TARGET: &str = module_path!();

/// The web console uses the client library, whose lines would look like the server's own.
const DEFAULT_FILTER: &str = "info,rookeeper_client=off";

/// How long the process waits at its exit for queued lines to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

static QUEUE: LogQueue = LogQueue::new();
static RATE_LIMIT: RateLimit = RateLimit::new();

/// The form of a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Json,
    /// Java's layout, with a member's id. Its console is standard output.
    ZooKeeper(Option<i64>),
}

/// Starts logging to the console, or to a file and optionally the console too. `RUST_LOG` selects
/// the lines.
pub(crate) fn start(format: Format, file: Option<&Path>, keeps_console: bool) -> io::Result<()> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| DEFAULT_FILTER.into());
    let audit = format!("{}=info", server::AUDIT_TARGET).parse().map_err(io::Error::other)?;
    let mut filter = filter.add_directive(audit);
    if !matches!(format, Format::ZooKeeper(_)) {
        let bare_state = format!("{}=off", server::BARE_STATE_TARGET);
        filter = filter.add_directive(bare_state.parse().map_err(io::Error::other)?);
    }

    let console = || match format {
        Format::Text | Format::Json => open_console(io::stderr),
        Format::ZooKeeper(_) => open_console(io::stdout),
    };
    let writer = match file {
        // There is one queue, so such a file takes the place of the console.
        Some(path) if path.metadata().is_ok_and(|it| !it.is_file()) => {
            start_queue(File::options().append(true).open(path)?)?
        }
        Some(path) if keeps_console => {
            BoxMakeWriter::new(Mutex::new(LogFile::open(path)?).and(console()?))
        }
        Some(path) => BoxMakeWriter::new(Mutex::new(LogFile::open(path)?)),
        None => console()?,
    };

    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_target(false)
        // Reporting a failed write would panic if standard error cannot be written either.
        .log_internal_errors(false)
        .with_ansi(format == Format::Text && file.is_none() && io::stderr().is_terminal());
    match format {
        Format::Text => subscriber.finish().with(&RATE_LIMIT).init(),
        Format::Json => subscriber.json().flatten_event(true).finish().with(&RATE_LIMIT).init(),
        Format::ZooKeeper(myid) => {
            subscriber.event_format(JavaLayout::new(myid)).finish().with(&RATE_LIMIT).init();
        }
    }
    Ok(())
}

/// A file needs no queue: it has no reader that could block the write, and loses no line to a kill.
fn open_console<W: Write + Stream + Send + 'static>(
    stream: fn() -> W,
) -> io::Result<BoxMakeWriter> {
    if is_file(&stream()) { Ok(BoxMakeWriter::new(stream)) } else { start_queue(stream()) }
}

/// Puts the queue in front of a pipe, a socket or a terminal, whose reader may stop reading.
fn start_queue(mut out: impl Write + Send + 'static) -> io::Result<BoxMakeWriter> {
    let write = move || {
        loop {
            let count = QUEUE.write_batch(&mut out);
            if count > 0 {
                tracing::warn!(target: OWN_TARGET, count, "log lines dropped; the log is not read fast enough");
            }
        }
    };
    std::thread::Builder::new().name("log-lines".into()).spawn(write)?;

    // The default hook would block on a full pipe, and the process would never abort.
    crate::build_profile::abort_on_panic(|panic| {
        let backtrace = std::backtrace::Backtrace::capture();
        QUEUE.push(format!("{panic}\n{backtrace}\n").as_bytes());
        QUEUE.wait_until_written(FLUSH_TIMEOUT);
    });
    Ok(BoxMakeWriter::new(QueueWriter::new(&QUEUE)))
}

/// Reports the lines that the rate limit has suppressed, if a report is due.
pub(crate) fn report_suppressed() {
    RATE_LIMIT.report(false);
}

/// Writes what is still pending, as far as that is possible within a second.
pub(crate) fn finish() {
    RATE_LIMIT.report(true);
    flush();
}

/// Waits up to a second for the queued lines to be written.
pub(crate) fn flush() {
    QUEUE.wait_until_written(FLUSH_TIMEOUT);
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;
    use std::{env, io, thread};

    const SIGABRT: i32 = 6;

    #[test]
    fn a_panic_on_another_thread_is_logged_and_aborts() {
        const IN_CHILD: &str = "ROOKEEPER_TEST_PANICS";
        if env::var_os(IN_CHILD).is_some() {
            super::start_queue(io::stderr()).unwrap();
            thread::spawn(|| panic!("a broken invariant")).join().unwrap_err();
            return;
        }

        // A core dump lands in the working directory.
        let folder = tempfile::tempdir().unwrap();
        let mut child = Command::new(env::current_exe().unwrap());
        child.arg("a_panic_on_another_thread").env(IN_CHILD, "1").current_dir(&folder);

        let output = child.output().unwrap();
        assert_eq!(output.status.signal(), Some(SIGABRT), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("a broken invariant"));
    }
}
