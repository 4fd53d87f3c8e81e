//! A member that lags by more than the leader keeps in memory.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::Server;
use harness::client::Session;
use harness::quorum_proxy::QuorumProxy;

use super::{DEADLINE, ROOT, beside, open};
use crate::record::Measurements;
use crate::workloads::Fixture;
use crate::workloads::isolation::{request, send_all, set};
use crate::workloads::overhead::{reset_peak_memory, take_snapshot};
use crate::workloads::report::figures;
use crate::workloads::running::RunningServer;

/// Sends sets of 10 KB.
fn write(session: &mut Session, count: usize) -> Result<()> {
    send_all(session, &vec![request(&set(ROOT.into(), &[b'x'; 10_000])); count])
}

/// Waits until a member serves, and lags by under half a second. Returns the seconds that took.
fn wait_until_current(member: &Server, leader: &Server) -> Result<f64> {
    let zxid = |server: &Server| -> Result<u64> {
        Ok(u64::from_str_radix(
            server.status()?.get::<String>("Zxid")?.trim_start_matches("0x"),
            16,
        )?)
    };
    let started = Instant::now();
    loop {
        let wanted = zxid(leader)?;
        thread::sleep(Duration::from_millis(500));
        if zxid(member).is_ok_and(|own| own >= wanted) {
            return Ok(started.elapsed().as_secs_f64());
        }
        ensure!(started.elapsed() < DEADLINE, "the member did not catch up: {}", member.log_tail());
    }
}

impl Fixture<'_> {
    pub(super) fn missed_writes(&mut self) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            bail!("this row needs an ensemble")
        };
        let (leader, member) = (*leader, ensemble.next(*leader));
        // The tree has grown in too few transactions for an automatic snapshot.
        [leader, member].iter().try_for_each(|id| take_snapshot(&ensemble[*id]).map(drop))?;
        let before = ensemble.metric(leader, "zk_snap_count")?;
        ensemble[member].kill9()?;
        let mut session = open(ensemble.addr(leader))?;
        (0..self.scale.count(150)).try_for_each(|_| write(&mut session, 100))?;
        ensemble[member].respawn()?;
        let join_s = wait_until_current(&ensemble[member], &ensemble[leader])?;
        let snapshots = ensemble.metric(leader, "zk_snap_count")? - before;
        Ok(figures([("join_s", join_s), ("snapshots", snapshots as f64)]))
    }

    pub(super) fn slow_join(&mut self) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, _) = &mut self.running else {
            bail!("this row needs an ensemble")
        };
        let leader = ensemble.leader()?;
        let member = ensemble.next(leader);
        ensemble[member].kill9()?;
        fs::remove_dir_all(ensemble[member].files())?;
        let key = format!("server.{leader}=");
        let line = ensemble[member].settings().lines.iter().find(|it| it.starts_with(&key));
        let line = line.context("the leader has no line")?;
        let port: u16 = line.split(':').nth(1).context("no quorum port")?.parse()?;
        // In the proxy, the leader is member 1.
        let proxy = QuorumProxy::new(&[[port; 2]; 2], false)?;
        proxy.limit_bandwidth((1, 2), 10_000_000);
        let [slow_port, _] = proxy.ports((2, 1)).context("no link")?;
        let line = line.replace(&format!(":{port}:"), &format!(":{slow_port}:"));
        ensemble[member].respawn_with(|it| it.line(line))?;
        let (leader, member) = (&ensemble[leader], &ensemble[member]);
        reset_peak_memory(leader)?;
        let mut session = open(leader.addr())?;
        let join_s = beside(
            Duration::from_millis(50),
            || write(&mut session, 35),
            || wait_until_current(member, leader),
        )?;
        Ok(figures([
            ("join_s", join_s),
            ("leader_bytes", leader.usage()?.peak_bytes as f64),
            ("peak_bytes", member.usage()?.peak_bytes as f64),
        ]))
    }
}
