//! History checks on an ensemble whose members are replaced while servers are killed.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use base::{Prng, Zxid};
use compat::dynamic::{Change, DynamicEnsemble, Id, TIMEOUT};
use compat::{Kind, wait_until, workspace};
use sim::history::History;
use wire::{ErrorCode, Limits, LogEntry, OpCode, Txn};

use crate::{check_history, read_history, read_log, run_clients, wait_until_all_served};

/// The successive member lists. The last has none of the first three servers.
const LISTS: [&[Id]; 4] = [&[1], &[1, 2, 3], &[1, 2, 3, 4, 5], &[4, 5, 6]];

/// Runs one round by default. `ROOKEEPER_ROUNDS` overrides that.
#[test]
fn replacing_every_member_passes_history_checks_under_kills() -> Result<()> {
    let rounds = std::env::var("ROOKEEPER_ROUNDS").map_or(Ok(1), |text| text.parse())?;
    let mut prng = Prng::new(workspace::seed()?);
    (0..rounds).try_for_each(|_| run_round(&mut prng))
}

fn run_round(prng: &mut Prng) -> Result<()> {
    let mut ensemble = DynamicEnsemble::start_with(&[Kind::under_test()], |_, settings| {
        let settings = settings.property("zookeeper.extendedTypesEnabled=true");
        settings.line("snapCount=100000000").line("commitLogCount=100000000")
    })?;
    let sessions = run_clients((1..=6).map(|id| ensemble.addr(id)).collect(), |workload| {
        for (old, new) in LISTS.iter().zip(&LISTS[1..]) {
            change_under_kills(&mut ensemble, old, new, prng).context(format!("to {new:?}"))?;
            wait_until_all_served(workload)?;
        }
        Ok(())
    })?;
    let leader = ensemble.leader()?;
    let last = read_history(ensemble.server(leader)?)?;
    let log = join_logs(&ensemble, last.log.last().context("the log is empty")?)?;
    let replies = check_history(&History { sessions, log, ..last })?;
    println!("1, 3, 5 and 3 members: {replies} replies verified");
    Ok(())
}

/// Kills servers as soon as the leader has proposed the change, restarts them, and repeats the
/// change if it was lost. Then stops the servers that it has removed.
fn change_under_kills(
    ensemble: &mut DynamicEnsemble,
    old: &[Id],
    new: &[Id],
    prng: &mut Prng,
) -> Result<()> {
    let joiners: Vec<Id> = new.iter().copied().filter(|id| !old.contains(id)).collect();
    ensemble.join(&joiners, &Kind::under_test())?;
    let (all, leader) = ([old, &joiners].concat(), ensemble.leader()?);
    ensemble.wait_until_active(&all, &ensemble.config(leader)?)?;
    let mut victims: Vec<Id> = all.iter().copied().filter(|_| prng.bits() & 1 == 0).collect();
    if victims.is_empty() {
        victims.push(leader);
    }
    println!("changing to {new:?} with leader {leader}, and killing {victims:?}");
    let (change, mut session) = (Change::bulk(&ensemble.voters(new)), ensemble.session(leader)?);
    session.queue(OpCode::Reconfig, &change.body());
    session.connection.flush()?;
    wait_until("the change is proposed", TIMEOUT, || {
        let is_pending = ensemble.folder(leader).join("zoo.cfg.dynamic.next").exists();
        Ok(is_pending || ensemble.stored_config(leader)?.ids() == new)
    })?;
    ensemble.kill(&victims)?;
    victims.iter().try_for_each(|id| restart(ensemble, *id))?;
    let config = ensemble.wait_for_config(new[0], |config| {
        if config.ids() != new {
            // The request fails while the joiners are syncing, or the first one is still pending.
            drop(ensemble.reconfig(new[0], &change.clone().if_version(config.version)));
        }
        config.ids() == new
    })?;
    ensemble.wait_until_active(new, &config)?;
    ensemble.kill(&old.iter().copied().filter(|id| !new.contains(id)).collect::<Vec<_>>())
}

/// Restarts a server from its own files, or as a joiner if they do not name it.
fn restart(ensemble: &mut DynamicEnsemble, id: Id) -> Result<()> {
    let stored = ensemble.stored_config(id)?;
    if stored.servers.contains_key(&id) {
        return ensemble.respawn(&[id]);
    }
    ensemble.launch(id, &Kind::under_test(), &[stored.lines(), ensemble.voters(&[id])].concat())
}

/// Returns the history that ends with the entry `last`. No single log holds it, because a joiner
/// starts from a snapshot. It is traced backwards, so uncommitted tails are left out.
fn join_logs(ensemble: &DynamicEnsemble, last: &[u8]) -> Result<Vec<Vec<u8>>> {
    // The payload of each zxid, and the latest zxid that precedes it in any log.
    let mut entries: BTreeMap<Zxid, (Vec<u8>, Zxid)> = BTreeMap::new();
    for server in ensemble.servers.values() {
        let mut previous = Zxid::ZERO;
        for (zxid, payload) in read_log(&server.data_dir().join("version-2"), Zxid(i64::MAX))? {
            let entry = entries.entry(zxid).or_insert_with(|| (payload.clone(), previous));
            ensure!(is_same_txn(&entry.0, &payload)?, "two logs differ at {zxid}");
            (entry.1, previous) = (entry.1.max(previous), zxid);
        }
    }
    let mut entry = entries.get(&LogEntry::decode(last, Limits::default())?.header.zxid);
    let mut log = Vec::new();
    while let Some((payload, previous)) = entry {
        log.push(without_reconfig(payload)?);
        entry = entries.get(previous);
    }
    log.reverse();
    Ok(log)
}

/// Compares the headers of log entries. During a sync, Apache ZooKeeper omits the digest and marks
/// all parts of a failed multi as errors.
fn is_same_txn(one: &[u8], other: &[u8]) -> Result<bool> {
    let [one, other] = [one, other].map(|payload| LogEntry::decode(payload, Limits::default()));
    Ok(one?.header == other?.header)
}

/// Turns a change of the configuration into a failed write, which takes a zxid and has no effect.
/// The checkers accept only the changes that their own clients have requested.
fn without_reconfig(payload: &[u8]) -> Result<Vec<u8>> {
    let mut entry = LogEntry::decode(payload, Limits::default())?;
    if matches!(entry.txn, Txn::Reconfig(_)) {
        entry.txn = Txn::Error(ErrorCode::BadArguments.code());
        entry.header.op = OpCode::Error.code();
    }
    let mut encoded = Vec::new();
    entry.write(&mut encoded);
    Ok(encoded)
}
