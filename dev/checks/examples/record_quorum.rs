//! Regenerates the capture of the traffic among three Apache ZooKeeper servers.
//!
//! The capture covers an election, writes through a follower, a lagging follower that rejoins, a
//! follower without data, and a former leader with an uncommitted transaction. Review the diff
//! before committing it; the example `quorum_dump` decodes the capture.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use harness::client::{Session, create_body};
use harness::ensemble::Ensemble;
use harness::workspace::root;
use harness::{Kind, Release, Settings};
use wire::{CreateMode, OpCode};

const RECORD: &str = "dev/capture/tests/captures/java.txt";

fn main() -> Result<()> {
    let settings = |folder: &Path| Settings::new(folder).line("tickTime=1000");
    let kinds = vec![Kind::Java(Release::V3_9); 3];
    let mut ensemble = Ensemble::of(&kinds).settings(settings).recorded().start()?;
    let leader = ensemble.leader()?;
    let (near, far) = (ensemble.next(leader), ensemble.previous(leader));
    let mut session = Session::open(ensemble.addr(near), 30_000)?;
    session.create("/a", b"1", CreateMode::Persistent)?;
    session.create("/a/e", b"", CreateMode::Ephemeral)?;
    session.set_data("/a", b"2")?;

    ensemble[far].kill9()?;
    session.create("/missed", b"", CreateMode::Persistent)?;
    ensemble[far].respawn()?;
    ensemble.wait_until_ready()?;
    session.set_data("/missed", b"3")?;

    ensemble[far].kill9()?;
    fs::remove_dir_all(ensemble[far].files())?;
    session.delete("/missed")?;
    ensemble[far].respawn()?;
    ensemble.wait_until_ready()?;
    session.close()?;

    // Hold the leader's outgoing traffic, so that its next proposal reaches no follower.
    let mut isolated = Session::open(ensemble.addr(leader), 30_000)?;
    let proxy = ensemble.proxy.as_ref().context("the ensemble has no proxy")?;
    proxy.hold(&[(leader, near), (leader, far)]);
    isolated.queue(OpCode::Create, &create_body("/lost", Some(b""), CreateMode::Persistent));
    isolated.connection.flush()?;
    ensemble[leader].wait_for_txn("/lost")?;
    ensemble[leader].kill9()?;
    // The followers must drop their connections to the old leader before its traffic is released.
    let second = ensemble.leader()?;
    ensemble.proxy.as_ref().context("the ensemble has no proxy")?.hold(&[]);
    ensemble[leader].respawn()?;
    ensemble.wait_until_ready()?;
    Session::open(ensemble.addr(second), 30_000)?.create("/b", b"", CreateMode::Persistent)?;

    let proxy = ensemble.proxy.as_ref().context("the ensemble has no proxy")?;
    let mut text = String::new();
    for chunk in proxy.recorded() {
        writeln!(text, "{chunk}")?;
    }
    let path = root().join(RECORD);
    fs::create_dir_all(path.parent().context("the path has no parent")?)?;
    fs::write(path, text)?;
    Ok(())
}
