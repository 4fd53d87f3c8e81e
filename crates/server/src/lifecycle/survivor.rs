//! Makes the data of a stopped member the start of a new ensemble, after a majority is lost (C-214).
//!
//! The new id keeps the old members out. The far later epoch covers servers that know no ids: their
//! data cannot win an election, and no zxid that a client has seen is used again. Sessions end,
//! because the lost writes may have passed their locks on.

use std::sync::Arc;

use base::{Epoch, Zxid};
use node::zab::EnsembleId;
use storage::{
    DataDirectory, Disk, EpochFile, Error, FileName, FrozenTree, LogReader, LogStep, OldFiles,
    OverlayDisk, Progress, RealDisk, RecoveryOptions,
};
use wire::{Limits, Reader, TxnHeader};

use crate::config::{MemberRecord, ServerConfig};
use crate::lifecycle::settings::engine_settings;
use crate::runtime::random_seed;

/// How far the new epoch is above the survivor's. The others may have held elections without it.
const EPOCH_GAP: i64 = 10_000;

/// What the last member of an ensemble has.
#[derive(Clone, Debug)]
pub struct Survivor {
    /// Its last transaction.
    pub zxid: Zxid,
    /// The time of that transaction, unless only a snapshot has it.
    pub time_ms: Option<i64>,
    /// The epoch of the last leader that it has synchronized with.
    pub current_epoch: i64,
    /// The epoch in which the new ensemble starts.
    pub new_epoch: Epoch,
    /// Number of sessions.
    pub sessions: usize,
    /// Number of ephemeral znodes.
    pub ephemerals: usize,
    /// What a start would warn of.
    pub warnings: Vec<String>,
}

impl Survivor {
    /// Loads the data, and changes no file.
    ///
    /// # Errors
    /// Returns an error if the data is missing, damaged or quarantined.
    pub fn inspect(
        config: &ServerConfig,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<Survivor, Error> {
        let disk = Arc::new(OverlayDisk::default());
        let directory = DataDirectory::open_on(disk, &config.dirs.options())?;
        let refusal = |what: String, remedy| {
            Err(Error::Directory { path: directory.layout().snap_dir.clone(), what, remedy })
        };

        if let Some(reason) = directory.quarantine_reason()? {
            let remedy = "to use its data, run `rookeeper recover keep-history` first";
            return refusal(format!("this member is quarantined: {reason}"), remedy);
        }

        let recovered = directory.recover(&recovery_options(config), progress)?;
        let tree = &recovered.tree;
        let zxid = recovered.tree.last_zxid();
        if zxid <= Zxid::ZERO {
            let remedy = "use another member, or restore a backup";
            return refusal("this member has no transactions".to_owned(), remedy);
        }

        let current_epoch = recovered.epochs.current.unwrap_or(0).max(zxid.epoch().into());
        let known = recovered.epochs.accepted.unwrap_or(0).max(current_epoch);
        let new_epoch = Epoch::clamped(known.saturating_add(EPOCH_GAP));
        if new_epoch == Epoch::MAX {
            return refusal(format!("epoch {known} is too high"), "check the epoch files");
        }

        Ok(Survivor {
            zxid,
            time_ms: find_time_ms(&directory, zxid),
            current_epoch,
            new_epoch,
            sessions: tree.sessions().count(),
            ephemerals: tree.ephemeral_count(),
            warnings: recovered.warnings().map(ToString::to_string).collect(),
        })
    }

    /// Replaces the snapshots and logs with one snapshot of the new ensemble, atomically, and keeps
    /// them as `replaced.*`. Returns the new id.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The call can be repeated.
    pub fn found_ensemble(
        &self,
        config: &ServerConfig,
        directory: &DataDirectory,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<EnsembleId, Error> {
        let options = recovery_options(config);
        // Only a real recovery completes the work of an interrupted run on disk.
        let mut tree = directory.recover(&options, progress)?.tree;
        tree.restart_without_sessions(self.new_epoch.start_zxid());
        // The list names the lost machines. A member fills it in when it starts.
        tree.set_config_node("", Zxid::ZERO, 0);

        let staged =
            directory.stage_snapshot(1, &mut FrozenTree::new(&mut tree), options.snapshot)?;

        // The id comes first: with the old id and the new epoch, it would overwrite the old members.
        let id = EnsembleId(random_seed());
        let epoch = self.new_epoch.into();
        engine::set_ensemble_id(directory, id)?;
        directory.save_epoch(EpochFile::Accepted, epoch)?;
        staged.install(epoch, OldFiles::Kept)?;

        // The replacements are empty, and the lost machines never return.
        directory.create_initialize_marker()?;

        // The operator may have listed the new members as they once were.
        let data_dir = &config.dirs.data_dir;
        let path = MemberRecord::path(data_dir);
        MemberRecord::remove(data_dir).map_err(|source| Error::Io {
            action: "remove",
            path,
            source,
        })?;
        Ok(id)
    }
}

fn recovery_options(config: &ServerConfig) -> RecoveryOptions {
    RecoveryOptions { purge_retain: None, ..engine_settings(config).recovery }
}

fn find_time_ms(directory: &DataDirectory, zxid: Zxid) -> Option<i64> {
    let dir = &directory.layout().log_dir;
    let names = RealDisk.list(dir).ok()?.into_iter().filter_map(|it| FileName::parse(&it.name));
    let logs = names.filter(|name| matches!(name, FileName::Log(first) if *first <= zxid));
    let path = dir.join(logs.max_by_key(|name| name.zxid())?.to_string());

    let mut reader = LogReader::open(&RealDisk, &path).ok()?;
    while let LogStep::Entry(entry) = reader.step().ok()? {
        let header: TxnHeader = Reader::new(entry.payload, Limits::default()).read().ok()?;
        if header.zxid == zxid {
            return Some(header.time_ms);
        }
    }
    None
}
