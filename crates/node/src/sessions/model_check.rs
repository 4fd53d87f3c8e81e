//! An exhaustive check of leases and moves, on the real [`Failover`], [`Owners`] and [`Moves`].
//!
//! One session moves between two members. Each order of messages, confirmations and commits is
//! explored, around a bounded number of [`Fault`]s. ZAB is reduced to its promise that only the
//! newest leader is confirmed, and commits. Clocks drift in the worst direction: the leaders' run
//! fast, and those of the members and the client run slow.

use core::hash::BuildHasher;
use std::collections::{HashSet, VecDeque};
use std::vec::Vec;

use base::{Epoch, ServerId, SessionId, Zxid, sample_or};
use foldhash::quality::FixedState;
use wire::{LeaseId, LeaseReply, LeaseRequest, SessionTouch};

use super::{Holder, Move, Moves, Owners};
use crate::failover::{Failover, LeaseTerms, Suspension};

const SESSION: SessionId = SessionId(1);
const TIMEOUT_MS: i32 = 10_000;
const TOUCH: SessionTouch = SessionTouch { session: SESSION, timeout_ms: TIMEOUT_MS };
const TERMS: LeaseTerms = LeaseTerms { tick_ms: 2000, sync_limit_ms: 10_000 };

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// Three seconds pass, which makes the renewals due.
    Delay,
    /// Four seconds pass, in which the first member receives data: its leader's, deposed or not.
    Lag,
    Election,
    Reconnect(usize),
    Disconnect(usize),
    /// A member loses its link with the messages on it, and joins the newest leader.
    Rejoin(usize),
}

#[derive(Clone, Copy, Hash)]
struct Connection {
    id: i64,
    /// Orders the completed handshakes as the leaders have; `None` during the handshake.
    since: Option<Zxid>,
    is_held: bool,
    lease_until_ms: i64,
}

#[derive(Clone, Hash)]
struct Member {
    failover: Failover,
    epoch: u32,
    connection: Option<Connection>,
    requests: VecDeque<LeaseRequest>,
    replies: VecDeque<LeaseReply>,
    /// The replies that wait for the leader's confirmation.
    unconfirmed: Vec<LeaseReply>,
}

impl Member {
    fn extend_service(&mut self) {
        if let Some(it) = self.connection.as_mut().filter(|it| !it.is_held) {
            it.lease_until_ms =
                it.lease_until_ms.max(self.failover.extend_service(TIMEOUT_MS).unwrap());
        }
    }
}

#[derive(Clone, Hash)]
struct World {
    drift_permille: i64,
    awaits_fences: bool,
    closes_after_fallback: bool,
    faults_left: u8,
    now_ms: i64,
    members: [Member; 2],
    epoch: u32,
    owners: Owners,
    /// The previous leader's, until it hands them over.
    old_owners: Option<Owners>,
    last_zxid: Zxid,
    /// The last logged move, and the last committed one.
    logged: Zxid,
    committed: Zxid,
    /// The last handshake that has completed.
    newest: Zxid,
    is_fence_broken: bool,
    moves: Moves,
}

impl World {
    /// The session is connected to the first member.
    fn new(faults: u8, drift_permille: i64, awaits_fences: bool) -> World {
        let members = [0, 1].map(|server| {
            let mut failover = Failover::new(ServerId(server), 0, TERMS);
            let requests = failover.start_lease(Epoch(0), 0).into();
            Member {
                failover,
                epoch: 0,
                connection: None,
                requests,
                replies: VecDeque::new(),
                unconfirmed: Vec::new(),
            }
        });

        let mut world = World {
            drift_permille,
            awaits_fences,
            closes_after_fallback: true,
            faults_left: faults + 1,
            now_ms: 0,
            members,
            epoch: 0,
            owners: Owners::new(Some(TERMS), 0),
            old_owners: None,
            last_zxid: Zxid::ZERO,
            logged: Zxid::ZERO,
            committed: Zxid::ZERO,
            newest: Zxid::ZERO,
            is_fence_broken: false,
            moves: Moves::default(),
        };

        // A new session has no earlier owner.
        world.owners.assign(SESSION, None, (None, None), 0);
        world.inject(Fault::Reconnect(0));
        world.deliver_request(0);
        world.confirm();
        world.deliver_reply(0);
        world
    }

    fn member_ms(&self) -> i64 {
        self.now_ms * (1000 - self.drift_permille) / 1000
    }

    fn leader_ms(&self) -> i64 {
        self.now_ms * (1000 + self.drift_permille) / 1000
    }

    fn lease(&self, index: usize) -> LeaseId {
        self.members[index].failover.lease_id().unwrap()
    }

