//! Reconfiguration through Curator. kazoo's own tests for it are in `kazoo/ensemble.txt`.

use anyhow::{Result, ensure};
use harness::ensemble::{Ensemble, SUPER_USER};
use harness::{ChildProcess, Kind, class_path, java, javac, ours};

/// Curator starts with server 1's address alone, and keeps its session after that server is gone.
#[test]
fn curator_reconfigures_and_tracks_the_ensemble() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(1)).start()?;
    ensemble.join(&[2, 3], &Kind::under_test())?;
    let mut program = java(&javac::compile(&class_path("curator"), &["Reconfig"])?, "Reconfig");
    program.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.log.level=WARN");
    program.args([&ensemble.addrs(&[1]), SUPER_USER]).args(ensemble.voters(&[1, 2, 3]));
    let mut curator = ChildProcess::start(&mut program)?;
    curator.wait_for_line("server 1 is removed")?;
    ensemble.kill(&[1])?;
    curator.request("", "the session has survived")?;
    let (status, output) = curator.finish()?;
    ensure!(status.success(), "{output}");
    assert_eq!(ensemble.config(2)?.lines(), ensemble.voters(&[2, 3]));
    Ok(())
}
