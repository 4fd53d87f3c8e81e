//! `rookeeper status` reports members whose trees differ, and only those (C-143).

use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Runner, Server, Settings};
use serde_json::Value;
use wire::CreateMode;

fn rookeeper(folder: &Path, words: &str) -> Runner {
    let mut command = Runner::rookeeper();
    command.current_dir(folder).args(words.split(' '));
    command
}

fn status(folder: &Path, ensemble: &Ensemble) -> Result<(Option<i32>, Value)> {
    let words = format!("status --json --timeout 30 --server {}", ensemble.connect_string());
    let output = rookeeper(folder, &words).output()?;
    Ok((output.status.code(), serde_json::from_slice(&output.stdout)?))
}

fn with_whitelist(settings: Settings, whitelist: &str) -> Settings {
    settings.line(format!("4lw.commands.whitelist={whitelist}"))
}

/// Restores each Java member from its own archive. Members 1 and 2 are one `write` apart, and
/// members 2 and 3 are equal. Returns the evidence against member 1.
fn diverge(whitelist: &str, write: fn(&mut Session) -> Result<()>) -> Result<String> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let source = Server::start(Kind::rookeeper(), &Settings::new(folder.join("source")))?;
    let mut session = Session::open(source.addr(), 30_000)?;
    session.create("/value", b"a", CreateMode::Persistent)?;
    for id in 1..=3 {
        if id == 2 {
            write(&mut session)?;
        }
        fs::create_dir_all(folder.join(format!("{id}/data")))?;
        for words in [
            format!("backup --config source/zoo.cfg {id}.tar"),
            format!("restore --data-dir {id}/data {id}.tar"),
        ] {
            let output = rookeeper(folder, &words).output()?;
            ensure!(output.status.success(), "{output:?}");
        }
    }
    // Between equal zxids the higher id wins, so member 1 does not lead. The quorum needs it,
    // because a member that joins later gets a snapshot.
    let settings = |folder: &Path| with_whitelist(Settings::new(folder), whitelist);
    let ensemble =
        Ensemble::of(&[JAVA; 3]).observers(1).folder(folder).settings(settings).start()?;
    let (code, report) = status(folder, &ensemble)?;
    ensure!(code == Some(1) && report["health"] == "diverged", "{report}");
    ensure!((1..3).all(|n| report["members"][n]["divergence"].is_null()), "{report}");
    Ok(report["members"][0]["divergence"].to_string())
}

#[test]
fn a_java_member_with_another_value_is_found_by_its_mismatches() -> Result<()> {
    let evidence = diverge("*", |session| session.set_data("/value", b"b").map(drop))?;
    ensure!(evidence.contains("digest mismatches is rising"), "{evidence}");
    Ok(())
}

#[test]
fn a_java_member_that_lacks_a_znode_is_found_with_the_default_whitelist() -> Result<()> {
    let create = |it: &mut Session| it.create("/new", b"", CreateMode::Persistent).map(drop);
    let evidence = diverge("srvr", create)?;
    ensure!(evidence.contains("it has 6 znodes, not 7"), "{evidence}");
    Ok(())
}

#[test]
fn equal_members_are_healthy_under_load_and_at_rest() -> Result<()> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    // Each kind of evidence is in use: digests, mismatches, znode counts and `hash`.
    let kinds = [Kind::under_test(), JAVA, JAVA, Kind::under_test()];
    let restrict = |id, it| with_whitelist(it, if id % 2 == 1 { "srvr,hash" } else { "*" });
    let ensemble =
        Ensemble::of(&kinds).settings(|it| Settings::new(it)).customize(restrict).start()?;
    let check = || {
        let (code, report) = status(folder, &ensemble)?;
        ensure!(code == Some(0) && report["health"] == "healthy", "{report}");
        Ok(())
    };
    check()?;
    let load = "bench load --mix create=40,delete=40,set=20 --keys 100 --seconds 120 --server";
    let mut load = rookeeper(folder, &format!("{load} {}", ensemble.addr(1)));
    let mut load = load.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let checked = (0..15).try_for_each(|_| check());
    let was_loaded = load.try_wait()?.is_none();
    load.kill().and_then(|()| load.wait())?;
    ensure!(was_loaded, "the load ended early");
    checked.and_then(|()| check())
}
