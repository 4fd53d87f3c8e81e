//! Scans a data directory: chooses the snapshot and follows the log.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::{SessionId, Zxid};
use storage::{
    DataDirectory, DirectoryOptions, HistoryFiles, Layout, LogStop, QUARANTINE_FILE, RealDisk,
    Seen, SnapshotFile,
};

use super::event::{Emit, Event, Summary};
use super::moment::{Moment, show_time};
use super::query::{Listing, Query};
use super::scan::{Bounds, Scan};
use super::start::Start;
use super::subtree::Subtree;
use crate::Result;
use crate::backup::archive::Synced;

/// How long a member may take to log a committed transaction, and the pause between two looks.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);
/// A read can overlap an append or a purge. Damage shows in every attempt.
const ATTEMPTS: usize = 3;
/// The bytes of log between two looks at the clock.
const TICK_BYTES: u64 = 32 << 10;
/// How far the clock of a remote caller may be ahead.
const CLOCK_SKEW_MS: i64 = 60_000;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// Asks a member how far the ensemble has committed. Returns `None` if there is none to ask. The
/// argument is true if the directory's server is known to run.
pub type SyncServer = Arc<dyn Fn(bool) -> Result<Option<Synced>> + Send + Sync>;

/// A server's directories, as a source.
#[derive(Clone)]
pub struct Directory {
    /// Their paths.
    pub dirs: DirectoryOptions,
    /// Whether the server is a member of an ensemble, if its configuration is named.
    pub is_member: Option<bool>,
    /// False if the log directory is only assumed to be the data directory.
    pub is_log_dir_named: bool,
    /// `None` to take a member's log as it is.
    pub sync: Option<SyncServer>,
}

impl Directory {
    pub(super) fn layout(&self) -> Layout {
        Layout::new(&self.dirs.data_dir, &self.dirs.data_log_dir)
    }

    pub(super) fn scan(&self, query: &Query, bytes_max: usize, emit: Emit<'_>) -> Result<Summary> {
        let layout = self.layout();
        if !layout.snap_dir.exists() && self.dirs.data_dir.ends_with("version-2") {
            return Err("name the directory that contains version-2, as dataDir does".to_owned());
        }
        let files = list(&layout)?;
        let is_running = DataDirectory::is_in_use(&self.dirs);

        let mut notes = Vec::new();
        if files.logs.is_empty() {
            let problem = format!("{} has no transaction log", layout.log_dir.display());
            if !self.is_log_dir_named {
                return Err(format!("{problem}; pass --data-log-dir, or the zoo.cfg to --config"));
            }
            notes.push(format!("{problem}; check dataLogDir"));
        }

        // A restored standalone server has epoch files too. No member runs without an id.
        let may_have_id = !is_running || self.dirs.data_dir.join("myid").exists();
        let is_member = self.is_member.unwrap_or(may_have_id && files.current_epoch().is_some());
        let synced = match &self.sync {
            Some(sync) if is_member => check_synced(sync(is_running)?, &files, is_running)?,
            _ => None,
        };
        let committed = synced.as_ref().map(|it| it.zxid);

        if layout.snap_dir.join(QUARANTINE_FILE).exists() {
            notes.push("this member is quarantined; its history is not the ensemble's".to_owned());
        } else if is_member && committed.is_none() {
            notes.push(
                "this member was not synced with the ensemble; its log may lack recent writes, and \
                 end with some that were never committed".to_owned(),
            );
        }

        let options = ScanOptions {
            committed,
            session: synced
                .and_then(|it| it.session)
                .filter(|_| self.is_member.is_none() || !is_running),
            is_current: committed.is_some() || !is_member && !files.logs.is_empty(),
            bytes_max,
        };
        let mut summary = scan_directory(&layout, query, options, emit)?;

        if let Some(Moment::Time(ms)) = query.moment()
            && !is_member
            && !is_running
            && summary.to.time_ms < Some(ms)
        {
            notes.push(
                "no server runs on this directory; if it is a copy, it lacks later writes"
                    .to_owned(),
            );
        }
        summary.notes.extend(notes);
        Ok(summary)
    }
}

