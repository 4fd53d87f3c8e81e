//! Lets background work give way to a server on the same machine.

#![allow(unsafe_code, reason = "rustix has neither I/O nor thread priorities")]

/// Lowers the CPU priority of the calling thread for good, and on Linux its I/O priority too. The
/// thread still advances on a busy machine. If the system refuses, the priority stays.
///
/// A server must not call this: the system call filter of its systemd unit forbids it.
pub fn lower_thread_priority() {
    lower();
}

#[cfg(linux)]
fn lower() {
    /// Leaves a tenth of a CPU that an ordinary thread also wants.
    const NICE_INCREMENT: libc::c_int = 10;
    const IOPRIO_WHO_PROCESS: libc::c_long = 1;
    const THIS_THREAD: libc::c_long = 0;
    const CLASS_SHIFT: u32 = 13;
    const IDLE_CLASS: libc::c_long = 3;
    /// The lowest level of the best-effort class. The idle class can starve.
    const LOWEST_BEST_EFFORT: libc::c_long = (2 << CLASS_SHIFT) | 7;

    // SAFETY: the calls take only numbers.
    unsafe {
        libc::nice(NICE_INCREMENT);

        // An operator's `ionice -c 3` is lower still.
        let current = libc::syscall(libc::SYS_ioprio_get, IOPRIO_WHO_PROCESS, THIS_THREAD);
        if current >> CLASS_SHIFT != IDLE_CLASS {
            libc::syscall(
                libc::SYS_ioprio_set,
                IOPRIO_WHO_PROCESS,
                THIS_THREAD,
                LOWEST_BEST_EFFORT,
            );
        }
    }
}

/// Outside Linux, `nice` would slow all threads, and so a session's pings.
#[cfg(all(unix, not(linux)))]
fn lower() {
    // SAFETY: zeros are a valid `sched_param`, which outlives the call.
    unsafe {
        let mut parameters: libc::sched_param = std::mem::zeroed();
        parameters.sched_priority = libc::sched_get_priority_min(libc::SCHED_OTHER);
        libc::pthread_setschedparam(libc::pthread_self(), libc::SCHED_OTHER, &raw const parameters);
    }
}

#[cfg(windows)]
fn lower() {
    use windows_sys::Win32::System::Threading::{
        GetCurrentThread, SetThreadPriority, THREAD_PRIORITY_BELOW_NORMAL,
    };

    // SAFETY: the handle of the current thread is always valid.
    unsafe { SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_BELOW_NORMAL) };
}

#[cfg(all(test, linux))]
mod tests {
    use rustix::process::getpriority_process;

    #[test]
    fn only_the_calling_thread_gets_a_lower_priority() {
        let before = getpriority_process(None).unwrap();
        let worker = std::thread::spawn(|| {
            super::lower_thread_priority();
            getpriority_process(None).unwrap()
        });

        assert_eq!(worker.join().unwrap(), (before + 10).min(19));
        assert_eq!(getpriority_process(None).unwrap(), before);
    }
}
