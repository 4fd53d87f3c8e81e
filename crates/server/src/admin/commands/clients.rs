//! The JSON of the commands about clients: `connections`, `dump` and the watch lists.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use base::SessionId;
use node::Visibility;
use serde::{Serialize, Serializer};
use wire::OpCode;

use super::reply::Refusal;
use crate::admin::four_letter::JavaAddress;
use crate::admin::status::StatusCollector;
use crate::admin::views::{ClientView, Mode, Sessions};
use crate::memory::MemoryBudget;

#[derive(Serialize)]
pub(super) struct Connections {
    connections: LazyList<Box<dyn Iterator<Item = Connection>>>,
    secure_connections: LazyList<Box<dyn Iterator<Item = Connection>>>,
}

#[derive(Serialize)]
struct Connection {
    remote_socket_address: String,
    interest_ops: u32,
    outstanding_requests: u64,
    packets_received: u64,
    packets_sent: u64,
    #[serde(flatten)]
    details: Option<Details>,
}

#[derive(Default, Serialize)]
struct Details {
    session_id: i64,
    last_operation: Option<&'static str>,
    established: i64,
    session_timeout: i64,
    last_cxid: i64,
    last_zxid: i64,
    last_response_time: i64,
    last_latency: u64,
    min_latency: u64,
    avg_latency: u64,
    max_latency: u64,
}

pub(super) fn connections(status: &StatusCollector, has_details: bool) -> Connections {
    let idle_timeout_ms = status.idle_bucket_ms;
    let describe = move |client: ClientView| {
        let view = &client.connection;
        Connection {
            remote_socket_address: JavaAddress(view.remote).to_string().split_off(1),
            interest_ops: view.interest_ops,
            outstanding_requests: view.queued,
            packets_received: view.received,
            packets_sent: view.sent,
            details: has_details.then(|| details(&client, idle_timeout_ms)),
        }
    };

    let list = |is_tls| -> LazyList<Box<dyn Iterator<Item = Connection>>> {
        let clients = status.clients(None).filter(move |client| client.is_tls == is_tls);
        LazyList(RefCell::new(Box::new(clients.map(describe))))
    };
    Connections { connections: list(false), secure_connections: list(true) }
}

fn details(client: &ClientView, idle_timeout_ms: i64) -> Details {
    let established = client.established_ms;
    let Some(session) = &client.connection.session else {
        return Details { established, session_timeout: idle_timeout_ms, ..Details::default() };
    };

    Details {
        session_id: session.id.0,
        last_operation: Some(session.last_operation.map_or("NA", OpCode::letters)),
        established,
        session_timeout: session.timeout_ms,
        last_cxid: session.last_cxid.unwrap_or(-1),
        last_zxid: session.last_zxid.0,
        last_response_time: session.last_response_ms,
        last_latency: session.last_latency_ms,
        min_latency: session.min_latency_ms,
        avg_latency: session.avg_latency_ms,
        max_latency: session.max_latency_ms,
    }
}

#[derive(Serialize)]
struct Dump<Paths> {
    expiry_time_to_session_ids: BTreeMap<i64, Vec<i64>>,
    session_id_to_ephemeral_paths: Paths,
}

pub(super) fn dump(
    status: &StatusCollector,
    mode: Mode,
    visibility: Visibility<'_>,
) -> impl Serialize {
    let sets = match status.dump(mode).sessions {
        Sessions::ByExpiry(sets) => sets.sets,
        Sessions::Known(_) => Vec::new(),
    };
    let sets = sets.iter().map(|it| (it.expires_ms, it.members.iter().map(|it| it.0.0).collect()));
    Dump {
        expiry_time_to_session_ids: sets.collect(),
        session_id_to_ephemeral_paths: by_session(status, visibility, status.ephemerals()),
    }
}

/// Refuses a list of watches that cannot fit, without rendering its start.
pub(super) fn check_watch_count(status: &StatusCollector) -> Result<(), Refusal> {
    const WATCH_BYTES_MIN: usize = r#" "/a","#.len();
    let watches = status.watch_summary().watches;
    let bytes_max = MemoryBudget::ANSWER.bytes();
    if watches > (bytes_max / WATCH_BYTES_MIN) as u64 {
        return Err(Refusal::internal(format!(
            "the response exceeds {bytes_max} bytes with {watches} watches; use watch_summary"
        )));
    }
    Ok(())
}

pub(super) fn watches_by_session(
    status: &StatusCollector,
    visibility: Visibility<'_>,
) -> impl Serialize {
    let paths = by_session(status, visibility, status.watches_by_session());
    BTreeMap::from([("session_id_to_watched_paths", paths)])
}

/// Paths that are cut come last, because those that become equal must share one key.
pub(super) fn watches_by_path(
    status: &StatusCollector,
    visibility: Visibility<'_>,
) -> impl Serialize {
    let mut watches = status.watches_by_path().fuse();
    let mut merged = BTreeMap::<String, BTreeSet<i64>>::new();
    let mut key_bytes = 0;

    let entries = iter::from_fn(move || {
        // With more keys than that, the response fails for its length.
        while key_bytes <= MemoryBudget::ANSWER.bytes()
            && let Some((path, sessions)) = watches.next()
        {
            let ids = sessions.into_iter().map(|id| id.0);
            let Some(cut) = visibility.cut(&status.driver.shared.replica.read().tree, &path) else {
                return Some((path, Vec::from_iter(ids)));
            };
            key_bytes += if merged.contains_key(&cut) { 0 } else { cut.len() };
            merged.entry(cut).or_default().extend(ids);
        }
        merged.pop_first().map(|(path, ids)| (path, Vec::from_iter(ids)))
    });
    BTreeMap::from([("path_to_session_ids", LazyMap(RefCell::new(entries)))])
}

fn by_session(
    status: &StatusCollector,
    visibility: Visibility<'_>,
    sessions: impl Iterator<Item = (SessionId, impl Iterator<Item = String>)>,
) -> impl Serialize {
    let show = move |path: String| visibility.show(&status.driver.shared.replica.read().tree, path);
    let entries = sessions
        .map(move |(id, paths)| (id.0.to_string(), LazyList(RefCell::new(paths.map(show)))));
    LazyMap(RefCell::new(entries))
}

/// An array whose items are produced while it is serialized, which can happen once.
struct LazyList<I>(RefCell<I>);

impl<I: Iterator<Item: Serialize>> Serialize for LazyList<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(&mut *self.0.borrow_mut())
    }
}

/// An object whose entries are produced while it is serialized, which can happen once.
struct LazyMap<I>(RefCell<I>);

impl<V: Serialize, I: Iterator<Item = (String, V)>> Serialize for LazyMap<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(&mut *self.0.borrow_mut())
    }
}
