//! Changes of members, roles, ports and the quorum rule, and handovers of the leadership.

use std::net::TcpStream;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::{Change, Config, Ensemble, Id, Ports, TIMEOUT};
use harness::{Kind, ours, wait_until};
use wire::{CreateMode, ErrorCode};

use crate::ensemble::reconfig::support::{
    assert_present, assert_settled, epoch, refusal, three, write_through,
};

fn sessions(ensemble: &Ensemble, ids: &[Id]) -> Result<Vec<Session>> {
    ids.iter().map(|id| ensemble.session(*id)).collect()
}

/// The raw client does not reconnect, so a write shows that its connection has stayed open.
fn assert_connected(sessions: &mut [Session]) -> Result<()> {
    let write = |it: &mut Session| it.create("/n", b"", CreateMode::PersistentSequential).map(drop);
    sessions.iter_mut().try_for_each(write)
}

#[test]
fn adding_and_removing_followers_disconnects_no_client() -> Result<()> {
    let mut ensemble = three()?;
    let (mut clients, before) = (sessions(&ensemble, &[1, 2, 3])?, epoch(&ensemble, 3)?);
    ensemble.join(&[4, 5], &Kind::under_test())?;
    ensemble.wait_for_metric(3, "zk_synced_non_voting_followers", 2)?;
    clients.extend(sessions(&ensemble, &[4, 5])?);
    let all = [1, 2, 3, 4, 5];
    for (through, change, voters) in [
        (1, Change::add(&ensemble.voters(&[4])), &[1, 2, 3, 4][..]),
        (5, Change::add(&ensemble.voters(&[5])).and_remove(&[1]), &[2, 3, 4, 5]),
        (3, Change::bulk(&ensemble.voters(&all)), &all),
        (2, Change::remove(&[1, 2]), &[3, 4, 5]),
    ] {
        let config = ensemble.reconfig(through, &change)?;
        assert_eq!(config.lines(), ensemble.voters(voters));
        ensemble.wait_until_active(&all, &config)?;
        assert_connected(&mut clients)?;
        let without_vote = i64::try_from(all.len() - voters.len())?;
        ensemble.wait_for_metric(3, "zk_synced_non_voting_followers", without_vote)?;
        assert_eq!(ensemble.metric(3, "zk_quorum_size")?, i64::try_from(voters.len())?);
    }
    // Two of the five original and added servers are now a quorum.
    ensemble.kill(&[1, 2, 4])?;
    assert_connected(&mut clients[2..3])?;
    assert_eq!(epoch(&ensemble, 3)?, before);
    Ok(())
}

#[test]
fn removed_followers_do_not_count_for_the_quorum() -> Result<()> {
    let mut ensemble = three()?;
    ensemble.join(&[4], &Kind::under_test())?;
    let config = ensemble.reconfig(3, &Change::bulk(&ensemble.voters(&[3, 4])))?;
    ensemble.wait_until_active(&[1, 2, 3, 4], &config)?;
    let mut session = ensemble.session(1)?;
    ensemble.kill(&[4])?;
    let created = session.create("/without-quorum", b"", CreateMode::Persistent);
    ensure!(created.is_err(), "the old quorum committed a write");
    ensemble.respawn(&[4])?;
    assert_settled(&ensemble, &[1, 2, 3, 4], &config)
}

#[test]
fn a_follower_becomes_an_observer_and_a_voter_again() -> Result<()> {
    let mut ensemble = three()?;
    let mut others = sessions(&ensemble, &[2, 3])?;
    let mut own = ensemble.session(1)?;
    own.create("/ephemeral", b"", CreateMode::Ephemeral)?;
    for (change, mode) in [
        (Change::add(&[ensemble.observer(1)]), "observer"),
        (Change::add(&[ensemble.voter(1)]), "follower"),
        (Change::add(&[ensemble.observer(1)]), "observer"),
        // An observer that is removed follows without a vote.
        (Change::remove(&[1]), "follower"),
        (Change::add(&[ensemble.observer(1)]), "observer"),
    ] {
        let config = ensemble.reconfig(2, &change)?;
        ensemble.wait_for_mode(1, mode)?;
        assert_settled(&ensemble, &[1, 2, 3], &config)?;
        assert_connected(&mut others)?;
        own.set_data("/ephemeral", mode.as_bytes())?;
    }
    ensemble.respawn(&[1])?;
    ensemble.wait_for_mode(1, "observer")
}

#[test]
fn an_observer_does_not_count_for_the_new_quorum() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(1)).start()?;
    let config = ensemble.reconfig(1, &Change::add(&[ensemble.observer(2)]))?;
    ensemble.launch(2, &Kind::under_test(), &config.lines())?;
    ensemble.wait_for_mode(2, "observer")?;
    let promotion = ensemble.reconfig(1, &Change::add(&[ensemble.voter(2)]));
    assert_eq!(refusal(promotion), Some(ErrorCode::NewConfigNoQuorum));
    Ok(())
}

#[test]
fn a_new_client_port_is_bound_and_established_connections_stay() -> Result<()> {
    let mut ensemble = three()?;
    let mut clients = sessions(&ensemble, &[1, 2, 3])?;
    for id in [1, 3] {
        let old = ensemble.addr(id);
        ensemble.ports.insert(id, Ports { client: Ports::free().client, ..ensemble.ports[&id] });
        let config = ensemble.reconfig(2, &Change::add(&[ensemble.voter(id)]))?;
        assert_settled(&ensemble, &[1, 2, 3], &config)?;
        wait_until("the old port is closed", TIMEOUT, || Ok(TcpStream::connect(old).is_err()))?;
        assert_connected(&mut clients)?;
    }
    Ok(())
}

