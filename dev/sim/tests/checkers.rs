//! Tests of the checkers. Each case corrupts a valid history in one way, and the checkers must
//! reject it.
//!
//! As unit tests, these would compile the whole optimized simulator a second time.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::cell::RefCell;
use std::collections::BTreeSet;

use base::{SessionId, Zxid};
use session::{Outcome, Reply, RequestId, WatchEvent};
use sim::checkers::{Violation, check};
use sim::history::operation::Operation;
use sim::history::reconfig::{Edit, Reconfig};
use sim::history::{History, SessionEvent, SessionHistory};
use sim::{Fault, MemberList, Plan, unchecked_history};
use wire::{CloseSessionTxn, ErrorCode, EventType, Limits, LogEntry, Stat, Txn, TxnHeader};

/// A valid history without faults that contains every kind of operation.
fn history() -> History {
    let history = unchecked_history(&Plan { faults: vec![], clients: 4, ..Plan::from_seed(11) });
    assert!(check(&history).expect("a valid history") > 1000);
    history
}

/// Calls `find` at each client event, and returns its first result.
fn first<T>(
    history: &mut History,
    find: impl Fn(&mut Vec<(u64, SessionEvent)>, usize) -> Option<T>,
) -> T {
    for session_history in &mut history.sessions {
        // Skip the first events, which have no history before them.
        for index in 20..session_history.events.len() {
            if let Some(found) = find(&mut session_history.events, index) {
                return found;
            }
        }
    }
    panic!("the history has no matching event");
}

/// Applies `change` to the first successful reply to a matching request.
fn corrupt_reply(history: &mut History, is_match: fn(&Operation) -> bool, change: fn(&mut Reply)) {
    first(history, |facts, index| {
        let SessionEvent::Completed(request_id, Outcome::Answered(reply)) = facts[index].1.clone()
        else {
            return None;
        };
        let asked = facts.iter().find_map(|(_, fact)| match fact {
            SessionEvent::Requested(other, operation) if *other == request_id => {
                Some(operation.clone())
            }
            _ => None,
        })?;
        if reply.err != 0 || !is_match(&asked) {
            return None;
        }
        let mut reply = reply;
        change(&mut reply);
        facts[index].1 = SessionEvent::Completed(request_id, Outcome::Answered(reply));
        Some(())
    });
}

/// Applies `change` to the first watch notification that has a zxid, passing its index.
fn event(history: &mut History, change: fn(&mut Vec<(u64, SessionEvent)>, usize, WatchEvent)) {
    first(history, |facts, index| match facts[index].1.clone() {
        SessionEvent::WatchFired(event) if event.zxid.0 > 0 => {
            change(facts, index, event);
            Some(())
        }
        _ => None,
    });
}

/// Replaces the first log entry for which `change` returns a replacement.
fn entry(
    history: &mut History,
    change: impl for<'a> Fn(&LogEntry<'a>) -> Option<(TxnHeader, Txn<'a>)>,
) {
    let found = history.log.iter().enumerate().skip(20).find_map(|(index, payload)| {
        let entry = LogEntry::decode(payload, Limits::default()).unwrap();
        let (header, txn) = change(&entry)?;
        let header = TxnHeader { op: txn.op().code(), ..header };
        let mut payload = Vec::new();
        LogEntry { header, txn, digest: None }.write(&mut payload);
        Some((index, payload))
    });
    let (index, payload) = found.expect("the log has no matching transaction");
    history.log[index] = payload;
}

/// The reply at this index, if it is for a successful setData.
fn successful_set_data(facts: &[(u64, SessionEvent)], index: usize) -> Option<(RequestId, Reply)> {
    let SessionEvent::Completed(request_id, Outcome::Answered(reply)) = &facts[index].1 else {
        return None;
    };
    let is_set = facts.iter().any(
        |(_, fact)| matches!(fact, SessionEvent::Requested(other, Operation::SetData { .. }) if other == request_id),
    );
    (is_set && reply.err == 0).then(|| (*request_id, reply.clone()))
}

