//! What `rookeeper doctor` learns from the running members.

use command::Suggestion;
use ops::members::{Divergences, Mode, Row, WordError, parse_release};

const OLD_MEMBER: &str = "! while a member runs ZooKeeper 3.4, or you may go back to it, avoid \
    container and TTL znodes and reconfig; a leader refuses them only once it has heard from such \
    a member (C-221)";

const TOO_OLD: &str = "  error: ZooKeeper before 3.4.6 cannot hold an election with Rookeeper; \
    first upgrade every member to 3.4.14, or stop all members and switch them together";

const MAY_BE_TOO_OLD: &str = "whether Rookeeper could join: a member runs ZooKeeper before 3.4.6, \
    and if the others do too, it never will; first run `rookeeper 4lw srvr --server HOST:PORT` for \
    each of them";

/// `doctor` has no credentials of a client, and must not present those of the server.
const ASK: &str = "run `rookeeper doctor` there, or `rookeeper status` with all members in \
    --server, and for TLS with --trust-store and --key-store";

/// The major, minor and patch version.
pub(super) type Release = [u32; 3];

/// The release of a server, if it is Apache ZooKeeper and has answered.
pub(super) fn java_release(row: &Row) -> Option<Release> {
    parse_release(row.srvr.version.as_deref().filter(|_| !row.srvr.is_rookeeper())?)
}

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
    /// The newest release that a Java member runs.
    pub(super) java_release: Option<Release>,
    /// What could not be checked, each with the reason and a way to check it.
    pub(super) unchecked: Vec<String>,
}

impl EnsembleCheck {
    /// Judges the members for server `id`. `found` shows equal trees only if `has_digests`.
    pub(super) fn new(rows: &[Row], found: &Divergences, id: i64, has_digests: bool) -> Self {
        let mut check = EnsembleCheck {
            has_java: rows.iter().any(|row| row.srvr.version.is_some() && !row.srvr.is_rookeeper()),
            java_release: rows.iter().filter_map(java_release).max(),
            ..EnsembleCheck::default()
        };
        rows.iter().for_each(|row| check.add_member(row, row.id == Some(id)));
        check.add_trees(rows, |row| has_digests && found.is_equal(row));
        if rows.iter().any(|row| row.srvr.is_3_4()) {
            check.lines.push(OLD_MEMBER.into());
        }

        let has_too_old =
            rows.iter().any(|it| it.srvr.version.as_deref().is_some_and(is_before_3_4_6));
        if has_too_old && rows.iter().any(|it| it.id != Some(id) && it.srvr.version.is_none()) {
            check.unchecked.push(MAY_BE_TOO_OLD.into());
        }
        check
    }

    fn add_silent_member(&mut self, row: &Row, name: &str, is_own: bool) {
        let cause = match &row.failure {
            Some(WordError::NeedsTls) => "it serves only TLS".to_owned(),
            Some(failure) => failure.to_string(),
            None => "it has no known plaintext port".to_owned(),
        };
        let mode = row.srvr.mode.name();
        self.lines.push(match row.witness {
            Some(witness) => format!("{name}: {mode}, as server {witness} reports"),
            None => format!("- {name}: {mode}: {cause}"),
        });

        // The files of a stopped server tell all about it.
        if !(is_own && row.srvr.mode == Mode::Down) {
            self.unchecked.push(format!("the release, state and tree of {name}: {cause}; {ASK}"));
        }
    }

    fn add_member(&mut self, row: &Row, is_own: bool) {
        let mode = &row.srvr.mode;
        let place = row.address.as_ref().map(|it| format!(" at {it}")).unwrap_or_default();
        let name = format!("server {}{place}", row.id.unwrap_or_default());
        if row.is_unasked() || *mode == Mode::Down {
            return self.add_silent_member(row, &name, is_own);
        }

        self.unchecked.extend(row.unchecked.iter().map(|point| format!("{name}: {point}")));
        if *mode == Mode::NotServing && !is_own {
            self.unchecked
                .push(format!("the release and tree of {name}; try again once it serves"));
        }

        let version = row.srvr.version.as_ref().and_then(|it| it.split(',').next());
        let version = version.map(|it| format!(", version {it}")).unwrap_or_default();
        self.lines.push(format!("{name}: {}{version}", mode.name()));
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
        if serving.is_empty() {
            return self.lines.push("- no quorum was found, so no trees were compared".into());
        }
        let counts = format!("{} of {}", serving.len(), rows.len());
        if rows.iter().any(|row| row.srvr.mode == Mode::Unknown) {
            self.lines.push(format!("{counts} are known to serve"));
        } else {
            self.lines.push(format!("there is a quorum: {counts} serve"));
        }

        serving.retain(|row| !row.is_unasked());
        serving.sort_by_key(|row| row.srvr.mode != Mode::Leader);
        let Some((first, others)) = serving.split_first() else { return };
        for row in others.iter().filter(|row| row.divergence.is_none()) {
            let [one, other] = [first, row].map(|it| it.id.unwrap_or_default());
            let [from, to] = [first, row].map(|it| it.address.as_deref().unwrap_or_default());
            if is_equal(row) {
                self.lines
                    .push(format!("the trees of servers {one} and {other} are equal, by digest"));
                continue;
            }

            let diff = Suggestion::new("rookeeper diff / /").args([
                "--server",
                from,
                "--right-server",
                to,
            ]);
            self.unchecked.push(format!(
                "the trees of servers {one} and {other}: their digests cannot be compared; run \
                 `{diff}`, with --auth if needed"
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_member_casts_doubt_on_those_that_were_not_reached() {
        let mut rows = [Row::default(), Row::default()];
        rows[0].id = Some(1);
        rows[0].srvr.mode = Mode::Follower;
        rows[0].srvr.version = Some("3.4.5".into());

        let check = EnsembleCheck::new(&rows, &Divergences::default(), 1, true);
        assert_eq!(check.unchecked.last().unwrap(), MAY_BE_TOO_OLD);
        assert!(!check.has_errors && !check.lines.concat().contains("there is a quorum"));
    }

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
