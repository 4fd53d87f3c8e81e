//! What a Rookeeper server adds to `srvr` when a suffix asks for it.
//!
//! Released servers and users' scripts know these lines, so a key never changes.

use alloc::borrow::ToOwned;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::{self, Display};

use crate::srvr::{Mode, field, hex};

/// A suffix of `srvr`. Each fills a part of a [`MemberReport`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Why the server does not serve, or may refuse clients, and what it knows of its peers.
    Cause,
    /// What the trees and the voters of the members are compared by (C-143).
    Digest,
    /// How far back its files go (C-213).
    History,
    /// The memory of its process.
    Memory,
    /// Where the files of a developer's server are.
    Directories,
}

impl Question {
    /// The four-letter word, with the suffix.
    #[must_use]
    pub const fn request(self) -> &'static [u8] {
        match self {
            Question::Cause => b"srvrcause",
            Question::Digest => b"srvrdigest",
            Question::History => b"srvrhistory",
            Question::Memory => b"srvrmemory",
            Question::Directories => b"srvrdirs",
        }
    }

    /// The bytes after `srvr`.
    #[must_use]
    pub const fn suffix(self) -> &'static [u8] {
        self.request().split_at(4).1
    }
}

/// The state of one server. A part is empty if it was not asked for, or does not apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberReport {
    /// What keeps it from serving, with the remedy.
    pub obstacle: Option<String>,
    /// Set while it refuses writes for lack of memory.
    pub low_memory: Option<String>,
    /// The client limits that the asking address has exceeded.
    pub exceeded_limits: Option<String>,
    /// A fault that an operator must correct.
    pub warning: Option<String>,
    /// The writes that it is known to have given up.
    pub lost: Option<String>,
    /// What an operator should know, although the server is healthy.
    pub note: Option<String>,
    /// The leader that it follows.
    pub leader: Option<i64>,
    /// The followers that are in sync with it.
    pub followers: BTreeSet<i64>,
    /// The observers that are in sync with it.
    pub observers: BTreeSet<i64>,
    /// The voters in its configuration.
    pub voters: Option<BTreeSet<i64>>,
    /// The committed id of its ensemble.
    pub ensemble_id: Option<String>,
    /// True if a Java server may have another digest of the same tree (C-222).
    pub depends_on_charset: bool,
    /// The last zxid, and the digest at exactly that zxid.
    pub digest: Option<(u64, u64)>,
    /// The number of digest mismatches since its start.
    pub mismatches: Option<u64>,
    /// The oldest state that its files have.
    pub history_zxid: Option<u64>,
    /// The time of the transaction after that state.
    pub history_time_ms: Option<i64>,
    /// The resident memory of its process.
    pub resident_bytes: Option<u64>,
    /// Where its files are.
    pub directories: Option<Directories>,
}

/// The place of a developer's server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directories {
    /// Its `dataDir`.
    pub data_dir: String,
    /// Its `dataLogDir`.
    pub data_log_dir: String,
    /// Its plaintext client port, or -1. Through a tunnel, this is not the port that was asked.
    pub port: i32,
    /// False if it is standalone.
    pub is_member: bool,
}

impl MemberReport {
    /// Reads a reply, and skips the lines that it does not know.
    #[must_use]
    pub fn parse(reply: &str) -> MemberReport {
        let text = |key| field(reply, key).map(str::to_owned);
        let ids = |key| -> Option<BTreeSet<i64>> {
            field(reply, key)?.split(',').map(|id| id.parse().ok()).collect()
        };
        let digest = field(reply, "Digest").and_then(|it| it.split_once(" at "));

        MemberReport {
            obstacle: text("Cause"),
            low_memory: text("Memory"),
            exceeded_limits: text("Limit"),
            warning: text("Warning"),
            lost: text("Lost"),
            note: text("Note"),
            leader: number(reply, "Leader"),
            followers: ids("Followers").unwrap_or_default(),
            observers: ids("Observers").unwrap_or_default(),
            voters: ids("Voters"),
            ensemble_id: text("Ensemble id"),
            depends_on_charset: field(reply, "Path charset").is_some(),
            digest: digest.and_then(|(digest, zxid)| hex(zxid).zip(hex(digest))),
            mismatches: number(reply, "Digest mismatches"),
            history_zxid: field(reply, "History zxid").and_then(hex),
            history_time_ms: number(reply, "History time"),
            resident_bytes: number(reply, "Resident bytes"),
            directories: field(reply, "Directories").and_then(Directories::parse),
        }
    }

