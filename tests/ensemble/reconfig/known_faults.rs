//! Known faults of reconfiguration in Apache ZooKeeper and in its deployments.
//!
//! `docs/internals/known-zookeeper-bugs.md` lists them. A test that uses `Kind::rookeeper` checks
//! what Apache ZooKeeper 3.9.5 does not do.

use std::fs;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{CONFIG_NODE, Change, Config, Ensemble, Id, Ports, TIMEOUT};
use harness::{Kind, Settings, ours, ports, slow_disk, wait_until};
use procfs::net::TcpState;
use rustix::process::Signal;
use wire::{Acl, CreateMode, ErrorCode, Perms, SetAclRequest, WriteRequest};

use crate::ensemble::reconfig::support::{
    NEXT, assert_present, assert_settled, epoch, isolated, leave_pending, refusal, signal,
    start_three, three, three_of, write_through,
};

/// The joiner's slow disk keeps it between NEWLEADER and its acknowledgment, where it is paused.
#[test]
fn fault_37_2172_a_change_reaches_a_joiner_before_it_is_up_to_date() -> Result<()> {
    let kind = Kind::under_test();
    let mut ensemble = three_of([&kind; 3], |id, settings| match id {
        4 => slow_disk::with_fsync_delay(settings, 100_000),
        _ => settings,
    })?;
    let epoch = epoch(&ensemble, 3)?.to_string();
    let mut session = ensemble.session(3)?;
    ensemble.launch(4, &kind, &ensemble.voters(&[1, 2, 3, 4]))?;
    let files = ["currentEpoch.tmp", "currentEpoch"]
        .map(|name| ensemble.folder(4).join("data/version-2").join(name));
    wait_until("the joiner stores the epoch", TIMEOUT, || {
        Ok(files.iter().any(|file| fs::read_to_string(file).is_ok_and(|text| text == epoch)))
    })?;
    signal(&mut ensemble, &[4], Signal::STOP)?;
    let (config, _) = Change::add(&[ensemble.voter(4)]).send(&mut session)?;
    signal(&mut ensemble, &[4], Signal::CONT)?;
    ensemble.wait_until_active(&[4], &config)?;
    ensemble.kill(&[1])?;
    write_through(&ensemble, &[3]).map(drop)
}

/// Server 4 is never up, and server 1 restarts and elects while the changes arrive.
#[test]
fn fault_37_2080_2778_change_after_change_with_members_down_never_hangs() -> Result<()> {
    let mut ensemble = three_of([&Kind::rookeeper(); 3], |_, settings| settings)?;
    let mut session = ensemble.session(2)?;
    let mut config = Config::read(&mut session)?;
    ensemble.wait_until_active(&[1], &config)?;
    for round in 0..60 {
        if round % 10 == 0 {
            ensemble.respawn(&[1])?;
        }
        let absent = [4, 5].map(|id| ensemble.ports[&id].line(4, "observer"));
        let change = match round % 3 {
            2 => Change::remove(&[4]),
            n => Change::add(&absent[n..=n]),
        };
        config = change.if_version(config.version).send(&mut session)?.0;
    }
    assert_settled(&ensemble, &[1, 2, 3], &config)?;
    ensemble.respawn(&[3])?;
    assert_settled(&ensemble, &[3, 2, 1], &config)
}

/// Returns the inodes of the sockets that listen on `port`.
fn listeners(port: u16) -> Result<Vec<u64>> {
    let sockets = procfs::net::tcp()?.into_iter().chain(procfs::net::tcp6().unwrap_or_default());
    let on_port =
        sockets.filter(|it| it.state == TcpState::Listen && it.local_address.port() == port);
    Ok(on_port.map(|socket| socket.inode).collect())
}

