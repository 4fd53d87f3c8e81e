//! Formats sessions and paths as lines of text.

use std::cmp::Reverse;
use std::iter;

use formats::escape::escape_field;
use ops::sessions::{HostRow, PathRow, SessionRow};

use crate::common::output::align_columns;

const HEADER: [&str; 13] = [
    "SESSION",
    "ADDRESS",
    "MEMBER",
    "STATE",
    "REQ/S",
    "IN/S",
    "OUT/S",
    "QUEUED",
    "WATCHES",
    "EPHEMERALS",
    "IDLE",
    "ERRORS",
    "IDENTITIES",
];

pub(super) fn sessions(rows: &[SessionRow]) -> Vec<String> {
    align_columns(&Vec::from_iter(
        iter::once(HEADER.map(String::from)).chain(rows.iter().map(cells)),
    ))
}

pub(super) fn hosts(rows: &[HostRow]) -> Vec<String> {
    let header = ["HOST", "REQ/S", "SESSIONS"].map(String::from);
    let cells = |row: &HostRow| {
        [row.ip.to_string(), rate(row.requests_per_second), row.sessions.to_string()]
    };
    align_columns(&Vec::from_iter(iter::once(header).chain(rows.iter().map(cells))))
}

pub(super) fn paths(rows: &[PathRow]) -> Vec<String> {
    let header = ["READS/S", "WRITES/S", "PATH"].map(String::from);
    let cells = |row: &PathRow| {
        [rate(row.reads_per_second), rate(row.writes_per_second), escape_field(&row.path).into()]
    };
    align_columns(&Vec::from_iter(iter::once(header).chain(rows.iter().map(cells))))
}

/// The ephemeral znodes and the watches of a session, if they were asked for.
pub(super) fn paths_of(row: &SessionRow) -> Vec<String> {
    let mut lines = Vec::new();
    for (title, paths, total) in [
        ("Ephemeral znodes", &row.ephemeral_paths, row.ephemerals),
        ("Watches", &row.watch_paths, row.watches),
    ] {
        let Some(paths) = paths.as_ref().filter(|paths| !paths.is_empty()) else { continue };
        let more = total.filter(|total| total.unsigned_abs() > paths.len() as u64);
        let part = more.map(|total| format!(" ({} paths of {total})", paths.len()));
        lines.extend([String::new(), format!("{title}{}:", part.unwrap_or_default())]);
        lines.extend(paths.iter().map(|path| format!("  {}", escape_field(path))));
    }
    lines
}

fn cells(row: &SessionRow) -> [String; HEADER.len()] {
    let count = |count: Option<i64>| count.map(|it| it.to_string());
    let identities: Vec<String> = row.identities.iter().flatten().map(|it| quote(it)).collect();
    let cells = [
        Some(row.id.to_string()),
        row.address.clone(),
        count(row.member),
        Some(row.state.name().into()),
        row.requests_per_second.map(rate),
        row.bytes_in_per_second.map(bytes),
        row.bytes_out_per_second.map(bytes),
        count(row.queued),
        count(row.watches),
        count(row.ephemerals),
        row.idle_ms.map(|ms| format!("{}s", ms / 1000)),
        errors(row),
        (!identities.is_empty()).then(|| identities.join(" ")),
    ];
    cells.map(|cell| escape_field(cell.as_deref().unwrap_or("-")).into_owned())
}

/// The errors as one word, the most frequent first: `NoAuth=120,NoNode=3`.
fn errors(row: &SessionRow) -> Option<String> {
    let mut counts = Vec::from_iter(row.errors.as_ref()?);
    counts.sort_by_key(|(_, count)| Reverse(**count));

    let words = Vec::from_iter(counts.iter().map(|(name, count)| format!("{name}={count}")));
    Some(if words.is_empty() { "0".into() } else { words.join(",") })
}

/// Writes an identity as one word of a rule in the limits file.
pub(super) fn quote(identity: &str) -> String {
    if !identity.contains(|it: char| it.is_whitespace() || "\"'#\\".contains(it)) {
        return identity.to_owned();
    }
    format!("\"{}\"", identity.replace('\\', "\\\\").replace('"', "\\\""))
}

pub(super) fn rate(per_second: f64) -> String {
    format!("{per_second:.*}", usize::from(per_second > 0.0 && per_second < 10.0))
}

pub(super) fn bytes(bytes: f64) -> String {
    let units = [("G", 3), ("M", 2), ("K", 1)].map(|(unit, power)| (unit, 1024_f64.powi(power)));
    match units.into_iter().find(|(_, size)| bytes >= *size) {
        Some((unit, size)) => rate(bytes / size) + unit,
        None => format!("{bytes:.0}"),
    }
}
