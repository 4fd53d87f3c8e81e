//! Asks each member how far back its history goes (C-213).

use futures_util::future::join_all;
use serde::Serialize;

use super::replies::{field, hex};
use super::{Inspector, Row};

/// The oldest state that a member's files have.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HistoryStart {
    /// Its zxid, in hex.
    pub zxid: String,
    /// The time of the next transaction, if there is one.
    pub time_ms: Option<i64>,
}

impl Inspector {
    /// Sets `history` for the Rookeeper members that report it. They read files for that, so this
    /// has a shorter timeout, and does not affect their health.
    pub async fn find_history_starts(&self, rows: &mut [Row]) {
        let inspector = &Inspector { timeout: self.timeout / 3, ..self.clone() };
        let ours = rows.iter_mut().filter(|row| row.srvr.is_rookeeper());
        join_all(ours.map(|row| async move {
            let Some(server) = &row.server else { return };
            row.history = parse(&inspector.send(server, b"srvrhistory").await.unwrap_or_default());
        }))
        .await;
    }
}

fn parse(reply: &str) -> Option<HistoryStart> {
    Some(HistoryStart {
        zxid: format!("{:#x}", hex(field(reply, "History zxid")?)?),
        time_ms: field(reply, "History time").and_then(|ms| ms.parse().ok()),
    })
}