#[test]
fn fault_37_2366_2847_3540_naming_the_current_client_port_binds_nothing() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    let Ports { client, quorum, election } = ensemble.ports[&1];
    let line = format!("server.1=127.0.0.1:{quorum}:{election}:participant");
    let static_port = [format!("clientPort={client}"), "clientPortAddress=127.0.0.1".into()];
    ensemble.launch(
        1,
        &Kind::rookeeper(),
        &[&static_port[..], std::slice::from_ref(&line)].concat(),
    )?;
    let first = ensemble.config(1)?;
    assert_eq!(first.lines(), [line]);
    ensemble.wait_until_active(&[1], &first)?;
    let zoo_cfg = ensemble.folder(1).join("zoo.cfg");
    ensure!(fs::read_to_string(&zoo_cfg)?.contains(&static_port[0]));
    let before = listeners(client)?;
    for _ in 0..2 {
        let config = ensemble.reconfig(1, &Change::add(&[ensemble.voter(1)]))?;
        assert_settled(&ensemble, &[1], &config)?;
        assert_eq!(listeners(client)?, before);
    }
    ensure!(!fs::read_to_string(&zoo_cfg)?.contains("clientPort"));
    Ok(())
}

/// See C-098.
#[test]
fn fault_37_the_old_client_port_stays_until_the_new_one_is_free() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[Kind::rookeeper()]).start()?;
    let moved = Ports { client: ports::free(1), ..ensemble.ports[&1] };
    let occupant = TcpListener::bind((Ipv4Addr::LOCALHOST, moved.client))?;
    let config = ensemble.reconfig(1, &Change::add(&[moved.line(1, "participant")]))?;
    ensemble[1].wait_for_log("Address already in use")?;
    assert_settled(&ensemble, &[1], &config)?;
    drop(occupant);
    let old = ensemble.addr(1);
    ensemble.ports.insert(1, moved);
    assert_settled(&ensemble, &[1], &config)?;
    wait_until("the old port is closed", TIMEOUT, || Ok(TcpStream::connect(old).is_err()))
}

#[test]
fn fault_37_a_server_that_its_own_files_do_not_name_says_what_to_do() -> Result<()> {
    let kind = Kind::rookeeper();
    let mut ensemble = three_of([&kind; 3], |_, settings| settings)?;
    ensemble.join(&[4], &kind)?;
    let config = ensemble.reconfig(3, &Change::remove(&[1]))?;
    ensemble.wait_until_active(&[1, 4], &config)?;
    // Server 1 was removed, and server 4 was never added.
    for id in [1, 4] {
        ensemble.respawn(&[id])?;
        let server = &mut ensemble[id];
        assert_eq!(server.wait(TIMEOUT)?.code(), Some(1));
        let log = server.log();
        let message = log.lines().last().context("no output")?;
        ensure!(
            message.contains(&format!("My id {id} not in")) && message.contains("to join"),
            "{message}"
        );
    }
    ensemble.join(&[1, 4], &kind)?;
    let config = ensemble.reconfig(3, &Change::add(&ensemble.voters(&[1, 4])))?;
    assert_settled(&ensemble, &[1, 2, 3, 4], &config)
}

#[test]
fn fault_37_the_old_quorum_waits_for_the_joiners_of_a_pending_change() -> Result<()> {
    let kind = Kind::under_test();
    let mut ensemble = three()?;
    ensemble.join(&[4, 5], &kind)?;
    let written = write_through(&ensemble, &[1, 2, 3])?;
    let change = Change::bulk(&ensemble.voters(&[3, 4, 5]));
    let _waiting = leave_pending(&mut ensemble, &change, &[4, 5], &[1, 2, 3])?;
    let pending = Config::parse(&fs::read_to_string(ensemble.folder(1).join(NEXT))?)?;
    ensemble.kill(&[1, 2, 3, 4, 5])?;
    ensemble.respawn(&[1, 2, 3])?;
    let waiting = match kind {
        Kind::Java(_) => "Notification time out: 1600",
        Kind::Rookeeper(_) => "waiting for a quorum of the pending configuration",
    };
    ensemble[3].wait_for_log(waiting)?;
    assert_eq!([1, 2, 3].map(|id| ensemble.mode(id)), [None, None, None]);
    ensemble.launch(4, &kind, &ensemble.voters(&[1, 2, 3, 4]))?;
    assert_settled(&ensemble, &[3, 4], &pending)?;
    assert_present(&ensemble, &[3, 4], &written)
}

