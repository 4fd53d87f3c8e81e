//! One operator's trace: what it selects, and what its reader may see.

use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use base::SessionId;
use node::{Query, Settings, Visibility};
use parking_lot::Mutex;
use tree::{ConnId, IpRange, Tree, permits};
use wire::trace::{TraceFilter, TraceLine, TraceRefusal};
use wire::{Acl, ErrorCode, Id, Record, Text, path};

use super::buffer::LineBuffer;
use super::client::Client;
use super::trial::Trial;
use crate::clock::wall_ms;
use crate::memory::MemoryBudget;
use crate::net::identities::{format_address, public_name};

/// A longer path or name is shortened, so that a line has a bound.
const TEXT_BYTES_MAX: usize = 1 << 10;

/// The entries of an ACL that a refusal shows.
const ACL_ENTRIES_MAX: usize = 16;

/// Most lines fit.
const LINE_BYTES: usize = 256;

pub(super) struct Tracer {
    /// The operator's session, whose own activity is left out.
    pub(super) owner: SessionId,
    /// The operator's identities, which decide how much of a path is shown.
    identities: Arc<[Id<'static>]>,
    /// Without its `trial`.
    pub(super) filter: TraceFilter,
    network: Option<IpRange>,
    pub(super) trial: Option<Trial>,
    /// No other lock is taken while it is held.
    pub(super) buffer: Mutex<LineBuffer>,
    pub(super) polled_ms: AtomicI64,
}

impl Tracer {
    pub(super) fn new(
        query: Query<'_>,
        filter: &TraceFilter,
        connections: impl Iterator<Item = ConnId>,
        now_ms: i64,
    ) -> Result<Tracer, ErrorCode> {
        let mut filter = filter.clone();
        let acls = std::mem::take(&mut filter.trial);
        let network = match &*filter.network {
            "" => None,
            text => Some(IpRange::parse(text).ok_or(ErrorCode::BadArguments)?),
        };

        Ok(Tracer {
            owner: query.session,
            identities: query.identities.clone(),
            filter,
            network,
            trial: (!acls.is_empty()).then(|| Trial::new(acls, connections)),
            buffer: LineBuffer::new(MemoryBudget::TRACE.bytes()).into(),
            polled_ms: now_ms.into(),
        })
    }

    pub(super) fn selects(&self, settings: &Settings, client: &Client) -> bool {
        let TraceFilter { session, port, ref identity, .. } = self.filter;
        let is_in =
            |network: &IpRange| client.ip.is_some_and(|ip| network.contains(&ip.to_string()));
        let has_identity = || client.names(settings).iter().any(|name| name.contains(identity));

        client.session != self.owner
            && (session == SessionId::NONE || session == client.session)
            && (port == 0 || client.port.map(i32::from) == Some(port))
            && self.network.as_ref().is_none_or(is_in)
            && (identity.is_empty() || has_identity())
    }

    pub(super) fn selects_path(&self, path: Option<&str>) -> bool {
        let root = &self.filter.path;
        root.is_empty() || path.is_some_and(|path| path::is_within(path, root))
    }
}

/// A tracer, with the state of the server at the moment that it records.
#[derive(Clone, Copy)]
pub(super) struct Scene<'s> {
    pub(super) settings: &'s Settings,
    pub(super) tree: &'s Tree,
    pub(super) tracer: &'s Tracer,
}

impl Scene<'_> {
    /// Adds a line about a client, if there is room for it.
    pub(super) fn push<'l>(&self, client: &Client, build: impl FnOnce() -> TraceLine<'l>) {
        if !self.tracer.buffer.lock().admit() {
            return;
        }

        let line = TraceLine {
            time_ms: wall_ms(),
            session: client.session,
            address: client.ip.map(|ip| format_address(ip, client.port).into()),
            identities: client.names(self.settings).iter().map(Text::from).collect(),
            ..build()
        };
        let mut encoded = Vec::with_capacity(LINE_BYTES);
        line.write(&mut encoded);
        self.tracer.buffer.lock().push(encoded);
    }

    /// As much of a path as the reader may see.
    pub(super) fn show(&self, path: &str) -> Text<'static> {
        let visibility = Visibility::new(self.settings, &self.tracer.identities);
        shorten(visibility.cut(self.tree, path).as_deref().unwrap_or(path))
    }

    pub(super) fn permits(&self, acl: &[Acl<'_>], perms: i32, client: &Client) -> bool {
        let rules = &self.settings.rules;
        rules.skip_acl || permits(&rules.schemes, acl, perms, &client.identities)
    }

    pub(super) fn refusal(
        &self,
        perms: i32,
        znode: &str,
        acl: &[Acl<'_>],
    ) -> TraceRefusal<'static> {
        let mask = |entry: &Acl<'_>| {
            let name = public_name(&self.settings.rules.schemes, &entry.id);
            Acl { perms: entry.perms, id: Id::new(shorten(entry.id.scheme()), shorten(name)) }
        };

        TraceRefusal {
            perms,
            znode: self.show(znode),
            acl: acl.iter().take(ACL_ENTRIES_MAX).map(mask).collect(),
            entry_count: acl.len().try_into().unwrap_or(i32::MAX),
        }
    }
}

fn shorten(text: &str) -> Text<'static> {
    let (kept, rest) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
    if rest.is_empty() { kept.to_owned().into() } else { format!("{kept}...").into() }
}
