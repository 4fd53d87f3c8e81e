//! The configuration files that servers write, compared with Apache ZooKeeper's.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::ensemble::{Change, Config, Ensemble, Id};
use harness::{JAVA, Kind, Runner};

use crate::ensemble::reconfig::support::{
    NEXT, assert_present, assert_settled, leave_pending, start_three, write_through,
};

/// Lines of `zoo.cfg` beside the usual ones. The rewrite drops the last two.
const ODD_LINES: [&str; 4] =
    ["# a comment", "unknown.key=a=b", "peerType=participant", "clientPortAddress=127.0.0.1"];

/// Returns a server's configuration files by name, without what is particular to the server. The
/// keys of `zoo.cfg` have no fixed order but for the last, so the others are sorted. Its comments
/// are left out, because only Rookeeper keeps them (C-096).
fn files(ensemble: &Ensemble, id: Id) -> Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(ensemble.folder(id))? {
        let (name, path) = entry.map(|it| (it.file_name().display().to_string(), it.path()))?;
        if !name.starts_with("zoo.cfg") {
            continue;
        }
        let mut text = fs::read_to_string(path)?
            .replace(&ensemble.folder(id).display().to_string(), "FOLDER")
            .replace(&format!("clientPort={}", ensemble.ports[&id].client), "clientPort=OWN");
        if name == "zoo.cfg" {
            let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
            lines.retain(|line| !line.starts_with('#'));
            let last = lines.len().saturating_sub(1);
            lines[..last].sort_unstable();
            text = lines.concat();
        }
        files.insert(name, text);
    }
    Ok(files)
}

/// Checks that servers 1 and 2 have the same files, and returns their names.
fn assert_same_files(ensemble: &Ensemble) -> Result<Vec<String>> {
    let (java, ours) = (files(ensemble, 1)?, files(ensemble, 2)?);
    ensure!(java == ours, "Java has {java:#?}\nours has {ours:#?}");
    Ok(ours.into_keys().collect())
}

fn dynamic_name(config: &Config) -> String {
    format!("zoo.cfg.dynamic.{:x}", config.version)
}

/// Both followers see the same changes. Then each starts from the other implementation's files,
/// with a change pending.
#[test]
fn files_equal_javas_and_each_starts_from_the_others() -> Result<()> {
    let ours = Kind::under_test();
    let mut ensemble = Ensemble::dynamic(&[]).open_to([&JAVA]).start()?;
    let (ports, mut members) = (ensemble.ports.clone(), ensemble.voters(&[3, 1, 2]));
    members.push(ensemble.observer(9).replace("server.9", "server.10"));
    start_three(&mut ensemble, [&JAVA, &ours, &ours], |id| {
        let client_port = [format!("clientPort={}", ports[&id].client)];
        [&ODD_LINES.map(String::from)[..], &client_port, &members].concat()
    })?;
    let first = ensemble.config(3)?;
    ensemble.wait_until_active(&[1, 2], &first)?;
    assert_eq!(assert_same_files(&ensemble)?, ["zoo.cfg", "zoo.cfg.bak", &dynamic_name(&first)]);

    ensemble.join(&[4], &ours)?;
    let mut lines = ensemble.voters(&[1, 2, 3]);
    lines.extend(["group.1=1:2:3", "weight.3=2"].map(String::from));
    let weighted = ensemble.reconfig(3, &Change::bulk(&lines))?;
    ensemble.wait_until_active(&[1, 2], &weighted)?;
    assert_eq!(assert_same_files(&ensemble)?[2..], [&first, &weighted].map(dynamic_name));

    let written = write_through(&ensemble, &[1, 2])?;
    let mut lines = ensemble.voters(&[1, 2, 3, 4]);
    lines.extend(["group.1=1:2:3", "group.2=4"].map(String::from));
    let _waiting = leave_pending(&mut ensemble, &Change::bulk(&lines), &[4], &[1, 2, 3])?;
    ensemble.kill(&[1, 2, 3, 4])?;
    ensure!(assert_same_files(&ensemble)?.contains(&NEXT.to_owned()));
    let pending = Config::parse(&fs::read_to_string(ensemble.folder(1).join(NEXT))?)?;

    ensemble.spawn(1, &ours)?;
    ensemble.spawn(2, &JAVA)?;
    ensemble.spawn(3, &ours)?;
    ensemble.launch(4, &ours, &ensemble.voters(&[1, 2, 3, 4]))?;
    assert_settled(&ensemble, &[1, 2, 3, 4], &pending)?;
    assert_present(&ensemble, &[1, 2, 3, 4], &written)?;
    assert_same_files(&ensemble).map(drop)
}

