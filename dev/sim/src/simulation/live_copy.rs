//! Copies of a running server's files, one by one as `rsync` makes them (rule `copy`).
//!
//! - A standalone server starts from such a copy, with all that was durable when it began.
//! - It warns if the log ends before the watermark.
//! - A member that starts from such a short copy has no vote until it has the leader's snapshot.

use std::path::PathBuf;

use base::{Prng, Zxid};
use storage::{Case, FakeDisk};

use super::{Event, Simulation};
use crate::plan::change::shuffle;
use crate::plan::fault::Fault;
use crate::process::volume::{self, name_of};

const WATERMARK_FILE: &str = "rookeeper.synced";

/// The longest time for one step of a copy, in microseconds.
const STEP_US_MAX: u64 = 200_000;

/// A copy in progress.
pub(super) struct LiveCopy {
    server: usize,
    /// When the server began to serve. A later synchronization could rewrite its files.
    serving_since_us: u64,
    prng: Prng,
    /// The files that were listed at the start and are not copied yet, the next one last.
    remaining: Vec<PathBuf>,
    /// The first part of the next file, if that has been read.
    head: Option<Vec<u8>>,
    target: FakeDisk,
    /// The last durable transaction when the copy began, and when it read the watermark.
    durable_at_start: Zxid,
    durable_at_watermark: Zxid,
    /// True if the member is killed before the watermark is copied, and then starts from the copy.
    /// With an older watermark no server could know what it has forgotten.
    is_started: bool,
}

impl Simulation {
    pub(super) fn begin_live_copy(&mut self, server: usize, seed: u64, is_started: bool) {
        let (host, mut prng) = (&self.hosts[server], Prng::new(seed));
        let Some(serving_since_us) = host.files.serving_since_us else { return };
        let mut remaining = host.disk.paths();
        remaining.reverse();
        if prng.one_in(2) {
            shuffle(&mut remaining, &mut prng);
        }
        if is_started {
            remaining.sort_by_key(|path| name_of(path) != WATERMARK_FILE);
        }
        self.continue_live_copy(Box::new(LiveCopy {
            server,
            serving_since_us,
            prng,
            remaining,
            head: None,
            target: FakeDisk::new(),
            durable_at_start: host.durable,
            durable_at_watermark: Zxid::ZERO,
            is_started,
        }));
    }

    /// Copies the next file, or the first part of a log.
    pub(super) fn continue_live_copy(&mut self, mut copy: Box<LiveCopy>) {
        let host = &self.hosts[copy.server];
        let Some(path) = copy.remaining.pop() else { return };
        let is_undisturbed =
            host.files.serving_since_us == Some(copy.serving_since_us) && host.disk.is_healthy();
        // `rsync` fails if a file has vanished.
        let Some(mut content) = host.disk.content(&path).filter(|_| is_undisturbed) else { return };
        if name_of(&path).starts_with("log.") && copy.head.is_none() {
            // The end of the entries is where a split matters.
            let end = content.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            content.truncate(copy.prng.pick(end + 512));
            copy.head = Some(content);
            copy.remaining.push(path);
        } else {
            let head = copy.head.take().unwrap_or_default();
            content.splice(..head.len().min(content.len()), head);
            copy.target.put_copy(&path, &content);
            if name_of(&path) == WATERMARK_FILE {
                copy.durable_at_watermark = host.durable;
            }
        }
        if copy.remaining.is_empty() {
            return self.finish_live_copy(*copy);
        }
        let at_us = self.now_us + copy.prng.below(STEP_US_MAX);
        self.queue.schedule(at_us, Event::Copy(copy));
    }

    fn finish_live_copy(&mut self, copy: LiveCopy) {
        let LiveCopy { server, durable_at_start, durable_at_watermark, .. } = copy;
        let scratch = FakeDisk::new();
        copy.target.paths().iter().for_each(|path| volume::copy_file(&copy.target, &scratch, path));
        let what = match volume::recover(&scratch) {
            Err(error) => format!("is refused: {error}"),
            Ok(recovered) => {
                let last = recovered.tree.last_zxid();
                let has = |case| recovered.findings.iter().any(|finding| finding.case == case);
                let is_short = last < durable_at_watermark;
                self.trace
                    .line(self.now_us, || format!("a copy of server {server} ends at {last}"));
                if last < durable_at_start {
                    format!("ends at {last}, but began at {durable_at_start}")
                } else if has(Case::LogDigest) || has(Case::SnapshotDigest) {
                    format!("has a wrong digest at {last}")
                } else if is_short && !has(Case::LiveCopy) {
                    format!(
                        "ends at {last} without a warning; its watermark is {durable_at_watermark}"
                    )
                } else {
                    return self.start_from_copy(copy, is_short);
                }
            }
        };
        self.checker.record_violation("copy", format!("a live copy of server {server} {what}"));
    }

    fn start_from_copy(&mut self, copy: LiveCopy, is_short: bool) {
        let (server, is_another_short) =
            (copy.server, self.hosts.iter().any(|it| it.files.is_short));
        if !copy.is_started || copy.durable_at_watermark == Zxid::ZERO || is_another_short {
            return;
        }
        self.inject(server, Fault::Kill);
        self.trace.line(self.now_us, || format!("server {server} gets the copy"));
        let host = &mut self.hosts[server];
        (host.disk, host.files.is_short) = (copy.target, is_short);
        self.start(server);
        let process = self.hosts[server].process.as_ref();
        if is_short && process.is_some_and(|process| !process.worker.awaits_replacement()) {
            let what = format!("server {server} votes with a copy that ends before its watermark");
            self.checker.record_violation("copy", what);
        }
    }
}
