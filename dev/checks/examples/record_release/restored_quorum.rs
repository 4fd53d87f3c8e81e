//! The directories of member 1 after members 2 and 3 were put back to older copies of their files.
//! It is quarantined if it has seen later epochs than they reach. Otherwise it gives up its writes.

use std::fs;

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::release::effects::{GIVEN_UP, QUARANTINED};
use harness::release::{self, Expected, tree};
use rustix::process::Signal;

use crate::{Recorder, content, settings};

pub fn record_quarantine(recorder: &Recorder) -> Result<()> {
    let mut ensemble = start_and_back_up(recorder)?;
    for _ in 0..3 {
        ensemble.respawn_all()?;
        ensemble.wait_for_write(1)?;
    }
    content::write(&ensemble[1])?;
    let tree = tree::read(ensemble.addr(1))?;

    restore_and_restart(&mut ensemble)?;
    ensemble[1].wait_for_log("quarantined")?;
    ensemble[1].terminate()?;

    let fixture = recorder.folder.join(QUARANTINED);
    release::copy_dir(ensemble[1].data_dir(), &fixture.join("data"))?;
    Expected { epoch: 0, tree }.write(&fixture)
}

pub fn record_lost_writes(recorder: &Recorder) -> Result<()> {
    let mut ensemble = start_and_back_up(recorder)?;
    content::write(&ensemble[1])?;

    restore_and_restart(&mut ensemble)?;
    ensemble.wait_for_write(1)?;
    content::write(&ensemble[1])?;

    let server = &mut ensemble[1];
    let files = release::file_names(&server.files())?;
    let is_marker = |name: &String| name.starts_with("replaced.unserved-after.");
    ensure!(files.iter().any(is_marker), "no loss is marked in {files:?}");

    let live = tree::read(server.addr())?;
    server.kill9()?;
    recorder.save(GIVEN_UP.trim_start_matches("data/"), &server.settings().folder, &live, None)
}

/// Starts three members, and copies the files of 2 and 3.
fn start_and_back_up(recorder: &Recorder) -> Result<Ensemble> {
    let mut ensemble = Ensemble::of(&vec![recorder.kind(); 3]).settings(settings).start()?;
    for id in [2, 3] {
        ensemble.wait_for_write(id)?;

        // A restart in place of the pause could start a later epoch than the copies have.
        ensemble[id].signal(Signal::STOP)?;
        release::copy_dir(&ensemble[id].files(), &ensemble.folder(id).join("backup"))?;
        ensemble[id].signal(Signal::CONT)?;
    }
    Ok(ensemble)
}

/// Puts 2 and 3 back to their copies. Member 1 is paused until they serve, because after a restart
/// it would not know which of its writes are committed.
fn restore_and_restart(ensemble: &mut Ensemble) -> Result<()> {
    ensemble[1].signal(Signal::STOP)?;
    ensemble.kill(&[2, 3])?;
    for id in [2, 3] {
        fs::remove_dir_all(ensemble[id].files())?;
        release::copy_dir(&ensemble.folder(id).join("backup"), &ensemble[id].files())?;
    }

    ensemble.respawn(&[2, 3])?;
    ensemble.wait_for_write(2)?;
    ensemble[1].signal(Signal::CONT)
}
