//! Checks the ordering guarantees.
//!
//! - A session never sees an older state than it saw before.
//! - A session's requests take effect in FIFO order.
//! - A write is executed at most once, even if it is forwarded to several leaders.
//! - A `sync` reflects everything that any client saw before it was issued. On a standalone server,
//!   every request does.

use std::collections::{BTreeMap, HashMap};

use session::{Outcome, RequestId};
use wire::{LogEntry, Txn};

use super::{Violation, refusals};
use crate::history::operation::Operation;
use crate::history::{History, SessionEvent};

pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(), Violation> {
    for session in &history.sessions {
        let mut seen = 0;
        for (_, event) in &session.events {
            if let SessionEvent::Completed(request_id, Outcome::Answered(reply)) = event {
                if reply.zxid.0 < seen {
                    let what = format!("{request_id:?} shows {} after {seen:#x}", reply.zxid);
                    return Err(Violation::new("order", what));
                }
                seen = reply.zxid.0;
            }
        }
    }
    check_once(log)?;
    let written = written(log);
    check_fifo(history, &written)?;
    refusals::check(history, &written)?;
    check_acknowledged(history)
}

/// The simulator's clients count their xids from 1, and never reuse one in a session.
fn check_once(log: &[LogEntry<'_>]) -> Result<(), Violation> {
    let mut executed = HashMap::new();
    for header in log.iter().map(|entry| entry.header).filter(|header| header.cxid > 0) {
        if let Some(first) = executed.insert((header.session, header.cxid), header.zxid) {
            let what = format!(
                "request {} of {} is executed at {first} and at {}",
                header.cxid, header.session, header.zxid
            );
            return Err(Violation::new("once", what));
        }
    }
    Ok(())
}

/// A write may be applied although its reply was lost. It must then precede all later requests of
/// its session.
fn check_fifo(history: &History, written: &HashMap<&[u8], i64>) -> Result<(), Violation> {
    for session in &history.sessions {
        let mut pending: BTreeMap<RequestId, &Operation> = BTreeMap::new();
        // The request id and zxid of each write that was applied but whose reply was lost.
        let mut lost: Vec<(RequestId, i64)> = Vec::new();
        for (_, event) in &session.events {
            match event {
                SessionEvent::Requested(request_id, operation) => {
                    pending.insert(*request_id, operation);
                }
                SessionEvent::Completed(request_id, Outcome::ConnectionLost) => {
                    let data = pending.remove(request_id).and_then(Operation::data);
                    let zxid = data.and_then(|data| written.get(data.as_bytes()));
                    lost.extend(zxid.map(|zxid| (*request_id, *zxid)));
                }
                SessionEvent::Completed(request_id, Outcome::Answered(reply)) => {
                    pending.remove(request_id);
                    // zxids only grow, so writes that this reply reflects need no further check.
                    lost.retain(|(_, at)| *at > reply.zxid.0);
                    let earlier = lost.iter().find(|(lost, _)| lost < request_id);
                    if let Some((lost, at)) = earlier {
                        let what = format!(
                            "{request_id:?} shows {}, but the earlier request {lost:?} was applied at {at:#x}",
                            reply.zxid
                        );
                        return Err(Violation::new("order", what));
                    }
                }
                SessionEvent::Completed(..)
                | SessionEvent::WatchFired(_)
                | SessionEvent::StateChanged(_) => {}
            }
        }
    }
    Ok(())
}

/// Maps each written value, which is unique, to the zxid that wrote it.
fn written<'l>(log: &[LogEntry<'l>]) -> HashMap<&'l [u8], i64> {
    let entries = log.iter().filter_map(|entry| {
        let data = match &entry.txn {
            Txn::Create(create) | Txn::Create2(create) => create.data,
            Txn::CreateContainer(create) => create.data,
            Txn::CreateTtl(create) => create.data,
            Txn::SetData(set) => set.data,
            _ => None,
        };
        Some((data?, entry.header.zxid.0))
    });
    entries.collect()
}

fn check_acknowledged(history: &History) -> Result<(), Violation> {
    let numbered = history.sessions.iter().enumerate();
    let mut facts: Vec<(u64, usize, &SessionEvent)> = numbered
        .flat_map(|(session, facts)| {
            facts.events.iter().map(move |(at, event)| (*at, session, event))
        })
        .collect();
    facts.sort_by_key(|(at, ..)| *at);
    // For each request, the newest zxid that any client had seen when it was issued.
    let mut floors: BTreeMap<(usize, RequestId), (&Operation, i64)> = BTreeMap::new();
    let (mut newest, mut newest_at) = (0, 0);
    let mut before = 0;
    for (at, session, event) in facts {
        if at > newest_at {
            (before, newest_at) = (newest, at);
        }
        match event {
            SessionEvent::Requested(request_id, operation) => {
                if history.is_standalone || matches!(operation, Operation::Sync) {
                    floors.insert((session, *request_id), (operation, before));
                }
            }
            SessionEvent::Completed(request_id, Outcome::Answered(reply)) => {
                let floor = floors.remove(&(session, *request_id));
                let floor = floor.filter(|it| !refusals::is_refusal(history, it.0, reply));
                let floor = floor.map_or(0, |(_, floor)| floor);
                if reply.zxid.0 < floor {
                    let what = format!(
                        "{request_id:?} shows {}, but a client saw {floor:#x} before it was sent",
                        reply.zxid
                    );
                    return Err(Violation::new("acknowledged", what));
                }
                newest = newest.max(reply.zxid.0);
            }
            SessionEvent::Completed(..)
            | SessionEvent::WatchFired(_)
            | SessionEvent::StateChanged(_) => {}
        }
    }
    Ok(())
}
