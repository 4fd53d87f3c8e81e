//! Runs the transfers for a learner that lags beyond the leader's in-memory history: a DIFF from
//! the log files if that is small enough, otherwise a SNAP, and then what was logged meanwhile.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use base::Zxid;
use engine::LiveSnapshot;
use metrics::{Counter, Summary};
use node::zab::{Comparison, Input, Packet};
use node::{Entry, PeerInput, PeerMessage, lists_secure_port};
use storage::{LogCursor, SnapshotSource, send_snapshot};

use super::snapshot::REPORT_INTERVAL;
use crate::driver::Driver;
use crate::driver::compactor::tree_bytes;
use crate::memory::MemoryBudget;
use crate::net::link::{Link, SyncWriter};

/// Size of each write of a DIFF.
const CHUNK_BYTES: usize = 64 << 10;

/// How long to wait for the disk thread to write transactions that are already applied.
const LOG_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// That wait once a sync has begun, and would have to start over.
const BACKLOG_WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the check of a large DIFF may take. The learner receives nothing meanwhile.
const DIFF_CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// The server and the threshold for synchronizing a learner.
pub(super) struct SyncSource<'d> {
    pub(super) driver: &'d Driver,
    /// `snapshotSizeFactor` in thousandths: the largest DIFF read from the log, relative to the
    /// snapshot size. With 0 there is no such limit; `None` disables DIFF from the log.
    pub(super) log_share: Option<u32>,
}

