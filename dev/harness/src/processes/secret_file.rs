//! Gives a data directory a secret with Java's session passwords, before its server starts.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use anyhow::Result;
use storage::SECRET_FILE;
use wire::{Passwords, Secret, SecretRecord};

/// Each directory gets another key, so a server has the ensemble's only once it has been admitted.
pub(super) fn write_if_missing(data_dir: &Path) -> Result<()> {
    let folder = data_dir.join("version-2");
    if folder.join(SECRET_FILE).exists() {
        return Ok(());
    }

    let secret = Secret::new([0, RandomState::new().hash_one(data_dir).into()]);
    let text = SecretRecord { secret, passwords: Passwords::Java }.to_text();
    let checksum = crc32fast::hash(text.as_bytes());

    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join(SECRET_FILE), format!("{text}checksum={checksum:08x}\n"))?)
}
