//! The discrete-event loop: dispatches server steps, network deliveries and faults, and runs the
//! final checks.
//!
//! # Invariants
//! - All randomness derives from the plan's seed, and time advances only through the event queue.
//! - A server step runs only in the process generation that scheduled it.

mod addresses;
mod clones;
mod drills;
mod faults;
mod files;
mod gates;
mod gray;
mod host;
mod identity;
mod lag;
mod links;
mod live_copy;
mod membership;
mod online_restore;
mod operator;
mod peers;
mod reconfig;
mod scripted;
mod servers;
mod transfers;
mod waits;

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use base::{Now, Prng, Zxid, mutant};
use node::{LocalSessions, ServerMode};

use crate::checkers::online::{LIVENESS_TIMEOUT_US, OnlineChecker};
use crate::checkers::progress::ProgressChecker;
use crate::checkers::silence::SilenceChecker;
use crate::checkers::{self, Violation};
use crate::history::reconfig::Reconfig;
use crate::history::trace::Trace;
use crate::history::{History, SessionHistory};
use crate::model::event_queue::EventQueue;
use crate::model::jitter::Jitter;
use crate::model::members::MemberList;
use crate::model::network::{End, LinkId, Network};
use crate::plan::Plan;
use crate::plan::change::ReconfigTrigger;
use crate::plan::fault::{Fault, TriggeredFault};
use crate::process::{MembershipMode, Process, Profile};
use crate::workload::client::Client;
use crate::workload::probe::Probe;
use crate::workload::programs::{Oracle, Program};
use crate::workload::sasl_client::SaslClient;
use crate::workload::sim_client::{ClientEvent, SimClient};
pub use gates::Block;
use host::Host;
use peers::{PeerEvent, Peers};
use reconfig::{INSPECTION_US, OPERATOR_SESSIONS};
use scripted::Notice;
pub use scripted::{ScriptedCluster, ServerConfig};

/// No client may lose its connection within this time before the end, in microseconds.
const QUIET_US: u64 = 5_000_000;

/// Within this many microseconds before the end, a new epoch triggers no power cut. A zxid rollover
/// can start an epoch even after faults have stopped.
const STOP_FAULTS_US: u64 = 15_000_000;

/// The time allowed for service to resume after a zxid rollover, in microseconds.
const NEW_EPOCH_US: u64 = 3_000_000;

/// The result of a run.
#[derive(Debug)]
pub struct Report {
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// The number of replies checked.
    pub checked: usize,
    /// The number of server starts.
    pub starts: usize,
    /// The number of reconfigurations that took effect.
    pub reconfigs: usize,
    /// The trace of the run.
    pub trace: Trace,
}

enum Event {
    /// A client issues a request.
    Request(usize),
    /// A client's timer fires.
    Timer(usize),
    /// A client connection is established.
    Open {
        client: usize,
        link: LinkId,
    },
    /// Bytes arrive at one end of a connection.
    Arrive {
        link: LinkId,
        client: usize,
        to: End,
        bytes: Vec<u8>,
    },
    /// One end is notified that its connection is closed.
    Broken {
        link: LinkId,
        client: usize,
        to: End,
    },
    /// A server thread takes a step. The fields are the server, its process generation and the
    /// step.
    Server(usize, u64, Step),
    Start(usize),
    /// A server receives an event from a peer.
    Peer(usize, Box<PeerEvent>),
    /// A fault is injected. The server index is ignored for client faults.
    Fault(usize, Fault),
    /// A client sends a reconfig request.
    Reconfig(usize, Box<Reconfig>),
    /// A live copy takes its next step.
    Copy(Box<live_copy::LiveCopy>),
    /// The outcome of a drill is checked.
    EndDrill(Box<drills::Baseline>),
    /// The operator of a reconfigured ensemble looks at the servers.
    Inspect,
    /// The deadlines of the progress checker are checked.
    CheckProgress,
    /// The keepalive thread of a busy process wakes.
    CheckBusyCore(Box<lag::BusyCore>),
    /// A client's pause ends.
    ResumeClient(usize),
    /// A server's pause ends.
    ResumeServer(usize),
    /// Disarms the power cuts that wait for a new epoch.
    StopFaults,
    End,
}

/// The steps of a server's threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Core,
    Apply,
    Write,
    Fsync,
    SyncWatermark,
    Snapshot,
    /// The process exits after it has left the ensemble.
    Exit,
    Tick,
}

impl Step {
    const COUNT: usize = Step::Tick as usize + 1;

