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
    spawn_signal_thread(Listener::new, move |_| handle())
}

fn spawn_signal_thread(
    listen: fn(Signal) -> io::Result<Listener>,
    mut handle: impl FnMut(Signal) + Send + 'static,
) -> io::Result<()> {
    // The handlers are installed on this thread, so that they are in place when it continues.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut listeners = Vec::new();
    for signal in [Signal::Interrupt, Signal::Terminate, Signal::HangUp] {
        let _context = runtime.enter();
        listeners.push((signal, listen(signal)?));
    }

    let forever = poll_fn(move |cx| {
        for (signal, listener) in &mut listeners {
            while listener.poll_recv(cx).is_ready() {
                handle(*signal);
            }
        }
        Poll::<()>::Pending
    });

    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || runtime.block_on(forever))
        .map(drop)
}

/// Postpones the end of the process by SIGINT, SIGTERM or SIGHUP, so that it can clean up first.
/// Dropping this ends the process if such a signal has come.
#[cfg(unix)]
pub struct DeferredTermination(std::sync::mpsc::Receiver<Signal>);

#[cfg(unix)]
impl DeferredTermination {
    /// Signals within this time count as one, because `timeout` sends each signal twice.
    const REPEAT_WINDOW: std::time::Duration = std::time::Duration::from_millis(500);

    /// Calls `notify` on another thread at the first signal. A second one ends the process at once.
    ///
    /// # Errors
    /// Returns an error if the system refuses a handler or the thread.
    pub fn install(notify: impl Fn() + Send + 'static) -> io::Result<DeferredTermination> {
        let (sender, received) = std::sync::mpsc::sync_channel(1);
        let mut first_at: Option<std::time::Instant> = None;

        spawn_signal_thread(Listener::unless_ignored, move |signal| {
            if let Some(first_at) = first_at {
                if first_at.elapsed() >= Self::REPEAT_WINDOW {
                    terminate_by(signal);
                }
                return;
            }

            first_at = Some(std::time::Instant::now());
            match sender.send(signal) {
                Ok(()) => notify(),
                // The guard was dropped, so nothing is left to clean up.
                Err(_) => terminate_by(signal),
            }
        })?;
        Ok(DeferredTermination(received))
    }
}

#[cfg(unix)]
impl Drop for DeferredTermination {
    fn drop(&mut self) {
        if let Ok(signal) = self.0.try_recv() {
            terminate_by(signal);
        }
    }
}

/// Ends the process by the signal itself. After a mere exit code, a shell would continue its loop.
#[allow(unsafe_code, reason = "rustix has no signal actions")]
pub fn terminate_by(signal: Signal) -> ! {
    #[cfg(unix)]
    // SAFETY: no handler is installed, and the calls take only numbers.
    unsafe {
        libc::signal(signal as i32, libc::SIG_DFL);
        libc::raise(signal as i32);
    }

    // Process 1 survives a signal without a handler.
    std::process::exit(signal.exit_code().into());
}
