//! After a random workload with snapshots, restarts and elections, `undo --prune` to any zxid gives
//! the persistent paths, data and ACLs that were recorded at it.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use base::{Prng, Zxid};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::load::observed::{self, ObservedNode, ObservedTree};
use harness::{JAVA, Runner, Server, Settings, ours, workspace};
use wire::{
    Acl, CreateMode, CreateRequest, DeleteRequest, Id, OpCode, Perms, SetAclRequest,
    SetDataRequest, WriteRequest,
};

const ROUNDS: usize = 6;
const WRITES_PER_ROUND: usize = 120;

fn settings(folder: &Path) -> Settings {
    Settings::new(folder).line("snapCount=100").line("preAllocSize=64")
}

#[test]
fn undo_restores_recorded_trees_across_elections() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).default_history().start()?;
    let mut workload = Workload::new()?;
    for round in 0..ROUNDS {
        let member = ensemble.ids()[workload.prng.pick(3)];
        ensemble.wait_for_write(member)?;
        workload.run_round(&ensemble[member])?;
        if round % 2 == 0 {
            // A member that lags may get a snapshot, and then lacks a part of the history.
            ensemble.assert_same_tree(&[1, 2, 3])?;
            let leader = ensemble.leader()?;
            ensemble[leader].kill9()?;
            ensemble.wait_until_serving(&ensemble.ids_from(leader)[1..])?;
            ensemble.respawn(&[leader])?;
            ensemble.wait_until_ready()?;
        }
    }
    workload.check_undos(&ensemble[ensemble.leader()?])
}

/// The writes are pipelined, so they continue during Java's snapshots.
#[test]
fn undo_restores_recorded_trees_on_apache_zookeeper() -> Result<()> {
    let mut server = Server::temporary(JAVA, settings)?;
    let mut workload = Workload::new()?;
    for round in 0..ROUNDS {
        workload.run_round(&server)?;
        if round == ROUNDS / 2 {
            server.restart()?;
        }
    }
    workload.check_undos(&server)
}

struct Workload {
    seed: u64,
    prng: Prng,
    recorded: Vec<(Zxid, ObservedTree)>,
}

impl Workload {
    fn new() -> Result<Workload> {
        let seed = workspace::seed()?;
        Ok(Workload { seed, prng: Prng::new(seed), recorded: Vec::new() })
    }

    fn run_round(&mut self, server: &Server) -> Result<()> {
        let mut session = self.write(server)?;
        self.recorded.push((session.ping()?.header.zxid, observed::read(server.addr())?));
        session.close()
    }

    /// Sends random writes, of which many fail. Returns the session that owns the new ephemerals.
    fn write(&mut self, server: &Server) -> Result<Session> {
        let mut paths: Vec<String> = observed::read(server.addr())?.into_keys().collect();
        paths.retain(|path| !path.starts_with("/zookeeper"));
        let mut session = Session::open(server.addr(), 40_000)?;
        for _ in 0..WRITES_PER_ROUND {
            let request = match self.prng.below(8) {
                0 => WriteRequest::Multi(vec![self.part(&mut paths), self.part(&mut paths)]),
                1 => {
                    let path = paths[self.prng.pick(paths.len())].clone().into();
                    WriteRequest::SetAcl(SetAclRequest { path, acl: Some(self.acl()), version: -1 })
                }
                _ => self.part(&mut paths),
            };
            let mut body = Vec::new();
            request.write(&mut body);
            session.queue(request.op(), &body);
        }
        session.connection.flush()?;
        (0..WRITES_PER_ROUND).try_for_each(|_| session.reply().map(drop))?;
        Ok(session)
    }

    fn part(&mut self, paths: &mut Vec<String>) -> WriteRequest<'static> {
        const DATA: [Option<&[u8]>; 5] =
            [None, Some(b""), Some(b"one"), Some(b"two"), Some(b"\xff\0")];
        let (path, data) = (paths[self.prng.pick(paths.len())].clone(), DATA[self.prng.pick(5)]);
        let (name, mode) = match self.prng.below(10) {
            0 | 1 => {
                return WriteRequest::SetData(SetDataRequest {
                    path: path.into(),
                    data,
                    version: -1,
                });
            }
            2..=4 => return WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 }),
            5 => ("e", CreateMode::Ephemeral),
            6 => ("n-", CreateMode::PersistentSequential),
            // `a-b` sorts between `a` and the children of `a`.
            _ => (["a", "a-b", "é"][self.prng.pick(3)], CreateMode::Persistent),
        };
        let path = format!("{}/{name}", path.trim_end_matches('/'));
        paths.extend((mode == CreateMode::Persistent).then(|| path.clone()));
        let (op, path, acl, flags) = (OpCode::Create, path.into(), Some(self.acl()), mode as i32);
        WriteRequest::Create(CreateRequest { op, path, data, acl, flags, ttl_ms: 0 })
    }

    fn acl(&mut self) -> Vec<Acl<'static>> {
        let own = Acl { perms: Perms::ALL, id: Id::new("ip", "127.0.0.0/8") };
        match self.prng.below(3) {
            0 => vec![Acl::world(Perms::ALL)],
            1 => vec![Acl::world(Perms::READ), own],
            _ => vec![own],
        }
    }

    /// Visits the recorded trees in random order, so an undo also reverts earlier ones.
    fn check_undos(mut self, server: &Server) -> Result<()> {
        while !self.recorded.is_empty() {
            let (zxid, then) = self.recorded.swap_remove(self.prng.pick(self.recorded.len()));
            let (owner, before) = (self.write(server)?, observed::read(server.addr())?);
            let mut undo = Runner::rookeeper();
            undo.args(["undo", "/", "--prune", "--yes", "--full-speed", "--to", &zxid.to_string()]);
            undo.args(["--server", &server.addr().to_string(), "--data-dir"])
                .arg(server.data_dir());
            let output = undo.output()?;
            ensure!(output.status.success(), "seed {}: {output:?}", self.seed);
            compare(&then, &before, &observed::read(server.addr())?)
                .with_context(|| format!("seed {}: {output:?}", self.seed))?;
            owner.close()?;
        }
        Ok(())
    }
}

fn compare(then: &ObservedTree, before: &ObservedTree, after: &ObservedTree) -> Result<()> {
    let is_ephemeral = |(_, node): &(&String, &ObservedNode)| node.stat.ephemeral_owner != 0;
    let live: Vec<_> = before.iter().filter(is_ephemeral).map(|(it, _)| format!("{it}/")).collect();
    let stays = |path: &str| live.iter().any(|it| it.starts_with(&format!("{path}/")));
    let mut expected: BTreeMap<_, _> = before.iter().filter(|(path, _)| stays(path)).collect();
    expected.extend(then.iter().filter(|it| !is_ephemeral(it)));
    ensure!(
        after.keys().eq(expected.keys().copied()),
        "{:?}\nnot {:?}",
        after.keys(),
        expected.keys()
    );
    let counter = |node: &ObservedNode| node.stat.cversion + node.stat.num_children;
    for (path, wanted) in expected {
        let found = &after[path];
        let lowest = counter(wanted).max(before.get(path).map_or(0, counter));
        let is_restored = (&found.data, &found.acl) == (&wanted.data, &wanted.acl);
        ensure!(is_restored && counter(found) >= lowest, "{path} is {found:?}, not {wanted:?}");
    }
    Ok(())
}
