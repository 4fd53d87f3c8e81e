//! The directory of a server on which `rookeeper limits set` has put a rule in force.

use anyhow::{Result, ensure};
use harness::release::effects::{DENIED_USER, LIMITS};
use harness::release::tree;
use harness::{Runner, Server};

use crate::{Recorder, content, settings};

pub fn record(recorder: &Recorder) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(recorder.kind(), &settings(folder.path()))?;
    content::write(&server)?;

    let identity = format!("identity=digest:{DENIED_USER}");
    let mut set = Runner::new(&recorder.binary);
    set.args(["limits", "set", "retired", &identity, "deny", "--config", "zoo.cfg"]);
    let output = set.current_dir(folder.path()).output()?;
    ensure!(output.status.success(), "limits set failed: {output:?}");

    let live = tree::read(server.addr())?;
    server.kill9()?;
    recorder.save(LIMITS.trim_start_matches("data/"), folder.path(), &live, None)
}