    fn uses_disk(self) -> bool {
        matches!(self, Step::Write | Step::Fsync | Step::SyncWatermark | Step::Snapshot)
    }
}

/// A client and its scheduling state.
struct ClientSlot {
    user: Box<dyn SimClient>,
    /// The time of the next scheduled timer event, in microseconds.
    next_timer_us: Option<u64>,
    /// The end of the client's pause, in microseconds. Events until then go to `deferred`.
    paused_until_us: u64,
    deferred: VecDeque<Event>,
    /// The bytes that have arrived during the pause.
    unread_bytes: usize,
    /// Until then, the client reads nothing, although it runs.
    deaf_until_us: u64,
}

struct Simulation {
    now_us: u64,
    /// The planned end of the run.
    end_us: u64,
    queue: EventQueue<Event>,
    prng: Jitter,
    network: Network,
    clients: Vec<ClientSlot>,
    /// Present if the clients run a recipe.
    oracle: Option<Arc<Oracle>>,
    rate: u64,
    profile: Profile,
    hosts: Vec<Host>,
    mode: MembershipMode,
    initial_members: MemberList,
    /// True if a disk may lose durable data in this run.
    loses_data: bool,
    /// True if a leader has needed the vote of an empty member, which may have been wiped for all
    /// that the others know.
    has_needed_empty_voter: bool,
    separate_restores: Option<identity::SeparateRestores>,
    online_restores: Vec<online_restore::OnlineRestore>,
    /// The host of a running clone, and when it was started.
    clone: Option<(usize, u64)>,
    /// The network between the servers.
    peers: Peers,
    lag: lag::Lag,
    /// The armed triggers, each with its expiry time.
    triggered_faults: Vec<(TriggeredFault, u64)>,
    reconfig_triggers: Vec<(ReconfigTrigger, u64)>,
    /// The time of the last zxid rollover.
    rollover_us: u64,
    checker: OnlineChecker,
    trace: Trace,
    /// What a script has yet to see, by server. `None` in a random run.
    notices: Option<Vec<(usize, Notice)>>,
}

/// Runs a plan and checks the result. A panic counts as a violation.
#[must_use]
pub fn run(plan: &Plan) -> Report {
    let mut simulation = Simulation::new(plan);
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| simulation.run_to_end())) {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or_default();
        simulation.checker.record_violation("panic", text.to_owned());
    }
    simulation.finish()
}

/// Runs a plan and returns its history, for the tests of the checkers.
#[must_use]
pub fn unchecked_history(plan: &Plan) -> History {
    let mut simulation = Simulation::new(plan);
    simulation.run_to_end();
    let sessions = simulation.take_histories();
    simulation.history(sessions)
}

impl ClientSlot {
    fn new(user: Box<dyn SimClient>) -> ClientSlot {
        ClientSlot {
            user,
            next_timer_us: None,
            paused_until_us: 0,
            deferred: VecDeque::new(),
            unread_bytes: 0,
            deaf_until_us: 0,
        }
    }
}

impl Simulation {
    fn run_to_end(&mut self) {
        while self.checker.violation.is_none() && self.step() {}
    }

