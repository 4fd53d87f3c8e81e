//! Checks `reconfig` requests and reads of `/zookeeper/config` against the log.
//!
//! - Each reconfig transaction is what a request of its session makes of the configuration before.
//! - A request is refused only with an error that its arguments or the circumstances can explain.
//! - A read shows the configuration at its zxid.
//!
//! A new leader may complete a change whose transaction is lost, so the log alone does not
//! determine the configuration. Each epoch starts with the one that the history records for it.

use std::collections::BTreeMap;

use base::{SessionId, Zxid};
use session::{Outcome, Reply};
use wire::{DataResponse, ErrorCode, Limits, LogEntry, Reader, Txn};

use super::Violation;
use crate::history::operation::Operation;
use crate::history::reconfig::Reconfig;
use crate::history::{History, SessionEvent};
use crate::model::members::MemberList;

/// A reconfig request of a session.
struct Attempt<'h> {
    session: Option<SessionId>,
    request: &'h Reconfig,
    /// The newest zxid that the session had seen when it issued the request.
    seen: Zxid,
    reply: Option<&'h Reply>,
}

/// The configuration that is in force from a zxid on. It is the start of an epoch, or a reconfig.
type Timeline = BTreeMap<Zxid, MemberList>;

fn violation(what: String) -> Result<(), Violation> {
    Err(Violation::new("reconfig", what))
}

pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(), Violation> {
    let (mut attempts, reads) = collect(history);
    let mut timeline: Timeline =
        history.configs.iter().map(|(epoch, list)| (Zxid(epoch << 32), list.clone())).collect();
    for entry in log {
        let Txn::Reconfig(set) = &entry.txn else { continue };
        let (zxid, logged) = (entry.header.zxid, MemberList::parse(set.data.unwrap_or_default()));
        let current = timeline.range(..zxid).next_back().map(|(_, list)| list);
        let is_cause = |it: &Attempt<'_>| {
            let asked =
                current.and_then(|old| it.request.apply(old, history.voters_min, zxid).ok());
            (it.session == Some(entry.header.session) && it.request.is_authorized)
                && it.reply.is_none_or(|reply| reply.zxid == zxid)
                && asked == logged
        };
        // Several requests may fit: take the one with this reply, or else the oldest.
        let causes = (0..attempts.len()).filter(|index| is_cause(&attempts[*index]));
        let cause = causes.min_by_key(|index| attempts[*index].reply.is_none());
        let (Some(cause), Some(logged)) = (cause, logged.clone()) else {
            return violation(format!("no request explains {logged:?} after {current:?}"));
        };
        attempts.remove(cause);
        timeline.insert(zxid, logged);
    }
    if let Some((older, newer)) =
        timeline.values().zip(timeline.values().skip(1)).find(|(a, b)| a.version > b.version)
    {
        return violation(format!("{older} is followed by {newer}"));
    }
    attempts.iter().try_for_each(|it| check_refusal(it, &timeline, history.voters_min))?;
    reads.into_iter().try_for_each(|reply| check_read(reply, &timeline, log))
}

/// All reconfig requests, and the replies to all reads of the configuration.
fn collect(history: &History) -> (Vec<Attempt<'_>>, Vec<&Reply>) {
    let (mut attempts, mut reads) = (Vec::new(), Vec::new());
    for session_history in &history.sessions {
        let (session, mut seen) = (session_history.session(), Zxid::ZERO);
        // Each pending request of interest, with its index in `attempts` if it is a reconfig.
        let mut pending = BTreeMap::new();
        for (_, event) in &session_history.events {
            match event {
                SessionEvent::Requested(id, Operation::Reconfig(request)) => {
                    pending.insert(id, Some(attempts.len()));
                    attempts.push(Attempt { session, request, seen, reply: None });
                }
                SessionEvent::Requested(id, Operation::GetConfig) => _ = pending.insert(id, None),
                SessionEvent::Completed(id, Outcome::Answered(reply)) => {
                    seen = reply.zxid;
                    match pending.remove(id) {
                        Some(Some(attempt)) => attempts[attempt].reply = Some(reply),
                        Some(None) => reads.push(reply),
                        None => {}
                    }
                }
                _ => {}
            }
        }
    }
    (attempts, reads)
}

/// Checks the reply to a request that has not changed the configuration.
fn check_refusal(
    Attempt { request, seen, reply, .. }: &Attempt<'_>,
    timeline: &Timeline,
    voters_min: usize,
) -> Result<(), Violation> {
    let Some(Reply { zxid, err, .. }) = reply else { return Ok(()) };
    let Some((since, current)) = timeline.range(..zxid).next_back() else {
        return violation(format!("{request} is answered at {zxid}, before any configuration"));
    };
    let is_explained = match (ErrorCode::from_code(*err), request.apply(current, voters_min, *zxid))
    {
        (Some(ErrorCode::ReconfigInProgress), _) => since.counter() > 0 && seen < since,
        (error, Err(expected)) => error == Some(expected),
        (Some(ErrorCode::NewConfigNoQuorum), Ok(_)) => true,
        (error, Ok(_)) => error == Some(ErrorCode::NoAuth) && !request.is_authorized,
    };
    match is_explained {
        true => Ok(()),
        false => violation(format!("{request} returned {err} at {zxid}, with {current}")),
    }
}

fn check_read(reply: &Reply, timeline: &Timeline, log: &[LogEntry<'_>]) -> Result<(), Violation> {
    let response = Reader::new(&reply.body, Limits::default()).read::<DataResponse<'_>>();
    let shown = response.ok().and_then(|it| MemberList::parse(it.data?));
    // Until its first transaction, an epoch shows the last zxid of an earlier one.
    let next = log.get(log.partition_point(|entry| entry.header.zxid <= reply.zxid));
    let next = next.map_or(Zxid(i64::MAX), |entry| entry.header.zxid);
    let current = timeline.range(..=reply.zxid).next_back();
    let mut allowed = current.into_iter().chain(timeline.range(reply.zxid..next));
    match allowed.any(|(_, list)| Some(list) == shown.as_ref()) {
        true => Ok(()),
        false => {
            violation(format!("a read at {} shows {shown:?}; the log says {current:?}", reply.zxid))
        }
    }
}
