//! What happens when.

mod faults;
mod links;
mod operator;
mod peers;
mod site;

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use base::{Mutant, Now, Prng, Zxid, is_planted};
use node::Standing;
use storage::Error;

use crate::agenda::Agenda;
use crate::checkers::{self, Violation};
use crate::client::Client;
use crate::connections::Stage;
use crate::fault::{Ambush, Fault};
use crate::history::{History, Life};
use crate::network::{End, LinkId, Network};
use crate::plan::Plan;
use crate::process::Process;
use crate::programs::{Program, Truth};
use crate::trace::Trace;
use crate::user::{Happening, User};
use crate::witness::{self, PATIENCE_US, Witness};
pub use operator::Action;
pub(crate) use operator::RETURN_US_MAX;
use peers::{Peers, Told};
use site::Site;

/// 2023-11-14, so that stamps look like stamps.
pub(crate) const WALL_START_MS: i64 = 1_700_000_000_000;

/// So long before the end nobody may lose its server, in microseconds.
const QUIET_US: u64 = 5_000_000;

/// So long before the end a new epoch brings no power cut: they begin in quiet times too, when zxids run out.
const TRUCE_US: u64 = 15_000_000;

/// So long it may take until all are served in the next, if an epoch had no zxids left, in microseconds.
const NEW_EPOCH_US: u64 = 3_000_000;

/// How often it is made durable how much is durable, in microseconds.
const SETTLE_US: u64 = 300_000;

/// What became of a run.
#[derive(Debug)]
pub struct Report {
    /// What must not have happened and did.
    pub violation: Option<Violation>,
    /// Requests that had an answer which was looked at.
    pub checked: usize,
    /// How often a server started.
    pub starts: usize,
    /// What happened.
    pub trace: Trace,
}

enum Event {
    /// A client's user does something.
    Ask(usize),
    /// A client looks at its clock.
    Timer(usize),
    /// A connection is open.
    Open {
        client: usize,
        link: LinkId,
    },
    /// Bytes come.
    Arrive {
        link: LinkId,
        client: usize,
        to: End,
        bytes: Vec<u8>,
    },
    /// An end is told that its connection is no more.
    Broken {
        link: LinkId,
        client: usize,
        to: End,
    },
    /// A thread of a server's process, by the process's number, takes a step.
    Server(usize, u64, Step),
    Start(usize),
    /// A server is told something by another.
    Told(usize, Box<Told>),
    /// Something goes wrong, with this server if it is a server's.
    Fault(usize, Fault),
    /// A client has slept long enough.
    Wake(usize),
    /// A server's process goes on.
    Resume(usize),
    /// No fault waits for an epoch any more.
    Truce,
    End,
}

/// Steps of a server's threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Think,
    Apply,
    Write,
    Sync,
    Settle,
    Snapshot,
    /// The process ends, now that its ensemble does without it.
    End,
    Tick,
}

impl Step {
    const COUNT: usize = Step::Tick as usize + 1;
}

/// A user's place in the world.
struct Seat {
    user: Box<dyn User>,
    /// When it looks at its clock next, in microseconds.
    next_look_us: Option<u64>,
    /// When it wakes up, in microseconds, and what it has slept through.
    asleep_until_us: u64,
    missed: VecDeque<Event>,
}

struct World {
    now_us: u64,
    agenda: Agenda<Event>,
    prng: Prng,
    network: Network,
    clients: Vec<Seat>,
    /// What they do together, if they do.
    truth: Option<Arc<Truth>>,
    rate: u64,
    sites: Vec<Site>,
    /// What servers say to each other.
    peers: Peers,
    /// Faults that wait for their moment, and until when.
    ambushes: Vec<(Ambush, u64)>,
    /// When a leader last had no zxids left.
    exhausted_us: u64,
    witness: Witness,
    trace: Trace,
}

/// Lives through a plan and judges what happened. Code that panics breaks a promise too.
#[must_use]
pub fn run(plan: &Plan) -> Report {
    let mut world = World::new(plan);
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| world.live())) {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or_default();
        world.witness.accuse("panic", text.to_owned());
    }
    world.finish()
}

