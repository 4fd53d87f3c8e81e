//! Deletes the settings of all topics, finds the client that did it, and undoes it.

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Kind, Runner};

use crate::CHROOT;

pub fn lose_topic_settings(ensemble: &Ensemble, load: &mut ChildProcess) -> Result<()> {
    let rookeeper = |words: &str| {
        let mut command = Runner::rookeeper();
        command.current_dir(ensemble.folder(1)).env("ROOKEEPER_SERVER", ensemble.addrs(&[1]));
        let output = command.args(words.split(' ')).output()?;
        ensure!(output.status.success(), "rookeeper {words}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    let topics = format!("{CHROOT}/config/topics");
    // A topic that is created meanwhile would make the delete fail. Messages keep flowing.
    load.request("hold", "held")?;
    let settings = rookeeper(&format!("export {topics}"))?;
    expect_setting(load, 2)?;
    rookeeper(&format!("delete -r {topics} --auth digest:cleanup-job:secret"))?;
    expect_setting(load, 1)?;

    let history = rookeeper(&format!("history {topics} --config zoo.cfg"))?;
    let deletion = history.lines().find(|line| line.contains("delete")).context("no deletion")?;
    println!("{deletion}");
    // Apache ZooKeeper keeps no record of its clients.
    let is_java = matches!(ensemble[1].kind(), Kind::Java(_));
    ensure!(is_java || deletion.contains("digest:cleanup-job"), "{history}");
    let zxid = deletion.split(' ').find_map(|word| word.strip_prefix("0x")).context("no zxid")?;
    let before = i64::from_str_radix(zxid, 16)? - 1;
    print!("{}", rookeeper(&format!("undo {topics} --to {before:#x} --config zoo.cfg --yes"))?);
    ensure!(rookeeper(&format!("export {topics}"))? == settings, "the settings differ");
    expect_setting(load, 2)?;
    load.request("release", "released").map(drop)
}

/// Waits until Kafka reports this `min.insync.replicas` for the steady topic. The default is 1.
fn expect_setting(load: &mut ChildProcess, value: u8) -> Result<()> {
    println!("{}", load.request(&format!("setting {value}"), "reported")?);
    Ok(())
}