    fn new(plan: &Plan) -> Simulation {
        let mut prng = Prng::new(plan.seed);
        let mut queue = EventQueue::new();
        let servers = plan.servers();
        (0..servers).for_each(|server| queue.schedule(0, Event::Start(server)));
        let end_us = plan.seconds * 1_000_000;
        queue.schedule(end_us, Event::End);
        queue.schedule(end_us.saturating_sub(STOP_FAULTS_US), Event::StopFaults);
        for (at_us, fault) in &plan.faults {
            // The target has its own generator, so it does not depend on the other faults.
            let server = plan.fault_target(*at_us);
            queue.schedule(*at_us, Event::Fault(server, *fault));
        }
        let oracle = plan.recipe.map(|recipe| Oracle::new(recipe, plan));
        let user = |number| -> Box<dyn SimClient> {
            match (&oracle, plan.sasl) {
                (Some(oracle), _) => {
                    Box::new(Program::new(number, servers, prng.bits(), oracle.clone()))
                }
                (None, Some(policy)) => {
                    Box::new(SaslClient::new(number, servers, policy, prng.bits()))
                }
                (None, None) => Box::new(
                    Client::new(number, servers, prng.bits(), 0).with_keeper(plan.has_keeper()),
                ),
            }
        };
        let mut clients: Vec<_> = (0..plan.clients).map(user).map(ClientSlot::new).collect();
        let mut checker = OnlineChecker::new(servers);
        if plan.mode.is_reconfigured() {
            for number in plan.clients..plan.clients + OPERATOR_SESSIONS {
                let operator = Client::operator(number, servers, prng.bits());
                clients.push(ClientSlot::new(Box::new(operator)));
            }
            queue.schedule(INSPECTION_US, Event::Inspect);
            checker = OnlineChecker::with_reconfig(servers, plan.members());
        }
        for number in 0..clients.len() {
            queue.schedule(prng.below(100_000), Event::Request(number));
            queue.schedule(prng.below(1000), Event::Timer(number));
        }
        for role in plan.probes() {
            for server in 0..servers {
                queue.schedule(prng.below(500_000), Event::Timer(clients.len()));
                clients.push(ClientSlot::new(Box::new(Probe::new(*role, server, prng.bits()))));
            }
        }
        checker.ticks = plan.profile().ticks;
        checker.silence = plan.has_silent_clients().then(|| SilenceChecker::new(plan));
        if plan.has_gray_failures() {
            queue.schedule(gray::PROGRESS_CHECK_US, Event::CheckProgress);
            checker.progress = Some(ProgressChecker::new(
                plan.members(),
                checker.ticks,
                plan.has_observer_masters,
            ));
        }
        let host = |it| Host::new(plan.topology(it), plan.drift(it), it + plan.spares >= servers);
        let hosts = (0..servers).map(host).collect();
        Simulation {
            end_us,
            queue,
            prng: Jitter::new(prng),
            clients,
            oracle,
            rate: plan.rate,
            loses_data: plan.loses_data(),
            checker,
            trace: Trace::new(plan.is_traced),
            ..Simulation::idle(plan.seed, hosts, plan.mode, plan.members(), plan.profile())
        }
    }

    /// A simulation without clients and events.
    fn idle(
        seed: u64,
        hosts: Vec<Host>,
        mode: MembershipMode,
        initial_members: MemberList,
        profile: Profile,
    ) -> Simulation {
        Simulation {
            now_us: 0,
            end_us: u64::MAX,
            queue: EventQueue::new(),
            prng: Jitter::new(Prng::new(seed)),
            network: Network::default(),
            clients: Vec::new(),
            oracle: None,
            rate: 0,
            profile,
            mode,
            initial_members,
            loses_data: false,
            has_needed_empty_voter: false,
            clone: None,
            online_restores: Vec::new(),
            separate_restores: None,
            peers: Peers::new(seed, hosts.len()),
            lag: lag::Lag::default(),
            triggered_faults: Vec::new(),
            reconfig_triggers: Vec::new(),
            rollover_us: 0,
            checker: OnlineChecker::new(hosts.len()),
            trace: Trace::new(false),
            notices: None,
            hosts,
        }
    }

    fn notice(&mut self, server: usize, notice: Notice) {
        if let Some(notices) = &mut self.notices {
            notices.push((server, notice));
        }
    }

    fn now(&self, server: usize) -> Now {
        let host = &self.hosts[server];
        let mono_ms = host.mono_ms(self.now_us);
        let wall_ms = host.wall_offset_ms + mono_ms;
        mutant!(WallClock, let mono_ms = wall_ms - crate::model::WALL_START_MS);
        Now { mono_ms, wall_ms }
    }

    /// Processes the next event. Returns false at the end of the run.
    fn step(&mut self) -> bool {
        let Some((at_us, event)) = self.queue.pop() else { return false };
        self.now_us = at_us;
        self.trace.mix(&at_us.to_be_bytes());
        self.handle(event)
    }

    /// Executes an event, or defers it during a pause. Returns false at the end of the run.
    fn handle(&mut self, event: Event) -> bool {
        if let Some(client) = self.paused_client(&event) {
            if let Event::Arrive { bytes, .. } = &event {
                self.clients[client].unread_bytes += bytes.len();
            }
            self.clients[client].deferred.push_back(event);
        } else if let Some(server) = self.paused_server(&event) {
            self.hosts[server].deferred.push(event);
        } else {
            return self.dispatch(event);
        }
        true
    }

    /// The event's server, if that server is paused.
    fn paused_server(&self, event: &Event) -> Option<usize> {
        let server = self.server_of(event)?;
        let host = &self.hosts[server];
        // At the instant of resuming, the deferred events come first.
        (host.paused_until_us > self.now_us || !host.deferred.is_empty()).then_some(server)
    }

