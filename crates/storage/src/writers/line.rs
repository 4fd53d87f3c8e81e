//! The lines of `rookeeper.writers`. `docs/internals/storage.md` lists their fields.

use base::{SessionId, Zxid};

use super::{Writer, WriterEnd, WritersError};

pub(super) const HEADER: &str = "rookeeper.writers 1\n";

pub(super) fn check_header(line: &[u8]) -> Result<(), WritersError> {
    let version =
        || str::from_utf8(line).ok()?.strip_prefix("rookeeper.writers ")?.trim().parse().ok();
    match version() {
        Some(1) => Ok(()),
        Some(version) => Err(WritersError::Version(version)),
        None => Err(WritersError::NoHeader),
    }
}

pub(super) fn format(writer: &Writer) -> String {
    let Writer { session, member, address, after, first_xid, .. } = writer;
    let end = writer.end.map_or_else(|| "-".to_owned(), format_end);
    let mut text = format!("{:x} {member} {address} {:x} {first_xid} {end}", session.0, after.0);
    for identity in &writer.identities {
        text.push(' ');
        escape(identity, &mut text);
    }

    format!("{:08x} {text}\n", crc32fast::hash(text.as_bytes()))
}

fn format_end(end: WriterEnd) -> String {
    let last_xid = end.last_xid.map(|xid| xid.to_string()).unwrap_or_default();
    format!("{:x},{last_xid},{}", end.zxid.0, u8::from(end.has_pending))
}

/// Returns `None` for a torn or damaged line.
pub(super) fn parse(line: &[u8]) -> Option<Writer> {
    let (sum, text) = str::from_utf8(line).ok()?.strip_suffix('\n')?.split_once(' ')?;
    if parse_hex(sum)? != i64::from(crc32fast::hash(text.as_bytes())) {
        return None;
    }

    let mut fields = text.split(' ');
    Some(Writer {
        session: SessionId(parse_hex(fields.next()?)?),
        member: fields.next()?.parse().ok()?,
        address: fields.next()?.parse().ok()?,
        after: Zxid(parse_hex(fields.next()?)?),
        first_xid: fields.next()?.parse().ok()?,
        end: parse_end(fields.next()?),
        identities: fields.map(unescape).collect::<Option<_>>()?,
    })
}

fn parse_end(text: &str) -> Option<WriterEnd> {
    let mut fields = text.split(',');
    Some(WriterEnd {
        zxid: Zxid(parse_hex(fields.next()?)?),
        last_xid: fields.next()?.parse().ok(),
        has_pending: fields.next()? == "1",
    })
}

fn parse_hex(text: &str) -> Option<i64> {
    u64::from_str_radix(text, 16).ok().map(u64::cast_signed)
}

/// Replaces separators and control characters, which are all below U+0100, with `%XX`.
fn escape(text: &str, out: &mut String) {
    for letter in text.chars() {
        if letter.is_control() || matches!(letter, ' ' | '%') {
            *out += &format!("%{:02x}", u32::from(letter));
        } else {
            out.push(letter);
        }
    }
}

fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut out = parts.next()?.to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        out.push(u8::from_str_radix(code, 16).ok()?.into());
        out += rest;
    }
    Some(out)
}
