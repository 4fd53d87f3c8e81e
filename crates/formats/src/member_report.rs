//! What a Rookeeper server adds to `srvr` when a suffix asks for it.
//!
//! Released servers and users' scripts know these lines, so a key never changes.

use alloc::borrow::ToOwned;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde_json::{Value, json};

use crate::finding::{self, Finding, Kind};
use crate::rehearsal::Rehearsal;
use crate::srvr::{Mode, field, hex};
use crate::usage::Usage;

/// A suffix of `srvr`. Each fills a part of a [`MemberReport`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// The server's findings, and what it knows of its peers.
    Cause,
    /// Like `Cause`, but the server first repeats the checks that it otherwise makes at intervals.
    Recheck,
    /// What the trees and the voters of the members are compared by (C-143).
    Digest,
    /// How far back its files go (C-213).
    History,
    /// The memory of its process.
    Memory,
    /// Its uptime, memory, disks and certificates, and the totals for the console's charts.
    Usage,
    /// Where the files of a developer's server are.
    Directories,
}

impl Question {
    /// The four-letter word, with the suffix.
    #[must_use]
    pub const fn request(self) -> &'static [u8] {
        match self {
            Question::Cause => b"srvrcause",
            Question::Recheck => b"srvrcausenow",
            Question::Digest => b"srvrdigest",
            Question::History => b"srvrhistory",
            Question::Memory => b"srvrmemory",
            Question::Usage => b"srvrusage",
            Question::Directories => b"srvrdirs",
        }
    }

    /// The bytes after `srvr`.
    #[must_use]
    pub const fn suffix(self) -> &'static [u8] {
        self.request().split_at(4).1
    }
}

/// The lines that repeat the texts of the findings for scripts, each with its kind.
/// `Warning` also takes the errors of all other kinds, and `Note` the rest.
const FINDING_LINES: [(&str, Kind); 6] = [
    ("Cause", Kind::KeptOut),
    ("Memory", Kind::MemoryLow),
    ("Limit", Kind::ClientLimited),
    ("Warning", Kind::LimitsFileInvalid),
    ("Lost", Kind::WritesLost),
    ("Note", Kind::DataSetAside),
];

/// The id, group and weight of each voter. A plain majority is one group with weights of 1.
pub type WeightedVoters = Vec<(i64, i64, u32)>;

/// The state of one server. A part is empty if it was not asked for, or does not apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberReport {
    /// What its checks have found.
    pub findings: Vec<Finding>,
    /// False for Apache ZooKeeper, which checks neither its certificates nor its disk.
    pub has_checks: bool,
    /// Its id, if it is a member.
    pub id: Option<i64>,
    /// The voters of its committed configuration, and then those of a pending one.
    pub quorums: Vec<WeightedVoters>,
    /// The last transaction that it has fsynced.
    pub durable_zxid: Option<u64>,
    /// Its last rehearsal. Apache ZooKeeper and release 0.4.0 make none.
    pub rehearsal: Option<Rehearsal>,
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
    /// What it uses, and has done since its start.
    pub usage: Option<Usage>,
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

        let listed = field(reply, "Findings").and_then(parse_findings);
        let quorums = field(reply, "Quorums").and_then(|it| serde_json::from_str(it).ok());

        MemberReport {
            has_checks: listed.is_some(),
            findings: listed.unwrap_or_default(),
            id: number(reply, "Server id"),
            quorums: quorums.unwrap_or_default(),
            durable_zxid: field(reply, "Durable zxid").and_then(hex),
            rehearsal: field(reply, "Rehearsal").and_then(Rehearsal::parse),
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
            usage: field(reply, "Usage").and_then(Usage::parse),
            directories: field(reply, "Directories").and_then(Directories::parse),
        }
    }

    /// The first finding of this kind.
    #[must_use]
    pub fn find(&self, kind: Kind) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.is(kind))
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
        for (key, _) in FINDING_LINES {
            let shown = self.findings.iter().filter(|finding| line_of(finding) == key);
            write_line(f, key, finding::join(shown))?;
        }
        let listed = || Value::from_iter(self.findings.iter().map(Finding::to_json));
        write_line(f, "Findings", self.has_checks.then(listed))?;

        let reached = self.rehearsal.as_ref().map(Rehearsal::reached).unwrap_or_default();
        write_line(f, "Server id", self.id)?;
        write_line(f, "Quorums", (!self.quorums.is_empty()).then(|| json!(self.quorums)))?;
        write_line(f, "Durable zxid", self.durable_zxid.map(|zxid| format!("{zxid:#x}")))?;
        write_line(f, "Reached", (!reached.is_empty()).then(|| json!(reached)))?;
        write_line(f, "Rehearsal", self.rehearsal.as_ref().map(Rehearsal::to_json))?;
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
        write_line(f, "Usage", self.usage.as_ref().map(Usage::to_json))?;
        write_line(f, "Directories", self.directories.as_ref().map(Directories::to_json))
    }
}

