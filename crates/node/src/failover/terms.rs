//! The durations of a lease. `docs/internals/failover.md` has the argument.

use base::mutant;
use zab::LeaseSettings;

use super::GRACE_MS;
use crate::settings::SessionLimits;

/// The shortest interval between renewals, in milliseconds.
const RENEWAL_MS_MIN: i64 = 20;

/// The longest wait of a routine renewal for the leader's heartbeat, in milliseconds.
const HEARTBEAT_WAIT_MS_MAX: i64 = 100;

/// The durations of a lease. Fast failover is off while those of the voters differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LeaseTerms {
    pub(crate) tick_ms: i64,
    pub(crate) sync_limit_ms: i64,
}

impl LeaseTerms {
    /// What members compare. A reconnect can negotiate a longer timeout than a new leader knows of,
    /// unless the limits of sessions are equal too.
    pub(crate) fn settings(self, sessions: &SessionLimits) -> LeaseSettings {
        LeaseSettings {
            tick_ms: interval_ms(0, self.tick_ms),
            sync_ms: interval_ms(0, self.sync_limit_ms),
            session_ms_min: sessions.timeout_ms_min,
            session_ms_max: sessions.timeout_ms_max,
        }
    }

    /// Terms that also protect the leases of a member with other settings.
    pub(crate) fn covering(self, other: LeaseSettings) -> LeaseTerms {
        LeaseTerms {
            tick_ms: self.tick_ms.max(other.tick_ms.into()),
            sync_limit_ms: self.sync_limit_ms.max(other.sync_ms.into()),
        }
    }

    /// For how long after it has sent a renewal a member may send to a client with this timeout.
    /// It is the longest time that keeps the protection within ZooKeeper's `timeout + tickTime`.
    pub(crate) fn duration_ms(self, timeout_ms: i32) -> i64 {
        (i64::from(timeout_ms) + self.tick_ms - give_up_ms(timeout_ms)).min(self.sync_limit_ms)
    }

    /// For how long after it has received a renewal the leader must not expire such a session.
    pub(crate) fn protection_ms(self, timeout_ms: i32) -> i64 {
        mutant!(LeaseOutlastsSession, return self.duration_ms(timeout_ms));
        self.duration_ms(timeout_ms) + give_up_ms(timeout_ms)
    }

    /// For how long a leader that has fallen silent may still serve clients.
    pub(crate) fn stale_leader_ms(self) -> i64 {
        self.sync_limit_ms + GRACE_MS
    }

    pub(crate) fn renewal_ms(self) -> i64 {
        (self.tick_ms / 4).max(RENEWAL_MS_MIN)
    }

    /// For how long a routine renewal may wait for the leader's heartbeat. The wait is lost to the
    /// lease, so a short lease allows little.
    pub(crate) fn heartbeat_wait_ms(self) -> i64 {
        (self.renewal_ms() / 5).min(HEARTBEAT_WAIT_MS_MAX)
    }
}

/// The time in which a client gives up a silent connection, with a margin for clock drift and for
/// the last packet's way to the client.
fn give_up_ms(timeout_ms: i32) -> i64 {
    let timeout_ms = i64::from(timeout_ms);
    2 * timeout_ms / 3 + timeout_ms / 50
}

/// The time from one instant to a later one, as lease messages carry it; 0 if it is not later.
pub(crate) fn interval_ms(from_ms: i64, to_ms: i64) -> i32 {
    i32::try_from(to_ms.saturating_sub(from_ms).max(0)).unwrap_or(i32::MAX)
}
