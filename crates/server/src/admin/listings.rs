//! The lists of watches and ephemerals. The tree shares the prefixes of paths, and a watch takes a
//! few bytes, so a copy of such a list could be far larger than the server. A list is therefore
//! rendered under the lock, one path at a time, until the response is full.

use std::collections::HashMap;

use base::SessionId;
use tree::{ConnId, Tree, Watches};

use super::status::StatusCollector;

/// Each session with its paths, in the order of the ids.
pub(super) type PathsBySession<'t> = Vec<(SessionId, Box<dyn Iterator<Item = String> + 't>)>;

/// The data watches.
pub(super) struct WatchList<'t> {
    tree: &'t Tree,
    watches: &'t Watches,
    sessions: &'t HashMap<ConnId, SessionId>,
}

impl WatchList<'_> {
    pub(super) fn by_session(&self) -> PathsBySession<'_> {
        let all = self.watches.by_connection(self.tree);
        sorted(all.filter_map(|(conn, paths)| Some((*self.sessions.get(&conn)?, paths))))
    }

    pub(super) fn by_path(&self) -> impl Iterator<Item = (String, Vec<SessionId>)> {
        self.watches.by_path(self.tree).map(|(path, conns)| {
            (path, conns.iter().filter_map(|conn| self.sessions.get(conn).copied()).collect())
        })
    }
}

impl StatusCollector {
    /// `render` must take no lock.
    pub(super) fn with_watches<R>(&self, render: impl FnOnce(WatchList<'_>) -> R) -> R {
        let state = self.driver.lock();
        let sessions = &state.clients.iter().map(|(id, it)| (*id, it.state.session())).collect();
        drop(state);
        let replica = self.driver.shared.replica.read();
        replica.watches.with(|watches| render(WatchList { tree: &replica.tree, watches, sessions }))
    }

    /// `render` must take no lock.
    pub(super) fn with_ephemerals<R>(&self, render: impl FnOnce(PathsBySession<'_>) -> R) -> R {
        let tree = &self.driver.shared.replica.read().tree;
        render(sorted(tree.ephemeral_owners().map(|id| (id, tree.ephemerals(id)))))
    }
}

fn sorted<'t>(
    sessions: impl Iterator<Item = (SessionId, impl Iterator<Item = String> + 't)>,
) -> PathsBySession<'t> {
    let mut all: PathsBySession<'t> =
        sessions.map(|(id, paths)| (id, Box::new(paths) as _)).collect();
    all.sort_by_key(|(id, _)| id.0);
    all
}
