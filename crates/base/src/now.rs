//! The current time as a value, so that the core never reads a clock.

/// The two clocks of a server. The shell reads them and passes them to the core with each input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time in milliseconds. Timeouts and session expiry use only this clock.
    pub mono_ms: i64,
    /// Milliseconds since the Unix epoch. Used for timestamps, node ages and session ids, never for
    /// timeouts.
    pub wall_ms: i64,
}
