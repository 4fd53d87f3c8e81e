//! Parses the response to `cons`.

use std::net::{IpAddr, SocketAddr};

use super::row::{Counters, SessionRow, SessionState, parse_session_id};

/// Parses a line such as ` /10.0.0.7:4711[1](queued=0,recved=3,sid=0x1,est=17,to=30000)`. Returns
/// `None` for a connection without a session.
pub(super) fn parse_line(line: &str, member: Option<i64>, wall_ms: i64) -> Option<SessionRow> {
    let (head, fields) = line.trim_end().strip_suffix(')')?.split_once("](")?;
    let field = |name| fields.split(',').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
    let number = |name| field(name)?.parse::<i64>().ok();

    // Before Java 14, an IPv6 address has no brackets.
    let (host, port) = head.rsplit_once('[')?.0.split_once('/')?.1.rsplit_once(':')?;
    let ip: IpAddr = host.trim_matches(['[', ']']).split('%').next()?.parse().ok()?;

    Some(SessionRow {
        address: Some(SocketAddr::new(ip, port.parse().ok()?).to_string()),
        ip: Some(ip),
        member,
        state: SessionState::Connected,
        requests: number("recved"),
        queued: number("queued"),
        timeout_ms: number("to"),
        connected_since_ms: number("est"),
        counters: number("est").map(|opened_ms| Counters {
            opened_ms,
            age_ms: wall_ms.saturating_sub(opened_ms),
            errors: None,
            totals: [number("recved"), None, None],
        }),
        ..SessionRow::unknown(parse_session_id(field("sid")?).ok()?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_in_each_form_of_java() {
        for peer in ["/[0:0:0:0:0:0:0:1]:7", "/0:0:0:0:0:0:0:1:7", "host/[0:0:0:0:0:0:0:1%0]:7"] {
            let row =
                parse_line(&format!(" {peer}[1](queued=0,recved=3,sid=0x1f)"), None, 0).unwrap();
            assert_eq!(
                (row.id.0, row.address.as_deref(), row.requests),
                (31, Some("[::1]:7"), Some(3))
            );
        }
        assert!(parse_line(" /127.0.0.1:7[0](queued=0,recved=1,sent=0)", None, 0).is_none());
    }
}
