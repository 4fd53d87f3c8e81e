//! Alternates one data directory between Apache ZooKeeper and Rookeeper, under load and with kills.
//! Each server must load exactly what the other wrote.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use harness::load::{self, Burst, BurstEnd, Load, ObservedTree, observed};
use harness::{Kind, Release, Server, Settings, workspace};
use tempfile::TempDir;

/// Default number of rounds. `ROOKEEPER_ROUNDS` overrides it.
const ROUNDS: usize = 10;
const WORKERS: u64 = 8;
/// Acknowledged writes in each half of a round.
const WRITES: usize = 1500;

/// How a server is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    /// SIGTERM, with no request in flight.
    Quiet,
    /// SIGTERM, under load.
    Busy,
    /// SIGKILL, under load.
    Killed,
}

const STOPS: [Stop; 3] = [Stop::Killed, Stop::Quiet, Stop::Busy];
/// Snapshot compression methods. Each server must detect the previous server's method from its
/// files.
const COMPRESSIONS: [&str; 4] = ["", "gz", "snappy", ""];

#[test]
fn data_directory_alternates_between_apache_and_rookeeper() -> Result<()> {
    let rounds = match std::env::var("ROOKEEPER_ROUNDS") {
        Ok(given) => given.parse()?,
        Err(_) => ROUNDS,
    };
    let seed = workspace::seed()?;
    let mut directory = Directory::new(seed)?;
    for number in 0..rounds {
        let round = Round::new(number, seed);
        if let Err(error) = directory.open(&round) {
            let left = directory.folder.keep();
            return Err(error.context(format!("seed {seed}, {round}, files in {}", left.display())));
        }
    }
    println!(
        "{} digests confirmed by the next server, {} starts from the other implementation's snapshot",
        directory.agreed, directory.crossed
    );
    // The count depends on snapshot timing and is about one per round. Each server also checks the
    // digests in the log.
    ensure!(directory.agreed * 5 >= rounds, "too few digests were confirmed");
    // One in three handovers may follow a round in which the server took no snapshot.
    ensure!(
        directory.crossed * 3 >= (rounds - 1) * 2,
        "too few snapshots were loaded by the other implementation"
    );
    Ok(())
}

/// The server that opens the directory, and how it is stopped.
#[derive(Debug)]
struct Round {
    number: usize,
    kind: Kind,
    compression: &'static str,
    stop: Stop,
}

impl Round {
    fn new(number: usize, seed: u64) -> Round {
        let kind = match number % 4 {
            0 => Kind::Java(Release::V3_9),
            2 => Kind::Java(Release::V3_8),
            _ => Kind::rookeeper(),
        };
        let turn = |len: u64| usize::try_from((seed >> 8) % len).unwrap_or_default() + number;
        let compression = COMPRESSIONS[(turn(4) + number / 4) % 4];
        Round { number, kind, compression, stop: STOPS[turn(3) % 3] }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Round { number, kind, compression, stop } = self;
        write!(f, "round {number}: {kind}, snapshots {compression:?}, {stop:?}")
    }
}

/// The data directory and its expected content.
struct Directory {
    folder: TempDir,
    seed: u64,
    load: Option<Load>,
    /// The last tree that was read. `is_final` is true if nothing was written since.
    left: ObservedTree,
    is_final: bool,
    /// Tree digests reported by any server, keyed by zxid.
    digests: BTreeMap<i64, i64>,
    /// Number of digests that the next server confirmed.
    agreed: usize,
    /// For each snapshot, true if Rookeeper wrote it.
    snapshots: BTreeMap<String, bool>,
    /// Number of starts at which the newest snapshot came from the other implementation.
    crossed: usize,
}

impl Directory {
    fn new(seed: u64) -> Result<Directory> {
        Ok(Directory {
            folder: TempDir::new()?,
            seed,
            load: None,
            left: ObservedTree::new(),
            is_final: false,
            digests: BTreeMap::new(),
            agreed: 0,
            snapshots: BTreeMap::new(),
            crossed: 0,
        })
    }

    fn settings(&self, round: &Round) -> Settings {
        let folder = self.folder.path().join(format!("round-{}", round.number));
        load::settings(&folder)
            .data_dir(self.folder.path().join("data"))
            .property(format!("zookeeper.snapshot.compression.method={}", round.compression))
    }

