//! Members with several addresses for the quorum and election ports (C-099).

use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use anyhow::{Result, ensure};
use harness::ensemble::{Change, Ensemble, Id, Ports, TIMEOUT};
use harness::faults::network::Network;
use harness::processes::wait::wait_until;
use harness::{JAVA, Kind};

const IDS: [Id; 3] = [1, 2, 3];
const ENABLED: &str = "zookeeper.multiAddress.enabled=true";

/// Returns a voter's line with the same ports on each of `hosts`.
fn line(ensemble: &Ensemble, id: Id, hosts: [&str; 2]) -> String {
    let Ports { client, quorum, election } = ensemble.ports[&id];
    let peers = hosts.map(|host| format!("{host}:{quorum}:{election}")).join("|");
    format!("server.{id}={peers}:participant;127.0.0.1:{client}")
}

#[test]
fn addresses_are_added_by_reconfig_beside_java() -> Result<()> {
    let kinds = [Kind::under_test(), JAVA, Kind::under_test()];
    let mut ensemble = Ensemble::dynamic(&kinds).customize(|_, it| it.property(ENABLED)).start()?;
    let lines = IDS.map(|id| line(&ensemble, id, ["127.0.0.1", "127.0.0.2"]));
    let config = ensemble.reconfig_with_handover(1, &Change::add(&lines))?;
    assert_eq!(config.lines(), lines);
    ensemble.wait_until_active(&IDS, &config)?;
    let second = (Ipv4Addr::new(127, 0, 0, 2), ensemble.ports[&1].election);
    wait_until("server 1 listens there too", TIMEOUT, || Ok(TcpStream::connect(second).is_ok()))?;
    // Server 1 reads the lines from its files, and needs the Java server for a quorum.
    ensemble.kill(&[3])?;
    ensemble.respawn(&[1])?;
    ensemble.wait_until_active(&[1, 2], &config)
}

fn ip(arguments: &str) -> Result<()> {
    ensure!(Command::new("ip").args(arguments.split(' ')).status()?.success(), "ip {arguments}");
    Ok(())
}

/// The first address is missing at the start, then appears, and then the second loses all packets.
#[test]
fn members_move_to_the_address_that_works() -> Result<()> {
    Network::run_isolated(0, |_| {
        ip("link set lo up")?;
        let mut ensemble = Ensemble::dynamic(&[])
            .customize(|_, it| it.property(ENABLED).line("syncLimit=10"))
            .start()?;
        let lines = IDS.map(|id| line(&ensemble, id, ["10.0.0.1", "127.0.0.2"]));
        IDS.iter().try_for_each(|id| ensemble.launch(*id, &Kind::under_test(), &lines))?;
        ensemble.wait_until_serving(&IDS)?;
        ip("address add 10.0.0.1/32 dev lo")?;
        for id in IDS {
            let first = (Ipv4Addr::new(10, 0, 0, 1), ensemble.ports[&id].election);
            wait_until("it listens on both", TIMEOUT, || Ok(TcpStream::connect(first).is_ok()))?;
        }
        // Rule 0 would deliver local packets before any other rule is read.
        ip("rule add priority 2 lookup local")?;
        ip("rule add priority 1 to 127.0.0.2 blackhole")?;
        ip("rule del priority 0")?;
        ensure!(TcpStream::connect(("127.0.0.2", ensemble.ports[&1].election)).is_err());
        // A new session is a write, so each server reaches the leader again.
        IDS.iter().try_for_each(|id| ensemble.session(*id).map(drop))
    })
}
