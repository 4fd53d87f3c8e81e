//! A job's processes on Unix.
//!
//! A descendant may have its own process group or session, as under `timeout` or `setsid`, so the
//! job is found by its parent links. On Linux this process is a subreaper, which keeps the links of
//! orphans. The daemons of earlier jobs are therefore its children too, and are told apart.
//!
//! Those links end with this process, and a SIGKILL of its group also takes the command. So the
//! watcher finds the rest by a mark in their environment, which `su` and `setsid` pass on.
//!
//! A job may run this program again, as in `lock /a -- rookeeper lock /b -- job`. That process
//! passes signals on by itself, so its descendants get only SIGKILL from here.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

use rustix::io::Errno;
use rustix::process::{self as system, Pid, WaitId, WaitIdOptions, WaitOptions};

use super::system::{Guard, detach, to_pid, to_raw};
use super::{JobSignal, unix_signals};
use crate::process::Process;
use crate::signal::Signal;

/// Asks for a child that has exited, without waiting and without reaping it.
const PEEK: WaitIdOptions =
    WaitIdOptions::EXITED.union(WaitIdOptions::NOHANG).union(WaitIdOptions::NOWAIT);

/// How long a command may take to stop after Ctrl-Z, and how often that is checked.
const SUSPEND_TIMEOUT: Duration = Duration::from_secs(1);
const SUSPEND_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A process that may not be signaled can keep forking.
const LISTINGS_MAX: usize = 20;

/// The variable that marks the processes of one job. Its value is random, because a process id may
/// have marked the daemon of an earlier job.
pub(super) const MARK_VARIABLE: &str = "ROOKEEPER_JOB_MARK";

/// How far below this process a listing goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    All,
    /// Not below another process of this program.
    UpToSupervisors,
}

/// The only guarded child of this process, with its descendants.
pub struct ProcessTree {
    guard: Guard,
    /// True if the child has its own process group. With a terminal, it stays in this process's
    /// group so that job control stops both.
    has_own_group: bool,
    earlier: EarlierProcesses,
}

/// The descendants that this process had before the job.
#[derive(Default)]
struct EarlierProcesses {
    ids: HashSet<Pid>,
    /// Their process groups, by which their later orphans are recognized.
    groups: HashSet<Pid>,
}

impl EarlierProcesses {
    fn find() -> EarlierProcesses {
        if peek_at_children().is_err_and(|error| error == Errno::CHILD) {
            return EarlierProcesses::default();
        }

        let mut ids: HashSet<Pid> = list_descendants(Reach::All, |_| true).into_iter().collect();
        ids.retain(|pid| !reap(*pid));
        let groups = ids.iter().filter_map(|pid| system::getpgid(Some(*pid)).ok());
        let groups = groups.filter(|group| *group != system::getpgrp()).collect();
        EarlierProcesses { ids, groups }
    }

    fn contains(&self, pid: Pid) -> bool {
        self.ids.contains(&pid)
            || system::getpgid(Some(pid)).is_ok_and(|group| self.groups.contains(&group))
    }
}

impl ProcessTree {
    /// Starts `command` through `spawn`, which returns the child and its id.
    ///
    /// # Errors
    /// Returns an error if the child cannot be started or guarded.
    pub fn start<C>(
        mut command: Command,
        spawn: impl FnOnce(Command) -> io::Result<(C, u32)>,
    ) -> io::Result<(C, ProcessTree)> {
        let has_own_group = !unix_signals::has_terminal();
        if has_own_group {
            detach(&mut command);
        }

        // An emulator may refuse this. Orphans are then found only through the process group.
        #[cfg(linux)]
        let _ = system::set_child_subreaper(Some(system::getpid()));
        let earlier = EarlierProcesses::find();

        let mark = RandomState::new().hash_one(std::process::id());
        command.env(MARK_VARIABLE, mark.to_string());

        let (child, id) = spawn(command)?;
        let guard = Guard::of_job(id, mark, has_own_group)?;
        Ok((child, ProcessTree { guard, has_own_group, earlier }))
    }

    /// Kills the command `id`, the processes with its `mark`, and their descendants. The watcher of
    /// a supervisor that is gone calls this.
    pub fn kill_abandoned(id: u32, mark: u64) {
        let Some(command) = to_pid(id) else { return };

        // All are stopped first: a process that dies or forks would hide others from the listing.
        let mut stopped = HashSet::new();
        for _ in 0..LISTINGS_MAX {
            let mut found = list_abandoned(command, mark);
            found.retain(|pid| stopped.insert(*pid));
            if found.is_empty() {
                break;
            }
            for pid in found {
                let _ = system::kill_process(pid, system::Signal::STOP);
            }
        }

        for pid in stopped {
            let _ = system::kill_process(pid, system::Signal::KILL);
        }
    }

