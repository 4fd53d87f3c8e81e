//! Programs that use recipes together, on the client library.
//!
//! They tell the [`Truth`] what they believe, and it sees at once when two of them cannot both be right: it is told by all of them in the same moment,
//! as nobody is in the real world.

mod exclusion;
mod numbers;
mod queues;
mod views;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::Zxid;
use clap::ValueEnum;
use rookeeper_client::{BoxFuture, Client, Runtime};
use rookeeper_recipes::Sessions;
use wire::Stat;

use crate::checkers::Violation;
use crate::client::TIMEOUT_MS;
use crate::executor::{Executor, Handle, SocketEvent};
use crate::history::SessionHistory;
use crate::network::LinkId;
use crate::plan::Plan;
use crate::sim_client::{ClientAction, ClientEvent, SimClient};
use crate::simulation::WALL_START_MS;

/// So long before the end programs begin nothing new, and what they leave behind goes.
const CLEANUP_PERIOD: Duration = Duration::from_secs(15);

/// So long it may take in quiet times until everybody has had its turn.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(12);

/// What programs do together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Recipe {
    /// Hold a lock.
    Lock,
    /// Hold a lock for reading or for writing.
    ReadWriteLock,
    /// Hold one of two leases.
    Semaphore,
    /// Lead.
    Election,
    /// Put items, and take them.
    Queue,
    /// Add to a number.
    Counter,
    /// Begin and end together.
    DoubleBarrier,
    /// Create znodes that only one create has created.
    Protected,
    /// Keep a part of the tree in memory while others change it.
    Cache,
    /// Share the parts of some work.
    Shards,
    /// Hand out jobs, and do them.
    Jobs,
    /// Belong to a group.
    Members,
}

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

/// A tree in the end: data and stat by path.
type Tree = BTreeMap<String, (Vec<u8>, Stat)>;

/// Where programs say what they believe.
pub(crate) struct Oracle {
    recipe: Recipe,
    programs: usize,
    /// When programs stop.
    until: Duration,
    state: Mutex<OracleState>,
}

#[derive(Default)]
struct OracleState {
    lines: Vec<String>,
    violation: Option<Violation>,
    /// When each program wakes up.
    paused_until_us: BTreeMap<usize, u64>,
    /// Whether one may have been taken for dead.
    has_unresponsive_client: bool,
    /// When each has last come to an end with something.
    progress: BTreeMap<usize, Duration>,
    /// Who is where, and how many may be there.
    holders: Vec<Holder>,
    /// What was said about things by name: how often.
    counts: BTreeMap<(Claim, String), u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Holder {
    resource: String,
    program: usize,
    mode: AccessMode,
    fencing_token: Zxid,
}

/// How many may be in a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AccessMode {
    /// One.
    Alone,
    /// All who read.
    Reading,
    /// So many.
    OneOf(usize),
}

/// What programs say about things.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    /// It was certainly done.
    Done,
    /// Nobody knows whether it was done.
    Perhaps,
    /// It was finished, which happens once.
    Finished,
    /// Somebody has come here.
    Came,
    /// Somebody has gone from here.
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

    /// What has happened since this was asked last, for a person to read.
    pub(crate) fn take_lines(&self) -> Vec<String> {
        std::mem::take(&mut self.state().lines)
    }

    /// Whether all that programs believed fits together, and the tree in the end.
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

    /// All names of which something was claimed.
    fn names(&self, claim: Claim) -> impl Iterator<Item = &str> {
        self.counts.keys().filter(move |(it, _)| *it == claim).map(|(_, name)| name.as_str())
    }
}

/// A program's part in what is done together.
#[derive(Clone)]
struct Participant {
    number: usize,
    sessions: Sessions,
    runtime: Handle,
    oracle: Arc<Oracle>,
}

impl Participant {
    /// Whether there is time for more.
    fn has_time_left(&self) -> bool {
        self.runtime.now() < self.oracle.until
    }

    /// Does nothing for up to so long.
    async fn sleep_random(&self, upto_ms: u64) {
        let ms = self.runtime.random() % upto_ms.max(1);
        self.runtime.sleep(Duration::from_millis(ms + 1)).await;
    }

    /// Whether something happens that happens one time in so many.
    fn one_in(&self, count: u64) -> bool {
        self.runtime.random().is_multiple_of(count)
    }

    fn client(&self) -> Client {
        self.sessions.client()
    }

    fn log(&self, what: &str) {
        self.oracle.state().lines.push(format!("program {} {what}", self.number));
    }

    /// It has come to an end with something.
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
            state.record_violation("once", format!("{name} was finished twice"));
        }
    }

    /// It believes to be in a place, until what is returned is dropped.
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
        let later = others
            .iter()
            .find(|other| other.fencing_token > fencing_token && mode == AccessMode::Alone);
        let wrong = if is_full {
            Some(("exclusion", format!("{me:?} beside {others:?}")))
        } else {
            later.map(|later| ("fence", format!("{me:?} behind {later:?}")))
        };
        // Whoever wakes up at this very moment need not know yet what it has lost, but has to find out before any time passes.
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

/// Somebody believes to be in a place.
struct HolderGuard {
    oracle: Arc<Oracle>,
    runtime: Handle,
    me: Holder,
    /// What is wrong with it unless it ends at the moment at which it has begun, in microseconds.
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

/// A program on the client library.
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
        // Numbers are names of hosts.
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
