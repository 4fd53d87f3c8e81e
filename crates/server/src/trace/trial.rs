//! Holds ACLs that are not set yet against the requests, watches and ephemerals of each session.
//!
//! A trial reports each verdict once, so its lines grow with the sessions and not with the load.

use std::collections::{BTreeMap, HashSet};
use std::iter;

use base::SessionId;
use node::{Replica, WatchType};
use parking_lot::Mutex;
use tree::{ConnId, PathCursor};
use wire::trace::{TraceLine, TrialAcl, TrialEntry, kind};
use wire::{Acl, AddWatchMode, ErrorCode, Id, Perms, WatchedKind, path};

use super::client::Client;
use super::lines::Exchange;
use super::operation::{Need, name_of, visit_operations};
use super::tracer::Scene;
use crate::memory::MemoryBudget;

/// The operations of a verdict on a watch, and on an ephemeral znode.
const WATCH: &str = "watch";
const EPHEMERAL: &str = "ephemeral";

/// One poll scans about this many paths and connections, in the core's turn.
const SCAN_WORK: usize = 2048;

/// A session, and the operation and permissions that it would be refused; none if it would pass.
type Verdict = (SessionId, Option<(&'static str, i32)>);

struct NewAcl {
    is_recursive: bool,
    /// Empty if the znodes keep their ACLs.
    entries: Vec<Acl<'static>>,
}

/// The watches and ephemerals from before the trial that are yet to be looked at.
#[derive(Default)]
struct Scan {
    /// The cursors belong to the last one.
    connections: Vec<ConnId>,
    data: PathCursor,
    children: PathCursor,
    ephemerals: PathCursor,
}

pub(super) struct Trial {
    acls: BTreeMap<String, NewAcl>,
    /// No other lock is taken while it is held.
    reported: Mutex<HashSet<Verdict>>,
    /// Only the core's turn locks it.
    scan: Mutex<Scan>,
}

impl Trial {
    pub(super) fn new(acls: Vec<TrialAcl>, connections: impl Iterator<Item = ConnId>) -> Trial {
        let entry = |it: TrialEntry| Acl { perms: it.perms, id: Id::new(it.scheme, it.name) };
        let acls = acls.into_iter().map(|TrialAcl { path, is_recursive, entries }| {
            (path, NewAcl { is_recursive, entries: entries.into_iter().map(entry).collect() })
        });

        let scan = Scan { connections: connections.collect(), ..Scan::default() };
        Trial { acls: acls.collect(), reported: Mutex::default(), scan: scan.into() }
    }

    /// The ACL that a znode would get.
    fn acl_of(&self, znode: &str) -> Option<&[Acl<'static>]> {
        let mut lineage = iter::successors(Some(znode), |path| Some(path::split(path)?.0));
        let applies = |path| self.acls.get(path).filter(|it| it.is_recursive || path == znode);
        lineage.find_map(applies).map(|it| &it.entries[..])
    }

    /// The ACLs that are set further down than `znode`, each with its path.
    fn acls_below(&self, znode: &str) -> impl Iterator<Item = (&str, &[Acl<'static>])> {
        let prefix = format!("{}/", znode.trim_end_matches('/'));
        let below = self.acls.range(prefix.clone()..);
        let below = below.take_while(move |(path, _)| path.starts_with(&prefix));
        below.map(|(path, acl)| (path.as_str(), &acl.entries[..]))
    }

    /// Returns true unless the verdict was reported before. If too many are remembered, a verdict is
    /// repeated, which at worst loses lines.
    fn is_new(&self, verdict: Verdict) -> bool {
        let mut reported = self.reported.lock();
        if reported.len() < MemoryBudget::TRACE.bytes() / size_of::<Verdict>() {
            reported.insert(verdict)
        } else {
            !reported.contains(&verdict)
        }
    }
}

impl Scan {
    /// The next slice of the last connection's watches; `None` after its last one.
    fn next_watches(&mut self, replica: &Replica) -> Option<Vec<String>> {
        let Replica { tree, watches } = replica;
        let conn = *self.connections.last()?;
        if !self.data.is_done() {
            Some(watches.with(|it| it.next_paths_of(tree, conn, &mut self.data)))
        } else if !self.children.is_done() {
            Some(watches.with(|it| it.next_parents_of(tree, conn, &mut self.children)))
        } else {
            None
        }
    }

    fn end_connection(&mut self) {
        self.connections.pop();
        *self = Scan { connections: std::mem::take(&mut self.connections), ..Scan::default() };
    }
}

impl Scene<'_> {
    pub(super) fn try_request(&self, trial: &Trial, client: &Client, exchange: &Exchange<'_>) {
        // A write may have deleted a znode whose ACL it has needed.
        let has_written = exchange.op.is_write() && exchange.reply.error == 0;
        let applies = |need: &Need<'_>| has_written || self.exists(need.znode);

        visit_operations(exchange.op, exchange.body, self.settings.limits, |operation| {
            for need in operation.needs.into_iter().flatten().filter(applies) {
                self.try_need(trial, client, name_of(operation.op), operation.path, need);
            }

            // Any other watch is set by a read, which needs the same permission.
            if let Some(watch_type @ WatchType::Persistent(_)) = operation.watch {
                self.try_watch(trial, client, operation.path, is_recursive(watch_type));
            }
        });

        self.visit_restored(exchange, |watch| {
            self.try_watch(trial, client, watch.path, is_recursive(watch.watch_type));
        });
    }

    /// Looks at a slice of what the sessions had before a trial. Returns true if more is left.
    pub(super) fn scan(
        &self,
        replica: &Replica,
        find_client: impl Fn(ConnId) -> Option<Client>,
    ) -> bool {
        let Some(trial) = &self.tracer.trial else { return false };
        let scan = &mut *trial.scan.lock();

        let mut work = 0;
        while let Some(&conn) = scan.connections.last() {
            // The scan can wait for room in the buffer, and requests cannot.
            if work >= SCAN_WORK || self.tracer.buffer.lock().has_backlog() {
                return true;
            }

            work += 1;
            let Some(client) =
                find_client(conn).filter(|it| self.tracer.selects(self.settings, it))
            else {
                scan.end_connection();
                continue;
            };

            if let Some(paths) = scan.next_watches(replica) {
                work += paths.len();
                for path in paths {
                    let kind = WatchedKind::PersistentRecursive;
                    let is_recursive =
                        replica.watches.with(|it| it.contains(self.tree, conn, &path, kind));
                    self.try_watch(trial, &client, &path, is_recursive);
                }
            } else if !scan.ephemerals.is_done() {
                let paths = self.tree.next_ephemerals(client.session, &mut scan.ephemerals);
                work += paths.len();
                paths.iter().for_each(|path| self.try_ephemeral(trial, &client, path));
            } else {
                scan.end_connection();
            }
        }
        false
    }

    /// The holder of a lock sends nothing until it releases the lock, by deleting its znode.
    fn try_ephemeral(&self, trial: &Trial, client: &Client, path: &str) {
        if let Some((parent, _)) = path::split(path) {
            let need = Need { znode: parent, perms: Perms::DELETE, is_deep: false };
            self.try_need(trial, client, EPHEMERAL, path, need);
        }
    }

    /// An event is sent only to a client that may read its znode.
    fn try_watch(&self, trial: &Trial, client: &Client, path: &str, is_recursive: bool) {
        let need = Need { znode: path, perms: Perms::READ, is_deep: is_recursive };
        if self.exists(path) {
            self.try_need(trial, client, WATCH, path, need);
        }
    }

    /// Only an existing znode gets a new ACL. One that is created later has its creator's.
    fn exists(&self, path: &str) -> bool {
        self.tree.node(path).is_some()
    }

    fn try_need(
        &self,
        trial: &Trial,
        client: &Client,
        operation: &'static str,
        path: &str,
        Need { znode, perms, is_deep }: Need<'_>,
    ) {
        let own = trial.acl_of(znode).map(|acl| (znode, acl));
        let below = is_deep.then(|| trial.acls_below(znode)).into_iter().flatten();
        let mut changed =
            own.into_iter().chain(below).filter(|(_, acl)| !acl.is_empty()).peekable();
        if changed.peek().is_none() {
            return;
        }

        let refusing = changed.find(|(_, acl)| !self.permits(acl, perms, client));

        // What is refused already does not break. The descendants of a znode may still be open.
        let is_refused_now =
            |znode| self.tree.node(znode).is_some_and(|it| !self.permits(it.acl(), perms, client));
        if refusing.is_some() && !is_deep && is_refused_now(znode) {
            return;
        }

        if trial.is_new((client.session, refusing.map(|_| (operation, perms)))) {
            self.push(client, || TraceLine {
                kind: kind::TRIAL.into(),
                operation: operation.into(),
                path: Some(self.show(path)),
                error: refusing.map_or(0, |_| ErrorCode::NoAuth.code()),
                refusals: Vec::from_iter(
                    refusing.map(|(znode, _)| self.refusal(perms, znode, &[])),
                ),
                ..TraceLine::default()
            });
        }
    }
}

fn is_recursive(watch_type: WatchType) -> bool {
    watch_type == WatchType::Persistent(AddWatchMode::PersistentRecursive)
}
