//! The model of ClickHouse Keeper's operations. For each part of a write it predicts the result and
//! the logged records, in the state that the earlier parts leave.

use std::collections::BTreeSet;

use session::Reply;
use wire::keeper::ListFilter;
use wire::{
    Buffer, ErrorCode, Limits, LogEntry, MultiHeader, MultiResult, OpCode, Perms, Reader, Record,
    Stat, Text, Txn,
};

use super::model::{Model, WriteResult, parent};
use crate::history::keeper::KeeperOperation;
use crate::history::operation::Operation;

/// The records of one operation, each as its type and path.
type Records = Vec<(OpCode, String)>;

fn parts(operation: &Operation) -> &[Operation] {
    if let Operation::Multi(parts) = operation { parts } else { std::slice::from_ref(operation) }
}

pub(super) fn is_extended(operation: &Operation) -> bool {
    parts(operation).iter().any(|part| matches!(part, Operation::Keeper(_)))
}

fn attempt(model: &Model, operation: &Operation, is_user: bool) -> Result<(), ErrorCode> {
    model.expected_error(operation, is_user).and_then(ErrorCode::from_code).map_or(Ok(()), Err)
}

fn predict(model: &Model, write: &KeeperOperation, is_user: bool) -> Result<Records, ErrorCode> {
    use ErrorCode::{BadVersion, NoNode, NodeExists, NotEmpty};
    let mut records = Records::new();
    match write {
        KeeperOperation::CheckNotExists(check) if attempt(model, check, is_user).is_ok() => {
            return Err(NodeExists);
        }
        KeeperOperation::CheckStat(check @ Operation::Check { path, .. }, children) => {
            attempt(model, check, is_user)?;
            if ![-1, model.nodes[path].stat.num_children].contains(children) {
                return Err(BadVersion);
            }
        }
        KeeperOperation::CreateIfNotExists(create @ Operation::Create { path, .. }) => {
            let node = model.nodes.get(path);
            let is_readable = node.is_some_and(|it| it.permissions.allows(Perms::READ, is_user));
            match attempt(model, create, is_user) {
                Err(NodeExists) => {}
                Err(ErrorCode::NoAuth) if is_readable => {}
                result => return result.map(|()| vec![(OpCode::Create, path.clone())]),
            }
        }
        KeeperOperation::TryRemove(delete @ Operation::Delete { path, .. }) => {
            match attempt(model, delete, is_user) {
                Err(NoNode | BadVersion | NotEmpty) => {}
                result => return result.map(|()| vec![(OpCode::Delete, path.clone())]),
            }
        }
        KeeperOperation::RemoveRecursive(top, limit) => {
            let is_denied = |path: &str| {
                model
                    .nodes
                    .get(path)
                    .is_some_and(|it| !it.permissions.allows(Perms::DELETE, is_user))
            };
            let found = model.nodes.contains_key(top).then_some(top.as_str());
            let paths: Vec<&str> = found.into_iter().chain(model.descendants(top)).collect();
            if !is_denied(parent(top)) && paths.len() > *limit as usize {
                return Err(NotEmpty);
            } else if is_denied(parent(top)) || paths.iter().any(|path| is_denied(path)) {
                return Err(ErrorCode::NoAuth);
            }
            records.extend(paths.into_iter().rev().map(|path| (OpCode::Delete, path.into())));
        }
        _ => {}
    }
    records.push((OpCode::Check, "/".into()));
    Ok(records)
}

