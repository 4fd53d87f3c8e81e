//! History checks on an ensemble whose members are replaced while servers are killed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use base::{Prng, Zxid};
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::{Kind, Release, Settings, wait_until, workspace};
use session::Outcome;
use sim::history::{History, SessionEvent, SessionHistory};
use wire::{ErrorCode, Limits, LogEntry, OpCode, Txn};

use crate::ensemble::history::{
    check_history, read_history, read_log, run_clients, wait_until_all_served,
};

/// The successive member lists. The last has none of the first three servers.
const LISTS: [&[Id]; 4] = [&[1], &[1, 2, 3], &[1, 2, 3, 4, 5], &[4, 5, 6]];

/// The implementation of each server.
type Kinds = fn(Id) -> Kind;

/// Runs one round by default. `ROOKEEPER_ROUNDS` overrides that, and `ROOKEEPER_MIXED_ROUNDS` adds
/// rounds with Apache ZooKeeper among the members.
#[test]
fn replacing_every_member_passes_history_checks_under_kills() -> Result<()> {
    let rounds = |name, default: u32| std::env::var(name).map_or(Ok(default), |text| text.parse());
    let mut prng = Prng::new(workspace::seed()?);
    (0..rounds("ROOKEEPER_ROUNDS", 1)?)
        .try_for_each(|_| run_round(|_| Kind::under_test(), &mut prng))?;
    (0..rounds("ROOKEEPER_MIXED_ROUNDS", 0)?).try_for_each(|_| run_round(mixed, &mut prng))
}

/// Java is the only voter at first, and a minority of each later list.
fn mixed(id: Id) -> Kind {
    if matches!(id, 1 | 4) { Kind::Java(Release::V3_9) } else { Kind::under_test() }
}

fn run_round(kinds: Kinds, prng: &mut Prng) -> Result<()> {
    let customize = |_, settings: Settings| {
        let settings =
            settings.with_varied_threads().property("zookeeper.extendedTypesEnabled=true");
        settings.line("snapCount=100000000").line("commitLogCount=100000000")
    };
    let mut ensemble = Ensemble::dynamic(&[kinds(1)]).customize(customize).start()?;
    let (addresses, all): (_, Vec<_>) = (1..=6).map(|id| (ensemble.addr(id), kinds(id))).unzip();
    let mut sessions = run_clients(addresses, &all, |workload| {
        for (old, new) in LISTS.iter().zip(&LISTS[1..]) {
            change_under_kills(&mut ensemble, kinds, old, new, prng)
                .context(format!("to {new:?}"))?;
            wait_until_all_served(workload)?;
        }
        Ok(())
    })?;
    let leader = ensemble.leader()?;
    let last = read_history(&ensemble[leader])?;
    let log = join_logs(&ensemble, last.log.last().context("the log is empty")?)?;
    if has_java(&ensemble) {
        hide_epoch_starts(&mut sessions, &log)?;
    }
    let replies = check_history(&History { sessions, log, ..last })?;
    println!("1, 3, 5 and 3 members: {replies} replies verified");
    Ok(())
}

