//! The start of a server: from its files to an [`Engine`] and a [`DiskWorker`].

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::{Epoch, Now, Prng, Zxid};
use bytes::Bytes;
use node::zab::{EnsembleId, Epochs, History, Retention};
use node::{
    Backpressure, DurableState, LoadLimits, QuorumSettings, Replica, ServerCore, Settings,
    SharedWatches,
};
use parking_lot::{Mutex, RwLock};
use storage::{Case, DataDirectory, Error, Finding, Origin, Progress, Recovered, RecoveryOptions};
use tree::Watches;
use wire::Secret;

use crate::disk::{DiskSettings, DiskWorker, FilesAtStart, snapshot_before_start};
use crate::identity::{read_evidence, read_identity, read_secret};
use crate::remedy::quarantine_notice;
use crate::shared::{Shared, WatchMutex};
use crate::turn::Engine;

/// The size of the buffers that the entries of a recovered history share.
const PACK_BYTES: usize = 64 << 10;

/// The configuration of a server, apart from its sockets and threads.
#[derive(Clone, Debug)]
pub struct EngineSettings {
    /// The settings of the core and of its client connections.
    pub core: Settings,
    /// `None` for a standalone server.
    pub quorum: Option<QuorumSettings>,
    /// How the files are read. A member keeps as much history in memory as the log tail may have.
    pub recovery: RecoveryOptions,
    /// How the files are written.
    pub disk: DiskSettings,
    /// The limits at which clients are no longer read.
    pub load: LoadLimits,
    /// A random key, for data that has no secret. With `None`, the server knows no secrets.
    pub spare_secret: Option<Secret>,
}

/// Runs [`recover_tree`], and writes a snapshot if that cannot wait until the server runs.
///
/// # Errors
/// Returns an error if the disk fails, or the tree might differ from the acknowledged state.
pub fn recover(
    directory: &DataDirectory,
    settings: &EngineSettings,
    progress: &mut dyn FnMut(Progress),
) -> Result<Recovered, Error> {
    let (mut recovered, _) = recover_tree(directory, settings, progress)?;
    snapshot_before_start(directory, &settings.recovery, &mut recovered, progress)?;
    Ok(recovered)
}

/// Recovers the tree. A member whose files have lost data starts without a database instead, if the
/// others form a quorum without it; the finding then names the loss.
///
/// # Errors
/// Returns an error if the disk fails, or the tree might differ from the acknowledged state.
pub fn recover_tree(
    directory: &DataDirectory,
    settings: &EngineSettings,
    progress: &mut dyn FnMut(Progress),
) -> Result<(Recovered, Option<Finding>), Error> {
    let (mut recovered, loss) = recover_or_start_empty(directory, settings, progress)?;

    // A standalone run that changed no znode has still logged sessions, whose zxids would win an
    // election (C-230).
    let last = recovered.tree.last_zxid();
    let is_member = settings.quorum.is_some() && recovered.origin != Origin::Unformatted;
    if is_member && let Some(since) = directory.find_unchanged_since(last) {
        if directory.undo_standalone_writes(since, last)? {
            tracing::warn!(to = %since, "undid a standalone run that changed no znode; its sessions have ended");
            // Memory must never hold two trees.
            drop(recovered);
            return recover_tree(directory, settings, progress);
        }
        if is_dispensable(settings) {
            recovered = start_without_vote(directory, settings, since)?;
        }
    }

    log_recovery(&recovered);
    if settings.quorum.is_some() && recovered.origin == Origin::Unformatted {
        tracing::warn!(
            "no database; this server does not vote until it has synced from the leader; damaged files are kept as `replaced.*`"
        );
    } else if settings.quorum.is_some() {
        advance_epochs(directory, &mut recovered.epochs, last)?;
    }
    Ok((recovered, loss))
}

/// True for a member without which the others form a quorum, and so can send it a snapshot.
fn is_dispensable(settings: &EngineSettings) -> bool {
    let Some(quorum) = &settings.quorum else { return false };
    quorum.ensemble.quorum.is_met(|server| server != quorum.me)
}

