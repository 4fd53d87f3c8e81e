//! Polls the traces of all members (C-258), and merges their lines.
//!
//! Each member has at most one request in flight, and a round does not wait for a slow one. So a
//! member that hangs holds up no other.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use rookeeper_client::SessionId;
use rookeeper_client::admin::{AdminReply, AdminRequest};
use tokio::time::{Instant, sleep_until, timeout_at};
use wire::trace::{SESSION_ENDED, TraceFilter, TraceLine, TracePage, kind};
use wire::{Limits, Reader};

use super::link::LinkError;
use super::survey::{Problem, Surveyor};
use super::trace_row::TraceRow;
use crate::members::Row;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often a member that is not traced is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The ends of so many sessions are remembered, because several members report each.
const ENDED_MAX: usize = 1 << 16;

/// What has arrived since the last batch.
#[derive(Default)]
pub struct TraceBatch {
    /// The lines, in the order of the members' clocks.
    pub rows: Vec<TraceRow>,
    /// What is missing from now on, or was lost. An outage is reported once.
    pub problems: Vec<Problem>,
    /// The members that are traced again after an outage.
    pub recoveries: Vec<Problem>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Stopped,
    Running {
        cursor: i64,
        lost: i64,
    },
    /// The member would refuse again.
    Refused,
}

/// The trace on one member.
struct Feed {
    member: Row,
    stage: Stage,
    is_busy: bool,
    /// The time before which no request is sent.
    backoff_until: Instant,
    /// All lines from before this time have arrived.
    caught_up: Option<Instant>,
    /// True from a failed request until a successful one.
    has_failed: bool,
    is_reported: bool,
}

impl Feed {
    fn is_traced(&self) -> bool {
        matches!(self.stage, Stage::Running { .. }) && !self.is_reported
    }
}

enum Event {
    /// The reply to the request that the feed with this index has sent at this time.
    Reply(usize, Instant, Result<AdminReply, LinkError>),
    Members(Vec<Row>),
}

/// A trace on all members. It ends with the sessions of its [`Surveyor`].
pub struct Trace<'s> {
    surveyor: &'s Surveyor,
    filter: TraceFilter,
    only_member: Option<i64>,
    /// False if only some members are wanted, or the list cannot be read.
    follows_members: bool,
    feeds: Vec<Feed>,
    in_flight: FuturesUnordered<LocalBoxFuture<'s, Event>>,
    next_round: Instant,
    /// When the members may be looked up again; `None` while they are.
    next_lookup: Option<Instant>,
    /// True from a page that names an unknown member until the next lookup.
    has_new_member: bool,
    /// The members that have joined since the start.
    joined: HashSet<i64>,
    is_refused: bool,
    is_cut_short: bool,
    ended: HashSet<SessionId>,
    batch: TraceBatch,
}

impl Surveyor {
    /// Starts a trace on all members, or only on one. It returns once each has answered.
    pub async fn trace(&self, filter: TraceFilter, only_member: Option<i64>) -> Trace<'_> {
        let members = self.members().await;
        let rows = self.inspector.survey(&members).await;

        let mut trace = Trace {
            surveyor: self,
            filter,
            only_member,
            follows_members: members.is_complete && only_member.is_none(),
            feeds: Vec::new(),
            in_flight: FuturesUnordered::new(),
            next_round: Instant::now(),
            next_lookup: Some(Instant::now() + RETRY_INTERVAL),
            has_new_member: false,
            joined: HashSet::new(),
            is_refused: false,
            is_cut_short: false,
            ended: HashSet::new(),
            batch: TraceBatch::default(),
        };
        trace.batch.problems.extend(Problem::of_unlisted(&members, &rows));
        trace.handle_members(rows);

        // Each of these requests has a deadline.
        trace.send_requests();
        while let Some(event) = trace.in_flight.next().await {
            trace.handle_event(event);
        }
        trace
    }
}

