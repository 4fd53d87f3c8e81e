//! What servers say to each other, and what becomes of it on the way.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Prng, ServerId, Zxid};
use bytes::Bytes;
use node::zab::{Abdication, Departure, Ending, Input as Fact, Notification, Packet};
use node::{News, Order, Said, Standing};
use storage::{AtRest, send_state};
use tree::View;

use super::{Event, Step, World};
use crate::checkers::Violation;
use crate::conduct::Milestone;
use crate::process::{Deed, Process};
use crate::shape::Shape;

/// A connection between a learner and its leader.
type PeerLink = u64;

/// The one who does something, and the other.
type Ends = (usize, usize);

/// Something that a server is told.
pub(super) enum Told {
    Vote(usize, Notification),
    Unreachable(usize),
    /// Its attempt to reach a leader has succeeded, or has not.
    Linked {
        leader: usize,
        attempt: u64,
        link: Option<PeerLink>,
    },
    Said(usize, PeerLink, Said),
    State(usize, PeerLink, Vec<u8>),
    Ended(usize, PeerLink),
}

/// The connections between servers. What is on its way while one of them cannot be reached comes later.
///
/// Each end has an idea of its own which connection counts, as `server`'s `Links` has it.
pub(super) struct Peers {
    prng: Prng,
    count: PeerLink,
    /// By who has it, and to whom.
    links: BTreeMap<Ends, PeerLink>,
    /// Of learners whose first word the brain has not taken in.
    arriving: BTreeMap<Ends, PeerLink>,
    /// What has come from a leader and is not read before its state is wanted, by who is to read it.
    unread: BTreeMap<usize, VecDeque<Told>>,
    /// When what was sent last comes, by sender and receiver.
    last_us: BTreeMap<Ends, u64>,
    /// What each has told each other of its vote.
    votes: BTreeMap<Ends, Notification>,
    /// How many servers there are.
    servers: usize,
    /// Until when the one is not heard by the other, in microseconds.
    parted_us: BTreeMap<Ends, u64>,
    /// How much longer the others wait for what a server says, and until when.
    slow_us: BTreeMap<usize, (u64, u64)>,
    /// The last attempt of each to reach a leader.
    attempts: BTreeMap<usize, u64>,
}

fn id(server: usize) -> ServerId {
    ServerId(i64::try_from(server).unwrap_or(i64::MAX) + 1)
}

fn number(id: ServerId) -> usize {
    usize::try_from(id.0 - 1).unwrap_or(usize::MAX)
}

impl Peers {
    pub(super) fn new(seed: u64, servers: usize) -> Peers {
        Peers {
            servers,
            slow_us: BTreeMap::new(),
            prng: Prng::new(seed ^ 0x7065_6572),
            count: 0,
            links: BTreeMap::new(),
            arriving: BTreeMap::new(),
            unread: BTreeMap::new(),
            last_us: BTreeMap::new(),
            votes: BTreeMap::new(),
            parted_us: BTreeMap::new(),
            attempts: BTreeMap::new(),
        }
    }

    pub(super) fn part(&mut self, struck: usize, shape: Shape, until_us: u64) {
        let servers = self.servers;
        for from in 0..servers {
            for to in (0..servers).filter(|to| shape.bars(from, *to, servers)) {
                let ends = ((struck + from) % servers, (struck + to) % servers);
                let before_us = self.parted_us.entry(ends).or_default();
                *before_us = until_us.max(*before_us);
            }
        }
    }

    pub(super) fn slow_down(&mut self, server: usize, by_us: u64, until_us: u64) {
        self.slow_us.insert(server, (by_us, until_us));
    }

    /// Whether all servers hear each other.
    pub(super) fn are_whole(&self, now_us: u64) -> bool {
        self.parted_us.values().all(|until_us| *until_us <= now_us)
    }

    /// From when on something gets from one to the other.
    fn free_us(&self, from: usize, to: usize) -> u64 {
        self.parted_us.get(&(from, to)).copied().unwrap_or(0)
    }

    fn arrival_us(&mut self, from: usize, to: usize, now_us: u64) -> u64 {
        let is_late = self.prng.one_in(50);
        let usual_us = 30 + self.prng.below(if is_late { 20_000 } else { 300 });
        let more_us = match self.slow_us.get(&from) {
            Some((by_us, until_us)) if now_us < *until_us => self.prng.below(*by_us),
            _ => 0,
        };
        let at_us = usual_us + more_us + now_us.max(self.free_us(from, to));
        let last_us = self.last_us.entry((from, to)).or_default();
        *last_us = at_us.max(*last_us);
        *last_us
    }

    /// Whether a server still listens to what comes on this connection.
    fn listens(&self, server: usize, to: usize, link: PeerLink) -> bool {
        let ends = (server, to);
        self.arriving.get(&ends).or_else(|| self.links.get(&ends)) == Some(&link)
    }
}