/// Loads the files. If they have lost data that a leader can replace, returns an empty tree and
/// that loss.
fn recover_or_start_empty(
    directory: &DataDirectory,
    settings: &EngineSettings,
    progress: &mut dyn FnMut(Progress),
) -> Result<(Recovered, Option<Finding>), Error> {
    let finding = match directory.recover(&settings.recovery, progress) {
        Ok(recovered) => return Ok((recovered, None)),
        Err(Error::Refused(finding)) if is_dispensable(settings) && finding.case.is_loss() => {
            finding
        }
        // No leader can be elected without this member, so it must vote with what it has.
        Err(Error::Refused(finding)) if finding.case == Case::UnsyncedMember => {
            let options = RecoveryOptions { accepts_live_copy: true, ..settings.recovery };
            return Ok((directory.recover(&options, progress)?, None));
        }
        Err(error) => return Err(error),
    };
    let empty = directory.start_empty(settings.recovery.tree, &finding)?;

    // If `acceptedEpoch` is lost too, the server could accept an epoch that it must reject. The
    // files of a standalone server have never had one.
    let is_standalone_copy = empty.remains.is_some_and(|remains| {
        remains.live_copy_end.is_some() && remains.durable.epoch() == Epoch::ZERO
    });
    if empty.epochs.accepted.is_none() && !is_standalone_copy {
        return Err(Error::Refused(finding));
    }

    tracing::error!("recovery failed; resyncing from the leader: {finding}");
    Ok((empty, Some(*finding)))
}

fn log_recovery(recovered: &Recovered) {
    for finding in recovered.warnings() {
        tracing::warn!("{finding}");
    }

    match &recovered.purged {
        Ok(paths) => {
            for path in paths {
                tracing::info!(path = %path.display(), "purged old file");
            }
        }
        Err(error) => tracing::error!(%error, "purge failed; old snapshots and logs remain"),
    }
}

/// Raises the epochs to that of the `last` transaction. A learner logs its history before it saves
/// `currentEpoch`, so a crash can leave the log ahead of that file, and Java would not start.
fn advance_epochs(
    directory: &DataDirectory,
    epochs: &mut storage::Epochs,
    last: Zxid,
) -> Result<(), Error> {
    directory.advance_epochs(last)?;

    for known in [&mut epochs.accepted, &mut epochs.current].into_iter().flatten() {
        *known = (*known).max(last.epoch().into());
    }
    Ok(())
}

/// Starts a member whose log ends with the sessions of a standalone run, after `since`, and that has
/// no snapshot from before them. Its vote would stand for transactions that it has never had.
fn start_without_vote(
    directory: &DataDirectory,
    settings: &EngineSettings,
    since: Zxid,
) -> Result<Recovered, Error> {
    tracing::warn!("no snapshot is left from before a standalone run; resyncing from the leader");

    let finding = Finding {
        case: Case::SyncedLost,
        file: directory.layout().snap_dir.clone(),
        offset: None,
        // Remedies compare this with what the other voters have left.
        zxid: Some(since),
        detail: String::new(),
    };
    directory.start_empty(settings.recovery.tree, &finding)
}

/// Builds the core and the disk worker from the result of [`recover`].
///
/// # Errors
/// Returns an error if the disk fails.
pub fn boot<E>(
    directory: Arc<DataDirectory>,
    settings: &EngineSettings,
    mut recovered: Recovered,
    now: Now,
    seed: u64,
) -> Result<(Engine<E>, DiskWorker), Error> {
    let mut files = FilesAtStart {
        origin: recovered.origin,
        has_standalone_writes: directory.has_standalone_writes()?,
        has_initialize_marker: directory.has_initialize_marker()?,
        committed: directory.read_commit_point()?,
        identity: None,
        secret: read_secret(&directory)?,
    };
    let mut core = match settings.quorum.clone() {
        None => ServerCore::standalone(settings.core.clone(), &recovered.tree, now),
        Some(quorum) => {
            let state =
                durable_state(&directory, &settings.recovery, &files, &mut recovered, seed)?;
            files.identity = state.identity;
            ServerCore::member(settings.core.clone(), &mut recovered.tree, now, quorum, state)
        }
    };
    if let Some(spare) = settings.spare_secret {
        core.load_secret(&recovered.tree, files.secret, spare);
    }

    let is_snapshot_behind = directory.snapshot_zxid() < Some(recovered.tree.last_zxid());
    let since_snapshot = if is_snapshot_behind {
        (recovered.replayed_txns, recovered.replayed_bytes)
    } else {
        (0, 0)
    };

    let watches = Watches::new(recovered.tree.options().hash_seed);
    let watches = SharedWatches(Box::new(WatchMutex(Mutex::new(watches))));
    let shared = Arc::new(Shared {
        replica: RwLock::new(Replica { tree: recovered.tree, watches }),
        disk_queue: Mutex::default(),
        backpressure: Arc::new(Backpressure::new(settings.load)),
        directory,
        staging: Mutex::default(),
        kept_history: Mutex::default(),
        snapshot_options: settings.recovery.snapshot,
        tree_options: settings.recovery.tree,
    });

    let options = (settings.disk, settings.recovery);
    let worker = DiskWorker::new(shared.clone(), options, files, since_snapshot, seed);
    Ok((Engine::new(core, shared), worker))
}

