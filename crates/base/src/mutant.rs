//! Mutants: known bugs that a test can switch on, to prove that the checkers find them.
//!
//! They are compiled in only with `--cfg rookeeper_mutants`, which `cargo xtask` sets for its test
//! build. A Cargo feature would not be safe: features unify across a workspace, and
//! `--all-features` enables them all.

#[cfg(all(rookeeper_mutants, panic = "abort"))]
compile_error!("a release build must not contain mutants; remove `--cfg rookeeper_mutants`");

/// True if this build contains the mutants.
pub const HAS_MUTANTS: bool = cfg!(rookeeper_mutants);

/// Plants a bug, as one statement that can be deleted to leave the correct code.
///
/// `mutant!(Name, action);` runs `action` if the mutant is enabled. `mutant!(Name, let x = value);`
/// shadows the variable `x` with `value` if it is enabled.
#[macro_export]
macro_rules! mutant {
    ($name:ident, let $variable:ident = $value:expr) => {
        let $variable = if $crate::is_planted($crate::Mutant::$name) { $value } else { $variable };
    };
    ($name:ident, $action:expr) => {
        if $crate::is_planted($crate::Mutant::$name) {
            $action;
        }
    };
}

macro_rules! mutants {
    ($($name:ident $what:literal)*) => {
        /// A bug that can be enabled. A description cites the Apache ZooKeeper issues that the
        /// mutant reproduces; mutants without one are synthetic.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $(#[doc = $what] $name,)*
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Mutant] = &[$(Mutant::$name,)*];

            /// The name of the variant.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Mutant::$name => stringify!($name),)* }
            }

            /// A one-line description of the bug.
            #[must_use]
            pub const fn what(self) -> &'static str {
                match self { $(Mutant::$name => $what,)* }
            }
        }
    };
}

