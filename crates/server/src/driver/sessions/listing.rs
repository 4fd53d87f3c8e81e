//! Answers an operator's queries about sessions (C-195). That happens in the core's turn, so each
//! reply has a fixed bound, and the client asks for one page after the other.

use std::ops::Bound::Included;

use base::{ServerId, SessionId};
use node::{Query, Replica, Visibility};
use tree::{PathCursor, SessionTracker};
use wire::admin::{AdminRequest, ErrorCount, SessionDetail, SessionInfo, SessionPage, Traffic};
use wire::{ErrorCode, Record, Text};

use super::directory::{Entry, LastSeen};
use crate::driver::shell::DriverShell;
use crate::net::connection_handle::ConnectionHandle;

/// With the longest identities, a page stays below a client's default limit of 1 MiB.
const PAGE_SESSIONS: usize = 256;

/// The limits on each list of paths.
const PATHS_MAX: usize = 200;
const PATH_BYTES_MAX: usize = 64 << 10;

struct Listing<'l> {
    shell: &'l DriverShell<'l>,
    replica: &'l Replica,
    local: &'l SessionTracker,
    visibility: Visibility<'l>,
}

impl DriverShell<'_> {
    pub(crate) fn encode_answer(
        &mut self,
        query: Query<'_>,
        replica: &Replica,
        local: &SessionTracker,
    ) -> Result<Vec<u8>, ErrorCode> {
        let listing = Listing { shell: self, replica, local, visibility: query.visibility };

        let mut out = Vec::new();
        match *query.request {
            AdminRequest::ListSessions { first } => listing.page(first).write(&mut out),
            AdminRequest::DescribeSession { session } => {
                listing.detail(session).ok_or(ErrorCode::NoNode)?.write(&mut out);
            }
            AdminRequest::BusiestPaths {} => {
                let mut paths =
                    self.driver.busiest.lock().recent_paths(PATHS_MAX, self.now.mono_ms);
                // The client adds up the rates of equal paths.
                paths.iter_mut().for_each(|rate| listing.cut(&mut rate.path));
                paths.write(&mut out);
            }
            AdminRequest::BusiestAddresses {} => {
                let hosts = self.driver.busiest.lock().recent_clients(PATHS_MAX, self.now.mono_ms);
                hosts.write(&mut out);
            }
            AdminRequest::CountErrors { ref sessions } if sessions.len() <= PAGE_SESSIONS => {
                listing.errors(sessions).write(&mut out);
            }
            AdminRequest::CountErrors { .. } => return Err(ErrorCode::BadArguments),
            AdminRequest::StartTrace { ref filter } => self.start_trace(query, filter)?,
            AdminRequest::PollTrace { cursor } => {
                return self.poll_trace(query.session, cursor, replica);
            }
            AdminRequest::CloseSession { .. }
            | AdminRequest::DisconnectSession { .. }
            | AdminRequest::SwitchPasswords { .. } => {
                unreachable!("the core makes the changes")
            }
        }
        Ok(out)
    }
}

