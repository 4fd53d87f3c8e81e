//! Synchronizes a learner that lags beyond the leader's in-memory history: by DIFF from the log
//! files if that is small enough, otherwise by SNAP.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use base::Zxid;
use bytes::Bytes;
use engine::LiveSnapshot;
use node::zab::{Input, Packet};
use node::{PeerInput, PeerMessage};
use storage::{LogRange, SnapshotSource, send_snapshot};

use super::snapshot::REPORT_INTERVAL;
use crate::driver::Driver;
use crate::memory::MemoryBudget;
use crate::metrics::{Counter, Summary};
use crate::net::link::SyncWriter;

/// Size of each write of a DIFF.
const CHUNK_BYTES: usize = 64 << 10;

/// How long to wait for the disk thread to write transactions that are already applied.
const LOG_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The server and the threshold for synchronizing a learner.
pub(super) struct SyncSource<'d> {
    pub(super) driver: &'d Driver,
    /// `snapshotSizeFactor` in thousandths: the largest DIFF read from the log, relative to the
    /// snapshot size. With 0 only the history budget applies; `None` disables DIFF from the log.
    pub(super) log_share: Option<u32>,
}

impl SyncSource<'_> {
    /// Sends a learner everything up to `state`, as a DIFF after `since` if possible. Without a
    /// writer it only releases `state`.
    pub(super) fn sync_learner(
        &self,
        state: LiveSnapshot,
        since: Option<Zxid>,
        writer: Option<SyncWriter>,
    ) {
        let driver = self.driver;
        let Some((writer, links)) = writer.zip(driver.links.as_ref()) else { return };
        let server = writer.link().peer.0;
        let mut writer = ProgressWriter { driver, me: links.me, writer, reported: Instant::now() };
        let missing = since.and_then(|since| self.missing(server, since, state.view().last_zxid()));
        let sent = match missing {
            Some(missing) => links.diffs.run(Summary::InflightDiffCount, &driver.metrics, || {
                Self::send_diff(state, missing, &mut writer)
            }),
            None => links.snaps.run(Summary::InflightSnapCount, &driver.metrics, || {
                Self::send_snap(state, &mut writer)
            }),
        };
        match sent {
            Ok(counter) => {
                driver.metrics.add(counter, 1);
                writer.writer.finish();
            }
            Err(error) => tracing::warn!(server, %error, "learner sync failed"),
        }
    }

    /// Reads the transactions after `since` up to `upto`, if the log has them and they are small
    /// enough.
    fn missing(&self, server: i64, since: Zxid, upto: Zxid) -> Option<LogRange> {
        let share = u64::from(self.log_share?);
        self.driver.log.wait_until_written(LOG_WRITE_TIMEOUT);
        let missing = self.driver.shared.directory.snapshot_bytes().and_then(|snapshot| {
            let bytes_max = if share == 0 { u64::MAX } else { snapshot / 1000 * share };
            self.driver.shared.directory.read_log_range(
                since,
                upto,
                bytes_max.min(MemoryBudget::HISTORY.bytes() as u64),
            )
        });
        missing.unwrap_or_else(|error| {
            tracing::warn!(server, %error, "cannot read the transaction log; sending a snapshot to the learner");
            None
        })
    }

    fn send_diff(
        state: LiveSnapshot,
        missing: LogRange,
        writer: &mut ProgressWriter,
    ) -> io::Result<Counter> {
        let (started, count, at) = (Instant::now(), missing.len(), state.view().last_zxid());
        drop(state);
        let missing = missing.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
        let mut chunk = Vec::with_capacity(2 * CHUNK_BYTES);
        for packet in Packet::diff_packets(missing, at) {
            PeerMessage::Zab(packet).write(writer.me, &mut chunk);
            if chunk.len() > CHUNK_BYTES {
                writer.write_all(&chunk)?;
                chunk.clear();
            }
        }
        writer.write_all(&chunk)?;
        tracing::info!(
            server = writer.writer.link().peer.0,
            transactions = count,
            took_ms = started.elapsed().as_millis(),
            "sent DIFF to learner from the transaction log"
        );
        Ok(Counter::DiffCount)
    }

    fn send_snap(mut state: LiveSnapshot, writer: &mut ProgressWriter) -> io::Result<Counter> {
        let started = Instant::now();
        let mut announced = Vec::new();
        PeerMessage::Zab(Packet::Snap(state.view().last_zxid())).write(writer.me, &mut announced);
        writer.write_all(&announced)?;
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
