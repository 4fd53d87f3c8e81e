//! Growth with each server on a host of its own, so that no joiner has a member's address (C-245).

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::{Change, Ensemble, Id, Operator};
use harness::network::Network;
use harness::{JAVA, Kind, Settings, ours, ports};
use wire::ErrorCode::NewConfigNoQuorum;

use crate::ensemble::reconfig::support::{
    assert_present, assert_settled, disabled, refusal, start_three, write_through,
};

const INVITED: &str = "invited a server";

fn up_to(last: Id) -> Vec<Id> {
    (1..=last).collect()
}

/// Starts a server with its own line and those of servers 1 to `members`.
fn launch_joiner(ensemble: &mut Ensemble, id: Id, kind: &Kind, members: Id) -> Result<()> {
    ensemble.launch(id, kind, &ensemble.voters(&[up_to(members), vec![id]].concat()))
}

fn wait_until_refused(ensemble: &Ensemble, joiner: Id) -> Result<()> {
    ensemble[ensemble.leader()?].wait_for_log(&format!("no member has a line server.{joiner}"))?;
    ensure!(ensemble.mode(joiner).is_none(), "server {joiner} serves without an invitation");
    Ok(())
}

fn cluster_add(ensemble: &Ensemble, line: &str) -> Result<()> {
    let operator = Operator::new(ensemble.addrs(&[1]));
    operator.expect(&format!("add --wait 50 {line}"), 0, "is now").map(drop)
}

/// Three voters, of which server 3 leads. Java servers can join them.
fn three_beside_java(
    network: &Network,
    kinds: [&Kind; 3],
    customize: fn(Id, Settings) -> Settings,
) -> Result<Ensemble> {
    let customize = |id, settings| customize(id, settings).with_java_passwords();
    let mut ensemble = Ensemble::dynamic(&[]).network(network).customize(customize).start()?;
    let lines = ensemble.voters(&[1, 2, 3]);
    start_three(&mut ensemble, kinds, |_| lines.clone())?;
    Ok(ensemble)
}

#[test]
fn cluster_add_grows_from_one_voter_to_five_and_an_observer() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let masters = format!("observerMasterPort={}", ports::free(1));
        let first = Ensemble::dynamic(&ours(1)).network(network);
        let mut ensemble = first.customize(|_, settings| settings.line(&masters)).start()?;
        let written = write_through(&ensemble, &[1])?;

        for id in 2..=5 {
            launch_joiner(&mut ensemble, id, &Kind::rookeeper(), id - 1)?;
            cluster_add(&ensemble, &ensemble.voter(id))?;
        }

        // Only the leader has the invitation, although observers connect to followers.
        let lines = [ensemble.voters(&up_to(5)), vec![ensemble.observer(6)]].concat();
        ensemble.launch(6, &Kind::rookeeper(), &lines)?;
        cluster_add(&ensemble, &lines[5])?;

        assert_eq!(ensemble.config(6)?.lines(), lines);
        assert_present(&ensemble, &up_to(6), &written)
    })
}

#[test]
fn only_an_authorized_reconfig_invites_and_succeeds_when_it_is_repeated() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let mut ensemble = Ensemble::dynamic(&ours(1)).network(network).start()?;
        let written = write_through(&ensemble, &[1])?;
        let change = Change::add(&ensemble.voters(&[2, 3]));

        // Neither of these invites.
        let mut anonymous = Session::open(ensemble.addr(1), 600_000)?;
        assert_eq!(refusal(change.send(&mut anonymous)), Some(NewConfigNoQuorum));
        let dry_run = format!("add --dry-run {}", ensemble.voter(2));
        Operator::new(ensemble.addrs(&[1])).expect(&dry_run, 0, "would make server 2")?;
        for id in [2, 3] {
            launch_joiner(&mut ensemble, id, &Kind::rookeeper(), 1)?;
        }
        [2, 3].into_iter().try_for_each(|id| wait_until_refused(&ensemble, id))?;
        ensure!(!ensemble[1].log().contains(INVITED));

        assert_eq!(refusal(ensemble.reconfig(1, &change)), Some(NewConfigNoQuorum));
        ensemble.wait_for_metric(1, "zk_synced_non_voting_followers", 2)?;
        assert_settled(&ensemble, &up_to(3), &ensemble.reconfig(1, &change)?)?;

        // Three of five are a quorum, so the first request succeeds.
        for id in [4, 5] {
            launch_joiner(&mut ensemble, id, &Kind::rookeeper(), 3)?;
        }
        let config = ensemble.reconfig(2, &Change::add(&ensemble.voters(&[4, 5])))?;
        assert_settled(&ensemble, &up_to(5), &config)?;
        assert_present(&ensemble, &up_to(5), &written)
    })
}