#[test]
fn new_dynamic_files_lie_beside_zoo_cfg() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    ensemble.configure_dynamic(1, "data/members", &ensemble.voters(&[1]))?;
    ensemble.spawn(1, &Kind::under_test())?;
    let config = ensemble.config(1)?;
    assert_eq!(config.version, 1 << 32);
    ensemble.wait_until_active(&[1], &config)?;
    let names: Vec<String> = files(&ensemble, 1)?.into_keys().collect();
    assert_eq!(names, ["zoo.cfg", &dynamic_name(&config)]);
    assert_eq!(fs::read_to_string(ensemble.folder(1).join("data/members"))?, ensemble.voter(1));
    Ok(())
}

/// A directory in the place of the file makes the rewrite fail, as a read-only mount does.
#[test]
fn a_server_serves_on_if_it_cannot_rewrite_zoo_cfg() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    ensemble.configure(1, &ensemble.voters(&[1]))?;
    let path = ensemble.folder(1).join("zoo.cfg");
    ensemble.spawn(1, &Kind::under_test())?;
    harness::wait_until("the first rewrite", Duration::from_secs(30), || {
        Ok(fs::read_to_string(&path)?.contains("dynamicConfigFile"))
    })?;
    fs::remove_file(&path)?;
    fs::create_dir(&path)?;
    let config = ensemble.reconfig(1, &Change::add(&[ensemble.observer(2)]))?;
    assert_eq!(ensemble.config(1)?, config);
    ensemble[1].wait_for_log("cannot store the configuration")?;
    Ok(())
}

/// C-254
#[test]
fn removed_members_that_cannot_write_their_files_form_no_second_quorum() -> Result<()> {
    let kind = Kind::rookeeper();
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    let lines = ensemble.voters(&[1, 2, 3]);
    for id in [1, 2] {
        ensemble.configure(id, &lines)?;
        for obstacle in [NEXT, "zoo.cfg.dynamic.100000000"] {
            fs::create_dir(ensemble.folder(id).join(obstacle))?;
        }
    }
    start_three(&mut ensemble, [&kind; 3], |_| lines.clone())?;

    ensemble.join(&[4, 5], &kind)?;
    ensemble.reconfig(3, &Change::add(&ensemble.voters(&[4, 5])))?;
    let config = ensemble.reconfig(3, &Change::remove(&[1, 2]))?;
    for id in [1, 2] {
        ensemble.wait_for_config(id, |it| *it == config)?;
    }

    // A read-only zoo.cfg still has the first lines.
    ensemble.kill(&[1, 2, 3])?;
    for id in [1, 2] {
        ensemble.launch(id, &kind, &lines)?;
    }
    ensemble.wait_for_write(4)?;
    for id in [1, 2] {
        ensemble[id].wait_for_log("because those of zoo.cfg are outdated")?;
    }

    // They can be added again, with the data of the ensemble.
    let written = write_through(&ensemble, &[4])?;
    let add = || ensemble.reconfig(4, &Change::add(&ensemble.voters(&[1, 2])));
    harness::retry("the old members are added", Duration::from_secs(60), add)?;
    assert_present(&ensemble, &[1, 2], &written)
}

/// C-254
#[test]
fn lost_quorum_takes_the_members_from_zoo_cfg_even_if_they_are_an_earlier_list() -> Result<()> {
    let kind = Kind::rookeeper();
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    let lines = ensemble.voters(&[1]);
    ensemble.launch(1, &kind, &lines)?;
    ensemble.wait_for_write(1)?;
    ensemble.join(&[2, 3], &kind)?;
    let config = ensemble.reconfig(1, &Change::add(&ensemble.voters(&[2, 3])))?;
    ensemble.wait_for_config(1, |it| *it == config)?;
    let written = write_through(&ensemble, &[1])?;
    ensemble.kill(&[1, 2, 3])?;

    ensemble.configure(1, &lines)?;
    let file = ensemble.folder(1).join("zoo.cfg");
    let plan = Runner::rookeeper().args(["recover", "lost-quorum", "--yes"]).arg(file).run();
    ensure!(plan.stdout.contains("have the voters 1, as"), "{plan}");

    ensemble.launch(1, &kind, &lines)?;
    ensemble.wait_for_write(1)?;
    assert_present(&ensemble, &[1], &written)
}