    /// Runs one round: starts a server, verifies its tree, and writes more.
    fn open(&mut self, round: &Round) -> Result<()> {
        let begun = Instant::now();
        let ours = matches!(round.kind, Kind::Rookeeper(_));
        let newest = self.snapshots.last_key_value();
        self.crossed += usize::from(newest.is_some_and(|(_, &writer)| writer != ours));
        let mut server = Server::start(round.kind.clone(), &self.settings(round))?;
        let started = begun.elapsed();
        let outcome = self.serve(round, &mut server);
        let burst = outcome.with_context(|| server.log_tail())?;
        let log = server.log();
        ensure!(!log.to_lowercase().contains("digests are not matching"), "{log}");
        if round.stop == Stop::Quiet && round.number < STOPS.len() {
            // `hash` lists only replayed transactions, and the last snapshot may leave none.
            let newest = storage::valid_snapshots(&storage::RealDisk, &server.files(), 1)?;
            fs::remove_file(&newest.first().context("no snapshot was written")?.path)?;
        }
        self.record_snapshots(ours)?;
        println!(
            "{round}: started in {:.1} s, {} writes acknowledged, {} unanswered, {} znodes, {:.1} s total",
            started.as_secs_f64(),
            burst.acknowledged,
            burst.outstanding,
            self.left.len(),
            begun.elapsed().as_secs_f64()
        );
        Ok(())
    }

    fn serve(&mut self, round: &Round, server: &mut Server) -> Result<Burst> {
        let address = server.addr();
        self.agreed += self.compare_digests(server)?;
        let tree = observed::read(address)?;
        self.compare(&tree)?;
        let mut load = match self.load.take() {
            None => Load::new(address, WORKERS, self.seed)?,
            Some(mut load) => {
                load.verify(&tree)?;
                load.resume(address)?;
                load
            }
        };
        load.burst(address, WRITES, BurstEnd::Drained, || Ok(()))?;
        self.left = observed::read(address)?;
        load.verify(&self.left)?;
        self.compare_digests(server)?;
        self.is_final = round.stop == Stop::Quiet;
        let burst = match round.stop {
            Stop::Quiet => server.terminate().map(|_| Burst::default()),
            Stop::Busy => {
                load.burst(address, WRITES, BurstEnd::Interrupted, || server.terminate().map(drop))
            }
            Stop::Killed => load.burst(address, WRITES, BurstEnd::Interrupted, || server.kill9()),
        };
        self.load = Some(load);
        burst
    }

    /// Checks that znodes not written since the last read are unchanged. After an idle shutdown,
    /// that is all of them.
    fn compare(&self, tree: &ObservedTree) -> Result<()> {
        for (path, was) in &self.left {
            let Some(is) = tree.get(path) else {
                ensure!(!self.is_final, "{path} is gone");
                continue;
            };
            let recreated = is.stat.czxid != was.stat.czxid;
            let rewritten = is.stat.mzxid != was.stat.mzxid;
            ensure!(
                recreated || is.stat.ctime == was.stat.ctime,
                "the ctime of {path} changed: {was:?}, {is:?}"
            );
            ensure!(
                rewritten || (is.stat.mtime, &is.data) == (was.stat.mtime, &was.data),
                "{path} changed without a write: {was:?}, {is:?}"
            );
            ensure!(!self.is_final || is == was, "{path}: {was:?}, {is:?}");
        }
        let added = tree.keys().find(|path| !self.left.contains_key(*path));
        ensure!(!self.is_final || added.is_none(), "{added:?} appeared without a create");
        Ok(())
    }

    /// Checks the server's digests against those of earlier servers and those in the log. Returns
    /// the number that were already known.
    fn compare_digests(&mut self, server: &Server) -> Result<usize> {
        ensure!(server.metric("zk_digest_mismatches_count")? == 0);
        let before = self.digests.len();
        let answer = server.four_letter("hash")?;
        for line in answer.lines() {
            let (zxid, digest) = line.split_once(": ").with_context(|| line.to_owned())?;
            let zxid = i64::from_str_radix(zxid, 16)?;
            let digest = digest.parse()?;
            let known = *self.digests.entry(zxid).or_insert(digest);
            ensure!(known == digest, "the digest at {zxid:#x} was {known}, is {digest}");
        }
        Ok(answer.lines().count() - (self.digests.len() - before))
    }

    /// Attributes each new snapshot to the server that was just stopped.
    fn record_snapshots(&mut self, ours: bool) -> Result<()> {
        for entry in fs::read_dir(self.folder.path().join("data/version-2"))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if let Some(zxid) = name.strip_prefix("snapshot.") {
                let zxid = zxid.split('.').next().unwrap_or_default();
                self.snapshots.entry(format!("{zxid:0>16}")).or_insert(ours);
            }
        }
        Ok(())
    }
}
