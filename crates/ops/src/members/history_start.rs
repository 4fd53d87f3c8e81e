//! Asks each member how far back its history goes (C-213).

use formats::member_report::{MemberReport, Question};
use futures_util::future::join_all;
use serde::Serialize;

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
            row.history = inspector.find_report(server, Question::History).await.and_then(start_of);
        }))
        .await;
    }
}

fn start_of(report: MemberReport) -> Option<HistoryStart> {
    Some(HistoryStart {
        zxid: format!("{:#x}", report.history_zxid?),
        time_ms: report.history_time_ms,
    })
}