/// The error code and the body of the reply to a write, in the state before its log entry. `None`
/// if that entry has other records than it must.
pub(super) fn expected_reply(
    model: &Model,
    operation: &Operation,
    is_user: bool,
    entry: &LogEntry<'_>,
) -> Option<(i32, Vec<u8>)> {
    let Txn::Multi(logged) = &entry.txn else { return None };
    let (mut model, mut logged, mut body) = (model.fork(), logged.iter(), Vec::new());
    let (parts, is_multi) = (parts(operation), matches!(operation, Operation::Multi(_)));
    for (index, part) in parts.iter().enumerate() {
        let predicted = match part {
            Operation::Keeper(write) => predict(&model, write, is_user),
            _ => attempt(&model, part, is_user).map(|()| Records::new()),
        };
        let records = match predicted.map_err(ErrorCode::code) {
            Ok(records) => records,
            Err(code) if logged.next()?.txn(Limits::default()) != Ok(Txn::Error(code)) => {
                return None;
            }
            Err(code) if is_multi => return Some((0, failed_multi(parts.len(), index, code))),
            Err(code) => return Some((code, body)),
        };
        for (op, path) in records {
            let record = logged.next().filter(|record| record.op == op.code())?;
            wire::path::leading(record.data?).filter(|it| *it == path.as_bytes())?;
            model.apply_txn(&entry.header, &record.txn(Limits::default()).ok()?).ok()?;
        }
        let Operation::Keeper(write) = part else {
            let txn = logged.next()?.txn(Limits::default()).ok()?;
            match model.apply_txn(&entry.header, &txn).ok()? {
                WriteResult::Created(path, stat) => MultiResult::Create2(path.into(), stat),
                WriteResult::Set(stat) => MultiResult::SetData(stat),
                WriteResult::Deleted => MultiResult::Delete,
                _ => return None,
            }
            .write(&mut body);
            continue;
        };
        if is_multi {
            MultiHeader { op: part.request().op.code(), done: false, err: 0 }.write(&mut body);
        }
        if let KeeperOperation::CreateIfNotExists(Operation::Create { path, .. }) = &**write {
            Text::from(path).write(&mut body);
        }
    }
    if is_multi {
        MultiResult::write_end(&mut body);
    }
    logged.next().is_none().then_some((0, body))
}

fn failed_multi(parts: usize, failed: usize, code: i32) -> Vec<u8> {
    let (mut codes, mut body) = ([vec![0; failed], vec![code]].concat(), Vec::new());
    codes.resize(parts, ErrorCode::RuntimeInconsistency.code());
    codes.into_iter().for_each(|code| MultiResult::Error(code).write(&mut body));
    MultiResult::write_end(&mut body);
    body
}

/// Whether a list is right; `None` if it cannot be decoded.
pub(super) fn is_list_correct(
    model: &Model,
    read: &KeeperOperation,
    reply: &Reply,
) -> Option<bool> {
    let (KeeperOperation::List { path, .. } | KeeperOperation::ListRecursive(path, _)) = read
    else {
        return None;
    };
    let Some(top) = model.nodes.get(path) else {
        return Some(reply.err == ErrorCode::NoNode.code());
    };
    let mut input = Reader::new(&reply.body, Limits::default());
    let listed: Vec<Text<'_>> = input.read().ok()?;
    let mut missing: BTreeSet<&str> = model.descendants(path).collect();
    let is_correct = match read {
        KeeperOperation::List { filter, with_data, .. } => {
            let passes = |it: &str| match model.nodes[it].stat.ephemeral_owner {
                0 => *filter != ListFilter::Ephemeral,
                _ => *filter != ListFilter::Persistent,
            };
            missing.retain(|it| parent(it) == path && passes(it));
            let take = |name| model.nodes.get(missing.take(&*format!("{path}/{name}"))?);
            let nodes = listed.iter().map(take).collect::<Option<Vec<_>>>()?;
            let stats: Vec<Stat> = nodes.iter().map(|node| node.stat).collect();
            let data: Vec<Buffer<'_>> = nodes.iter().map(|node| Some(&node.data[..])).collect();
            missing.is_empty()
                && input.read() == Ok(top.stat)
                && (!with_data || input.read() == Ok(stats) && input.read() == Ok(data))
        }
        KeeperOperation::ListRecursive(_, limit) => {
            let depth = |path: &str| path.matches('/').count();
            listed.len() == missing.len().min(*limit as usize)
                && listed.iter().all(|it| {
                    missing.remove(&**it) && missing.iter().all(|later| depth(later) >= depth(it))
                })
        }
        _ => false,
    };
    Some(is_correct && input.rest().is_empty())
}
