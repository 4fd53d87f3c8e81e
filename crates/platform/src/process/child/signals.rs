//! The signals of a process that supervises a job, none of which may end or stop it by default.

use std::future::poll_fn;
use std::io;
use std::task::Poll;

use crate::signal::{Listener, Signal};

/// A signal that the supervisor of a job has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobSignal {
    /// SIGHUP, SIGINT or SIGTERM.
    Terminating(Signal),
    /// Another signal whose default is to end the process, by its number.
    Other(u8),
    /// SIGTSTP at a terminal. Answer it with [`JobSignal::suspend`].
    Suspend,
    /// SIGCHLD.
    ChildExited,
}

impl JobSignal {
    /// Stops this process as SIGTSTP does by default, and returns when it is continued.
    pub fn suspend() {
        #[cfg(unix)]
        super::unix_signals::stop_self();
    }
}

/// The handlers of all these signals. Create it within a tokio runtime, before any other thread.
pub struct JobSignals(Vec<(JobSignal, Listener)>);

impl JobSignals {
    /// Installs the handlers.
    ///
    /// # Errors
    /// Returns an error if the system refuses that of a terminating signal.
    pub fn listen() -> io::Result<JobSignals> {
        let terminating = [
            (Signal::Interrupt, Listener::new(Signal::Interrupt)?),
            (Signal::Terminate, Listener::new(Signal::Terminate)?),
            (Signal::HangUp, Listener::unless_ignored(Signal::HangUp)?),
        ];
        let listeners =
            terminating.into_iter().map(|(signal, it)| (JobSignal::Terminating(signal), it));

        #[cfg(unix)]
        let listeners = listeners.chain(super::unix_signals::intercept_others());
        Ok(JobSignals(listeners.collect()))
    }

    /// Waits for a signal. Cancel safe.
    pub async fn recv(&mut self) -> JobSignal {
        poll_fn(|cx| {
            let mut listeners = self.0.iter_mut();
            let received =
                listeners.find_map(|(signal, it)| it.poll_recv(cx).is_ready().then_some(*signal));
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
