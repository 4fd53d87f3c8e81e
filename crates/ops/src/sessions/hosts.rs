//! Totals the requests by client address.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Serialize;

use super::SessionRow;

/// The clients at one address, on all members.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HostRow {
    /// The address.
    pub ip: IpAddr,
    /// Its requests, also those of sessions that have ended. Opening a session counts as one.
    pub requests_per_second: f64,
    /// Its sessions now.
    pub sessions: usize,
}

/// Returns the busiest first. The members' samples include short sessions, but Java members have
/// none, so the higher of the two sums counts.
pub(super) fn total(sessions: &[SessionRow], sampled: BTreeMap<IpAddr, f64>) -> Vec<HostRow> {
    let mut sums: BTreeMap<IpAddr, (f64, usize)> =
        sampled.keys().map(|ip| (*ip, (0.0, 0))).collect();
    for (ip, row) in sessions.iter().filter_map(|row| Some((row.ip?, row))) {
        let (rate, count) = sums.entry(ip).or_default();
        *rate += row.requests_per_second.unwrap_or(0.0);
        *count += 1;
    }

    let row = |(ip, (rate, sessions)): (IpAddr, (f64, usize))| {
        let rate = sampled.get(&ip).map_or(rate, |it| it.max(rate));
        HostRow { ip, requests_per_second: (rate * 10.0).round() / 10.0, sessions }
    };
    let mut rows: Vec<HostRow> = sums.into_iter().map(row).collect();
    rows.sort_by(|a, b| b.requests_per_second.total_cmp(&a.requests_per_second));
    rows
}
