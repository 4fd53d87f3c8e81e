//! Signal masks and actions, for a supervisor that must outlive its job.

#![allow(unsafe_code, reason = "rustix has no masks, actions or real-time signals")]

use std::fs::File;
use std::ptr::null_mut;

use libc::c_int;

use super::JobSignal;
use crate::signal::{Listener, is_ignored};

/// The signals of POSIX that end a process by default, apart from terminating signals and faults.
const FATAL: [c_int; 11] = [
    libc::SIGQUIT,
    libc::SIGTRAP,
    libc::SIGABRT,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGALRM,
    libc::SIGXCPU,
    libc::SIGXFSZ,
    libc::SIGVTALRM,
    libc::SIGPROF,
    libc::SIGSYS,
];

/// These cannot have a handler that returns, so they are blocked. On Linux, a real fault still ends
/// the process. Other systems leave that undefined.
const FAULTS: &[c_int] =
    if cfg!(linux) { &[libc::SIGILL, libc::SIGBUS, libc::SIGFPE, libc::SIGSEGV] } else { &[] };

/// Without a terminal, these would stop the supervisor and leave the job running.
const JOB_CONTROL: &[c_int] = &[libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU];

pub(super) fn has_terminal() -> bool {
    File::open("/dev/tty").is_ok()
}

/// Blocks or handles every signal that would end or stop this process, except the terminating ones.
pub(super) fn intercept_others() -> Vec<(JobSignal, Listener)> {
    let numbers = FATAL.into_iter();
    #[cfg(linux)]
    let numbers = numbers
        .chain([libc::SIGSTKFLT, libc::SIGIO, libc::SIGPWR])
        .chain(libc::SIGRTMIN()..=libc::SIGRTMAX());
    let mut signals: Vec<(JobSignal, c_int)> = numbers
        .filter_map(|number| Some((JobSignal::Other(number.try_into().ok()?), number)))
        .collect();

    change_mask(libc::SIG_BLOCK, FAULTS);
    if has_terminal() {
        signals.push((JobSignal::Suspend, libc::SIGTSTP));
    } else {
        change_mask(libc::SIG_BLOCK, JOB_CONTROL);
    }

    // An ignored signal stays so for the job too. An emulator may reserve a signal for itself.
    signals.retain(|(_, number)| !is_ignored(*number));
    // If this one stayed ignored, the system would discard the job's exit status.
    signals.push((JobSignal::ChildExited, libc::SIGCHLD));

    let listen = |(signal, number)| Some((signal, Listener::by_number(number).ok()?));
    signals.into_iter().filter_map(listen).collect()
}

/// Undoes the blocking of [`intercept_others`], which a child inherits.
pub(super) fn unblock() {
    change_mask(libc::SIG_UNBLOCK, &[FAULTS, JOB_CONTROL].concat());
}

fn change_mask(how: c_int, numbers: &[c_int]) {
    // SAFETY: the set is initialized before its use, and the old mask may be null.
    unsafe {
        let mut set: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&raw mut set);
        for number in numbers {
            libc::sigaddset(&raw mut set, *number);
        }
        libc::pthread_sigmask(how, &raw const set, null_mut());
    }
}

/// Unlike SIGSTOP, the default action of SIGTSTP does nothing where no shell could continue the
/// process.
pub(super) fn stop_self() {
    // SAFETY: all zeros are the default action, and the handler is restored as it was.
    unsafe {
        let default: libc::sigaction = std::mem::zeroed();
        let mut handler: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGTSTP, &raw const default, &raw mut handler);
        libc::raise(libc::SIGTSTP);
        libc::sigaction(libc::SIGTSTP, &raw const handler, null_mut());
    }
}

/// Sends any signal to one process, which may have exited already.
pub(super) fn send(id: c_int, number: u8) {
    // SAFETY: the call takes no pointer.
    unsafe { libc::kill(id, number.into()) };
}
