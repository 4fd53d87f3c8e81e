//! The wait of an empty voter for a voter that may have better data than the present ones.
//!
//! An empty voter may have lost writes that it has acknowledged. With its vote, a stale or another
//! empty voter would be elected, and erase them on the voter that is still starting. So it keeps
//! its vote for itself, and decides nothing. It still follows a leader that has a quorum without it.

use super::{Election, ElectionContext, Search};
use crate::vote::{State, Vote};

/// How many times longer than the final wait an absent voter is awaited.
const ABSENT_SETTLE_FACTOR: i64 = 10;

/// Whom an empty voter waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Hold {
    /// A voter that has sent nothing, while no candidate needs witnesses. The absent voter may not
    /// exist yet, so the wait is short.
    ForAbsent,
    /// A voter that is loading its files, for as long as it is reachable, or a missing witness.
    ForData,
}

impl Election {
    /// Begins or ends a hold. Each change starts the wait anew.
    pub fn set_hold(&mut self, hold: Option<Hold>, ctx: ElectionContext<'_>) {
        if core::mem::replace(&mut self.hold, hold) == hold {
            return;
        }

        let Some(search) = self.take_search() else { return };
        if hold.is_none() {
            self.end_hold(search, ctx);
            return;
        }

        let search = Search { is_holding: true, hold_ends_ms: None, decide_at_ms: None, ..search };
        if search.vote == search.own {
            self.try_decide(search, ctx);
        } else {
            // A vote that is cast for another candidate can be withdrawn only by a new round.
            self.start_next_round(search, ctx);
        }
    }

    /// Starts the wait for an absent voter, once a quorum could elect a leader without it.
    pub(super) fn schedule_end_of_hold(&self, search: &mut Search, ctx: ElectionContext<'_>) {
        let takes_part = |voter| search.tally.get(voter).is_some();
        if self.hold == Some(Hold::ForAbsent) && ctx.config.is_election_quorum(takes_part) {
            let wait_ms = self.timeouts.settle_ms * ABSENT_SETTLE_FACTOR;
            search.hold_ends_ms.get_or_insert(ctx.now_ms + wait_ms);
        }
    }

    /// Adopts the best vote that has arrived meanwhile. The broadcast also has the voters with a
    /// leader repeat their replies.
    pub(super) fn end_hold(&mut self, search: Search, ctx: ElectionContext<'_>) {
        let mut search = Search { is_holding: false, hold_ends_ms: None, ..search };
        let best = self.best_received_vote(&search, ctx);
        self.propose(&mut search, best, ctx);
        self.try_decide(search, ctx);
    }

    fn best_received_vote(&self, search: &Search, ctx: ElectionContext<'_>) -> Vote {
        let mut best = search.vote;
        for voter in ctx.config.voters() {
            let Some(&notification) = search.tally.get(voter) else { continue };
            let is_heard =
                self.reachability.hears_candidate(voter, notification, self.round, &search.tally);
            if notification.state == State::Looking
                && is_heard
                && !self.reachability.is_lost(voter)
                && search.prefers(notification.vote, best, ctx)
            {
                best = notification.vote;
            }
        }
        best
    }
}