fn is_get(operation: &Operation) -> bool {
    matches!(operation, Operation::GetData { .. })
}

fn is_set(operation: &Operation) -> bool {
    matches!(operation, Operation::SetData { .. })
}

fn is_create(operation: &Operation) -> bool {
    matches!(operation, Operation::Create { .. })
}

/// Adds a last session with a single request, whose reply has a very old zxid.
fn add_stale_reply(history: &mut History, operation: Operation, err: i32) {
    let reply = Reply { zxid: Zxid(1), err, body: vec![] };
    let facts = vec![
        (u64::MAX - 1, SessionEvent::Requested(RequestId(1), operation)),
        (u64::MAX, SessionEvent::Completed(RequestId(1), Outcome::Answered(reply))),
    ];
    history.sessions.push(SessionHistory { is_authenticated: false, events: facts });
}

type Corruption = (&'static str, &'static str, fn(&mut History));

const CORRUPTIONS: &[Corruption] = &[
    ("answers", "a read returns the wrong data", |history| {
        corrupt_reply(history, is_get, |reply| reply.body[5] ^= 1);
    }),
    ("answers", "a stat is wrong", |history| {
        corrupt_reply(history, is_get, |reply| *reply.body.last_mut().unwrap() ^= 1);
    }),
    ("answers", "an existing znode is reported missing", |history| {
        corrupt_reply(history, is_get, |reply| reply.err = ErrorCode::NoNode.code());
    }),
    ("answers", "a child is missing", |history| {
        corrupt_reply(
            history,
            |operation| matches!(operation, Operation::GetChildren { .. }),
            |reply| reply.body[3] ^= 1,
        );
    }),
    ("answers", "an ephemeral of the session is not listed", |history| {
        let is_match = |operation: &Operation| matches!(operation, Operation::GetEphemerals { .. });
        corrupt_reply(history, is_match, |reply| reply.body = vec![0, 0, 0, 1, 0, 0, 0, 1, b'/']);
    }),
    ("answers", "a descendant count is too high", |history| {
        corrupt_reply(
            history,
            |operation| matches!(operation, Operation::CountDescendants { .. }),
            |reply| reply.body[3] ^= 1,
        );
    }),
    ("answers", "a multiRead returns data that was never written", |history| {
        let several = |operation: &Operation| matches!(operation, Operation::MultiRead(parts) if !parts.is_empty());
        // The field after the first header is a length or an error code.
        corrupt_reply(history, several, |reply| reply.body[12] ^= 1);
    }),
    ("answers", "an applied write is reported as failed", |history| {
        corrupt_reply(history, is_set, |reply| reply.err = ErrorCode::BadVersion.code());
    }),
    ("answers", "a write gets the reply of another", |history| {
        corrupt_reply(history, is_set, |reply| *reply.body.last_mut().unwrap() ^= 1);
    }),
    ("answers", "a create returns the wrong path", |history| {
        corrupt_reply(history, is_create, |reply| reply.body[5] ^= 1);
    }),
    ("answers", "a write was acknowledged and is lost", |history| {
        entry(history, |entry| match &entry.txn {
            Txn::SetData(_) => Some((entry.header, Txn::Error(ErrorCode::BadVersion.code()))),
            _ => None,
        });
    }),
    ("answers", "a write of one session is applied for another", |history| {
        entry(history, |entry| match &entry.txn {
            txn @ Txn::SetData(_) => {
                Some((TxnHeader { session: SessionId(1), ..entry.header }, txn.clone()))
            }
            _ => None,
        });
    }),
    ("answers", "the newest states are lost", |history| {
        let half = history.log.len() / 2;
        history.log.truncate(half);
    }),
    ("order", "a session sees an older state than before", |history| {
        corrupt_reply(history, is_get, |reply| reply.zxid = Zxid(1));
    }),
    ("answers", "a valid write is rejected", |history| {
        let code = ErrorCode::BadVersion.code();
        let zxid = first(history, |facts, index| {
            let (request_id, reply) = successful_set_data(facts, index)?;
            let refused = Reply { err: code, body: vec![], ..reply };
            facts[index].1 = SessionEvent::Completed(request_id, Outcome::Answered(refused));
            Some(reply.zxid)
        });
        entry(history, |entry| {
            (entry.header.zxid == zxid).then_some((entry.header, Txn::Error(code)))
        });
    }),
    ("order", "a write is applied after a later request", |history| {
        first(history, |facts, index| {
            let (request_id, write) = successful_set_data(facts, index)?;
            let next = facts[index + 1..].iter_mut().find_map(|(_, fact)| match fact {
                SessionEvent::Completed(_, Outcome::Answered(reply)) => Some(reply),
                _ => None,
            })?;
            next.zxid = Zxid(write.zxid.0 - 1);
            facts[index].1 = SessionEvent::Completed(request_id, Outcome::ConnectionLost);
            Some(())
        });
    }),
    ("reaper", "a znode is reaped without cause", |history| {
        entry(history, |entry| match &entry.txn {
            Txn::Delete(delete) => Some((entry.header, Txn::DeleteContainer(delete.clone()))),
            _ => None,
        });
    }),
    ("acknowledged", "a write was acknowledged, and a later read does not see it", |history| {
        let operation = Operation::Exists { path: "/nothing".into(), watch: false };
        add_stale_reply(history, operation, ErrorCode::NoNode.code());
    }),
    ("acknowledged", "a sync in an ensemble misses an acknowledged write", |history| {
        history.is_standalone = false;
        add_stale_reply(history, Operation::Sync, 0);
    }),
    ("events", "an event is lost", |history| {
        event(history, |facts, index, _| drop(facts.remove(index)));
    }),
    ("events", "an event is duplicated", |history| {
        event(history, |facts, index, event| {
            facts.insert(index, (0, SessionEvent::WatchFired(event)))
        });
    }),
    ("events", "an event follows a reply that shows the change", |history| {
        first(history, |facts, index| {
            let SessionEvent::WatchFired(event) = &facts[index].1 else { return None };
            let shown = facts[index..].iter().position(|(_, fact)| match fact {
                SessionEvent::Completed(_, Outcome::Answered(reply)) => reply.zxid >= event.zxid,
                _ => false,
            })?;
            let late = facts.remove(index);
            facts.insert(index + shown, late);
            Some(())
        });
    }),
    ("events", "an event has the wrong path", |history| {
        event(history, |facts, index, event| {
            facts[index].1 =
                SessionEvent::WatchFired(WatchEvent { path: "/nothing".into(), ..event });
        });
    }),
    ("events", "an event has the wrong zxid", |history| {
        event(history, |facts, index, event| {
            facts[index].1 =
                SessionEvent::WatchFired(WatchEvent { zxid: event.zxid.next(), ..event });
        });
    }),
    ("events", "an event has no watch", |history| {
        let (kind, path) = (EventType::NodeCreated, "/nothing".into());
        history.sessions[0]
            .events
            .push((0, SessionEvent::WatchFired(WatchEvent { kind, path, zxid: Zxid(-1) })));
    }),
    ("ephemerals", "an ephemeral outlives its session", |history| {
        let owners = RefCell::new(BTreeSet::new());
        entry(history, |entry| match &entry.txn {
            // Pick a session that already owns an ephemeral node.
            Txn::Create(create)
                if create.ephemeral && !owners.borrow_mut().insert(entry.header.session) =>
            {
                let txn = Txn::CloseSession(Some(CloseSessionTxn { paths: vec![] }));
                Some((entry.header, txn))
            }
            _ => None,
        });
    }),
    ("ephemerals", "an ephemeral is created for a closed session", |history| {
        entry(history, |entry| match &entry.txn {
            txn @ Txn::Create(create) if create.ephemeral => {
                Some((TxnHeader { session: SessionId(7), ..entry.header }, txn.clone()))
            }
            _ => None,
        });
    }),
    ("once", "a write is applied twice", |history| {
        let set = history.log.iter().position(|payload| {
            let entry = LogEntry::decode(payload, Limits::default()).unwrap();
            matches!(entry.txn, Txn::SetData(_))
        });
        let set = set.unwrap();
        let again = LogEntry::decode(&history.log[set], Limits::default()).unwrap();
        let header = TxnHeader { zxid: again.header.zxid.next(), ..again.header };
        let mut payload = Vec::new();
        LogEntry { header, ..again }.write(&mut payload);
        history.log[set + 1] = payload;
    }),
    ("tree", "the final tree lacks a znode", |history| {
        let path = history.tree.keys().find(|path| path.len() == 2).unwrap().clone();
        history.tree.remove(&path);
    }),
    ("quota", "a quota count is too low", |history| {
        for (zxid, name, data) in [(1, "limits", &b""[..]), (2, "stats", b"count=0,bytes=0")] {
            let path = format!("/zookeeper/quota/a/zookeeper_{name}");
            let stat = Stat { czxid: Zxid(zxid), ..Stat::default() };
            history.tree.insert(path, (data.to_vec(), stat));
        }
    }),
    ("tree", "the final tree has the wrong data", |history| {
        history.tree.iter_mut().find(|(path, _)| path.len() == 2).unwrap().1.0.push(b'!');
    }),
];