/// A log that was synchronized with the current leader has no uncommitted transaction below a
/// committed one.
fn check_synced(
    synced: Option<Synced>,
    files: &HistoryFiles<'_>,
    is_running: bool,
) -> Result<Option<Synced>> {
    // A local session is no transaction, so a new epoch may have none yet.
    let is_idle_since = |zxid: Zxid| {
        let stop = files.read_log(zxid, &mut |entry, _| {
            if entry.header.zxid > zxid {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        files.current_epoch() > Some(zxid.epoch()) && matches!(stop, Ok(LogStop::End))
    };

    match synced {
        Some(it) if files.current_epoch() == Some(it.zxid.epoch()) || is_idle_since(it.zxid) => {
            Ok(Some(it))
        }
        Some(Synced { server, zxid, .. }) => Err(format!(
            "{server} has committed {zxid}, and the directory is in another epoch, so its member \
             lags or belongs to another installation; try again, correct --server, or pass --no-sync"
        )),
        None if is_running => Err(
            "the member is running, and its files do not tell what is committed; name its zoo.cfg \
             with --config or its client port with --server, or pass --no-sync"
                .to_owned(),
        ),
        None => Ok(None),
    }
}

/// How a directory is scanned.
#[derive(Clone, Copy)]
pub struct ScanOptions {
    /// The last transaction that counts, if not all do. The log must reach it.
    pub committed: Option<Zxid>,
    /// A new session on the server that named `committed`. Only its own ensemble has logged it.
    pub session: Option<SessionId>,
    /// True if the last transaction that counts is the latest one.
    pub is_current: bool,
    /// The memory limit for the selected znodes.
    pub bytes_max: usize,
}

/// Answers a query from the files in `layout`.
///
/// # Errors
/// Returns an error if a needed file is damaged, the moment of a state is not covered, or `emit`
/// fails.
pub fn scan_directory(
    layout: &Layout,
    query: &Query,
    options: ScanOptions,
    emit: Emit<'_>,
) -> Result<Summary> {
    let ScanOptions { committed, session, is_current, bytes_max } = options;
    let bounds = Bounds {
        committed,
        current_ms: is_current.then(|| jiff::Timestamp::now().as_millisecond() + CLOCK_SKEW_MS),
        bytes_max,
    };
    let meter = Meter { emit, reported: Instant::now(), ticked: 0, total: 0 };
    let mut reader = Reader { layout, files: list(layout)?, bounds, meter, unseen: session };

    let anchor = match (query, query.moment()) {
        (_, Some(Moment::Time(ms))) => reader.files.find_zxid_before(ms).0.saturating_sub(1),
        (Query::State(..), Some(Moment::Zxid(zxid))) => zxid.0,
        (_, Some(Moment::Zxid(zxid))) => zxid.0.saturating_sub(1),
        (_, None) => 0,
    };
    let mut anchor = Zxid(anchor.min(committed.map_or(i64::MAX, |it| it.0)));

    loop {
        let mut scan = Scan::new(query, bounds, reader.load_before(query, anchor)?)?;
        let first = scan.at.zxid;
        reader.follow(query, &mut scan)?;
        if scan.is_fuzzy() && scan.start.point.zxid == first && first <= anchor {
            anchor = Zxid(first.0.saturating_sub(1));
        } else if let Some(shortfall) = scan.find_shortfall() {
            drop(scan);
            return Err(format!("{shortfall}; {}", reader.describe_earliest(query)?));
        } else {
            if matches!(query, Query::State(..)) {
                reader.check_committed(scan.at.zxid)?;
            }
            let mut summary = scan.finish(reader.meter.emit)?;
            if reader.unseen.is_some() && Some(summary.to.zxid) >= committed {
                summary.notes.push(
                    "the log does not show the session on --server; unless that server has local \
                     sessions, it belongs to another installation, and later changes are missing"
                        .to_owned(),
                );
            }
            return Ok(summary);
        }
    }
}

fn list(layout: &Layout) -> Result<HistoryFiles<'_>> {
    HistoryFiles::list(&RealDisk, layout).map_err(describe_error)
}

/// Replaces the remedies of `storage`, which are about starting a server.
pub fn describe_error(error: storage::Error) -> String {
    match error {
        storage::Error::Refused(it) if !it.detail.is_empty() => format!(
            "{} is damaged or incomplete: {}; name a moment after the next snapshot, or ask another member",
            it.file.display(),
            it.detail
        ),
        storage::Error::Io { action, path, source } => {
            format!("cannot {action} {}: {source}", path.display())
        }
        other => other.to_string(),
    }
}

/// Reports the progress of the reading.
struct Meter<'a> {
    emit: Emit<'a>,
    reported: Instant,
    ticked: u64,
    total: u64,
}

impl Meter<'_> {
    fn advance_to(&mut self, done: u64) -> Result<()> {
        if done.abs_diff(self.ticked) < TICK_BYTES {
            return Ok(());
        }
        self.ticked = done;
        if self.reported.elapsed() < PROGRESS_INTERVAL {
            return Ok(());
        }
        self.reported = Instant::now();
        (self.emit)(Event::Progress(done, self.total.max(done)))
    }
}

