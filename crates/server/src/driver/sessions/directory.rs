//! The client of each session: its connection, or else where it was last seen.
//!
//! A member remembers its own clients until their sessions end. A leader also remembers what its
//! learners' messages reveal, so it can name the holder of a lock after that learner has died.
//!
//! # Invariants
//! - An entry does not prove that its session is alive. Only the tree and the core know that.
//! - The entries without a connection stay within [`MemoryBudget::SESSION_DIRECTORY`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use base::{ServerId, SessionId};
use node::{ForwardedRequest, PeerMessage};
use tree::{Authenticator, Tree};
use wire::{Id, LeaseRequest, OpCode, SessionTouch};

use crate::memory::MemoryBudget;
use crate::net::connection_handle::ConnectionHandle;
use crate::net::identities::{Identities, format_address};
use crate::trace::Client;

/// The entries that one sweep checks.
const SWEEP_ENTRIES: usize = 8;

/// How long after its timeout the entry of a session that the tree lacks is kept. The session may
/// be local, or its creation may be pending.
const SWEEP_GRACE_MS: i64 = 60_000;

/// What is known about a session's client.
#[derive(Clone, Default)]
pub(super) struct LastSeen {
    /// The member that served it; `None` for this server.
    pub(super) member: Option<ServerId>,
    ip: Option<IpAddr>,
    port: Option<u16>,
    pub(super) identities: Identities,
    pub(super) at_ms: i64,
    pub(super) timeout_ms: i32,
}

impl LastSeen {
    pub(super) fn address(&self) -> Option<String> {
        Some(format_address(self.ip?, self.port))
    }

    pub(super) fn into_client(self, session: SessionId) -> Client {
        Client::remembered(session, self.ip, self.port, self.identities)
    }

    /// Its memory, with its share of the map.
    fn bytes(&self) -> usize {
        2 * size_of::<LastSeen>() + self.identities.bytes()
    }
}

pub(super) enum Entry {
    Connected(Arc<ConnectionHandle>),
    Absent(Box<LastSeen>),
}

impl Entry {
    pub(super) fn last_seen(&self) -> LastSeen {
        match self {
            Entry::Absent(seen) => (**seen).clone(),
            Entry::Connected(client) => LastSeen {
                member: None,
                ip: Some(client.peer.ip()),
                port: Some(client.peer.port()),
                identities: client.identities.lock().clone(),
                at_ms: client.state.last_seen_ms(),
                timeout_ms: client.state.timeout_ms(),
            },
        }
    }

    pub(super) fn connection(&self) -> Option<&ConnectionHandle> {
        if let Entry::Connected(client) = self { Some(client) } else { None }
    }
}

pub(crate) struct Directory {
    entries: BTreeMap<SessionId, Entry>,
    absent_bytes: usize,
    sweep_from: SessionId,
    schemes: Authenticator,
}

impl Directory {
    pub(crate) fn new(schemes: Authenticator) -> Directory {
        Directory {
            entries: BTreeMap::new(),
            absent_bytes: 0,
            sweep_from: SessionId(i64::MIN),
            schemes,
        }
    }

    pub(super) fn get(&self, session: SessionId) -> Option<&Entry> {
        self.entries.get(&session)
    }

    pub(super) fn ids_from(&self, first: SessionId) -> impl Iterator<Item = SessionId> {
        self.entries.range(first..).map(|(session, _)| *session)
    }

