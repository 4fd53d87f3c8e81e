//! A member that is slow but moves keeps its role, and one that makes no progress yields.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use harness::client::{Session, encoded};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::slow_disk::{SLOW_FILE, STALL_FILE, with_fsync_delay};
use harness::{Settings, ours, wait_until};
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::ensemble::support::names;

fn create_target(ensemble: &Ensemble, id: Id) -> Result<Session> {
    let mut session = Session::open(ensemble.addr(id), 600_000)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    Ok(session)
}

/// The burst takes 16 seconds, which is more than `syncLimit`.
#[test]
fn followers_on_slow_links_are_kept_while_they_acknowledge() -> Result<()> {
    let settings = |folder: &Path| Settings::new(folder).line("tickTime=2000\nmaxClientCnxns=0");
    let ensemble = Ensemble::of(&ours(3)).settings(settings).proxied().start()?;
    let leader = ensemble.leader()?;
    create_target(&ensemble, leader)?;
    let sessions = (0..400).map(|_| Session::open(ensemble.addr(leader), 40_000));
    let mut sessions = sessions.collect::<Result<Vec<_>>>()?;

    let proxy = ensemble.proxy.as_ref().context("the ensemble has no proxy")?;
    for follower in &ensemble.ids_from(leader)[1..] {
        proxy.limit_bandwidth((leader, *follower), 1_250_000);
    }

    let data = vec![7; 50_000];
    let body = encoded(&SetDataRequest { path: "/a".into(), data: Some(&data), version: -1 });
    for session in &mut sessions {
        session.queue(OpCode::SetData, &body);
        session.connection.flush()?;
    }
    for session in &mut sessions {
        ensure!(session.reply().with_context(|| ensemble.logs())?.header.err == 0);
    }

    ensure!(!ensemble[leader].log().contains("no ACK"), "{}", ensemble.logs());
    Ok(())
}

/// With this limit, the log queue is full at 2 MiB, and a leader is far behind at 8 MiB. The
/// other timeouts are out of reach.
fn start_without_fast_failover() -> Result<Ensemble> {
    let settings = |folder: &Path| {
        let settings = Settings::new(folder)
            .line("tickTime=2000\nsyncLimit=300\nmaxSessionTimeout=600000")
            .line("rookeeper.failoverTimeout=0\nrookeeper.memoryLimit=128m")
            .property("zookeeper.txnLogSizeLimitInKb=8192");
        with_fsync_delay(settings, 0)
    };
    Ensemble::of(&ours(3)).settings(settings).start()
}

/// The new file takes several fsyncs of two seconds before any transaction is durable.
#[test]
fn a_slow_leader_keeps_its_role_while_it_begins_a_log_file() -> Result<()> {
    let ensemble = start_without_fast_failover()?;
    let leader = ensemble.leader()?;
    let mut writer = create_target(&ensemble, ensemble.next(leader))?;
    let count_logs = || Ok::<_, anyhow::Error>(names(&ensemble[leader].files(), "log.")?.len());
    let logs = count_logs()?;
    fs::write(ensemble.folder(leader).join(SLOW_FILE), "")?;

    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let writing = scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                writer.set_data("/a", &vec![7; 500_000])?;
            }
            anyhow::Ok(())
        });

        let fsyncs = || ensemble.metric(leader, "zk_cnt_fsynctime");
        let waited = wait_until("a log file is begun", TIMEOUT, || Ok(count_logs()? > logs))
            .and_then(|()| fsyncs())
            .and_then(|before| wait_until("it is written", TIMEOUT, || Ok(fsyncs()? > before)));

        is_done.store(true, Ordering::Relaxed);
        fs::remove_file(ensemble.folder(leader).join(SLOW_FILE))?;
        writing.join().expect("no panic").and(waited).with_context(|| ensemble.logs())
    })?;

    ensure!(ensemble[leader].log().matches("state changed to LOOKING").count() <= 1);
    Ok(())
}

/// C-256
#[test]
fn a_follower_whose_disk_hangs_lets_its_clients_go_without_fast_failover() -> Result<()> {
    let mut ensemble = start_without_fast_failover()?;
    let [leader, stalled, _] = ensemble.leader_first()?[..] else { unreachable!() };
    let mut writer = create_target(&ensemble, leader)?;
    let stall_file = ensemble.folder(stalled).join(STALL_FILE);
    fs::write(&stall_file, "")?;

    for _ in 0..50 {
        writer.set_data("/a", &vec![7; 100_000])?;
    }

    ensemble.wait_until_not_serving(&[stalled])?;
    fs::remove_file(stall_file)?;
    ensemble.wait_for_write(stalled)?;
    ensure!(ensemble.leader()? == leader, "the leader was replaced");
    Ok(())
}
