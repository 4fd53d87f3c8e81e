//! A timer for a task that sleeps again and again in an otherwise idle process.
//!
//! tokio's timer wheel wakes the thread twice for most sleeps of 100 ms, and a wake-up is most of
//! what an idle server costs. A timer of the kernel wakes it once.

use std::time::Duration;

/// A reusable timer. It must be created and used within one tokio runtime.
#[derive(Debug)]
pub struct Timer {
    /// `None` if the system has refused it, and tokio's timer is used.
    #[cfg(linux)]
    kernel: Option<tokio::io::unix::AsyncFd<std::os::fd::OwnedFd>>,
}

impl Timer {
    /// Creates a timer in the current runtime.
    #[must_use]
    pub fn open() -> Timer {
        Timer {
            #[cfg(linux)]
            kernel: linux::open().ok(),
        }
    }

    /// Waits for at least `duration`. Cancel safe.
    pub async fn sleep(&mut self, duration: Duration) {
        #[cfg(linux)]
        if let Some(timer) = &self.kernel
            && linux::sleep(timer, duration).await.is_ok()
        {
            return;
        }

        tokio::time::sleep(duration).await;
    }
}

#[cfg(linux)]
mod linux {
    use std::io;
    use std::os::fd::OwnedFd;
    use std::time::Duration;

    use rustix::time::{
        Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
        timerfd_settime,
    };
    use tokio::io::Interest;
    use tokio::io::unix::AsyncFd;

    #[allow(unsafe_code, reason = "tokio has no safe way to register a descriptor")]
    pub(super) fn open() -> io::Result<AsyncFd<OwnedFd>> {
        let flags = TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK;
        let timer = timerfd_create(TimerfdClockId::Monotonic, flags)?;

        // SAFETY: the descriptor is owned, so it stays open and the same until it is dropped.
        Ok(unsafe { AsyncFd::register_with_interest(timer, Interest::READABLE) }?)
    }

    pub(super) async fn sleep(timer: &AsyncFd<OwnedFd>, duration: Duration) -> io::Result<()> {
        // A value of zero would stop the timer.
        let duration = duration.max(Duration::from_nanos(1));
        let it_value = Timespec::try_from(duration).map_err(io::Error::other)?;
        let once = Itimerspec { it_interval: Timespec::default(), it_value };
        timerfd_settime(timer, TimerfdTimerFlags::empty(), &once)?;

        loop {
            timer.readable().await?.clear_ready();

            // The readiness may be that of a canceled sleep, whose expiry the new time has erased.
            match rustix::io::read(timer, &mut [0; size_of::<u64>()]) {
                Err(rustix::io::Errno::AGAIN) => {}
                read => return Ok(read.map(drop)?),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    #[tokio::test]
    async fn a_canceled_sleep_does_not_end_the_next_one() {
        let mut timer = Timer::open();
        tokio::select! {
            biased;
            () = timer.sleep(Duration::from_millis(1)) => {}
            () = std::future::ready(()) => {}
        }
        tokio::time::sleep(Duration::from_millis(10)).await;

        let started = Instant::now();
        timer.sleep(Duration::from_millis(30)).await;
        assert!(started.elapsed() >= Duration::from_millis(30));
    }
}
