//! What Curator clients notice of a fault.

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::curator_load::CuratorLoad;
use harness::ensemble::Ensemble;
use harness::{Conditions, Kind, Server, Settings};
use rustix::process::Signal;
use wire::CreateMode;

#[test]
fn the_curator_load_reports_a_disconnect_and_lost_and_doubled_writes() -> Result<()> {
    let mut server = Server::plain(Kind::under_test())?;
    let load = CuratorLoad::start(&[server.addr()])?;
    let mut session = Session::open(server.addr(), 30_000)?;
    let names = session.children("/curator-load/0", false)?;
    let first = names.iter().find(|name| name.starts_with("0-")).context("no first write")?;
    session.delete(&format!("/curator-load/0/{first}"))?;
    for _ in 0..2 {
        session.create("/curator-load/1/0-", b"", CreateMode::PersistentSequential)?;
    }
    server.restart()?;
    let report = load.finish()?;
    ensure!((report.lost, report.doubled) == (1, 2), "{report:?}");
    ensure!(report.connection_losses > 0 && report.suspensions > 0, "{report:?}");
    Ok(())
}

#[test]
fn clients_at_the_followers_do_not_notice_a_killed_leader() -> Result<()> {
    check_unnoticed(Server::kill9)
}

#[test]
fn clients_at_the_followers_do_not_notice_a_terminated_leader() -> Result<()> {
    check_unnoticed(|leader| leader.terminate().map(drop))
}

#[test]
fn clients_at_the_followers_do_not_notice_a_paused_leader() -> Result<()> {
    check_unnoticed(|leader| leader.signal(Signal::STOP))
}

/// The ensemble has `tickTime=2000` and `syncLimit=5`, so a member that waits for `syncLimit`
/// outlasts the clients' read timeout.
fn check_unnoticed(fault: fn(&mut Server) -> Result<()>) -> Result<()> {
    let kinds = vec![Kind::rookeeper(); 3];
    let settings = |folder: &_| Settings::new(folder).under(Conditions::current());
    let mut ensemble = Ensemble::of(&kinds).settings(settings).start()?;
    let members = ensemble.leader_first()?;
    let load = CuratorLoad::start(&[ensemble.addr(members[1]), ensemble.addr(members[2])])?;
    ensure!(ensemble.leader()? == members[0], "the leader changed early\n{}", ensemble.logs());
    fault(&mut ensemble[members[0]])?;
    let report = load.finish().with_context(|| ensemble.logs())?;
    let noticed = report.connection_losses + report.suspensions + report.other_errors;
    ensure!((noticed, report.lost, report.doubled) == (0, 0, 0), "{report:?}\n{}", ensemble.logs());
    println!("{report:?}");
    Ok(())
}
