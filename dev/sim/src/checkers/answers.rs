//! Checks each reply against the model at the reply's zxid. The reply to a write must carry the
//! zxid and the result of that write's own transaction.

use std::collections::BTreeMap;

use base::Zxid;
use session::{Outcome, Reply, RequestId};
use wire::{
    AclResponse, ChildrenResponse, DataResponse, ErrorCode, Limits, LogEntry, MultiResult, Reader,
    Stat, Text, read_results,
};

use super::model::{Model, Node, WriteResult, parent};
use super::refusals::is_refusal;
use super::{Violation, keeper};
use crate::history::operation::Operation;
use crate::history::{History, SessionEvent, SessionHistory};
use crate::model::members::MemberList;

/// A reply, with its request and session.
struct Exchange<'h> {
    session_history: &'h SessionHistory,
    operation: &'h Operation,
    reply: &'h Reply,
}

/// The replies of a session, in the order received.
fn seen<'h>(history: &History, session_history: &'h SessionHistory) -> Vec<Exchange<'h>> {
    let mut pending: BTreeMap<RequestId, &Operation> = BTreeMap::new();
    let mut seen = Vec::new();
    for (_, event) in &session_history.events {
        match event {
            SessionEvent::Requested(request_id, operation) => {
                pending.insert(*request_id, operation);
            }
            SessionEvent::Completed(request_id, Outcome::Answered(reply)) => {
                let operation =
                    pending.remove(request_id).filter(|it| !is_refusal(history, it, reply));
                seen.extend(operation.map(|operation| Exchange {
                    session_history,
                    operation,
                    reply,
                }));
            }
            SessionEvent::Completed(..)
            | SessionEvent::WatchFired(_)
            | SessionEvent::StateChanged(_) => {}
        }
    }
    seen
}

/// Replays the log and checks all replies. Returns their number and the final model.
pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(usize, Model), Violation> {
    let mut replies: Vec<Exchange<'_>> =
        history.sessions.iter().flat_map(|it| seen(history, it)).collect();
    replies.sort_by_cached_key(|seen| (seen.reply.zxid, !seen.operation.is_write()));
    let count = replies.len();
    let mut replies = replies.into_iter().peekable();
    let mut model = Model::new();
    while let Some(seen) = replies.next_if(|seen| seen.reply.zxid.0 == 0) {
        check_read(&model, &seen)?;
    }
    let mut last = Zxid::ZERO;
    for entry in log {
        let (header, next) = (&entry.header, entry.header.zxid);
        if !next.follows(last) {
            return Err(Violation::new("log", format!("{next} follows {last}")));
        }
        last = next;
        let zxid = next.0;
        let is_extended = |it: &Operation| it.is_write() && keeper::is_extended(it);
        if let Some(seen) = replies.next_if(|it| it.reply.zxid == next && is_extended(it.operation))
        {
            check_keeper_write(&model, &seen, entry)?;
        }
        // The sort above puts this transaction's write before the reads at the same zxid.
        let write =
            replies.peek().filter(|seen| seen.reply.zxid.0 == zxid && seen.operation.is_write());
        let expected_error = write.and_then(|seen| {
            model.expected_error(seen.operation, seen.session_history.is_authenticated)
        });
        let actual = model.apply(entry)?;
        if let Some((seen, expected_error)) = replies.peek().zip(expected_error)
            && actual.error_code() != expected_error
        {
            return Err(mismatch(seen, &format!("{actual:?}, which should be {expected_error}")));
        }
        while let Some(seen) = replies.next_if(|seen| seen.reply.zxid.0 == zxid) {
            if !seen.operation.is_write() {
                check_read(&model, &seen)?;
            } else if seen.session_history.session() != Some(header.session) {
                return Err(mismatch(&seen, &format!("a write by session {}", header.session)));
            } else if decode_write_result(&seen).as_ref() != Some(&actual) {
                return Err(mismatch(&seen, &format!("{actual:?}")));
            }
        }
    }
    match replies.next() {
        Some(seen) => Err(mismatch(&seen, "that its zxid does not exist")),
        None => Ok((count, model)),
    }
}

fn check_keeper_write(
    model: &Model,
    seen: &Exchange<'_>,
    entry: &LogEntry<'_>,
) -> Result<(), Violation> {
    let Exchange { session_history, operation, reply } = seen;
    let expected =
        keeper::expected_reply(model, operation, session_history.is_authenticated, entry);
    let is_own = session_history.session() == Some(entry.header.session);
    match expected {
        Some((err, body)) if is_own && err == reply.err && body == reply.body => Ok(()),
        _ => Err(mismatch(seen, &format!("{entry:?}, and the model {expected:?}"))),
    }
}

fn mismatch(seen: &Exchange<'_>, expected: &str) -> Violation {
    let Exchange { operation, reply, .. } = seen;
    let what = format!("{operation} returned {reply:?}; the log says {expected}");
    Violation::new("answers", what)
}

