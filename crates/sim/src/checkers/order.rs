//! Time goes one way: a session never sees an older state than before, nor one from before a write that it had
//! asked for; and whoever asks for a sync sees whatever anybody saw before. Of one server everybody does, sync or not.

use std::collections::{BTreeMap, HashMap};

use session::{Outcome, Ticket};
use wire::{LogEntry, Txn};

use super::Violation;
use crate::ask::Ask;
use crate::history::{Fact, History};

pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(), Violation> {
    for life in &history.lives {
        let mut seen = 0;
        for (_, fact) in &life.facts {
            if let Fact::Done(ticket, Outcome::Answered(reply)) = fact {
                if reply.zxid.0 < seen {
                    let what = format!("{ticket:?} shows {} after {seen:#x}", reply.zxid);
                    return Err(Violation::new("order", what));
                }
                seen = reply.zxid.0;
            }
        }
    }
    first_in_first_out(history, &written(log))?;
    acknowledged(history)
}

/// A write may be carried out although its answer was lost; then it comes before all that was asked for later.
fn first_in_first_out(history: &History, written: &HashMap<&[u8], i64>) -> Result<(), Violation> {
    for life in &history.lives {
        let mut asked: BTreeMap<Ticket, &Ask> = BTreeMap::new();
        // Of each lost write that was carried out: its ticket, and its transaction.
        let mut lost: Vec<(Ticket, i64)> = Vec::new();
        for (_, fact) in &life.facts {
            match fact {
                Fact::Asked(ticket, ask) => {
                    asked.insert(*ticket, ask);
                }
                Fact::Done(ticket, Outcome::ConnectionLost) => {
                    let data = asked.remove(ticket).and_then(Ask::data);
                    let zxid = data.and_then(|data| written.get(data.as_bytes()));
                    lost.extend(zxid.map(|zxid| (*ticket, *zxid)));
                }
                Fact::Done(ticket, Outcome::Answered(reply)) => {
                    asked.remove(ticket);
                    // Later answers show no less.
                    lost.retain(|(_, at)| *at > reply.zxid.0);
                    let earlier = lost.iter().find(|(lost, _)| lost < ticket);
                    if let Some((lost, at)) = earlier {
                        let what = format!(
                            "{ticket:?} shows {}, though {lost:?} was asked before, and done at {at:#x}",
                            reply.zxid
                        );
                        return Err(Violation::new("order", what));
                    }
                }
                Fact::Done(..) | Fact::Fired(_) | Fact::Changed(_) => {}
            }
        }
    }
    Ok(())
}

/// In which transaction all data was written; each is like no other.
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

fn acknowledged(history: &History) -> Result<(), Violation> {
    let numbered = history.lives.iter().enumerate();
    let mut facts: Vec<(u64, usize, &Fact)> = numbered
        .flat_map(|(life, facts)| facts.facts.iter().map(move |(at, fact)| (*at, life, fact)))
        .collect();
    facts.sort_by_key(|(at, ..)| *at);
    // The newest state that anybody had seen when each request was made.
    let mut floors: BTreeMap<(usize, Ticket), i64> = BTreeMap::new();
    let (mut newest, mut newest_at) = (0, 0);
    let mut before = 0;
    for (at, life, fact) in facts {
        if at > newest_at {
            (before, newest_at) = (newest, at);
        }
        match fact {
            Fact::Asked(ticket, ask) => {
                if history.is_alone || matches!(ask, Ask::Sync) {
                    floors.insert((life, *ticket), before);
                }
            }
            Fact::Done(ticket, Outcome::Answered(reply)) => {
                let floor = floors.remove(&(life, *ticket)).unwrap_or(0);
                if reply.zxid.0 < floor {
                    let what = format!(
                        "{ticket:?} shows {}, though {floor:#x} was seen before it was made",
                        reply.zxid
                    );
                    return Err(Violation::new("acknowledged", what));
                }
                newest = newest.max(reply.zxid.0);
            }
            Fact::Done(..) | Fact::Fired(_) | Fact::Changed(_) => {}
        }
    }
    Ok(())
}