/// Kills servers as soon as the leader has proposed the change, restarts them, and repeats the
/// change if it was lost. Then stops the servers that it has removed.
fn change_under_kills(
    ensemble: &mut Ensemble,
    kinds: Kinds,
    old: &[Id],
    new: &[Id],
    prng: &mut Prng,
) -> Result<()> {
    let joiners: Vec<Id> = new.iter().copied().filter(|id| !old.contains(id)).collect();
    joiners.iter().try_for_each(|id| ensemble.join(&[*id], &kinds(*id)))?;
    let (all, leader) = ([old, &joiners].concat(), ensemble.leader()?);
    ensemble.wait_until_active(&all, &ensemble.config(leader)?)?;
    let mut victims: Vec<Id> = all.iter().copied().filter(|_| prng.bits() & 1 == 0).collect();
    // A joiner may have logged more than the killed leader, and must then lead. A Java server
    // cannot follow it before the change is active, so a sole Java voter would leave no quorum.
    let spares_leader = old == [leader] && matches!(kinds(leader), Kind::Java(_));
    victims.retain(|id| !spares_leader || *id != leader);
    if victims.is_empty() {
        victims.push(if spares_leader { joiners[0] } else { leader });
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
fn restart(ensemble: &mut Ensemble, id: Id) -> Result<()> {
    let stored = ensemble.stored_config(id)?;
    if stored.servers.contains_key(&id) {
        return ensemble.respawn(&[id]);
    }
    let kind = ensemble[id].kind().clone();
    ensemble.launch(id, &kind, &[stored.lines(), ensemble.voters(&[id])].concat())
}

/// Returns the history that ends with the entry `last`. No single log holds it, because a joiner
/// starts from a snapshot. It is traced backwards, so uncommitted tails are left out.
fn join_logs(ensemble: &Ensemble, last: &[u8]) -> Result<Vec<Vec<u8>>> {
    // The payload of each zxid, and the latest zxid that precedes it in any log.
    let mut entries: BTreeMap<Zxid, (Vec<u8>, Zxid)> = BTreeMap::new();
    for server in ensemble.servers.values() {
        let mut previous = Zxid::ZERO;
        for (zxid, payload) in read_log(&server.files(), Zxid(i64::MAX))? {
            let entry = entries.entry(zxid).or_insert_with(|| (payload.clone(), previous));
            ensure!(is_same_txn(&entry.0, &payload)?, "two logs differ at {zxid}");
            (entry.1, previous) = (entry.1.max(previous), zxid);
        }
    }
    let mut entry = entries.get(&LogEntry::decode(last, Limits::default())?.header.zxid);
    let mut log = Vec::new();
    while let Some((payload, previous)) = entry {
        let mut decoded = LogEntry::decode(payload, Limits::default())?;
        hide_reconfig(&mut decoded);
        if has_java(ensemble) {
            repair_failed_multi(&mut decoded);
        }
        let mut encoded = Vec::new();
        decoded.write(&mut encoded);
        log.push(encoded);
        entry = entries.get(previous);
    }
    log.reverse();
    Ok(log)
}

fn has_java(ensemble: &Ensemble) -> bool {
    ensemble.servers.values().any(|server| matches!(server.kind(), Kind::Java(_)))
}

/// Until an epoch's first write, Apache ZooKeeper can answer with the counter 0, which no
/// transaction has. Gives such a reply the zxid of the last transaction before it.
fn hide_epoch_starts(sessions: &mut [SessionHistory], log: &[Vec<u8>]) -> Result<()> {
    let zxids = log.iter().map(|it| Ok(LogEntry::decode(it, Limits::default())?.header.zxid));
    let zxids = zxids.collect::<Result<BTreeSet<Zxid>>>()?;
    for (_, event) in sessions.iter_mut().flat_map(|session| &mut session.events) {
        if let SessionEvent::Completed(_, Outcome::Answered(reply)) = event
            && reply.zxid.counter() == 0
        {
            reply.zxid = zxids.range(..reply.zxid).next_back().copied().unwrap_or(Zxid::ZERO);
        }
    }
    Ok(())
}

/// Compares the headers of log entries. During a sync, Apache ZooKeeper omits the digest and marks
/// all parts of a failed multi as errors.
fn is_same_txn(one: &[u8], other: &[u8]) -> Result<bool> {
    let [one, other] = [one, other].map(|payload| LogEntry::decode(payload, Limits::default()));
    Ok(one?.header == other?.header)
}

/// Turns a change of the configuration into a failed write, which takes a zxid and has no effect.
/// The checkers accept only the changes that their own clients have requested.
fn hide_reconfig(entry: &mut LogEntry<'_>) {
    if matches!(entry.txn, Txn::Reconfig(_)) {
        entry.txn = Txn::Error(ErrorCode::BadArguments.code());
        entry.header.op = OpCode::Error.code();
    }
}

/// Gives the operations before the failed one of a multi the code 0, which the client received.
///
/// When Apache ZooKeeper applies a failed multi, it marks those operations as errors and keeps
/// their records. A sync can log that form, in which the length of a path reads as an error code.
fn repair_failed_multi(entry: &mut LogEntry<'_>) {
    const ROLLED_BACK: &[u8] = &0_i32.to_be_bytes();
    let Txn::Multi(parts) = &mut entry.txn else { return };
    for part in parts.iter_mut().filter(|part| part.op == OpCode::Error.code()) {
        if part.data.is_some_and(|record| record.len() > ROLLED_BACK.len()) {
            part.data = Some(ROLLED_BACK);
        }
    }
}