/// The servers of an ensemble that has been reconfigured restart with the switch off. Their lists
/// differ from each other, and from the one in their logs and snapshots.
#[test]
fn fault_37_2819_3829_3814_with_the_switch_off_only_the_own_file_counts() -> Result<()> {
    let kind = Kind::rookeeper();
    let mut ensemble = three_of([&kind; 3], |_, settings| settings)?;
    let config = ensemble.reconfig(3, &Change::add(&[ensemble.observer(9)]))?;
    assert_settled(&ensemble, &[1, 2, 3], &config)?;
    ensemble.kill(&[1, 2, 3])?;
    fs::remove_dir_all(ensemble.folder(1))?;
    let lists =
        [1, 2, 3].map(|id| [ensemble.voters(&[1, 2, 3]), vec![ensemble.observer(id + 3)]].concat());
    for (id, list) in (1..).zip(&lists) {
        ensemble.launch(id, &kind, &[&list[..], &["reconfigEnabled=false".into()]].concat())?;
    }
    assert_present(&ensemble, &[1, 2, 3], &write_through(&ensemble, &[1, 2, 3])?)?;
    for (id, list) in (1..).zip(&lists) {
        assert_eq!(ensemble.config(id)?, Config::parse(&list.join("\n"))?, "server {id}");
        ensure!(ensemble.stored_config(id).is_err(), "server {id} has rewritten zoo.cfg");
    }
    let names = fs::read_dir(ensemble.folder(1))?.flatten().map(|it| it.file_name());
    assert_eq!(names.filter(|it| it.to_string_lossy().starts_with("zoo.cfg")).count(), 1);
    Ok(())
}

/// Returns an ensemble whose servers see `hosts` as their `/etc/hosts`.
fn with_hosts(hosts: &Path) -> Result<Ensemble> {
    let script = format!("mount --bind {} /etc/hosts && exec \"$@\"", hosts.display());
    let customize = |_, mut settings: Settings| {
        settings.wrapper =
            ["unshare", "--mount", "sh", "-c", &script, "sh"].map(String::from).into();
        settings.jvm.push("-Dsun.net.inetaddr.ttl=0".into());
        settings
    };
    Ensemble::dynamic(&[]).customize(customize).start()
}

/// Returns a voter's line with the host name `zooN`.
fn named(ensemble: &Ensemble, id: Id) -> String {
    ensemble.voter(id).replacen("127.0.0.1", &format!("zoo{id}"), 1)
}

const HOSTS: &str = "127.0.0.11 zoo1\n127.0.0.12 zoo2\n127.0.0.13 zoo3\n";

#[test]
fn fault_37_4708_a_leader_whose_name_resolves_anew_stays_the_leader() -> Result<()> {
    isolated(|| {
        let (kind, hosts) = (Kind::rookeeper(), tempfile::NamedTempFile::new()?);
        fs::write(&hosts, HOSTS)?;
        let mut ensemble = with_hosts(hosts.path())?;
        let lines = [1, 2, 3].map(|id| named(&ensemble, id));
        start_three(&mut ensemble, [&kind; 3], |_| lines.to_vec())?;
        let mut session = ensemble.session(1)?;
        for text in [HOSTS.replace(".13", ".23"), String::new()] {
            fs::write(&hosts, text)?;
            Change::bulk(&lines).send(&mut session)?;
            session.create("/n", b"", CreateMode::PersistentSequential)?;
        }
        assert_eq!(ensemble.leader()?, 3);
        Ok(())
    })
}