impl World {
    fn plan_told(&mut self, from: usize, to: usize, told: Told) {
        if let Told::Said(_, link, Said::Zab(packet)) = &told {
            let judged = self.witness.conduct.see_word(*link, packet, self.sites[from].durable);
            self.witness.blame(from, judged);
        }
        let at_us = self.peers.arrival_us(from, to, self.now_us);
        self.agenda.plan(at_us, Event::Told(to, told.into()));
    }

    /// Who cannot be reached answers at once that nobody listens, or not at all.
    fn plan_unreachable(&mut self, server: usize, to: usize) {
        let at_us = self.now_us + 200 + self.peers.prng.below(2000);
        self.agenda.plan(at_us, Event::Told(to, Told::Unreachable(server).into()));
    }

    pub(super) fn carry_out_orders(&mut self, server: usize) {
        loop {
            let Some(process) = &mut self.sites[server].process else { return };
            for append in process.logged.drain(..) {
                self.witness.see_writes(server, &append, self.now_us);
            }
            for (before, zxid) in process.connections.delivered.drain(..) {
                self.witness.see_delivery(server, before, zxid);
            }
            let (differs, deed) = (process.connections.differs.take(), process.deeds.pop_front());
            if let Some(zxid) = differs {
                self.check_may_diverge(server, &format!("differs from its leader at {zxid}"));
            }
            match deed {
                Some(Deed::Order(order)) => self.carry_out(server, order),
                Some(Deed::Admit(learner)) => {
                    let ends = (server, number(learner));
                    if let Some(link) = self.peers.arriving.remove(&ends)
                        && let Some(old) = self.peers.links.insert(ends, link)
                    {
                        self.plan_told(server, ends.1, Told::Ended(server, old));
                    }
                }
                Some(Deed::Saved(file, epoch)) => {
                    let site = &self.sites[server];
                    if site.votes() {
                        let conduct = &mut self.witness.conduct;
                        let judged = conduct.see_epoch(server, (file, epoch), site.durable);
                        self.witness.blame(server, judged);
                    }
                }
                None => break,
            }
        }
        self.read_on(server);
    }

    fn carry_out(&mut self, server: usize, order: Order) {
        match order {
            Order::Notify(to, said) => {
                let to = number(to);
                self.peers.votes.insert((server, to), said);
                match self.sites[to].process {
                    Some(_) => self.plan_told(server, to, Told::Vote(server, said)),
                    None => self.plan_unreachable(to, server),
                }
            }
            Order::Connect(leader) => self.connect(server, number(leader)),
            Order::HangUp(on, _) => self.hang_up(server, number(on)),
            Order::Tell(to, said) => {
                let to = number(to);
                if let Some(link) = self.peers.links.get(&(server, to)).copied() {
                    self.plan_told(server, to, Told::Said(server, link, said));
                }
            }
            Order::SendState { to, since, view } => self.supply(server, number(to), since, view),
            Order::Look(why) => {
                match why {
                    Some(Ending::Learned(Departure::Resync)) => {
                        self.check_may_diverge(server, "resyncs");
                    }
                    Some(Ending::Learned(Departure::Ahead(_))) => {
                        self.check_may_diverge(server, "is quarantined");
                    }
                    _ => {}
                }
                if matches!(why, Some(Ending::Learned(Departure::Nonsense | Departure::Gap))) {
                    let what = format!("server {server} was told what no leader says then");
                    self.witness.accuse("protocol", what);
                }
                if why == Some(Ending::Led(Abdication::Exhausted)) {
                    self.exhausted_us = self.now_us;
                }
                if why == Some(Ending::Left) {
                    let in_us = self.peers.prng.below(500);
                    self.plan_step(server, Step::End, in_us);
                }
                self.trace.line(self.now_us, || format!("server {server} looks: {why:?}"));
                *self.peers.attempts.entry(server).or_default() += 1;
                self.peers.unread.remove(&server);
                (0..self.sites.len()).for_each(|other| self.hang_up(server, other));
            }
            Order::Serve(standing, epoch) => {
                self.trace
                    .line(self.now_us, || format!("server {server} serves: {standing:?} {epoch}"));
                self.see_service(server, standing, epoch);
            }
            // Done by the process itself.
            Order::Disk(_) | Order::TakeState(_) | Order::Retire(_) => {}
        }
    }

    fn see_service(&mut self, server: usize, standing: Standing, epoch: i64) {
        let Some(last) = self.sites[server].process.as_ref().map(Process::last_zxid) else {
            return;
        };
        if self.sites[server].is_quarantined() {
            self.witness.accuse("agreement", format!("server {server} serves in quarantine"));
        }
        if standing == Standing::Leading {
            self.witness.see_leader(server, epoch, last, self.now_us);
        } else {
            let judged = self.witness.deliveries.see_learner(epoch, last);
            self.witness.blame(server, judged);
        }
    }

