//! Every answer is true of the state that its zxid names; a write is answered as of itself.

use std::collections::BTreeMap;

use base::Zxid;
use session::{Outcome, Reply, Ticket};
use wire::{
    AclResponse, ChildrenResponse, DataResponse, ErrorCode, Limits, LogEntry, MultiResult, Reader,
    Stat, Text, read_results,
};

use super::Violation;
use super::model::{Model, Node, Told, parent};
use crate::ask::Ask;
use crate::history::{Fact, History, Life};

/// An answer, with what it answers.
struct Seen<'h> {
    life: &'h Life,
    ask: &'h Ask,
    reply: &'h Reply,
}

/// The answers of a life, in their order.
fn seen(life: &Life) -> Vec<Seen<'_>> {
    let mut asked: BTreeMap<Ticket, &Ask> = BTreeMap::new();
    let mut seen = Vec::new();
    for (_, fact) in &life.facts {
        match fact {
            Fact::Asked(ticket, ask) => {
                asked.insert(*ticket, ask);
            }
            Fact::Done(ticket, Outcome::Answered(reply)) => {
                let ask = asked.remove(ticket);
                seen.extend(ask.map(|ask| Seen { life, ask, reply }));
            }
            Fact::Done(..) | Fact::Fired(_) | Fact::Changed(_) => {}
        }
    }
    seen
}

/// The number of answers, and what the log has made.
pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(usize, Model), Violation> {
    let mut answers: Vec<Seen<'_>> = history.lives.iter().flat_map(seen).collect();
    answers.sort_by_cached_key(|seen| (seen.reply.zxid, !seen.ask.is_write()));
    let count = answers.len();
    let mut answers = answers.into_iter().peekable();
    let mut model = Model::new();
    while let Some(seen) = answers.next_if(|seen| seen.reply.zxid.0 == 0) {
        judge_read(&model, &seen)?;
    }
    let mut last = Zxid::ZERO;
    for entry in log {
        let (header, next) = (&entry.header, entry.header.zxid);
        if !next.follows(last) {
            return Err(Violation::new("log", format!("{next} follows {last}")));
        }
        last = next;
        let zxid = next.0;
        // The write that is this transaction comes first: see above.
        let write = answers.peek().filter(|seen| seen.reply.zxid.0 == zxid && seen.ask.is_write());
        let verdict = write.and_then(|seen| model.verdict(seen.ask, seen.life.is_friend));
        let told = model.apply(entry)?;
        if let Some((seen, verdict)) = answers.peek().zip(verdict)
            && told.refusal() != verdict
        {
            return Err(wrong(seen, &format!("{told:?}, which should be {verdict}")));
        }
        while let Some(seen) = answers.next_if(|seen| seen.reply.zxid.0 == zxid) {
            if !seen.ask.is_write() {
                judge_read(&model, &seen)?;
            } else if seen.life.session() != Some(header.session) {
                return Err(wrong(&seen, &format!("the write of {}", header.session)));
            } else if answer_to_write(&seen).as_ref() != Some(&told) {
                return Err(wrong(&seen, &format!("{told:?}")));
            }
        }
    }
    match answers.next() {
        Some(seen) => Err(wrong(&seen, "a state that is lost")),
        None => Ok((count, model)),
    }
}

fn wrong(seen: &Seen<'_>, expected: &str) -> Violation {
    let Seen { ask, reply, .. } = seen;
    let what = format!("{ask} was answered {reply:?}; the log says {expected}");
    Violation::new("answers", what)
}

fn answer_to_write(seen: &Seen<'_>) -> Option<Told> {
    let Reply { err, body, .. } = seen.reply;
    if *err != 0 {
        return Some(Told::Failed(*err));
    }
    let mut input = Reader::new(body, Limits::default());
    Some(match seen.ask {
        Ask::Create { .. } => {
            let path: Text<'_> = input.read().ok()?;
            Told::Created(path.into_owned(), input.read().ok()?)
        }
        Ask::SetData { .. } | Ask::SetAcl { .. } => Told::Set(input.read().ok()?),
        Ask::Delete { .. } => Told::Deleted,
        Ask::Multi(_) => {
            Told::Multi(read_results(&mut input).ok()?.iter().map(Told::part).collect())
        }
        _ => return None,
    })
}

