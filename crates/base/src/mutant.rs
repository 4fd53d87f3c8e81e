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
        /// A bug that can be enabled. Numbers in the descriptions are Apache ZooKeeper issues;
        /// mutants without one are synthetic.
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
    FailedSyncTriedAgain "a sync that failed is tried again, and that succeeds (fsyncgate)"
    LogGoesOnAfterError "the log goes on after an error (2247, 3701)"
    SnapshotNotSynced "a snapshot counts before it is durable (2872)"
    NameNotSynced "a log is durable and its name is not"
    TailNotWrittenAgain "what a killed process left unsynced is built on"
    MarkRunsAhead "more is said to be durable than is"
    TailCutAtMark "what is cut off begins at the mark, not behind the last whole entry"
    LostEndOverlooked "a log that ends too early counts as whole (32)"
    CutLogStays "what is to be cut off a log stays there (1489, 3701)"
    OldNumberRefused "who was killed between an epoch's history and its number does not start (1653, 2354)"

    // Ordering of writes and reads.
    AnsweredBeforeDurable "writes are answered before they are durable"
    CommitRunsAhead "what is written later is committed with what is durable"
    ReadsOvertakeWrites "reads do not wait for the writes before them (1863)"
    GateCountsToSixteen "the read gate counts in four bits: behind sixteen requests it is open again"
    RenewalDoesNotWait "a session goes on while writes of its old connection are under way"

    // Sessions.
    SilenceSinceConnect "what a session said before its connection broke does not count"
    WallClock "sessions end by the wall clock (1366)"
    ClosingSessionCreates "a session whose end is under way is still served (1144, 4541)"
    SessionsForgotten "a server that starts does not know its sessions"
    OldConnectionStays "a session's old connection is served beside the new one"
    HalfTimeAfterStart "a server that starts gives sessions half of their time"
    HalfFrameKept "a client puts half a frame of its old connection before the new one's bytes"

    // Watches and ephemerals.
    MissedDeletionUntold "a deletion that a client slept through is not told (1412)"
    MissedChildrenUntold "children that came while a client slept are not told"
    AbsenceToldAsDeletion "a client that waits for a node comes back and hears that it is deleted"
    DeepWatchSetAgainFlat "a client that comes back watches a node, and no longer what is below it"
    AwaitedNodeForgotten "a client that comes back does not wait for a node any more"
    RemovedWatchSetAgain "a client that comes back sets a watch that it had removed"
    DeepWatchToldOfChildren "a watch of a whole subtree is also told that its root's children are others (4475)"
    FreshEphemeralsStay "ephemerals that are created while their session ends stay (3144)"
    SnapshotShowsLater "a snapshot shows what was changed while it was written (3144)"
    AclUsesUncounted "a start does not count who uses an access control list (3306)"

    // Replication and elections.
    AckedBeforeLogged "a follower acknowledges a transaction before it is durable"
    TailNotTakenBack "a server that comes back keeps what nobody else has (1154)"
    LeaderCountsEarly "a leader counts itself before it has logged"
    TouchesUntold "followers do not tell their leader whom they have heard"
    DamagedServerVotes "a server whose files are damaged counts for a quorum"
    MovedSessionWrites "a session's old server may go on writing for it"
    SyncAsksNobody "a sync is answered from the server's own state (1675, 3600)"
    SyncUnconfirmed "a leader answers a sync without asking whether it still leads (1675)"
    MovedSessionUnsynced "a session goes on at a server that is behind its writes"
    LeaderCommitsAlone "what the leader has logged is committed"
    HalfIsEnough "half of the voters are a quorum"
    UndecidedShown "a learner applies what was proposed before its leader's epoch is established (1549)"
    CutTreeStays "a tree keeps what was cut off the log (2845)"
    PartByLength "whoever holds less than its leader counts as a part of it (2832)"
    DifferenceFromAfar "a learner that lacks more than is remembered gets what is remembered (4352)"
    HistoryOutlivesState "a state whose leader is lost is dropped, and its history stays (3642)"
    HoleInDifference "a learner does not get the first transaction that it lacks (4925)"
    StateGetsNoRest "what is decided while a state is on its way does not follow it (3104)"
    LeaderStaysAlone "a leader that nobody follows any more goes on (4203)"
    EpochNotAwaited "a learner serves before a quorum has come as far (3023)"
    GreatestIdWins "votes go by the server's id alone (1419)"
    AnyAckCounts "a follower that has acknowledged anything counts for everything"
    MovedSessionUnowned "a session that has moved may not write"
    EndingSessionMoves "a session whose end is under way goes on at another server (2355)"
    ProofNotRepeated "a client that comes back does not prove again who it is"
    HistoryAckedEarly "a learner acknowledges the history before it is durable (3911, 4646)"
    ProposalsAckedFirst "a learner acknowledges proposals before the history (4685)"
    LeadersUnheard "whoever looks for a leader does not listen to those who have one (975)"
    EpochBeforeHistory "a learner takes part in an epoch before it has the history (4643)"
    EpochUsedAgain "a leader takes an epoch that others have promised to somebody already (335, 1081)"
    CounterRunsOver "a leader without zxids goes on with those of the next epoch (1277, 2789)"
    OldEpochJoined "a leader counts epochs by its log alone, and learners go back to that one (582)"
    ClientsOutliveLeader "clients keep their connections when their server loses its leader"
    ShownBeforeSynced "a sync does not wait for what was proposed before it"
    AheadMemberDeposes "a member that is ahead of a restored quorum deposes its leader"
    // The client library and the recipes.
    LostCreateMadeAgain "what may have been created is created again, and nobody looks for the first"
    DeletionTriedOnce "what could not be deleted stays for as long as its session"
    LossOverlooked "a client hears only from a server that its session may be over"
    GapUntold "a client that was without a server does not tell that watches may have missed something"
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
        Some(*named.unwrap_or_else(|| panic!("ROOKEEPER_MUTANT: there is no {name}")))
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
