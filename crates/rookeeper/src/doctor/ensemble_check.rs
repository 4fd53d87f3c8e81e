//! What `rookeeper doctor` learns from the running members.

use command::Suggestion;
use formats::finding::{Finding, Kind, Severity};
use ops::members::{Divergences, Mode, Row, WordError, parse_release};

use super::report::Check;

const OLD_MEMBER: &str = "a member runs ZooKeeper 3.4; while one does, or you may go back to it, \
    avoid container and TTL znodes and reconfig; a leader refuses them only once it has heard from \
    such a member (C-221)";

const TOO_OLD: &str = "ZooKeeper before 3.4.6 cannot hold an election with Rookeeper; first upgrade \
    every member to 3.4.14, or stop all members and switch them together";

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

/// A running server's error fails `doctor` only if it endangers a member that serves, or keeps out
/// the one that asks. The rest is for `status`, and is a note here.
pub(super) fn weigh(finding: Finding, is_own: bool) -> Finding {
    let is_others_obstacle = !is_own && finding.is(Kind::KeptOut);
    let fails = finding.endangers_member() && !is_others_obstacle;
    let severity = if fails { finding.severity } else { finding.severity.max(Severity::Note) };
    Finding { severity, ..finding }
}

/// The versions, the quorum and the trees of the members.
pub(super) struct EnsembleCheck {
    pub(super) check: Check,
    /// True if a member runs Apache ZooKeeper.
    pub(super) has_java: bool,
    /// The newest release that a Java member runs.
    pub(super) java_release: Option<Release>,
    /// True if another member serves, which shows that there is a quorum.
    pub(super) others_serve: bool,
}

impl EnsembleCheck {
    pub(super) fn empty(check: Check) -> Self {
        EnsembleCheck { check, has_java: false, java_release: None, others_serve: false }
    }

    /// Judges the members for server `id`. `found` shows equal trees only if `has_digests`.
    pub(super) fn new(rows: &[Row], found: &Divergences, id: i64, has_digests: bool) -> Self {
        let mut result = EnsembleCheck {
            check: Check::new("ensemble", "ensemble"),
            has_java: rows.iter().any(|row| row.srvr.version.is_some() && !row.srvr.is_rookeeper()),
            java_release: rows.iter().filter_map(java_release).max(),
            others_serve: rows.iter().any(|row| row.id != Some(id) && row.srvr.mode.is_member()),
        };
        rows.iter().for_each(|row| result.add_member(row, row.id == Some(id)));
        result.add_trees(rows, |row| has_digests && found.is_equal(row));
        if rows.iter().any(|row| row.srvr.is_3_4()) {
            result.add(Finding::of_message(Kind::Compatibility, OLD_MEMBER));
        }

        let has_too_old =
            rows.iter().any(|it| it.srvr.version.as_deref().is_some_and(is_before_3_4_6));
        if has_too_old && rows.iter().any(|it| it.id != Some(id) && it.srvr.version.is_none()) {
            result.add(Finding::of_message(Kind::NotChecked, MAY_BE_TOO_OLD));
        }
        result
    }

    fn add(&mut self, finding: Finding) {
        self.check.findings.push(finding);
    }

    fn add_silent_member(&mut self, row: &Row, name: &str, is_own: bool) {
        let cause = match &row.failure {
            Some(WordError::NeedsTls) => "it serves only TLS".to_owned(),
            Some(failure) => failure.to_string(),
            None => "it has no known plaintext port".to_owned(),
        };
        let mode = row.srvr.mode.name();
        self.check.fact(match row.witness {
            Some(witness) => format!("{name}: {mode}, as server {witness} reports"),
            None => format!("{name}: {mode}"),
        });

        // The files of a stopped server tell all about it.
        if !(is_own && row.srvr.mode == Mode::Down) {
            self.add(Finding::unchecked(
                format!("the release, state and tree of {name}: {cause}"),
                ASK,
            ));
        }
    }

    fn add_member(&mut self, row: &Row, is_own: bool) {
        let mode = &row.srvr.mode;
        let place = row.address.as_ref().map(|it| format!(" at {it}")).unwrap_or_default();
        let name = format!("server {}{place}", row.id.unwrap_or_default());
        if row.is_unasked() || *mode == Mode::Down {
            return self.add_silent_member(row, &name, is_own);
        }

        let version = row.srvr.version.as_ref().and_then(|it| it.split(',').next());
        let version = version.map(|it| format!(", version {it}")).unwrap_or_default();
        self.check.fact(format!("{name}: {}{version}", mode.name()));

        let findings = row.findings.iter().map(|finding| weigh(finding.clone(), is_own));
        let unanswered = row.unchecked.iter().map(|it| Finding::of_message(Kind::NotChecked, it));
        self.check.findings.extend(findings.chain(unanswered).map(|it| it.at(&name)));
        if *mode == Mode::NotServing && !is_own {
            let subject = format!("the release and tree of {name}");
            self.add(Finding::unchecked(subject, "try again once it serves"));
        }

        // Rookeeper replaces the server that asks, so that one's release does not matter.
        if !is_own && row.srvr.version.as_deref().is_some_and(is_before_3_4_6) {
            self.add(Finding::of_message(Kind::MemberTooOld, TOO_OLD).at(&name));
        }
    }

    fn add_trees(&mut self, rows: &[Row], is_equal: impl Fn(&Row) -> bool) {
        let mut serving: Vec<_> = rows.iter().filter(|row| row.srvr.mode.is_member()).collect();
        if serving.is_empty() {
            return self.check.fact("no quorum was found, so no trees were compared");
        }
        let counts = format!("{} of {}", serving.len(), rows.len());
        if rows.iter().any(|row| row.srvr.mode == Mode::Unknown) {
            self.check.fact(format!("{counts} are known to serve"));
        } else {
            self.check.fact(format!("there is a quorum: {counts} serve"));
        }

        serving.retain(|row| !row.is_unasked());
        serving.sort_by_key(|row| row.srvr.mode != Mode::Leader);
        let Some((first, others)) = serving.split_first() else { return };
        for row in others.iter().filter(|row| !row.has(Kind::TreeDiffers)) {
            let [one, other] = [first, row].map(|it| it.id.unwrap_or_default());
            let trees = format!("the trees of servers {one} and {other}");
            if is_equal(row) {
                self.check.fact(format!("{trees} are equal, by digest"));
                continue;
            }

            let [from, to] = [first, row].map(|it| it.address.as_deref().unwrap_or_default());
            let diff = Suggestion::new("rookeeper diff / /").args([
                "--server",
                from,
                "--right-server",
                to,
            ]);
            let subject = format!("{trees}: their digests cannot be compared");
            self.add(Finding::unchecked(subject, format!("run `{diff}`, with --auth if needed")));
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

        let Check { facts, findings, .. } =
            EnsembleCheck::new(&rows, &Divergences::default(), 1, true).check;
        assert_eq!(findings.last(), Some(&Finding::of_message(Kind::NotChecked, MAY_BE_TOO_OLD)));
        assert!(
            !findings.iter().any(Finding::is_error)
                && !facts.concat().contains("there is a quorum")
        );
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
            let mut result = EnsembleCheck::empty(Check::new("", ""));
            result.add_member(&row, true);
            assert_eq!(result.check.findings, [], "{version}");

            result.add_member(&row, false);
            assert_eq!(
                result.check.findings.iter().any(Finding::is_error),
                is_too_old,
                "{version}"
            );
        }
    }
}
