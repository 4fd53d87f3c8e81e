//! Whether a member may be stopped. There is no I/O here.
//!
//! # Invariant
//! The answer is yes only if nothing about the remaining voters is unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat;
use std::time::Duration;

use base::ServerId;
use formats::finding::{Finding, Kind};
use formats::rehearsal::{Outcome, Rehearsal, Step};
use zab::Quorum;

use crate::members::{Mode, Row, WordError};

const CHECK_CONNECTION: &str = "check the server.N lines, the firewall, and the TLS and SASL \
    settings of both";

/// The answer of `cluster ok-to-stop`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopVerdict {
    /// The other voters are a quorum, are in sync, and have no finding that endangers them.
    Yes,
    /// They are not.
    No,
    /// Too few of them could be asked with these options.
    Unknown,
    /// They are a quorum and in sync, but something else was not checked.
    NotFullyChecked,
}

/// A verdict with its reasons. The texts come from other servers, and are not escaped.
#[derive(Debug, Default)]
pub struct StopAnswer {
    /// The other voters that are up and in sync.
    pub remaining: Vec<i64>,
    /// Why the answer is no, or unknown.
    pub reasons: Vec<String>,
    /// The other voters that are missing, although the rest suffices.
    pub missing: Vec<String>,
    /// What was not checked about the remaining voters.
    pub unchecked: Vec<String>,
    /// What would keep the member itself from serving again. This does not change the verdict.
    pub obstacles: Vec<Finding>,
    /// True if the member has checked its own restart.
    pub is_return_checked: bool,
    /// True if the reasons are only that the command lacks an address, TLS options or the list.
    is_unknown: bool,
    /// True if a reason may only be that a disk or a rehearsal has not finished yet.
    pub(super) may_improve: bool,
}

impl StopAnswer {
    /// The verdict.
    #[must_use]
    pub fn verdict(&self) -> StopVerdict {
        match (self.reasons.is_empty(), self.unchecked.is_empty()) {
            (false, _) if self.is_unknown => StopVerdict::Unknown,
            (false, _) => StopVerdict::No,
            (true, false) => StopVerdict::NotFullyChecked,
            (true, true) => StopVerdict::Yes,
        }
    }

    fn refusal(reason: String) -> StopAnswer {
        StopAnswer { reasons: vec![reason], ..StopAnswer::default() }
    }
}

/// What the members have answered.
pub(super) struct Evidence<'e> {
    pub(super) rows: &'e [Row],
    /// The configurations, each of which needs a quorum.
    pub(super) quorums: &'e [Quorum],
    /// The members through which a transaction has committed.
    pub(super) synced: &'e [i64],
    /// The zxid that each member's disk must have reached.
    pub(super) goals: &'e BTreeMap<i64, u64>,
    /// A rehearsal that is older than this may have met other certificates.
    pub(super) since_reload: Duration,
}

