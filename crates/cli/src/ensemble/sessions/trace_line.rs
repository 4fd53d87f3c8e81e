//! Formats a line of a trace as text.

use std::fmt::Write;

use command::dates::time_of_day;
use formats::escape::escape_field;
use ops::sessions::{AclRefusal, Multi, TraceRow};
use wire::trace::kind;

use super::table::quote;

pub(super) fn format(row: &TraceRow) -> String {
    let session = row.session.map_or_else(|| "-".into(), |id| id.to_string());
    let address = row.address.as_deref().unwrap_or("-");
    let mut line = format!("{}  {session}  {address}  ", time_of_day(row.time_ms));

    // Writing to a string cannot fail.
    if row.kind != kind::REQUEST {
        let _ = write!(line, "{} ", row.kind);
    }
    line += &row.operation;
    if let Some(path) = &row.path {
        let _ = write!(line, " {}", quote(path));
    }

    if let Some(it) = row.measures {
        let _ = write!(
            line,
            "  {}  {:.2}ms  in={} out={}",
            row.result, it.latency_ms, it.bytes_in, it.bytes_out
        );
    }

    let notes = notes(row);
    if !notes.is_empty() {
        let _ = write!(line, "  {}", notes.join("; "));
    }

    // Paths and identities are the clients' own text.
    escape_field(&line).into_owned()
}

fn notes(row: &TraceRow) -> Vec<String> {
    let mut notes = Vec::new();
    if row.kind == kind::SESSION {
        let is_arrival = matches!(&*row.operation, "opened" | "resumed");
        notes.extend(row.member.filter(|_| is_arrival).map(|id| format!("on server {id}")));
        notes.extend((!row.identities.is_empty()).then(|| identities(row)));
    }

    notes.extend(row.detail.clone());
    notes.extend(row.refusal.as_ref().map(|refusal| explain(refusal, row)));
    notes.extend(
        (!row.limits.is_empty()).then(|| format!("client limit {}", row.limits.join(" or "))),
    );
    notes.extend(row.multi.as_ref().map(operations));
    notes
}

fn identities(row: &TraceRow) -> String {
    Vec::from_iter(row.identities.iter().map(|it| quote(it))).join(" ")
}

fn explain(refusal: &AclRefusal, row: &TraceRow) -> String {
    let AclRefusal { permission, znode, acl, entry_count, wrong_password } = refusal;
    let more = if acl.len() < entry_count.unsigned_abs() as usize { ",..." } else { "" };
    let client = if row.identities.is_empty() { "anonymous".into() } else { identities(row) };
    let password = if *wrong_password { ", with another password" } else { "" };

    let acl = quote(&acl.join(","));
    format!(
        "needs {permission} on {}, whose ACL is {acl}{more}; the client is {client}{password}",
        quote(znode)
    )
}

fn operations(Multi { count, operations }: &Multi) -> String {
    let others = count - i64::try_from(operations.len()).unwrap_or(*count);
    let more = if others > 0 { format!(", and {others} more") } else { String::new() };
    format!("[{}{more}]", operations.join(", "))
}
