//! Client programs that exercise the recipes on the real client library.
//!
//! Each program reports what it believes, such as holding a lock, to the [`Oracle`]. The oracle has
//! an instantaneous global view, so it detects conflicting beliefs at once.

mod exclusion;
mod numbers;
mod queues;
mod views;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::Zxid;
use rookeeper_client::{BoxFuture, Client, Runtime};
use rookeeper_recipes::Sessions;
use wire::Stat;

use crate::checkers::Violation;
use crate::history::SessionHistory;
use crate::model::WALL_START_MS;
use crate::model::network::LinkId;
use crate::plan::{Plan, Recipe, TIMEOUT_MS};
use crate::workload::executor::{Executor, Handle, SocketEvent};
use crate::workload::sim_client::{ClientAction, ClientEvent, SimClient};

/// For this long before the end, programs start no new work, so that their nodes are cleaned up.
const CLEANUP_PERIOD: Duration = Duration::from_secs(15);

/// Every program must make progress within this time before it stops.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(12);

impl Recipe {
    fn start(self, participant: Participant) -> BoxFuture<'static, ()> {
        match self {
            Recipe::Lock => Box::pin(exclusion::lock(participant)),
            Recipe::ReadWriteLock => Box::pin(exclusion::read_write(participant)),
            Recipe::Semaphore => Box::pin(exclusion::semaphore(participant)),
            Recipe::Election => Box::pin(exclusion::election(participant)),
            Recipe::Shards => Box::pin(exclusion::shards(participant)),
            Recipe::Queue => Box::pin(queues::queue(participant)),
            Recipe::Counter => Box::pin(numbers::counter(participant)),
            Recipe::DoubleBarrier => Box::pin(numbers::double_barrier(participant)),
            Recipe::Protected => Box::pin(views::protected(participant)),
            Recipe::Cache => Box::pin(views::cache(participant)),
            Recipe::Jobs => Box::pin(queues::jobs(participant)),
            Recipe::Members => Box::pin(views::members(participant)),
        }
    }
}

/// The final tree: data and stat by path.
type Tree = BTreeMap<String, (Vec<u8>, Stat)>;

/// Collects the programs' reports and checks that they are consistent.
pub(crate) struct Oracle {
    recipe: Recipe,
    programs: usize,
    /// The time at which programs stop.
    until: Duration,
    state: Mutex<OracleState>,
}

#[derive(Default)]
struct OracleState {
    lines: Vec<String>,
    violation: Option<Violation>,
    /// The end of each program's pause.
    paused_until_us: BTreeMap<usize, u64>,
    /// True if a program was paused or partitioned, so that its session may have expired.
    has_unresponsive_client: bool,
    /// The last time at which each program completed an operation.
    progress: BTreeMap<usize, Duration>,
    /// The programs that currently believe they hold a resource.
    holders: Vec<Holder>,
    /// The highest fencing token with which each resource was held exclusively.
    fencing_tokens: BTreeMap<String, Zxid>,
    /// How often each claim was made about each name.
    counts: BTreeMap<(Claim, String), u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Holder {
    resource: String,
    program: usize,
    mode: AccessMode,
    fencing_token: Zxid,
}

/// How a resource is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AccessMode {
    /// Exclusively.
    Alone,
    /// Shared with other readers.
    Reading,
    /// As one of at most this many holders.
    OneOf(usize),
}

/// A program's report about a named item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    /// The operation succeeded.
    Done,
    /// The operation's outcome is unknown.
    Perhaps,
    /// The item was completed, which may happen only once.
    Finished,
    /// A program arrived at, consumed or observed the item.
    Came,
    /// A program left the barrier or session.
    Went,
}

impl Oracle {
    pub(crate) fn new(recipe: Recipe, plan: &Plan) -> Arc<Oracle> {
        let until = Duration::from_secs(plan.seconds) - CLEANUP_PERIOD;
        Arc::new(Oracle { recipe, programs: plan.clients, until, state: Mutex::default() })
    }

    fn state(&self) -> MutexGuard<'_, OracleState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the trace lines recorded since the last call.
    pub(crate) fn take_lines(&self) -> Vec<String> {
        std::mem::take(&mut self.state().lines)
    }