    /// Lets the watcher kill the job after this time, unless this is called again. That works also
    /// while this process is stopped.
    pub fn set_deadline(&self, left: Duration) {
        self.guard.set_timer(left);
    }

    /// Sends a signal to all processes, once to each.
    pub fn send(&self, signal: Signal) {
        self.send_raw(to_raw(signal));
    }

    fn send_raw(&self, signal: system::Signal) {
        // List first: without a subreaper, the signal would make orphans that cannot be found.
        let group = self.has_own_group.then_some(self.guard.pid);
        let reach =
            if signal == system::Signal::KILL { Reach::All } else { Reach::UpToSupervisors };
        let others = self.descendants_outside(group, reach);

        // Errors are ignored, because the processes may have exited already.
        if let Some(group) = group {
            let _ = system::kill_process_group(group, signal);
        }
        for pid in others {
            let _ = system::kill_process(pid, signal);
        }
    }

    /// Passes on a signal that this process has received.
    pub fn forward(&self, signal: JobSignal) {
        match signal {
            // The terminal has already sent it to its foreground process group.
            JobSignal::Terminating(Signal::Interrupt) if !self.has_own_group => {
                self.send_to_background(system::Signal::INT);
            }
            JobSignal::Other(number)
                if !self.has_own_group && i32::from(number) == libc::SIGQUIT => {}
            JobSignal::Suspend => self.suspend(),
            JobSignal::Terminating(signal) => self.send(signal),
            // The command may give it a meaning, while it would kill the command's helpers.
            JobSignal::Other(number) if is_running(self.guard.pid) => {
                unix_signals::send(self.guard.pid.as_raw_nonzero().get(), number);
            }
            JobSignal::Other(_) | JobSignal::ChildExited => {}
        }
    }

    /// Stops the processes that the terminal has not reached, and then this one. A command that
    /// keeps running keeps its supervisor, or the session would expire under it.
    fn suspend(&self) {
        // SIGTSTP does nothing to a process in a session of its own.
        self.send_to_background(system::Signal::STOP);

        // The command may have exited, and left workers.
        let is_idle = || is_stopped(self.guard.pid) || !is_running(self.guard.pid);
        let started = Instant::now();
        while !is_idle() && started.elapsed() < SUSPEND_TIMEOUT {
            thread::sleep(SUSPEND_POLL_INTERVAL);
        }
        if is_idle() {
            JobSignal::suspend();
        }

        self.send_raw(system::Signal::CONT);
    }

    fn send_to_background(&self, signal: system::Signal) {
        for pid in self.descendants_outside(Some(system::getpgrp()), Reach::UpToSupervisors) {
            let _ = system::kill_process(pid, signal);
        }
    }

    /// Reaps orphaned descendants that have exited, so that they do not remain as zombies.
    pub fn reap_orphans(&self) {
        if cfg!(linux) && peek_at_children() == Ok(true) {
            for pid in list_descendants(Reach::All, |pid| Some(pid) != self.watcher())
                .into_iter()
                .filter(|pid| *pid != self.guard.pid)
            {
                reap(pid);
            }
        }
    }

    /// Reaps what earlier jobs have left behind. Call it only while no job runs.
    pub fn reap_leftovers() {
        while cfg!(linux) && matches!(system::wait(WaitOptions::NOHANG), Ok(Some(_))) {}
    }

    /// True if a descendant runs, after the child was waited for.
    #[must_use]
    pub fn has_survivors(&self) -> bool {
        self.reap_orphans();

        self.has_own_group && system::test_kill_process_group(self.guard.pid).is_ok()
            || !self.descendants_outside(None, Reach::All).is_empty()
    }

    /// True if a descendant runs in the command's process group, after the child was waited for.
    #[must_use]
    pub fn has_workers(&self) -> bool {
        self.reap_orphans();
        if self.has_own_group {
            return system::test_kill_process_group(self.guard.pid).is_ok();
        }

        let is_in_group = |pid| system::getpgid(Some(pid)) == Ok(system::getpgrp());
        self.descendants_outside(None, Reach::All).into_iter().any(is_in_group)
    }

