//! What snapshots and writes do to each other.

use std::time::{Duration, Instant};

use anyhow::Result;
use harness::process;
use wire::{CreateMode, ErrorCode};

use super::{DEADLINE, ROOT, beside, open};
use crate::record::Measurements;
use crate::row::{Task, Traffic};
use crate::workloads::Fixture;
use crate::workloads::isolation::percentile_us;
use crate::workloads::overhead::{take_snapshot, with_source};
use crate::workloads::report::figures;

/// The interval of the light client's writes.
const INTERVAL: Duration = Duration::from_millis(10);

impl Fixture<'_> {
    pub(super) fn snapshot_beside_writes(&self) -> Result<Measurements> {
        let server = self.standalone()?;
        take_snapshot(server)?;
        let idle = take_snapshot(server)?;
        let (mut session, mut waits) = (open(server.addr())?, Vec::new());
        let mut write = || {
            let started = Instant::now();
            session.set_data(ROOT, b"small").map(|_| started.elapsed())
        };
        let busy = beside(INTERVAL, || write().map(|it| waits.push(it)), || take_snapshot(server))?;
        let mut backup = with_source(&["backup"], server, Task::BackupByHttp)?;
        backup.arg(self.folder.join("backup.tar"));
        let started = Instant::now();
        beside(INTERVAL, || write().map(drop), || process::run_quiet(&mut backup, DEADLINE))?;
        Ok(figures([
            ("idle_s", idle.as_secs_f64()),
            ("busy_s", busy.as_secs_f64()),
            ("p99_us", percentile_us(&mut waits, 99)),
            ("backup_s", started.elapsed().as_secs_f64()),
        ]))
    }

    pub(super) fn refused_writes(&self) -> Result<Measurements> {
        let rewrites = Traffic { mix: "set=100", connections: 4, outstanding: 8, multi_size: 1 };
        let (server, mut load) =
            (self.standalone()?, self.tool().start_load(&rewrites, self.path())?);
        let (mut session, mut refused) = (open(server.addr())?, 0);
        let lock = || match session.create("/lock-", b"", CreateMode::EphemeralSequential) {
            Ok(path) => session.delete(&path),
            Err(error) => error.downcast::<ErrorCode>().map(|_| refused += 1),
        };
        beside(INTERVAL, lock, || (0..5).try_for_each(|_| take_snapshot(server).map(drop)))?;
        load.ensure_running()?;
        Ok(figures([("refused", f64::from(refused))]))
    }
}
