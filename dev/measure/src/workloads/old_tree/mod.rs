//! Grows a tree as months of use would, and measures the work that depends on its layout and size.

mod catch_up;
mod snapshots;

use std::net::SocketAddr;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail, ensure};
use base::Prng;
use harness::client::{Session, create_body, watch_body};
use harness::processes::usage::Usage;
use harness::{Runner, Server};
use wire::{CreateMode, DeleteRequest, Limits, OpCode, WriteRequest};

use super::Fixture;
use super::isolation::{SESSION_TIMEOUT_MS, send_all};
use super::overhead::take_snapshot;
use super::report::figures;
use super::running::RunningServer;
use crate::record::Measurements;
use crate::row::OldTreeWork;

const ROOT: &str = "/old";

/// The subtrees below the root, over which the directories are spread.
const PARTS: u64 = 5;

/// The children of each directory.
const CHILDREN: usize = 500;

/// How often each directory then loses a random child and gets a new one.
const REPLACEMENTS: usize = 250;

/// The time limit of any one workload.
const DEADLINE: Duration = Duration::from_secs(900);

fn directory(number: u64) -> String {
    format!("{ROOT}/{}/d-{number:05}", number % PARTS)
}

fn open(address: SocketAddr) -> Result<Session> {
    let mut session = Session::open(address, SESSION_TIMEOUT_MS)?;
    session.connection.set_timeout(DEADLINE).map(|()| session)
}

impl Fixture<'_> {
    pub(super) fn old_tree(&mut self, work: OldTreeWork) -> Result<Measurements> {
        match work {
            OldTreeWork::Walks => self.walks(),
            OldTreeWork::WalksAfterRestart => {
                take_snapshot(self.standalone()?)?;
                if let RunningServer::Standalone(server) = &mut self.running {
                    server.restart()?;
                }
                self.walks()
            }
            OldTreeWork::Export => self.export(),
            OldTreeWork::SnapshotBesideWrites => self.snapshot_beside_writes(),
            OldTreeWork::RefusedWrites => self.refused_writes(),
            OldTreeWork::MissedWrites => self.missed_writes(),
            OldTreeWork::SlowJoin => self.slow_join(),
        }
    }

    fn standalone(&self) -> Result<&Server> {
        let RunningServer::Standalone(server) = &self.running else {
            bail!("this row needs a standalone server")
        };
        Ok(server)
    }

    fn directories(&self) -> u64 {
        self.setup.tree.map_or(0, |tree| u64::from(self.scale.count(tree.keys))) / CHILDREN as u64
    }

    /// Gives the directories their children in turn, and then replaces some. Returns the root.
    pub(super) fn grow_old_tree(&self) -> Result<String> {
        let (mut session, mut random) = (open(self.address())?, Prng::new(1));
        let value = vec![b'v'; self.setup.value_bytes() as usize];
        let create =
            |path: &str| (OpCode::Create, create_body(path, Some(&value), CreateMode::Persistent));
        let mut directories =
            Vec::from_iter((0..self.directories()).map(|it| (directory(it), Vec::new())));
        let parts = (0..PARTS).map(|part| create(&format!("{ROOT}/{part}")));
        let parents = [create(ROOT)]
            .into_iter()
            .chain(parts)
            .chain(directories.iter().map(|it| create(&it.0)));
        send_all(&mut session, &Vec::from_iter(parents))?;
        for number in 0..CHILDREN + REPLACEMENTS {
            for batch in directories.chunks_mut(1000) {
                add_children(&mut session, batch, number, &value, &mut random)?;
            }
        }
        let last = session.children(&directory(self.directories() - 1), false)?;
        ensure!(last.len() == CHILDREN, "a directory has {} children", last.len());
        session.close().map(|()| ROOT.to_owned())
    }

    fn walks(&self) -> Result<Measurements> {
        let (server, mut random) = (self.standalone()?, Prng::new(2));
        // The first run is a warm-up, and waits for a snapshot that is in progress.
        let cpu_s = |run: &mut dyn FnMut() -> Result<()>| {
            run()?;
            let before = server.usage()?.cpu;
            run()?;
            anyhow::Ok(server.usage()?.cpu.saturating_sub(before).as_secs_f64())
        };
        let snapshot_s = cpu_s(&mut || take_snapshot(server).map(drop))?;
        let list = |_| {
            (OpCode::GetChildren, watch_body(&directory(random.below(self.directories())), false))
        };
        let lists = Vec::from_iter((0..self.scale.count(40_000)).map(list));
        let mut session = open(server.addr())?;
        let lists_s =
            cpu_s(&mut || lists.chunks(16).try_for_each(|it| send_all(&mut session, it)))?;
        Ok(figures([
            ("list_us", lists_s * 1e6 / lists.len() as f64),
            ("snapshot_cpu_s", snapshot_s),
        ]))
    }

    fn export(&self) -> Result<Measurements> {
        let mut export = Runner::rookeeper();
        export.args(["export", &format!("{ROOT}/0"), "--server", &self.address().to_string()]);
        let (started, mut peak_bytes) = (Instant::now(), 0);
        let mut child = export.stdout(Stdio::null()).spawn()?;
        while child.try_wait()?.is_none() {
            peak_bytes = Usage::of(child.id()).map_or(peak_bytes, |usage| usage.peak_bytes);
            if started.elapsed() > DEADLINE {
                child.kill()?;
            }
            thread::sleep(Duration::from_millis(10));
        }
        ensure!(child.wait()?.success(), "the export failed");
        Ok(figures([
            ("task_s", started.elapsed().as_secs_f64()),
            ("peak_bytes", peak_bytes as f64),
        ]))
    }
}

/// Gives each of these directories the child with this number, in one multi. A full one first loses
/// a random child.
fn add_children(
    session: &mut Session,
    directories: &mut [(String, Vec<usize>)],
    number: usize,
    value: &[u8],
    random: &mut Prng,
) -> Result<()> {
    let child = |parent: &str, number| format!("{parent}/n-{number:010}");
    let create = |parent| create_body(&child(parent, number), Some(value), CreateMode::Persistent);
    let creates = Vec::from_iter(directories.iter().map(|(parent, _)| create(parent)));
    let mut writes = Vec::new();
    for ((parent, children), body) in directories.iter_mut().zip(&creates) {
        if children.len() == CHILDREN {
            let gone = children.swap_remove(random.below(CHILDREN as u64).try_into()?);
            let path = child(parent, gone).into();
            writes.push(WriteRequest::Delete(DeleteRequest { path, version: -1 }));
        }
        children.push(number);
        writes.push(WriteRequest::decode(OpCode::Create, body, Limits::default())?);
    }
    session.write(&WriteRequest::Multi(writes))?.into_body().map(drop)
}

/// Runs `task`, and meanwhile `step` on a fixed schedule.
fn beside<T: Send>(
    interval: Duration,
    mut step: impl FnMut() -> Result<()>,
    task: impl FnOnce() -> Result<T> + Send,
) -> Result<T> {
    thread::scope(|scope| {
        let (task, mut due) = (scope.spawn(task), Instant::now());
        while !task.is_finished() {
            step()?;
            due += interval;
            thread::sleep(due.saturating_duration_since(Instant::now()));
        }
        task.join().map_err(|_| anyhow!("the task panicked"))?
    })
}
