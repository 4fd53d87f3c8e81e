//! Identifiers: epochs, zxids, session ids and server ids.

use core::fmt;

/// A leader's term: the high 32 bits of every zxid that the leader assigns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u32);

impl Epoch {
    /// How far a restore raises the epoch.
    pub const RESTORE_GAP: u32 = 10_000;

    /// The epoch of a server that has never had a leader, and of a standalone server.
    pub const ZERO: Epoch = Epoch(0);

    /// The highest valid epoch. The zxids of a higher one are negative.
    pub const MAX: Epoch = Epoch(i32::MAX.cast_unsigned());

    /// The valid epoch nearest to `number`. Votes and epoch files hold any signed 64-bit number.
    #[must_use]
    pub fn clamped(number: i64) -> Epoch {
        u32::try_from(number.max(0)).map_or(Epoch::MAX, Epoch).min(Epoch::MAX)
    }

    /// The following epoch.
    #[must_use]
    pub const fn next(self) -> Epoch {
        Epoch(self.0.saturating_add(1))
    }

    /// The zxid with this epoch and counter 0. It names no transaction, and stands for the epoch in
    /// quorum packets.
    #[must_use]
    pub fn start_zxid(self) -> Zxid {
        Zxid(i64::from(self) << 32)
    }
}

impl From<Epoch> for i64 {
    fn from(epoch: Epoch) -> i64 {
        i64::from(epoch.0)
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A transaction id: epoch in the high 32 bits, counter in the low 32.
///
/// Signed, as on the wire. -1 means that the server has no database.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Zxid(pub i64);

impl Zxid {
    /// The zxid of an empty database.
    pub const ZERO: Zxid = Zxid(0);

    /// The zxid of a server that has no database.
    pub const NONE: Zxid = Zxid(-1);

    /// The next zxid in the same epoch.
    #[must_use]
    pub const fn next(self) -> Zxid {
        Zxid(self.0.wrapping_add(1))
    }

    /// True if this zxid may directly follow `last` in a log: an epoch has no gaps, and a new epoch
    /// starts at counter 1.
    #[must_use]
    pub fn follows(self, last: Zxid) -> bool {
        let mine = self.epoch();
        let before = last.epoch();
        mine == before && self == last.next() || mine > before && self.counter() == 1
    }

    /// The epoch in which the transaction was proposed.
    #[must_use]
    pub const fn epoch(self) -> Epoch {
        Epoch(Self::halves(self)[0])
    }

    /// The transaction's sequence number within its epoch.
    #[must_use]
    pub const fn counter(self) -> u32 {
        Self::halves(self)[1]
    }

    const fn halves(self) -> [u32; 2] {
        let [a, b, c, d, e, f, g, h] = self.0.to_be_bytes();
        [u32::from_be_bytes([a, b, c, d]), u32::from_be_bytes([e, f, g, h])]
    }
}

impl fmt::Display for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0x{:x}", self.0)
    }
}

impl fmt::Debug for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A session's id. The top byte names the server that created it; 0 is no session.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub i64);

impl SessionId {
    /// The id of internal requests, and of a client that has no session yet.
    pub const NONE: SessionId = SessionId(0);
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0x{:x}", self.0)
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A server's id within its ensemble (`myid`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServerId(pub i64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_zxid_is_epoch_and_counter() {
        let zxid = Zxid(0x0000_0005_ffff_fffe);
        assert_eq!((zxid.epoch(), zxid.counter()), (Epoch(5), 0xffff_fffe));
        assert_eq!(zxid.next().counter(), 0xffff_ffff);
        assert_eq!(Epoch(5).start_zxid(), Zxid(0x0000_0005_0000_0000));
    }

    #[test]
    fn numbers_outside_the_range_of_epochs_are_clamped() {
        let epochs = [i64::MIN, -1, 7, 1 << 31, i64::MAX].map(Epoch::clamped);
        assert_eq!(epochs, [Epoch::ZERO, Epoch::ZERO, Epoch(7), Epoch::MAX, Epoch::MAX]);
    }
}