/// What a run leaves behind.
#[cfg(test)]
pub(crate) fn history(plan: &Plan) -> History {
    let mut world = World::new(plan);
    world.live();
    let lives = world.take_lives();
    world.history(lives)
}

impl Seat {
    fn new(user: Box<dyn User>) -> Seat {
        Seat { user, next_look_us: None, asleep_until_us: 0, missed: VecDeque::new() }
    }
}

impl World {
    fn live(&mut self) {
        while self.witness.violation.is_none() && self.step() {}
    }

    fn new(plan: &Plan) -> World {
        let mut prng = Prng::new(plan.seed);
        let mut agenda = Agenda::new();
        let servers = plan.servers();
        (0..servers).for_each(|server| agenda.plan(0, Event::Start(server)));
        agenda.plan(plan.seconds * 1_000_000, Event::End);
        agenda.plan((plan.seconds * 1_000_000).saturating_sub(TRUCE_US), Event::Truce);
        for (at_us, fault) in &plan.faults {
            // Chance of its own: a world of one server is the same whatever else there is.
            let server = plan.struck(*at_us);
            agenda.plan(*at_us, Event::Fault(server, *fault));
        }
        let truth = plan.recipe.map(|recipe| Truth::new(recipe, plan));
        let user = |number| -> Box<dyn User> {
            match &truth {
                Some(truth) => Box::new(Program::new(number, servers, prng.bits(), truth.clone())),
                None => Box::new(Client::new(number, servers, prng.bits(), 0)),
            }
        };
        let clients = (0..plan.clients).map(user).map(Seat::new).collect();
        for number in 0..plan.clients {
            agenda.plan(prng.below(100_000), Event::Ask(number));
            agenda.plan(prng.below(1000), Event::Timer(number));
        }
        World {
            now_us: 0,
            agenda,
            prng,
            network: Network::default(),
            clients,
            truth,
            rate: plan.rate,
            sites: (0..servers).map(|it| Site::new(plan.place(it), plan.drift(it))).collect(),
            peers: Peers::new(plan.seed, servers),
            ambushes: Vec::new(),
            exhausted_us: 0,
            witness: Witness::new(servers),
            trace: Trace::new(plan.is_traced),
        }
    }

    fn now(&self, server: usize) -> Now {
        let site = &self.sites[server];
        let mono_ms = site.mono_ms(self.now_us);
        let wall_ms = site.wall_offset_ms + mono_ms;
        match is_planted(Mutant::WallClock) {
            true => Now { mono_ms: wall_ms - WALL_START_MS, wall_ms },
            false => Now { mono_ms, wall_ms },
        }
    }

    /// The next event; whether there are more.
    fn step(&mut self) -> bool {
        let Some((at_us, event)) = self.agenda.next() else { return false };
        self.now_us = at_us;
        self.trace.mix(&at_us.to_be_bytes());
        if let Some(client) = self.sleeper(&event) {
            self.clients[client].missed.push_back(event);
        } else if let Some(server) = self.stander(&event) {
            self.sites[server].unnoticed.push(event);
        } else {
            return self.happen(event);
        }
        true
    }

    /// The server that the event is for, if it stands still.
    fn stander(&self, event: &Event) -> Option<usize> {
        let server = match event {
            Event::Server(server, ..) | Event::Told(server, _) => *server,
            Event::Open { link, .. }
            | Event::Arrive { link, to: End::Server, .. }
            | Event::Broken { link, to: End::Server, .. } => self.network.former_server(*link)?,
            _ => return None,
        };
        (self.sites[server].stands_until_us > self.now_us).then_some(server)
    }

    /// A server goes on. It reads its sockets first, in any order, and looks at its clock and its disk after that.
    fn resume(&mut self, server: usize) {
        if self.sites[server].stands_until_us > self.now_us {
            return;
        }
        let mut unnoticed = std::mem::take(&mut self.sites[server].unnoticed);
        let clients_first = self.prng.one_in(2);
        unnoticed.sort_by_key(|event| match event {
            Event::Server(..) => 2,
            Event::Told(..) => u8::from(clients_first),
            _ => u8::from(!clients_first),
        });
        // What it reads so late the others cannot have heard of.
        let heard = self.witness.heard.clone();
        for event in unnoticed {
            self.happen(event);
        }
        self.witness.heard = heard;
    }