    fn inject(&mut self, fault: Fault) {
        self.faults_left -= 1;

        match fault {
            Fault::Delay => self.now_ms += 3000,
            Fault::Lag => self.lag(),
            Fault::Election => {
                let owners = Owners::new(Some(TERMS), self.leader_ms());
                self.old_owners = Some(core::mem::replace(&mut self.owners, owners));
                self.epoch += 1;
                self.logged = self.committed;
                self.moves = Moves::default();
                self.members.iter_mut().for_each(|member| member.unconfirmed.clear());
            }
            Fault::Reconnect(index) => {
                self.close(index);
                let lease_until_ms = self.member_ms() + TERMS.duration_ms(TIMEOUT_MS);
                let member = &mut self.members[index];
                let id = self.faults_left.into();
                member.connection =
                    Some(Connection { id, since: None, is_held: false, lease_until_ms });
                member.failover.releases().unwrap().cancel(SESSION);
                member.requests.push_back(LeaseRequest::Attach { touch: TOUCH, conn: id });
            }
            Fault::Disconnect(index) => self.close(index),
            Fault::Rejoin(index) => self.rejoin(index),
        }
    }

    fn lag(&mut self) {
        for _ in 0..4 {
            self.now_ms += 1000;
            let now_ms = self.member_ms();
            let member = &mut self.members[0];
            if member.failover.take_scan(now_ms) {
                member.failover.observe_leader(Some(now_ms));
                member.extend_service();
            }
        }
    }

    fn close(&mut self, index: usize) {
        let now_ms = self.member_ms();
        let member = &mut self.members[index];
        if member.connection.take().is_some() {
            member.requests.extend(member.failover.releases().unwrap().add(SESSION, 0, now_ms));
        }
    }

    fn rejoin(&mut self, index: usize) {
        let Member { connection, epoch, .. } = self.members[index];
        let is_lost = |it: Connection| it.is_held || it.since < Some(self.committed);
        let has_fallen_back = self.members[index].failover.has_fallen_back();
        if connection.is_some_and(is_lost)
            || has_fallen_back && self.closes_after_fallback
            || self.epoch > epoch + 1
        {
            self.close(index);
        }

        self.owners.forget_link(self.lease(index).server);
        self.moves.forget_link(self.lease(index).server);

        let since_ms = self.member_ms();
        let member = &mut self.members[index];
        member.failover.suspend(Suspension {
            epoch: Epoch(epoch),
            since_ms,
            is_early: false,
            deadlines: Vec::new(),
        });
        member.requests =
            member.failover.start_lease(Epoch(self.epoch.saturating_sub(1)), since_ms).into();
        member.connection = member.connection.map(|it| Connection { is_held: true, ..it });
        member.epoch = self.epoch;
        member.replies = VecDeque::new();
        member.unconfirmed = Vec::new();
    }

    fn renew(&mut self, index: usize) {
        let now_ms = self.member_ms();
        let member = &mut self.members[index];
        if let Some(connection) = member.connection
            && member.failover.is_renewal_due(now_ms)
        {
            let claims = connection.is_held && member.failover.may_claim();
            member.failover.begin_renewal(now_ms, Vec::new());
            let resumed = Vec::from_iter(claims.then_some(TOUCH));
            member.requests.push_back(LeaseRequest::Renew {
                resumed,
                adopted: Vec::new(),
                stale_leader_ms: 0,
            });
        }
    }

    fn deliver_request(&mut self, index: usize) {
        let lease = self.lease(index);
        let now_ms = self.leader_ms();
        let from = Holder { lease, link: Some(lease.server) };
        let member = &mut self.members[index];
        match member.requests.pop_front_if(|_| member.epoch == self.epoch) {
            Some(LeaseRequest::Renew { resumed, .. }) => {
                self.owners.renew(lease, 0, now_ms);
                let is_accepted =
                    !resumed.is_empty() && self.owners.claim(SESSION, from, true, now_ms);
                let is_stale =
                    member.connection.is_some_and(|it| it.is_held && it.since < Some(self.newest));
                self.is_fence_broken |= is_accepted && is_stale;
                let accepted = Vec::from_iter(is_accepted.then_some(SESSION));
                member.unconfirmed.push(LeaseReply::Granted { accepted });
            }
            Some(LeaseRequest::Attach { conn, .. }) => self.attach(from, conn, 1 - index),
            Some(LeaseRequest::Release { .. }) => {
                self.moves.record_closed(SESSION, lease);
                self.owners.release(SESSION, lease, 0);
            }
            Some(LeaseRequest::Create { .. } | LeaseRequest::Deadlines { .. }) | None => {}
        }
    }

    fn attach(&mut self, to: Holder, conn: i64, other: usize) {
        self.last_zxid = self.last_zxid.next();
        if let Some(old) = self.owners.lease_of(SESSION).filter(|old| !to.lease.continues(*old)) {
            let revoke = self.owners.link_to(old).map(|_| LeaseReply::Revoke { session: SESSION });
            self.members[other].replies.extend(revoke);
            self.logged = self.last_zxid;
            if self.awaits_fences {
                self.moves.add_fence(SESSION, old, self.logged);
            }
        }
        self.owners.assign(SESSION, Some(TIMEOUT_MS), (to.link, Some(to.lease)), self.leader_ms());
        self.moves.add(SESSION, Move { to, conn, after: Zxid::ZERO, since: self.last_zxid });
    }

