//! Every order in which things can happen, as long as not too much goes wrong.

use std::collections::HashSet;
use std::vec::Vec;

use base::{ServerId, Zxid};

use super::marked::mark;
use super::world::{Action, World};
use crate::{Patience, Timing};

/// Nobody has any patience: whatever waits for time may be told at any moment that it has come.
const TIMING: Timing = Timing {
    tick_ms: 0,
    init_ms: 0,
    sync_ms: 0,
    rest_ms_max: 0,
    election: Patience { settle_ms: 0, resend_ms_min: 0, resend_ms_max: 0 },
    epoch_txns_max: u32::MAX,
};

/// How often something may still happen that need not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    crashes: u8,
    /// Of a vote, or of links with all that is under way on them.
    losses: u8,
    timeouts: u8,
    proposals: u8,
    /// How often something under way may get on before its turn; none is at any time.
    overtakings: Option<u8>,
}

impl Budget {
    /// Nothing goes wrong, in every order.
    const NOTHING: Budget =
        Budget { crashes: 0, losses: 0, timeouts: 0, proposals: 0, overtakings: None };

    /// What is left once this has happened; none if it may not.
    fn after(mut self, action: Action, is_its_turn: bool) -> Option<Budget> {
        let left = match action {
            _ if is_its_turn => return Some(self),
            Action::Crash(_) | Action::Damage(_) => &mut self.crashes,
            Action::CutLinks(_) | Action::LoseVote(..) => &mut self.losses,
            Action::PassTime(_) => &mut self.timeouts,
            Action::Propose(_) => &mut self.proposals,
            Action::Start(_) | Action::Write(_) | Action::Deliver(..) | Action::Notify(..) => {
                let Some(left) = &mut self.overtakings else { return Some(self) };
                left
            }
        };
        *left = left.checked_sub(1)?;
        Some(self)
    }
}

/// Visits every state that can be reached, and counts them. The world itself looks whether a promise is broken.
fn explore(world: World, budget: Budget) -> usize {
    let mut seen = HashSet::from([mark(&(mark(&world), budget))]);
    let mut next = Vec::from([(world, budget)]);
    while let Some((world, budget)) = next.pop() {
        let (mut due, mishaps) = (world.under_way(), world.mishaps());
        due.extend(
            world
                .servers
                .iter()
                .filter(|(_, it)| it.peer.is_none())
                .map(|(id, _)| Action::Start(*id)),
        );
        let before = mark(&world);
        for action in due.iter().chain(&mishaps) {
            let Some(budget) = budget.after(*action, due.first() == Some(action)) else { continue };
            let mut after = world.clone();
            after.act(*action);
            let marked = mark(&after);
            if marked != before && seen.insert(mark(&(marked, budget))) {
                next.push((after, budget));
            }
        }
    }
    seen.len()
}

fn started(voters: i64) -> World {
    let mut world = World::new(voters, 0, TIMING);
    (1..=voters).for_each(|id| world.act(Action::Start(ServerId(id))));
    world
}

#[test]
fn two_servers_keep_their_promises_in_every_order() {
    let budget = Budget { crashes: 1, losses: 1, timeouts: 1, proposals: 1, overtakings: None };
    let states = explore(started(2), budget);
    assert!(states > 10_000, "{states}");
}

#[test]
fn three_servers_begin_an_epoch_in_every_order() {
    let budget = Budget { timeouts: 1, ..Budget::NOTHING };
    let states = explore(started(3), budget);
    assert!(states > 50_000, "{states}");
}

/// One has led and logged what nobody else has, one has missed an epoch.
#[test]
fn three_servers_whose_logs_differ_agree_in_every_order() {
    let mut world = World::new(3, 0, TIMING);
    world.remember(1, 2, &[(1, 1), (2, 1)]);
    world.remember(2, 2, &[(1, 1)]);
    world.remember(3, 1, &[(1, 1), (1, 2)]);
    world.decided = Vec::from([(Zxid(1 << 32 | 1), 1)]);
    (1..=3).for_each(|id| world.act(Action::Start(ServerId(id))));
    let budget = Budget { timeouts: 1, ..Budget::NOTHING };
    let states = explore(world, budget);
    assert!(states > 10_000, "{states}");
}

/// A leader whom the others follow, with nothing under way.
fn established() -> World {
    let mut world = started(3);
    let settle = |world: &mut World| {
        while let Some(next) = world.under_way().first().copied() {
            world.act(next);
        }
    };
    settle(&mut world);
    while world.leaders.is_empty() {
        // Whoever waits for a better candidate has waited long enough.
        world.act(Action::PassTime(ServerId(3)));
        settle(&mut world);
    }
    world
}

/// The same with a transaction that is decided everywhere, and one behind it that the leader alone has logged.
fn half_decided() -> World {
    let mut world = established();
    let leader = world.leaders.values().next().copied().expect("it is established");
    world.act(Action::Propose(leader));
    while let Some(next) = world.under_way().first().copied() {
        world.act(next);
    }
    world.act(Action::Propose(leader));
    world.act(Action::Write(leader));
    world
}

#[test]
fn an_ensemble_lives_through_a_crash_in_every_order() {
    let budget = Budget { crashes: 1, ..Budget::NOTHING };
    let states = explore(established(), budget);
    assert!(states > 20_000, "{states}");
}

#[test]
fn half_a_decision_is_made_whole_in_every_order() {
    let states = explore(half_decided(), Budget { losses: 1, ..Budget::NOTHING });
    assert!(states > 5_000, "{states}");
}

/// From the first start on: writes, crashes and losses, at every moment and at every server. All orders of the rest would be too
/// many: what is under way keeps its turn but for a few times (Emmi, Qadeer and Rakamaric, "Delay-Bounded Scheduling", POPL 2011).
/// `ROOKEEPER_ORDERS` widens the bound, in one direction after the other.
#[test]
fn writes_crashes_and_losses_come_at_every_moment() {
    let one = Budget { crashes: 1, losses: 1, proposals: 1, timeouts: 0, overtakings: Some(1) };
    let wider = [
        Budget { crashes: 2, losses: 2, proposals: 2, timeouts: 0, overtakings: Some(0) },
        Budget { timeouts: 1, ..one },
        Budget { overtakings: Some(2), ..one },
    ];
    let budgets: &[Budget] =
        if std::env::var("ROOKEEPER_ORDERS").is_ok() { &wider } else { &[one] };
    for budget in budgets {
        let states = explore(started(3), *budget);
        std::println!("{budget:?}: {states} states");
        assert!(states > 5_000, "{states}");
    }
}