    /// A learner gets what it lacks from the log, or the whole state.
    fn supply(&mut self, server: usize, to: usize, since: Option<Zxid>, view: View) {
        let Some(process) = &mut self.sites[server].process else { return };
        if !view.is_of(&process.replica.tree) {
            return;
        }
        let at = view.last_zxid();
        let missing = since.and_then(|since| process.logged_since(since, at));
        let mut bytes = Vec::new();
        let mut state = AtRest::since(&mut process.replica.tree, view);
        let is_sent = missing.is_none() && send_state(&mut state, &mut bytes).is_ok();
        drop(state);
        let Some(link) = self.peers.links.get(&(server, to)).copied() else { return };
        let mut tell = |told| self.plan_told(server, to, told);
        let said = |packet| Told::Said(server, link, Said::Zab(packet));
        if let Some(missing) = missing {
            let missing = missing.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
            Packet::difference(missing, at).map(said).for_each(tell);
        } else if is_sent {
            tell(said(Packet::Snap(at)));
            tell(Told::State(server, link, bytes));
            // It has filled the link: what follows comes later.
            *self.peers.last_us.entry((server, to)).or_default() += self.peers.prng.below(20_000);
        }
    }

    fn connect(&mut self, server: usize, leader: usize) {
        let attempt = self.peers.attempts.entry(server).or_default();
        *attempt += 1;
        let attempt = *attempt;
        let free_us = self.peers.free_us(server, leader).max(self.peers.free_us(leader, server));
        let is_there = self.sites[leader].process.is_some() && free_us <= self.now_us;
        self.peers.count += 1;
        let link = is_there.then_some(self.peers.count);
        let at_us = match link {
            Some(_) => self.peers.arrival_us(leader, server, self.now_us),
            None => self.now_us + 300_000,
        };
        self.agenda.plan(at_us, Event::Told(server, Told::Linked { leader, attempt, link }.into()));
    }

    /// A server ends its connection to another, which finds out.
    fn hang_up(&mut self, server: usize, on: usize) {
        if let Some(link) = self.peers.links.remove(&(server, on)) {
            self.plan_told(server, on, Told::Ended(server, link));
        }
    }

    /// Both ends of all its connections are told that they are no more.
    pub(super) fn reset_peers(&mut self, server: usize) {
        let ends = self.peers.links.iter().chain(&self.peers.arriving);
        let mine = ends.filter(|((a, b), _)| *a == server || *b == server);
        let mine: Vec<(Ends, PeerLink)> = mine.map(|(ends, link)| (*ends, *link)).collect();
        for ((owner, other), link) in mine {
            let ended = Told::Ended(other, link);
            if self.peers.prng.one_in(2) && self.peers.free_us(other, owner) <= self.now_us {
                // Ahead of what is on its way, which is lost.
                self.agenda.plan(self.now_us + 30, Event::Told(owner, ended.into()));
            } else {
                self.plan_told(other, owner, ended);
            }
        }
    }

    /// A process is gone.
    pub(super) fn leave_peers(&mut self, server: usize) {
        self.reset_peers(server);
        self.peers.links.retain(|(owner, _), _| *owner != server);
        self.peers.arriving.retain(|(owner, _), _| *owner != server);
        self.peers.unread.remove(&server);
        self.peers.votes.retain(|(from, _), _| *from != server);
        *self.peers.attempts.entry(server).or_default() += 1;
        for other in (0..self.sites.len()).filter(|other| *other != server) {
            if self.sites[other].process.is_some() {
                self.plan_unreachable(server, other);
            }
        }
    }

    /// A process has begun: the others say again how they vote.
    pub(super) fn call_again(&mut self, server: usize) {
        let votes = self.peers.votes.iter().filter(|((_, to), _)| *to == server);
        let votes: Vec<(usize, Notification)> =
            votes.map(|((from, _), said)| (*from, *said)).collect();
        for (from, said) in votes {
            self.plan_told(from, server, Told::Vote(from, said));
        }
    }

    /// Reads what has come behind a state that is wanted by now.
    fn read_on(&mut self, server: usize) {
        let process = self.sites[server].process.as_ref();
        if process.is_some_and(|process| process.member.wants.is_some())
            && let Some(unread) = self.peers.unread.remove(&server)
        {
            unread.into_iter().for_each(|told| self.tell(server, told));
        }
    }

