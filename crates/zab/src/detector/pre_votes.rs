//! Whether a quorum is against the leader. As in Raft's pre-vote, a learner that misses its leader
//! asks the voters first, so one slow or half-connected member causes no election.
//!
//! For example, a switch drops all traffic for two seconds. TCP retries each connection on its own
//! schedule, so two followers may hear each other before they hear their healthy leader. They
//! therefore wait about as long again before their pre-votes count.

use alloc::collections::BTreeMap;

use base::{Epoch, ServerId, mutant};

use crate::timing::Timing;
use crate::vote::{Notification, State};

/// What a voter's notification shows about this server's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stance {
    /// The voter follows that leader, or cannot help to replace it.
    Neutral,
    Suspects,
    Looks,
    /// The voter has another leader, with this epoch in its vote.
    Moved(Epoch),
}

impl Stance {
    pub(crate) fn toward(leader: ServerId, epoch: Epoch, report: Notification) -> Stance {
        let vote = report.vote;
        let is_same = (vote.leader, vote.epoch) == (leader, epoch);
        match report.state {
            State::Looking if !report.is_abstention() => Stance::Looks,
            State::Suspecting if is_same => Stance::Suspects,
            State::Following | State::Leading if !is_same && vote.epoch >= epoch => {
                Stance::Moved(vote.epoch)
            }
            State::Looking
            | State::Suspecting
            | State::Following
            | State::Leading
            | State::Observing => Stance::Neutral,
        }
    }
}

/// A voter's last notification to a server that has a leader, or is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Report {
    stance: Stance,
    at_ms: i64,
    /// The voter's pre-vote counts from this time.
    counts_from_ms: i64,
}

/// The voters' reports during one role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PreVotes {
    reports: BTreeMap<ServerId, Report>,
    /// When this server has sent its first pre-vote, until the retraction.
    suspects_since_ms: Option<i64>,
}

impl PreVotes {
    pub(crate) fn is_suspecting(&self) -> bool {
        self.suspects_since_ms.is_some()
    }

    /// Records whether this server suspects its leader. Returns true if the voters must be told.
    pub(crate) fn set_suspecting(&mut self, suspects: bool, now_ms: i64) -> bool {
        let since_ms = self.suspects_since_ms;
        self.suspects_since_ms = suspects.then_some(since_ms.unwrap_or(now_ms));
        suspects || since_ms.is_some()
    }

    pub(crate) fn record(
        &mut self,
        voter: ServerId,
        stance: Stance,
        now_ms: i64,
        timeout_ms: i64,
        timing: &Timing,
    ) {
        let counts_from_ms = self.counts_from_ms(voter, now_ms, timeout_ms, timing);
        self.reports.insert(voter, Report { stance, at_ms: now_ms, counts_from_ms });
    }

    /// A voter that answers late was cut off from this server too, so the fault may have been the
    /// network's. The leader's link may need as long again as the outage has lasted.
    fn counts_from_ms(
        &self,
        voter: ServerId,
        now_ms: i64,
        timeout_ms: i64,
        timing: &Timing,
    ) -> i64 {
        mutant!(OutageBlamedOnLeader, return now_ms);
        let Some(since_ms) = self.suspects_since_ms else { return now_ms };

        let last = self.reports.get(&voter).filter(|last| last.at_ms >= since_ms);
        let gap_ms = now_ms - last.map_or(since_ms, |last| last.at_ms);

        let outage_ms = timeout_ms + gap_ms;
        let margin_ms = timing.failover_ms.unwrap_or(0);
        let delay_ms = if gap_ms > timeout_ms / 2 { outage_ms + margin_ms } else { 0 };

        // A repeated pre-vote arrives without a gap, and must not shorten the first one's delay.
        (now_ms + delay_ms).max(last.map_or(now_ms, |last| last.counts_from_ms))
    }

    pub(crate) fn forget(&mut self, voter: ServerId) {
        self.reports.remove(&voter);
    }

    /// The voter's last stance, and when it arrived.
    pub(crate) fn last_stance(&self, voter: ServerId) -> Option<(Stance, i64)> {
        self.reports.get(&voter).map(|report| (report.stance, report.at_ms))
    }

    /// True if the voter counts against this server's leader.
    pub(crate) fn is_against(&self, voter: ServerId, now_ms: i64, timeout_ms: i64) -> bool {
        let Some(report) = self.reports.get(&voter) else { return false };

        // Pre-votes, and so their answers, are repeated at each heartbeat.
        let is_recent = now_ms - report.at_ms <= timeout_ms / 2;
        match report.stance {
            Stance::Neutral => false,
            Stance::Suspects => is_recent && now_ms >= report.counts_from_ms,
            Stance::Looks | Stance::Moved(_) => is_recent,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::FAST;

    #[test]
    fn a_report_counts_while_it_is_recent_unless_it_ends_an_outage() {
        for (stance, reported_ms, now_ms, expected) in [
            (Stance::Neutral, 0..=0, 0, false),
            (Stance::Suspects, 0..=0, 300, true),
            (Stance::Suspects, 0..=0, 301, false),
            (Stance::Looks, 0..=0, 300, true),
            (Stance::Looks, 0..=0, 301, false),
            (Stance::Moved(Epoch(2)), 0..=0, 300, true),
            (Stance::Suspects, 1400..=3900, 3900, false),
            (Stance::Suspects, 1400..=4000, 4000, true),
        ] {
            let (mut votes, voter) = (PreVotes::default(), ServerId(2));
            votes.set_suspecting(true, 0);
            for at_ms in reported_ms.step_by(100) {
                votes.record(voter, stance, at_ms, 600, &FAST);
            }
            assert_eq!(votes.is_against(voter, now_ms, 600), expected, "{stance:?} at {now_ms}");
        }
    }
}