    /// Checks that the programs' reports are consistent with each other and with the final tree.
    pub(crate) fn check(&self, tree: &Tree) -> Result<(), Violation> {
        let state = self.state();
        if let Some(violation) = &state.violation {
            return Err(violation.clone());
        }
        for program in 0..self.programs {
            let last = state.progress.get(&program).copied().unwrap_or_default();
            if last + PROGRESS_TIMEOUT < self.until {
                let what = format!("program {program} has waited since {last:?}");
                return Err(Violation::new("progress", what));
            }
        }
        match self.recipe {
            Recipe::Lock
            | Recipe::ReadWriteLock
            | Recipe::Semaphore
            | Recipe::Election
            | Recipe::Shards => exclusion::check(tree),
            Recipe::Queue | Recipe::Jobs => queues::check(&state, tree),
            Recipe::Counter => numbers::check(&state, tree),
            Recipe::Protected => views::check(&state, tree),
            Recipe::DoubleBarrier | Recipe::Cache | Recipe::Members => Ok(()),
        }
    }
}

impl OracleState {
    fn record_violation(&mut self, rule: &'static str, what: String) {
        self.lines.push(format!("{rule}: {what}"));
        self.violation.get_or_insert(Violation::new(rule, what));
    }

    fn count(&self, claim: Claim, name: &str) -> u64 {
        self.counts.get(&(claim, name.to_owned())).copied().unwrap_or(0)
    }

    /// The names for which `claim` was made.
    fn names(&self, claim: Claim) -> impl Iterator<Item = &str> {
        self.counts.keys().filter(move |(it, _)| *it == claim).map(|(_, name)| name.as_str())
    }
}

/// The context of one program: its session, runtime and oracle.
#[derive(Clone)]
struct Participant {
    number: usize,
    sessions: Sessions,
    runtime: Handle,
    oracle: Arc<Oracle>,
}

impl Participant {
    /// True until the programs must stop.
    fn has_time_left(&self) -> bool {
        self.runtime.now() < self.oracle.until
    }

    /// Sleeps for a random time of up to `upto_ms`.
    async fn sleep_random(&self, upto_ms: u64) {
        let ms = self.runtime.random() % upto_ms.max(1);
        self.runtime.sleep(Duration::from_millis(ms + 1)).await;
    }

    /// Returns true with probability 1/`count`.
    fn one_in(&self, count: u64) -> bool {
        self.runtime.random().is_multiple_of(count)
    }

    fn client(&self) -> Client {
        self.sessions.client()
    }

    fn log(&self, what: &str) {
        self.oracle.state().lines.push(format!("program {} {what}", self.number));
    }

    /// Records that the program completed an operation.
    fn record_progress(&self) {
        let now = self.runtime.now();
        self.oracle.state().progress.insert(self.number, now);
    }

    fn claim(&self, claim: Claim, name: &str) {
        self.log(&format!("claims {claim:?} {name}"));
        let mut state = self.oracle.state();
        let count = state.counts.entry((claim, name.to_owned())).or_default();
        *count += 1;
        if *count > 1 && claim == Claim::Finished {
            state.record_violation("once", format!("{name} was processed twice"));
        }
    }

    /// Reports that the program believes it holds `resource`, until the guard is dropped.
    fn enter(&self, resource: &str, mode: AccessMode, fencing_token: Zxid) -> HolderGuard {
        self.log(&format!("enters {resource}, {mode:?}, {fencing_token}"));
        let me =
            Holder { resource: resource.to_owned(), program: self.number, mode, fencing_token };
        let now_us = u64::try_from(self.runtime.now().as_micros()).unwrap_or(u64::MAX);
        let mut state = self.oracle.state();
        let is_awake = |program: &usize| {
            state.paused_until_us.get(program).is_none_or(|until_us| *until_us < now_us)
        };
        let others =
            state.holders.iter().filter(|it| it.resource == resource && is_awake(&it.program));
        let others: Vec<Holder> = others.cloned().collect();
        let has_just_woken = !is_awake(&self.number);
        let is_full = match mode {
            AccessMode::Alone => !others.is_empty(),
            AccessMode::Reading => others.iter().any(|other| other.mode != AccessMode::Reading),
            AccessMode::OneOf(most) => others.len() >= most,
        };
        let mut later = None;
        if mode == AccessMode::Alone {
            let newest = state.fencing_tokens.entry(resource.to_owned()).or_default();
            later = Some(*newest).filter(|newest| *newest > fencing_token);
            *newest = fencing_token.max(*newest);
        }
        let wrong = if is_full {
            Some(("exclusion", format!("{me:?} overlaps with {others:?}")))
        } else {
            later.map(|later| ("fence", format!("{me:?} entered after {later:?}")))
        };
        // A program that resumes at this instant may not know of its loss yet. It must find out
        // before any time passes.
        let deferred_violation =
            wrong.clone().filter(|_| has_just_woken).map(|wrong| (now_us, wrong));
        if let Some((rule, what)) = wrong.filter(|_| !has_just_woken) {
            state.record_violation(rule, what);
        }
        state.holders.push(me.clone());
        HolderGuard {
            oracle: self.oracle.clone(),
            runtime: self.runtime.clone(),
            me,
            deferred_violation,
        }
    }
}

