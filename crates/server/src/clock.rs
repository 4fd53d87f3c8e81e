//! The server's monotonic and wall clocks.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use base::{Now, mutant};

/// The source of the monotonic and wall-clock time that the core sees.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(Instant);

impl Clock {
    /// Creates a clock whose monotonic time starts at zero.
    pub(crate) fn start() -> Clock {
        Clock(Instant::now())
    }

    pub(crate) fn mono_ms(self) -> i64 {
        self.mono_ms_at(Instant::now())
    }

    /// Converts a current reading, which the caller also needs at full precision.
    pub(crate) fn mono_ms_at(self, now: Instant) -> i64 {
        mutant!(WallClock, return wall_ms());
        i64::try_from(now.duration_since(self.0).as_millis()).unwrap_or(i64::MAX)
    }

    pub(crate) fn now(self) -> Now {
        self.now_at(Instant::now())
    }

    pub(crate) fn now_at(self, now: Instant) -> Now {
        Now { mono_ms: self.mono_ms_at(now), wall_ms: wall_ms() }
    }
}

pub(crate) fn wall_ms() -> i64 {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(wall.as_millis()).unwrap_or(i64::MAX)
}
