//! Disk operations of an ensemble member other than appends: epoch files, truncation, reloading the
//! tree, installing a staged snapshot, and quarantine.
//!
//! They run on the disk thread, in order with the appends.

use base::Zxid;
use node::zab::{Input, LogPosition};
use node::{DiskOp, Entry, PeerInput, Reload};
use storage::{EpochFile, Error, OldFiles, RecoveryOptions, StagedSnapshot, has_unique_txns};

use crate::disk_thread::DiskThread;
use crate::inbox::Message;
use crate::recovery::quarantine_notice;
use crate::server::random_seed;

/// The disk thread's additional state in an ensemble member.
#[derive(Default)]
pub(crate) struct MemberDisk {
    /// The staged snapshot in use, with the transactions logged after it.
    pub(crate) staged: Option<StagedSnapshot>,
    /// True if the tree may not match the files, so that no snapshot of it may be written.
    pub(crate) tree_may_differ: bool,
    /// The last zxid logged since startup and not truncated; 0 if there is none.
    pub(crate) last: Zxid,
    /// What happens to the current files when a snapshot is installed.
    pub(crate) old_files: OldFiles,
    /// Options for reloading the tree.
    pub(crate) recovery: RecoveryOptions,
}

impl DiskThread {
    /// # Errors
    /// Returns an error if the disk fails or the membership has changed. After a disk failure the
    /// durable state is unknown, so the server must send nothing more.
    pub(crate) fn run_disk_op(&mut self, op: DiskOp) -> Result<(), Error> {
        match op {
            // The log queue delivers appends as batches, never as operations.
            DiskOp::Append(_) => {}
            DiskOp::Truncate(to, reread) => self.truncate(to, reread)?,
            DiskOp::Reload => {
                self.finish_snapshot();
                self.log.roll()?;
                self.reopen_log(self.member.last);
                self.reload()?;
            }
            DiskOp::SaveAcceptedEpoch(epoch) => {
                self.directory.save_epoch(EpochFile::Accepted, epoch.into())?;
                self.report(Input::AcceptedEpochSaved(epoch));
            }
            DiskOp::SaveCurrentEpoch(epoch) => {
                // A server that joins an epoch has a tree that matches its files.
                self.member.tree_may_differ = false;
                self.directory.save_epoch(EpochFile::Current, epoch.into())?;
                self.report(Input::CurrentEpochSaved(epoch));
            }
            DiskOp::UseStaged { snapshot: state, own, is_resync } => {
                if let Some(links) = &self.driver.links {
                    self.member.staged = links.staging.lock().select(&state)?;
                }
                if is_resync {
                    self.member.old_files = OldFiles::Kept;
                } else if has_unique_txns(own, state.zxid) {
                    tracing::warn!(
                        "this server holds transactions up to {own}, which the ensemble lacks; its files are kept as `replaced.*`"
                    );
                    self.member.old_files = OldFiles::Kept;
                }
            }
            DiskOp::DiscardStaged(ticket) => {
                if let Some(links) = &self.driver.links {
                    links.staging.lock().discard(&ticket)?;
                }
            }
            DiskOp::Halt => {
                return Err(Error::Directory {
                    path: self.directory.layout().snap_dir.clone(),
                    what: "the ensemble's membership differs from the server.N lines".to_owned(),
                    remedy: "write the new list into the configuration of this server, and start it again",
                });
            }
            DiskOp::Quarantine { own, leader } => {
                let reason = format!(
                    "this server (zxid {own}) is ahead of a leader that has a quorum (zxid {leader})"
                );
                self.directory.quarantine(&reason)?;
                tracing::error!("{}", quarantine_notice(&reason));
            }
            DiskOp::AbortStaged => {
                self.member.staged.take().map_or(Ok(()), StagedSnapshot::discard)?
            }
            DiskOp::InstallSnapshot(epoch) => {
                self.finish_snapshot();
                self.log.roll()?;
                self.member
                    .staged
                    .take()
                    .expect("a snapshot is staged before it is installed")
                    .install(epoch.into(), self.member.old_files)?;
                self.member.tree_may_differ = false;
                self.reopen_log(Zxid::ZERO);
                self.since_snapshot = (0, 0);
                self.record_newest_snapshot();
                self.member.old_files = OldFiles::Removed;
                self.report(Input::CurrentEpochSaved(epoch));
            }
        }
        Ok(())
    }

    /// Removes the transactions after `to` from the log, and reloads the tree if it had applied
    /// any.
    fn truncate(&mut self, to: LogPosition, reread: Reload) -> Result<(), Error> {
        if reread == Reload::Required {
            // The snapshot in progress may contain truncated transactions. Without a reload it
            // cannot.
            self.finish_snapshot();
        }
        self.log.roll()?;
        let removed = self.directory.truncate(to.zxid)?;
        self.reopen_log(to.zxid);
        self.member.last = self.member.last.min(to.zxid);
        self.driver.on_persisted(to);
        tracing::warn!(to = %to.zxid, ?removed, "truncated uncommitted transactions");
        if reread == Reload::Required { self.reload() } else { Ok(()) }
    }

    /// Builds the tree from the files. No log file may be open.
    fn reload(&mut self) -> Result<(), Error> {
        // An abandoned snapshot transfer must free its tree first.
        if let Some(links) = &self.driver.links {
            drop(links.transfer.blocking_lock());
        }
        // Each tree gets its own hash seed.
        self.member.recovery.tree.hash_seed = random_seed();
        self.member.tree_may_differ = true;
        let recovered = self.directory.recover(&self.member.recovery, &mut |_| {})?;
        self.submit(PeerInput::Reloaded(Box::new(recovered.tree)));
        Ok(())
    }

    fn report(&self, input: Input<Entry>) {
        self.submit(PeerInput::Zab(input));
    }

    fn submit(&self, peer_input: PeerInput) {
        self.driver.submit([Message::Peer(peer_input)]);
    }
}
