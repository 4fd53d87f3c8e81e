//! The `rookeeper undo` commands that follow a listing.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use base::{SessionId, Zxid};
use command::{Suggestion, eprint_line};
use inspect::history::{Cause, Change, Depth, Operation, show_time};

/// Deletes of one session belong together unless it pauses for this long.
const PAUSE_MS: i64 = 10_000;

/// The number of deletions that are followed at a time, and of ended ones that are kept.
const DELETIONS_MAX: usize = 10_000;

/// The number of deletions that get a command.
const HINTS_MAX: usize = 10;

/// So many sessions in a row that begin to delete with the same request number are a script's loop.
/// Two are just as likely to be two people.
const LOOP_SESSIONS_MIN: u64 = 3;

/// Deletes of one session, or of a loop of sessions.
#[derive(Clone)]
struct Deletion {
    /// The root of the smallest subtree that has them all.
    root: String,
    /// The last session, and the number of all.
    session: SessionId,
    sessions: u64,
    first: Zxid,
    last: Zxid,
    last_ms: i64,
    count: u64,
}

impl Deletion {
    fn of(change: &Change) -> Deletion {
        let Change { session, zxid, time_ms, ref path, .. } = *change;
        let root = path.clone();
        Deletion { root, session, sessions: 1, first: zxid, last: zxid, last_ms: time_ms, count: 1 }
    }

    /// Adds later deletes.
    fn extend(&mut self, later: &Deletion) {
        widen(&mut self.root, &later.root);
        self.sessions += u64::from(later.session != self.session);
        self.session = later.session;
        self.last = self.last.max(later.last);
        self.last_ms = self.last_ms.max(later.last_ms);
        self.count += later.count;
    }

    fn is_continued_at(&self, time_ms: i64) -> bool {
        time_ms.saturating_sub(self.last_ms) < PAUSE_MS
    }
}

#[derive(Default)]
pub(super) struct UndoHints {
    /// The last deletion of each session.
    open: HashMap<SessionId, Deletion>,
    ended: Vec<Deletion>,
    /// By the request number of their first delete, the latest sessions that may form a loop.
    similar: HashMap<i32, Vec<SessionId>>,
    last: Option<Change>,
    /// The root of the smallest subtree that has all changes of the last transaction.
    last_root: String,
    last_has_create: bool,
}

impl UndoHints {
    pub(super) fn add(&mut self, change: Change) {
        let Change { zxid, ref path, .. } = change;
        let is_by_client = matches!(change.cause, Cause::Request | Cause::Multi);
        if !is_by_client
            || change.is_ephemeral
            || path.ends_with(ops::undo::INTERIM_CHILD)
            || path.split('/').nth(1) == Some("zookeeper")
        {
            return;
        }

        if change.operation == Operation::Delete {
            self.add_delete(&change);
        }

        if self.last.as_ref().is_none_or(|it| it.zxid != zxid) {
            self.last_root.clone_from(path);
            self.last_has_create = false;
        }
        widen(&mut self.last_root, path);
        self.last_has_create |= change.operation == Operation::Create;
        self.last = Some(change);
    }

    fn add_delete(&mut self, change: &Change) {
        let delete = Deletion::of(change);
        let deletion = match self.open.remove(&change.session) {
            Some(mut open) if open.is_continued_at(change.time_ms) => {
                open.extend(&delete);
                open
            }
            Some(ended) => {
                self.ended.push(ended);
                delete
            }
            None => self.join_loop(delete, change.cxid),
        };

        if self.open.len() + self.ended.len() >= 2 * DELETIONS_MAX {
            self.ended.extend(self.open.drain().map(|(_, deletion)| deletion));
            self.similar.clear();
            sort_by_rank(&mut self.ended);
            self.ended.truncate(DELETIONS_MAX);
        }
        self.open.insert(change.session, deletion);
    }

