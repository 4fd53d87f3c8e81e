//! The oracle: an outside failure detector that authorizes one of two voters to be a quorum alone.
//!
//! Such a quorum does not intersect with that of the other voter alone. So committed transactions
//! are safe only if the oracle never authorizes both, nor one that lacks a committed transaction.
//!
//! # Invariants
//! - A voter is a quorum alone only until its authorization expires.
//! - A leader waits for a follower that is synchronized and alive, whatever the oracle says. That
//!   keeps the follower fit to be authorized next.

use super::Peer;
use super::role::Role;
use crate::election::ElectionContext;

impl<P: Clone> Peer<P> {
    /// Decides whether this server is now a quorum alone. If that has changed, repeats the
    /// decisions that wait for a quorum.
    pub(super) fn consult_oracle(&mut self, now_ms: i64) {
        let Some(partner) = self.config.oracle_partner(self.me) else { return };
        let is_authorized = self.authorized_until_ms.is_some_and(|until_ms| now_ms < until_ms);

        // If this server committed alone while its follower is alive, the follower could lack those
        // commits when the oracle authorizes it next.
        let since_ms = now_ms - self.timing.sync_ms;
        let is_followed = matches!(
            &self.role,
            Role::Leading(leader) if leader.has_live_follower(partner, since_ms)
        );

        let absence = (is_authorized && !is_followed).then_some((self.me, partner));
        if !self.config.set_lone_voter(absence) {
            return;
        }

        self.election.recount(ElectionContext { now_ms, config: &self.config });
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Leading(leader) = role {
                leader.recount(history, ctx);
            }
        });
    }
}
