//! The `rookeeper undo` commands that follow a listing.

use std::collections::HashMap;

use base::{SessionId, Zxid};
use command::{Suggestion, eprint_line};
use inspect::history::{Cause, Change, Depth, Operation, show_time};

/// Deletes of one session belong together unless it pauses for this long.
const PAUSE_MS: i64 = 10_000;

/// The number of sessions that are followed at a time.
const SESSIONS_MAX: usize = 10_000;

/// The number of large deletions that get a command. A queue's consumer can outdo an accident.
const LARGEST_MAX: usize = 3;

/// Deletes of one client.
#[derive(Clone)]
struct Deletion {
    /// The root of the smallest subtree that has them all.
    root: String,
    first: Zxid,
    last_ms: i64,
    count: u64,
}

#[derive(Default)]
pub(super) struct UndoHints {
    open: HashMap<SessionId, Deletion>,
    /// The largest first, each with another root.
    largest: Vec<Deletion>,
    last: Option<Change>,
    /// The root of the smallest subtree that has all changes of the last transaction.
    last_root: String,
    last_has_create: bool,
}

impl UndoHints {
    pub(super) fn add(&mut self, change: Change) {
        let Change { session, zxid, time_ms, ref path, .. } = change;
        let is_by_client = matches!(change.cause, Cause::Request | Cause::Multi);
        if !is_by_client
            || change.is_ephemeral
            || path.ends_with(ops::undo::INTERIM_CHILD)
            || path.split('/').nth(1) == Some("zookeeper")
        {
            return;
        }

        if change.operation == Operation::Delete {
            // A loop in a script has a session for each delete, with the same request number.
            let in_loop = self
                .last
                .as_ref()
                .filter(|it| (it.operation, it.cxid) == (change.operation, change.cxid));
            let open = self.open.remove(&session).or_else(|| self.open.remove(&in_loop?.session));
            let open = open.filter(|it| time_ms.saturating_sub(it.last_ms) < PAUSE_MS);
            let mut deletion = open.unwrap_or_else(|| Deletion {
                root: path.clone(),
                first: zxid,
                last_ms: 0,
                count: 0,
            });

            widen(&mut deletion.root, path);
            deletion.last_ms = time_ms;
            deletion.count += 1;
            self.rank(&deletion);

            if self.open.len() == SESSIONS_MAX {
                self.open.clear();
            }
            self.open.insert(session, deletion);
        }

        if self.last.as_ref().is_none_or(|it| it.zxid != zxid) {
            self.last_root.clone_from(path);
            self.last_has_create = false;
        }
        widen(&mut self.last_root, path);
        self.last_has_create |= change.operation == Operation::Create;
        self.last = Some(change);
    }

    fn rank(&mut self, deletion: &Deletion) {
        let is_rival = |it: &Deletion| it.root == deletion.root;
        self.largest.retain(|it| {
            it.first != deletion.first && !(is_rival(it) && it.count <= deletion.count)
        });
        if !self.largest.iter().any(is_rival) {
            let place = self.largest.partition_point(|it| it.count > deletion.count);
            self.largest.insert(place, deletion.clone());
            self.largest.truncate(LARGEST_MAX);
        }
    }

    pub(super) fn print(&self, depth: Depth, options: &[String]) {
        let suggest = |purpose: &str, path: &str, zxid: Zxid, flag: Option<&str>| {
            let undo = Suggestion::new("rookeeper undo").arg(path).arg("--before").arg(zxid);
            eprint_line(&format!("to {purpose}:\n  {}", undo.args(flag).args(options)));
        };

        let Some(last) = &self.last else { return };
        let latest = self.open.get(&last.session).filter(|_| last.operation == Operation::Delete);
        let unranked = latest.filter(|it| self.largest.iter().all(|other| other.first != it.first));
        for Deletion { root, first, last_ms, count } in self.largest.iter().chain(unranked) {
            let deletes =
                if *count == 1 { "delete at".into() } else { format!("{count} deletes up to") };
            suggest(
                &format!("undo the {deletes} {}", show_time(*last_ms)),
                root,
                *first,
                Some("--missing-only"),
            );
        }

        if latest.is_none() {
            let purpose = "return this whole subtree to before the last change; the path and zxid \
                           of any row work too";
            suggest(purpose, &self.last_root, last.zxid, self.last_has_create.then_some("--prune"));
        }

        if !self.largest.is_empty() && depth == Depth::Node {
            eprint_line(
                "note: children are deleted before their parent; --recursive includes them",
            );
        }
    }
}

/// Makes `root` the root of the smallest subtree that also has `path`.
fn widen(root: &mut String, path: &str) {
    let shared = root.split('/').zip(path.split('/')).take_while(|(a, b)| a == b);
    root.truncate(shared.map(|(name, _)| name.len() + 1).sum::<usize>().max(2) - 1);
}
