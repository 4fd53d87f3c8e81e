//! Runs the members of `rookeeper ensemble` and applies requests to them.

use std::io::{self, IsTerminal};
use std::process::ExitStatus;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use command::{eprint_line, outln};
use platform::signal::Signal;

use super::control::{Action, Control, Request};
use super::member::Member;

/// How often the members are checked for an exit.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts all members, the `delayed` ones once there is a `quorum`. Returns when all have exited.
///
/// # Errors
/// If a member fails to start, or all of them exit without a request to shut down.
pub(super) fn supervise(
    members: &mut [Member],
    control: &Control,
    delayed: &[u16],
    quorum: &Receiver<()>,
) -> io::Result<()> {
    for id in delayed {
        outln!("server {id} waits for a quorum with the voters of the last run");
    }
    let outcome =
        members.iter_mut().filter(|it| !delayed.contains(&it.id)).try_for_each(Member::start);
    let outcome = outcome.and_then(|()| run_until_shutdown(members, control, quorum));

    stop_all(members, Signal::Terminate);
    while members.iter().any(Member::is_running) {
        // A second Ctrl-C does not wait for snapshots.
        if control.next(POLL_INTERVAL) == Some(Request::Shutdown) {
            stop_all(members, Signal::Kill);
        }
        members.iter_mut().try_for_each(|member| member.reap().map(drop))?;
    }
    outcome
}

fn run_until_shutdown(
    members: &mut [Member],
    control: &Control,
    quorum: &Receiver<()>,
) -> io::Result<()> {
    // After the last exit, a user at a terminal or a script that sends requests may start more.
    let mut is_controlled = io::stdin().is_terminal();
    while is_controlled || members.iter().any(Member::is_running) {
        let request = control.next(POLL_INTERVAL);
        members.iter_mut().try_for_each(handle_exit)?;
        if quorum.try_recv().is_ok() {
            members.iter_mut().filter(|it| it.starts == 0).try_for_each(Member::start)?;
        }

        match request {
            Some(Request::Shutdown) => return Ok(()),
            Some(Request::Member(action, id)) => {
                is_controlled = true;
                match members.iter_mut().find(|member| member.id == id) {
                    Some(member) => apply(action, member)?,
                    None => eprint_line(&format!("no server {id}; ids are 1 to {}", members.len())),
                }
            }
            None => {}
        }
    }
    Err(io::Error::other("all servers have exited; their last output is above"))
}

fn handle_exit(member: &mut Member) -> io::Result<()> {
    let Some(status) = member.reap()? else { return Ok(()) };
    let id = member.id;
    if std::mem::take(&mut member.is_restarting) {
        return member.start();
    }
    if member.starts == 1 && is_startup_failure(status) {
        return Err(io::Error::other(format!("server {id} failed to start; see its output above")));
    }
    outln!("to start it again, type: start {id}");
    Ok(())
}

/// True for the exit codes of a taken port, a bad configuration or data directory, and a missing
/// program.
fn is_startup_failure(status: ExitStatus) -> bool {
    matches!(status.code(), Some(1..=3 | 126 | 127))
}

fn apply(action: Action, member: &mut Member) -> io::Result<()> {
    match (action, member.is_running()) {
        (Action::Start | Action::Restart, false) => member.start()?,
        (Action::Start, true) if member.is_stopping() => member.is_restarting = true,
        (Action::Start, true) => eprint_line(&format!("server {} is already running", member.id)),
        (Action::Restart, true) => {
            member.stop(Signal::Terminate);
            member.is_restarting = true;
        }
        (Action::Stop, true) => member.stop(Signal::Terminate),
        (Action::Kill, true) => member.stop(Signal::Kill),
        (Action::Stop | Action::Kill, false) => {
            eprint_line(&format!("server {} is not running", member.id));
        }
    }
    Ok(())
}

fn stop_all(members: &mut [Member], signal: Signal) {
    for member in members {
        member.stop(signal);
    }
}