/// The joiner has the lowest id, so the others must dial it by its name.
#[test]
fn fault_37_a_joiner_is_added_before_its_name_resolves() -> Result<()> {
    isolated(|| {
        let (kind, hosts) = (Kind::under_test(), tempfile::NamedTempFile::new()?);
        fs::write(&hosts, HOSTS.replace("zoo1", "other"))?;
        let mut ensemble = with_hosts(hosts.path())?;
        let lines = [2, 3].map(|id| named(&ensemble, id));
        [2, 3].iter().try_for_each(|id| ensemble.launch(*id, &kind, &lines))?;
        let config = ensemble.reconfig(2, &Change::add(&[named(&ensemble, 1)]))?;
        ensemble.wait_until_active(&[2, 3], &config)?;
        fs::write(&hosts, HOSTS)?;
        ensemble.launch(1, &kind, &config.lines())?;
        assert_settled(&ensemble, &[1, 2, 3], &config)
    })
}

#[test]
fn fault_37_a_wildcard_in_the_own_line_is_warned_about() -> Result<()> {
    isolated(|| {
        let mut ensemble = Ensemble::dynamic(&[]).start()?;
        let mut lines = ensemble.voters(&[1, 2, 3]);
        lines[0] = lines[0].replacen("127.0.0.1", "0.0.0.0", 1);
        ensemble.launch(1, &Kind::rookeeper(), &lines)?;
        ensemble[1].wait_for_log("quorumListenOnAllIPs")
    })
}

#[test]
fn fault_37_2865_a_joiner_with_an_outdated_list_joins_with_a_newer_one() -> Result<()> {
    let kind = Kind::under_test();
    let mut ensemble = Ensemble::dynamic(std::slice::from_ref(&kind)).start()?;
    let outdated = ensemble.voters(&[1, 3]);
    ensemble.join(&[2], &kind)?;
    let written = write_through(&ensemble, &[1])?;
    ensemble.reconfig_with_handover(2, &Change::bulk(&ensemble.voters(&[2])))?;
    ensemble.kill(&[1])?;
    ensemble.launch(3, &kind, &outdated)?;
    ensemble.wait_until_not_serving(&[3])?;
    let addition = Change::add(&[ensemble.voter(3)]);
    assert_eq!(refusal(ensemble.reconfig(2, &addition)), Some(ErrorCode::NewConfigNoQuorum));
    ensemble.join(&[3], &kind)?;
    assert_settled(&ensemble, &[2, 3], &ensemble.reconfig(2, &addition)?)?;
    assert_present(&ensemble, &[3], &written)
}

#[test]
fn fault_37_2014_reconfiguration_is_off_by_default() -> Result<()> {
    let customize = |_, mut settings: Settings| {
        settings.lines.retain(|line| !line.starts_with("reconfigEnabled"));
        settings
    };
    let ensemble = Ensemble::dynamic(&ours(1)).customize(customize).start()?;
    // This check precedes all others.
    let change = Change::add(&["nonsense".into()]).if_version(1);
    assert_eq!(refusal(ensemble.reconfig(1, &change)), Some(ErrorCode::ReconfigDisabled));
    Ok(())
}

#[test]
fn fault_37_2014_reconfiguration_needs_the_right_to_write_the_znode() -> Result<()> {
    let ensemble = Ensemble::dynamic(&ours(1)).start()?;
    let change = Change::add(&[ensemble.observer(2)]);
    let mut anonymous = Session::open(ensemble.addr(1), 600_000)?;
    assert_eq!(refusal(change.send(&mut anonymous)), Some(ErrorCode::NoAuth));
    let grant = WriteRequest::SetAcl(SetAclRequest {
        path: CONFIG_NODE.into(),
        acl: Some(vec![Acl::world(Perms::WRITE)]),
        version: -1,
    });
    assert_eq!(anonymous.write(&grant)?.header.err, ErrorCode::NoAuth.code());
    ensemble.session(1)?.write(&grant)?.into_body()?;
    assert_eq!(change.send(&mut anonymous)?.0.ids(), [1, 2]);
    Ok(())
}