#[test]
fn a_removed_server_does_not_return_on_its_old_invitation() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let mut ensemble = Ensemble::dynamic(&ours(1)).network(network).start()?;
        let lines = [ensemble.voter(1), ensemble.observer(2)];
        ensemble.reconfig(1, &Change::add(&lines[1..]))?;
        ensemble.reconfig(1, &Change::remove(&[2]))?;

        ensemble.launch(2, &Kind::rookeeper(), &lines)?;

        wait_until_refused(&ensemble, 2)
    })
}

#[test]
fn cluster_add_invites_again_after_an_election() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let mut ensemble = Ensemble::dynamic(&ours(3)).network(network).start()?;
        let (operator, line) = (Operator::new(ensemble.addrs(&[1, 2, 3])), ensemble.voter(4));

        let mut launched = None;
        operator.run_with(&format!("cluster add --wait 50 {line}"), 0, |line| {
            if line.contains("server 4 is down") {
                launched.get_or_insert_with(|| {
                    operator.expect("transfer-leader", 0, "is now the leader")?;
                    launch_joiner(&mut ensemble, 4, &Kind::rookeeper(), 3)
                });
            }
        })?;

        launched.expect("the command reports what it waits for")
    })
}

/// Server 3 leads, and the joiners 4 and 5 are one of each kind.
fn grow_beside_java(leading: &Kind, other: &Kind) -> Result<()> {
    Ensemble::on_hosts(|network| {
        let kinds = [other, &Kind::rookeeper(), leading];
        let mut ensemble = three_beside_java(network, kinds, |_, settings| settings)?;
        let written = write_through(&ensemble, &[1])?;

        for (id, kind) in [(4, other), (5, leading)] {
            launch_joiner(&mut ensemble, id, kind, id - 1)?;
            cluster_add(&ensemble, &ensemble.voter(id))?;
        }
        assert_present(&ensemble, &up_to(5), &written)
    })
}

#[test]
fn cluster_add_grows_from_three_to_five_under_a_java_leader() -> Result<()> {
    grow_beside_java(&JAVA, &Kind::rookeeper())
}

#[test]
fn cluster_add_grows_from_three_to_five_with_java_followers() -> Result<()> {
    grow_beside_java(&Kind::rookeeper(), &JAVA)
}

/// The manual's steps without reconfiguration: start the new servers, up to the id `last`, and then
/// restart the followers and the leader with the longer list.
fn grow_by_restarts(ensemble: &mut Ensemble, last: Id) -> Result<()> {
    let (old, lines) = (ensemble.leader_first()?, ensemble.voters(&up_to(last)));
    let written = write_through(ensemble, &old)?;
    let new = Vec::from_iter(up_to(last).into_iter().filter(|id| !old.contains(id)));
    new.iter().try_for_each(|id| ensemble.launch(*id, &Kind::rookeeper(), &lines))?;

    for &id in old.iter().rev() {
        ensemble.launch(id, &ensemble[id].kind().clone(), &lines)?;
        ensemble.wait_until_serving(&[id])?;
        ensemble.wait_until_serving(&new)?;
    }
    assert_present(ensemble, &up_to(last), &written)
}

fn grow_from_one_by_restarts(sizes: [Id; 2]) -> Result<()> {
    Ensemble::on_hosts(|network| {
        let first = Ensemble::dynamic(&ours(1)).network(network);
        let mut ensemble = first.customize(disabled).start()?;
        sizes.into_iter().try_for_each(|last| grow_by_restarts(&mut ensemble, last))
    })
}

#[test]
fn restarts_grow_from_one_voter_to_two_and_three() -> Result<()> {
    grow_from_one_by_restarts([2, 3])
}

/// The two new servers are a quorum of their list, but must not found an ensemble.
#[test]
fn restarts_grow_from_one_voter_to_three_and_five() -> Result<()> {
    grow_from_one_by_restarts([3, 5])
}

/// The Java follower restarts first. It joins only once the new server follows, which the leader
/// admits only for the list in that follower's vote.
#[test]
fn restarts_grow_from_three_to_five_with_a_java_follower() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let ours = Kind::rookeeper();
        let mut ensemble = three_beside_java(network, [&ours, &JAVA, &ours], disabled)?;
        [4, 5].into_iter().try_for_each(|last| grow_by_restarts(&mut ensemble, last))
    })
}
