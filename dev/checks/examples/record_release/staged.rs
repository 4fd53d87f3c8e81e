//! Directories of a follower that was killed while it installed a snapshot from its leader.
//!
//! `strace` kills the follower just before it renames or removes a given file. The steps of the
//! installation are described in the storage crate.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use harness::client::{Session, encoded};
use harness::ensemble::Ensemble;
use harness::release::{self, SESSION_TIMEOUT_MS, tree};
use harness::{Server, Settings};
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::Recorder;
use crate::content::{self, COUNTER};

/// More transactions than a leader keeps in memory for followers that are behind.
const TXNS_BEHIND: usize = 1200;

/// Writes that the client keeps in flight, so that the snapshot is followed by a staged log.
const WRITES_IN_FLIGHT: usize = 8;

/// Records one fixture for each step of the installation.
pub fn record(recorder: &Recorder) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = |folder: &Path| crate::settings(folder).line("snapshotSizeFactor=-1");
    let mut ensemble =
        Ensemble::of(&vec![recorder.kind(); 3]).folder(&folder).settings(settings).start()?;
    content::write(&ensemble[1])?;
    let old_tree = tree::read(ensemble.addr(1))?;
    ensemble[1].terminate()?;
    let settings = ensemble[1].settings().clone();
    let behind = folder.path().join("behind");
    release::copy_dir(&settings.data_dir, &behind)?;

    let leader = advance(&mut ensemble)?;
    let new_tree = tree::read(leader)?;
    let follower = Follower { recorder, settings, leader };
    for (name, file, tree) in [
        ("staged_uncommitted", "taken.epoch.tmp", &old_tree),
        ("staged_committed", "rookeeper.synced", &new_tree),
        ("staged_log_installed", "snapshot.0", &new_tree),
        ("staged_epoch_pending", "currentEpoch.tmp", &new_tree),
    ] {
        follower.kill_during_install(&behind, file)?;
        recorder.save(name, &follower.settings.folder, tree, Some(COUNTER))?;
    }

    // A history that the ensemble does not know is kept as `replaced.*` instead of being removed.
    let diverged = diverged_dir(recorder, &folder.path().join("diverged"))?;
    follower.kill_during_install(&diverged, "snapshot.0")?;
    recorder.save("staged_keeping_old_files", &follower.settings.folder, &new_tree, Some(COUNTER))
}

/// Moves the other two members to a new epoch, far ahead. Returns their leader's address.
pub fn advance(ensemble: &mut Ensemble) -> Result<SocketAddr> {
    ensemble.respawn(&[2, 3])?;
    ensemble.wait_until_serving(&[2, 3])?;
    let leader = ensemble.addr(ensemble.leader()?);
    let mut session = Session::open(leader, SESSION_TIMEOUT_MS)?;
    session.create("/from-leader", b"", CreateMode::Persistent)?;
    for _ in 0..TXNS_BEHIND {
        session.set_data(COUNTER, b"")?;
    }
    session.close()?;
    Ok(leader)
}

/// Returns the data directory of server 1 after it ran standalone.
fn diverged_dir(recorder: &Recorder, folder: &Path) -> Result<std::path::PathBuf> {
    let mut server = Server::start(recorder.kind(), &crate::settings(folder))?;
    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    session.create("/diverged", b"", CreateMode::Persistent)?;
    server.terminate()?;
    fs::write(server.data_dir().join("myid"), "1\n")?;
    Ok(server.data_dir().to_owned())
}

struct Follower<'a> {
    recorder: &'a Recorder,
    settings: Settings,
    leader: SocketAddr,
}

impl Follower<'_> {
    /// Starts the follower on a copy of `start`, and kills it before it renames or removes `file`.
    fn kill_during_install(&self, start: &Path, file: &str) -> Result<()> {
        let files = self.settings.data_dir.join("version-2");
        let mut settings = self.settings.clone();
        let path = files.join(file).display().to_string();
        let inject = "inject=/^(rename|unlink):error=EIO:signal=KILL";
        let strace = ["strace", "-D", "-f", "-o", "/dev/null", "-P", &path, "-e", inject];
        settings.wrapper = strace.map(String::from).into();
        // There is a staged log only if a write was in flight when the leader sent the snapshot.
        for _ in 0..20 {
            fs::remove_dir_all(&settings.data_dir)?;
            release::copy_dir(start, &settings.data_dir)?;
            under_load(self.leader, || {
                let mut server = Server::spawn(self.recorder.kind(), &settings)?;
                server.wait(Duration::from_secs(30)).map(drop)
            })?;
            let read = |name| fs::read_to_string(files.join(name));
            let journal = read("taken.epoch").or_else(|_| read("taken.epoch.tmp"))?;
            if journal.split(' ').nth(3).is_some_and(|log| log != "-") {
                return Ok(());
            }
        }
        bail!("the follower never staged a log")
    }
}

/// Runs `action` while a client keeps writing to the leader.
fn under_load(leader: SocketAddr, action: impl FnOnce() -> Result<()>) -> Result<()> {
    let is_done = AtomicBool::new(false);
    let write = || {
        let mut session = Session::open(leader, SESSION_TIMEOUT_MS)?;
        let body = encoded(&SetDataRequest { path: COUNTER.into(), data: None, version: -1 });
        for _ in 0..WRITES_IN_FLIGHT {
            session.queue(OpCode::SetData, &body);
        }
        while !is_done.load(Ordering::Relaxed) {
            session.queue(OpCode::SetData, &body);
            session.connection.flush()?;
            session.reply()?.into_body()?;
        }
        anyhow::Ok(())
    };
    thread::scope(|scope| {
        let writer = scope.spawn(write);
        let outcome = action();
        is_done.store(true, Ordering::Relaxed);
        outcome.and(writer.join().map_err(|_| anyhow!("the writer panicked"))?)
    })
}
