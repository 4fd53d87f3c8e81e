//! The `busiest` command, which Apache ZooKeeper does not have (C-119): the paths, client addresses
//! and sessions with the most requests.

use metrics::Rates;
use node::Visibility;
use serde::Serialize;

use super::reply::{Refusal, Reply};
use crate::admin::status::StatusCollector;
use crate::http::{Request, Response, StatusCode};

const LIMIT_DEFAULT: usize = 10;
const LIMIT_MAX: usize = 100;

#[derive(Serialize)]
struct Lists {
    window_ms: i64,
    paths: Vec<Row>,
    clients: Vec<Row>,
    sessions: Vec<Row>,
}

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    key: Key,
    #[serde(flatten)]
    rates: Rates,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Key {
    Path { path: String },
    Client { client: String },
    Session { session_id: i64, client: String },
}

pub(super) fn busiest(
    status: &StatusCollector,
    visibility: Visibility<'_>,
    request: &Request,
    reply: Reply<'_>,
) -> Result<Response, Refusal> {
    let parse = |text: String| text.parse().ok().filter(|it| (1..=LIMIT_MAX).contains(it));
    let limit =
        request.query("limit").next().map_or(Some(LIMIT_DEFAULT), parse).ok_or_else(|| {
            Refusal::new(StatusCode::BAD_REQUEST, format!("limit must be from 1 to {LIMIT_MAX}"))
        })?;

    let view = status.busiest(limit, visibility);
    Ok(reply.show(Lists {
        window_ms: view.window_ms,
        paths: rows(view.paths, |path| Key::Path { path }),
        clients: rows(view.clients, |ip| Key::Client { client: ip.to_string() }),
        sessions: rows(view.sessions, |(session, ip)| Key::Session {
            session_id: session.0,
            client: ip.to_string(),
        }),
    }))
}

fn rows<K>(all: Vec<(K, Rates)>, to_key: impl Fn(K) -> Key) -> Vec<Row> {
    all.into_iter().map(|(key, rates)| Row { key: to_key(key), rates }).collect()
}