/// Applies `change` to every reconfig request.
fn corrupt_reconfigs(history: &mut History, change: fn(&mut Reconfig)) {
    for (_, event) in history.sessions.iter_mut().flat_map(|session| &mut session.events) {
        if let SessionEvent::Requested(_, Operation::Reconfig(request)) = event {
            change(request);
        }
    }
}

/// Changes the last digit of the version in a reply with the configuration.
fn corrupt_version(reply: &mut Reply) {
    let length = i32::from_be_bytes(*reply.body.first_chunk().unwrap());
    let digit = &mut reply.body[3 + usize::try_from(length).unwrap()];
    *digit = if *digit == b'1' { b'2' } else { b'1' };
}

const RECONFIG_CORRUPTIONS: &[Corruption] = &[
    ("answers", "a reconfig returns another configuration", |history| {
        corrupt_reply(history, |it| matches!(it, Operation::Reconfig(_)), corrupt_version);
    }),
    ("reconfig", "a read returns another configuration", |history| {
        corrupt_reply(history, |it| *it == Operation::GetConfig, corrupt_version);
    }),
    ("reconfig", "a condition is ignored", |history| {
        corrupt_reconfigs(history, |request| request.if_version = Some(Zxid(7)));
    }),
    ("reconfig", "anyone may reconfigure", |history| {
        corrupt_reconfigs(history, |request| request.is_authorized = false);
    }),
    ("reconfig", "other members were requested", |history| {
        corrupt_reconfigs(history, |request| request.edit = Edit::Bulk(MemberList::new(9, 0, &[])));
    }),
    ("reconfig", "too few voters remain", |history| history.voters_min = 9),
    ("reconfig", "an epoch starts with an old configuration", |history| {
        let first = history.configs.values().next().unwrap().clone();
        history.configs.insert(1000, first);
    }),
];

#[test]
fn every_corrupted_history_is_rejected() {
    assert_rejected(&history(), CORRUPTIONS);
    assert!(CORRUPTIONS.len() >= 20);
}

#[test]
fn every_corrupted_history_of_reconfigurations_is_rejected() {
    let mut plan = Plan::for_reconfig(1);
    plan.faults.retain(|(_, fault)| matches!(fault, Fault::Operator(_)));
    let history = unchecked_history(&plan);
    check(&history).expect("a valid history");
    assert_rejected(&history, RECONFIG_CORRUPTIONS);
}

fn assert_rejected(history: &History, corruptions: &[Corruption]) {
    for (rule, what, corrupt) in corruptions {
        let mut corrupted = history.clone();
        corrupt(&mut corrupted);
        match check(&corrupted) {
            Err(Violation { rule: found, .. }) if found == *rule => {}
            other => panic!("{what}: {other:?} instead of {rule}"),
        }
    }
}
