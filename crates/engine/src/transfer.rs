//! Streams transactions from the log on disk to a learner, and compares that log with its tree.

use std::io;

use base::Zxid;
use bytes::Bytes;
use node::Entry;
use node::zab::{Comparison, Packet};
use storage::{Error, LogCursor};
use wire::LogEntry;

use crate::shared::Shared;

impl Shared {
    /// Returns where the DIFF for a learner at `since` starts, if the log has all of it up to
    /// `upto` and each entry, with the bytes so far, `is_acceptable`. It is read whole, because a
    /// DIFF that has begun cannot turn into a snapshot.
    ///
    /// # Errors
    /// Returns an error if the log cannot be read.
    pub fn find_diff(
        &self,
        since: Zxid,
        upto: Zxid,
        is_acceptable: &dyn Fn(&[u8], u64) -> bool,
    ) -> Result<Option<LogCursor>, Error> {
        // Only the transaction itself proves that the learner's log is a prefix of this one.
        let found =
            self.directory.read_log_range(LogCursor::after(since), since, &mut |_, _| false);
        let Some(start) = found? else { return Ok(None) };

        let mut bytes = 0;
        let end = self.directory.read_log_range(start, upto, &mut |_, entry| {
            bytes += entry.len() as u64;
            is_acceptable(entry, bytes)
        });
        Ok(end?.map(|_| start))
    }

    /// The packet that tells a learner whether its tree is a state of the log on disk. `None` if
    /// the log does not show that.
    #[must_use]
    pub fn compare_with_log(&self, comparison: &Comparison) -> Option<Packet<Entry>> {
        let entry = self.directory.read_log_entry(comparison.tree.zxid).ok()??;
        let logged = LogEntry::decode(&entry, self.tree_options.limits).ok()?.digest?;

        // A Java leader may have hashed paths in another encoding (C-222).
        let is_equal = logged.tree_digest.cast_unsigned() == comparison.tree.digest;
        let is_certain = is_equal || self.replica.read().tree.has_portable_digest();
        is_certain.then(|| comparison.verdict(is_equal))
    }

    /// Sends the transactions from `cursor` up to `upto` as committed. Returns the cursor after
    /// them.
    ///
    /// # Errors
    /// Returns an error if `send` fails, or if the log lacks any or cannot be read.
    pub fn send_log(
        &self,
        cursor: LogCursor,
        upto: Zxid,
        send: &mut dyn FnMut(Packet<Entry>) -> io::Result<()>,
    ) -> io::Result<LogCursor> {
        let mut sent = Ok(());
        let end = self.directory.read_log_range(cursor, upto, &mut |zxid, entry| {
            let packets = Packet::committed(zxid, Bytes::copy_from_slice(entry));
            sent = packets.into_iter().try_for_each(&mut *send);
            sent.is_ok()
        });

        // A failed send also ends the read early, and must not be reported as a gap in the log.
        sent?;
        end.map_err(io::Error::other)?.ok_or_else(|| {
            io::Error::other(
                "the transaction log lacks what the learner needs next; it starts over",
            )
        })
    }
}
