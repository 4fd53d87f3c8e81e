//! The decision table of recovery: each state of the files, its label, its verdict and its remedy.

use std::fmt;
use std::path::PathBuf;

use base::Zxid;

/// What recovery does about a state of the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The server starts silently.
    Start,
    /// The server starts and logs a warning.
    Warn,
    /// The server refuses to start, because committed transactions may be lost.
    Refuse,
}

macro_rules! cases {
    ($($name:ident $label:literal $verdict:ident $what:literal; $remedy:literal)*) => {
        /// The decision table of recovery: every state that the files of a data directory can be
        /// in. Several cases may apply to one directory, and any refusal stops the start.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Case {
            $(#[doc = $what] $name,)*
        }

        impl Case {
            /// All rows of the table.
            pub const ALL: &[Case] = &[$(Case::$name,)*];

            /// The label that identifies the case in the manual and in log lines.
            #[must_use]
            pub const fn label(self) -> &'static str {
                match self { $(Case::$name => $label,)* }
            }

            /// What recovery does in this case.
            #[must_use]
            pub const fn verdict(self) -> Verdict {
                match self { $(Case::$name => Verdict::$verdict,)* }
            }

            /// True if files are corrupt or missing, so that an ensemble member may replace them
            /// with a leader's snapshot. False for files of another format version, which a resync
            /// would not fix, and for an unfinished restore.
            #[must_use]
            pub const fn is_loss(self) -> bool {
                matches!(self.verdict(), Verdict::Refuse)
                    && !matches!(
                        self,
                        Case::LogVersion | Case::LogUndecodable | Case::RestoreUnfinished
                    )
            }

            /// A description of the state.
            #[must_use]
            pub const fn what(self) -> &'static str {
                match self { $(Case::$name => $what,)* }
            }

            /// What recovery did, or what the operator can do.
            #[must_use]
            pub const fn remedy(self) -> &'static str {
                match self { $(Case::$name => $remedy,)* }
            }
        }
    };
}