impl Evidence<'_> {
    pub(super) fn judge(&self, stopping: i64) -> StopAnswer {
        let mut voters: BTreeSet<i64> =
            self.quorums.iter().flat_map(Quorum::voters).map(|voter| voter.0).collect();
        if voters.is_empty() {
            let is_unknown = self.rows.iter().any(|row| row.srvr.mode.is_member());
            return StopAnswer { is_unknown, ..StopAnswer::refusal(self.explain_missing_list()) };
        }
        if !voters.remove(&stopping) && self.row(stopping).is_none() {
            return StopAnswer::refusal(format!(
                "no server {stopping} was found; `rookeeper status` lists the members"
            ));
        }

        let mut answer = StopAnswer::default();
        for &id in &voters {
            match self.find_absence(id) {
                Some(cause) => answer.missing.push(format!("server {id} {cause}")),
                None => answer.remaining.push(id),
            }
        }

        let remains = |ServerId(id)| answer.remaining.contains(&id);
        if !self.quorums.iter().all(|quorum| quorum.is_met(remains)) {
            answer.may_improve = voters.iter().any(|id| self.is_disk_behind(*id));
            let may_remain = |voter: ServerId| {
                remains(voter) || voters.contains(&voter.0) && self.is_out_of_reach(voter.0)
            };
            answer.is_unknown = self.quorums.iter().all(|quorum| quorum.is_met(may_remain));
            answer.reasons.push(match answer.is_unknown {
                true => "too few of the other voters could be asked".into(),
                false => "the other voters that are up and in sync are no quorum".into(),
            });
            answer.reasons.append(&mut answer.missing);
            if self.quorums.windows(2).any(|pair| pair[0] != pair[1]) {
                answer.reasons.push("the lists of voters differ, and each needs a quorum".into());
            }
        }

        // One bad voter can win the election over its old links, so even a spare one counts.
        voters.retain(|id| self.row(*id).is_some_and(|row| row.srvr.mode.is_member()));
        answer.may_improve |= voters.iter().any(|id| self.is_disk_untested(*id));
        let mut dangers = self.find_dangers(&voters, stopping);
        dangers.extend(voters.iter().filter_map(|id| self.find_disk_fault(*id)));
        if answer.reasons.is_empty() && dangers.is_empty() {
            self.judge_connections(&mut answer, stopping);
        }
        answer.is_unknown &= dangers.is_empty();
        answer.reasons.extend(dangers);

        answer.unchecked =
            answer.remaining.iter().flat_map(|id| self.find_unchecked(*id)).collect();

        answer.obstacles = self.find_obstacles(stopping);
        answer.may_improve |= answer.reasons.is_empty() && self.is_return_pending(stopping);
        answer.is_return_checked = self.row(stopping).is_some_and(|row| row.report.has_checks);
        answer
    }

    fn row(&self, id: i64) -> Option<&Row> {
        self.rows.iter().find(|row| row.id == Some(id))
    }

    fn explain_missing_list(&self) -> String {
        let has =
            |is_wanted: fn(&Mode) -> bool| self.rows.iter().any(|it| is_wanted(&it.srvr.mode));
        if has(|mode| *mode == Mode::Standalone) {
            "the server runs standalone, so no other takes over its clients".into()
        } else if has(Mode::is_member) {
            "the member list cannot be read; pass --config zoo.cfg on a member, allow the word conf, \
             or use --auth or SASL"
                .into()
        } else {
            "no member that was asked serves; see `rookeeper status`".into()
        }
    }

    /// True if nothing speaks against a voter, but this command cannot ask it.
    fn is_out_of_reach(&self, id: i64) -> bool {
        let is_unasked = |row: &Row| {
            row.srvr.mode == Mode::Unknown && !matches!(row.failure, Some(WordError::Silent(_)))
        };

        // Without the member list, a server that is down cannot name its id.
        let mut nameless = self.rows.iter().filter(|row| row.id.is_none());
        self.row(id).map_or_else(|| nameless.all(is_unasked), is_unasked)
    }

    /// Why a voter does not count as up and in sync.
    fn find_absence(&self, id: i64) -> Option<String> {
        let Some(row) = self.row(id) else {
            let is_reported = self.rows.iter().any(|row| row.report.mode_of(id).is_some());
            return (!is_reported)
                .then(|| "is down, or is not among the addresses of --server".into());
        };
        let error = row.error.as_deref().unwrap_or("it has no quorum");

        // With `leaderServes=no` the leader grants no session, but every commit has passed it.
        let is_leader = row.srvr.mode == Mode::Leader;
        let has_committed = self.synced.contains(&id) || is_leader && !self.synced.is_empty();

        match row.srvr.mode {
            Mode::Down => Some(format!("is down: {error}")),
            Mode::Unknown => Some(format!("could not be asked: {error}")),
            // Its leader lists a paused member until `syncLimit` has passed.
            _ if matches!(row.failure, Some(WordError::Silent(_))) => {
                Some(format!("could not be asked: {error}"))
            }
            Mode::Leader | Mode::Follower if row.witness.is_some() => None,
            Mode::Leader | Mode::Follower if !has_committed => {
                Some("is behind: no transaction has committed through it in time".into())
            }
            Mode::Leader | Mode::Follower => self
                .is_disk_behind(id)
                .then(|| "is behind: it does not write its log in time; check its disk".into()),
            Mode::Observer | Mode::Standalone => Some(format!("runs as {}", row.srvr.mode.name())),
            Mode::NotServing | Mode::Other(_) => Some(format!("does not serve: {error}")),
        }
    }

    /// The outcome of a step, unless that is too old.
    fn current<'s>(&self, step: Option<&'s Step>) -> Option<&'s Outcome> {
        let is_current = |step: &&Step| {
            step.outcome == Outcome::Skipped
                || Duration::from_millis(step.age_ms) <= self.since_reload
        };
        step.filter(is_current).map(|step| &step.outcome)
    }

    fn rehearsal(&self, id: i64) -> Option<&Rehearsal> {
        self.row(id)?.report.rehearsal.as_ref()
    }

    /// True if `member` has reported `voter` as one.
    fn lists(&self, member: i64, voter: i64) -> bool {
        let quorums = self.row(member).into_iter().flat_map(|row| &row.report.quorums);
        quorums.flatten().any(|(id, ..)| *id == voter)
    }

    fn is_disk_untested(&self, id: i64) -> bool {
        self.rehearsal(id).is_some_and(|it| self.current(it.disk.as_ref()).is_none())
    }

    fn find_disk_fault(&self, id: i64) -> Option<String> {
        let fault = match self.current(self.rehearsal(id)?.disk.as_ref()) {
            Some(Outcome::Passed | Outcome::Skipped) => return None,
            Some(Outcome::Failed(cause)) => format!("could not save an epoch: {cause}"),
            None => "does not complete an fsync in time; check the disk of its dataDir".into(),
        };
        Some(format!("server {id} {fault}"))
    }

    fn is_disk_behind(&self, id: i64) -> bool {
        let durable = self.row(id).and_then(|row| row.report.durable_zxid);

        // A new leader shows the start of its epoch, which is no transaction.
        let goal = self.goals.get(&id).filter(|zxid| zxid.trailing_zeros() < 32);
        durable.zip(goal).is_some_and(|(durable, goal)| durable < *goal)
    }

    /// The findings that endanger `voters`. A connection to another server does not matter to them.
    fn find_dangers(&self, voters: &BTreeSet<i64>, stopping: i64) -> Vec<String> {
        // Low memory ends with a rolling restart, which it must not block. It counts only if a
        // successor would refuse the writes that this leader accepts.
        let has_room = |row: &Row| row.srvr.mode == Mode::Leader && !row.has(Kind::MemoryLow);
        let needs_room = self.row(stopping).is_some_and(has_room);

        let matters = |finding: &&Finding| {
            finding.endangers_member()
                && (needs_room || !finding.is(Kind::MemoryLow))
                && finding.peer.is_none_or(|peer| voters.contains(&peer))
        };
        let of_voter = |id: &i64| {
            let findings = self.row(*id).into_iter().flat_map(|row| row.findings.iter());
            let describe = |finding: &Finding| format!("server {id}: {finding} [{}]", finding.id);
            findings.filter(matters).map(describe).collect::<Vec<_>>()
        };
        voters.iter().flat_map(of_voter).collect()
    }

    /// Followers need no connection to each other until the next election.
    fn judge_connections(&self, answer: &mut StopAnswer, stopping: i64) {
        let pairs =
            answer.remaining.iter().flat_map(|from| answer.remaining.iter().zip(repeat(from)));
        let is_election = self.row(stopping).is_some_and(|row| row.srvr.mode == Mode::Leader);

        for (&to, &from) in pairs {
            // With Kerberos, a member refuses a server that it does not list. That matters only in
            // an election in which another member counts on that server.
            let is_counted =
                || answer.remaining.iter().any(|id| *id != from && self.lists(*id, from));
            if self.rehearsal(to).is_some()
                && !self.lists(to, from)
                && !(is_election && is_counted())
            {
                continue;
            }

            let cause = match self.try_connection(from, to) {
                Connection::Works => continue,
                Connection::Fails(cause) => cause,
                Connection::Pending => {
                    answer.may_improve = true;
                    "no answer in time"
                }
            };
            let problem = describe_connection(from, to, cause);
            answer.reasons.push(format!("{problem}; {CHECK_CONNECTION}"));
        }
    }

    /// What the rehearsal of `from` shows about `to`. One that cannot be made does not fail;
    /// [`Self::find_unchecked`] names its member.
    fn try_connection(&self, from: i64, to: i64) -> Connection<'_> {
        // During a change without `reconfig`, a member does not dial a voter that it does not list.
        let is_needed = from != to && self.lists(from, to);
        let Some(rehearsal) = self.rehearsal(from).filter(|_| is_needed) else {
            return Connection::Works;
        };

        match self.current(rehearsal.peers.get(&to)) {
            Some(Outcome::Skipped) if self.rehearsal(to).is_some() => {
                Connection::Fails("Apache ZooKeeper or an older release answers in its place")
            }
            Some(Outcome::Passed | Outcome::Skipped) => Connection::Works,
            Some(Outcome::Failed(cause)) => Connection::Fails(cause),
            None => Connection::Pending,
        }
    }

    /// The connections between a member that serves and the other voters that do, in both
    /// directions.
    fn connections_of(&self, id: i64) -> impl Iterator<Item = (i64, i64, Connection<'_>)> {
        let serves =
            |id| self.row(id).is_some_and(|it| it.srvr.mode.is_member() && !it.is_unasked());
        let peers = self.rows.iter().filter_map(|row| row.id);
        let peers = peers.filter(move |peer| serves(id) && serves(*peer));

        let pairs = peers.flat_map(move |peer| [(id, peer), (peer, id)]);
        pairs.map(|(from, to)| (from, to, self.try_connection(from, to)))
    }

    fn is_return_pending(&self, stopping: i64) -> bool {
        self.connections_of(stopping).any(|(.., it)| matches!(it, Connection::Pending))
    }

    fn find_unchecked(&self, id: i64) -> Vec<String> {
        const SUBJECT: &str = "the certificates, disk and connections";
        let cause = match self.row(id) {
            None => "it was not found; name all members with --server",
            Some(row) if row.is_unasked() => row.error.as_deref().unwrap_or_default(),
            Some(row) if !row.unchecked.is_empty() => {
                return row.unchecked.iter().map(|it| format!("server {id}: {it}")).collect();
            }
            Some(row) if row.report.rehearsal.is_some() => return Vec::new(),
            Some(row) if row.report.has_checks => "it runs an older release",
            Some(_) => "it runs Apache ZooKeeper",
        };
        vec![format!("{SUBJECT} of server {id}: {cause}")]
    }

    fn find_obstacles(&self, stopping: i64) -> Vec<Finding> {
        let mut obstacles = Vec::new();
        for row in self.rows {
            let is_own = row.id == Some(stopping);
            let concerns_it = |finding: &&Finding| match is_own {
                true => finding.endangers_restart() && !finding.is(Kind::TreeDiffers),
                false => finding.peer == Some(stopping),
            };
            let name = format!("server {}", row.id.unwrap_or_default());
            obstacles
                .extend(row.findings.iter().filter(concerns_it).map(|it| it.clone().at(&name)));
        }

        // A refused certificate is a finding already.
        for (from, to, connection) in self.connections_of(stopping) {
            if let Connection::Fails(cause) = connection
                && !obstacles.iter().any(|it| it.is(Kind::PeerTls))
            {
                let problem = describe_connection(from, to, cause);
                obstacles.push(Finding::new(Kind::RehearsalFailed, problem, CHECK_CONNECTION));
            }
        }
        obstacles
    }
}