    pub(super) fn describe(&self, identities: &[Id<'_>]) -> Identities {
        Identities::new(&self.schemes, identities)
    }

    pub(crate) fn handle_established(&mut self, client: &Arc<ConnectionHandle>) {
        self.remove(client.state.session());
        self.entries.insert(client.state.session(), Entry::Connected(client.clone()));
    }

    pub(crate) fn handle_disconnected(&mut self, client: &ConnectionHandle) {
        let session = client.state.session();
        let current = self.get(session).and_then(Entry::connection);

        // The session may have a newer connection already, whose entry must stay.
        if current.is_some_and(|current| current.state.id == client.state.id)
            && let Some(entry) = self.remove(session)
        {
            self.remember(session, entry.last_seen());
        }
    }

    pub(super) fn remove(&mut self, session: SessionId) -> Option<Entry> {
        let entry = self.entries.remove(&session)?;
        if let Entry::Absent(seen) = &entry {
            self.absent_bytes -= seen.bytes();
        }
        Some(entry)
    }

    fn remember(&mut self, session: SessionId, seen: LastSeen) {
        self.remove(session);
        if self.absent_bytes + seen.bytes() <= MemoryBudget::SESSION_DIRECTORY.bytes() {
            self.absent_bytes += seen.bytes();
            self.entries.insert(session, Entry::Absent(Box::new(seen)));
        }
    }

    /// Records what a learner's message says about its clients.
    pub(super) fn handle_message(&mut self, from: ServerId, message: &PeerMessage, now_ms: i64) {
        match message {
            PeerMessage::Request(request) => self.handle_forwarded(from, request, now_ms),
            PeerMessage::Revalidate(touch) => self.record_move(from, *touch, now_ms),
            PeerMessage::Pong(_, touches) => {
                for touch in touches.iter() {
                    self.record_activity(from, *touch, now_ms);
                }
            }
            PeerMessage::LeaseRequest(
                lease,
                LeaseRequest::Create { touch } | LeaseRequest::Attach { touch, .. },
            ) => self.record_move(lease.server, *touch, now_ms),
            PeerMessage::LeaseRequest(lease, LeaseRequest::Renew { resumed, .. }) => {
                for touch in resumed.iter() {
                    self.record_activity(lease.server, *touch, now_ms);
                }
            }
            PeerMessage::LeaseRequest(lease, LeaseRequest::Release { session, idle_ms }) => {
                if let Some(Entry::Absent(seen)) = self.entries.get_mut(session)
                    && seen.member == Some(lease.server)
                {
                    seen.at_ms = now_ms - i64::from(*idle_ms);
                }
            }
            _ => {}
        }
    }

    /// Each forwarded write has its client's identities. Only those that can take a lock are looked
    /// at, so that the others cost nothing.
    fn handle_forwarded(&mut self, from: ServerId, request: &ForwardedRequest, now_ms: i64) {
        let ForwardedRequest { session, ref identities, .. } = *request;
        match OpCode::from_code(request.op) {
            Some(OpCode::CreateSession) => {
                self.record_move(from, SessionTouch { session, timeout_ms: 0 }, now_ms);
            }
            Some(
                OpCode::Create
                | OpCode::Create2
                | OpCode::Multi
                | OpCode::CreateIfNotExists
                | OpCode::KeeperMulti,
            ) => self.fill_in_client(session, identities),
            _ => {}
        }
    }

    /// Records the address and the identities of another member's client, unless they are known.
    fn fill_in_client(&mut self, session: SessionId, identities: &[Id<'_>]) {
        let Some(Entry::Absent(seen)) = self.get(session) else { return };

        // Every client has an `ip` identity, so only a second one shows a login.
        let has_new_login = seen.identities.is_empty() && identities.len() > 1;
        if seen.ip.is_none() || has_new_login {
            let ip = address_of(identities);
            let identities = self.describe(identities);
            self.remember(session, LastSeen { ip, identities, ..(**seen).clone() });
        }
    }

    /// A client has connected to another member. It most likely has the same host and identities.
    fn record_move(&mut self, to: ServerId, touch: SessionTouch, at_ms: i64) {
        let SessionTouch { session, timeout_ms } = touch;
        let known = self.get(session).map(Entry::last_seen).unwrap_or_default();
        let seen = LastSeen { member: Some(to), port: None, at_ms, timeout_ms, ..known };
        self.remember(session, seen);
    }

    /// A report of activity can be older than a move, or come through an observer master, so it
    /// names the member only if no other is known.
    fn record_activity(&mut self, from: ServerId, touch: SessionTouch, now_ms: i64) {
        match self.entries.get_mut(&touch.session) {
            Some(Entry::Connected(_)) => {}
            Some(Entry::Absent(seen)) if seen.member.is_some() => seen.at_ms = now_ms,
            Some(Entry::Absent(_)) | None => self.record_move(from, touch, now_ms),
        }
    }

    /// Checks a few entries for sessions whose end this server has missed, as it does with a
    /// snapshot from the leader.
    pub(super) fn sweep(&mut self, tree: &Tree, now_ms: i64) {
        let has_ended = |(session, entry): &(&SessionId, &Entry)| {
            let Entry::Absent(seen) = entry else { return false };
            now_ms - seen.at_ms > i64::from(seen.timeout_ms) + SWEEP_GRACE_MS
                && !tree.has_session(**session)
        };

        let mut rest = self.entries.range(self.sweep_from..);
        let ended = rest.by_ref().take(SWEEP_ENTRIES).filter(has_ended);
        let ended: Vec<SessionId> = ended.map(|(session, _)| *session).collect();
        self.sweep_from = rest.next().map_or(SessionId(i64::MIN), |(session, _)| *session);

        for session in ended {
            self.remove(session);
        }
    }
}

/// The client's address, also if it has given up the rights of that address (C-181).
pub(super) fn address_of(identities: &[Id<'_>]) -> Option<IpAddr> {
    let name = identities.iter().find(|id| id.scheme() == "ip")?.name();
    name.trim_start_matches("via-").parse().ok()
}
