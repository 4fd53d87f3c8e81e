//! jemalloc and its options (decision 0005). Other systems than Linux keep their own allocator.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

#[cfg(target_os = "linux")]
pub(crate) use self::huge_pages::settle_huge_pages;
#[cfg(target_os = "linux")]
use self::jemalloc::control;

const DECAY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs `work` while a background thread returns freed memory to the system and calls
/// `every_second`.
///
/// jemalloc runs its decay only during allocation, so an idle server would keep its memory. With
/// jemalloc's own background thread, the largest blocks would no longer be released immediately.
pub(crate) fn with_decay_thread<R>(every_second: fn(), work: impl FnOnce() -> R) -> R {
    thread::scope(|scope| {
        let (_running, ended) = channel::<()>();
        let decay_loop = move || {
            while ended.recv_timeout(DECAY_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                control(c"arena.4096.decay");
                every_second();
            }
        };
        if let Err(error) =
            thread::Builder::new().name("memory".into()).spawn_scoped(scope, decay_loop)
        {
            tracing::warn!(%error, "failed to start the allocator's background thread");
        }

        work()
    })
}

/// Returns all freed memory to the system now.
pub(crate) fn purge() {
    control(c"arena.4096.purge");
}

#[cfg(not(target_os = "linux"))]
fn control(_name: &std::ffi::CStr) {}

#[cfg(not(target_os = "linux"))]
pub(crate) fn settle_huge_pages(_is_server: bool) {}

#[cfg(target_os = "linux")]
mod jemalloc {
    use std::ffi::{CStr, c_char};
    use std::ptr::null_mut;

    use tikv_jemallocator::Jemalloc;

    #[global_allocator]
    static ALLOCATOR: Jemalloc = Jemalloc;

    /// jemalloc reads its default options from this symbol; `_RJEM_MALLOC_CONF` overrides them.
    /// They are set in the source so that they apply however the binary is built or installed.
    #[allow(unsafe_code, reason = "jemalloc finds its options by symbol name")]
    // SAFETY: jemalloc declares this symbol as a weak `const char *`, to be defined by the program.
    // The pointer refers to a static, zero-terminated string.
    #[unsafe(export_name = "_rjem_malloc_conf")]
    static OPTIONS: &c_char = unsafe { &*c"narenas:1,tcache_gc_incr_bytes:1048576".as_ptr() };

    /// Runs a control without arguments. Arena 4096 stands for all arenas (`MALLCTL_ARENAS_ALL`).
    #[allow(unsafe_code, reason = "no library has a safe wrapper")]
    pub(super) fn control(name: &CStr) {
        // SAFETY: the name is zero-terminated, and with null pointers no value is read or written.
        unsafe { tikv_jemalloc_sys::mallctl(name.as_ptr(), null_mut(), null_mut(), null_mut(), 0) };
    }
}

/// Keeps a server off transparent huge pages, which Debian and RHEL give to every process.
///
/// jemalloc's option `thp:never` is not enough. It does not cover jemalloc's own metadata, which
/// then takes two huge pages and doubles an idle server's memory. jemalloc touches them before
/// `main`, so the whole process opts out before that, and other commands opt in again.
#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "no library runs `prctl` before the allocator's constructor")]
mod huge_pages {
    use std::ffi::{c_int, c_ulong};
    use std::sync::atomic::{AtomicBool, Ordering};

    /// False if the parent process had disabled huge pages, or if the kernel lacks the setting.
    static WERE_ENABLED: AtomicBool = AtomicBool::new(false);

    // SAFETY: the loader calls each function in this section before `main`, and those with a
    // priority before jemalloc's, which has none. This one neither allocates nor panics.
    #[unsafe(link_section = ".init_array.00101")]
    #[used]
    static CONSTRUCTOR: extern "C" fn() = disable;

    extern "C" fn disable() {
        if prctl(libc::PR_GET_THP_DISABLE, 0) == 0 {
            WERE_ENABLED.store(true, Ordering::Relaxed);
            prctl(libc::PR_SET_THP_DISABLE, 1);
        }
    }

    /// Restores the parent's setting, except for a server whose allocator options do not mention
    /// huge pages. Children inherit the setting, and a job of `rookeeper lock` must get the usual.
    pub(crate) fn settle_huge_pages(is_server: bool) {
        let options = std::env::var("_RJEM_MALLOC_CONF").unwrap_or_default();
        let is_configured = options.split(',').any(|option| option.starts_with("thp:"));

        if WERE_ENABLED.load(Ordering::Relaxed) && (!is_server || is_configured) {
            prctl(libc::PR_SET_THP_DISABLE, 0);
        }
    }

    fn prctl(option: c_int, value: c_ulong) -> c_int {
        const UNUSED: c_ulong = 0;
        // SAFETY: neither of the two options takes a pointer.
        unsafe { libc::prctl(option, value, UNUSED, UNUSED, UNUSED) }
    }
}
