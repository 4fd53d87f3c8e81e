//! Session ids.

use base::{Now, SessionId};

/// Generates session ids: the server id in the top byte, then the start time, then a counter.
pub(super) struct SessionIds(i64);

impl SessionIds {
    /// Seeds the ids from the wall clock. Java uses the time since boot, so after a reboot it can
    /// reuse the ids of sessions that are still in the tree (C-003).
    pub(super) fn new(server_id: u8, now: Now) -> SessionIds {
        let time = ((now.wall_ms << 24).cast_unsigned() >> 8).cast_signed();
        let first = time | (i64::from(server_id) << 56);

        // As the owner of a znode, `i64::MIN` marks a container.
        SessionIds(if first == i64::MIN { first + 1 } else { first })
    }

    pub(super) fn next(&mut self) -> SessionId {
        let id = SessionId(self.0);
        self.0 = self.0.wrapping_add(1);
        id
    }
}
