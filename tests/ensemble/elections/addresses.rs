//! Names that stop resolving, addresses that drop packets, IPv6, proxies, and unlisted servers.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::network::Network;
use harness::{Kind, Release, load, ours, ports};

use crate::ensemble::identity::restores::create;

fn shell(script: &str) -> Result<()> {
    ensure!(Command::new("sh").args(["-ec", script]).status()?.success(), "{script}");
    Ok(())
}

/// Three members named zoo1 to zoo3, which see `folder/hosts` as their `/etc/hosts`.
fn start_named(folder: &Path) -> Result<Ensemble> {
    let first = ports::free(2);
    let lines = [1, 2, 3].map(|id| format!("server.{id}=zoo{id}:{first}:{}", first + 1));
    let script = format!("mount --bind {}/hosts /etc/hosts && exec \"$@\"", folder.display());
    let mut ensemble = Ensemble::of(&[]).start()?;
    for id in 1..=3 {
        let mut settings = load::settings(&ensemble.folder(id));
        settings.wrapper =
            ["unshare", "--mount", "sh", "-c", &script, "sh"].map(String::from).into();
        ensemble.add(id, Kind::under_test(), settings, &lines)?;
    }
    (1..=3).try_for_each(|member| ensemble.wait_for_write(member))?;
    Ok(ensemble)
}

const HOSTS: &str = "127.0.0.11 zoo1\n127.0.0.12 zoo2\n127.0.0.13 zoo3\n";

#[test]
fn a_leader_is_elected_while_names_do_not_resolve() -> Result<()> {
    Network::run_isolated(0, |_| {
        shell("ip link set lo up")?;
        let folder = tempfile::tempdir()?;
        fs::write(folder.path().join("hosts"), HOSTS)?;
        let mut ensemble = start_named(folder.path())?;
        fs::write(folder.path().join("hosts"), "")?;
        let members = ensemble.leader_first()?;
        ensemble[members[0]].kill9()?;
        ensemble.wait_for_write(members[1])
    })
}

#[test]
fn an_ensemble_forms_while_its_ipv6_addresses_drop_packets() -> Result<()> {
    Network::run_isolated(0, |_| {
        // Packets for 2001:db8::11 to 13 go to a neighbor that does not exist.
        shell(
            "ip link set lo up; ip link add near type veth peer name far
             ip link set near up; ip link set far up; ip address add 2001:db8::1/64 dev near nodad
             for n in 11 12 13; do ip neighbor add 2001:db8::$n lladdr 02:00:00:00:00:$n dev near; done",
        )?;
        let folder = tempfile::tempdir()?;
        let both = HOSTS.replace("127.0.0.", "2001:db8::") + HOSTS;
        fs::write(folder.path().join("hosts"), both)?;
        start_named(folder.path()).map(drop)
    })
}

/// Apache ZooKeeper and Rookeeper share an ensemble, so each also parses the other's member list.
#[test]
fn ipv6_addresses_are_read_and_written_as_java_does() -> Result<()> {
    Network::run_isolated(0, |_| {
        shell(
            "ip link set lo up; ip address add fe80::2/64 dev lo nodad
             echo 1 > /proc/sys/net/ipv6/bindv6only",
        )?;
        let (mut ensemble, first) = (Ensemble::of(&[]).start()?, ports::free(9));
        let hosts =
            [("0:0:0:0:0:0:0:1%lo", "::"), ("fe80::2%lo", "::ffff:127.0.0.1"), ("::1", "0::0")];
        let port = |id: Id, n: u16| first + 3 * (id - 1) + n;
        let lines: Vec<String> = (1..)
            .zip(hosts)
            .map(|(id, (peer, client))| {
                format!(
                    "server.{id}=[{peer}]:{}:{};[{client}]:{}",
                    port(id, 1),
                    port(id, 2),
                    port(id, 0)
                )
            })
            .collect();
        let kinds = [Kind::under_test(), Kind::under_test(), Kind::Java(Release::V3_9)];
        for (id, kind) in (1..).zip(kinds) {
            let mut settings = load::settings(&ensemble.folder(id));
            settings.port = Some(port(id, 0));
            let settings = settings.line("clientPortAddress=0.0.0.0").with_java_passwords();
            ensemble.add(id, kind, settings, &lines)?;
        }
        let mut lists = Vec::new();
        for member in 1..=3 {
            ensemble.wait_for_write(member)?;
            let mut session = Session::open(ensemble.addr(member), 30_000)?;
            lists.push(String::from_utf8(
                session.get_data("/zookeeper/config", false)?.0.unwrap_or_default(),
            )?);
        }
        ensure!(lists[0] == lists[2] && lists[1] == lists[2], "{lists:#?}");
        Ok(())
    })
}

#[test]
fn a_proxy_in_front_of_a_dead_member_is_dialed_with_a_backoff() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    ensemble.kill_all()?;
    let proxy = TcpListener::bind(ensemble.peer_addrs(1)[1])?;
    proxy.set_nonblocking(true)?;
    ensemble.respawn(&[2, 3])?;
    ensemble.wait_for_write(2)?;
    let (end, mut dialed) = (Instant::now() + Duration::from_secs(5), 0);
    while Instant::now() < end {
        match proxy.accept() {
            Ok(_) => dialed += 1,
            Err(_) => thread::sleep(Duration::from_millis(2)),
        }
    }
    // Two members, each with a delay that doubles from 10 ms.
    ensure!((2..=30).contains(&dialed), "dialed {dialed} times");
    Ok(())
}

/// Servers 2 to 4 form an ensemble. Server `id` joins, although only its own configuration lists
/// it.
fn assert_unlisted_server_follows(kind: Kind, id: Id, role: &str) -> Result<()> {
    let (mut ensemble, first) = (Ensemble::of(&[]).start()?, ports::free(12));
    let line = |id: Id, role: &str| {
        let port = first + 2 * id;
        format!("server.{id}=127.0.0.1:{port}:{}:{role}", port + 1)
    };
    let mut lines: Vec<String> = (2..=4).map(|id| line(id, "participant")).collect();
    for id in 2..=4 {
        let settings = load::settings(&ensemble.folder(id)).with_java_passwords();
        ensemble.add(id, Kind::under_test(), settings, &lines)?;
    }
    create(&mut ensemble, 2, "/before")?;
    lines.extend([line(id, role), format!("peerType={role}")]);
    ensemble.add(id, kind, load::settings(&ensemble.folder(id)), &lines)?;
    create(&mut ensemble, id, "/after")?;
    ensemble.assert_same_tree(&[2, id])?;

    // The unlisted server has no vote, so it forms no quorum with the leader.
    let leader = ensemble.leader()?;
    let kind = if role == "observer" { "observers" } else { "non_voting_followers" };
    ensure!(ensemble[leader].metric(&format!("zk_synced_{kind}"))? == 1);
    for follower in (2..=4).filter(|member| *member != leader) {
        ensemble[follower].kill9()?;
    }
    ensemble.wait_until_not_serving(&[leader])
}

#[test]
fn an_unlisted_observer_follows() -> Result<()> {
    assert_unlisted_server_follows(Kind::under_test(), 5, "observer")
}

#[test]
fn an_unlisted_voter_follows_without_a_vote() -> Result<()> {
    assert_unlisted_server_follows(Kind::under_test(), 1, "participant")
}

#[test]
fn an_unlisted_java_voter_follows_without_a_vote() -> Result<()> {
    assert_unlisted_server_follows(Kind::Java(Release::V3_9), 5, "participant")
}