/// Registers a holder with the oracle until it is dropped.
struct HolderGuard {
    oracle: Arc<Oracle>,
    runtime: Handle,
    me: Holder,
    /// The acquisition time in microseconds, and a violation to report unless the guard is dropped
    /// at that same instant.
    deferred_violation: Option<(u64, (&'static str, String))>,
}

impl Drop for HolderGuard {
    fn drop(&mut self) {
        let Holder { resource, program, .. } = &self.me;
        let now_us = u64::try_from(self.runtime.now().as_micros()).unwrap_or(u64::MAX);
        let mut state = self.oracle.state();
        if let Some((_, (rule, what))) =
            self.deferred_violation.take().filter(|(begun_us, _)| *begun_us < now_us)
        {
            state.record_violation(rule, what);
        }
        state.lines.push(format!("program {program} leaves {resource}"));
        if let Some(found) = state.holders.iter().position(|it| *it == self.me) {
            state.holders.swap_remove(found);
        }
    }
}

/// A simulated client that runs a recipe program on the client library.
pub(crate) struct Program {
    number: usize,
    executor: Arc<Executor>,
    oracle: Arc<Oracle>,
}

impl Program {
    pub(crate) fn new(number: usize, servers: usize, seed: u64, oracle: Arc<Oracle>) -> Program {
        let executor = Arc::new(Executor::new(seed, u64::try_from(WALL_START_MS).unwrap_or(0)));
        let runtime = Handle(executor.clone());
        let names: Vec<String> = (0..servers).map(|server| server.to_string()).collect();
        let connect = Client::connect(&names.join(","))
            .session_timeout(Duration::from_millis(TIMEOUT_MS.unsigned_abs().into()))
            .runtime(Arc::new(runtime.clone()));
        // Server indices are valid host names, so this succeeds.
        if let Ok(sessions) = Sessions::start(connect) {
            let sessions = sessions.named(&format!("program {number}"));
            let participant =
                Participant { number, sessions, runtime: runtime.clone(), oracle: oracle.clone() };
            runtime.spawn(oracle.recipe.start(participant));
        }
        Program { number, executor, oracle }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.executor.shut_down();
    }
}

impl SimClient for Program {
    fn poll_action(&mut self, _: u64) -> Option<ClientAction> {
        self.executor.poll_action()
    }

    fn on_link_assigned(&mut self, link: LinkId) {
        self.executor.on_link_assigned(link);
    }

    fn links(&self) -> Vec<LinkId> {
        self.executor.links()
    }

    fn has_link(&self, link: LinkId) -> bool {
        self.executor.links().contains(&link)
    }

    fn handle(&mut self, now_us: u64, event: ClientEvent<'_>) {
        match event {
            ClientEvent::Connected(link) => {
                self.executor.on_socket_event(link, SocketEvent::Opened)
            }
            ClientEvent::Received(link, bytes) => {
                self.executor.on_socket_event(link, SocketEvent::Received(bytes))
            }
            ClientEvent::Disconnected(link) => {
                self.executor.on_socket_event(link, SocketEvent::Broken)
            }
            ClientEvent::TimePassed => {}
        }
        self.executor.run(now_us);
    }

    fn due_us(&self) -> Option<u64> {
        self.executor.due_us()
    }

    fn zxid(&self) -> Zxid {
        Zxid::ZERO
    }

    fn issue_request(&mut self, _: u64) {}

    fn close_session(&mut self, _: u64) {}

    fn on_pause(&mut self, until_us: u64) {
        self.oracle.state().paused_until_us.insert(self.number, until_us);
    }

    fn on_unresponsive(&mut self) {
        self.oracle.state().has_unresponsive_client = true;
    }

    fn final_violation(&self, _: u64, _: u64) -> Option<(&'static str, String)> {
        None
    }

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        Vec::new()
    }
}
