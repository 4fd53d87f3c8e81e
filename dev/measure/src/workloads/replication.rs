//! Measures what a write costs the leader: CPU time, and bytes sent to its learners.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::processes::status::Status;
use harness::processes::wait::wait_until;

use super::Fixture;
use super::report::figures;
use super::running::RunningServer;
use super::tool::RunLength;
use crate::record::Measurements;
use crate::row::Traffic;

/// The load runs in this many parts, and all members catch up after each. No write waits for an
/// observer, which could otherwise lag until it is disconnected.
const SLICES: u64 = 4;

impl Fixture<'_> {
    pub(super) fn leader_cost(&self, traffic: &Traffic, writes: u64) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &self.running else {
            bail!("the leader's cost is measured on an ensemble");
        };
        let [quorum_address, _] = ensemble.peer_addrs(*leader);
        let indirect = if self.setup.has_observer_masters { self.setup.observers } else { 0 };
        let learners = self.setup.members - 1 - usize::from(indirect);
        wait_for_learners(ensemble, *leader)?;
        let (before, cpu_before) = (bytes_sent(quorum_address)?, self.running.usage()?.cpu);
        ensure!(before.len() == learners, "the leader has {} of {learners} links", before.len());
        let slice = self.scale.operations(writes / SLICES);
        for _ in 0..SLICES {
            self.tool().load(traffic, RunLength::Operations(slice), self.path())?;
            wait_for_learners(ensemble, *leader)?;
        }
        let cpu = self.running.usage()?.cpu.saturating_sub(cpu_before);
        let after = bytes_sent(quorum_address)?;
        ensure!(before.keys().eq(after.keys()), "a learner lost its link during the load");
        let bytes = after.values().sum::<u64>() - before.values().sum::<u64>();
        let writes = (slice * SLICES) as f64;
        Ok(figures([
            ("cpu_us_each", 1e6 * cpu.as_secs_f64() / writes),
            ("bytes_each", bytes as f64 / writes),
        ]))
    }
}

/// Waits until all members have applied what the leader has.
fn wait_for_learners(ensemble: &Ensemble, leader: Id) -> Result<()> {
    let zxid = |id| -> Result<u64> {
        let text: String = Status::srvr(ensemble.addr(id))?.get("Zxid")?;
        Ok(u64::from_str_radix(text.trim_start_matches("0x"), 16)?)
    };
    let last = zxid(leader)?;
    ensemble.ids().into_iter().try_for_each(|id| {
        wait_until(&format!("server {id} catches up"), TIMEOUT, || Ok(zxid(id)? >= last))
    })
}

/// Returns the TCP payload sent on each connection accepted at `address`, by peer address.
fn bytes_sent(address: SocketAddr) -> Result<BTreeMap<String, u64>> {
    let mut ss = Command::new("ss");
    ss.args(["-HOnti", "state", "established", "src", &address.to_string()]);
    let output = ss.output().context("failed to run ss, which is part of iproute2")?;
    ensure!(output.status.success(), "ss failed: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    text.lines().map(|it| parse_link(it).with_context(|| format!("ss printed {it}"))).collect()
}

fn parse_link(line: &str) -> Option<(String, u64)> {
    let counter = |name: &str| -> Option<u64> {
        line.split_whitespace().find_map(|it| it.strip_prefix(name))?.parse().ok()
    };
    let bytes = counter("bytes_sent:")? - counter("bytes_retrans:").unwrap_or(0);
    Some((line.split_whitespace().nth(3)?.to_owned(), bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmitted_bytes_count_once() {
        let line = "0 0 127.0.0.1:2888 127.0.0.1:40000 cubic bytes_sent:900 bytes_retrans:100";
        assert_eq!(parse_link(line), Some(("127.0.0.1:40000".into(), 800)));
        assert_eq!(parse_link("0 0 127.0.0.1:2888 127.0.0.1:40000 cubic"), None);
    }
}
