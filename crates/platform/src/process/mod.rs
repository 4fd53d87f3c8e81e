//! This process, its children, and other processes.

mod child;
mod jps;
mod other;
#[cfg(linux)]
mod paths;
mod priority;
mod user;

use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[cfg(unix)]
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

pub use self::child::{
    Guard, JobSignal, JobSignals, ProcessTree, detach, exit_code, run_guarded, unread_output_bytes,
    was_killed,
};
pub use self::jps::JpsEntry;
pub use self::other::Process;
pub use self::priority::lower_thread_priority;
pub use self::user::become_owner_of;

/// Runs a program's `main` with as many open files as the system allows, as the JVM does.
#[cfg(unix)]
pub fn run_main(main: fn() -> ExitCode) -> ExitCode {
    /// macOS refuses an unlimited number, and always accepts this one.
    const OPEN_MAX: u64 = 10_240;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let set = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });
    // On failure, the old limit remains.
    let _ = set(maximum).or_else(|_| set(current.map(|it| it.max(OPEN_MAX))));
    main()
}

/// Runs a program's `main` with the stack size and the escape sequences of Unix.
#[cfg(windows)]
pub fn run_main(main: fn() -> ExitCode) -> ExitCode {
    crate::terminal::enable_escape_sequences();
    match std::thread::Builder::new().name("main".into()).stack_size(8 << 20).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => main(),
    }
}

/// A path that runs this program. On Linux, it works even after the file is replaced or removed, as
/// by a package upgrade, but only for this process and its direct children.
///
/// # Errors
/// Returns an error if the system does not know the program's path.
pub fn own_program() -> io::Result<PathBuf> {
    if cfg!(linux) { Ok("/proc/self/exe".into()) } else { std::env::current_exe() }
}

/// Keeps the children of this process from staying zombies: the orphans that it adopts as process 1,
/// and the jobs of a script that it has replaced.
///
/// All exit statuses are discarded, so a process that starts children itself must not call this.
#[cfg_attr(unix, allow(unsafe_code, reason = "rustix has no signal actions"))]
pub fn reap_adopted_children() {
    #[cfg(unix)]
    {
        // SAFETY: no handler is installed, and the call takes only numbers.
        unsafe { libc::signal(libc::SIGCHLD, libc::SIG_IGN) };

        // The kernel reaps only the children that exit from now on.
        ProcessTree::reap_leftovers();
    }
}

/// The limit on open files, if there is one.
#[must_use]
pub fn open_files_max() -> Option<u64> {
    cfg_select! {
        unix => getrlimit(Resource::Nofile).current,
        _ => None,
    }
}

/// The number of open files, on Unix.
#[must_use]
pub fn open_files() -> Option<u64> {
    let entries = cfg!(unix).then(|| fs::read_dir("/dev/fd"))?.ok()?;
    // Reading the directory uses one descriptor itself.
    Some(entries.count().saturating_sub(1) as u64)
}

/// The CPU time that this process has used.
#[must_use]
pub fn cpu_time() -> Duration {
    cfg_select! {
        unix => {
            use rustix::time::{ClockId, clock_gettime};
            clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
        }
        _ => crate::windows::cpu_time(),
    }
}

/// True if Linux shows that a thread other than the caller runs or waits for a CPU.
#[must_use]
pub fn has_runnable_thread() -> bool {
    let Some(Ok(threads)) = cfg!(linux).then(|| fs::read_dir("/proc/self/task")) else {
        return false;
    };
    let stats = threads.flatten().filter_map(|it| fs::read_to_string(it.path().join("stat")).ok());
    // The state follows the name, which is in parentheses. The caller is always running.
    stats.filter(|stat| stat.rsplit_once(") ").is_some_and(|it| it.1.starts_with('R'))).count() > 1
}
