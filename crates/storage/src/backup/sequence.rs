//! Checks that log entries continue a snapshot without a gap, by the rules of recovery.

use base::Zxid;
use wire::{Limits, LogEntry, Txn};

use crate::finding::Case;
use crate::log::LogEntryBytes;

/// The position in a log that is read after a snapshot.
#[derive(Clone, Copy)]
pub(crate) struct Sequence {
    start: Zxid,
    last: Zxid,
    last_checksum: u64,
}

impl Sequence {
    pub(crate) fn after(start: Zxid) -> Sequence {
        Sequence { start, last: start, last_checksum: 0 }
    }

    /// The last accepted transaction, or else the snapshot's zxid.
    pub(crate) fn last(&self) -> Zxid {
        self.last
    }

    /// True if `zxid` may come next. A standalone server lets the counter overflow into the epoch.
    pub(crate) fn continues_with(&self, zxid: Zxid) -> bool {
        zxid == self.last.next() || zxid.follows(self.last)
    }

    /// True if transactions are missing before the log file `name`, whose header names `before`.
    pub(crate) fn has_gap_before(&self, name: Zxid, before: Zxid) -> bool {
        let name_shows_gap = name > self.last && !self.continues_with(name);
        let header_shows_gap = self.last < before && before < name;
        name_shows_gap || header_shows_gap
    }

    /// Decodes the next entry. The flag is false if the snapshot or an earlier entry covers it.
    pub(crate) fn accept<'a>(
        &mut self,
        entry: LogEntryBytes<'a>,
    ) -> Result<(LogEntry<'a>, bool), (Case, String)> {
        // The entry is already in memory and bounds its fields.
        let decoded = LogEntry::decode(entry.payload, Limits::new(u32::MAX, 0));
        let decoded = decoded.map_err(|error| (Case::LogUndecodable, error.to_string()))?;
        let zxid = decoded.header.zxid;

        // A member may log a proposal twice, and Java logs an undecodable request as an error with
        // the previous zxid.
        let may_repeat = entry.sum == self.last_checksum || matches!(decoded.txn, Txn::Error(_));
        let is_repeated = zxid == self.last && may_repeat;
        let is_in_snapshot = self.last == self.start && zxid <= self.start;
        if is_in_snapshot || is_repeated {
            return Ok((decoded, false));
        }

        if !self.continues_with(zxid) {
            let case = match zxid.cmp(&self.last) {
                std::cmp::Ordering::Less => Case::LogBackwards,
                std::cmp::Ordering::Equal => Case::LogConflict,
                std::cmp::Ordering::Greater => Case::LogGap,
            };
            return Err((case, format!("{zxid} follows {}", self.last)));
        }

        self.last = zxid;
        self.last_checksum = entry.sum;
        Ok((decoded, true))
    }
}
