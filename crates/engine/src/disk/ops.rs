//! Disk operations of an ensemble member other than appends: epoch files, truncation, reloading the
//! tree, installing a staged snapshot, and quarantine.

use base::{Epoch, Zxid};
use node::zab::{Overlap, StoredIdentity};
use node::{DiskEvent, DiskOp, LogPosition, Reload};
use storage::{EpochFile, Error, RecoveryOptions};
use wire::{Passwords, SecretRecord};

use super::{DiskHost, DiskWorker};
use crate::remedy::quarantine_notice;

impl DiskWorker {
    pub(super) fn run_op(&mut self, op: DiskOp, host: &mut impl DiskHost) -> Result<(), Error> {
        match op {
            DiskOp::Truncate(to, reload) => self.truncate(to, reload, host)?,
            DiskOp::Reload => {
                host.join_snapshot();
                self.log.roll()?;
                self.reopen_log(self.durable);
                self.reload(host)?;
            }
            DiskOp::LoadLiveCopy => self.load_live_copy(host)?,
            DiskOp::SaveAcceptedEpoch(epoch) => {
                self.shared.directory.save_epoch(EpochFile::Accepted, epoch.into())?;
                host.report(DiskEvent::AcceptedEpochSaved(epoch));
            }
            DiskOp::Probe(epoch) => host.report(self.probe(epoch)?),
            DiskOp::SaveCurrentEpoch(epoch) => self.save_current_epoch(epoch, host)?,
            DiskOp::TreeCommitted(zxid) => {
                self.accept_files()?;
                self.check_lost_tail()?;
                self.handle_tree_committed(zxid);
            }
            DiskOp::UseStaged { snapshot, overlap } => self.use_staged(snapshot, overlap)?,
            DiskOp::DiscardStaged(position) => self.shared.staging.lock().discard(&position)?,
            DiskOp::AbortStaged => {
                if let Some((staged, _)) = self.staged.take() {
                    staged.discard()?;
                }
            }
            DiskOp::InstallSnapshot(epoch) => self.install_snapshot(epoch, host)?,
            DiskOp::SaveIdentity(stored) => self.save_identity(stored, host)?,
            DiskOp::SaveSecret(record) => self.save_secret(*record)?,
            DiskOp::Quarantine { own, leader } => self.quarantine(own, leader)?,
            DiskOp::SaveMembership(membership) => {
                host.save_membership(&membership)?;
                host.report(DiskEvent::MembershipSaved);
            }
        }
        Ok(())
    }

    fn save_current_epoch(&self, epoch: Epoch, host: &mut impl DiskHost) -> Result<(), Error> {
        // The old files would get the new epoch without its history.
        assert!(self.staged.is_none(), "epoch {epoch} is joined without the staged snapshot");

        self.shared.directory.save_epoch(EpochFile::Current, epoch.into())?;
        host.report(DiskEvent::CurrentEpochSaved(epoch));
        Ok(())
    }

    /// Records that the files are the ensemble's history from now on, even if they are a live copy
    /// or have the writes of a standalone run.
    fn accept_files(&mut self) -> Result<(), Error> {
        if self.recovery.is_member && self.has_standalone_writes {
            self.has_standalone_writes = false;
            self.shared.directory.forget_standalone_writes()?;
        }
        // An operator may have created it since the start, and then not needed it.
        if self.recovery.is_member {
            self.shared.directory.remove_initialize_marker()?;
        }

        if self.staged.is_none() {
            self.is_damaged = false;
        }
        Ok(())
    }

    /// Directs later appends to a staged snapshot, until that is installed or aborted.
    fn use_staged(&mut self, snapshot: LogPosition, overlap: Overlap) -> Result<(), Error> {
        let staged = self.shared.staging.lock().select(&snapshot)?;
        self.staged = Some((staged.expect("a snapshot is staged before use"), snapshot.zxid));
        self.overlap = overlap;
        Ok(())
    }

    fn save_identity(
        &mut self,
        stored: Option<StoredIdentity>,
        host: &mut impl DiskHost,
    ) -> Result<(), Error> {
        let text = stored.as_ref().map(ToString::to_string);
        self.shared.directory.save_ensemble_file(text.as_deref())?;
        self.repair.identity = stored;

        host.report(DiskEvent::IdentitySaved(stored.map(|stored| stored.identity.id)));
        Ok(())
    }