impl Trace<'_> {
    /// The number of members that are traced now, and of all that should be.
    #[must_use]
    pub fn coverage(&self) -> (usize, usize) {
        (self.feeds.iter().filter(|feed| feed.is_traced()).count(), self.feeds.len())
    }

    /// True if a member has answered that it will not be traced.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// True if a member that can trace has missed something, so that another attempt may see more.
    pub(super) fn is_cut_short(&self) -> bool {
        self.is_cut_short
    }

    /// Takes what has arrived, without waiting.
    pub fn take(&mut self) -> TraceBatch {
        self.batch.rows.sort_by_key(|row| row.time_ms);
        std::mem::take(&mut self.batch)
    }

    /// Waits for the next round, whose batch may be empty. Dropping the future loses nothing.
    pub async fn next(&mut self) -> TraceBatch {
        self.run_round().await;
        self.take()
    }

    /// Fetches the lines up to now. A member that does not deliver them in time is a problem.
    pub async fn finish(&mut self) -> TraceBatch {
        let end = Instant::now();
        let is_behind = |feed: &Feed| feed.is_traced() && feed.caught_up.is_none_or(|it| it < end);

        self.next_round = end;
        while self.feeds.iter().any(is_behind) && end.elapsed() < self.surveyor.inspector.timeout {
            self.run_round().await;
        }

        let late = LinkError::Unavailable("its last lines have not arrived in time".into());
        for feed in self.feeds.iter().filter(|feed| is_behind(feed)) {
            self.is_cut_short = true;
            self.batch.problems.push(Problem::new(&feed.member, &late));
        }
        self.take()
    }

    async fn run_round(&mut self) {
        sleep_until(self.next_round).await;
        let deadline = Instant::now() + POLL_INTERVAL;
        self.next_round = deadline;

        self.send_requests();
        self.look_up_members();

        // A member with a backlog moves `next_round` forward, and must not wait for one that hangs.
        while let Ok(Some(event)) = timeout_at(self.next_round, self.in_flight.next()).await {
            self.handle_event(event);
        }
    }

    fn send_requests(&mut self) {
        let now = Instant::now();
        for (index, feed) in self.feeds.iter_mut().enumerate() {
            let request = match feed.stage {
                _ if feed.is_busy || now < feed.backoff_until => continue,
                Stage::Refused => continue,
                Stage::Stopped => AdminRequest::StartTrace { filter: self.filter.clone() },
                Stage::Running { cursor, .. } => AdminRequest::PollTrace { cursor },
            };

            feed.is_busy = true;
            let link = self.surveyor.link(&feed.member);
            let asking = async move { link?.ask(request).await };
            self.in_flight.push(asking.map(move |it| Event::Reply(index, now, it)).boxed_local());
        }
    }

    /// Asks who the members are, if one is new or was down. A lookup opens sessions, which a trace
    /// would show, so there is none without a reason.
    fn look_up_members(&mut self) {
        let is_needed =
            self.has_new_member || self.feeds.iter().any(|it| it.member.error.is_some());
        if !is_needed || self.next_lookup.take_if(|at| *at <= Instant::now()).is_none() {
            return;
        }

        let surveyor = self.surveyor;
        if std::mem::take(&mut self.has_new_member) {
            surveyor.members.expire_soon();
        }
        let asking = async move { surveyor.inspector.survey(&*surveyor.members().await).await };
        self.in_flight.push(asking.map(Event::Members).boxed_local());
    }

    fn handle_event(&mut self, event: Event) {
        let (index, sent, reply) = match event {
            Event::Members(rows) => return self.handle_members(rows),
            Event::Reply(index, sent, reply) => (index, sent, reply),
        };

        self.feeds[index].is_busy = false;
        if let Err(error) = reply.and_then(|reply| self.handle_reply(index, sent, &reply)) {
            return self.handle_failure(index, &error);
        }

        let feed = &mut self.feeds[index];
        feed.has_failed = false;
        if std::mem::take(&mut feed.is_reported) {
            let news = LinkError::Unavailable("its clients are traced from now on".into());
            self.batch.recoveries.push(Problem::new(&feed.member, &news));
        }
    }

    fn handle_members(&mut self, rows: Vec<Row>) {
        let now = Instant::now();
        self.next_lookup = Some(now + RETRY_INTERVAL);

        let only = self.only_member;
        for member in rows.into_iter().filter(|row| only.is_none() || row.id == only) {
            let is_same = |it: &&mut Feed| match (it.member.id, member.id) {
                (Some(known), Some(id)) => known == id,
                _ => it.member.address == member.address,
            };

            match self.feeds.iter_mut().find(is_same) {
                Some(feed) if feed.member.error.is_some() => feed.member = member,
                Some(_) => {}
                None => self.feeds.push(Feed {
                    is_reported: member.id.is_some_and(|id| self.joined.contains(&id)),
                    member,
                    stage: Stage::Stopped,
                    is_busy: false,
                    backoff_until: now,
                    caught_up: None,
                    has_failed: false,
                }),
            }
        }
    }

    fn handle_reply(
        &mut self,
        index: usize,
        sent: Instant,
        reply: &AdminReply,
    ) -> Result<(), LinkError> {
        let feed = &mut self.feeds[index];
        let Stage::Running { lost: lost_before, .. } = feed.stage else {
            feed.stage = Stage::Running { cursor: 0, lost: 0 };
            return Ok(());
        };

        let TracePage { next, has_more, lost, members, lines } = reply.read()?;
        let decode = |line: wire::Buffer<'_>| {
            let mut input = Reader::new(line.unwrap_or_default(), Limits::new(u32::MAX, 0));
            input.read::<TraceLine<'_>>().map(|line| TraceRow::new(feed.member.id, line))
        };
        let rows: Result<Vec<_>, _> = lines.into_iter().map(decode).collect();
        let rows = rows.map_err(|error| LinkError::Unavailable(error.to_string()))?;

        feed.stage = Stage::Running { cursor: next, lost };
        if has_more {
            self.next_round = sent;
        } else {
            feed.caught_up = Some(sent);
        }
        if lost > lost_before {
            self.is_cut_short = true;
            let text = format!("{} lines were lost, as they came too fast", lost - lost_before);
            self.batch.problems.push(Problem::new(&feed.member, &LinkError::Unavailable(text)));
        }

        if self.follows_members {
            members.into_iter().for_each(|id| self.note_member(id.0));
        }
        self.add_rows(rows);
        Ok(())
    }

    /// Reports a member that is not traced yet. It may serve clients before a lookup has found it.
    fn note_member(&mut self, id: i64) {
        if self.feeds.iter().any(|feed| feed.member.id == Some(id)) {
            return;
        }

        self.has_new_member = true;
        if self.joined.insert(id) {
            let problem = Problem::general("it has joined, and its clients are not traced yet");
            self.batch.problems.push(Problem { member: Some(id), ..problem });
            self.is_cut_short = true;
        }
    }

    fn add_rows(&mut self, rows: Vec<TraceRow>) {
        if self.ended.len() >= ENDED_MAX {
            self.ended.clear();
        }

        for row in rows {
            let is_end = row.kind == kind::SESSION && row.operation == SESSION_ENDED;
            if row.session.filter(|_| is_end).is_none_or(|session| self.ended.insert(session)) {
                self.batch.rows.push(row);
            }
        }
    }

    fn handle_failure(&mut self, index: usize, error: &LinkError) {
        let feed = &mut self.feeds[index];
        let is_running = matches!(feed.stage, Stage::Running { .. });
        let is_first = !std::mem::replace(&mut feed.has_failed, true);

        let mut problem = self.surveyor.problem(&feed.member, error);
        match error {
            // The member keeps its lines while the client connects again.
            LinkError::Unavailable(_) if is_running && is_first => return,
            LinkError::NoSession => {
                feed.stage = Stage::Stopped;
                problem.error =
                    "the trace has lapsed, and an unknown number of lines is lost".into();
            }
            _ => {
                feed.backoff_until = Instant::now() + RETRY_INTERVAL;
                problem.error += "; its clients are not traced";
            }
        }

        self.is_cut_short |= is_running || *error == LinkError::TooManyTraces;
        self.is_refused |= error.is_lasting() || *error == LinkError::TooManyTraces;
        if error.is_lasting() {
            feed.stage = Stage::Refused;
        }
        if !std::mem::replace(&mut feed.is_reported, true) {
            self.batch.problems.push(problem);
        }
    }
}
