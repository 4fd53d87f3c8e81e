//! Runs a scenario's script on an ensemble.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::Result;
use harness::Server;
use harness::ensemble::{Ensemble, Id};
use harness::network::Network;
use harness::quorum_proxy::Link;
use harness::slow_disk::{SLOW_FILE, STALL_FILE};
use rustix::process::Signal;

use super::load::write_bulk;
use super::scenario::{Positions, Step};
use super::timeline::log;

pub struct FaultInjector<'a> {
    pub network: &'a Network,
    pub ensemble: &'a mut Ensemble,
    /// The member at each position.
    pub members: &'a [Id],
}

impl FaultInjector<'_> {
    pub fn run(&mut self, script: &[Step]) -> Result<()> {
        script.iter().try_for_each(|step| self.apply(*step))
    }

    fn apply(&mut self, step: Step) -> Result<()> {
        log(&format!("{step:?}"));
        match step {
            Step::WaitMs(ms) => {
                thread::sleep(Duration::from_millis(ms));
                Ok(())
            }
            Step::Repeat(times, script) => (0..times).try_for_each(|_| self.run(script)),
            Step::Kill(at) => self.for_each(at, Server::kill9),
            Step::Pause(at) => self.for_each(at, |it| it.signal(Signal::STOP)),
            Step::Resume(at) => self.for_each(at, |it| it.signal(Signal::CONT)),
            Step::StallDisk(at) => self.for_each(at, |it| Ok(fs::write(file(it, STALL_FILE), "")?)),
            Step::ResumeDisk(at) => {
                self.for_each(at, |it| Ok(fs::remove_file(file(it, STALL_FILE))?))
            }
            Step::SlowDisk(at) => self.for_each(at, |it| Ok(fs::write(file(it, SLOW_FILE), "")?)),
            Step::Partition(some, others) => self.drop_packets(&[(some, others), (others, some)]),
            Step::OneWay(from, to) => self.drop_packets(&[(from, to)]),
            Step::SlowLink(to) => {
                self.network.limit_bandwidth((self.members[0], self.members[to]), 1_000_000)
            }
            Step::WriteBulk(seconds) => write_bulk(self.ensemble.addr(self.members[0]), seconds),
            Step::Heal => self.drop_packets(&[]),
        }
    }

    fn for_each(&mut self, at: Positions, action: fn(&mut Server) -> Result<()>) -> Result<()> {
        at.iter().try_for_each(|position| action(&mut self.ensemble[self.members[*position]]))
    }

    fn drop_packets(&self, directions: &[(Positions, Positions)]) -> Result<()> {
        let positions = 0..self.members.len();
        let links: Vec<Link> = positions
            .clone()
            .flat_map(|from| positions.clone().map(move |to| (from, to)))
            .filter(|(from, to)| {
                directions.iter().any(|it| it.0.contains(from) && it.1.contains(to))
            })
            .map(|(from, to)| (self.members[from], self.members[to]))
            .collect();
        self.network.block(&links)
    }
}

fn file(server: &Server, name: &str) -> PathBuf {
    server.settings().folder.join(name)
}
