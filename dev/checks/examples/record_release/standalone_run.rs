//! The directory of a member after two standalone runs that changed no znode. The member has undone
//! the first, which left a `truncated.log.*`. `rookeeper.standalone` says where the second began.

use std::fs;

use anyhow::{Result, ensure};
use harness::Server;
use harness::client::Session;
use harness::release::{self, SESSION_TIMEOUT_MS, tree};

use crate::{Recorder, content, settings};

const NAME: &str = "member_run_standalone";

pub fn record(recorder: &Recorder) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let standalone = settings(folder.path());
    let member = release::single_member(standalone.clone());
    member.write_myid(1)?;

    let mut server = Server::start(recorder.kind(), &member)?;
    content::write(&server)?;
    server.terminate()?;

    let mut server = Server::start(recorder.kind(), &standalone)?;
    Session::open(server.addr(), SESSION_TIMEOUT_MS)?.close()?;
    server.terminate()?;

    let mut server = Server::start(recorder.kind(), &member)?;
    let live = tree::read(server.addr())?;
    server.terminate()?;

    // This session stays open, so it ends only if the run is undone.
    let mut server = Server::start(recorder.kind(), &standalone)?;
    let session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    server.kill9()?;

    let files = release::file_names(&server.files())?;
    ensure!(files.iter().any(|name| name.starts_with("truncated.log.")), "no tail in {files:?}");
    let marker = fs::read(server.files().join("rookeeper.standalone"))?;
    ensure!(!marker.is_empty(), "the standalone run is marked as one that stays");

    recorder.save(NAME, folder.path(), &live, None)?;
    let fixture = recorder.folder.join("data").join(NAME);
    Ok(fs::write(fixture.join("session_id"), format!("{}\n", session.id.0))?)
}
