//! What `rookeeper doctor` learns from the running members.

use std::time::Duration;

use cli::common::runtime;
use command::CommandResult;
use inspect::member_report::Question;
use ops::ClientSettings;
use ops::members::{Inspector, Mode, Probe, Row, parse_release};
use rookeeper_client::Server;

/// How long one server may take for one request.
const TIMEOUT: Duration = Duration::from_secs(3);

const OLD_MEMBER: &str = "! while a member runs ZooKeeper 3.4, or you may go back to it, avoid \
    container and TTL znodes and reconfig; a leader refuses them only once it has heard from such \
    a member (C-221)";

const TOO_OLD: &str = "  error: ZooKeeper before 3.4.6 cannot hold an election with Rookeeper; \
    first upgrade every member to 3.4.14, or stop all members and switch them together";

/// True for a release that takes the protocol version in an election greeting for a server id.
fn is_before_3_4_6(version: &str) -> bool {
    parse_release(version).is_some_and(|release| release < [3, 4, 6])
}

/// The versions, the quorum and the trees of the members.
#[derive(Default)]
pub(super) struct EnsembleCheck {
    /// The lines to print. They contain text from other servers.
    pub(super) lines: Vec<String>,
    /// True if trees differ, a member is too old or low on memory, or the one that asks runs and is
    /// kept out.
    pub(super) has_errors: bool,
    /// True if a member runs Apache ZooKeeper.
    pub(super) has_java: bool,
    /// True if no member has answered.
    pub(super) is_down: bool,
}

impl EnsembleCheck {
    /// Asks the members in `list`, which is that of the server `id` at the address `own`. Digests
    /// count if they are enabled, and those of Java only if the tree's digest is portable.
    ///
    /// # Errors
    /// Returns an error if the event loop cannot start.
    pub(super) fn collect(
        list: &str,
        id: i64,
        own: &Server,
        (has_digests, is_portable): (bool, bool),
    ) -> CommandResult<Self> {
        let (rows, found) = runtime::block_on(async {
            let mut inspector = Inspector::new(&ClientSettings::default(), TIMEOUT);
            inspector.ignores_java_digests = !is_portable;
            let mut rows = inspector.survey(&inspector.locate_listed(list, id, own).await).await;
            let found = inspector.find_divergences(&rows, Probe::UnlessEqual).await;
            found.mark(&mut rows);
            Ok((rows, found))
        })?;

        let mut check = EnsembleCheck {
            has_java: rows.iter().any(|row| row.srvr.version.is_some() && !row.srvr.is_rookeeper()),
            is_down: rows.iter().all(|row| matches!(row.srvr.mode, Mode::Down | Mode::Unknown)),
            ..EnsembleCheck::default()
        };
        rows.iter().for_each(|row| check.add_member(row, row.id == Some(id)));
        check.add_trees(&rows, |row| has_digests && found.is_equal(row));
        if rows.iter().any(|row| row.srvr.is_3_4()) {
            check.lines.push(OLD_MEMBER.into());
        }
        Ok(check)
    }

    /// Asks a running standalone server, and returns its explanation if it is low on memory.
    #[must_use]
    pub(super) fn find_low_memory(server: &Server) -> Option<String> {
        let inspector = Inspector::new(&ClientSettings::default(), TIMEOUT);
        runtime::block_on(async { Ok(inspector.find_report(server, Question::Cause).await) })
            .ok()??
            .low_memory
    }

    /// Asks a running server for its version.
    #[must_use]
    pub(super) fn find_version(server: &Server) -> Option<String> {
        let inspector = Inspector::new(&ClientSettings::default(), TIMEOUT);
        runtime::block_on(async { Ok(inspector.srvr(server).await.ok()) }).ok()??.version
    }

    fn add_member(&mut self, row: &Row, is_own: bool) {
        let id = row.id.unwrap_or_default();
        let mode = &row.srvr.mode;
        let Some(address) = &row.address else {
            return self
                .lines
                .push(format!("! server {id}: not checked; its client port is unknown"));
        };
        if matches!(mode, Mode::Down | Mode::Unknown) {
            // The rest is advice on an option of `status`.
            let cause = row.error.as_ref().and_then(|it| it.split("; ").next()).unwrap_or_default();
            return self.lines.push(format!("! server {id} at {address}: not checked: {cause}"));
        }
        let version = row.srvr.version.as_ref().and_then(|it| it.split(',').next());
        let version = version.map(|it| format!(", version {it}")).unwrap_or_default();
        self.lines.push(format!("server {id} at {address}: {}{version}", mode.name()));
        let is_error = row.divergence.is_some()
            || row.report.low_memory.is_some()
            || is_own && row.report.obstacle.is_some();
        let mark = if is_error { "error:" } else { "!" };
        self.lines.extend(row.problems().map(|problem| format!("  {mark} {problem}")));
        self.has_errors |= is_error;

        // Rookeeper replaces the server that asks, so that one's release does not matter.
        if !is_own && row.srvr.version.as_deref().is_some_and(is_before_3_4_6) {
            self.lines.push(TOO_OLD.into());
            self.has_errors = true;
        }
    }

    fn add_trees(&mut self, rows: &[Row], is_equal: impl Fn(&Row) -> bool) {
        let mut serving: Vec<_> = rows.iter().filter(|row| row.srvr.mode.is_member()).collect();
        serving.sort_by_key(|row| row.srvr.mode != Mode::Leader);
        let Some((first, others)) = serving.split_first() else {
            return self.lines.push("! no quorum was found, so no trees were compared".into());
        };
        self.lines.push(format!("there is a quorum: {} of {} serve", serving.len(), rows.len()));

        for row in others.iter().filter(|row| row.divergence.is_none()) {
            let [one, other] = [first, row].map(|it| it.id.unwrap_or_default());
            let [from, to] = [first, row].map(|it| it.address.as_deref().unwrap_or_default());
            self.lines.push(match is_equal(row) {
                true => format!("the trees of servers {one} and {other} are equal, by digest"),
                false => format!(
                    "! the digests of servers {one} and {other} cannot be compared; run \
                     `rookeeper diff / / --server {from} --right-server {to}`, with --auth if \
                     needed"
                ),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_member_before_3_4_6_is_an_error() {
        let mut row = Row::default();
        row.address = Some("zk2:2181".into());
        row.srvr.mode = Mode::Leader;
        for (version, is_too_old) in [
            ("3.3.6-1366786, built on 07/29/2012 06:22 GMT", true),
            ("3.4.5-cdh5.16.2--1, built on 06/03/2019 10:40 GMT", true),
            ("3.4.6-1569965, built on 02/20/2014 09:09 GMT", false),
            ("3.4.14", false),
            ("3.10.0-SNAPSHOT", false),
            ("unknown", false),
        ] {
            row.srvr.version = Some(version.into());
            let mut check = EnsembleCheck::default();
            check.add_member(&row, true);
            assert!(!check.has_errors, "{version}");

            check.add_member(&row, false);
            assert_eq!(check.has_errors, is_too_old, "{version}");
        }
    }
}