    /// The server whose process handles the event.
    fn server_of(&self, event: &Event) -> Option<usize> {
        match event {
            Event::Server(server, ..) | Event::Peer(server, _) => Some(*server),
            Event::Open { link, .. }
            | Event::Arrive { link, to: End::Server, .. }
            | Event::Broken { link, to: End::Server, .. } => self.network.former_server(*link),
            _ => None,
        }
    }

    /// Resumes a paused server. It reads its client and peer sockets first, in either order, and
    /// then runs its timers and disk steps.
    fn resume_server(&mut self, server: usize) {
        if self.hosts[server].paused_until_us > self.now_us {
            return;
        }
        let mut deferred_events = std::mem::take(&mut self.hosts[server].deferred);
        let clients_first = self.prng.one_in(2);
        deferred_events.sort_by_key(|event| match event {
            Event::Server(..) => 2,
            Event::Peer(..) => u8::from(clients_first),
            _ => u8::from(!clients_first),
        });
        // The leader cannot have known of input that is read this late, so it does not count as
        // contact.
        let contacts = self.checker.contacts.clone();
        for event in deferred_events {
            self.dispatch(event);
        }
        self.checker.contacts = contacts;
    }

    /// Executes an event. Returns false at the end of the run.
    fn dispatch(&mut self, event: Event) -> bool {
        let at_us = self.now_us;
        match event {
            Event::Request(number) => self.issue_request(number),
            Event::Timer(number) => {
                let client = &mut self.clients[number];
                client.next_timer_us = client.next_timer_us.filter(|next_us| *next_us > at_us);
                client.user.handle(at_us, ClientEvent::TimePassed);
                self.drive_client(number);
            }
            Event::Open { client, link } => self.open(client, link),
            Event::Arrive { link, client, to, bytes } => self.arrive(link, client, to, &bytes),
            Event::Broken { link, client, to } => self.on_disconnect(link, client, to),
            Event::Server(server, generation, step) => {
                if generation == self.hosts[server].generation {
                    self.server_step(server, step);
                }
            }
            Event::Start(server) => self.start(server),
            Event::Peer(server, peer_event) => self.deliver(server, *peer_event),
            Event::Fault(server, fault) => self.inject_into_used_host(server, fault),
            Event::Reconfig(client, request) => self.send_reconfig(client, *request),
            Event::EndDrill(baseline) => self.end_drill(&baseline),
            Event::Copy(copy) => self.continue_live_copy(copy),
            Event::CheckProgress => self.check_progress(),
            Event::CheckBusyCore(core) => self.check_busy_core(core),
            Event::Inspect => self.inspect(),
            Event::ResumeClient(client) => self.resume_client(client),
            Event::ResumeServer(server) => self.resume_server(server),
            Event::StopFaults => {
                self.hosts.iter_mut().for_each(|host| host.power_cut_before_epoch = false)
            }
            // Without a leader the committed history is unknown, so wait for the new epoch.
            Event::End if self.primary().is_none() && at_us < self.rollover_us + NEW_EPOCH_US => {
                self.queue.schedule(self.rollover_us + NEW_EPOCH_US, Event::End);
            }
            Event::End => {
                // Learners may have applied transactions that the leader has only committed.
                for server in 0..self.hosts.len() {
                    let now = self.now(server);
                    if let Some(process) = &mut self.hosts[server].process {
                        process.apply(now);
                    }
                    self.check_start_snapshot(server, false);
                }
                self.check_restores_ended();
                return false;
            }
        }
        true
    }

    /// The event's client, if that client is paused.
    fn paused_client(&self, event: &Event) -> Option<usize> {
        let client = match event {
            Event::Request(client)
            | Event::Timer(client)
            | Event::Reconfig(client, _)
            | Event::Open { client, .. }
            | Event::Arrive { client, to: End::Client, .. }
            | Event::Broken { client, to: End::Client, .. } => *client,
            _ => return None,
        };
        let slot = &self.clients[client];
        // At the instant of resuming, the deferred events come first.
        (slot.paused_until_us > self.now_us || !slot.deferred.is_empty()).then_some(client)
    }

    /// Resumes a paused client, and delivers its deferred events in order.
    fn resume_client(&mut self, client: usize) {
        if self.clients[client].paused_until_us > self.now_us {
            return;
        }
        self.clients[client].unread_bytes = 0;
        while let Some(event) = self.clients[client].deferred.pop_front() {
            self.dispatch(event);
        }
    }

