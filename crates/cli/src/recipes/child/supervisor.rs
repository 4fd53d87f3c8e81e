//! Decides when a command's processes get which signal, and when the last of them is gone.
//!
//! # Invariants
//! - The caller releases its lock only after `run` returns. Once the job is told to stop, that is
//!   after all its descendants have exited.
//! - If a command ends by itself, the job lasts until its process group is empty. Other descendants
//!   are daemons, and are left alone.
//! - If this process is stopped, the watcher kills the job when the session can expire.
//! - A signal is the command's to interpret: it may reload, or take long to shut down. Its grace
//!   period begins only when it has exited, or with SIGTERM if `--grace` is given.

use std::ffi::OsString;
use std::future::pending;
use std::pin::pin;
use std::process::ExitStatus;
use std::time::Duration;

use futures_util::FutureExt;
use platform::process::{JobSignal, ProcessTree, exit_code, was_killed};
use platform::signal::Signal;
use rookeeper_client::Client;
use tokio::time::{Instant, sleep};

use super::running::RunningChild;
use super::{ChildExit, ChildIo};
use crate::recipes::context::CommandContext;
use crate::recipes::output::report_without_blocking;
use crate::recipes::to_message;

/// The default of `--grace`.
const GRACE: Duration = Duration::from_secs(10);

/// A job that is cut off is stopped when one part in this many of the session timeout is left. The
/// client leaves a silent server after two thirds, so it has as long to find another.
const TIMEOUT_PARTS: u32 = 6;

/// How often orphaned descendants are reaped.
const REAP_INTERVAL: Duration = Duration::from_secs(1);

/// How often to check whether a job that is being stopped has ended.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long processes may survive SIGKILL, or the command, before that is reported.
const SURVIVOR_NOTICE_DELAY: Duration = Duration::from_secs(2);

const WORKERS_LEFT: &str = "the command has exited; waiting for the rest of its process group, which a \
    daemon can leave with setsid";

const NO_CONTACT: &str =
    "the session is about to expire; stopping the command before another client takes over";

/// What happens to a job that is lost or signaled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StopPolicy {
    /// SIGKILL follows after the default grace period, or when the session can expire.
    KillBeforeExpiry,
    /// SIGKILL follows after `--grace`.
    KillAfter(Duration),
    /// `--no-kill`: a loss is only reported, and a signaled job may take as long as it needs.
    Wait,
    /// The job holds nothing exclusive, so its descendants do not matter.
    Leave,
}

pub(super) struct Supervisor<'c> {
    context: &'c CommandContext,
    client: Client,
    policy: StopPolicy,
    is_lost: bool,
    /// True once the job has got SIGTERM. Many programs take a second one as an order to abort.
    is_terminated: bool,
    /// True once all processes have got a terminating signal.
    has_terminating_signal: bool,
    /// True once the command alone has got another signal.
    has_other_signal: bool,
    /// When the grace period began.
    stopping_since: Option<Instant>,
    /// When SIGKILL was sent first.
    killed_at: Option<Instant>,
    has_reported_survivors: bool,
    /// When the command has exited.
    exited_at: Option<Instant>,
    has_reported_workers: bool,
    /// A terminating signal that arrived after the command had exited, while its workers still ran.
    /// It gives the exit code, because the command's own would hide that their work is incomplete.
    interruption: Option<Signal>,
}

