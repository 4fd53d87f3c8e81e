//! Names that stop resolving, addresses that drop packets, IPv6, proxies, and unlisted servers.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat::client::Session;
use compat::ensemble::Ensemble;
use compat::network::Network;
use compat::{Kind, Release, Server, Settings, load, ports};

use crate::ours;
use crate::restores::{assert_same_tree, create};

/// Starts server `id` with these `server.N` lines, and does not wait for it.
fn spawn_member(kind: Kind, mut settings: Settings, id: usize, lines: &[String]) -> Result<Server> {
    settings.lines.extend(["initLimit=10".into(), "syncLimit=5".into()]);
    settings.lines.extend_from_slice(lines);
    fs::create_dir_all(&settings.data_dir)?;
    fs::write(settings.data_dir.join("myid"), id.to_string())?;
    Server::spawn(kind, &settings)
}

fn shell(script: &str) -> Result<()> {
    ensure!(Command::new("sh").args(["-ec", script]).status()?.success(), "{script}");
    Ok(())
}

/// Three members named zoo1 to zoo3, which see `folder/hosts` as their `/etc/hosts`.
fn start_named(folder: &Path) -> Result<Ensemble> {
    let first = ports::free(2);
    let lines = [1, 2, 3].map(|id| format!("server.{id}=zoo{id}:{first}:{}", first + 1));
    let script = format!("mount --bind {}/hosts /etc/hosts && exec \"$@\"", folder.display());
    let servers = (1..=3).map(|id| {
        let mut settings = load::settings(&folder.join(id.to_string()));
        settings.wrapper =
            ["unshare", "--mount", "sh", "-c", &script, "sh"].map(String::from).into();
        spawn_member(Kind::under_test(), settings, id, &lines)
    });
    let mut ensemble = Ensemble { servers: servers.collect::<Result<_>>()?, proxy: None };
    (0..3).try_for_each(|member| ensemble.wait_for_write(member))?;
    Ok(ensemble)
}

const HOSTS: &str = "127.0.0.11 zoo1\n127.0.0.12 zoo2\n127.0.0.13 zoo3\n";

#[test]
fn a_leader_is_elected_while_names_do_not_resolve() -> Result<()> {
    Network::run_isolated("addresses::a_leader_is_elected_while_names_do_not_resolve", 0, |_| {
        shell("ip link set lo up")?;
        let folder = tempfile::tempdir()?;
        fs::write(folder.path().join("hosts"), HOSTS)?;
        let mut ensemble = start_named(folder.path())?;
        fs::write(folder.path().join("hosts"), "")?;
        let members = ensemble.leader_first()?;
        ensemble.servers[members[0]].kill9()?;
        ensemble.wait_for_write(members[1])
    })
}

#[test]
fn an_ensemble_forms_while_its_ipv6_addresses_drop_packets() -> Result<()> {
    Network::run_isolated(
        "addresses::an_ensemble_forms_while_its_ipv6_addresses_drop_packets",
        0,
        |_| {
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
        },
    )
}

/// Apache ZooKeeper and Rookeeper share an ensemble, so each also parses the other's member list.
#[test]
fn ipv6_addresses_are_read_and_written_as_java_does() -> Result<()> {
    Network::run_isolated("addresses::ipv6_addresses_are_read_and_written_as_java_does", 0, |_| {
        shell(
            "ip link set lo up; ip address add fe80::2/64 dev lo nodad
             echo 1 > /proc/sys/net/ipv6/bindv6only",
        )?;
        let (folder, first) = (tempfile::tempdir()?, ports::free(9));
        let hosts =
            [("0:0:0:0:0:0:0:1%lo", "::"), ("fe80::2%lo", "::ffff:127.0.0.1"), ("::1", "0::0")];
        let port = |id: usize, n: u16| first + 3 * u16::try_from(id - 1).unwrap_or(0) + n;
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
        let servers = (1..).zip(kinds).map(|(id, kind)| {
            let mut settings = load::settings(&folder.path().join(id.to_string()));
            settings.port = Some(port(id, 0));
            spawn_member(kind, settings.line("clientPortAddress=0.0.0.0"), id, &lines)
        });
        let mut ensemble = Ensemble { servers: servers.collect::<Result<_>>()?, proxy: None };
        let mut lists = Vec::new();
        for member in 0..3 {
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
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&ours(3), folder.path())?;
    ensemble.servers.iter_mut().try_for_each(Server::kill9)?;
    let proxy = TcpListener::bind(ensemble.peer_addrs(0)[1])?;
    proxy.set_nonblocking(true)?;
    ensemble.servers[1..].iter_mut().try_for_each(Server::respawn)?;
    ensemble.wait_for_write(1)?;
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
fn assert_unlisted_server_follows(kind: Kind, id: usize, role: &str) -> Result<()> {
    let (folder, first) = (tempfile::tempdir()?, ports::free(12));
    let line = |id: usize, role: &str| {
        let port = usize::from(first) + 2 * id;
        format!("server.{id}=127.0.0.1:{port}:{}:{role}", port + 1)
    };
    let settings = |id: usize| load::settings(&folder.path().join(id.to_string()));
    let mut lines: Vec<String> = (2..=4).map(|id| line(id, "participant")).collect();
    let servers = (2..=4).map(|id| spawn_member(Kind::under_test(), settings(id), id, &lines));
    let mut ensemble = Ensemble { servers: servers.collect::<Result<_>>()?, proxy: None };
    create(&mut ensemble, 0, "/before")?;
    lines.extend([line(id, role), format!("peerType={role}")]);
    ensemble.servers.push(spawn_member(kind, settings(id), id, &lines)?);
    create(&mut ensemble, 3, "/after")?;
    assert_same_tree(&mut ensemble, 3)?;

    // The unlisted server has no vote, so it forms no quorum with the leader.
    let leader = ensemble.leader()?;
    let kind = if role == "observer" { "observers" } else { "non_voting_followers" };
    let rows = ensemble.servers[leader].four_letter("mntr")?;
    ensure!(rows.contains(&format!("zk_synced_{kind}\t1\n")), "{rows}");
    for follower in (0..3).filter(|member| *member != leader) {
        ensemble.servers[follower].kill9()?;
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
