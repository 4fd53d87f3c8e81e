//! MIT keytab files (version 2), which may change while they are in use.

use std::cmp::Reverse;
use std::fs::Metadata;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use super::basics::{Principal, Reader, lock};
use super::codec::{ENCTYPES, Key};
use super::config::{Config, file_path};
use crate::jaas::Module;
use crate::{Result, bail, is_true, read_file};

/// A long-term key.
pub(crate) struct Entry {
    pub(crate) version: u32,
    pub(crate) key: Key,
}

/// The keys of one principal in a keytab file.
pub(crate) struct Keytab {
    pub(crate) principal: Principal,
    pub(crate) path: PathBuf,
    loaded: Mutex<Loaded>,
}

struct Loaded {
    stamp: Option<Stamp>,
    entries: Arc<[Entry]>,
}

/// The metadata that changes when a file is written or replaced.
#[derive(PartialEq, Eq)]
struct Stamp {
    length: u64,
    modified: Option<SystemTime>,
    change: (u64, i64, i64),
}

impl Stamp {
    /// Timestamps are coarse, so a file that was just written may change again under the same stamp.
    fn is_settled(&self) -> bool {
        let age = self.modified.and_then(|time| time.elapsed().ok());
        age.is_none_or(|age| age > Duration::from_secs(2))
    }

    fn new(metadata: Metadata) -> Self {
        Self {
            length: metadata.len(),
            modified: metadata.modified().ok(),
            change: platform::file::change_stamp(&metadata),
        }
    }
}

impl Keytab {
    /// Opens the keytab of a `Krb5LoginModule`, or returns `None` without `useKeyTab=true`.
    pub(crate) fn of_module(module: &Module, config: &Config) -> Result<Option<Self>> {
        if !is_true(module.option("useKeyTab")) {
            return Ok(None);
        }

        let name = module.option("keyTab").or_else(|| config.default_value("default_keytab_name"));
        let (Some(name), Some(principal)) = (name, module.option("principal")) else {
            bail!("useKeyTab=true needs the options keyTab and principal");
        };

        let principal = Principal::parse(principal, config.default_realm())?;
        let loaded = Mutex::new(Loaded { stamp: None, entries: Arc::new([]) });
        let keytab = Self { principal, path: file_path(name), loaded };

        let entries = keytab.read()?;
        if entries.is_empty() {
            let path = keytab.path.display();
            let principal = &keytab.principal;
            bail!(
                "keytab {path} has no AES key for {principal}; check the name with klist -ke, or {}",
                Key::REMEDY
            );
        }

        lock(&keytab.loaded).entries = entries;
        Ok(Some(keytab))
    }

    /// The current keys, newest first. If the file is missing or damaged, the last keys stay.
    pub(crate) fn entries(&self) -> Arc<[Entry]> {
        let stamp = self.path.metadata().ok().map(Stamp::new).filter(Stamp::is_settled);
        let mut loaded = lock(&self.loaded);
        if (stamp.is_none() || loaded.stamp != stamp)
            && let Ok(entries) = self.read()
        {
            *loaded = Loaded { stamp, entries };
        }
        Arc::clone(&loaded.entries)
    }

    fn read(&self) -> Result<Arc<[Entry]>> {
        match parse(&read_file(&self.path)?, &self.principal) {
            Some(entries) => Ok(entries.into()),
            None => bail!("{} is not a keytab, or is truncated", self.path.display()),
        }
    }
}

/// Returns the supported keys of `principal`, newest first.
pub(crate) fn parse(bytes: &[u8], principal: &Principal) -> Option<Vec<Entry>> {
    let mut file = Reader(bytes.strip_prefix(&[5, 2])?);
    let mut entries = Vec::new();
    while !file.0.is_empty() {
        let size = file.number(4)?.cast_signed();
        let mut record = Reader(file.take(size.unsigned_abs() as usize)?);
        match size {
            0 => break,
            // A deleted entry.
            ..0 => continue,
            1.. => {}
        }

        let owner = record.principal(2)?;
        let _name_type_and_time = record.take(8)?;
        let short_version = record.number(1)?;
        let enctype = record.number(2)?.cast_signed();
        let bytes = record.counted(2)?;
        let version = record.number(4).filter(|&version| version != 0).unwrap_or(short_version);

        if owner.matches(principal) {
            entries.extend(Key::new(enctype, bytes, &ENCTYPES).map(|key| Entry { version, key }));
        }
    }

    entries.sort_by_key(|entry| Reverse(entry.version));
    Some(entries)
}