mutants! {
    // Storage.
    FailedSyncTriedAgain "a failed fsync is retried, and the retry succeeds (fsyncgate)"
    LogContinuesAfterError "the log writer continues after an I/O error (ZOOKEEPER-2247, ZOOKEEPER-3701)"
    SnapshotNotSynced "a snapshot gets its final name without an fsync (ZOOKEEPER-2872)"
    NameNotSynced "the directory is not fsynced after a log file is created"
    TailNotWrittenAgain "recovery does not rewrite the log tail that may not be durable"
    WatermarkBeforeFsync "the watermark advances before the log is fsynced"
    TruncateAtWatermark "recovery truncates at the watermark, not after the last complete entry"
    LostEndOverlooked "recovery accepts a log whose durable end is missing (ZOOKEEPER-32)"
    TruncationKeepsEntries "truncation leaves the entries in the last log file (ZOOKEEPER-1489, ZOOKEEPER-3701)"
    OldCurrentEpochRefused "a server that crashed before it saved currentEpoch refuses to start (ZOOKEEPER-1653, ZOOKEEPER-2354)"
    FourthLogStarted "a log file is started although recovery already needs three, so a clean-up job deletes a needed one"
    StartSnapshotSkipped "a start writes no snapshot, so the newest one lacks earlier writes"
    StopCancelsStartSnapshot "a clean stop cancels the snapshot of the start"
    UncommittedSnapshotTaken "a member snapshots its recovered tree before it has joined an epoch (ZOOKEEPER-1549)"
    LiveCopyRefused "a standalone server refuses a copy whose log ends before its watermark"
    DamageTakenForCopy "a log that ends before its watermark is accepted without evidence of a copy"
    ShortCopyVotes "a member votes with a copy whose log ends before its watermark"

    // Ordering of writes and reads.
    AnsweredBeforeDurable "writes are answered before they are durable"
    CommitRunsAhead "an fsync also commits the batches that were appended after it began"
    ReadsOvertakeWrites "reads do not wait for earlier writes of the same connection (ZOOKEEPER-1863)"
    GateCountsToSixteen "the read gate's counter wraps, and opens it at 16 requests in flight"
    ReconnectDoesNotWait "a session resumes while writes of its old connection are in flight"

    // Requests that wait.
    ReadPassesWaitingWrite "a read passes a write that waits for memory"
    RefusalOvertakesReplies "a client limit's refusal is sent before the replies to earlier requests"
    UnreadSessionAges "a session ages while the server does not read its client"
    IdleSessionIsRenewed "a session does not age while its connection is paused, whatever it has sent"

    // Sessions.
    LastActivityForgotten "activity on a connection is forgotten when the connection closes"
    WallClock "sessions expire by the wall clock (ZOOKEEPER-1366)"
    ClosingSessionCreates "requests of a closing session are still served (ZOOKEEPER-1144, ZOOKEEPER-4541)"
    SessionsForgotten "a restarted server does not track the recovered sessions"
    OldConnectionStays "a session's old connection stays open after a reconnect"
    HalfTimeAfterStart "a restarted server gives sessions only half of their timeout"
    HalfFrameKept "a client keeps a partial frame from its old connection"

    // Watches and ephemerals.
    MissedDeletionNotReported "a restored data watch does not fire for a missed deletion (ZOOKEEPER-1412)"
    MissedChildrenNotReported "a restored child watch does not fire for missed changes"
    ExistsWatchRestoredAsData "a client restores an exists watch as a data watch"
    RecursiveWatchRestoredFlat "a client restores a recursive watch as a non-recursive one"
    ExistsWatchNotRestored "a client does not restore its exists watches"
    RemovedWatchSetAgain "a client restores a persistent watch that it had removed"
    RecursiveWatchGetsChildEvents "a recursive watch also receives NodeChildrenChanged (ZOOKEEPER-4475)"
    PendingEphemeralsStay "closing a session misses the ephemerals whose creation is pending"
    SnapshotHasLaterWrites "a snapshot includes changes made while it was written (ZOOKEEPER-3144)"
    AclUsesUncounted "loading a snapshot does not count the references to ACLs (ZOOKEEPER-3306)"

    // Replication and elections.
    AckedBeforeLogged "a follower acknowledges a transaction before it is durable"
    DiffInsteadOfTrunc "the leader sends DIFF to a learner that needs TRUNC (ZOOKEEPER-1154)"
    LeaderCountsEarly "the leader counts itself toward a quorum before its own fsync"
    TouchesNotReported "learners do not report session activity to the leader"
    DamagedServerVotes "a server with damaged files counts toward a quorum"
    MovedSessionWrites "the leader accepts writes from a session's previous server"
    SyncSkipsLeader "a `sync` is answered locally, without the leader (ZOOKEEPER-1675, ZOOKEEPER-3600)"
    SyncUnconfirmed "the leader answers a `sync` without confirming its leadership (ZOOKEEPER-1675)"
    MovedSessionUnsynced "a session resumes on a server that has not applied its writes"
    LeaderCommitsAlone "the leader commits after its own fsync, without a quorum"
    HalfIsEnough "half of the voters count as a quorum"
    UncommittedApplied "a learner applies proposals before the leader's epoch is established (ZOOKEEPER-1549)"
    TruncationKeepsTree "the tree keeps transactions that were truncated from the log (ZOOKEEPER-2845)"
    PrefixAssumedFromZxid "a learner with a lower zxid is assumed to have a prefix of the leader's log (ZOOKEEPER-2832)"
    DiffInsteadOfSnap "a learner that is behind the retained history gets DIFF, not SNAP (ZOOKEEPER-4352)"
    AbortedSnapKeepsHistory "a staged snapshot is discarded, but the history is not rolled back (ZOOKEEPER-3642)"
    DiffHasGap "a DIFF omits the first transaction that the learner lacks (ZOOKEEPER-4925)"
    SnapOmitsLaterTxns "the transactions after a snapshot are not sent to the learner (ZOOKEEPER-3104)"
    LeaderIgnoresQuorumLoss "a leader that has lost its quorum does not step down (ZOOKEEPER-4203)"
    EpochNotAwaited "a learner serves before a quorum has acknowledged NEWLEADER (ZOOKEEPER-3023)"
    GreatestIdWins "the election compares only server ids (ZOOKEEPER-1419)"
    AnyAckCounts "any ACK from a follower counts for all proposals"
    MovedSessionUnowned "the leader does not record the new server of a moved session"
    ClosingSessionMoves "a closing session resumes on another server"
    CredentialsNotResent "a client does not authenticate again after a reconnect"
    HistoryAckedEarly "a learner acknowledges NEWLEADER before the history is durable (ZOOKEEPER-3911, ZOOKEEPER-4646)"
    ProposalsAckedFirst "a learner acknowledges proposals before NEWLEADER (ZOOKEEPER-4685)"
    LeaderVotesIgnored "a LOOKING server ignores the votes of followers and leaders (ZOOKEEPER-975)"
    EpochBeforeHistory "a learner saves currentEpoch before it has the history (ZOOKEEPER-4643)"
    EpochUsedAgain "a leader reuses an epoch that other servers have already accepted (ZOOKEEPER-335, ZOOKEEPER-1081)"
    UsedEpochReusable "an acceptance of an epoch stays reusable after a leader has counted it"
    ReuseSurvivesRestart "a restarted server reuses its acceptance of an epoch that it has not joined"
    ZxidCounterOverflows "a leader whose zxid counter is exhausted uses zxids of the next epoch (ZOOKEEPER-1277, ZOOKEEPER-2789)"
    OldEpochJoined "a leader derives its epoch from its log alone, and learners accept it (ZOOKEEPER-582)"
    SyncSkipsProposals "a `sync` does not wait for earlier proposals"
    AheadMemberDeposes "a member that is ahead of a restored quorum makes its leader step down"

    // Fast failover.
    PreVoteSkipped "a follower that does not hear its leader leaves it without asking the others"
    BusyCoreIsSilent "a member whose core is busy sends no keepalives"
    LongPacketIsSilence "a learner ignores the parts of a packet that arrives slowly"
    UnreadLeaderSuspected "a learner under backpressure counts the silence of the leader that it does not read"
    OutageBlamedOnLeader "a pre-vote counts at once after an outage of all links"
    LagClosesConnections "a member closes its connections when its grants wait after transactions"
    LeaseIgnored "a member answers a session whose lease has ended"
    LeaseOutlastsSession "a leader expires a session before the client of an unreachable member has given up"
    ElectionRestartsTimeouts "a deposed leader does not hand over the deadlines of its sessions"
    IdleLeaseEnds "a renewal skips idle connections, so their events wait for the next ping"
    StallUnnoticed "a member whose disk has stalled takes part in elections like any other"
    WritesRepeatedInEpoch "writes in flight are forwarded again in the same epoch"
    MovesNotLogged "a session's old connection is resumed after the session has moved"
    ClientsOutliveSnapshot "clients stay connected while a snapshot replaces the tree"
    SyncBlocksMatch "a write that the new history contains is missed if a `sync` precedes it"

    // Commit at the follower.
    NoticeWithoutQuorum "a follower gets a notice although it is no quorum with the leader"
    NoticedTailTruncated "the leader truncates what a returning follower may have committed on a notice"
    NoticeOvertakesSync "a follower commits on a notice while a `sync` is unanswered"
    NoticeReachesObservers "an observer master commits on a notice"
    NoticeBeforeFsync "a notice covers proposals that the leader has not made durable"
    NoticeAloneCommits "a follower commits on a notice before its own fsync"
    KeptLogCountsEarly "a returning follower commits what a notice has covered before its own fsync"

    // Reconfiguration.
    CommitIgnoresNewQuorum "a change commits without a quorum of the new configuration"
    CommitIgnoresOldQuorum "a change commits without a quorum of the old configuration"
    ElectionIgnoresPending "a leader is established without a quorum of the pending configuration"
    ActivatedWhenProposed "the leader activates a configuration as soon as it proposes it"
    PendingNotSaved "a pending configuration is lost in a restart"
    ActivationNotSaved "a server that follows a change does not save the activation"
    ActivationOvertakesSave "a change is applied and announced before its configuration file is written"
    OlderConfigAdopted "a server adopts an older configuration that another reports"
    ReconfigIgnoresVersion "a conditional `reconfig` takes effect at any version"
    ForeignListIgnored "a new leader ignores the different member lists that its voters report"

    // The ensemble's identity, and trees that differ.
    ForeignIdAdmitted "a member with another ensemble's id follows the leader"
    IdBindsEarly "an ensemble id that no quorum has stored keeps its server out"
    CloneReplacesMember "a second server with a member's id takes over that member's election connections"
    DivergedTreeKept "a learner whose tree differs from the leader's at the same zxid serves that tree"
    DivergedFilesRemoved "a learner whose tree differed from the leader's does not keep its files"
    DiffUnchecked "a learner logs a DIFF that does not fit its tree"
    ForkIgnored "equal zxids count as equal history after empty members have elected a leader"
    EmptyVoterIsWitness "an empty voter completes the quorum of a leader that may be stale"
    EmptyVoterGetsDiff "an empty voter logs a part of the history, and votes with it"
    UnknownEpochIsLost "a leader reports that it lacks an epoch of which it knows nothing"

    // Local sessions, read-only mode and online restore.
    LocalSessionsStay "a local session never expires"
    UpgradeIgnoresSetting "a local session is upgraded although upgrades are disabled"
    ReadOnlyClientsStay "read-only connections stay open when their server finds a leader"
    RestoreKeepsSessions "a restored tree keeps the backup's sessions and ephemerals"
    InstalledRestoreDenied "a restore whose snapshot is installed is reported as canceled"

    // Authentication.
    UnauthenticatedReadsServed "the read fast path ignores the required authentication"
    ClaimedNameTrusted "an auth packet of the `sasl` scheme authenticates the name in it"
    SuperNotForwarded "a learner does not forward the `super` identity to the leader"

    // The client library and the recipes.
    ProtectedCreateRepeated "a protected create is retried without a search for the first znode"
    DeletionTriedOnce "a guaranteed delete is not retried"
    LossOverlooked "a disconnected client does not report that its session may have expired"
    WatchGapNotReported "a client does not report that persistent watches may have missed events"
}

