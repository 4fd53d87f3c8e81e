//! A running server has the whole tree, so it writes a snapshot if a job has deleted or emptied
//! files that the next start needs (C-141). It also writes its ensemble's id and secret again.

use node::zab::StoredIdentity;
use storage::{ENSEMBLE_FILE, Error, FileCheck, SECRET_FILE};
use wire::SecretRecord;

use super::{DiskHost, DiskWorker};

#[derive(Debug)]
pub(super) struct FileRepair {
    check_at_ms: i64,
    /// The result of the last check, which is logged only once.
    last: Option<FileCheck>,
    /// What the file with the ensemble's id holds.
    pub(super) identity: Option<StoredIdentity>,
    /// What the file with the secret holds.
    pub(super) secret: Option<SecretRecord>,
}

impl FileRepair {
    pub(super) fn new(
        identity: Option<StoredIdentity>,
        secret: Option<SecretRecord>,
    ) -> FileRepair {
        FileRepair { check_at_ms: 0, last: None, identity, secret }
    }
}

impl DiskWorker {
    /// The time between two checks of the files, in milliseconds.
    pub const FILE_CHECK_MS: u32 = 3000;

    /// Checks the files if that is due, and starts their repair. An idle shell must call this too.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn check_files(&mut self, now_ms: i64, host: &mut impl DiskHost) -> Result<(), Error> {
        if self.log.take_rewritten() {
            tracing::warn!(
                "the open log was removed, and has been written again; clean-up jobs must keep the \
                 newest three logs and snapshots"
            );
            self.repair.check_at_ms = now_ms;
        }

        if now_ms < self.repair.check_at_ms || self.has_unsynced() || host.is_snapshot_running() {
            return Ok(());
        }
        self.repair.check_at_ms = now_ms + i64::from(Self::FILE_CHECK_MS);

        // An operator may have removed the `replaced.*` files since.
        if self.shared.kept_history.lock().is_some() {
            self.update_kept_history();
        }
        self.repair_files(host)
    }

    /// Repairs the files at a stop, and waits for that.
    pub(super) fn finish_repair(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        self.repair_files(host)?;
        if host.join_snapshot().is_some() {
            // This drops the record of a log that the snapshot has made unnecessary.
            self.shared.directory.check_files(self.durable);
        }
        Ok(())
    }

    fn repair_files(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        for path in self.shared.directory.find_emptied_logs() {
            tracing::warn!(path = %path.display(), "a log was emptied; removing it");
            self.log.roll()?;
            self.shared.directory.remove_emptied_log(&path)?;
        }

        let check = self.shared.directory.check_files(self.durable);
        let previous = self.repair.last.replace(check.clone());
        if previous.as_ref() != Some(&check) {
            log_check(&check);
        }

        // An operator who resets or restores the server removes the id on purpose.
        if !matches!(check, FileCheck::Replaced(_)) {
            self.repair_identity();
        }

        if matches!(check, FileCheck::Missing(_)) {
            self.replace_missing_files(host)?;
        }
        Ok(())
    }

    fn replace_missing_files(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        self.log.rewrite_if_removed()?;
        if !self.may_snapshot() {
            return Ok(());
        }

        self.roll_to_new_file()?;
        // The next start needs this snapshot, so a stop must not cancel it.
        if let Some(snapshot) = self.take_view() {
            self.begin_snapshot(snapshot.outliving_shutdown(), host);
        }
        Ok(())
    }

    /// These files are written once, so a job that deletes by age takes them first.
    fn repair_identity(&self) {
        let directory = &self.shared.directory;
        if let Some(stored) = self.repair.identity
            && directory.has_lost_file(ENSEMBLE_FILE)
        {
            log_repair("ensemble id", directory.save_ensemble_file(Some(&stored.to_string())));
        }
        if let Some(record) = self.repair.secret
            && directory.has_lost_file(SECRET_FILE)
        {
            log_repair("secret", directory.save_secret_file(&record.to_text()));
        }
    }
}

/// A failure must not stop a server that can join without the file, so the next check tries again.
fn log_repair(what: &str, saved: Result<(), Error>) {
    match saved {
        Ok(()) => tracing::warn!("the {what} was removed, and has been written again"),
        Err(error) => tracing::warn!(%error, "failed to write the removed {what} again"),
    }
}

fn log_check(check: &FileCheck) {
    match check {
        FileCheck::Complete => {}
        FileCheck::Missing(path) => tracing::warn!(
            path = %path.display(),
            "files that a start needs are missing; a new snapshot replaces them; clean-up jobs must \
             keep the newest three logs and snapshots"
        ),
        FileCheck::Replaced(path) => tracing::error!(
            path = %path.display(),
            "files that a start needs are missing, as after a reset or a restore; unless that is \
             intended, put them back before this server stops"
        ),
    }
}
