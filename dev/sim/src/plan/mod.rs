//! The plan of a run: its topology, workload and fault schedule, derived from a seed.

pub(crate) mod change;
mod failover;
pub(crate) mod fault;
mod features;
pub(crate) mod gray;
pub(crate) mod membership;
pub(crate) mod notices;
mod operations;
pub(crate) mod waits;
mod wipes;

use std::mem::{Discriminant, discriminant};

use base::{Prng, ServerId};
use clap::ValueEnum;
use node::LocalSessions;

use self::fault::{Action, Fault, TriggeredFault};
pub use self::features::Feature;
pub(crate) use self::features::ProbeRole;
use crate::model::members::MemberList;
use crate::process::sasl::SaslPolicy;
use crate::process::{Capacity, Lists, MembershipMode, Profile, Ticks, Topology};

/// The longest time from a restore until the stale members return, in microseconds.
pub(crate) const RETURN_US_MAX: u64 = 15_000_000;

/// The session timeout that clients request, in milliseconds.
pub(crate) const TIMEOUT_MS: i32 = 6000;

/// Seconds without new faults at the end of a run, in which the system must recover.
const QUIET_S: u64 = 20;

/// The maximum delay of a fault that is meant to overlap the previous one, in microseconds.
const OVERLAP_US: u64 = 500_000;

/// The recipe that the programs exercise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Recipe {
    /// Mutex.
    Lock,
    /// Read-write lock.
    ReadWriteLock,
    /// Semaphore with two leases.
    Semaphore,
    /// Leader election.
    Election,
    /// Queue.
    Queue,
    /// Shared counter.
    Counter,
    /// Double barrier.
    DoubleBarrier,
    /// Protected create, which must not leave duplicate znodes.
    Protected,
    /// Tree cache under concurrent changes.
    Cache,
    /// Shard assignment.
    Shards,
    /// Job queue.
    Jobs,
    /// Group membership.
    Members,
}

/// The maximum clock drift in either direction, in parts per thousand.
pub(crate) const CLOCK_DRIFT_MAX: i64 = 2;

/// Which members take part in fast failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failover {
    /// None does.
    Off,
    /// All do.
    On,
    /// All but the first do, so it is on only while that one has no vote.
    Mixed,
}

impl Failover {
    fn from_seed(seed: u64) -> Failover {
        match Prng::new(seed ^ 0x6661_696c).below(8) {
            0 => Failover::Off,
            1 => Failover::Mixed,
            _ => Failover::On,
        }
    }
}

/// All inputs of a run. Equal plans give identical runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The source of all randomness.
    pub seed: u64,
    /// The number of voters. One voter without observers is a standalone server.
    pub voters: usize,
    /// The number of observers.
    pub observers: usize,
    /// The number of hosts that are not members at first.
    pub spares: usize,
    /// How the membership changes.
    pub mode: MembershipMode,
    /// Which members take part in fast failover.
    pub failover: Failover,
    /// True if followers serve the observers.
    pub has_observer_masters: bool,
    /// What the run configures and checks beyond the default.
    pub feature: Option<Feature>,
    /// Number of clients.
    pub clients: usize,
    /// The duration of the run, in simulated seconds.
    pub seconds: u64,
    /// The average number of requests per client and second.
    pub rate: u64,
    /// The recipe that the clients use, on the client library. If `None`, they issue random
    /// operations.
    pub recipe: Option<Recipe>,
    /// If set, the servers have a SASL login, and the clients try all ways to authenticate.
    pub sasl: Option<SaslPolicy>,
    /// The size at which a log file is rolled (`txnLogSizeLimitInKb`), in bytes.
    pub log_bytes_max: Option<u64>,
    /// True if the servers purge their old files themselves.
    pub has_autopurge: bool,
    /// True if a learner that lags gets a snapshot, although the log has what it lacks.
    pub forces_snapshots: bool,
    /// The faults, with their times in microseconds.
    pub faults: Vec<(u64, Fault)>,
    /// Whether to record a readable trace.
    pub is_traced: bool,
}