#[cfg(rookeeper_mutants)]
mod planted {
    use core::cell::Cell;

    use super::Mutant;

    std::thread_local! {
        static PLANTED: Cell<Option<Mutant>> = Cell::new(from_environment());
    }

    /// Reads the name of a mutant from `ROOKEEPER_MUTANT`, to run the unit tests with it.
    fn from_environment() -> Option<Mutant> {
        let name = std::env::var("ROOKEEPER_MUTANT").ok()?;
        let named = Mutant::ALL.iter().find(|mutant| mutant.name() == name);
        Some(*named.unwrap_or_else(|| panic!("ROOKEEPER_MUTANT: unknown mutant {name}")))
    }

    /// Enables a mutant on the current thread. `None` disables it.
    pub fn plant(mutant: Option<Mutant>) {
        PLANTED.set(mutant);
    }

    /// True if the mutant is enabled on the current thread.
    #[must_use]
    pub fn is_planted(mutant: Mutant) -> bool {
        PLANTED.get() == Some(mutant)
    }
}

#[cfg(rookeeper_mutants)]
pub use planted::{is_planted, plant};

/// Always false, because this build has no mutants.
#[cfg(not(rookeeper_mutants))]
#[must_use]
pub const fn is_planted(_: Mutant) -> bool {
    false
}

/// Stands in for the function that enables a mutant, so that the simulator builds without them.
///
/// # Panics
/// If a mutant is given, because this build cannot enable it.
#[cfg(not(rookeeper_mutants))]
pub fn plant(mutant: Option<Mutant>) {
    assert!(mutant.is_none(), "this build has no mutants; use `cargo xtask sim --mutant NAME`");
}
