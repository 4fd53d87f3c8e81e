//! Reports the server's state to systemd, in the protocol of `sd_notify(3)`.
//!
//! # Invariants
//! - `READY=1` means that the data is loaded and the ports are open. It does not wait for a quorum;
//!   otherwise the first member of an ensemble could not finish its start.
//! - `WATCHDOG=1` is sent only after a [`LivenessProbe`] has succeeded.
//! - No send blocks, and no failed send stops the server.

use std::convert::Infallible;
use std::ffi::OsStr;
use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use node::ServerMode;
use platform::socket::DatagramSender;
use storage::Progress;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::liveness::LivenessProbe;

/// Time that each report of loading progress adds to the start timeout. A load that has stopped
/// making progress still times out.
const START_EXTENSION_US: u32 = 300_000_000;

/// Backoff before a status that could not be sent is sent again.
const RESEND_BACKOFF: Duration = Duration::from_millis(250);

/// Pings per watchdog timeout. The core may stall for all but one of these intervals.
const PINGS_PER_TIMEOUT: u32 = 4;

/// The notification socket of the service manager that started this process.
pub(super) struct ServiceManager {
    socket: DatagramSender,
    watchdog_timeout: Option<Duration>,
    /// True while sends fail, so that only the first failure is logged.
    is_failing: AtomicBool,
}

impl ServiceManager {
    /// Returns `None` if `NOTIFY_SOCKET` is unset, or unusable, which is logged.
    pub(super) fn from_env() -> Option<ServiceManager> {
        let name = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty())?;
        let opened = ServiceManager::open(&name).inspect_err(|error| {
            let name = name.display();
            tracing::warn!(%name, %error, "cannot use NOTIFY_SOCKET; systemd is not notified");
        });
        opened.ok()
    }

    fn open(name: &OsStr) -> io::Result<ServiceManager> {
        let socket = DatagramSender::open(name)?;
        let watchdog_timeout = watchdog_timeout();
        let is_failing = AtomicBool::new(false);
        Ok(ServiceManager { socket, watchdog_timeout, is_failing })
    }

    /// Shows the progress of loading the data, and extends the start timeout.
    pub(super) fn report_progress(&self, progress: Progress) {
        let status = match progress {
            Progress::Snapshot { read, of } => format!("loading snapshot: {read} of {of} bytes"),
            Progress::Log { txns, .. } => format!("replaying transaction log: {txns} transactions"),
            Progress::Saving { written } => format!("writing snapshot: {written} bytes"),
        };
        let extension = format!("EXTEND_TIMEOUT_USEC={START_EXTENSION_US}");
        self.send(&[&format!("STATUS={status}"), &extension]);
    }

    /// Reports that the server is ready, and then its mode and liveness until the future is dropped.
    pub(super) async fn report_serving(
        &self,
        modes: watch::Receiver<ServerMode>,
        probe: &LivenessProbe,
    ) -> Infallible {
        tokio::join!(self.report_modes(modes), self.ping_watchdog(probe));
        std::future::pending().await
    }

    pub(super) fn report_stopping(&self) {
        self.send(&["STOPPING=1", "STATUS=shutting down"]);
    }

    async fn report_modes(&self, mut modes: watch::Receiver<ServerMode>) {
        let mut ready = Some("READY=1");
        loop {
            let status = format!("STATUS={}", describe_mode(*modes.borrow_and_update()));
            let states: Vec<_> = ready.into_iter().chain([&*status]).collect();
            if !self.send(&states) {
                sleep(RESEND_BACKOFF).await;
                continue;
            }

            ready = None;
            if modes.changed().await.is_err() {
                return;
            }
        }
    }

    async fn ping_watchdog(&self, probe: &LivenessProbe) {
        let Some(watchdog_timeout) = self.watchdog_timeout else { return };
        let interval = watchdog_timeout / PINGS_PER_TIMEOUT;

        loop {
            let mut probing = pin!(probe.run());
            if timeout(interval, &mut probing).await.is_err() {
                tracing::warn!(
                    waited_ms = interval.as_millis(),
                    watchdog_timeout_ms = watchdog_timeout.as_millis(),
                    "liveness probe unanswered; systemd ends this server unless it recovers"
                );
                // The watchdog is the deadline of this wait.
                probing.await;
            }

            self.send(&["WATCHDOG=1"]);
            sleep(interval).await;
        }
    }

    /// Sends one datagram, and returns true on success.
    fn send(&self, states: &[&str]) -> bool {
        let message: String = states.iter().map(|state| format!("{state}\n")).collect();
        let sent = self.socket.send(message.as_bytes());
        let was_failing = self.is_failing.swap(sent.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (&sent, was_failing) {
            tracing::warn!(%error, "failed to notify systemd; check NOTIFY_SOCKET");
        }
        sent.is_ok()
    }
}

/// Returns the watchdog's timeout, unless the watchdog is off or meant for another process.
fn watchdog_timeout() -> Option<Duration> {
    for name in ["WATCHDOG_USEC", "WATCHDOG_PID"] {
        let Some(value) = std::env::var_os(name) else { continue };
        let number = value.to_str().and_then(|text| text.parse::<u64>().ok());
        if number.is_none_or(|number| number == 0) {
            let value = value.display();
            tracing::warn!(%value, "{name} is not a positive number; the watchdog is not pinged");
            return None;
        }
    }

    let number = |name| std::env::var(name).ok()?.parse::<u64>().ok();
    let is_ours = number("WATCHDOG_PID").is_none_or(|pid| pid == u64::from(std::process::id()));
    number("WATCHDOG_USEC").filter(|_| is_ours).map(Duration::from_micros)
}

fn describe_mode(mode: ServerMode) -> &'static str {
    match mode {
        ServerMode::Standalone => "standalone",
        ServerMode::Looking => "looking for a leader; not serving",
        ServerMode::ReadOnly => "read-only; looking for a leader",
        ServerMode::Leading => "leader",
        ServerMode::Following => "follower",
        ServerMode::Observing => "observer",
    }
}