/// Joins the entries of the history in shared buffers, as a running server has them. Each in the
/// buffer that the replay has reused for it, they would take up to twice the memory.
fn pack_entries(mut entries: VecDeque<(Zxid, Vec<u8>)>) -> Vec<(Zxid, Bytes)> {
    let mut packed = Vec::with_capacity(entries.len());
    while !entries.is_empty() {
        let mut bytes = 0;
        let fitting = entries.iter().take_while(|(_, entry)| {
            bytes += entry.len();
            bytes <= PACK_BYTES
        });
        let count = fitting.count().max(1);

        let (zxids, payloads): (Vec<Zxid>, Vec<Vec<u8>>) = entries.drain(..count).unzip();
        let mut buffer = Bytes::from(payloads.concat());
        let slices = payloads.iter().map(|payload| buffer.split_to(payload.len()));
        packed.extend(zxids.into_iter().zip(slices));
    }
    packed
}

/// Takes the tail of the recovered log as a member's history.
fn take_history(
    directory: &DataDirectory,
    options: &RecoveryOptions,
    recovered: &mut Recovered,
) -> Result<History<Bytes>, Error> {
    let retention = Retention { count: options.tail_entries_max, bytes: options.tail_bytes_max };
    let tail = std::mem::take(&mut recovered.log_tail);
    if recovered.origin == Origin::Unformatted {
        return Ok(History::lost(retention));
    }

    // No transaction counts as committed yet. With the stored commit point, this member would
    // refuse the TRUNC of a Java leader that has yet to apply it.
    let entries = pack_entries(tail.entries);
    let mut history = History::recovered(tail.base, entries, Zxid::ZERO, retention);

    let ends = directory.read_epoch_ends()?.into_iter().chain(tail.epoch_ends);
    for (end, next) in BTreeMap::from_iter(ends).range(..tail.base) {
        history.record_epoch_end(*end, *next);
    }
    Ok(history)
}

fn durable_state(
    directory: &DataDirectory,
    options: &RecoveryOptions,
    files: &FilesAtStart,
    recovered: &mut Recovered,
    seed: u64,
) -> Result<DurableState, Error> {
    let quarantine = directory.quarantine_reason()?;
    if let Some(reason) = &quarantine {
        tracing::error!("{}", quarantine_notice(reason));
    }

    let history = take_history(directory, options, recovered)?;
    let epochs = Epochs::from_files(recovered.epochs.accepted, recovered.epochs.current);
    let evidence = recovered.remains.map(|remains| read_evidence(directory, remains, epochs));
    Ok(DurableState {
        epochs,
        evidence: evidence.transpose()?,
        has_standalone_writes: files.has_standalone_writes,
        is_exempt: files.has_initialize_marker || files.has_standalone_writes,
        is_quarantined: quarantine.is_some(),
        identity: read_identity(directory)?,
        spare_id: EnsembleId(Prng::new(seed).bits()),
        history,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovered_entries_keep_their_content_and_share_buffers() {
        let lengths = [10, 20, 2 * PACK_BYTES, 30];
        let entry = |(number, length): (u8, usize)| (Zxid(number.into()), vec![number; length]);
        let entries: VecDeque<_> = (1..).zip(lengths).map(entry).collect();

        let packed = pack_entries(entries.clone());
        assert!(packed.iter().map(|(zxid, bytes)| (*zxid, bytes.to_vec())).eq(entries));
        assert_eq!(packed[0].1.as_ptr_range().end, packed[1].1.as_ptr());
    }
}