impl Directories {
    fn parse(json: &str) -> Option<Directories> {
        let (data_dir, data_log_dir, port, is_member) = serde_json::from_str(json).ok()?;
        Some(Directories { data_dir, data_log_dir, port, is_member })
    }

    fn to_json(&self) -> Value {
        json!([self.data_dir, self.data_log_dir, self.port, self.is_member])
    }
}

fn parse_findings(json: &str) -> Option<Vec<Finding>> {
    serde_json::from_str::<Vec<Value>>(json).ok()?.iter().map(Finding::from_json).collect()
}

/// The one of [`FINDING_LINES`] that shows `finding`.
fn line_of(finding: &Finding) -> &'static str {
    let own = FINDING_LINES.iter().find(|(_, kind)| finding.is(*kind));
    own.map_or(if finding.is_error() { "Warning" } else { "Note" }, |(key, _)| key)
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
    use crate::rehearsal::{Outcome, Step};

    #[test]
    fn the_released_lines_are_read_and_written_unchanged() {
        let lines = "Voters: 1,2,10\n\
            Ensemble id: 0a\nPath charset: UTF-8\nDigest: 0xb at 0x7\nDigest mismatches: 0\n\
            History zxid: 0x0\nHistory time: 5\nResident bytes: 9\n\
            Directories: [\"/a\",\"/b\",2181,true]\n";

        let report = MemberReport::parse(&format!("Mode: leader\n{lines}"));
        assert_eq!(report.digest, Some((7, 11)));
        assert_eq!(report.to_string(), lines);
    }

    #[test]
    fn some_kinds_of_findings_have_a_line_of_their_own() {
        let kinds = [Kind::KeptOut, Kind::MemoryLow, Kind::ClientLimited, Kind::WritesLost];
        let findings = kinds.map(|it| Finding::of_message(it, "a"));

        let report = MemberReport { findings: findings.into(), ..MemberReport::default() };

        assert_eq!(report.to_string(), "Cause: a\nMemory: a\nLimit: a\nLost: a\n");
    }

    #[test]
    fn any_other_finding_is_repeated_as_a_warning_or_a_note() {
        let findings = [Kind::PeerTls, Kind::DiskLow].map(|it| Finding::new(it, "a\nb", "c"));
        let step = |outcome| Step { age_ms: 40, outcome };
        let peers = [(2, step(Outcome::Passed)), (3, step(Outcome::Failed("d\ne".into())))].into();
        let report = MemberReport {
            has_checks: true,
            findings: findings.into(),
            quorums: [[(1, 0, 1)].into()].into(),
            rehearsal: Some(Rehearsal { disk: None, peers }),
            ..MemberReport::default()
        };

        let reply = report.to_string();

        assert!(reply.starts_with("Warning: a\\nb; c\nNote: a\\nb; c\n"), "{reply}");
        assert!(reply.contains("\nReached: {\"2\":40}\n"), "{reply}");
        assert_eq!(MemberReport::parse(&reply), report);
    }
}