    /// Takes the first delete of a session, and returns it with the loop that it continues, if any.
    fn join_loop(&mut self, first: Deletion, cxid: i32) -> Deletion {
        let similar = self.similar.entry(cxid).or_default();
        let mut earlier = similar.iter().filter_map(|session| self.open.get(session));
        if !earlier.next_back().is_some_and(|last| last.is_continued_at(first.last_ms)) {
            similar.clear();
        }

        let sessions = similar.iter().filter_map(|it| self.open.get(it)).map(|it| it.sessions);
        let is_loop = sessions.sum::<u64>() + 1 >= LOOP_SESSIONS_MIN;
        let joined = if is_loop { std::mem::take(similar) } else { Vec::new() };
        similar.push(first.session);

        let parts = joined.iter().filter_map(|session| self.open.remove(session));
        let whole = parts.chain([first]).reduce(|mut whole, part| {
            whole.extend(&part);
            whole
        });
        whole.expect("the new delete is a part")
    }

    /// The deletions that get a command, and the number of the others.
    fn select(&self) -> (Vec<Deletion>, usize) {
        let mut all: Vec<Deletion> = self.ended.iter().chain(self.open.values()).cloned().collect();
        sort_by_rank(&mut all);

        // The last change is the most likely accident, however small it is.
        let last_zxid = self.last.as_ref().map(|change| change.zxid);
        if let Some(last) = all.iter().position(|it| Some(it.last) == last_zxid) {
            all.swap(last, last.min(HINTS_MAX - 1));
        }

        let omitted = all.len().saturating_sub(HINTS_MAX);
        all.truncate(HINTS_MAX);
        all.sort_by_key(|it| (Reverse(it.count), it.first));
        (all, omitted)
    }

    pub(super) fn print(&self, depth: Depth, options: &[String]) {
        let undo = |path: &str, zxid: Zxid| {
            Suggestion::new("rookeeper undo").arg(path).arg("--before").arg(zxid)
        };
        let suggest = |purpose: &str, command: Suggestion| {
            eprint_line(&format!("to {purpose}:\n  {}", command.args(options)));
        };

        let (deletions, omitted) = self.select();
        for Deletion { root, session, sessions, first, last_ms, count, .. } in &deletions {
            let deletes =
                if *count == 1 { "delete at".into() } else { format!("{count} deletes up to") };
            let purpose = format!("undo the {deletes} {}", show_time(*last_ms));
            let command = undo(root, *first).arg("--missing-only");

            if *sessions == 1 {
                suggest(&purpose, command.arg("--deleted-by").arg(session));
            } else {
                let warning = "this can also revive what other clients have deleted since";
                suggest(&format!("{purpose}, by {sessions} sessions; {warning}"), command);
            }
        }
        if omitted > 0 {
            eprint_line(
                "note: smaller deletions get no command; narrow the path or --since, or leave out \
                 --deleted-by to bring back what any session has deleted after a row's zxid",
            );
        }

        if let Some(last) = self.last.as_ref().filter(|it| it.operation != Operation::Delete) {
            let purpose = "return this whole subtree to before the last change; the path and zxid \
                           of any row work too";
            let command = undo(&self.last_root, last.zxid);
            suggest(purpose, command.args(self.last_has_create.then_some("--prune")));
        }

        if !deletions.is_empty() && depth == Depth::Node {
            eprint_line(
                "note: children are deleted before their parent; --recursive includes them",
            );
        }
    }
}

/// Puts the largest deletion of each session first, and then the others. So an application that
/// deletes much and often does not displace one person's accident.
fn sort_by_rank(deletions: &mut Vec<Deletion>) {
    deletions.sort_unstable_by_key(|it| (Reverse(it.count), Reverse(it.last)));

    let mut seen = HashSet::new();
    let others: Vec<Deletion> = deletions.extract_if(.., |it| !seen.insert(it.session)).collect();
    deletions.extend(others);
}

/// Makes `root` the root of the smallest subtree that also has `path`.
fn widen(root: &mut String, path: &str) {
    let shared = root.split('/').zip(path.split('/')).take_while(|(a, b)| a == b);
    root.truncate(shared.map(|(name, _)| name.len() + 1).sum::<usize>().max(2) - 1);
}
