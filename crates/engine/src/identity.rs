//! Reads and changes the stored identity of a member's ensemble (C-150), and its secret (C-252).

use base::{Epoch, Zxid};
use node::zab::{EnsembleId, Epochs, Evidence, Fork, Identity, StoredIdentity};
use storage::{DataDirectory, Error, Remains};
use wire::{Passwords, Secret, SecretRecord};

/// The identity that the member's data has. A damaged file counts as none, because a member without
/// an id can still rejoin its ensemble.
///
/// # Errors
/// Returns an error if the disk fails.
pub fn read_identity(directory: &DataDirectory) -> Result<Option<StoredIdentity>, Error> {
    let Some(text) = directory.read_ensemble_file()? else { return Ok(None) };
    if !directory.has_data_files()? {
        // An operator has emptied the member, which then joins any ensemble.
        return Ok(None);
    }

    match text.parse::<StoredIdentity>() {
        Ok(stored) => Ok(Some(stored)),
        Err(error) => {
            let file = directory.ensemble_path();
            tracing::warn!(file = %file.display(), %error, "ensemble id unreadable; taking the leader's");
            Ok(None)
        }
    }
}

/// The evidence of a member whose files were refused. Its id counts even if all its data is gone.
pub(crate) fn read_evidence(
    directory: &DataDirectory,
    Remains { durable, live_copy_end, loadable }: Remains,
    epochs: Epochs,
) -> Result<Evidence, Error> {
    let identity = directory.read_ensemble_file()?.and_then(|text| text.parse::<Identity>().ok());
    Ok(Evidence {
        ensemble: identity.filter(|it| it.is_committed).map(|it| it.id.0),
        epoch: epochs.current.max(durable.epoch()),
        last: live_copy_end.unwrap_or(Zxid::NONE),
        durable,
        remaining: loadable,
        is_intact: false,
    })
}

/// Makes the data of the stopped member belong to the ensemble with this id.
///
/// # Errors
/// Returns an error if the disk fails.
pub fn set_ensemble_id(directory: &DataDirectory, id: EnsembleId) -> Result<(), Error> {
    let current = read_identity(directory)?.map(|stored| stored.identity);
    if current.is_some_and(|identity| identity.id == id && identity.is_committed) {
        return Ok(());
    }

    let identity = Identity { id, is_committed: true, is_clone: true };
    // The server records its real epoch when it next accepts one.
    let stored = StoredIdentity { identity, epoch: Epoch::MAX, fork: Fork::default() };
    directory.save_ensemble_file(Some(&stored.to_string()))
}

/// The server's secret. A damaged file counts as none, because the other members have it too.
pub(crate) fn read_secret(directory: &DataDirectory) -> Result<Option<SecretRecord>, Error> {
    Ok(directory.read_secret_file()?.as_deref().and_then(SecretRecord::parse))
}

/// Like [`set_ensemble_id`], for a clone that runs beside its original, and so must not have that
/// one's secret. Its members all take the secret of their first leader.
///
/// # Errors
/// Returns an error if the disk fails.
pub fn make_clone(directory: &DataDirectory, id: EnsembleId, secret: Secret) -> Result<(), Error> {
    let is_repeated = read_identity(directory)?.is_some_and(|stored| stored.identity.id == id);
    if let Some(record) = read_secret(directory)?.filter(|_| !is_repeated) {
        directory.save_secret_file(&SecretRecord { secret, ..record }.to_text())?;
    }
    set_ensemble_id(directory, id)
}

/// Makes a stopped server start with Java's session passwords, and so admit Java members. A client
/// that holds a secret password loses its session if it reaches one of those.
///
/// # Errors
/// Returns an error if the disk fails.
pub fn use_java_passwords(directory: &DataDirectory, spare: Secret) -> Result<(), Error> {
    let secret = read_secret(directory)?.map_or(spare, |record| record.secret);
    directory.save_secret_file(&SecretRecord { secret, passwords: Passwords::Java }.to_text())
}