impl<'c> Supervisor<'c> {
    pub(super) fn new(context: &'c CommandContext, policy: StopPolicy) -> Supervisor<'c> {
        Supervisor {
            context,
            client: context.sessions.client(),
            policy,
            is_lost: false,
            is_terminated: false,
            has_terminating_signal: false,
            has_other_signal: false,
            stopping_since: None,
            killed_at: None,
            has_reported_survivors: false,
            exited_at: None,
            has_reported_workers: false,
            interruption: None,
        }
    }

    pub(super) async fn run(
        mut self,
        command: &[OsString],
        environment: &[(&str, String)],
        child_io: ChildIo,
        lost: impl Future<Output = &'static str>,
    ) -> Result<ChildExit, String> {
        self.warn_of_overlap();

        // This process may have been paused since it acquired the lock.
        let mut loss = pin!(self.wait_for_loss(lost));
        if let Some(reason) = loss.as_mut().now_or_never() {
            report_without_blocking(reason);
            return Ok(ChildExit::Lost);
        }

        let mut job = RunningChild::start(command, environment, child_io).map_err(to_message)?;
        let (mut signals, _forwarding) = self.context.forward_signals();
        let mut exit = None;
        let status = loop {
            if let Some(left) = self.time_until_deadline() {
                job.tree.set_deadline(left);
            }

            // A signal or a loss comes before the exit that it may have caused.
            tokio::select! {
                biased;
                reason = &mut loss, if !self.is_lost => self.handle_loss(&job.tree, reason),
                Some(signal) = signals.recv() => self.handle_signal(&job.tree, signal),
                status = job.child.wait(), if exit.is_none() => {
                    self.handle_exit(&job.tree, *exit.insert(status.map_err(to_message)?));
                }
                () = sleep(self.poll_interval()) => job.tree.reap_orphans(),
            }

            self.kill_if_due(&job.tree);
            if let Some(status) = exit
                && !self.has_processes_left(&job.tree)
            {
                break status;
            }
        };

        job.tree.reap_orphans();
        job.drain_output(signals.recv()).await?;

        let code = self.interruption.map_or_else(|| exit_code(status), Signal::exit_code);
        Ok(if self.is_lost { ChildExit::Lost } else { ChildExit::Exited(code) })
    }

    /// True if the job goes on, although its command has exited.
    fn has_processes_left(&mut self, tree: &ProcessTree) -> bool {
        if self.stopping_since.is_some() {
            return tree.has_survivors();
        }
        if self.policy == StopPolicy::Leave || !tree.has_workers() {
            return false;
        }

        if self.exited_at.is_some_and(|at| at.elapsed() > SURVIVOR_NOTICE_DELAY)
            && !std::mem::replace(&mut self.has_reported_workers, true)
        {
            report_without_blocking(WORKERS_LEFT);
        }
        true
    }

    /// When the watcher is to kill the job. A `--grace` that has begun may last longer than the
    /// session. With less than the notice left, this process is about to stop the job itself.
    fn time_until_deadline(&self) -> Option<Duration> {
        let until_kill = self.time_until_kill().unwrap_or_else(|| Self::notice(&self.client));
        self.stops_job().then(|| self.client.time_until_expiry().max(until_kill))
    }

    /// The time that a job has between SIGTERM and the session's deadline.
    fn notice(client: &Client) -> Duration {
        client.session_timeout() / TIMEOUT_PARTS
    }

    fn warn_of_overlap(&self) {
        let notice = Self::notice(&self.client);
        if let StopPolicy::KillAfter(grace) = self.policy
            && grace > notice
            && !self.context.has_warned_of_overlap.replace(true)
        {
            report_without_blocking(&format!(
                "--grace {} can overlap with the next holder, which may start {:.1} s after \
                 SIGTERM if this process is cut off; a session timeout of {} s avoids that",
                grace.as_secs_f64(),
                notice.as_secs_f32(),
                grace.saturating_mul(TIMEOUT_PARTS).as_secs_f64(),
            ));
        }
    }

    /// Returns the reason to stop the job: that of `lost`, or that the session is about to expire.
    fn wait_for_loss<F: Future<Output = &'static str>>(
        &self,
        lost: F,
    ) -> impl Future<Output = &'static str> + use<F> {
        let client = self.client.clone();
        let stops_job = self.stops_job();
        let no_contact = async move {
            if !stops_job {
                return pending().await;
            }
            while let Some(margin) = client.time_until_expiry().checked_sub(Self::notice(&client)) {
                sleep(margin + Duration::from_millis(1)).await;
            }
        };

