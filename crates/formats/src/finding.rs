//! The result of a check, in the server's log and report, in `status`, and in `doctor`.
//!
//! A check that passes has no finding. One that could not be made has a finding that says so,
//! because unknown is a third answer.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use serde_json::{Value, json};

/// How much a finding matters, from the gravest on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Something has failed, or the next election, restart or write would.
    Error,
    /// A fault is approaching, or a setting is probably not meant.
    Note,
    /// The check was not made.
    Unchecked,
}

impl Severity {
    /// The name in JSON and in labels.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Severity::Error => "error",
            Severity::Note => "note",
            Severity::Unchecked => "unchecked",
        }
    }
}

macro_rules! kinds {
    ($($(#[doc = $doc:literal])* $kind:ident = $id:literal, $severity:ident;)*) => {
        /// What a finding is about. Scripts and alert rules know the ids, so an id never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($(#[doc = $doc])* $kind,)*
        }

        impl Kind {
            /// Every kind. The troubleshooting page has an entry for each.
            pub const ALL: &[Kind] = &[$(Kind::$kind,)*];

            /// The stable id.
            #[must_use]
            pub const fn id(self) -> &'static str {
                match self {
                    $(Kind::$kind => $id,)*
                }
            }

            /// The severity for the server that has the finding.
            #[must_use]
            pub const fn severity(self) -> Severity {
                match self {
                    $(Kind::$kind => Severity::$severity,)*
                }
            }
        }
    };
}

kinds! {
    /// A key store has no certificate that is valid now.
    CertificateExpired = "certificate-expired", Error;
    /// A certificate has 14 days left, or a spare or trusted one is not valid now.
    CertificateExpires = "certificate-expires", Note;
    /// The key usage excludes the side for which a certificate is used.
    CertificateUsage = "certificate-usage", Error;
    /// Beside Java, the server's own trust store has stopped accepting its certificate.
    CertificateUntrusted = "certificate-untrusted", Error;
    /// A new TLS connection to another voter fails.
    PeerTls = "peer-tls", Error;
    /// A store cannot be loaded any more, so the next start would fail.
    StoreUnusable = "store-unusable", Error;
    /// The next snapshot and log file would not fit.
    DiskFull = "disk-full", Error;
    /// Less than a tenth of a disk, and less than 10 GiB, is free.
    DiskLow = "disk-low", Note;
    /// The server cannot create files in a data directory.
    DirectoryUnwritable = "directory-unwritable", Error;
    /// The server cannot store a reconfiguration where Apache ZooKeeper reads it.
    ConfigUnwritable = "config-unwritable", Note;
    /// A sequence counter has used 99% of its range.
    CounterExhausted = "counter-exhausted", Error;
    /// A sequence counter has used half of its range.
    CounterHigh = "counter-high", Note;
    /// Writes that add data are refused.
    MemoryLow = "memory-low", Error;
    /// The limits file has an error.
    LimitsFileInvalid = "limits-file-invalid", Error;
    /// The audit log's queue has overflowed within the last hour.
    AuditLinesDropped = "audit-lines-dropped", Note;
    /// A learner has other timeouts than its leader, which turns fast failover off.
    TimeoutsDiffer = "timeouts-differ", Note;
    /// The member has given up transactions that may have been acknowledged.
    WritesLost = "writes-lost", Error;
    /// The member has recently set files aside.
    DataSetAside = "data-set-aside", Note;
    /// Something other than a lack of running voters keeps the member from serving.
    KeptOut = "kept-out", Error;
    /// Sessions have Java's passwords, or a member is kept out because they have not.
    SessionPasswords = "session-passwords", Note;
    /// The member has refused a server that is not known to be a member.
    ServerRefused = "server-refused", Note;
    /// A check was not made.
    NotChecked = "not-checked", Unchecked;

    /// The address that asks has exceeded a client limit.
    ClientLimited = "client-limited", Note;
    /// The member's tree is not the leader's.
    TreeDiffers = "tree-differs", Error;
    /// The member does not vote as the member lists say.
    VoteDiffers = "vote-differs", Error;
    /// A step that the next election needs has failed when it was tried.
    RehearsalFailed = "rehearsal-failed", Error;

    /// The start would fail.
    StartRefused = "start-refused", Error;
    /// The files have lost data.
    DataDamaged = "data-damaged", Error;
    /// The files have an irregularity that a start survives.
    DataIrregular = "data-irregular", Note;
    /// ACLs use a scheme that has no provider.
    AclScheme = "acl-scheme", Error;
    /// Java has hashed the digest logins in another charset.
    LoginCharset = "login-charset", Error;
    /// A Kerberos login would fail.
    KerberosLogin = "kerberos-login", Error;
    /// The other members would refuse the names in the certificate.
    CertificateName = "certificate-name", Error;
    /// A security setting of the running Java server would be lost.
    ProtectionLost = "protection-lost", Error;
    /// Another member cannot hold an election with Rookeeper.
    MemberTooOld = "member-too-old", Error;
    /// A Rookeeper leader would refuse a server, because no voter lists it.
    Unlisted = "unlisted", Error;
    /// Another setting of the running Java server would be lost.
    SettingLost = "setting-lost", Note;
    /// A setting is probably a mistake.
    Setting = "setting", Note;
    /// A TLS or SASL setting may keep peers out, or lets anyone in.
    SecuritySetting = "security-setting", Note;
    /// Only one of Rookeeper and the running Java server listens on a port.
    PortChanges = "port-changes", Note;
    /// Another process listens on one of the server's ports.
    PortInUse = "port-in-use", Note;
    /// A member with data lacks `db.autocreate=false`.
    Autocreate = "autocreate", Note;
    /// The purge keeps little history for `undo`.
    HistoryShort = "history-short", Note;
    /// A difference from Apache ZooKeeper puts this data or this ensemble at risk.
    Compatibility = "compatibility", Note;
    /// The server's user cannot open the lock file.
    LockUnreadable = "lock-unreadable", Note;
    /// The system lacks a feature for production.
    DevelopmentOnly = "development-only", Note;
}

