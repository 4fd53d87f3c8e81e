//! How a learner gets on that lacks more than its leader remembers: from the log, or with the whole state.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use base::Zxid;
use bytes::Bytes;
use node::zab::{Input, Packet};
use node::{Introduction, News, Said};
use storage::{DataDirectory, Logged, State, send_state};

use super::link::StateWriter;
use super::state::{Live, REPORT_INTERVAL};
use crate::hub::Hub;
use crate::memory::Part;
use crate::metrics::Counter;

/// So much is passed on at once, in bytes.
const PIECE_BYTES: usize = 64 << 10;

/// How long the log's thread may take to write what is applied already.
const LOG_PATIENCE: Duration = Duration::from_secs(1);

/// Where what a learner lacks comes from.
pub(super) struct Source<'d> {
    pub(super) directory: &'d DataDirectory,
    /// The greatest part of a snapshot that is worth reading in the log, in thousandths; 0 is as much as is ever sent, none is nothing.
    pub(super) log_share: Option<u32>,
}

impl Source<'_> {
    /// Brings a learner whose last transaction may be `since` up to the state, or lets go of that.
    pub(super) fn supply(&self, state: Live, since: Option<Zxid>, writer: Option<StateWriter>) {
        let hub = state.hub.clone();
        let Some((writer, links)) = writer.zip(hub.links.as_ref()) else { return };
        let mut writer = Reported { hub: &hub, me: links.me, writer, reported: Instant::now() };
        let missing = since.and_then(|since| self.missing(&hub, since, state.view().last_zxid()));
        let sent = match missing {
            Some(missing) => Self::send_missing(state, missing, &mut writer),
            None => Self::send_whole(state, &mut writer),
        };
        match sent {
            Ok(counter) => {
                hub.metrics.add(counter, 1);
                writer.writer.finish();
            }
            Err(error) => tracing::warn!(%error, "a member did not get what it lacks"),
        }
    }

    /// What the log still has of this, if it is worth it.
    fn missing(&self, hub: &Hub, since: Zxid, upto: Zxid) -> Option<Logged> {
        let share = u64::from(self.log_share?);
        hub.log.wait_until_written(LOG_PATIENCE);
        let missing = self.directory.snapshot_bytes().and_then(|snapshot| {
            let worth = if share == 0 { u64::MAX } else { snapshot / 1000 * share };
            self.directory.logged_since(since, upto, worth.min(Part::HISTORY.bytes() as u64))
        });
        missing.unwrap_or_else(|error| {
            tracing::warn!(%error, "a member gets the whole state, since the log cannot be read");
            None
        })
    }

    fn send_missing(state: Live, missing: Logged, writer: &mut Reported) -> io::Result<Counter> {
        let (begun, count, at) = (Instant::now(), missing.len(), state.view().last_zxid());
        drop(state);
        let missing = missing.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
        let mut piece = Vec::with_capacity(2 * PIECE_BYTES);
        for packet in Packet::difference(missing, at) {
            Said::Zab(packet).write(writer.me, &mut piece);
            if piece.len() > PIECE_BYTES {
                writer.write_all(&piece)?;
                piece.clear();
            }
        }
        writer.write_all(&piece)?;
        tracing::info!(
            transactions = count,
            took_ms = begun.elapsed().as_millis(),
            "a member that was away for long got what it lacked from the log"
        );
        Ok(Counter::DiffCount)
    }

    fn send_whole(mut state: Live, writer: &mut Reported) -> io::Result<Counter> {
        let begun = Instant::now();
        let mut announced = Vec::new();
        Said::Zab(Packet::Snap(state.view().last_zxid())).write(writer.me, &mut announced);
        writer.write_all(&announced)?;
        send_state(&mut state, writer).map_err(io::Error::other)?;
        tracing::info!(
            nodes = state.view().node_count(),
            took_ms = begun.elapsed().as_millis(),
            "the whole state was sent to a member that lacked too much"
        );
        Ok(Counter::SnapCount)
    }
}

/// Tells the brain that the learner takes what it is sent: it says nothing itself before it has all.
struct Reported<'h> {
    hub: &'h Hub,
    me: Introduction,
    writer: StateWriter,
    reported: Instant,
}

impl Write for Reported<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.writer.write(bytes)?;
        if self.reported.elapsed() > REPORT_INTERVAL {
            self.reported = Instant::now();
            let link = self.writer.link();
            self.hub.hear(link, [News::Agreement(Input::StateMoves(link.peer))]);
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}
