//! The JSON of the commands about clients: `connections`, `dump` and the watch lists.

use std::collections::BTreeMap;

use base::SessionId;
use serde::Serialize;
use wire::OpCode;

use crate::admin::four_letter::JavaAddress;
use crate::admin::status::StatusCollector;
use crate::admin::views::{ClientView, DumpView, Sessions};

#[derive(Default, Serialize)]
pub(super) struct Connections {
    connections: Vec<Connection>,
    secure_connections: Vec<Connection>,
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
    let mut all = Connections::default();
    for client in status.clients(None) {
        let list = if client.is_tls { &mut all.secure_connections } else { &mut all.connections };
        let view = &client.connection;
        list.push(Connection {
            remote_socket_address: JavaAddress(view.remote).to_string().split_off(1),
            interest_ops: view.interest_ops,
            outstanding_requests: view.queued,
            packets_received: view.received,
            packets_sent: view.sent,
            details: has_details.then(|| details(&client, status.idle_bucket_ms)),
        });
    }
    all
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
pub(super) struct Dump {
    expiry_time_to_session_ids: BTreeMap<i64, Vec<i64>>,
    session_id_to_ephemeral_paths: BTreeMap<i64, Vec<String>>,
}

pub(super) fn dump(view: DumpView) -> Dump {
    let sets = match view.sessions {
        Sessions::ByExpiry(sets) => sets.sets,
        Sessions::Known(_) => Vec::new(),
    };
    let sets = sets.iter().map(|it| (it.expires_ms, it.members.iter().map(|it| it.0.0).collect()));
    Dump {
        expiry_time_to_session_ids: sets.collect(),
        session_id_to_ephemeral_paths: by_session(view.ephemerals),
    }
}

pub(super) fn watches_by_session(status: &StatusCollector) -> impl Serialize {
    BTreeMap::from([("session_id_to_watched_paths", by_session(status.watches_by_session()))])
}

pub(super) fn watches_by_path(status: &StatusCollector) -> impl Serialize {
    let numbers = |ids: Vec<SessionId>| ids.into_iter().map(|id| id.0).collect::<Vec<_>>();
    let paths = status.watches_by_path().into_iter().map(|(path, ids)| (path, numbers(ids)));
    BTreeMap::from([("path_to_session_ids", paths.collect::<BTreeMap<_, _>>())])
}

fn by_session(paths: Vec<(SessionId, Vec<String>)>) -> BTreeMap<i64, Vec<String>> {
    paths.into_iter().map(|(id, paths)| (id.0, paths)).collect()
}
