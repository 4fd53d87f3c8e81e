//! The lists of connections, sessions, watches, ephemerals, quotas and ACLs.
//!
//! A list is read in slices: each is copied under a lock, and rendered after its release. A copy of
//! a whole list of paths could be far larger than the server, because the tree shares prefixes.
//! A list is therefore no snapshot (C-192). No lock may be held while one is iterated.

use std::collections::HashMap;
use std::iter;
use std::ops::Bound;
use std::sync::Arc;

use base::SessionId;
use node::Replica;
use tree::{AclList, ConnId, PathCursor, QuotaLimits, Tree, WatchCursor};

use super::status::StatusCollector;
use crate::net::connection_handle::ConnectionHandle;

/// The connections or sessions that are copied under one hold of a lock.
const SLICE_LEN: usize = 1024;

/// Each session with its paths, in the order of the ids.
pub(super) type PathsBySession<'t> =
    Box<dyn ExactSizeIterator<Item = (SessionId, Box<dyn Iterator<Item = String> + 't>)> + 't>;

impl StatusCollector {
    /// The connections in the order in which they were accepted.
    pub(super) fn handles(&self) -> impl Iterator<Item = Arc<ConnectionHandle>> + use<> {
        let driver = self.driver.clone();
        // The ids lie in the table itself, whereas each handle costs a cache miss.
        let mut ids: Vec<ConnId> = driver.lock().clients.keys().copied().collect();
        ids.sort_unstable();
        (0..ids.len()).step_by(SLICE_LEN).flat_map(move |start| {
            let state = driver.lock();
            let slice = ids[start..].iter().take(SLICE_LEN);
            slice.filter_map(|id| state.clients.get(id).cloned()).collect::<Vec<_>>()
        })
    }

    /// The sessions that have data watches, with the paths.
    pub(super) fn watches_by_session(
        &self,
    ) -> impl Iterator<Item = (SessionId, impl Iterator<Item = String>)> {
        let mut conns: Vec<_> =
            self.handles().map(|it| (it.state.session(), it.state.id)).collect();
        // Of a session's connections, only the newest serves it.
        conns.sort_unstable_by_key(|(session, conn)| (*session, std::cmp::Reverse(*conn)));
        conns.dedup_by_key(|(session, _)| *session);

        conns.into_iter().filter(|it| it.0 != SessionId::NONE).filter_map(|(session, conn)| {
            let paths = self.paths(move |Replica { tree, watches }, cursor| {
                watches.with(|watches| watches.next_paths_of(tree, conn, cursor))
            });
            let mut paths = paths.peekable();
            paths.peek().is_some().then_some((session, paths))
        })
    }

    /// The paths that have data watches, with the sessions.
    pub(super) fn watches_by_path(&self) -> impl Iterator<Item = (String, Vec<SessionId>)> {
        let sessions = self.handles().map(|it| (it.state.id, it.state.session()));
        let sessions: HashMap<_, _> = sessions.filter(|it| it.1 != SessionId::NONE).collect();
        let mut cursor = WatchCursor::default();
        let slices = iter::from_fn(move || {
            let Replica { tree, watches } = &*self.driver.shared.replica.read();
            (!cursor.is_done()).then(|| watches.with(|it| it.next_by_path(tree, &mut cursor)))
        });
        slices.flatten().filter_map(move |(path, conns)| {
            let ids: Vec<_> = conns.iter().filter_map(|conn| sessions.get(conn).copied()).collect();
            (!ids.is_empty()).then_some((path, ids))
        })
    }

    /// The sessions that own ephemerals, with the paths.
    pub(super) fn ephemerals(&self) -> PathsBySession<'_> {
        let owners = self.by_session(|tree, start| {
            tree.ephemeral_owners_from(start).map(|id| (id, ())).take(SLICE_LEN).collect()
        });
        Box::new(owners.into_iter().map(|(id, ())| {
            let paths = self.paths(move |replica, cursor| replica.tree.next_ephemerals(id, cursor));
            (id, Box::new(paths) as _)
        }))
    }

    /// The tree's sessions with their timeouts, in the order of the ids.
    pub(super) fn known_sessions(&self) -> Vec<(SessionId, i32)> {
        self.by_session(|tree, start| tree.sessions_from(start).take(SLICE_LEN).collect())
    }

    /// Each path that has a quota, with its limits and its usage.
    pub(super) fn quotas(&self) -> impl Iterator<Item = (String, QuotaLimits, QuotaLimits)> {
        let mut last = String::new();
        // Clients choose the length of the path and of the text, so a slice is one quota.
        let slices = iter::from_fn(move || {
            let tree = &self.driver.shared.replica.read().tree;
            last = tree.quota_paths_after(&last).next()?.into();
            Some(tree.quota(&last).map(|(limits, used)| (last.clone(), limits, used)))
        });
        slices.flatten()
    }

    /// The distinct ACLs of the znodes.
    pub(super) fn acls(&self) -> impl Iterator<Item = AclList> {
        (0..).map_while(|slice| self.driver.shared.replica.read().tree.acl_slice(slice)).flatten()
    }

    fn paths(
        &self,
        read: impl Fn(&Replica, &mut PathCursor) -> Vec<String>,
    ) -> impl Iterator<Item = String> {
        let replica = &self.driver.shared.replica;
        let mut cursor = PathCursor::default();
        iter::from_fn(move || (!cursor.is_done()).then(|| read(&replica.read(), &mut cursor)))
            .flatten()
    }

    fn by_session<T>(
        &self,
        read: impl Fn(&Tree, Bound<SessionId>) -> Vec<(SessionId, T)>,
    ) -> Vec<(SessionId, T)> {
        let mut all = Vec::new();
        let mut start = Bound::Unbounded;
        loop {
            let slice = read(&self.driver.shared.replica.read().tree, start);
            let Some((last, _)) = slice.last() else { return all };
            start = Bound::Excluded(*last);
            all.extend(slice);
        }
    }
}
