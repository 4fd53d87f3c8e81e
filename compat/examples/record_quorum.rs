//! Regenerates the capture of the traffic among three Apache ZooKeeper servers.
//!
//! The capture covers an election, writes through a follower, a lagging follower that rejoins, a
//! follower without data, and a former leader with an uncommitted transaction. Review the diff
//! before committing it; `rookeeper quorum-dump` decodes the capture.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use compat::client::{Session, create_body};
use compat::ensemble::Ensemble;
use compat::workspace::root;
use compat::{Kind, Release, Settings};
use wire::{CreateMode, OpCode};

const RECORD: &str = "crates/server/tests/captures/java.txt";

/// Returns true if a file in `folder` contains `needle`.
fn is_logged(folder: &Path, needle: &[u8]) -> Result<bool> {
    for entry in fs::read_dir(folder)? {
        let bytes = fs::read(entry?.path())?;
        if bytes.windows(needle.len()).any(|window| window == needle) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = |folder: &Path| Settings::new(folder).line("tickTime=1000");
    let kinds = vec![Kind::Java(Release::V3_9); 3];
    let mut ensemble = Ensemble::start_proxied(&kinds, folder.path(), settings, true)?;
    let leader = ensemble.leader()?;
    let (near, far) = ((leader + 1) % 3, (leader + 2) % 3);
    let mut session = Session::open(ensemble.addr(near), 30_000)?;
    session.create("/a", b"1", CreateMode::Persistent)?;
    session.create("/a/e", b"", CreateMode::Ephemeral)?;
    session.set_data("/a", b"2")?;

    ensemble.servers[far].kill9()?;
    session.create("/missed", b"", CreateMode::Persistent)?;
    ensemble.servers[far].respawn()?;
    ensemble.wait_until_serving()?;
    session.set_data("/missed", b"3")?;

    ensemble.servers[far].kill9()?;
    fs::remove_dir_all(ensemble.servers[far].data_dir().join("version-2"))?;
    session.delete("/missed")?;
    ensemble.servers[far].respawn()?;
    ensemble.wait_until_serving()?;
    session.close()?;

    // Hold the leader's outgoing traffic, so that its next proposal reaches no follower.
    let mut isolated = Session::open(ensemble.addr(leader), 30_000)?;
    let proxy = ensemble.proxy.as_ref().context("the ensemble has no proxy")?;
    proxy.hold(&[(leader, near), (leader, far)]);
    isolated.queue(OpCode::Create, &create_body("/lost", Some(b""), CreateMode::Persistent));
    isolated.connection.flush()?;
    let logs = ensemble.servers[leader].data_dir().join("version-2");
    while !is_logged(&logs, b"/lost")? {
        thread::sleep(Duration::from_millis(5));
    }
    ensemble.servers[leader].kill9()?;
    // The followers must drop their connections to the old leader before its traffic is released.
    let second = ensemble.leader()?;
    proxy.hold(&[]);
    ensemble.servers[leader].respawn()?;
    ensemble.wait_until_serving()?;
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
