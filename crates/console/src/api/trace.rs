//! The live traces of a session or a subtree, as far as a tab's credentials may see them.
//!
//! # Invariants
//! - Only the tab that started a trace can read or stop it.
//! - A trace has a surveyor of its own, because a member keeps one trace for each session. It ends
//!   with that surveyor's sessions, when it is stopped or its lease expires.
//! - A page that falls behind gets the newest lines, and the number of the others.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::SystemTime;

use ops::sessions::{Problem, Surveyor, TraceBatch, TraceFilter, TraceRow};
use ops::undo::Chroot;
use rookeeper_client::{Client, SessionId};
use serde_json::{Value, json};

use super::lease::{Lease, POLL_TIMEOUT};
use super::session::check_accepted;
use super::sessions::session_id;
use super::{Api, Arguments, Reply};
use crate::error::ApiError;

/// Half of what a member allows, so that `rookeeper trace` still works.
const TRACES_MAX: usize = 4;

/// The lines that wait for a poll, and their size as JSON.
const ROWS_MAX: usize = 500;
const ROW_BYTES_MAX: usize = 256 << 10;

/// The bound is for each member, so that the losses of one cannot displace the outage of another.
const NOTICES_MAX: usize = 3;

/// What the page learns with its next poll.
#[derive(Default)]
struct Backlog {
    /// Each with its size, the oldest first.
    rows: VecDeque<(TraceRow, usize)>,
    row_bytes: usize,
    /// The lines before `rows` that have made room.
    skipped: usize,
    /// The latest problems and recoveries, by a member's id and address. Every poll repeats them.
    notices: BTreeMap<(Option<i64>, Option<String>), VecDeque<Value>>,
    is_denied: bool,
    /// The members that are traced, and all members; `None` while the trace starts.
    coverage: Option<(usize, usize)>,
    /// True if no member has started the trace.
    has_failed: bool,
}

impl Backlog {
    fn add(&mut self, TraceBatch { rows, problems, recoveries }: TraceBatch) {
        // Measuring a line is the main cost, so those that cannot stay are not measured.
        let excess = rows.len().saturating_sub(ROWS_MAX);
        self.skipped += excess;
        if excess > 0 {
            self.skipped += std::mem::take(&mut self.rows).len();
            self.row_bytes = 0;
        }
        rows.into_iter().skip(excess).for_each(|row| self.add_row(row));

        problems.into_iter().for_each(|problem| self.add_notice(problem, false));
        recoveries.into_iter().for_each(|recovery| self.add_notice(recovery, true));
    }

    fn add_row(&mut self, row: TraceRow) {
        let bytes = serde_json::to_vec(&row).map_or(0, |text| text.len());
        self.row_bytes += bytes;
        self.rows.push_back((row, bytes));

        while (self.rows.len() > ROWS_MAX || self.row_bytes > ROW_BYTES_MAX)
            && let Some((_, bytes)) = self.rows.pop_front()
        {
            self.row_bytes -= bytes;
            self.skipped += 1;
        }
    }

    fn add_notice(&mut self, problem: Problem, is_recovery: bool) {
        let time_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let notice =
            json!({ "timeMs": time_ms, "text": problem.to_string(), "isRecovery": is_recovery });
        self.is_denied |= problem.denied;

        let notices = self.notices.entry((problem.member, problem.address)).or_default();
        if notices.len() == NOTICES_MAX {
            notices.pop_front();
        }
        notices.push_back(notice);
    }

    fn take(&mut self) -> Value {
        self.row_bytes = 0;
        json!({
            "rows": Vec::from_iter(self.rows.drain(..).map(|(row, _)| row)),
            "skipped": std::mem::take(&mut self.skipped),
            "notices": Vec::from_iter(self.notices.values().flatten()),
            "isDenied": self.is_denied,
            "coverage": self.coverage,
            "hasFailed": self.has_failed,
        })
    }
}

struct Entry {
    id: u64,
    tab: String,
    lease: Lease,
    backlog: RefCell<Backlog>,
}

impl Entry {
    /// Collects the lines of all sessions but `hidden`. Returns only if no member starts the trace.
    async fn follow(&self, surveyor: Surveyor, filter: TraceFilter, hidden: Option<SessionId>) {
        let mut trace = surveyor.trace(filter, None).await;
        let has_failed = trace.coverage().0 == 0;
        self.backlog.borrow_mut().has_failed = has_failed;

        let mut batch = trace.take();
        loop {
            batch.rows.retain(|row| hidden.is_none() || row.session != hidden);
            self.backlog.borrow_mut().add(batch);
            self.backlog.borrow_mut().coverage = Some(trace.coverage());
            if has_failed {
                return;
            }
            batch = trace.next().await;
        }
    }
}

#[derive(Default)]
pub(super) struct Traces {
    entries: Rc<RefCell<Vec<Rc<Entry>>>>,
    last_id: Cell<u64>,
}