/// Whether one member could open the connections of an election to another.
enum Connection<'e> {
    Works,
    Fails(&'e str),
    /// The rehearsal has not ended yet.
    Pending,
}

fn describe_connection(from: i64, to: i64, cause: &str) -> String {
    format!("server {from} cannot open new connections to server {to}: {cause}")
}

#[cfg(test)]
mod tests {
    use zab::QuorumConfig;

    use super::StopVerdict::{No, NotFullyChecked, Unknown, Yes};
    use super::*;

    fn step(outcome: Outcome) -> Step {
        Step { age_ms: 0, outcome }
    }

    fn rehearsal(row: &mut Row) -> &mut Rehearsal {
        row.report.rehearsal.as_mut().unwrap()
    }

    fn set_peers(row: &mut Row, to: &Step) {
        rehearsal(row).peers.values_mut().for_each(|step| *step = to.clone());
    }

    /// Sound members with the ids from 1 to `count`.
    fn sound(count: i64) -> Vec<Row> {
        let member = |id| {
            let mut row = Row { id: Some(id), ..Row::default() };
            row.srvr.mode = if id == 1 { Mode::Leader } else { Mode::Follower };
            row.report.has_checks = true;
            row.report.durable_zxid = Some(7);
            row.report.quorums = vec![(1..=count).map(|voter| (voter, 0, 1)).collect()];
            let peers = (1..=count).map(|peer| (peer, step(Outcome::Passed))).collect();
            row.report.rehearsal = Some(Rehearsal { disk: Some(step(Outcome::Passed)), peers });
            row
        };
        (1..=count).map(member).collect()
    }