impl SyncSource<'_> {
    /// Sends a learner everything up to `state`, as a DIFF after `since` if possible. Without a
    /// writer it only releases `state`.
    pub(super) fn sync_learner(
        &self,
        state: LiveSnapshot,
        (since, is_in_epoch): (Option<Zxid>, bool),
        comparison: Option<Box<Comparison>>,
        writer: Option<SyncWriter>,
    ) {
        let driver = self.driver;
        let Some((writer, links)) = writer.zip(driver.links.as_ref()) else { return };

        let upto = state.view().last_zxid();
        let start = since.and_then(|since| self.find_diff(writer.link(), since, upto, is_in_epoch));

        // The learner gives up its files for a snapshot, so it must know whether to keep a copy.
        let comparison = comparison.filter(|_| start.is_none());
        let verdict = comparison.and_then(|it| driver.shared.compare_with_log(&it));

        self.transfer(writer, |writer| {
            if let Some(verdict) = verdict {
                writer.send(verdict)?;
            }

            let counter = match start {
                Some(start) => links.diffs.run(Summary::InflightDiffCount, &driver.metrics, || {
                    drop(state);
                    self.send_diff(start, upto, writer)
                }),
                None => links.snaps.run(Summary::InflightSnapCount, &driver.metrics, || {
                    Self::send_snap(state, writer)
                }),
            };
            counter.map(|counter| driver.metrics.add(counter, 1))
        });
    }

    /// Sends a learner what was logged during its last transfer, which ended at `since`.
    pub(super) fn send_backlog(&self, since: Zxid, upto: Zxid, writer: SyncWriter) {
        self.driver.log.wait_until_written(BACKLOG_WRITE_TIMEOUT);
        let server = writer.link().peer.0;
        let started = Instant::now();
        let cursor = writer.link().log_cursor.lock().unwrap_or(LogCursor::after(since));

        self.transfer(writer, |writer| {
            let transactions = self.send_log(cursor, upto, writer)?;
            let took_ms = started.elapsed().as_millis();
            tracing::info!(
                server,
                transactions,
                took_ms,
                "sent backlog to learner from the transaction log"
            );
            Ok(())
        });
    }

    /// Runs a transfer and reports its end to the core. A failure closes the link.
    fn transfer(
        &self,
        writer: SyncWriter,
        send: impl FnOnce(&mut ProgressWriter) -> io::Result<()>,
    ) {
        let driver = self.driver;
        let link = writer.link().clone();
        let Some(links) = &driver.links else { return };
        let mut writer = ProgressWriter { driver, me: links.me, writer, reported: Instant::now() };
        match send(&mut writer) {
            Ok(()) => {
                writer.writer.finish();
                driver.submit_from_link(&link, [PeerInput::Zab(Input::TransferSent(link.peer))]);
            }
            Err(error) => tracing::warn!(server = link.peer.0, %error, "learner sync failed"),
        }
    }

    /// Finds the transactions after `since` up to `upto`, if the log has them and they are small
    /// enough.
    fn find_diff(
        &self,
        link: &Link,
        since: Zxid,
        upto: Zxid,
        is_in_epoch: bool,
    ) -> Option<LogCursor> {
        let share = u64::from(self.log_share?);
        let started = Instant::now();
        self.driver.log.wait_until_written(LOG_WRITE_TIMEOUT);

        // The newest snapshot file may be compressed, or much older than the tree.
        let snapshot = tree_bytes(&self.driver.shared.replica.read().tree) as u64;
        let bytes_max = if share == 0 { u64::MAX } else { snapshot / 1000 * share };
        // Other learners hold the whole DIFF. A Java leader sends up to a third of a snapshot.
        let held_max = if is_in_epoch && link.has_extensions() { u64::MAX } else { snapshot / 3 };
        let small = MemoryBudget::HISTORY.bytes() as u64;

        let found = self.driver.shared.find_diff(since, upto, &|entry, bytes| {
            bytes <= bytes_max
                && (link.has_extensions() || !lists_secure_port(entry))
                && (bytes <= small || bytes <= held_max && started.elapsed() < DIFF_CHECK_TIMEOUT)
        });
        found.unwrap_or_else(|error| {
            tracing::warn!(server = link.peer.0, %error, "cannot read the transaction log; sending a snapshot to the learner");
            None
        })
    }

    fn send_diff(
        &self,
        start: LogCursor,
        upto: Zxid,
        writer: &mut ProgressWriter,
    ) -> io::Result<Counter> {
        let started = Instant::now();
        writer.send(Packet::Diff(upto))?;
        let transactions = self.send_log(start, upto, writer)?;
        tracing::info!(
            server = writer.writer.link().peer.0,
            transactions,
            took_ms = started.elapsed().as_millis(),
            "sent DIFF to learner from the transaction log"
        );
        Ok(Counter::DiffCount)
    }

    /// Returns the number of transactions.
    fn send_log(
        &self,
        cursor: LogCursor,
        upto: Zxid,
        writer: &mut ProgressWriter,
    ) -> io::Result<u64> {
        *writer.writer.link().log_cursor.lock() = Some(cursor);

        let mut chunk = Vec::with_capacity(2 * CHUNK_BYTES);
        let mut count = 0;
        let end = self.driver.shared.send_log(cursor, upto, &mut |packet| {
            count += u64::from(matches!(packet, Packet::Commit(_)));
            PeerMessage::Zab(packet).write(writer.me, &mut chunk);
            if chunk.len() > CHUNK_BYTES {
                writer.write_all(&chunk)?;
                chunk.clear();
            }
            Ok(())
        })?;

        *writer.writer.link().log_cursor.lock() = Some(end);
        writer.write_all(&chunk).map(|()| count)
    }

    fn send_snap(mut state: LiveSnapshot, writer: &mut ProgressWriter) -> io::Result<Counter> {
        let started = Instant::now();
        writer.send(Packet::Snap(state.view().last_zxid()))?;
        send_snapshot(&mut state, writer).map_err(io::Error::other)?;
        tracing::info!(
            server = writer.writer.link().peer.0,
            zxid = %state.view().last_zxid(),
            nodes = state.view().node_count(),
            took_ms = started.elapsed().as_millis(),
            "sent snapshot to learner"
        );
        Ok(Counter::SnapCount)
    }
}

/// Reports transfer progress to the core, because the learner sends nothing until it has received
/// everything.
struct ProgressWriter<'h> {
    driver: &'h Driver,
    me: base::ServerId,
    writer: SyncWriter,
    reported: Instant,
}

impl ProgressWriter<'_> {
    fn send(&mut self, packet: Packet<Entry>) -> io::Result<()> {
        let mut bytes = Vec::new();
        PeerMessage::Zab(packet).write(self.me, &mut bytes);
        self.write_all(&bytes)
    }
}

impl Write for ProgressWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.writer.write(bytes)?;
        if self.reported.elapsed() > REPORT_INTERVAL {
            self.reported = Instant::now();
            let link = self.writer.link();
            self.driver.submit_from_link(link, [PeerInput::Zab(Input::SnapshotSending(link.peer))]);
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}
