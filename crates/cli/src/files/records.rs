//! Formats transactions as ZooKeeper's `TxnLogToolkit` does.

use std::fmt::Write as _;

use command::{dates, escape_field_on_terminal};
use wire::{Acl, Buffer, Limits, LogEntry, OpCode, SubTxn, Text, Txn};

/// The payload is already in memory and bounds every field, so no size limit is needed.
fn no_limits() -> Limits {
    Limits::new(u32::MAX, 0)
}

/// The release whose toolkit is imitated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    V3_9,
    /// Decodes the operations of a multi, and does not quote the path of a delete or a check.
    V3_10,
}

/// Formats a log entry. The text may contain or end with newlines, because Java prints one after
/// each record.
pub(crate) fn entry(payload: &[u8], format: Format) -> Result<String, wire::DecodeError> {
    let entry = LogEntry::decode(payload, no_limits())?;
    let header = entry.header;
    Ok(format!(
        "{} session 0x{:x} cxid 0x{:x} zxid 0x{:x} {} {}",
        dates::short(header.time_ms),
        header.session.0,
        header.cxid,
        header.zxid.0,
        name(header.op),
        txn(&entry.txn, format),
    ))
}

/// Returns Java's name for an opcode.
fn name(op: i32) -> String {
    let name = match OpCode::from_code(op) {
        Some(OpCode::Create) => "create",
        Some(OpCode::Create2) => "create2",
        Some(OpCode::CreateContainer) => "createContainer",
        Some(OpCode::CreateTtl) => "createTTL",
        Some(OpCode::Delete) => "delete",
        Some(OpCode::DeleteContainer) => "deleteContainer",
        Some(OpCode::SetData) => "setData",
        Some(OpCode::SetAcl) => "setACL",
        Some(OpCode::Reconfig) => "reconfig",
        Some(OpCode::Check) => "check",
        Some(OpCode::Multi) => "multi",
        Some(OpCode::CreateSession) => "createSession",
        Some(OpCode::CloseSession) => "closeSession",
        Some(OpCode::Error) => "error",
        _ => return format!("unknown {op}"),
    };
    name.to_owned()
}

fn txn(txn: &Txn<'_>, format: Format) -> String {
    let is_3_10 = format == Format::V3_10;
    match txn {
        Txn::Create(txn) | Txn::Create2(txn) => format!(
            "{},{},{},{},{}",
            txn.path,
            data(txn.data),
            list(txn.acl.as_deref()),
            txn.ephemeral,
            txn.parent_cversion
        ),
        Txn::CreateContainer(txn) => format!(
            "{},{},{},{}",
            txn.path,
            data(txn.data),
            list(txn.acl.as_deref()),
            txn.parent_cversion
        ),
        Txn::CreateTtl(txn) => format!(
            "{},{},{},{},{}",
            txn.path,
            data(txn.data),
            list(txn.acl.as_deref()),
            txn.parent_cversion,
            txn.ttl_ms
        ),
        Txn::SetData(txn) | Txn::Reconfig(txn) => {
            format!("{},{},{}", txn.path, data(txn.data), txn.version)
        }
        Txn::Multi(parts) => {
            parts.iter().map(|part| multi_part(part, format)).collect::<Vec<_>>().join(";")
        }
        Txn::Delete(txn) | Txn::DeleteContainer(txn) if is_3_10 => txn.path.to_string(),
        Txn::Delete(txn) | Txn::DeleteContainer(txn) => format!("{}\n", quoted(&txn.path)),
        Txn::SetAcl(txn) => {
            let entries = txn.acl.iter().flatten().map(|acl| format!("s{{{}}}", acl_entry(acl)));
            let entries = entries.collect::<Vec<_>>().join(",");
            format!("{},v{{{entries}}},{}\n", quoted(&txn.path), txn.version)
        }
        Txn::Check(txn) if is_3_10 => format!("{},{}", txn.path, txn.version),
        Txn::Check(txn) => format!("{},{}\n", quoted(&txn.path), txn.version),
        Txn::CreateSession(number) | Txn::Error(number) => format!("{number}\n"),
        Txn::CloseSession(None) => String::new(),
        Txn::CloseSession(Some(txn)) => {
            let paths: Vec<String> = txn.paths.iter().map(quoted).collect();
            format!("v{{{}}}\n", paths.join(","))
        }
    }
}

fn multi_part(part: &SubTxn<'_>, format: Format) -> String {
    let decoded = (format == Format::V3_10).then(|| part.txn(no_limits()));
    let text = match decoded {
        Some(Ok(Txn::Error(code))) => code.to_string(),
        // No server nests multis, and a damaged file must not decide the depth of a recursion.
        Some(Ok(Txn::Multi(_)) | Err(_)) | None => data(part.data),
        Some(Ok(decoded)) => txn(&decoded, format),
    };
    format!("{}:{text}", name(part.op))
}

fn data(data: Buffer<'_>) -> String {
    escape_field_on_terminal(&String::from_utf8_lossy(data.unwrap_or_default())).into_owned()
}

/// Formats an ACL as Java prints a list of records.
fn list(acl: Option<&[Acl<'_>]>) -> String {
    let Some(acl) = acl else { return "null".to_owned() };
    let entries: Vec<String> = acl.iter().map(|entry| acl_entry(entry) + "\n").collect();
    format!("[{}]", entries.join(", "))
}

fn acl_entry(acl: &Acl<'_>) -> String {
    let part = |text: &Option<Text<'_>>| text.as_ref().map(quoted).unwrap_or_default();
    format!("{},s{{{},{}}}", acl.perms, part(&acl.id.scheme), part(&acl.id.id))
}

/// Formats a string in jute's text format.
fn quoted(text: &Text<'_>) -> String {
    let mut quoted = String::from("'");
    for letter in text.chars() {
        match letter {
            '\0' | '\n' | '\r' | '%' | ',' | '}' => {
                let _ = write!(quoted, "%{:02X}", u32::from(letter));
            }
            _ => quoted.push(letter),
        }
    }
    quoted
}
