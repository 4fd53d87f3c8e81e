//! What `doctor` says of a server that no voter lists.

use anyhow::Result;
use harness::ensemble::{Ensemble, Id};
use harness::network::Network;
use harness::{JAVA, Kind, Runner, Settings, workspace};

/// Runs `doctor` on the host of a server.
fn doctor(network: &Network, ensemble: &Ensemble, id: Id, flags: &str) -> Runner {
    let wrapper = network.wrapper(Network::host_of(id));
    let mut command = Runner::new(&wrapper[0]);
    command.args(&wrapper[1..]).arg(workspace::binary()).arg("doctor");
    command.arg(ensemble.folder(id).join("zoo.cfg")).env("SERVER_JVMFLAGS", flags);
    command
}

/// Server 2 observes a leader that does not list it. The leader's flag is not in its file, so that
/// it admits any server, as an older release does.
fn check_unlisted_observer(kind: Kind, learner: &str) -> Result<()> {
    const LAX: &str = "zookeeper.rookeeper.strictMembership=false";
    Ensemble::on_hosts(|network| {
        let customize = |_, it: Settings| {
            Settings { properties: vec![LAX.into()], ..it }.line("reconfigEnabled=false")
        };
        let mut ensemble =
            Ensemble::dynamic(&[kind]).network(network).customize(customize).start()?;
        doctor(network, &ensemble, 1, "").run().expect_exit(0);

        ensemble.launch(2, &Kind::rookeeper(), &[ensemble.voter(1), ensemble.observer(2)])?;
        ensemble.wait_for_write(2)?;

        for (id, problem) in [(1, learner), (2, "no voter lists server 2")] {
            let report = doctor(network, &ensemble, id, "").run().expect_exit(1);
            report.expect_stdout(problem).expect_stdout("[unlisted]");
            doctor(network, &ensemble, id, &format!("-D{LAX}")).run().expect_exit(0);
        }
        Ok(())
    })
}

#[test]
fn an_unlisted_observer_of_java_fails_on_both_sides() -> Result<()> {
    check_unlisted_observer(JAVA, "a server that the leader syncs is in no voter's list")
}

#[test]
fn an_unlisted_observer_of_rookeeper_fails_on_both_sides() -> Result<()> {
    check_unlisted_observer(Kind::rookeeper(), "server 2 is in no voter's list")
}