impl Listing<'_> {
    /// The tree has the global sessions, and the directory also the local ones.
    fn page(&self, first: SessionId) -> SessionPage<'static> {
        // One id more than a page holds tells where the next page starts.
        let global = self.replica.tree.sessions_from(Included(first)).map(|(session, _)| session);
        let mut ids: Vec<SessionId> = global.take(PAGE_SESSIONS + 1).collect();
        ids.extend(self.shell.sessions.ids_from(first).take(PAGE_SESSIONS + 1));
        ids.sort_unstable();
        ids.dedup();

        SessionPage {
            sessions: ids.iter().take(PAGE_SESSIONS).filter_map(|id| self.info(*id)).collect(),
            next: ids.get(PAGE_SESSIONS).copied().unwrap_or(SessionId::NONE),
        }
    }

    fn detail(&self, session: SessionId) -> Option<SessionDetail<'static>> {
        let info = self.info(session)?;
        let Replica { tree, watches } = self.replica;

        let client = self.shell.sessions.get(session).and_then(Entry::connection);
        let watched = |conn| watches.with(|watches| first_paths(watches.paths_of(tree, conn)));
        let mut watches = client.map(|client| watched(client.state.id)).unwrap_or_default();

        let mut ephemerals = first_paths(tree.next_ephemerals(session, &mut PathCursor::default()));

        watches.iter_mut().chain(&mut ephemerals).for_each(|path| self.cut(path));
        Some(SessionDetail { info, ephemerals, watches })
    }

    fn errors(&self, sessions: &[SessionId]) -> Vec<ErrorCount> {
        let mut counts = Vec::new();
        for &session in sessions {
            let Some(client) = self.shell.sessions.get(session).and_then(Entry::connection) else {
                continue;
            };

            for (code, mut count) in client.outbox.lock().errors.iter() {
                // The outbox does not know which request a reply answers.
                if code == ErrorCode::NoNode.code() {
                    count -= client.state.absent_replies();
                }
                counts.extend((count > 0).then_some(ErrorCount { session, code, count }));
            }
        }
        counts
    }

    fn cut(&self, path: &mut Text<'_>) {
        if let Some(cut) = self.visibility.cut(&self.replica.tree, path) {
            *path = cut.into();
        }
    }

    /// Returns `None` unless the session is alive.
    fn info(&self, session: SessionId) -> Option<SessionInfo<'static>> {
        let tree = &self.replica.tree;
        let now_ms = self.shell.now.mono_ms;

        let local = self.local.session(session).map(|tracked| (session, tracked.timeout_ms));
        let global =
            || tree.sessions_from(Included(session)).next().filter(|(id, _)| *id == session);
        let (_, timeout_ms) = local.or_else(global)?;

        let entry = self.shell.sessions.get(session);
        let client = entry.and_then(Entry::connection);
        let seen = entry.map(Entry::last_seen);
        let seen = seen.as_ref();
        let identities = seen.into_iter().flat_map(|seen| seen.identities.iter());

        Some(SessionInfo {
            session,
            // A reconnect can change the timeout without a transaction.
            timeout_ms: seen.map(|seen| seen.timeout_ms).filter(|ms| *ms > 0).unwrap_or(timeout_ms),
            is_local: local.is_some(),
            is_connected: client.is_some(),
            member: ServerId(seen.and_then(|seen| self.shell.member_of(seen)).unwrap_or(-1)),
            address: seen.and_then(LastSeen::address).map(Text::from),
            identities: identities.map(|name| name.to_owned().into()).collect(),
            idle_ms: seen.map_or(-1, |seen| (now_ms - seen.at_ms).max(0)),
            ephemerals: signed(tree.ephemeral_count_of(session)),
            traffic: client.map(|client| self.traffic(client)).unwrap_or_default(),
        })
    }

    fn traffic(&self, client: &ConnectionHandle) -> Traffic {
        let watches = self.replica.watches.with(|watches| watches.count_of(client.state.id));
        let bytes_out = client.outbox.lock().bytes;
        let stats = client.stats.lock();

        Traffic {
            opened_wall_ms: client.opened_wall_ms,
            age_ms: self.shell.driver.clock.mono_ms() - client.opened_mono_ms,
            requests: signed(stats.received),
            bytes_in: signed(stats.request_bytes()),
            bytes_out: signed(bytes_out),
            queued: signed(client.state.queued_requests()),
            watches: signed(watches),
        }
    }
}

fn signed(count: impl TryInto<i64>) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}

fn first_paths(paths: impl IntoIterator<Item = String>) -> Vec<Text<'static>> {
    let mut free_bytes = PATH_BYTES_MAX;
    let fitting = paths.into_iter().take(PATHS_MAX).map_while(|path| {
        free_bytes = free_bytes.checked_sub(path.len())?;
        Some(path.into())
    });
    fitting.collect()
}