impl Kind {
    /// The kinds that a running server evaluates by itself, and has a series for.
    pub fn of_server() -> impl Iterator<Item = Kind> {
        Kind::ALL.iter().copied().filter(|kind| *kind <= Kind::NotChecked)
    }
}

/// Something that is wrong, or that could not be checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The id of its [`Kind`]. A later release may report one that this release does not know.
    pub id: Cow<'static, str>,
    /// How much it matters.
    pub severity: Severity,
    /// What is wrong. It can contain users' text, so it must be escaped for a log or a terminal.
    pub problem: String,
    /// What to do about it. It is empty if there is nothing to do, or the problem says it all.
    pub remedy: String,
    /// The other member, if the finding concerns the connection to one.
    pub peer: Option<i64>,
}

impl Finding {
    /// A finding with the severity of its kind.
    pub fn new(kind: Kind, problem: impl Into<String>, remedy: impl Into<String>) -> Finding {
        Finding {
            id: kind.id().into(),
            severity: kind.severity(),
            problem: problem.into(),
            remedy: remedy.into(),
            peer: None,
        }
    }

    /// Takes a message in the form of an error or a log line, whose remedy follows a semicolon.
    #[must_use]
    pub fn of_message(kind: Kind, message: &str) -> Finding {
        let (problem, remedy) = message.split_once("; ").unwrap_or((message, ""));
        Finding::new(kind, problem, remedy)
    }

    /// A check of `subject` that was not made, and another way to make it.
    pub fn unchecked(subject: impl Into<String>, remedy: impl Into<String>) -> Finding {
        Finding::new(Kind::NotChecked, subject, remedy)
    }

    /// Puts the name of the server that has the finding before the problem.
    #[must_use]
    pub fn at(self, server: &str) -> Finding {
        Finding { problem: format!("{server}: {}", self.problem), ..self }
    }

    /// True if it is of this kind.
    #[must_use]
    pub fn is(&self, kind: Kind) -> bool {
        self.id == kind.id()
    }

    /// True if its severity is [`Severity::Error`].
    #[must_use]
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// True if the member may fail in an election, or under the clients of another member. That is
    /// assumed of any error that is not known to be harmless there.
    #[must_use]
    pub fn endangers_member(&self) -> bool {
        // Member lists differ during a change without `reconfig`. The quorum of each counts
        // instead.
        const HARMLESS: [Kind; 5] = [
            Kind::VoteDiffers,
            Kind::StoreUnusable,
            Kind::CounterExhausted,
            Kind::LimitsFileInvalid,
            Kind::WritesLost,
        ];
        self.is_error() && !HARMLESS.iter().any(|kind| self.is(*kind))
    }

    /// True if the member may not serve again after a restart.
    #[must_use]
    pub fn endangers_restart(&self) -> bool {
        self.is(Kind::StoreUnusable) || self.endangers_member() && !self.is(Kind::MemoryLow)
    }

    /// The form in a member's report, and in the output of `--json`.
    #[must_use]
    pub fn to_json(&self) -> Value {
        json!({
            "id": self.id,
            "severity": self.severity.name(),
            "problem": self.problem,
            "remedy": self.remedy,
            "peer": self.peer,
        })
    }

    /// Reads the result of [`Finding::to_json`]. An unknown severity counts as an error.
    #[must_use]
    pub fn from_json(value: &Value) -> Option<Finding> {
        let text = |key: &str| value[key].as_str().map(String::from);
        let mut lesser = [Severity::Note, Severity::Unchecked].into_iter();

        Some(Finding {
            id: text("id")?.into(),
            severity: lesser.find(|it| value["severity"] == it.name()).unwrap_or(Severity::Error),
            problem: text("problem")?,
            remedy: text("remedy")?,
            peer: value["peer"].as_i64(),
        })
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.severity == Severity::Unchecked {
            f.write_str("not checked: ")?;
        }
        f.write_str(&self.problem)?;
        if self.remedy.is_empty() { Ok(()) } else { write!(f, "; {}", self.remedy) }
    }
}

/// Joins findings into one escaped line, for the keys and lines that have room for only one text.
pub fn join<'f>(findings: impl Iterator<Item = &'f Finding>) -> Option<String> {
    let texts = findings.map(|it| crate::escape::escape_field(&format!("{it}")).into_owned());
    texts.reduce(|all, next| format!("{all}; {next}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_finding_of_a_later_release_endangers_its_member() {
        let later = json!({ "id": "new", "severity": "fatal", "problem": "a", "remedy": "b" });

        let finding = Finding::from_json(&later).unwrap();

        assert!(finding.endangers_member() && finding.id == "new");
    }

    #[test]
    fn the_troubleshooting_page_has_an_entry_for_each_id() {
        extern crate std;
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/operations/troubleshooting.md");
        let page = std::fs::read_to_string(path).unwrap();

        for kind in Kind::ALL {
            let entry = format!("| `{}` | {} |", kind.id(), kind.severity().name());
            assert!(page.contains(&entry), "no row begins with {entry}");
        }
    }
}