/// Gives a server new quorum and election ports, and returns the change that announces them.
pub fn move_peer_ports(ensemble: &mut Ensemble, id: Id) -> Change {
    ensemble.ports.insert(id, Ports { client: ensemble.ports[&id].client, ..Ports::free() });
    Change::add(&[ensemble.voter(id)])
}

#[test]
fn followers_elect_and_lead_on_their_new_ports() -> Result<()> {
    let mut ensemble = three()?;
    let mut clients = sessions(&ensemble, &[1, 2, 3])?;
    let mut config = Config::default();
    for id in [1, 2] {
        let old = (ensemble.addr(id).ip(), ensemble.ports[&id].election);
        let change = move_peer_ports(&mut ensemble, id);
        config = ensemble.reconfig(3, &change)?;
        ensemble.wait_until_active(&[1, 2, 3], &config)?;
        wait_until("the old port is closed", TIMEOUT, || Ok(TcpStream::connect(old).is_err()))?;
    }
    assert_connected(&mut clients)?;
    ensemble.kill(&[3])?;
    wait_until("a follower leads", TIMEOUT, || Ok(!ensemble.leaders().is_empty()))?;
    assert_settled(&ensemble, &[1, 2], &config)
}

#[test]
fn the_leader_stays_if_only_its_election_port_changes() -> Result<()> {
    let mut ensemble = three()?;
    let mut clients = sessions(&ensemble, &[1, 2, 3])?;
    ensemble.ports.insert(3, Ports { election: Ports::free().election, ..ensemble.ports[&3] });
    let config = ensemble.reconfig(1, &Change::add(&[ensemble.voter(3)]))?;
    ensemble.wait_until_active(&[1, 2, 3], &config)?;
    assert_connected(&mut clients)?;
    ensemble.respawn(&[1])?;
    assert_settled(&ensemble, &[1, 2, 3], &config)
}

/// Sends a change that ends server 3's term. Checks that sessions and data survive, and that the
/// next epoch follows directly. Returns the successor.
fn hand_over(ensemble: &Ensemble, change: &Change, ids: &[Id]) -> Result<Id> {
    let (written, before) = (write_through(ensemble, ids)?, epoch(ensemble, 3)?);
    let mut owner = ensemble.session(3)?;
    owner.create("/ephemeral", b"", CreateMode::Ephemeral)?;
    let config = ensemble.reconfig_with_handover(1, change)?;
    assert_settled(ensemble, ids, &config)?;
    assert_present(ensemble, ids, &written)?;
    owner.reconnect_with_retry(ensemble.addr(1))?.set_data("/ephemeral", b"")?;
    assert_eq!(epoch(ensemble, 1)?, before + 1);
    ensemble.leader()
}

#[test]
fn a_removed_leader_hands_over_and_follows_without_a_vote() -> Result<()> {
    let ensemble = three()?;
    let successor = hand_over(&ensemble, &Change::remove(&[3]), &[1, 2, 3])?;
    assert_eq!(ensemble.mode(3).as_deref(), Some("follower"));
    ensemble.wait_for_metric(successor, "zk_synced_non_voting_followers", 1)
}

#[test]
fn a_leader_that_becomes_an_observer_hands_over() -> Result<()> {
    let ensemble = three()?;
    hand_over(&ensemble, &Change::add(&[ensemble.observer(3)]), &[1, 2, 3])?;
    assert_eq!(ensemble.mode(3).as_deref(), Some("observer"));
    Ok(())
}

#[test]
fn a_leader_whose_quorum_port_changes_starts_a_new_epoch() -> Result<()> {
    let mut ensemble = three()?;
    let change = move_peer_ports(&mut ensemble, 3);
    hand_over(&ensemble, &change, &[1, 2, 3]).map(drop)
}

#[test]
fn one_change_replaces_every_member() -> Result<()> {
    let mut ensemble = three()?;
    ensemble.join(&[4, 5], &Kind::under_test())?;
    let change = Change::bulk(&ensemble.voters(&[4, 5]));
    ensure!(hand_over(&ensemble, &change, &[1, 2, 3, 4, 5])? > 3);
    let (written, config) = (write_through(&ensemble, &[1])?, ensemble.config(4)?);
    ensemble.kill(&[1, 2, 3])?;
    ensemble.respawn(&[4, 5])?;
    assert_settled(&ensemble, &[4, 5], &config)?;
    assert_present(&ensemble, &[4, 5], &written)
}

#[test]
fn weights_take_effect_and_are_dropped_again() -> Result<()> {
    let mut ensemble = three()?;
    let mut lines = ensemble.voters(&[1, 2, 3]);
    lines.extend(["group.1=1:2:3", "weight.3=3"].map(String::from));
    let weighted = ensemble.reconfig(1, &Change::bulk(&lines))?;
    ensemble.wait_until_active(&[1, 2, 3], &weighted)?;
    ensemble.kill(&[1, 2])?;
    ensemble.respawn(&[3])?;
    assert_settled(&ensemble, &[3], &weighted)?;
    let plain = Change::bulk(&ensemble.voters(&[1, 2, 3]));
    assert_eq!(refusal(ensemble.reconfig(3, &plain)), Some(ErrorCode::NewConfigNoQuorum));
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_until_serving(&[1, 2])?;
    let majority = ensemble.reconfig(3, &plain)?;
    ensemble.wait_until_active(&[1, 2, 3], &majority)?;
    ensemble.kill(&[3])?;
    wait_until("a follower leads", TIMEOUT, || Ok(!ensemble.leaders().is_empty()))?;
    assert_settled(&ensemble, &[1, 2], &majority)
}
