//! The `shed_connections` command of ZooKeeper 3.10: closes a random share of the client
//! connections, so that their sessions move to other servers.

use std::sync::Arc;

use base::Prng;
use serde_json::{Value, json};

use super::reply::{Refusal, Reply};
use crate::admin::lanes::Lane;
use crate::admin::status::StatusCollector;
use crate::http::{Request, Response, StatusCode};
use crate::runtime::random_seed;

const BODY_BYTES_MAX: u64 = 4 << 10;

pub(super) async fn shed_connections(
    status: &Arc<StatusCollector>,
    request: &mut Request,
    reply: Reply<'_>,
) -> Result<Response, Refusal> {
    let percentage = parse_percentage(&request.read_body(BODY_BYTES_MAX).await?)
        .map_err(|error| Refusal::new(StatusCode::BAD_REQUEST, error))?;
    let status = status.clone();
    let connections = Lane::Connections.run(move || shed(&status, percentage)).await?;
    tracing::info!(peer = %request.peer, percentage, connections, "shed client connections");
    Ok(reply.show(json!({"connections_shed": connections, "percentage_requested": percentage})))
}

/// Returns the number of closed connections.
fn shed(status: &StatusCollector, percentage: u8) -> usize {
    let mut clients: Vec<_> = status.handles().collect();
    let mut prng = Prng::new(random_seed());
    clients.sort_by_cached_key(|_| prng.bits());
    clients.truncate((clients.len() * usize::from(percentage) + 50) / 100);
    for client in &clients {
        client.outbox.lock().close();
        client.flush();
    }
    clients.len()
}

fn parse_percentage(body: &[u8]) -> Result<u8, String> {
    if body.is_empty() {
        return Err("Request body is required".into());
    }
    let body: Value = serde_json::from_slice(body)
        .map_err(|error| format!("Invalid JSON or failed to read request body: {error}"))?;
    let percentage = body.get("percentage").ok_or("Missing required field: percentage")?;
    let percentage = percentage.as_u64().and_then(|it| u8::try_from(it).ok());
    percentage.filter(|it| *it <= 100).ok_or_else(|| "Percentage must be between 0 and 100".into())
}
