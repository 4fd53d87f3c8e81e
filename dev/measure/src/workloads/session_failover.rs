//! Kills the leader of an ensemble that has more sessions than one client process can hold.

use std::io::{BufRead, BufReader, Write};
use std::net::Ipv4Addr;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, bail, ensure};
use harness::processes::usage::Usage;

use super::Fixture;
use super::report::figures;
use super::running::RunningServer;
use super::session_group::{GroupSpec, Losses};
use crate::record::Measurements;

/// Sessions per client process and source address. Linux's search for a free port slows down once
/// half of its 28,232 are taken, and a process may be limited to 20,000 open files.
const GROUP_SESSIONS_MAX: u32 = 10_000;

/// A new leader restarts each session's timeout of 30 s, so an expiry can take this long to show.
const EXPIRY_WAIT: Duration = Duration::from_secs(35);

impl Fixture<'_> {
    /// Leaves the old leader dead, so no other row can share the setup.
    pub(super) fn session_failover(&mut self, count: u32) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            bail!("a failover needs an ensemble");
        };
        let ids = ensemble.ids_from(*leader);

        let mut groups = Vec::new();
        for index in 0..count.div_ceil(GROUP_SESSIONS_MAX) {
            let remaining = count - index * GROUP_SESSIONS_MAX;
            groups.push(GroupProcess::spawn(&GroupSpec {
                members: ensemble.socket_addrs(&ids),
                source: Ipv4Addr::new(127, 0, 1, u8::try_from(index + 1)?),
                sessions: usize::try_from(remaining.min(GROUP_SESSIONS_MAX))?,
            })?);
        }
        finish_phase(&mut groups).context("opening the sessions")?;
        ensure!(ensemble.leader()? == *leader, "the leader changed while the sessions opened");

        let killed = Instant::now();
        ensemble[*leader].kill9()?;
        groups.iter_mut().try_for_each(GroupProcess::start_phase)?;
        finish_phase(&mut groups).context("serving the sessions after the kill")?;
        let served = killed.elapsed();

        thread::sleep(EXPIRY_WAIT / self.scale.divisor);
        let mut peak_bytes = 0_u64;
        for id in &ids[1..] {
            peak_bytes = peak_bytes.max(Usage::of(ensemble[*id].pid())?.peak_bytes);
        }

        groups.iter_mut().try_for_each(GroupProcess::start_phase)?;
        let losses = finish_phase(&mut groups).context("counting the sessions")?;
        Ok(figures([
            ("served_s", served.as_secs_f64()),
            ("dropped", f64::from(losses.disconnected)),
            ("expired", f64::from(losses.expired)),
            ("peak_bytes", peak_bytes as f64),
        ]))
    }
}

/// Waits for the report of each group, and returns their sum. The groups enforce the deadline.
fn finish_phase(groups: &mut [GroupProcess]) -> Result<Losses> {
    let mut total = Losses::default();
    for group in groups {
        let mut line = String::new();
        ensure!(group.stdout.read_line(&mut line)? > 0, "a client process failed");
        total += serde_json::from_str::<Losses>(&line)?;
    }
    Ok(total)
}

/// A process that runs [`super::session_group`]. Dropping this kills it.
struct GroupProcess {
    child: Child,
    stdout: BufReader<ChildStdout>,
}

impl GroupProcess {
    fn spawn(spec: &GroupSpec) -> Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.arg("--session-group").arg(serde_json::to_string(spec)?);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());

        let mut child = command.spawn().context("failed to start a client process")?;
        let stdout = BufReader::new(child.stdout.take().context("no pipe")?);
        Ok(Self { child, stdout })
    }

    fn start_phase(&mut self) -> Result<()> {
        let stdin = self.child.stdin.as_mut().context("no pipe")?;
        stdin.write_all(b"\n").context("a client process failed")
    }
}

impl Drop for GroupProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
