//! The output of `dump`.

use std::fmt::{self, Display, Write};

use base::SessionId;

use super::address::JavaAddress;
use super::text::BoundedText;
use crate::admin::views::{ConnectionEntry, ExpirySet, ExpirySets, SessionEntry, Sessions};

impl Display for SessionEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Display for ConnectionEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ip: {} sessionId: {}", JavaAddress(self.remote), self.session)
    }
}

/// Writes the output of `dump`: local sessions, global sessions, ephemeral znodes by session, and
/// connections.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn dump<Path: AsRef<str>, Paths: IntoIterator<Item = Path>>(
    out: &mut BoundedText,
    sessions: &Sessions,
    locals: Option<&ExpirySets<SessionEntry>>,
    ephemerals: impl IntoIterator<Item = (SessionId, Paths), IntoIter: ExactSizeIterator>,
    connections: &ExpirySets<ConnectionEntry>,
) -> fmt::Result {
    writeln!(out, "SessionTracker dump:")?;
    if let Some(locals) = locals {
        write!(out, "Local Session ")?;
        write_sets(out, locals)?;
    }
    match sessions {
        Sessions::ByExpiry(sets) => {
            write!(out, "{}Session ", if locals.is_some() { "Global " } else { "" })?;
            write_sets(out, sets)?;
        }
        Sessions::Known(sessions) => {
            writeln!(out, "Global Sessions({}):", sessions.len())?;
            sessions
                .iter()
                .try_for_each(|(id, timeout_ms)| writeln!(out, "{id}\t{timeout_ms}ms"))?;
        }
    }

    writeln!(out, "ephemeral nodes dump:")?;
    let ephemerals = ephemerals.into_iter();
    writeln!(out, "Sessions with Ephemerals ({}):", ephemerals.len())?;
    for (session, paths) in ephemerals {
        writeln!(out, "{session}:")?;
        paths.into_iter().try_for_each(|path| writeln!(out, "\t{}", path.as_ref()))?;
    }

    writeln!(out, "Connections dump:")?;
    write!(out, "Connections ")?;
    write_sets(out, connections)
}

fn write_sets<T: Display>(out: &mut BoundedText, sets: &ExpirySets<T>) -> fmt::Result {
    writeln!(out, "Sets ({})/({}):", sets.sets.len(), sets.member_count)?;
    for ExpirySet { expires_ms, members } in &sets.sets {
        // The format of Java's `Date`, but always in UTC (C-020).
        let time = jiff::Timestamp::from_millisecond(*expires_ms).unwrap_or_default();
        writeln!(out, "{} expire at {}:", members.len(), time.strftime("%a %b %d %T UTC %Y"))?;
        members.iter().try_for_each(|member| writeln!(out, "\t{member}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::four_letter::answer;

    const NO_PATHS: [(SessionId, [&str; 0]); 0] = [];

    fn sets<T>(sets: Vec<(i64, Vec<T>)>) -> ExpirySets<T> {
        let member_count = sets.iter().map(|(_, members)| members.len()).sum();
        let sets = sets.into_iter();
        let sets = sets.map(|(seconds, members)| ExpirySet { expires_ms: seconds * 1000, members });
        ExpirySets { sets: sets.collect(), member_count }
    }

    #[test]
    fn dump_of_an_idle_server_has_its_headings_only() {
        let text = answer(usize::MAX, |out| {
            let none = Sessions::ByExpiry(sets(vec![]));
            dump(out, &none, None, NO_PATHS, &sets(vec![]))
        });
        let expect = "SessionTracker dump:\nSession Sets (0)/(0):\nephemeral nodes dump:\n\
             Sessions with Ephemerals (0):\nConnections dump:\nConnections Sets (0)/(0):\n";
        assert_eq!(text, expect);
    }

    #[test]
    fn dump_shows_sessions_ephemerals_and_connections() {
        let (first, second) = (SessionId(0x0100_000c_4891_0000), SessionId(0x0100_000c_4891_0001));
        let sessions = Sessions::ByExpiry(sets(vec![
            (1_795_653_479, vec![]),
            (1_795_653_482, vec![SessionEntry(first)]),
            (1_795_653_503, vec![SessionEntry(second)]),
        ]));
        let entry =
            |port: u16, session| ConnectionEntry { remote: ([127, 0, 0, 1], port).into(), session };
        let connections =
            sets(vec![(1_795_653_489, vec![entry(42426, first), entry(60524, SessionId::NONE)])]);
        let ephemerals = [(second, vec!["/e3"]), (first, vec!["/e1", "/e2"])];
        let text = answer(usize::MAX, |out| dump(out, &sessions, None, ephemerals, &connections));
        let expect = "SessionTracker dump:\n\
             Session Sets (3)/(2):\n\
             0 expire at Thu Nov 26 00:37:59 UTC 2026:\n\
             1 expire at Thu Nov 26 00:38:02 UTC 2026:\n\
             \t0x100000c48910000\n\
             1 expire at Thu Nov 26 00:38:23 UTC 2026:\n\
             \t0x100000c48910001\n\
             ephemeral nodes dump:\n\
             Sessions with Ephemerals (2):\n\
             0x100000c48910001:\n\
             \t/e3\n\
             0x100000c48910000:\n\
             \t/e1\n\
             \t/e2\n\
             Connections dump:\n\
             Connections Sets (1)/(2):\n\
             2 expire at Thu Nov 26 00:38:09 UTC 2026:\n\
             \tip: /127.0.0.1:42426 sessionId: 0x100000c48910000\n\
             \tip: /127.0.0.1:60524 sessionId: 0x0\n";
        assert_eq!(text, expect);
    }

    #[test]
    fn a_follower_shows_the_sessions_that_it_knows() {
        let known =
            Sessions::Known(vec![(SessionId(0x1_0000), 30_000), (SessionId(0x2_0000), 4000)]);
        let text = answer(usize::MAX, |out| dump(out, &known, None, NO_PATHS, &sets(vec![])));
        let expect =
            "SessionTracker dump:\nGlobal Sessions(2):\n0x10000\t30000ms\n0x20000\t4000ms\n";
        assert!(text.starts_with(expect), "{text}");
    }
}