cases! {
    // A database without history.
    FirstStart "first-start" Start
        "neither snapshot nor log: a new database"; "snapshot.0 was written"
    FirstStartMarked "first-start-marked" Start
        "neither snapshot nor log, but the marker `initialize`: a new database";
        "snapshot.0 was written and the marker removed"
    FirstStartAgain "first-start-again" Warn
        "the first start was interrupted before it logged anything"; "initialization was repeated"
    Unformatted "unformatted" Warn
        "neither snapshot nor log, and db.autocreate is off: the data may be missing";
        "restore it, or create the file `initialize` in dataDir to start a new database"
    OnlyEpochs "only-epochs" Refuse
        "this member has joined an epoch, but has neither snapshot nor log";
        "if the others have no quorum without it, copy `version-2` from an up-to-date member; \
         to reinitialize the whole ensemble, create the file `initialize` in every dataDir"
    RestoreUnfinished "restore-unfinished" Refuse
        "`rookeeper restore` was interrupted";
        "run it again, or remove this `version-2` to give the restore up"

    // The snapshot to start from.
    SnapshotOnly "snapshot-only" Start
        "a snapshot, and no later transaction in the log"; "the snapshot was loaded"
    SnapshotAndLog "snapshot-and-log" Start
        "a snapshot, and later transactions in the log"; "the log was replayed"
    SnapshotCutShort "snapshot-cut-short" Warn
        "the snapshot is truncated"; "an older one was loaded and the log replayed"
    SnapshotDamaged "snapshot-damaged" Warn
        "the snapshot is damaged"; "an older one was loaded and the log replayed"
    SnapshotUnreadable "snapshot-unreadable" Warn
        "the snapshot cannot be read";
        "the other files hold everything; correct its owner and mode, or check the disk and remove it"
    SnapshotBeyondLog "snapshot-beyond-log" Refuse
        "an unreadable snapshot holds transactions that the log does not";
        "restore that snapshot or the missing log from a backup or from another server; \
         removing the snapshot gives those transactions up"
    NoValidSnapshot "no-valid-snapshot" Refuse
        "there are snapshots, but none can be loaded";
        "restore one from a backup or from another server"
    LogWithoutSnapshot "log-without-snapshot" Refuse
        "there is a log, but no snapshot to begin with";
        "restore the snapshot; if this log is known to begin with the very first transaction, \
         start once with snapshot.trust.empty=true"
    TrustedEmpty "trusted-empty" Warn
        "there is a log, but no snapshot, and snapshot.trust.empty is set";
        "the log was replayed from an empty tree; unset snapshot.trust.empty now"

    // Log file headers (C-015).
    LogHeaderShort "log-header-short" Warn
        "the newest log file is shorter than its header: nothing in it was ever fsynced";
        "it was removed"
    LogBlank "log-blank" Warn
        "the newest log file holds nothing but zeros: nothing in it was ever fsynced";
        "it was removed"
    LogHeaderLost "log-header-lost" Refuse
        "a log file that is not the newest has no header"; "restore it from a backup"
    LogMagic "log-magic" Refuse
        "this is not a transaction log"; "restore it, or move it out of the directory if it is foreign"
    LogVersion "log-version" Refuse
        "the log's format is of another version"; "restore it, or start the server that wrote it"

    // The end of the log.
    TornTail "torn-tail" Warn
        "the last write is incomplete; it was never acknowledged"; "it was left out"
    DataBehindEnd "data-behind-end" Warn
        "the newest log has trailing bytes from an incomplete write";
        "they were ignored; if the server was not killed before, look for what damaged the file"

    SyncedLost "synced-lost" Refuse
        "durable transactions are missing";
        "restore the log, or the data from another server; if this server is standalone or \
         no other member has them, give those transactions up with `rookeeper recover accept-restored zoo.cfg`"

    LiveCopy "live-copy" Warn
        "these files are a copy, and its log ends before the last transaction of the original";
        "the server starts without the later transactions; for an exact copy, use `rookeeper backup` or stop the server first"

    UnsyncedLost "unsynced-lost" Warn
        "this log was written with forceSync=no, and has not reached the disk";
        "it was removed, and the server starts without the last writes"
    UnsyncedMember "unsynced-member" Refuse
        "this member's log was written with forceSync=no, and has not reached the disk";
        "start the other members; if none has the last writes, give them up with \
         `rookeeper recover accept-restored zoo.cfg`"

    LogAbsent "log-absent" Refuse
        "the newest transaction log file is missing";
        "set dataLogDir and mount its disk, or restore the log; if it was removed on purpose, and no other server should keep \
         what it held, remove the file `rookeeper.synced` beside the snapshots"

    // The content of the log (C-016).
    LogChecksum "log-checksum" Refuse
        "an entry is damaged"; "restore the file from a backup, or the data from another server"
    LogLength "log-length" Refuse
        "an entry's length is damaged";
        "restore the file from a backup, or the data from another server"
    LogUndecodable "log-undecodable" Refuse
        "an entry is intact, but its transaction type is unknown";
        "start the server that wrote it, let it take a snapshot, then start this one"
    LogGap "log-gap" Refuse
        "transactions are missing"; "restore the missing log file"
    LogBackwards "log-backwards" Refuse
        "the zxid goes backwards"; "move the file that does not belong here out of the directory"
    LogConflict "log-conflict" Refuse
        "two different transactions have the same zxid";
        "move the file that does not belong here out of the directory"
    LogRepeated "log-repeated" Start
        "an entry is duplicated, or a failed transaction reused the previous zxid";
        "it was applied once"

    AclLost "acl-lost" Warn
        "a node's access control list is in neither snapshot nor log";
        "only the super user can access the node and set a new ACL"

    TtlOff "ttl-off" Warn
        "TTL znodes exist, but extended types are disabled: they never expire, and look like ephemerals";
        "set zookeeper.extendedTypesEnabled=true, as on the server that created them, and start again"

    // Digests. Java writes some that do not match, so a mismatch never stops a start.
    LogDigest "log-digest" Warn
        "digest mismatch between the tree and the log";
        "compare this server's data with another's; servers before 3.9.5 are known to log wrong digests"
    SnapshotDigest "snapshot-digest" Warn
        "digest mismatch between the tree and the snapshot";
        "compare this server's data with another's"

    // Other files in the directory.
    ForeignName "foreign-name" Warn
        "unrecognized file"; "it was left alone"
    Unfinished "unfinished" Warn
        "a snapshot was being written when the server stopped"; "it was removed"
    Replaced "replaced" Warn
        "a restore or the leader's data replaced this file, which may be damaged or hold transactions that the ensemble lacks";
        "remove it when it is no longer needed"
    EpochUnreadable "epoch-unreadable" Warn
        "an epoch file holds no number"; "it is not needed as long as this server does not vote"
    EpochLost "epoch-lost" Refuse
        "an epoch file of this member holds no number";
        "set acceptedEpoch to its highest value on the other servers; currentEpoch comes from a leader, \
         and if the others have no quorum without this member, copy `version-2` from an up-to-date one"
    EpochOrder "epoch-order" Warn
        "currentEpoch is above acceptedEpoch, or below the epoch of the last transaction";
        "an ensemble member uses the highest of them"
}

impl Case {
    /// True for a log file that has neither a header nor an entry, as just after its creation.
    pub(crate) const fn is_empty_log(self) -> bool {
        matches!(self, Case::LogHeaderShort | Case::LogBlank)
    }
}

/// A case that recovery found in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The case.
    pub case: Case,
    /// The file or directory concerned.
    pub file: PathBuf,
    /// The offset in the file, in bytes.
    pub offset: Option<u64>,
    /// The last transaction known to be intact before the finding.
    pub zxid: Option<Zxid>,
    /// Details of the finding. May be empty.
    pub detail: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file.display())?;
        if let Some(offset) = self.offset {
            write!(f, " at offset {offset}")?;
        }
        if let Some(zxid) = self.zxid {
            write!(f, " after zxid {zxid}")?;
        }

        write!(f, ": {}", self.case.what())?;
        if !self.detail.is_empty() {
            write!(f, " ({})", self.detail)?;
        }
        write!(f, "; {} [{}]", self.case.remedy(), self.case.label())
    }
}