    fn quorum(ids: &[i64], groups: &str) -> Quorum {
        let lines: String = ids.iter().map(|id| format!("server.{id}=a:1:2\n")).collect();
        QuorumConfig::parse(&(lines + groups)).unwrap().quorum
    }

    fn judge(rows: &[Row], quorums: &[Quorum], stopping: i64) -> StopAnswer {
        let goals = (1..=9).map(|id| (id, 7)).collect();
        let synced = Vec::from_iter(1..=9);
        Evidence { rows, quorums, synced: &synced, goals: &goals, since_reload: Duration::ZERO }
            .judge(stopping)
    }

    #[test]
    fn weights_groups_and_a_pending_change_count() {
        let weighted = quorum(&[1, 2, 3], "group.1=1:2:3\nweight.1=2");
        let grouped = quorum(&[1, 2, 3, 4, 5], "group.1=1:2:3\ngroup.2=4:5");
        let changing = vec![quorum(&[1, 2, 3], ""), quorum(&[1, 2], "")];

        for (quorums, expected) in [
            (vec![weighted], &[No, Yes, Yes][..]),
            (vec![grouped], &[Yes, Yes, Yes, No, No]),
            (changing, &[No, No, Yes]),
        ] {
            let verdict = |id| judge(&sound(5), &quorums, id).verdict();
            assert_eq!((1..).take(expected.len()).map(verdict).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn each_fault_of_one_member_allows_only_its_own_stop() {
        type Damage = fn(&mut Row);
        let faults: [(Damage, StopVerdict); 14] = [
            (|row| row.srvr.mode = Mode::Down, No),
            (|row| row.srvr.mode = Mode::Unknown, Unknown),
            (|row| row.report.durable_zxid = Some(6), No),
            (|row| rehearsal(row).peers.clear(), No),
            (|row| set_peers(row, &Step { age_ms: 1, outcome: Outcome::Passed }), No),
            (|row| set_peers(row, &step(Outcome::Failed(String::new()))), No),
            (|row| set_peers(row, &step(Outcome::Skipped)), No),
            (|row| rehearsal(row).disk = None, No),
            (|row| rehearsal(row).disk = Some(step(Outcome::Failed(String::new()))), No),
            (|row| row.findings.push(Finding::new(Kind::DiskFull, "", "")), No),
            (|row| row.findings.push(Finding::new(Kind::DiskLow, "", "")), Yes),
            (|row| row.findings.push(Finding::new(Kind::StoreUnusable, "", "")), Yes),
            (|row| row.findings.push(Finding::new(Kind::VoteDiffers, "", "")), Yes),
            (|row| row.report.rehearsal = None, NotFullyChecked),
        ];

        for (damage, expected) in faults {
            let mut rows = sound(3);
            damage(&mut rows[2]);

            let verdicts =
                [1, 2, 3].map(|id| judge(&rows, &[quorum(&[1, 2, 3], "")], id).verdict());
            assert_eq!(verdicts, [expected, expected, Yes]);
        }
    }

    #[test]
    fn a_spare_voter_whose_disk_hangs_could_win_the_election() {
        let mut rows = sound(5);
        rehearsal(&mut rows[4]).disk = None;

        let verdict = |id| judge(&rows, &[quorum(&[1, 2, 3, 4, 5], "")], id).verdict();

        assert_eq!([1, 5].map(verdict), [No, Yes]);
    }

    /// Server 4 is being removed. The followers restart in turn, and then refuse its principal.
    #[test]
    fn a_refusal_of_an_unlisted_server_counts_only_if_the_election_needs_that() {
        let quorums = [quorum(&[1, 2, 3, 4], ""), quorum(&[1, 2, 3], "")];
        let mut rows = sound(4);

        for (restarted, expected) in [(2, [No, Yes]), (3, [Yes, Yes])] {
            rows[usize::try_from(restarted - 1).unwrap()].report.quorums[0].pop();
            rehearsal(&mut rows[3]).peers.insert(restarted, step(Outcome::Failed(String::new())));

            assert_eq!([1, 3].map(|id| judge(&rows, &quorums, id).verdict()), expected);
        }
    }

    #[test]
    fn low_memory_only_keeps_a_leader_that_has_room() {
        for (low, expected) in [(0..3, [Yes; 3]), (1..3, [No, Yes, Yes]), (0..1, [Yes; 3])] {
            let mut rows = sound(3);
            for row in &mut rows[low] {
                row.findings.push(Finding::new(Kind::MemoryLow, "", ""));
            }

            let verdict = |id| judge(&rows, &[quorum(&[1, 2, 3], "")], id).verdict();
            assert_eq!([1, 2, 3].map(verdict), expected);
        }
    }

    #[test]
    fn a_refused_certificate_of_the_stopping_member_is_only_an_obstacle_to_its_return() {
        let mut rows = sound(3);
        rows[0].findings.push(Finding { peer: Some(3), ..Finding::new(Kind::PeerTls, "", "") });
        let quorums = [quorum(&[1, 2, 3], "")];

        let answer = judge(&rows, &quorums, 3);

        assert_eq!((answer.verdict(), answer.obstacles.len()), (Yes, 1));
        assert_eq!(judge(&rows, &quorums, 2).verdict(), No);
        assert_eq!(judge(&rows, &quorums, 9).verdict(), No, "a mistyped id");
    }
}
