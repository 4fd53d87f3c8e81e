//! Finds the servers that a Rookeeper leader would refuse, because no voter lists them (C-243).
//!
//! The leader is assumed to get this server's value of `rookeeper.strictMembership`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use formats::finding::{Finding, Kind, Severity};
use ops::members::{Mode, Roster, Row};
use rookeeper_client::{Member, Role};

const REMEDY: &str = "add it with `rookeeper cluster add`, put its server.N line into the voters' \
    files, or stop it; to keep servers that no voter lists, set rookeeper.strictMembership=false \
    on all servers";

/// The server whose files `doctor` has read.
pub(super) struct OwnServer {
    pub(super) id: i64,
    pub(super) members: Vec<Member>,
    pub(super) has_data: bool,
}

impl OwnServer {
    fn member(&self, id: i64) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// True if all members are on this machine, so that any server calls from a member's address.
    pub(super) fn is_on_loopback(&self) -> bool {
        let is_loopback = |host: &str| {
            host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
        };
        self.members.iter().flat_map(hosts).all(is_loopback)
    }
}

fn hosts(member: &Member) -> impl Iterator<Item = &str> {
    member.peer_addresses.iter().map(|peer| peer.host.trim_matches(['[', ']']))
}

/// `rosters` are those of `rows`, in their order.
pub(super) fn check(own: &OwnServer, rows: &[Row], rosters: &[Roster]) -> Vec<Finding> {
    // The check of the members reports a leader that is missing, or cannot be asked.
    let Some(leader) = rows.iter().position(|it| it.srvr.mode == Mode::Leader && !it.is_unasked())
    else {
        return Vec::new();
    };

    let is_other_voter = |row: &Row| {
        row.id != Some(own.id) && matches!(row.srvr.mode, Mode::Leader | Mode::Follower)
    };
    let voters = rows.iter().zip(rosters).filter(|(row, _)| is_other_voter(row));
    let listed = Vec::from_iter(voters.flat_map(|(_, roster)| &roster.members));

    let mut findings = Vec::new();
    if rows[leader].id != Some(own.id) {
        findings.extend(check_own_line(own, &listed, &rosters[leader]));
    }

    let ids = listed.into_iter().chain(&own.members).map(|member| member.id).collect();
    findings.extend(match rows[leader].report.has_checks {
        true => find_unlisted_learners(&ids, rows),
        false => Vec::from_iter(count_unlisted_learners(&ids, rows, rosters, leader)),
    });
    findings
}

/// `listed` has the lines of the other voters.
fn check_own_line(own: &OwnServer, listed: &[&Member], leader: &Roster) -> Option<Finding> {
    let line = own.member(own.id)?;
    let shares_host = |other: &Member| hosts(other).any(|host| hosts(line).any(|it| it == host));
    if listed.iter().any(|other| other.id == own.id || shares_host(other)) {
        return None;
    }

    if leader.members.is_empty() {
        let subject = "whether a voter lists this observer: the leader does not show its list";
        let remedy = format!("look for server.{} in the voters' files", own.id);
        return (line.role == Role::Observer).then(|| Finding::unchecked(subject, remedy));
    }

    let problem =
        format!("no voter lists server {}, so a Rookeeper leader gives it no data", own.id);
    let finding = Finding::new(Kind::Unlisted, problem, REMEDY);

    // An empty server has nothing to lose. It is about to be added, or is a trial beside Java.
    Some(if own.has_data { finding } else { Finding { severity: Severity::Note, ..finding } })
}

/// Rookeeper names its learners, but not their addresses.
fn find_unlisted_learners(listed: &BTreeSet<i64>, rows: &[Row]) -> Vec<Finding> {
    let learners = rows.iter().flat_map(|row| row.report.followers.union(&row.report.observers));
    let unlisted = BTreeSet::from_iter(learners.filter(|id| !listed.contains(id)));
    unlisted.into_iter().map(|id| describe_learner(&format!("server {id}"))).collect()
}

/// Apache ZooKeeper only counts its learners.
fn count_unlisted_learners(
    listed: &BTreeSet<i64>,
    rows: &[Row],
    rosters: &[Roster],
    leader: usize,
) -> Option<Finding> {
    if rosters[leader].learners.is_none() {
        return Some(Finding::unchecked(
            "whether the leader syncs a server that no voter lists: it does not answer mntr",
            "run `rookeeper doctor` on each observer, or add mntr to 4lw.commands.whitelist",
        ));
    }

    let learners: usize = rosters.iter().filter_map(|roster| roster.learners).sum();
    let down = rows.iter().filter(|row| row.srvr.mode == Mode::Down).count();
    let expected = listed.len().saturating_sub(1 + down);

    (learners > expected).then(|| describe_learner("a server that the leader syncs"))
}

fn describe_learner(subject: &str) -> Finding {
    let problem = format!(
        "{subject} is in no voter's list, so a Rookeeper leader would refuse it, unless it runs on \
         a member's host"
    );
    Finding::new(Kind::Unlisted, problem, REMEDY)
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTERS: &str = "server.1=a:1:2 server.2=b:1:2 server.3=c:1:2";

    fn members(lines: &str) -> Vec<Member> {
        lines.split_whitespace().map(|line| line.parse().unwrap()).collect()
    }

    /// Server 1 runs Java and leads, server 2 follows, and server 3 is down.
    fn judge(own: &OwnServer, list: &str, learners: Option<usize>) -> Vec<Severity> {
        let rows = [(1, Mode::Leader), (2, Mode::Follower), (3, Mode::Down)].map(|(id, mode)| {
            let mut row = Row::default();
            (row.id, row.srvr.mode) = (Some(id), mode);
            row
        });
        let leader = Roster { members: members(list), learners };

        let findings = check(own, &rows, &[leader, Roster::default(), Roster::default()]);
        findings.iter().map(|finding| finding.severity).collect()
    }

    #[test]
    fn a_java_leader_has_at_most_the_listed_learners_that_run() {
        let own = OwnServer { id: 2, members: members(VOTERS), has_data: true };

        assert_eq!(judge(&own, VOTERS, Some(1)), []);
        assert_eq!(judge(&own, VOTERS, Some(2)), [Severity::Error]);
        assert_eq!(judge(&own, "", None), [Severity::Unchecked]);
    }

    #[test]
    fn an_unlisted_observer_fails_if_it_has_data_and_a_host_of_its_own() {
        for (host, has_data, list, expected) in [
            ("d", true, VOTERS, &[Severity::Error][..]),
            ("d", false, VOTERS, &[Severity::Note]),
            ("b", true, VOTERS, &[]),
            ("d", true, "", &[Severity::Unchecked]),
        ] {
            let members = members(&format!("{VOTERS} server.4={host}:3:4:observer"));
            let own = OwnServer { id: 4, members, has_data };
            assert_eq!(judge(&own, list, Some(2)), expected, "{host} {has_data} {list}");
        }
    }
}
