//! `dataDir/rookeeper.members`: a member's own record of its ensemble, for the starts at which
//! `zoo.cfg` is read-only, has been generated anew, or has lost its server lines (C-254, C-255).
//!
//! ```text
//! dataDir=/var/lib/zookeeper
//! host=zoo1
//! committed.server.1=zoo1:2888:3888:participant
//! committed.version=100000005
//! ```
//! `pending.`, `outdated.` and `known.N.` each begin the lines of a further configuration. Unknown
//! keys are skipped, so that a later release can add some.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use formats::properties::escape;
use node::zab::{Membership, QuorumConfig};

use super::dynamic::{checked, format_dynamic, parse_entries, take_version};
use super::{is_wildcard, members, quorum_config};
use crate::settings::Setting;
use crate::{ConfigError, Ensemble, HostEnv};

/// How many lists of members a record holds. Each is a few hundred bytes.
const KNOWN_MAX: usize = 32;

/// What a member has recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberRecord {
    /// The real path of `dataDir`, which tells the member's own files from a copy.
    pub(super) data_dir: String,
    /// The machine's name, if its server line need not name an address that it has.
    pub(super) host: Option<String>,
    /// The last members that the server has known.
    pub(super) membership: Membership,
    /// The committed lists since an operator last edited the lines, oldest first. A template of
    /// `zoo.cfg` may have any of them.
    pub(super) known: Vec<Arc<QuorumConfig>>,
    /// The lines that `zoo.cfg` still has, because the server has failed to rewrite it.
    pub outdated: Option<Arc<QuorumConfig>>,
}

impl MemberRecord {
    /// The file.
    #[must_use]
    pub fn path(data_dir: &Path) -> PathBuf {
        data_dir.join("rookeeper.members")
    }

    /// The record of a member that starts with this configuration.
    #[must_use]
    pub fn new(data_dir: &Path, ensemble: &Ensemble) -> MemberRecord {
        let files = ensemble.files.as_ref();
        let stored = files.map(|it| &it.stored).filter(|it| **it != ensemble.membership);
        let may_lack_address =
            ensemble.listen_on_all_ips || ensemble.address.peers.iter().any(is_wildcard);

        let mut record = MemberRecord {
            data_dir: real_path(data_dir),
            host: may_lack_address.then(platform::host::name),
            membership: ensemble.membership.clone(),
            known: files.map(|files| files.known.clone()).unwrap_or_default(),
            outdated: stored.map(|stored| stored.committed.clone()),
        };
        if files.is_some() {
            record.set_membership(&ensemble.membership);
        }
        record
    }

    /// Records the members of an ensemble with `reconfigEnabled`.
    pub fn set_membership(&mut self, membership: &Membership) {
        self.membership = membership.clone();
        if self.knows(&membership.committed) {
            return;
        }

        // The first list stays, because a template most likely has that one.
        if self.known.len() >= KNOWN_MAX {
            self.known.remove(1);
        }
        self.known.push(membership.committed.clone());
    }

    fn knows(&self, lines: &QuorumConfig) -> bool {
        let text = format_dynamic(lines, false);
        self.known.iter().any(|known| format_dynamic(known, false) == text)
    }

    /// Reads the record, if there is one.
    pub(super) fn read(
        data_dir: &Path,
        env: &impl HostEnv,
    ) -> Result<Option<MemberRecord>, ConfigError> {
        let path = MemberRecord::path(data_dir);
        let entries = match env.read(&path) {
            Ok(bytes) => parse_entries(&path, &bytes)?,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(ConfigError::Unreadable { path, error }),
        };

        let value = |key: &str| entries.iter().find(|it| it.key == key).map(|it| it.value.clone());
        let committed = read_config(&entries, "committed.")?;
        let Some((data_dir, committed)) = value("dataDir").zip(committed) else {
            let error = io::Error::other("it is incomplete; check the members, and delete it");
            return Err(ConfigError::Unreadable { path, error });
        };

        let known = (0..KNOWN_MAX).map(|index| read_config(&entries, &format!("known.{index}.")));
        Ok(Some(MemberRecord {
            data_dir,
            host: value("host"),
            membership: Membership { committed, pending: read_config(&entries, "pending.")? },
            known: known.filter_map(Result::transpose).collect::<Result<_, _>>()?,
            outdated: read_config(&entries, "outdated.")?,
        }))
    }

    /// True if the record takes the place of these lines of `zoo.cfg`.
    pub(super) fn supersedes(&self, lines: &QuorumConfig) -> bool {
        self.outdated.as_ref().is_some_and(|outdated| outdated.to_text() == lines.to_text())
            || lines.version < self.membership.committed.version && self.knows(lines)
    }

    /// True if an operator has written these lines since the record.
    pub(super) fn is_edited_in(&self, lines: &QuorumConfig) -> bool {
        let committed = &self.membership.committed;
        lines.version <= committed.version
            && lines.to_text() != committed.to_text()
            && !self.supersedes(lines)
    }

    /// Removes the file durably, so that `zoo.cfg` counts.
    ///
    /// # Errors
    /// Returns an error if `data_dir` cannot be written.
    pub fn remove(data_dir: &Path) -> io::Result<()> {
        match std::fs::remove_file(MemberRecord::path(data_dir)) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => platform::file::sync_dir(data_dir),
        }
    }

    /// Writes the file durably, unless it has this content.
    ///
    /// # Errors
    /// Returns an error if `data_dir` cannot be written.
    pub fn save(&self, data_dir: &Path) -> io::Result<()> {
        let path = MemberRecord::path(data_dir);
        let text = self.to_text();
        if std::fs::read(&path).is_ok_and(|bytes| bytes == text.as_bytes()) {
            return Ok(());
        }

        // Each command that reads zoo.cfg reads this file too, also under another user.
        platform::file::replace(&path, 0o644, text.as_bytes())
    }

    fn to_text(&self) -> String {
        let mut lines = vec![format!("dataDir={}", escape(&self.data_dir))];
        lines.extend(self.host.iter().map(|host| format!("host={}", escape(host))));

        let mut add = |name: &str, config: &QuorumConfig| {
            lines.extend(format_dynamic(config, true).lines().map(|line| format!("{name}.{line}")));
        };
        add("committed", &self.membership.committed);
        self.membership.pending.iter().for_each(|config| add("pending", config));
        self.outdated.iter().for_each(|config| add("outdated", config));
        for (index, config) in self.known.iter().enumerate() {
            add(&format!("known.{index}"), config);
        }

        lines.join("\n") + "\n"
    }
}

pub(super) fn real_path(data_dir: &Path) -> String {
    platform::file::resolve(data_dir).unwrap_or_else(|_| data_dir.to_owned()).display().to_string()
}

/// The configuration whose keys begin with `prefix`.
fn read_config(
    entries: &[Setting],
    prefix: &str,
) -> Result<Option<Arc<QuorumConfig>>, ConfigError> {
    let strip =
        |it: &Setting| Some(Setting { key: it.key.strip_prefix(prefix)?.into(), ..it.clone() });
    let mut entries: Vec<Setting> = entries.iter().filter_map(strip).collect();
    if entries.is_empty() {
        return Ok(None);
    }

    let version = take_version(&mut entries)?;
    let lines = checked(entries, version)?;
    Ok(Some(quorum_config(&members(&lines.entries, true)?, &lines)?.into()))
}