struct Reader<'a> {
    layout: &'a Layout,
    files: HistoryFiles<'a>,
    bounds: Bounds,
    meter: Meter<'a>,
    /// The session of the options, until the log shows it.
    unseen: Option<SessionId>,
}

impl Reader<'_> {
    fn load<'q>(&mut self, query: &'q Query, file: &SnapshotFile) -> Result<(Start, Subtree<'q>)> {
        let mut input = self.files.open_snapshot(file).map_err(describe_error)?;
        self.meter.total = file.bytes + self.files.log_bytes(file.zxid);
        // A receiver that has failed fails again at the next event.
        let mut progress = |done| drop(self.meter.advance_to(done));
        Start::read(&mut input, file, query, self.bounds.bytes_max, &mut progress)
    }

    /// Loads the newest intact snapshot that is exact at `anchor`, or else the oldest intact one.
    fn load_before<'q>(&mut self, query: &'q Query, anchor: Zxid) -> Result<(Start, Subtree<'q>)> {
        let all = self.files.snapshots.clone();
        // ZooKeeper 3.4 writes no snapshot of the empty tree.
        if all.is_empty() && self.files.logs.first() == Some(&Zxid(1)) {
            self.meter.total = self.files.log_bytes(Zxid::ZERO);
            return Ok(Start::empty(query));
        }

        for file in all.iter().skip(1).rev().filter(|it| it.zxid <= anchor) {
            if let Some(loaded) = self.load(query, file).ok().filter(|it| it.0.exact_from <= anchor)
            {
                return Ok(loaded);
            }
        }

        let none =
            format!("{} has no complete snapshot; check dataDir", self.layout.snap_dir.display());
        let mut loaded = Err(none);
        for file in &all {
            loaded = loaded.or_else(|_| self.load(query, file));
        }
        loaded
    }

    /// Feeds the scan until it needs no more, or the history ends.
    fn follow<'q>(&mut self, query: &'q Query, scan: &mut Scan<'q>) -> Result<()> {
        let mut attempts = 1;
        let mut waited = None;
        loop {
            let stop = self.read_log(scan)?;
            // The start of an epoch names no transaction.
            let unlogged = self
                .bounds
                .committed
                .filter(|it| it.counter() > 0 && !scan.ends_before(scan.read.zxid.next()));
            match (stop, unlogged) {
                (Ok(LogStop::Gap(next)), _) if !scan.ends_before(next.zxid) => {
                    scan.resume(|| self.load(query, &next))?;
                    continue;
                }
                (Ok(LogStop::End), Some(committed)) => {
                    if waited.get_or_insert_with(Instant::now).elapsed() > CATCH_UP_TIMEOUT {
                        return Err(format!(
                            "the log ends at {}, but {committed} is committed; check dataLogDir and \
                             --server, or ask another member",
                            scan.read
                        ));
                    }
                }
                (Ok(_), _) => return Ok(()),
                (Err(error), _) if attempts == ATTEMPTS => return Err(error),
                (Err(_), _) => attempts += 1,
            }

            std::thread::sleep(CATCH_UP_PAUSE);
            self.files = list(self.layout)?;
        }
    }

    /// The inner error is one of the files, which may be gone in another attempt.
    fn read_log(&mut self, scan: &mut Scan<'_>) -> Result<Result<LogStop>> {
        let Reader { files, meter, unseen, .. } = self;
        let before = meter.total.saturating_sub(files.log_bytes(scan.read.zxid));
        // A fuzzy snapshot has ended before the next one begins.
        let next = files.snapshots.iter().map(|it| it.zxid).find(|it| *it > scan.start.point.zxid);

        let mut outcome = Ok(());
        let stop = files.read_log(scan.read.zxid, &mut |entry, position| {
            let zxid = entry.header.zxid;
            unseen.take_if(|session| *session == entry.header.session);
            match meter.advance_to(before + position).and_then(|()| scan.handle(entry, meter.emit))
            {
                Ok(_) if scan.at.zxid < zxid && next.is_some_and(|it| it <= zxid) => {}
                Ok(flow) => return flow,
                Err(error) => outcome = Err(error),
            }
            ControlFlow::Break(())
        });
        outcome.map(|()| stop.map_err(describe_error))
    }

    /// A member that gets a snapshot in a later epoch keeps the uncommitted end of its old log.
    /// That snapshot proves a transaction only by showing it, or a later one of the same epoch.
    fn check_committed(&mut self, zxid: Zxid) -> Result<()> {
        let Reader { files, meter, .. } = self;
        let epoch = zxid.epoch();
        let next = files.snapshots.iter().find(|it| it.zxid >= zxid);
        let Some(next) = next.filter(|it| epoch.0 > 0 && it.zxid.epoch() > epoch) else {
            return Ok(());
        };

        let mut is_proven = false;
        // Whatever else ends the read, the snapshot decides.
        let _ = files.read_log(zxid, &mut |entry, position| {
            is_proven = entry.header.zxid.epoch() > epoch;
            let is_done = is_proven || meter.advance_to(position).is_err();
            if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });

        if !is_proven {
            let mut input = files.open_snapshot(next).map_err(describe_error)?;
            let mut see = |seen: Seen<'_>| {
                if let Seen::Node { stat, .. } = seen {
                    let shown = [stat.czxid, stat.mzxid, stat.pzxid];
                    is_proven |= shown.iter().any(|it| it.epoch() == epoch && *it >= zxid);
                }
            };
            storage::verify_snapshot_stream(&mut input, next, &mut |_| {}, &mut see)
                .map_err(describe_error)?;
        }

        is_proven.then_some(()).ok_or_else(|| {
            format!(
                "{zxid} may never have been committed, because the snapshot {} replaced this log; \
                 ask another member, or name an earlier moment",
                next.zxid
            )
        })
    }

    fn describe_earliest(&mut self, query: &Query) -> Result<String> {
        let selection = query.selection().clone();
        let query = Query::Changes(Listing { selection, since: None, has_values: false });
        let (Start { point, exact_from, .. }, _) = self.load_before(&query, Zxid::ZERO)?;

        let mut after = point.zxid;
        let mut time_ms = None;
        while let Ok(LogStop::Gap(next)) = self.files.read_log(after, &mut |entry, position| {
            time_ms = (entry.header.zxid >= exact_from.max(after)).then_some(entry.header.time_ms);
            let is_done = time_ms.is_some() || self.meter.advance_to(position).is_err();
            if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        }) {
            after = next.zxid;
        }

        let time = point.time_ms.or(time_ms).map(|ms| format!(", or as a time {}", show_time(ms)));
        Ok(format!("the earliest moment is {exact_from}{}", time.unwrap_or_default()))
    }
}
