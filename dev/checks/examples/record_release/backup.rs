//! A backup archive of a running member, and the tree that the release restores from it.

use std::fs;

use anyhow::{Result, ensure};
use harness::release::{self, Expected, tree};
use harness::{Runner, Server};

use crate::{Recorder, content, settings};

pub fn record(recorder: &Recorder) -> Result<()> {
    let fixture = recorder.folder.join("backup");
    fs::create_dir_all(&fixture)?;
    let archive = fixture.join("backup.tar");
    let source = tempfile::tempdir()?;
    let settings = release::single_member(settings(source.path()));
    settings.write_myid(1)?;
    let server = Server::start(recorder.kind(), &settings)?;
    content::write(&server)?;
    let status = Runner::new(&recorder.binary)
        .args(["backup", "--config"])
        .args([&source.path().join("zoo.cfg"), &archive])
        .status()?;
    ensure!(status.success(), "the backup exited with {status}");

    let (restored, scratch) = (tempfile::tempdir()?, tempfile::tempdir()?);
    release::restore(&recorder.binary, &archive, restored.path())?;
    let server = release::open(&recorder.kind(), restored.path(), scratch.path())?;
    let tree = tree::read(server.addr())?;
    let stat = release::superuser_session(server.addr())?.set_data("/", b"")?;
    Expected { epoch: stat.mzxid.0 >> 32, tree }.write(&fixture)
}