    /// The role that the author of this report knows server `id` to have.
    #[must_use]
    pub fn mode_of(&self, id: i64) -> Option<Mode> {
        if self.leader == Some(id) {
            Some(Mode::Leader)
        } else if self.followers.contains(&id) {
            Some(Mode::Follower)
        } else {
            self.observers.contains(&id).then_some(Mode::Observer)
        }
    }
}

impl Display for MemberReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_line(f, "Cause", self.obstacle.as_ref())?;
        write_line(f, "Memory", self.low_memory.as_ref())?;
        write_line(f, "Limit", self.exceeded_limits.as_ref())?;
        write_line(f, "Warning", self.warning.as_ref())?;
        write_line(f, "Lost", self.lost.as_ref())?;
        write_line(f, "Note", self.note.as_ref())?;
        write_line(f, "Leader", self.leader)?;
        write_line(f, "Followers", join_ids(&self.followers))?;
        write_line(f, "Observers", join_ids(&self.observers))?;

        write_line(f, "Voters", self.voters.as_ref().and_then(join_ids))?;
        write_line(f, "Ensemble id", self.ensemble_id.as_ref())?;
        write_line(f, "Path charset", self.depends_on_charset.then_some("UTF-8"))?;
        write_line(f, "Digest", self.digest.map(|(zxid, it)| format!("{it:#x} at {zxid:#x}")))?;
        write_line(f, "Digest mismatches", self.mismatches)?;

        write_line(f, "History zxid", self.history_zxid.map(|zxid| format!("{zxid:#x}")))?;
        write_line(f, "History time", self.history_time_ms)?;
        write_line(f, "Resident bytes", self.resident_bytes)?;
        write_line(f, "Directories", self.directories.as_ref().map(Directories::to_json))
    }
}

impl Directories {
    fn parse(json: &str) -> Option<Directories> {
        let (data_dir, data_log_dir, port, is_member) = serde_json::from_str(json).ok()?;
        Some(Directories { data_dir, data_log_dir, port, is_member })
    }

    fn to_json(&self) -> serde_json::Value {
        serde_json::json!([self.data_dir, self.data_log_dir, self.port, self.is_member])
    }
}

fn write_line(f: &mut fmt::Formatter<'_>, key: &str, value: Option<impl Display>) -> fmt::Result {
    value.map_or(Ok(()), |value| writeln!(f, "{key}: {value}"))
}

fn join_ids(ids: &BTreeSet<i64>) -> Option<String> {
    ids.iter().map(i64::to_string).reduce(|all, id| format!("{all},{id}"))
}

fn number<T: core::str::FromStr>(reply: &str, key: &str) -> Option<T> {
    field(reply, key)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_lines_are_read_and_written_unchanged() {
        let lines = "Cause: a\nMemory: b\nLimit: c\nWarning: d\nLost: e\nNote: f\nVoters: 1,2,10\n\
            Ensemble id: 0a\nPath charset: UTF-8\nDigest: 0xb at 0x7\nDigest mismatches: 0\n\
            History zxid: 0x0\nHistory time: 5\nResident bytes: 9\n\
            Directories: [\"/a\",\"/b\",2181,true]\n";

        let report = MemberReport::parse(&format!("Mode: leader\n{lines}"));
        assert_eq!(report.digest, Some((7, 11)));
        assert_eq!(report.to_string(), lines);
    }
}