    /// Whether there is more to come.
    fn happen(&mut self, event: Event) -> bool {
        let at_us = self.now_us;
        match event {
            Event::Ask(number) => self.ask(number),
            Event::Timer(number) => {
                let client = &mut self.clients[number];
                client.next_look_us = client.next_look_us.filter(|next_us| *next_us > at_us);
                client.user.handle(at_us, Happening::TimePassed);
                self.attend(number);
            }
            Event::Open { client, link } => self.open(client, link),
            Event::Arrive { link, client, to, bytes } => self.arrive(link, client, to, &bytes),
            Event::Broken { link, client, to } => self.broken(link, client, to),
            Event::Server(server, generation, step) => {
                if generation == self.sites[server].generation {
                    self.server_step(server, step);
                }
            }
            Event::Start(server) => self.start(server),
            Event::Told(server, told) => self.tell(server, *told),
            Event::Fault(server, fault) => self.meet(server, fault),
            Event::Wake(client) => self.wake(client),
            Event::Resume(server) => self.resume(server),
            Event::Truce => self.sites.iter_mut().for_each(|site| site.cuts_before_epoch = false),
            // Between two epochs nobody can tell what is decided.
            Event::End if self.decider().is_none() && at_us < self.exhausted_us + NEW_EPOCH_US => {
                self.agenda.plan(self.exhausted_us + NEW_EPOCH_US, Event::End);
            }
            Event::End => {
                // Others may have applied what their leader has only committed.
                for server in 0..self.sites.len() {
                    let now = self.now(server);
                    self.sites[server].process.iter_mut().for_each(|process| process.apply(now));
                }
                return false;
            }
        }
        true
    }

    /// The client whom the event is for, if it sleeps.
    fn sleeper(&self, event: &Event) -> Option<usize> {
        let client = match event {
            Event::Ask(client)
            | Event::Timer(client)
            | Event::Open { client, .. }
            | Event::Arrive { client, to: End::Client, .. }
            | Event::Broken { client, to: End::Client, .. } => *client,
            _ => return None,
        };
        let seat = &self.clients[client];
        // At the very moment of waking, what was slept through comes first.
        (seat.asleep_until_us > self.now_us || !seat.missed.is_empty()).then_some(client)
    }

    /// Whoever slept finds everything in its order.
    fn wake(&mut self, client: usize) {
        if self.clients[client].asleep_until_us > self.now_us {
            return;
        }
        while let Some(event) = self.clients[client].missed.pop_front() {
            self.happen(event);
        }
    }

    // --- servers

    fn start(&mut self, server: usize) {
        let now = self.now(server);
        let site = &mut self.sites[server];
        if site.process.is_some() || site.is_held_down {
            return;
        }
        match Process::start(&site.disk, now, &mut self.prng, site.place.as_ref()) {
            Ok(process) => {
                site.generation += 1;
                site.planned = [false; Step::COUNT];
                let last = process.last_zxid();
                site.durable = last;
                site.process = Some(process);
                self.trace.line(self.now_us, || format!("server {server} starts at {last}"));
                let seen = self.seen();
                self.witness.see_start(last, seen, self.now_us);
                self.plan_step(server, Step::Tick, 1000);
                self.plan_step(server, Step::Settle, SETTLE_US);
                self.call_again(server);
                self.after_server(server);
            }
            Err(error) => self.not_started(server, &error),
        }
    }

    /// The newest state that any client has seen.
    fn seen(&self) -> Zxid {
        let seen = self.clients.iter().map(|client| client.user.zxid());
        seen.max().unwrap_or(Zxid::ZERO)
    }