impl Traces {
    fn start(
        &self,
        tab: &str,
        surveyor: Surveyor,
        filter: TraceFilter,
        hidden: Option<SessionId>,
    ) -> Reply {
        if self.entries.borrow().len() >= TRACES_MAX {
            let message = format!("the console runs {TRACES_MAX} traces already; stop one first");
            return Err(ApiError::new("Busy", message));
        }

        let id = self.last_id.get() + 1;
        self.last_id.set(id);
        let entry = Entry { id, tab: tab.into(), lease: Lease::new(), backlog: RefCell::default() };
        let entry = Rc::new(entry);
        self.entries.borrow_mut().push(entry.clone());

        let entries = self.entries.clone();
        tokio::task::spawn_local(async move {
            entry.lease.run(entry.follow(surveyor, filter, hidden)).await;
            entries.borrow_mut().retain(|it| it.id != id);
        });
        Ok(json!({ "trace": id }))
    }

    /// Replies with the lines since the last poll.
    pub(super) async fn poll(&self, tab: &str, id: u64) -> Reply {
        let entry = self.entries.borrow().iter().find(|it| it.id == id && it.tab == tab).cloned();
        let message = "the trace was stopped, because the console lost contact with this tab";
        let entry = entry.ok_or_else(|| ApiError::new("NoTrace", message))?;

        entry.lease.renew();
        tokio::time::sleep(POLL_TIMEOUT).await;
        Ok(entry.backlog.borrow_mut().take())
    }

    /// Stops the trace `only` of a tab, or else all of its traces.
    pub(super) fn stop(&self, tab: &str, only: Option<u64>) {
        let is_selected = |it: &mut Rc<Entry>| it.tab == tab && only.is_none_or(|id| id == it.id);
        for entry in self.entries.borrow_mut().extract_if(.., is_selected) {
            entry.lease.cancel();
        }
    }
}

impl Api {
    /// Starts a trace of the session `id`, or else of the subtree at `path`.
    pub(super) async fn start_trace(
        &self,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let only_errors = arguments.flag("onlyErrors");
        let mut filter = TraceFilter { only_errors, ..TraceFilter::default() };
        if arguments.has("id") {
            // As a filter, the id of no session would select all of them.
            let id = Some(session_id(arguments)?).filter(|id| *id != SessionId::NONE);
            filter.session = id.ok_or_else(|| ApiError::invalid("no session has the id 0"))?;
        } else {
            filter.path = Chroot::of(&self.ensemble.servers).to_server(arguments.path("path")?);
        }

        check_accepted(client).await?;

        // The tree beside a subtree's trace polls its znodes, which would bury the other clients.
        let hidden = client.status().session.filter(|own| *own != filter.session);
        self.traces.start(tab, self.cluster.surveyor(self.tabs.login(tab)), filter, hidden)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add_rows(backlog: &mut Backlog, times: std::ops::Range<i64>, path_bytes: usize) {
        let row = |time_ms| TraceRow {
            time_ms,
            member: None,
            session: None,
            address: None,
            identities: Vec::new(),
            kind: "request".into(),
            operation: "getData".into(),
            path: Some("/".repeat(path_bytes)),
            result: "ok".into(),
            measures: None,
            multi: None,
            detail: None,
            refusal: None,
            limits: Vec::new(),
        };
        backlog.add(TraceBatch { rows: times.map(row).collect(), ..TraceBatch::default() });
    }

    #[test]
    fn a_backlog_keeps_the_newest_lines_and_counts_the_others() {
        let mut backlog = Backlog::default();
        for times in [0..10, 10..1000, 1000..1100] {
            add_rows(&mut backlog, times, 1);
        }
        let reply = backlog.take();
        assert_eq!([&reply["skipped"], &reply["rows"][0]["timeMs"]], [600, 600]);
        assert_eq!(reply["rows"][ROWS_MAX - 1]["timeMs"], 1099);

        add_rows(&mut backlog, 0..10, ROW_BYTES_MAX / 4);
        let reply = backlog.take();
        assert_eq!([&reply["skipped"], &reply["rows"][0]["timeMs"]], [7, 7]);
    }

    #[test]
    fn the_losses_of_one_member_do_not_displace_the_outage_of_another() {
        let mut backlog = Backlog::default();
        for (member, error) in [(1, "down"), (2, "a"), (2, "b"), (2, "c"), (2, "d")] {
            let problem =
                Problem { member: Some(member), address: None, error: error.into(), denied: false };
            backlog.add_notice(problem, false);
        }

        let reply = backlog.take();
        let texts =
            Vec::from_iter(reply["notices"].as_array().unwrap().iter().map(|it| &it["text"]));
        assert_eq!(texts, ["server 1: down", "server 2: b", "server 2: c", "server 2: d"]);
    }
}