fn decode_write_result(seen: &Exchange<'_>) -> Option<WriteResult> {
    let Reply { err, body, .. } = seen.reply;
    if *err != 0 {
        return Some(WriteResult::Failed(*err));
    }
    let mut input = Reader::new(body, Limits::default());
    Some(match seen.operation {
        Operation::Create { .. } => {
            let path: Text<'_> = input.read().ok()?;
            WriteResult::Created(path.into_owned(), input.read().ok()?)
        }
        Operation::SetData { .. } | Operation::SetAcl { .. } => {
            WriteResult::Set(input.read().ok()?)
        }
        Operation::Delete { .. } => WriteResult::Deleted,
        Operation::Reconfig(_) => {
            let DataResponse { data, stat } = input.read().ok()?;
            WriteResult::Reconfigured(MemberList::parse(data?), stat.mzxid)
        }
        Operation::Multi(_) => WriteResult::Multi(
            read_results(&mut input).ok()?.iter().map(WriteResult::from_multi_result).collect(),
        ),
        _ => return None,
    })
}

/// The sorted names of a node's children.
fn names<'m>(model: &'m Model, path: &str) -> Vec<&'m str> {
    let below = model.descendants(path).filter(|below| parent(below) == path);
    below.filter_map(|below| Some(below.rsplit_once('/')?.1)).collect()
}

/// The expected result of one operation of a multiRead.
fn part<'m>(model: &'m Model, operation: &Operation) -> MultiResult<'m> {
    let found = match operation {
        Operation::GetData { path, .. } => {
            let node = model.nodes.get(path);
            node.map(|node| MultiResult::Data(Some(&node.data), node.stat))
        }
        Operation::GetChildren { path, .. } if model.nodes.contains_key(path) => {
            let names = names(model, path).into_iter().map(Text::from).collect();
            Some(MultiResult::Children(names))
        }
        _ => None,
    };
    found.unwrap_or(MultiResult::Error(ErrorCode::NoNode.code()))
}

fn check_multi_read(
    model: &Model,
    seen: &Exchange<'_>,
    parts: &[Operation],
) -> Result<(), Violation> {
    let results = read_results(&mut Reader::new(&seen.reply.body, Limits::default()));
    let in_order = |result| match result {
        MultiResult::Children(names) => MultiResult::Children(sorted(names)),
        other => other,
    };
    let actual = results.map(|results| results.into_iter().map(in_order).collect());
    let expected: Vec<_> = parts.iter().map(|operation| part(model, operation)).collect();
    if seen.reply.err == 0 && actual.as_ref() == Ok(&expected) {
        return Ok(());
    }
    Err(mismatch(seen, &format!("{expected:?}")))
}

/// The reply must list exactly the session's ephemerals with the prefix, in any order.
fn check_ephemerals(model: &Model, seen: &Exchange<'_>, prefix: &str) -> Result<(), Violation> {
    let session = seen.session_history.session();
    let is_own =
        |(_, node): &(&String, &Node)| Some(node.stat.ephemeral_owner) == session.map(|id| id.0);
    let own = model.with_prefix(prefix.to_owned()).filter(is_own);
    let expected: Vec<&str> = own.map(|(path, _)| &**path).collect();
    let actual = Reader::new(&seen.reply.body, Limits::default()).read::<Vec<Text<'_>>>();
    if seen.reply.err == 0 && actual.map(sorted).is_ok_and(|actual| actual == expected) {
        return Ok(());
    }
    Err(mismatch(seen, &format!("{expected:?}")))
}

fn check_read(model: &Model, seen: &Exchange<'_>) -> Result<(), Violation> {
    let path = match seen.operation {
        Operation::Exists { path, .. }
        | Operation::GetData { path, .. }
        | Operation::GetChildren { path, .. }
        | Operation::GetAcl { path }
        | Operation::CountDescendants { path } => path,
        Operation::GetEphemerals { prefix } => return check_ephemerals(model, seen, prefix),
        Operation::MultiRead(parts) => return check_multi_read(model, seen, parts),
        Operation::Keeper(list)
            if keeper::is_list_correct(model, list, seen.reply) != Some(true) =>
        {
            return Err(mismatch(seen, &format!("{:?}", model.nodes)));
        }
        _ => return Ok(()),
    };
    let Some(node) = model.nodes.get(path) else {
        let is_correct = seen.reply.err == ErrorCode::NoNode.code();
        return if is_correct {
            Ok(())
        } else {
            Err(mismatch(seen, "that the znode does not exist"))
        };
    };
    let mut input = Reader::new(&seen.reply.body, Limits::default());
    let actual = match seen.operation {
        Operation::Exists { .. } => input.read::<Stat>().ok() == Some(node.stat),
        Operation::GetData { .. } => input.read::<DataResponse<'_>>().is_ok_and(|actual| {
            (actual.data.unwrap_or_default(), actual.stat) == (&node.data[..], node.stat)
        }),
        Operation::CountDescendants { .. } => {
            let count = model.descendants(path).count();
            input.read::<i32>().ok().and_then(|actual| usize::try_from(actual).ok()) == Some(count)
        }
        Operation::GetAcl { .. } => input.read::<AclResponse<'_>>().is_ok_and(|actual| {
            (&actual.acl[..], actual.stat) == (&node.permissions.acl()[..], node.stat)
        }),
        _ => {
            let children = input.read::<ChildrenResponse<'_>>().ok();
            let actual = children.map(|actual| sorted(actual.children));
            actual.is_some_and(|actual| actual == names(model, path))
                && input.read::<Stat>().ok() == Some(node.stat)
        }
    };
    if actual && seen.reply.err == 0 { Ok(()) } else { Err(mismatch(seen, &format!("{node:?}"))) }
}

fn sorted(mut names: Vec<Text<'_>>) -> Vec<Text<'_>> {
    names.sort();
    names
}