    fn confirm(&mut self) {
        for Move { to, conn, since, .. } in self.moves.take_completed(self.committed) {
            let member = &mut self.members[usize::try_from(to.lease.server.0).unwrap()];
            member.unconfirmed.push(LeaseReply::Attached { conn, since });
        }
        for member in &mut self.members {
            member.replies.extend(member.unconfirmed.drain(..));
        }
    }

    fn deliver_reply(&mut self, index: usize) {
        let now_ms = self.member_ms();
        let member = &mut self.members[index];
        match (member.replies.pop_front(), &mut member.connection) {
            (Some(LeaseReply::Granted { accepted }), connection) => {
                member.failover.handle_granted(now_ms).unwrap();
                let Some(it) = connection.as_mut().filter(|it| !it.is_held || !accepted.is_empty())
                else {
                    return self.close(index);
                };
                it.is_held = false;
                member.extend_service();
            }
            (Some(LeaseReply::Attached { conn, since }), Some(it)) if it.id == conn => {
                it.since = Some(since);
                self.newest = self.newest.max(since);
            }
            (Some(LeaseReply::Revoke { .. }), _) => self.close(index),
            _ => {}
        }
    }

    fn hand_over(&mut self) {
        let (Some(old), now_ms) = (self.old_owners.take(), self.leader_ms()) else { return };
        for message in old.deadlines([(SESSION, TIMEOUT_MS, 0)].into_iter(), now_ms) {
            if let LeaseRequest::Deadlines { owner, sessions } = message {
                let deadline_ms = now_ms + i64::from(sessions[0].remaining_ms);
                self.owners.inherit(SESSION, TIMEOUT_MS, owner, deadline_ms);
            }
        }
    }

    fn check(&self) -> Result<(), &'static str> {
        let protected_ms = self.owners.protected_until_ms(SESSION, TIMEOUT_MS).max(0);
        let outlasts_session = |connection: Connection| {
            let gives_up_ms = connection.lease_until_ms + i64::from(TIMEOUT_MS) * 2 / 3;
            connection.since == Some(self.newest)
                && gives_up_ms * (1000 + self.drift_permille)
                    > protected_ms * (1000 - self.drift_permille)
        };
        // A member that has fallen back promises no more than ZooKeeper does.
        let leased = self.members.iter().filter(|it| !it.failover.has_fallen_back());
        if self.is_fence_broken {
            Err("an old connection is resumed")
        } else if leased.filter_map(|it| it.connection).any(outlasts_session) {
            Err("the session may expire before its client gives up")
        } else {
            Ok(())
        }
    }

    /// Returns the number of states, or the first violation.
    fn explore(self) -> Result<usize, &'static str> {
        let mut seen = HashSet::new();
        let mut stack = Vec::from([(self, Vec::new())]);
        while let Some((world, faults)) = stack.pop() {
            world.check().inspect_err(|_| std::println!("after {faults:?}"))?;

            let mut step = |fault: Option<Fault>, action: &dyn Fn(&mut World)| {
                let mut next = world.clone();
                action(&mut next);
                if seen.insert(FixedState::with_seed(1).hash_one(&next)) {
                    stack.push((next, faults.iter().copied().chain(fault).collect()));
                }
            };

            step(None, &World::confirm);
            step(None, &World::hand_over);
            step(None, &|it| it.committed = it.logged);
            let mut possible = Vec::from([Fault::Delay, Fault::Lag, Fault::Election]);
            for index in 0..2 {
                step(None, &|it| it.renew(index));
                step(None, &|it| it.deliver_request(index));
                step(None, &|it| it.deliver_reply(index));
                possible.extend(
                    [Fault::Reconnect, Fault::Disconnect, Fault::Rejoin].map(|it| it(index)),
                );
            }

            for fault in possible.into_iter().filter(|_| world.faults_left > 0) {
                step(Some(fault), &|it| it.inject(fault));
            }
        }
        Ok(seen.len())
    }
}

#[test]
fn leases_and_fences_hold_in_every_order_while_clocks_drift_by_half_a_percent() {
    let states = World::new(sample_or(1, 3), 5, true).explore().unwrap();
    std::println!("{states} states");
    assert!(states > sample_or(400, 10_000), "only {states} states");
}

#[test]
fn the_check_finds_a_drift_beyond_the_margin() {
    let violation = "the session may expire before its client gives up";
    assert_eq!(World::new(1, 10, true).explore(), Err(violation));
}

// Like the searches for mutants, this search and the next need the optimized build of the gate.
#[cfg(rookeeper_mutants)]
#[test]
fn the_check_finds_a_move_without_a_fence() {
    assert_eq!(World::new(3, 0, false).explore(), Err("an old connection is resumed"));
}

#[cfg(rookeeper_mutants)]
#[test]
fn the_check_finds_a_connection_that_is_held_after_a_fallback() {
    let world = World { closes_after_fallback: false, ..World::new(2, 0, true) };
    assert_eq!(world.explore(), Err("the session may expire before its client gives up"));
}