    fn watcher(&self) -> Option<Pid> {
        self.guard.watcher.as_ref().map(Child::id).and_then(to_pid)
    }

    fn descendants_outside(&self, group: Option<Pid>, reach: Reach) -> Vec<Pid> {
        let watcher = self.watcher();
        let is_job =
            |pid| pid == self.guard.pid || Some(pid) != watcher && !self.earlier.contains(pid);

        let mut found = list_descendants(reach, is_job);
        if found.is_empty() && is_running(self.guard.pid) {
            // The listing has failed, as without `ps`.
            found.push(self.guard.pid);
        }
        found.retain(|pid| group.is_none() || system::getpgid(Some(*pid)).ok() != group);
        found
    }
}

/// Returns whether a child has exited, or `ECHILD` if there is none. That is cheaper than a listing.
fn peek_at_children() -> Result<bool, Errno> {
    system::waitid(WaitId::All, PEEK).map(|status| status.is_some())
}

/// Returns true if `pid` is a child that has not exited.
fn is_running(pid: Pid) -> bool {
    matches!(system::waitid(WaitId::Pid(pid), PEEK), Ok(None))
}

fn is_stopped(pid: Pid) -> bool {
    let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    matches!(system::waitid(WaitId::Pid(pid), options), Ok(Some(_)))
}

/// True if Linux shows that `pid` runs this program, in any version.
fn is_supervisor(pid: Pid) -> bool {
    let name = Process(pid.as_raw_nonzero().get().unsigned_abs()).name();
    !name.is_empty() && name == Process(std::process::id()).name()
}

/// Returns true if `pid` was a child that had exited.
fn reap(pid: Pid) -> bool {
    matches!(system::waitpid(Some(pid), WaitOptions::NOHANG), Ok(Some(_)))
}

/// Lists the children of this process that `is_wanted` accepts, with their descendants.
fn list_descendants(reach: Reach, is_wanted: impl Fn(Pid) -> bool) -> Vec<Pid> {
    list_descendants_of(&[system::getpid()], reach, is_wanted)
}

/// Lists the command and the processes that have this mark, with their descendants.
fn list_abandoned(command: Pid, mark: u64) -> Vec<Pid> {
    let mark = mark.to_string();
    let has_mark = |id: &u32| {
        Process(*id).environment().is_ok_and(|all| all.get(MARK_VARIABLE) == Some(&mark))
    };

    let ids = list_processes().unwrap_or_default().into_iter().map(|(_, id)| id);
    let mut found: Vec<Pid> = ids.filter(has_mark).filter_map(to_pid).collect();
    found.push(command);
    found.extend(list_descendants_of(&found, Reach::All, |_| true));
    found
}

fn list_descendants_of(roots: &[Pid], reach: Reach, is_wanted: impl Fn(Pid) -> bool) -> Vec<Pid> {
    let mut children: HashMap<Pid, Vec<Pid>> = HashMap::new();
    for (parent, id) in list_processes().unwrap_or_default() {
        if let Some((parent, pid)) = to_pid(parent).zip(to_pid(id)) {
            children.entry(parent).or_default().push(pid);
        }
    }

    let mut found: Vec<Pid> =
        roots.iter().filter_map(|root| children.remove(root)).flatten().collect();
    found.retain(|pid| is_wanted(*pid));
    let mut next = 0;
    while let Some(parent) = found.get(next) {
        if let Some(below) = children.remove(parent)
            && (reach == Reach::All || !is_supervisor(*parent))
        {
            found.extend(below);
        }
        next += 1;
    }
    found
}

/// The parent's id and the id of each process.
fn list_processes() -> io::Result<Vec<(u32, u32)>> {
    if cfg!(linux) {
        // The ids in the `/proc` of another namespace would name unrelated processes here.
        if fs::read_link("/proc/self")?.to_str() != Some(&std::process::id().to_string()) {
            return Err(io::ErrorKind::NotFound.into());
        }
        return Ok(Process::ids().filter_map(|id| Some((Process(id).parent()?, id))).collect());
    }

    let options = ["-A", "-o", "ppid=", "-o", "pid="];
    let ps = Command::new("/bin/ps").args(options).stdout(Stdio::piped()).spawn()?;
    let own_id = ps.id();
    let output = ps.wait_with_output()?;
    let parse = |line: &str| {
        let (parent, id) = line.trim().split_once(' ')?;
        Some((parent.parse().ok()?, id.trim().parse().ok().filter(|id| *id != own_id)?))
    };
    Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(parse).collect())
}