    fn save_secret(&mut self, record: SecretRecord) -> Result<(), Error> {
        self.shared.directory.save_secret_file(&record.to_text())?;

        let before = self.repair.secret.replace(record);
        if before.is_some_and(|before| before.passwords != record.passwords) {
            let passwords = match record.passwords {
                Passwords::Java => "java",
                Passwords::Returning => "returning",
                Passwords::Secret { .. } => "secret",
            };
            tracing::info!(passwords, "session passwords switched");
        }
        Ok(())
    }

    fn quarantine(&self, own: Zxid, leader: Zxid) -> Result<(), Error> {
        let reason = format!(
            "this server (zxid {own}) is ahead of a leader that has a quorum (zxid {leader})"
        );
        self.shared.directory.quarantine(&reason)?;
        tracing::error!("{}", quarantine_notice(&reason));
        Ok(())
    }

    /// After a failure, the file holds the same epoch whether or not it was replaced.
    fn probe(&self, epoch: Epoch) -> Result<DiskEvent, Error> {
        match self.shared.directory.save_epoch(EpochFile::Accepted, epoch.into()) {
            Err(error @ Error::Io { .. }) => {
                tracing::warn!(%error, "disk probe failed; waiting syncLimit for the silent leader");
                Ok(DiskEvent::ProbeFailed)
            }
            saved => saved.map(|()| DiskEvent::AcceptedEpochSaved(epoch)),
        }
    }

    fn install_snapshot(&mut self, epoch: Epoch, host: &mut impl DiskHost) -> Result<(), Error> {
        // No snapshot or log of the old history may still be written once its files are replaced.
        host.join_snapshot();
        self.log.roll()?;

        let (staged, last) =
            self.staged.take().expect("a snapshot is staged before it is installed");
        self.replace_files(staged, epoch)?;
        self.durable = last;
        self.committed = Zxid::ZERO;
        self.since_snapshot = (0, 0);

        // A leader's snapshot may end with transactions that it has not committed yet. A standalone
        // server has not swapped its tree yet.
        self.is_tree_committed = false;

        self.reopen_log(Zxid::ZERO);
        self.record_newest_snapshot();
        host.report(DiskEvent::CurrentEpochSaved(epoch));
        Ok(())
    }

    /// Removes the transactions after `to` from the log, and reloads the tree if it had applied
    /// any.
    fn truncate(
        &mut self,
        to: LogPosition,
        reload: Reload,
        host: &mut impl DiskHost,
    ) -> Result<(), Error> {
        assert!(self.staged.is_none(), "the log is truncated while a staged snapshot is in use");

        if reload == Reload::Required {
            // The snapshot in progress may contain truncated transactions. Without a reload it
            // cannot.
            host.join_snapshot();
        }

        self.log.roll()?;
        let saved = self.save_truncated(to.zxid)?;
        let removed = self.shared.directory.truncate(to.zxid)?;
        self.reopen_log(to.zxid);
        self.durable = self.durable.min(to.zxid);
        self.committed = self.committed.min(self.durable);
        host.report_persisted(to);

        let removed: Vec<_> = removed.iter().map(|path| path.display().to_string()).collect();
        tracing::info!(to = %to.zxid, saved, removed = removed.join(", "), "truncated uncommitted transactions");

        if reload == Reload::Required { self.reload(host) } else { Ok(()) }
    }

    /// Builds the tree from the files. No log file may be open.
    fn reload(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        // Memory must never hold two trees.
        host.join_transfer();

        // Each tree gets its own hash seed.
        self.recovery.tree.hash_seed = self.prng.bits();

        // The new tree has the whole log applied, including what no leader has committed.
        self.is_tree_committed = false;

        let recovered = self.shared.directory.recover(&self.recovery, &mut |_| {})?;
        host.report(DiskEvent::Reloaded(Box::new(recovered.tree)));
        Ok(())
    }

    fn load_live_copy(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        self.recovery.tree.hash_seed = self.prng.bits();
        let options = RecoveryOptions { accepts_live_copy: true, ..self.recovery };
        let recovered = self.shared.directory.recover(&options, &mut |_| {})?;
        for finding in recovered.warnings() {
            tracing::warn!("{finding}");
        }

        self.durable = recovered.tree.last_zxid();
        self.shared.directory.advance_epochs(self.durable)?;
        self.reopen_log(self.durable);
        host.report(DiskEvent::Reloaded(Box::new(recovered.tree)));
        Ok(())
    }

    /// Creates a new log writer that appends after the directory's current contents. `last` is
    /// their last zxid, or 0 if that is unknown.
    fn reopen_log(&mut self, last: Zxid) {
        self.shared.directory.adopt_files();
        self.log = self.shared.directory.log_writer(self.settings.log).with_last_zxid(last);
    }
}
