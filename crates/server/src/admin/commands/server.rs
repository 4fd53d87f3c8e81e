//! The JSON of the commands about one server: `server_stats`, `stats`, `hash` and `last_snapshot`.

use std::sync::atomic::Ordering;
use std::time::UNIX_EPOCH;

use serde::Serialize;
use serde_json::{Value, json};

use super::clients::Connections;
use crate::admin::status::StatusCollector;
use crate::admin::views::{BufferSizes, Mode};

/// The version of ZooKeeper's digest algorithm.
const DIGEST_VERSION: u8 = 2;

#[derive(Serialize)]
pub(super) struct Stats {
    version: &'static str,
    read_only: bool,
    server_stats: Value,
    client_response: BufferSizes,
    #[serde(skip_serializing_if = "Option::is_none")]
    proposal_stats: Option<BufferSizes>,
    node_count: u64,
    #[serde(flatten)]
    connections: Option<Connections>,
}

pub(super) fn stats(
    status: &StatusCollector,
    mode: Mode,
    connections: Option<Connections>,
) -> Stats {
    let server = status.server(mode);
    let sizes = status.sizes();
    let gauges = status.gauges();
    let client_response = status.response_sizes();

    let server_stats = json!({
        "packets_sent": server.sent,
        "packets_received": server.received,
        "fsync_threshold_exceed_count": status.driver.log.slow_fsyncs.load(Ordering::Relaxed),
        "client_response_stats": client_response,
        "provider_null": false,
        "server_state": mode,
        "outstanding_requests": server.outstanding,
        "min_latency": server.latency.min,
        "avg_latency": server.latency.avg,
        "max_latency": server.latency.max,
        "data_dir_size": sizes.data_dir_bytes,
        "log_dir_size": sizes.log_dir_bytes,
        "last_processed_zxid": server.zxid.0,
        "num_alive_client_connections": server.connections,
        "uptime": gauges.uptime_ms,
        "auth_failed_count": gauges.connections.auth_failed_count,
        "non_mtlsremote_conn_count": gauges.connections.non_mtls_remote_count,
        "non_mtlslocal_conn_count": gauges.connections.non_mtls_local_count,
    });

    Stats {
        version: server.version,
        read_only: mode == Mode::ReadOnly,
        server_stats,
        client_response,
        proposal_stats: server.proposal_sizes,
        node_count: server.node_count,
        connections,
    }
}

pub(super) fn digests(status: &StatusCollector) -> Value {
    let digests = status.digests().into_iter().map(|(zxid, digest)| {
        json!({"zxid": zxid.0, "digest_version": DIGEST_VERSION, "digest": digest})
    });
    json!({"digests": digests.collect::<Value>()})
}

/// Without a snapshot, Java shows -1 for both values.
pub(super) fn last_snapshot(status: &StatusCollector) -> Value {
    let file = status.last_snapshot();
    let modified = file.as_ref().and_then(|file| file.path.metadata().ok()?.modified().ok());
    let seconds = modified.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    json!({
        "zxid": format!("{:x}", file.map_or(-1, |file| file.zxid.0)),
        "timestamp": seconds.map_or(-1, |it| it.as_secs().cast_signed()),
    })
}
