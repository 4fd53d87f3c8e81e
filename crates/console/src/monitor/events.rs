//! Elections, outages and restarts, as the differences between two samples show them.

use std::collections::VecDeque;

use ops::members::Mode;
use serde_json::{Value, json};

use super::reading::{MemberName, Reading};
use super::series::RETENTION_MS;

/// The number of events that are kept, and of those that a reply has.
const EVENTS_MAX: usize = 1000;
const LISTED_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// This epoch has begun.
    Election(u64),
    /// The member has this role now.
    Role(Mode),
    /// The member has restarted between two samples.
    Restart,
    /// The member has lost its quorum and found it again between two samples.
    Rejoin,
    /// The member's tree is not the leader's.
    Diverged,
}

impl Change {
    /// What has happened to one member between two readings that are `elapsed_ms` apart.
    pub(super) fn between(before: &Reading, now: &Reading, elapsed_ms: i64) -> Vec<Change> {
        let mode = &now.srvr.mode;
        let has_new_uptime = now.has_new_uptime(before, elapsed_ms);
        // A Java member's uptime also starts anew when it only loses its leader.
        let has_restarted =
            has_new_uptime && (now.srvr.is_rookeeper() || *mode == Mode::Standalone);

        let looking_count = |reading: &Reading| reading.metrics?.looking_count;
        let has_looked = looking_count(before).is_some_and(|it| looking_count(now) > Some(it));

        let mut changes = Vec::from_iter(has_restarted.then_some(Change::Restart));
        if *mode != before.srvr.mode {
            changes.push(Change::Role(mode.clone()));
        } else if mode.is_member() && !has_restarted && (has_new_uptime || has_looked) {
            changes.push(Change::Rejoin);
        }
        changes
    }

    /// How long ago the change was, if the member that it concerns tells that.
    pub(super) fn age_ms(&self, now: &Reading) -> Option<u64> {
        let uptime_ms = now.metrics.and_then(|it| it.uptime_ms);
        match (self, &now.usage) {
            (Change::Restart | Change::Role(Mode::Standalone), _) => uptime_ms,
            (_, Some(usage)) => usage.role_ms,
            // A Java member counts its uptime from the start of its role.
            (_, None) => uptime_ms,
        }
    }
}

/// When something has happened, in milliseconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct Time {
    /// The time itself, or the latest that it can be.
    pub(super) latest_ms: i64,
    /// The time of the sample before, if no member has told the time itself.
    pub(super) earliest_ms: Option<i64>,
}

impl Time {
    /// Narrows the time between two samples to the age that a member has reported, if that fits.
    pub(super) fn narrow(self, age_ms: Option<u64>) -> Time {
        let exact_ms = age_ms.and_then(|age_ms| self.latest_ms.checked_sub_unsigned(age_ms));
        let fits = |ms: &i64| self.earliest_ms.is_some_and(|earliest_ms| earliest_ms <= *ms);
        exact_ms.filter(fits).map_or(self, |latest_ms| Time { latest_ms, earliest_ms: None })
    }
}

struct Event {
    time: Time,
    change: Change,
    /// `None` for an election whose winner was not sampled.
    member: Option<MemberName>,
}

impl Event {
    fn describe(&self) -> Value {
        let (kind, role, epoch) = match &self.change {
            Change::Election(epoch) => ("election", None, Some(epoch)),
            Change::Role(mode) => ("role", Some(mode.name()), None),
            Change::Restart => ("restart", None, None),
            Change::Rejoin => ("rejoin", None, None),
            Change::Diverged => ("diverged", None, None),
        };

        json!({
            "timeMs": self.time.latest_ms,
            "earliestMs": self.time.earliest_ms,
            "kind": kind,
            "id": self.member.as_ref().and_then(|it| it.id),
            "address": self.member.as_ref().map(|it| &it.address),
            "role": role,
            "epoch": epoch,
        })
    }
}

/// The latest events, oldest first.
#[derive(Default)]
pub(super) struct Events(VecDeque<Event>);

impl Events {
    pub(super) fn add(&mut self, time: Time, change: Change, member: Option<&MemberName>) {
        if self.0.len() == EVENTS_MAX {
            self.0.pop_front();
        }

        // The members of one sample may tell times in any order.
        let is_later = |other: &&Event| {
            other.time.earliest_ms.unwrap_or(other.time.latest_ms) > time.latest_ms
        };
        let later = self.0.iter().rev().take_while(is_later).count();
        self.0.insert(self.0.len() - later, Event { time, change, member: member.cloned() });
    }

    /// Names the winner of an election that was first seen only at its followers. Returns false
    /// if there is no such event.
    pub(super) fn name_winner(&mut self, epoch: u64, winner: &MemberName) -> bool {
        let is_open = |it: &&mut Event| it.change == Change::Election(epoch) && it.member.is_none();
        let Some(event) = self.0.iter_mut().find(is_open) else { return false };
        event.member = Some(winner.clone());
        true
    }

    pub(super) fn rename(&mut self, old: &MemberName, new: &MemberName) {
        for member in self.0.iter_mut().filter_map(|event| event.member.as_mut()) {
            if member == old {
                member.clone_from(new);
            }
        }
    }

    /// The latest events of the retention period, newest first, and the number of all.
    pub(super) fn describe(&self, now_ms: i64) -> (Value, usize) {
        let recent =
            self.0.iter().rev().filter(|event| event.time.latest_ms >= now_ms - RETENTION_MS);
        (recent.clone().take(LISTED_MAX).map(Event::describe).collect(), recent.count())
    }
}