/// The names of a node's children, in order.
fn names<'m>(model: &'m Model, path: &str) -> Vec<&'m str> {
    let below = model.below(path).filter(|below| parent(below) == path);
    below.filter_map(|below| Some(below.rsplit_once('/')?.1)).collect()
}

/// What a part of a multiRead must be answered.
fn part<'m>(model: &'m Model, ask: &Ask) -> MultiResult<'m> {
    let found = match ask {
        Ask::GetData { path, .. } => {
            let node = model.nodes.get(path);
            node.map(|node| MultiResult::Data(Some(&node.data), node.stat))
        }
        Ask::GetChildren { path, .. } if model.nodes.contains_key(path) => {
            let names = names(model, path).into_iter().map(Text::from).collect();
            Some(MultiResult::Children(names))
        }
        _ => None,
    };
    found.unwrap_or(MultiResult::Error(ErrorCode::NoNode.code()))
}

fn judge_multi_read(model: &Model, seen: &Seen<'_>, parts: &[Ask]) -> Result<(), Violation> {
    let results = read_results(&mut Reader::new(&seen.reply.body, Limits::default()));
    let in_order = |result| match result {
        MultiResult::Children(names) => MultiResult::Children(sorted(names)),
        other => other,
    };
    let told = results.map(|results| results.into_iter().map(in_order).collect());
    let expected: Vec<_> = parts.iter().map(|ask| part(model, ask)).collect();
    if seen.reply.err == 0 && told.as_ref() == Ok(&expected) {
        return Ok(());
    }
    Err(wrong(seen, &format!("{expected:?}")))
}

/// The session's own, in any order.
fn judge_ephemerals(model: &Model, seen: &Seen<'_>, prefix: &str) -> Result<(), Violation> {
    let session = seen.life.session();
    let is_own =
        |(_, node): &(&String, &Node)| Some(node.stat.ephemeral_owner) == session.map(|id| id.0);
    let own = model.beginning_with(prefix.to_owned()).filter(is_own);
    let expected: Vec<&str> = own.map(|(path, _)| &**path).collect();
    let told = Reader::new(&seen.reply.body, Limits::default()).read::<Vec<Text<'_>>>();
    if seen.reply.err == 0 && told.map(sorted).is_ok_and(|told| told == expected) {
        return Ok(());
    }
    Err(wrong(seen, &format!("{expected:?}")))
}

fn judge_read(model: &Model, seen: &Seen<'_>) -> Result<(), Violation> {
    let path = match seen.ask {
        Ask::Exists { path, .. }
        | Ask::GetData { path, .. }
        | Ask::GetChildren { path, .. }
        | Ask::GetAcl { path }
        | Ask::CountBelow { path } => path,
        Ask::GetEphemerals { prefix } => return judge_ephemerals(model, seen, prefix),
        Ask::MultiRead(parts) => return judge_multi_read(model, seen, parts),
        _ => return Ok(()),
    };
    let Some(node) = model.nodes.get(path) else {
        let is_right = seen.reply.err == ErrorCode::NoNode.code();
        return if is_right { Ok(()) } else { Err(wrong(seen, "that there is no such node")) };
    };
    let mut input = Reader::new(&seen.reply.body, Limits::default());
    let told = match seen.ask {
        Ask::Exists { .. } => input.read::<Stat>().ok() == Some(node.stat),
        Ask::GetData { .. } => input.read::<DataResponse<'_>>().is_ok_and(|told| {
            (told.data.unwrap_or_default(), told.stat) == (&node.data[..], node.stat)
        }),
        Ask::CountBelow { .. } => {
            let count = model.below(path).count();
            input.read::<i32>().ok().and_then(|told| usize::try_from(told).ok()) == Some(count)
        }
        Ask::GetAcl { .. } => input
            .read::<AclResponse<'_>>()
            .is_ok_and(|told| (&told.acl[..], told.stat) == (&node.rights.acl()[..], node.stat)),
        _ => {
            let children = input.read::<ChildrenResponse<'_>>().ok();
            let told = children.map(|told| sorted(told.children));
            told.is_some_and(|told| told == names(model, path))
                && input.read::<Stat>().ok() == Some(node.stat)
        }
    };
    if told && seen.reply.err == 0 { Ok(()) } else { Err(wrong(seen, &format!("{node:?}"))) }
}

fn sorted(mut names: Vec<Text<'_>>) -> Vec<Text<'_>> {
    names.sort();
    names
}
