//! Signals, and the console events that stand for them on Windows.

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};

/// A signal, with its number in POSIX.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGHUP. On Windows, the console is closed.
    HangUp = 1,
    /// SIGINT, or Ctrl-C.
    Interrupt = 2,
    /// SIGQUIT. On Windows, Ctrl-Break.
    Quit = 3,
    /// SIGKILL, which cannot be received.
    Kill = 9,
    /// SIGTERM. On Windows, the system shuts down.
    Terminate = 15,
}

impl Signal {
    /// The exit code that a shell reports for a process which this signal has ended.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        128 + self as u8
    }
}

#[cfg(unix)]
#[allow(unsafe_code, reason = "no library reads an action without replacing it")]
pub(crate) fn is_ignored(number: i32) -> bool {
    // SAFETY: all zeros are a valid `sigaction`. Without a new action, the call only reads.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(number, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}

macro_rules! listen {
    ($stream:expr) => {
        $stream.map(|mut stream| Listener(Box::new(move |cx| stream.poll_recv(cx))))
    };
}

type PollFn = dyn FnMut(&mut Context<'_>) -> Poll<Option<()>> + Send;

/// The handler of a signal. It must be created within a tokio runtime.
pub struct Listener(Box<PollFn>);

impl Listener {
    /// Installs the handler.
    ///
    /// # Errors
    /// Returns an error if the system refuses it.
    pub fn new(signal: Signal) -> io::Result<Listener> {
        cfg_select! {
            unix => Listener::by_number(signal as i32),
            _ => match signal {
                Signal::HangUp => listen!(tokio::signal::windows::ctrl_close()),
                Signal::Interrupt => listen!(tokio::signal::windows::ctrl_c()),
                Signal::Quit => listen!(tokio::signal::windows::ctrl_break()),
                Signal::Terminate => listen!(tokio::signal::windows::ctrl_shutdown()),
                Signal::Kill => Err(io::ErrorKind::InvalidInput.into()),
            },
        }
    }

    #[cfg(unix)]
    pub(crate) fn by_number(number: i32) -> io::Result<Listener> {
        listen!(tokio::signal::unix::signal(number.into()))
    }

    /// Like [`Listener::new`], but a signal that the process ignores, as under `nohup`, stays so.
    ///
    /// # Errors
    /// See [`Listener::new`].
    pub fn unless_ignored(signal: Signal) -> io::Result<Listener> {
        #[cfg(unix)]
        if is_ignored(signal as i32) {
            return Ok(Listener(Box::new(|_| Poll::Pending)));
        }
        Listener::new(signal)
    }

    /// Waits for the signal. Cancel safe.
    pub async fn recv(&mut self) {
        poll_fn(&mut self.0).await;
    }

    pub(crate) fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.0(cx).map(drop)
    }
}

/// Calls `handle` on a thread of its own for each SIGINT, SIGTERM and SIGHUP.
///
/// # Errors
/// Returns an error if the system refuses a handler or the thread.
pub fn on_termination(mut handle: impl FnMut() + Send + 'static) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let signals = [Signal::Interrupt, Signal::Terminate, Signal::HangUp];
    let mut listeners: Vec<Listener> = runtime
        .block_on(async { signals.into_iter().map(Listener::new).collect::<io::Result<_>>() })?;
    let forever = poll_fn(move |cx| {
        for Listener(poll) in &mut listeners {
            while poll(cx).is_ready() {
                handle();
            }
        }
        Poll::<()>::Pending
    });
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || runtime.block_on(forever))
        .map(drop)
}
