//! Counts the reads of a connection that wait for its writes.

/// Maximum reads of one connection that are queued after its writes. Their reply sizes are unknown,
/// and all replies are produced at once.
pub(super) const QUEUED_READS_MAX: u16 = 128;

/// An upper bound, because the connection's task learns only how many requests are unanswered, and
/// not of which kind they are.
#[derive(Clone, Copy, Default)]
pub(super) struct QueuedReads {
    pub(super) single: u16,
    /// The parts of Keeper's multiReads.
    pub(super) batched: u16,
}

impl QueuedReads {
    /// The bound once only this many requests are in flight.
    pub(super) fn among(self, in_flight: usize) -> QueuedReads {
        QueuedReads {
            single: self.single.min(in_flight.try_into().unwrap_or(u16::MAX)),
            batched: if in_flight == 0 { 0 } else { self.batched },
        }
    }

    pub(super) fn total(self) -> u16 {
        self.single + self.batched
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_make_room_but_one_request_may_hold_all_batched_reads() {
        let queued = QueuedReads { single: 100, batched: 28 };
        assert_eq!([200, 40, 1, 0].map(|count| queued.among(count).total()), [128, 68, 29, 0]);
    }
}