        async {
            tokio::select! {
                biased;
                reason = lost => reason,
                () = no_contact => NO_CONTACT,
            }
        }
    }

    fn stops_job(&self) -> bool {
        matches!(self.policy, StopPolicy::KillBeforeExpiry | StopPolicy::KillAfter(_))
    }

    fn handle_loss(&mut self, tree: &ProcessTree, reason: &str) {
        self.is_lost = true;
        if self.stops_job() {
            self.terminate(tree);
            self.begin_grace();
        }
        report_without_blocking(reason);
    }

    fn handle_signal(&mut self, tree: &ProcessTree, signal: JobSignal) {
        tree.forward(signal);

        self.has_other_signal |= matches!(signal, JobSignal::Other(_));
        let JobSignal::Terminating(signal) = signal else { return };
        self.has_terminating_signal = true;
        self.is_terminated |= signal == Signal::Terminate;

        if self.exited_at.is_some() && self.stopping_since.is_none() {
            self.interruption = Some(signal);
        }

        let has_grace = matches!(self.policy, StopPolicy::KillAfter(_));
        if self.exited_at.is_some() || signal == Signal::Terminate && has_grace {
            self.begin_grace();
        }
    }

    fn handle_exit(&mut self, tree: &ProcessTree, status: ExitStatus) {
        if self.policy == StopPolicy::Leave {
            return;
        }
        self.exited_at = Some(Instant::now());

        if self.is_terminated || self.has_terminating_signal {
            self.begin_grace();
        } else if was_killed(status) || self.has_other_signal && !status.success() {
            self.terminate(tree);
            self.begin_grace();
        }
    }

    fn terminate(&mut self, tree: &ProcessTree) {
        if !std::mem::replace(&mut self.is_terminated, true) {
            tree.send(Signal::Terminate);
        }
    }

    fn begin_grace(&mut self) {
        self.stopping_since.get_or_insert_with(Instant::now);
    }

    /// Returns `None` unless SIGKILL is scheduled.
    fn time_until_kill(&self) -> Option<Duration> {
        let elapsed = self.stopping_since?.elapsed();
        match self.policy {
            StopPolicy::KillAfter(grace) => Some(grace.saturating_sub(elapsed)),
            StopPolicy::KillBeforeExpiry => {
                let grace = GRACE.max(Self::notice(&self.client));
                Some(grace.saturating_sub(elapsed).min(self.client.time_until_expiry()))
            }
            StopPolicy::Wait | StopPolicy::Leave => None,
        }
    }

    fn poll_interval(&self) -> Duration {
        let has_just_exited = self.exited_at.is_some() && !self.has_reported_workers;
        let is_ending = self.stopping_since.is_some() || has_just_exited;
        if !is_ending || self.has_reported_survivors {
            // The watcher's deadline must be renewed well within the session timeout.
            return REAP_INTERVAL.min(Self::notice(&self.client).max(STOP_POLL_INTERVAL));
        }

        let until_kill = self.time_until_kill().filter(|_| self.killed_at.is_none());
        until_kill.map_or(STOP_POLL_INTERVAL, |time| time.min(STOP_POLL_INTERVAL))
    }

    /// SIGKILL is repeated, because a process may have forked since the last listing.
    fn kill_if_due(&mut self, tree: &ProcessTree) {
        if self.killed_at.is_none() && self.time_until_kill() != Some(Duration::ZERO) {
            return;
        }
        tree.send(Signal::Kill);

        let killed_at = self.killed_at.get_or_insert_with(Instant::now);
        if killed_at.elapsed() > SURVIVOR_NOTICE_DELAY
            && !std::mem::replace(&mut self.has_reported_survivors, true)
        {
            report_without_blocking(
                "waiting for processes that SIGKILL did not end; they may belong to another user",
            );
        }
    }
}