impl Plan {
    /// Generates the default plan for a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x706c_616e);
        let kinds = FaultKinds::random(&mut prng);
        let clients = 1 + usize::try_from(prng.below(8)).unwrap_or(0);
        let seconds = 60 + prng.below(60);
        let upto_us = (seconds - QUIET_S) * 1_000_000;
        let mut faults = Vec::new();
        for _ in 0..5 + prng.below(5) {
            let client = usize::try_from(prng.below(clients as u64)).unwrap_or(0);
            let at_us = prng.below(upto_us);
            faults.push((at_us, kinds.sample(|| Fault::random(&mut prng, client))));
            // Overlapping faults on one client find bugs that neither finds alone.
            if prng.one_in(2) {
                let later_us = at_us + prng.below(OVERLAP_US);
                faults.push((later_us, kinds.sample(|| Fault::random(&mut prng, client))));
            }
        }
        let rate = (25 + prng.below(40)).div_ceil(clients as u64);
        // Even seeds have an ensemble.
        let (voters, observers) = match seed % 2 {
            0 => match [3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 7, 4, 6, 2, 1][prng.pick(16)] {
                1 => (1, 1),
                voters => (voters, prng.pick(2)),
            },
            _ => (1, 0),
        };
        let is_ensemble = voters + observers > 1;
        if is_ensemble && voters <= 2 {
            // Such an ensemble needs every voter, and a voter that has lost data cannot vote.
            let all = faults.iter_mut().map(|(_, fault)| fault);
            all.filter(|fault| fault.loses_data()).for_each(|fault| *fault = Fault::PowerCut);
        }
        if is_ensemble {
            for _ in 0..2 + prng.below(5) {
                let at_us = prng.below(upto_us - Fault::DURATION_US_MAX);
                faults.push((at_us, kinds.sample(|| Fault::random_ensemble_fault(&mut prng))));
            }
            // Arm each trigger with another fault, which may cause a synchronization.
            for _ in 0..prng.below(8) {
                let at_us = faults[prng.pick(faults.len())].0.min(upto_us - Fault::DURATION_US_MAX);
                faults.push((at_us, Fault::Triggered(TriggeredFault::random(&mut prng))));
            }
        }
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan {
            seed,
            voters,
            observers,
            spares: 0,
            mode: MembershipMode::Fixed,
            failover: Failover::from_seed(seed),
            has_observer_masters: Prng::new(seed ^ 0x6d61_7374).one_in(2),
            feature: None,
            clients,
            seconds,
            rate,
            recipe: None,
            sasl: None,
            log_bytes_max: None,
            has_autopurge: true,
            forces_snapshots: false,
            faults,
            is_traced: false,
        }
    }

    pub(crate) fn profile(&self) -> Profile {
        let has_short_history =
            self.failover == Failover::On && Prng::new(self.seed ^ 0x7368_6f72).one_in(4);
        Profile {
            force_sync: true,
            capacity: self.capacity(),
            has_short_history: has_short_history || self.forces_snapshots,
            forces_snapshots: self.forces_snapshots,
            sasl: self.sasl,
            has_keeper: self.has_keeper(),
            has_waits: self.has_waits(),
            has_secret: true,
            log_bytes_max: self.log_bytes_max,
            has_autopurge: self.has_autopurge,
            ticks: if self.has_gray_failures() { Ticks::USUAL } else { Ticks::SHORT },
        }
    }

    pub(crate) fn has_gray_failures(&self) -> bool {
        self.feature == Some(Feature::GrayFailures)
    }

    /// How much load the servers accept. One run in four has backpressure, and two in three of
    /// those with other waits.
    fn capacity(&self) -> Capacity {
        let choices = if self.has_waits() { 3 } else { 8 };
        match Prng::new(self.seed ^ 0x6c6f_6164).below(choices) {
            _ if self.has_gray_failures() => Capacity::Unlimited,
            0 => Capacity::Small,
            1 => Capacity::Throttled,
            _ => Capacity::Unlimited,
        }
    }

    /// Generates a plan of each kind in turn. Each kind gets consecutive seeds of its own.
    #[must_use]
    pub fn for_any_kind(seed: u64) -> Plan {
        const KINDS: &[fn(u64) -> Plan] = &[
            Plan::from_seed,
            Plan::for_failover,
            Plan::for_gray_failures,
            Plan::for_reconfig,
            Plan::for_growth,
            Plan::for_operations,
            Plan::for_restore,
            Plan::for_wipes,
            Plan::for_notices,
            Plan::for_online_restore,
            Plan::for_local_sessions,
            Plan::for_read_only_mode,
            Plan::for_sasl,
            Plan::for_waits,
            Plan::for_any_recipe,
        ];
        let count = KINDS.len() as u64;
        KINDS[usize::try_from(seed % count).unwrap_or(0)](seed / count)
    }

    /// Generates a plan for the recipe that the seed selects.
    #[must_use]
    pub fn for_any_recipe(seed: u64) -> Plan {
        let all = Recipe::value_variants();
        // The lowest bit selects standalone or ensemble, so each recipe runs on both.
        let turn = usize::try_from(seed / 2 % all.len() as u64).unwrap_or(0);
        Plan::for_recipe(seed, all[turn])
    }

    /// Generates a plan in which the clients use `recipe`.
    #[must_use]
    pub fn for_recipe(seed: u64, recipe: Recipe) -> Plan {
        let mut plan = Plan::from_seed(seed);
        plan.clients = plan.clients.max(2);
        let mut prng = Prng::new(seed ^ 0x6861_6c66);
        for _ in 0..prng.below(4) {
            let at_us = prng.below((plan.seconds - QUIET_S) * 1_000_000);
            plan.faults.push((at_us, Fault::random_isolation(&mut prng, plan.clients)));
        }
        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        // Allow extra time for dead sessions to expire, and then for their waiters to finish.
        let seconds = plan.seconds + QUIET_S;
        Plan { seconds, recipe: Some(recipe), ..plan }
    }

    /// A run in which an operator restores or wipes a majority, and later starts the other members.
    ///
    /// No fault strikes until those have met the new leader: before that, a stale member can win
    /// an election.
    #[must_use]
    pub fn for_restore(seed: u64) -> Plan {
        const SECOND_US: u64 = 1_000_000;
        const RESTORE_US: u64 = 45 * SECOND_US;
        const SETTLED_US: u64 = RESTORE_US + RETURN_US_MAX + 10 * SECOND_US;
        let mut prng = Prng::new(seed ^ 0x7265_7374);
        let restarts = [Fault::Kill, Fault::PowerCut, Fault::Blackout, Fault::Reset];
        let rolling = Fault::Rolling(&Fault::Kill);
        let mut faults = vec![(RESTORE_US, Fault::Operator(Action::Restore))];
        if !prng.one_in(3) {
            faults.push((prng.below(RESTORE_US), Fault::Operator(Action::Backup)));
        }
        for _ in 0..prng.below(8) {
            faults.push((prng.below(RESTORE_US), restarts[prng.pick(restarts.len())]));
        }
        if prng.one_in(2) {
            faults.push((SETTLED_US - SECOND_US, Fault::Operator(Action::Resync)));
        }
        faults.push((SETTLED_US + prng.below(8 * SECOND_US), rolling));
        for _ in 0..4 {
            let at_us = SETTLED_US + prng.below(20 * SECOND_US);
            faults.push((at_us, restarts[prng.pick(restarts.len())]));
        }
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan {
            seed,
            voters: [3, 3, 5][prng.pick(3)],
            observers: prng.pick(2),
            spares: 0,
            mode: MembershipMode::Fixed,
            failover: Failover::from_seed(seed),
            has_observer_masters: false,
            feature: None,
            clients: 2,
            seconds: SETTLED_US / SECOND_US + 20 + QUIET_S,
            rate: 12,
            recipe: None,
            sasl: None,
            log_bytes_max: None,
            has_autopurge: true,
            forces_snapshots: false,
            faults,
            is_traced: false,
        }
    }

    /// A run of an ensemble whose hosts lose power again and again, most often in mid-write.
    pub(crate) fn for_torn_writes(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x746f_726e);
        let mut faults: Vec<_> =
            (0..80).map(|_| (prng.below(40_000_000), Fault::PowerCutBeforeFsync)).collect();
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { seed, seconds: 40 + QUIET_S, faults, ..Plan::from_seed(seed << 1) }
    }

    /// A run with SASL, under the default plan's faults. Half of the runs enforce it.
    #[must_use]
    pub fn for_sasl(seed: u64) -> Plan {
        use SaslPolicy::{FailureAllowed, Optional, Required};
        // The lowest bit selects standalone or ensemble, so each policy runs on both.
        let turn = usize::try_from(seed / 2 % 4).unwrap_or(0);
        let sasl = Some([Required, Optional, Required, FailureAllowed][turn]);
        Plan { sasl, rate: 20, ..Plan::from_seed(seed) }
    }

    /// True if the operator or a checker relies on a majority quorum, and on no zxid rollover.
    fn needs_plain_ensemble(&self) -> bool {
        let needs_it = |fault| {
            use Action::{Restore, RestoreEach, StartClone};
            matches!(fault, Fault::Operator(Restore | RestoreEach | StartClone { .. }))
        };
        matches!(self.feature, Some(Feature::GrayFailures | Feature::SilentClients))
            || self.faults.iter().any(|(_, fault)| needs_it(*fault))
    }

    /// The number of servers.
    pub(crate) fn servers(&self) -> usize {
        self.voters + self.observers + self.spares
    }

    /// The members at the start.
    pub(crate) fn members(&self) -> MemberList {
        MemberList::new(self.voters, self.observers, self.groups())
    }

    /// The ensemble as server `number` is configured with it, or `None` for a standalone server.
    pub(crate) fn topology(&self, number: usize) -> Option<Topology> {
        let signed = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        (self.servers() > 1).then(|| Topology {
            me: ServerId(signed(number) + 1),
            lists: Lists { committed: self.members(), pending: None },
            mode: self.mode,
            epoch_txns_max: self.epoch_txns_max(),
            has_failover: self.failover == Failover::On
                || self.failover == Failover::Mixed && number > 0,
            observer_master_seed: self.has_observer_masters.then_some(self.seed ^ number as u64),
            local_sessions: match self.feature {
                Some(Feature::LocalSessions(mode)) => mode,
                _ => LocalSessions::Disabled,
            },
            has_read_only_mode: self.feature == Some(Feature::ReadOnlyMode),
            has_short_tails: Prng::new(self.seed ^ 0x7461_696c).one_in(3),
        })
    }

    /// The weights for the runs that use hierarchical quorums. Each tolerates the loss of any one
    /// server.
    fn groups(&self) -> &'static [&'static [u32]] {
        match self.voters {
            _ if self.needs_plain_ensemble() => &[],
            _ if !Prng::new(self.seed ^ 0x6772_6f75).one_in(3) => &[],
            4 => &[&[1, 1, 1, 0]],
            5 => &[&[3, 2, 2, 1, 1]],
            6 => &[&[1, 1], &[1, 2], &[1, 0]],
            7 => &[&[1, 1, 1], &[1, 1, 1], &[1]],
            _ => &[],
        }
    }

    /// Transactions per epoch. Some runs use a low limit to force frequent zxid rollovers.
    fn epoch_txns_max(&self) -> u32 {
        let mut prng = Prng::new(self.seed ^ 0x6570_6f63);
        let few = 300 + prng.below(2000);
        if prng.one_in(4) && !self.needs_plain_ensemble() {
            u32::try_from(few).unwrap_or(u32::MAX)
        } else {
            u32::MAX
        }
    }

    /// A server's clock drift in parts per thousand, which is more than a real clock's.
    pub(crate) fn drift(&self, number: usize) -> i64 {
        let clock = self.seed ^ 0x6472_6966 ^ ((1 + number as u64) << 32);
        [-CLOCK_DRIFT_MAX, 0, CLOCK_DRIFT_MAX][Prng::new(clock).pick(3)]
    }

    /// The server that a fault at this time targets.
    pub(crate) fn fault_target(&self, at_us: u64) -> usize {
        Prng::new(self.seed ^ at_us).pick(self.servers())
    }
}

/// The kinds of faults enabled in a run. One run in three enables only a few, so that these
/// interact more often (Groce et al., "Swarm Testing", ISSTA 2012).
struct FaultKinds(Option<Vec<Discriminant<Fault>>>);

impl FaultKinds {
    fn random(prng: &mut Prng) -> FaultKinds {
        FaultKinds(prng.one_in(3).then(|| {
            let few =
                (0..3).flat_map(|_| [Fault::random(prng, 0), Fault::random_ensemble_fault(prng)]);
            few.map(|fault| discriminant(&fault)).collect()
        }))
    }

    /// Generates faults until one is of an enabled kind.
    fn sample(&self, mut draw: impl FnMut() -> Fault) -> Fault {
        loop {
            let fault = draw();
            if self.0.as_ref().is_none_or(|few| few.contains(&discriminant(&fault))) {
                return fault;
            }
        }
    }
}