    fn not_started(&mut self, server: usize, error: &Error) {
        self.trace.line(self.now_us, || format!("server {server} does not start: {error}"));
        let disk = &self.sites[server].disk;
        match error {
            // The disk fails while it starts: it is started again.
            Error::Io { .. } => {
                disk.kill();
                self.agenda.plan(self.now_us + 500_000, Event::Start(server));
            }
            // Somebody brings what should be there from a copy.
            Error::Refused(_) if disk.is_damaged() => {
                disk.mend();
                self.agenda.plan(self.now_us + 500_000, Event::Start(server));
            }
            refused => self.witness.accuse("start", refused.to_string()),
        }
    }

    /// The process is gone, and with it all its connections.
    fn stop(&mut self, server: usize) {
        let site = &mut self.sites[server];
        site.process = None;
        site.generation += 1;
        site.stands_until_us = 0;
        site.unnoticed.clear();
        for (link, client) in self.network.cut_all(server) {
            let at_us = self.now_us + 30 + self.prng.below(2000);
            self.agenda.plan(at_us, Event::Broken { link, client, to: End::Client });
        }
        self.leave_peers(server);
        let at_us = self.now_us + 100_000 + self.prng.below(5_000_000);
        self.agenda.plan(at_us, Event::Start(server));
    }

    fn plan_step(&mut self, server: usize, step: Step, in_us: u64) {
        let site = &mut self.sites[server];
        if !std::mem::replace(&mut site.planned[step as usize], true) {
            self.agenda.plan(self.now_us + in_us, Event::Server(server, site.generation, step));
        }
    }

    fn server_step(&mut self, server: usize, step: Step) {
        let now = self.now(server);
        let site = &mut self.sites[server];
        site.planned[step as usize] = false;
        let Some(process) = &mut site.process else { return };
        let (mut done, mut has_ticked) = (Ok(()), false);
        match step {
            Step::Think => {
                process.think(now);
            }
            Step::Apply => process.apply(now),
            Step::End => return self.end(server),
            Step::Tick => has_ticked = process.tick(now),
            Step::Write if site.cuts_before_epoch && process.enters_epoch() => {
                site.cuts_before_epoch = false;
                return self.cut_power(server);
            }
            Step::Write => {
                done = process.write(now, &mut self.prng);
                if std::mem::take(&mut process.member.is_healed) {
                    // What is damaged now is of no use to anybody.
                    site.disk.mend();
                }
            }
            Step::Sync => done = process.sync(now, &mut self.prng),
            Step::Settle => done = process.settle(),
            Step::Snapshot => match process.write_snapshot() {
                Ok(written) => {
                    written.iter().for_each(|file| self.witness.see_snapshot(&site.disk, file));
                }
                Err(error) => self.trace.line(self.now_us, || format!("no snapshot: {error}")),
            },
        }
        if step == Step::Write && done.is_ok() && std::mem::take(&mut site.cuts_in_sync) {
            return self.cut_power(server);
        }
        if step == Step::Write {
            let more_us = if self.now_us < site.slow_disk.1 { site.slow_disk.0 } else { 0 };
            let stands_us = site.disk_stands_until_us.saturating_sub(self.now_us);
            let sync_us = 80 + self.prng.below(400) + more_us + stands_us;
            self.plan_step(server, Step::Sync, sync_us);
        }
        if step == Step::Tick {
            self.plan_step(server, Step::Tick, 50_000);
            if has_ticked {
                self.plan_step(server, Step::Think, 1);
            }
        }
        if step == Step::Settle {
            self.plan_step(server, Step::Settle, SETTLE_US);
        }
        if let Err(error) = done {
            self.trace.line(self.now_us, || format!("server {server} ends: {error}"));
            self.sites[server].disk.kill();
            return self.stop(server);
        }
        self.see_durable(server);
        if step == Step::Apply {
            self.check_committed(server);
        }
        self.after_server(server);
    }

