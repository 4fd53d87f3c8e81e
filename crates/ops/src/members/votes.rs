//! Finds members that serve, but do not vote as their own list or the leader's says.

use std::collections::BTreeSet;

use formats::finding::{Finding, Kind};

use super::{Mode, Row};

/// The ids of the voters in one member's list. Java servers name none.
pub(super) type Voters = BTreeSet<i64>;

/// The finding for a learner with the list `own`, if it needs one.
pub(super) fn check_vote(row: &Row, own: Option<&Voters>, of_leader: &Voters) -> Option<Finding> {
    let cause = match (&row.srvr.mode, row.id.map(|id| of_leader.contains(&id))) {
        (Mode::Follower, Some(false)) => {
            "it has no vote, because the leader does not list it; add it if it is new, or \
             stop it if it was removed"
        }
        (Mode::Observer, Some(true)) => "it observes, but the leader counts it as a voter",
        _ if own.is_some_and(|own| own != of_leader) => "it lists other voters than the leader",
        _ => return None,
    };
    let remedy =
        "restart the members with equal server.N lines, or change them with `rookeeper cluster`";
    Some(Finding::new(Kind::VoteDiffers, cause, remedy))
}