    pub(super) fn tell(&mut self, server: usize, told: Told) {
        let Some(process) = &self.sites[server].process else { return };
        let is_on_link = matches!(told, Told::Said(..) | Told::State(..) | Told::Ended(..));
        let is_early = matches!(told, Told::State(..)) && process.member.wants.is_none();
        if is_early || is_on_link && self.peers.unread.contains_key(&server) {
            return self.peers.unread.entry(server).or_default().push_back(told);
        }
        if let Told::Said(from, _, Said::Zab(packet)) = &told
            && let Ok(word) = Milestone::of(packet)
        {
            self.trace
                .line(self.now_us, || format!("  server {server} hears of {from}: {packet:?}"));
            self.spring_ambush(word, *from, server);
        }
        let news = match told {
            Told::Vote(from, said) => News::Agreement(Fact::Notified(id(from), said)),
            Told::Unreachable(other) if self.sites[other].process.is_some() => return,
            Told::Unreachable(other) => News::Agreement(Fact::Unreachable(id(other))),
            Told::Linked { leader, attempt, link } => {
                if self.peers.attempts.get(&server) != Some(&attempt) {
                    return;
                }
                // The process that it was made with may be gone by now: then its end is on its way.
                News::Agreement(match link.filter(|_| self.sites[leader].process.is_some()) {
                    Some(link) => {
                        self.peers.links.insert((server, leader), link);
                        Fact::Connected(id(leader))
                    }
                    None => Fact::Disconnected(id(leader)),
                })
            }
            Told::Said(from, link, said @ Said::Zab(Packet::Info { .. })) => {
                self.peers.arriving.insert((server, from), link);
                News::Said(id(from), said)
            }
            Told::Said(from, link, said) if self.peers.listens(server, from, link) => {
                News::Said(id(from), said)
            }
            Told::State(from, link, bytes) if self.peers.listens(server, from, link) => {
                return self.take_state(server, &bytes);
            }
            Told::Ended(other, link) if self.peers.listens(server, other, link) => {
                for links in [&mut self.peers.links, &mut self.peers.arriving] {
                    links.retain(|ends, known| *ends != (server, other) || *known != link);
                }
                News::Agreement(Fact::Disconnected(id(other)))
            }
            Told::Said(..) | Told::State(..) | Told::Ended(..) => return,
        };
        if let Some(process) = &mut self.sites[server].process {
            process.hear(news);
            self.after_server(server);
        }
    }

    fn take_state(&mut self, server: usize, bytes: &[u8]) {
        let Some(process) = &mut self.sites[server].process else { return };
        match process.take_state(bytes, &mut self.peers.prng) {
            Ok(()) => self.after_server(server),
            Err(error) => {
                self.trace.line(self.now_us, || format!("server {server} ends: {error}"));
                self.sites[server].disk.kill();
                self.stop(server);
            }
        }
    }

    /// Remembers what the disk keeps when the process is gone.
    pub(super) fn see_durable(&mut self, server: usize) {
        let site = &mut self.sites[server];
        site.durable = site.process.as_ref().map_or(site.durable, |process| process.durable);
    }

    /// What a leader commits most disks keep, before anybody learns of it. Later one of them may lose it.
    pub(super) fn check_committed(&mut self, server: usize) {
        let site = &mut self.sites[server];
        let leader = site.process.as_ref().filter(|it| it.standing() == Standing::Leading);
        let led = leader.map(Process::last_zxid);
        let before = std::mem::replace(&mut site.led, led);
        let Some(committed) = led.filter(|_| led != before) else { return };
        let keeps = |voter: usize| self.sites[voter].durable >= committed;
        if !self.sites[server].place.as_ref().is_some_and(|place| place.are_enough(keeps)) {
            let keep: Vec<usize> = (0..self.sites.len()).filter(|it| keeps(*it)).collect();
            let what =
                format!("server {server} has committed {committed}, and only {keep:?} have it");
            self.witness.accuse("quorum", what);
        }
    }

    /// In the end all serve that are not quarantined, and wherever two trees can be compared they are equal.
    pub(super) fn check_agreement(&self) -> Result<(), Violation> {
        let mut digests: BTreeMap<Zxid, BTreeSet<u64>> = BTreeMap::new();
        let sites = self.sites.iter().enumerate();
        for (number, site) in sites.filter(|(_, site)| !site.is_quarantined()) {
            let standing = site.process.as_ref().map(|process| process.standing());
            if matches!(standing, None | Some(Standing::Looking)) {
                let what = format!("server {number} does not serve in quiet times");
                return Err(Violation::new("liveness", what));
            }
            for (zxid, digest) in site.process.iter().flat_map(|it| it.replica.tree.digest_log()) {
                digests.entry(zxid).or_default().insert(digest);
            }
        }
        match digests.into_iter().find(|(_, digests)| digests.len() > 1) {
            Some((zxid, _)) => Err(Violation::new("agreement", format!("trees differ at {zxid}"))),
            None => Ok(()),
        }
    }
}