    /// Sends what the server has written, ends what it has ended, and sees that its threads go on.
    fn after_server(&mut self, server: usize) {
        self.carry_out_orders(server);
        let now = self.now(server);
        let Some(process) = &mut self.sites[server].process else { return };
        let mut sends = Vec::new();
        let mut ended = Vec::new();
        for conn in process.connections.busy() {
            process.serve(conn, now);
            let Some(connection) = process.connections.get(conn) else { continue };
            if !connection.outbox.is_empty() {
                sends.push((connection.link, std::mem::take(&mut connection.outbox)));
            }
            if connection.stage == Stage::Ending {
                ended.push((conn, connection.link));
            }
        }
        ended.iter().for_each(|(conn, _)| process.end(*conn));
        let (thinks, writes) = (process.has_news(), process.may_write());
        let snapshots = process.has_snapshot();
        for (link, bytes) in sends {
            if let Some(client) = self.owner(link) {
                self.send(link, client, End::Client, bytes);
            }
        }
        for (_, link) in ended {
            if let Some(client) = self.owner(link) {
                self.end_after_all(link, client, End::Client);
            }
        }
        if thinks {
            let in_us = self.prng.below(100);
            self.plan_step(server, Step::Think, in_us);
            let in_us = self.prng.below(100);
            self.plan_step(server, Step::Apply, in_us);
        }
        if writes {
            let stands_us = self.sites[server].disk_stands_until_us.saturating_sub(self.now_us);
            let in_us = self.prng.below(50) + stands_us;
            self.plan_step(server, Step::Write, in_us);
        }
        if snapshots {
            let in_us = self.prng.below(2_000_000);
            self.plan_step(server, Step::Snapshot, in_us);
        }
    }

    // --- in the end

    fn take_lives(&mut self) -> Vec<Life> {
        self.clients.iter_mut().flat_map(|client| client.user.take_lives()).collect()
    }

    fn finish(mut self) -> Report {
        // Each start and each end begins a generation.
        let starts: u64 = self.sites.iter().map(|site| site.generation.div_ceil(2)).sum();
        let starts = usize::try_from(starts).unwrap_or(0);
        let found = self.witness.violation.take().map_or_else(|| self.settled(), Err);
        let lives = self.take_lives();
        self.trace.tell_last(&lives);
        let judged = found.and_then(|()| match self.truth {
            // These checkers replay the log from its start, and a restore has cut that off.
            None if self.witness.is_restored => Ok(0),
            None => checkers::check(&self.history(lives)),
            // Programs do not write each value once, which is what the checkers go by.
            Some(_) => Ok(0),
        });
        let checked = *judged.as_ref().unwrap_or(&0);
        let violation = judged.err();
        if let Some(violation) = &violation {
            self.trace.line(self.now_us, || format!("VIOLATION {violation}"));
        }
        Report { violation, checked, starts, trace: self.trace }
    }

    /// After a time without faults everybody is served, and nobody was told nonsense.
    fn settled(&self) -> Result<(), Violation> {
        // A new epoch takes its time.
        let quiet_us = self.now_us.saturating_sub(QUIET_US).max(self.exhausted_us + NEW_EPOCH_US);
        if quiet_us > self.now_us {
            return Ok(());
        }
        let patience_us = self.now_us.saturating_sub(PATIENCE_US);
        let complaints = self.clients.iter();
        let mut complaints =
            complaints.filter_map(|client| client.user.complaint(quiet_us, patience_us));
        if let Some((rule, what)) = complaints.next() {
            return Err(Violation::new(rule, what));
        }
        self.check_agreement()?;
        let Some((server, process)) = self.decider() else { return Ok(()) };
        self.witness.check_ended(&process.replica.tree, self.now_us)?;
        if let Some(truth) = &self.truth {
            truth.judge(&process.tree())?;
        }
        witness::check_reaped(&process.replica.tree, self.now(server))
    }

    /// The server that makes the transactions.
    fn decider(&self) -> Option<(usize, &Process)> {
        let processes = self.sites.iter().enumerate();
        let mut processes =
            processes.filter_map(|(server, site)| Some((server, site.process.as_ref()?)));
        processes
            .find(|(_, process)| matches!(process.standing(), Standing::Alone | Standing::Leading))
    }

    fn history(&mut self, lives: Vec<Life>) -> History {
        let decider = self.decider().map(|(_, process)| process);
        let applied = decider.map_or(Zxid::ZERO, Process::last_zxid);
        let tree = decider.map(Process::tree).unwrap_or_default();
        let log = self.witness.log_until(applied);
        let is_alone = self.sites.len() == 1;
        History { lives, log, tree, is_alone }
    }
}