    // --- final checks

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        self.clients.iter_mut().flat_map(|client| client.user.take_histories()).collect()
    }

    fn finish(mut self) -> Report {
        // Each start and each stop increments the generation.
        let starts: u64 = self.hosts.iter().map(|host| host.generation.div_ceil(2)).sum();
        let starts = usize::try_from(starts).unwrap_or(0);
        let reconfigs = self.checker.membership.as_ref().map_or(0, |it| it.completed());
        let found = self.checker.violation.take().map_or_else(|| self.check_final_state(), Err);
        let sessions = self.take_histories();
        self.trace.add_client_events(&sessions);
        let result = found.and_then(|()| match self.oracle {
            // These checkers replay the log from its start, and a restore has cut that off.
            None if self.checker.is_restored => Ok(0),
            // These clients have checked their own replies.
            None if self.profile.sasl.is_some() => {
                Ok(self.clients.iter().map(|client| client.user.checked_replies()).sum())
            }
            None => checkers::check(&self.history(sessions)),
            // The checkers rely on unique values, which recipe programs do not write.
            Some(_) => Ok(0),
        });
        let checked = *result.as_ref().unwrap_or(&0);
        let violation = result.err();
        if let Some(violation) = &violation {
            self.trace.line(self.now_us, || format!("VIOLATION {violation}"));
        }
        Report { violation, checked, starts, reconfigs, trace: self.trace }
    }

    /// Checks the state after the fault-free period: liveness, agreement, session expiry and
    /// reaping.
    fn check_final_state(&self) -> Result<(), Violation> {
        self.check_foreign_unchanged()?;
        self.check_no_alarm()?;
        // Allow time for the election after a zxid rollover.
        let quiet_us = self.now_us.saturating_sub(QUIET_US).max(self.rollover_us + NEW_EPOCH_US);
        if quiet_us > self.now_us {
            return Ok(());
        }
        let issued_before_us = self.now_us.saturating_sub(LIVENESS_TIMEOUT_US);
        let violations = self.clients.iter();
        let mut violations =
            violations.filter_map(|client| client.user.final_violation(quiet_us, issued_before_us));
        if let Some((rule, what)) = violations.next() {
            return Err(Violation::new(rule, what));
        }
        self.check_agreement()?;
        self.check_trees_kept()?;
        self.check_memberships_converged()?;
        let Some((server, process)) = self.primary() else { return Ok(()) };
        // The progress checker has the bounds for sessions that outlast the quiet period.
        if self.checker.progress.is_none() {
            self.checker.check_sessions_expired(&process.replica().tree, self.now_us)?;
        }
        for (server, host) in self.hosts.iter().enumerate() {
            let is_local = |id| host.process.as_ref().is_some_and(|it| it.has_local_session(id));
            self.checker.check_local_sessions(server, is_local, self.now_us)?;
        }
        if let Some(oracle) = &self.oracle {
            oracle.check(&process.tree())?;
        }
        self.checker.check_reaped(&process.replica().tree, self.now(server))
    }

    /// The leader or the standalone server.
    fn primary(&self) -> Option<(usize, &Process)> {
        let processes = self.hosts.iter().enumerate();
        let mut processes =
            processes.filter_map(|(server, host)| Some((server, host.process.as_ref()?)));
        processes.find(|(_, process)| {
            matches!(process.mode(), ServerMode::Standalone | ServerMode::Leading)
        })
    }

    fn history(&mut self, sessions: Vec<SessionHistory>) -> History {
        let decider = self.primary().map(|(_, process)| process);
        let applied = decider.map_or(Zxid::ZERO, Process::last_zxid);
        let tree = decider.map(Process::tree).unwrap_or_default();
        let log = self.checker.log_until(applied);
        let is_alone = self.hosts.len() == 1;
        let configs = self.checker.membership.take().map(|it| it.epochs).unwrap_or_default();
        let voters_min = match self.mode {
            MembershipMode::Reconfigured { voters_min } => voters_min,
            MembershipMode::Fixed | MembershipMode::Rewritten => 1,
        };
        let topology = self.hosts[0].topology.as_ref();
        let has_only_local_sessions =
            topology.is_some_and(|it| it.local_sessions == LocalSessions::Enabled);
        History {
            sessions,
            log,
            tree,
            has_only_local_sessions,
            is_standalone: is_alone,
            has_refusals: self.profile.has_waits,
            configs,
            voters_min,
        }
    }
}
