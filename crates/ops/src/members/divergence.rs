//! Finds members whose tree differs from the leader's (C-143).
//!
//! Members are not read at the same instant, so only evidence that holds under load counts:
//!
//! - Different digests at the same zxid. Rookeeper reports both in one step, to `srvrdigest`.
//! - A count of digest mismatches that rises. It never falls, so its value alone may be history.
//! - For members without either, a different znode count at a zxid that stays the same, or a
//!   different digest at the newest zxid that the word `hash` lists for both.

use std::collections::BTreeMap;
use std::time::Duration;

use formats::finding::{Finding, Kind};
use formats::member_report::{MemberReport, Question};
use formats::srvr::hex;
use futures_util::future::join_all;
use rookeeper_client::{Client, Server};

use super::health::describe_unanswered;
use super::votes::{Voters, check_vote};
use super::{Answer, Inspector, Mode, Row, Srvr, WordError};

/// Java reads its zxid and its znode count separately, so they must last this long.
const SETTLE_TIME: Duration = Duration::from_millis(200);

/// How the finding of a second leader begins.
pub(super) const SECOND_LEADER: &str = "it leads, and so does";

/// When to open a session on a member, whose transaction makes the member compare digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Unless its digest is seen to be the leader's.
    UnlessEqual,
    /// Only if it has also counted a mismatch. This suits frequent checks.
    AfterMismatch,
}

const RESYNC: &str = "stop the member whose tree you do not want, run \
                      `rookeeper recover resync zoo.cfg` there, and start it";

const ONE_APART: &str = "its znode count differs by one, and no session could read whether \
                         /zookeeper/config explains that";

/// The first release of ZooKeeper with the word `hash`, and a count of digest mismatches.
const WITH_DIGESTS: [u32; 3] = [3, 6, 0];

/// `hash` lists the zxids that are multiples of this number.
const LISTING_INTERVAL: u64 = 128;

const NOT_LISTED: &str = "its tree, by digest: a reply to `hash` was empty, which is normal for the \
                          first 128 transactions after a start";

const STANDALONE: &str = "it runs standalone, with data of its own; to make it a member, restart \
                          it with the ensemble's server.N lines";

/// How each member compares with the leader, by its address.
#[derive(Default)]
pub struct Divergences(BTreeMap<String, Comparison>);

#[derive(Clone, Default)]
struct Comparison {
    findings: Vec<Finding>,
    /// True if digests show that the trees are equal.
    is_equal: bool,
    /// Why a query for the comparison has failed.
    failure: Option<String>,
}

fn key_of(row: &Row) -> String {
    row.address.clone().unwrap_or_default()
}

impl Divergences {
    fn of(&self, row: &Row) -> Comparison {
        self.0.get(&key_of(row)).cloned().unwrap_or_default()
    }

    /// Records the findings in the rows of the members that still serve.
    pub fn mark(&self, rows: &mut [Row]) {
        let has_members = rows.iter().any(|row| row.srvr.mode.is_member());
        for row in rows.iter_mut().filter(|row| row.srvr.mode.is_serving()) {
            let Comparison { findings, failure, .. } = self.of(row);
            let is_apart = has_members && row.srvr.mode == Mode::Standalone;
            row.unchecked.extend(failure.map(|it| describe_unanswered("its tree", &it)));
            row.findings.extend(findings);
            row.findings
                .extend(is_apart.then(|| Finding::of_message(Kind::VoteDiffers, STANDALONE)));
            row.findings.sort_by_key(|finding| finding.severity);
        }
    }

    /// True if every query was answered.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.0.values().all(|it| it.failure.is_none())
    }

    /// True if digests show that the member has the leader's tree.
    #[must_use]
    pub fn is_equal(&self, row: &Row) -> bool {
        self.of(row).is_equal
    }
}

/// What one member shows of its tree.
#[derive(Clone, Default)]
struct Sample {
    /// A zxid, and the znode count at about that time.
    znodes: Option<(u64, u64)>,
    /// The last zxid, and the digest at exactly that zxid.
    digest: Option<(u64, u64)>,
    mismatches: Option<u64>,
    /// The digests of every 128th zxid.
    history: BTreeMap<u64, i64>,
    /// True if the reply to `hash` was empty. A lost reply looks the same.
    lists_nothing: bool,
    voters: Option<Voters>,
    /// True if a Java server may have another digest of the same tree (C-222).
    depends_on_charset: bool,
    ensemble_id: Option<String>,
    /// Why a query for this sample, or for an earlier one, has failed.
    failure: Option<String>,
}

impl Sample {
    fn new(srvr: &Srvr, report: MemberReport) -> Sample {
        Sample {
            znodes: srvr.zxid.zip(srvr.znodes),
            ensemble_id: report.ensemble_id,
            digest: report.digest,
            mismatches: report.mismatches,
            history: BTreeMap::new(),
            lists_nothing: false,
            voters: report.voters,
            depends_on_charset: report.depends_on_charset,
            failure: None,
        }
    }

    /// Unwraps the reply to a word. A server that does not know or allow the word has answered.
    fn accept<T>(&mut self, reply: Result<T, WordError>, knows_word: bool) -> Option<T> {
        match reply {
            Ok(reply) => return Some(reply),
            Err(WordError::NotAllowed) => {}
            Err(WordError::Unanswered(_)) if !knows_word => {}
            Err(error) => self.failure = Some(error.to_string()),
        }
        None
    }

    /// An empty reply to `hash` is lost for certain only if the server must have a digest to list.
    fn check_listed(&mut self, row: &Row) {
        let has_digests = match row.srvr.is_rookeeper() {
            true => self.digest.is_some(),
            false => row.srvr.is_at_least(WITH_DIGESTS),
        };
        self.lists_nothing = has_digests && self.history.is_empty();

        // A learner may have got its tree by a snapshot, but a leader has applied its whole epoch.
        let counter = row.srvr.zxid.map_or(0, |zxid| zxid & u64::from(u32::MAX));
        if self.lists_nothing && row.srvr.mode == Mode::Leader && counter > LISTING_INTERVAL {
            self.failure = Some("its reply to `hash` is empty".into());
        }
    }

    fn has_digest_of(&self, reference: &Sample) -> bool {
        self.digest.is_some() && self.digest == reference.digest
    }

    fn other_digest(&self, reference: &Sample) -> Option<String> {
        let ids = self.ensemble_id.as_ref().zip(reference.ensemble_id.as_ref());
        if let Some((ours, theirs)) = ids.filter(|(ours, theirs)| ours != theirs) {
            return Some(format!(
                "it is in ensemble {ours}, not {theirs}, so correct its server.N lines"
            ));
        }
        let ((zxid, ours), (at, theirs)) = self.digest.zip(reference.digest)?;
        (zxid == at && ours != theirs)
            .then(|| format!("at zxid {zxid:#x} its digest is {ours:#x}, not {theirs:#x}"))
    }

    /// Counts only if a later sample gives the same result.
    fn other_count(&self, reference: &Sample) -> Option<String> {
        let ((zxid, ours), (at, theirs)) = self.znodes.zip(reference.znodes)?;
        (zxid == at && ours != theirs)
            .then(|| format!("at zxid {zxid:#x} it has {ours} znodes, not {theirs}"))
    }

    /// Counts only if a later sample differs too, because the catch-up after a fuzzy snapshot
    /// leaves wrong entries. A count of mismatches is more recent evidence.
    fn other_history(&self, reference: &Sample) -> Option<String> {
        let common = |(zxid, ours)| Some((zxid, ours, reference.history.get(zxid)?));
        let (zxid, ours, theirs) = self.history.iter().rev().find_map(common)?;
        (ours != theirs && self.mismatches.is_none())
            .then(|| format!("at zxid {zxid:#x} its digest was {ours:#x}, not {theirs:#x}"))
    }

    fn is_suspect(&self, reference: &Sample) -> bool {
        self.other_count(reference).is_some() || self.other_history(reference).is_some()
    }

    fn needs_probe(&self, reference: &Sample, probe: Probe) -> bool {
        !self.has_digest_of(reference)
            && self.mismatches.is_some_and(|count| count > 0 || probe == Probe::UnlessEqual)
    }

    fn has_counted_since(&self, before: &Sample) -> bool {
        self.mismatches.zip(before.mismatches).is_some_and(|(now, before)| now > before)
    }
}

/// The evidence against member `n` in two rounds of samples. The reference is the first of each.
fn evidence(n: usize, before: &[Sample], now: &[Sample]) -> Option<String> {
    if now[n].has_digest_of(&now[0]) {
        return None;
    }
    // A leader that counts mismatches itself sends wrong digests, as some Java releases do.
    let is_rising = now[n].has_counted_since(&before[n]) && !now[0].has_counted_since(&before[0]);
    let rising = is_rising.then(|| "its count of digest mismatches is rising".to_owned());
    let count = now[n].other_count(&now[0]);
    let count = count.filter(|it| before[n].other_count(&before[0]).as_ref() == Some(it));
    let history = before[n].other_history(&before[0]).and(now[n].other_history(&now[0]));
    now[n].other_digest(&now[0]).or(count).or(history).or(rising)
}

/// True if member `n` has the reference's digest, or has applied a transaction without a mismatch.
fn is_equal(n: usize, before: &[Sample], now: &[Sample]) -> bool {
    let is_steady =
        |n: usize| now[n].mismatches.is_some() && now[n].mismatches == before[n].mismatches;
    let has_applied = now[n].znodes.zip(before[n].znodes).is_some_and(|(now, then)| now.0 > then.0);
    let epoch = |n: usize| now[n].znodes.map(|(zxid, _)| zxid >> 32);
    [before, now].iter().any(|samples| samples[n].has_digest_of(&samples[0]))
        || has_applied && epoch(n) == epoch(0) && is_steady(n) && is_steady(0)
}

impl Inspector {
    /// Compares the members that serve in `rows` with the leader, or else with the first of them.
    pub async fn find_divergences(&self, rows: &[Row], probe: Probe) -> Divergences {
        let members = rows.iter().filter(|row| row.srvr.mode.is_member());
        let mut members: Vec<_> =
            members.filter_map(|it| Some((it, it.server.as_ref()?))).collect();
        members.sort_by_key(|(row, _)| row.srvr.mode != Mode::Leader);
        let [(reference, address), (second, _), ..] = members[..] else {
            return Divergences::default();
        };
        let name = reference.id.map_or_else(|| address.to_string(), |id| format!("server {id}"));

        // With two leaders, it is not known which members belong together.
        if second.srvr.mode == Mode::Leader {
            let remedy = "if that lasts, they are separate ensembles, so stop one, correct its \
                          server.N lines, and run `rookeeper recover resync zoo.cfg` on its members";
            let finding =
                Finding::new(Kind::TreeDiffers, format!("{SECOND_LEADER} {name}"), remedy);
            let comparison = Comparison { findings: vec![finding], ..Comparison::default() };
            return Divergences([(key_of(second), comparison)].into());
        }

        let first = self.sample_all(&members).await;
        let mut samples = first.clone();
        let mut found: Vec<_> = samples.iter().map(|it| it.other_digest(&samples[0])).collect();
        if samples
            .iter()
            .zip(&found)
            .any(|(it, found)| found.is_none() && it.is_suspect(&samples[0]))
        {
            tokio::time::sleep(SETTLE_TIME).await;
            samples = self.sample_again(&members, &samples, &mut found).await;
        }

        samples = self.probe_all(&members, samples, &mut found, probe).await;

        for n in 1..members.len() {
            if found[n].is_none() || found[n] != first[n].other_count(&first[0]) {
                continue;
            }
            match self.differ_by_config_node([0, n].map(|it| (members[it].1, &first[it]))).await {
                Some(false) => continue,
                Some(true) => {}
                None => samples[n].failure = Some(ONE_APART.into()),
            }
            found[n] = None;
        }

        let role = &reference.srvr.mode;
        let voters = samples[0].voters.as_ref().filter(|_| *role == Mode::Leader);
        let describe = |evidence| {
            let problem =
                format!("its tree differs from that of {name} ({}): {evidence}", role.name());
            Finding::new(Kind::TreeDiffers, problem, RESYNC)
        };
        let compare = |n: usize| {
            let is_equal = found[n].is_none() && is_equal(n, &first, &samples);
            let is_unlisted = samples[n].lists_nothing || samples[0].lists_nothing;
            let is_open = is_unlisted && !is_equal && found[n].is_none();

            let findings = [
                found[n].as_ref().map(describe),
                voters.and_then(|it| check_vote(members[n].0, samples[n].voters.as_ref(), it)),
                is_open.then(|| Finding::unchecked(NOT_LISTED, "try again later")),
            ];
            let findings = findings.into_iter().flatten().collect();
            Comparison { findings, is_equal, failure: samples[n].failure.clone() }
        };

        let of_reference =
            Comparison { failure: samples[0].failure.clone(), ..Comparison::default() };
        let others = (1..members.len()).map(|n| (key_of(members[n].0), compare(n)));
        Divergences(others.chain([(key_of(reference), of_reference)]).collect())
    }

    /// Makes the members that are still in doubt compare digests, and returns the newest samples.
    async fn probe_all(
        &self,
        members: &[(&Row, &Server)],
        samples: Vec<Sample>,
        found: &mut [Option<String>],
        probe: Probe,
    ) -> Vec<Sample> {
        let is_open =
            |n: &usize| found[*n].is_none() && samples[*n].needs_probe(&samples[0], probe);
        let open: Vec<usize> = (1..members.len()).filter(is_open).collect();
        if open.is_empty() {
            return samples;
        }

        let sessions = join_all(open.iter().map(|n| self.probe(members[*n].1))).await;
        let mut now = self.sample_again(members, &samples, found).await;
        for (n, has_session) in open.into_iter().zip(sessions) {
            if !has_session && found[n].is_none() && !is_equal(n, &samples, &now) {
                now[n].failure = Some("it has granted no session".into());
            }
        }
        now
    }

    /// True if `/zookeeper/config` accounts for two znode counts. Data from ZooKeeper 3.4 lacks it,
    /// and each later server adds it at another time. `None` if a server does not tell.
    async fn differ_by_config_node(&self, pair: [(&Server, &Sample); 2]) -> Option<bool> {
        let [one, other] = pair.map(|(_, sample)| sample.znodes);
        if one?.1.abs_diff(other?.1) != 1 {
            return Some(false);
        }

        let has_config =
            async |it: &Client| it.exists("/zookeeper/config").await.map(|it| it.is_some());
        let count_others = async |(server, sample): (&Server, &Sample)| {
            let found =
                tokio::time::timeout(self.timeout, self.in_session(server, has_config)).await;
            sample.znodes?.1.checked_sub(found.ok()?.ok()?.ok()?.into())
        };
        let (one, other) = tokio::join!(count_others(pair[0]), count_others(pair[1]));
        Some(one? == other?)
    }

    /// Takes new samples, and adds what they prove together with those from `before` to `found`.
    async fn sample_again(
        &self,
        members: &[(&Row, &Server)],
        before: &[Sample],
        found: &mut [Option<String>],
    ) -> Vec<Sample> {
        let mut now = self.sample_all(members).await;
        for (now, before) in now.iter_mut().zip(before) {
            now.failure = now.failure.take().or_else(|| before.failure.clone());
        }

        for (n, found) in found.iter_mut().enumerate().filter(|(_, found)| found.is_none()) {
            *found = evidence(n, before, &now);
        }
        now
    }

    async fn sample_all(&self, members: &[(&Row, &Server)]) -> Vec<Sample> {
        let mut samples = join_all(members.iter().map(|(row, it)| self.sample(row, it))).await;
        if self.ignores_java_digests || samples.iter().any(|sample| sample.depends_on_charset) {
            for sample in samples.iter_mut().filter(|sample| sample.digest.is_none()) {
                sample.mismatches = None;
            }
        } else if samples.iter().any(|sample| sample.mismatches.is_none()) {
            let replies = join_all(members.iter().map(|(_, it)| self.send(it, b"hash"))).await;
            let entry = |line: &str| {
                let (zxid, digest) = line.split_once(": ")?;
                hex(zxid).zip(digest.parse().ok())
            };
            for ((sample, reply), (row, _)) in samples.iter_mut().zip(replies).zip(members) {
                if let Some(reply) = sample.accept(reply, row.srvr.is_at_least(WITH_DIGESTS)) {
                    sample.history = reply.lines().filter_map(entry).collect();
                    sample.check_listed(row);
                }
            }
        }
        samples
    }

    /// A word that fails leaves its part of the sample empty, and is recorded there.
    async fn sample(&self, row: &Row, server: &Server) -> Sample {
        let mut sample = match self.ask_digest(row, server).await {
            Ok(sample) => sample,
            Err(error) => Sample { failure: Some(error.to_string()), ..Sample::default() },
        };
        if sample.mismatches.is_none() {
            let mntr = sample.accept(self.mntr(server).await, row.srvr.is_at_least(WITH_DIGESTS));
            sample.mismatches = mntr.and_then(|it| it.get("zk_digest_mismatches_count"));
        }
        sample
    }

    async fn ask_digest(&self, row: &Row, server: &Server) -> Result<Sample, WordError> {
        if !row.srvr.is_rookeeper() {
            return Ok(Sample::new(&self.srvr(server).await?, MemberReport::default()));
        }
        match self.ask(server, Question::Digest).await? {
            Answer::Report(srvr, _) if !srvr.mode.is_serving() => Err(WordError::NotServing),
            Answer::Report(srvr, report) => Ok(Sample::new(&srvr, report)),
            Answer::NotOffered => Ok(Sample::default()),
        }
    }

    /// Opens and closes a session. Returns false if the server grants none.
    async fn probe(&self, server: &Server) -> bool {
        let open = async |client: &Client| {
            // The session itself is the transaction, so the server may refuse this request.
            let _ = tokio::time::timeout(self.timeout, client.sync("/")).await;
            client.status().session.is_some()
        };
        self.in_session(server, open).await.unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(reply: &str) -> Sample {
        Sample::new(&Srvr::parse(reply), MemberReport::parse(reply))
    }

    fn ours(zxid: u64, digest: u64, mismatches: u64) -> Sample {
        parse(&format!("Digest: {digest:#x} at {zxid:#x}\nDigest mismatches: {mismatches}"))
    }

    fn java(zxid: u64, znodes: u64, mismatches: Option<u64>, history: &[(u64, i64)]) -> Sample {
        let history = history.iter().copied().collect();
        Sample { mismatches, history, ..parse(&format!("Zxid: {zxid:#x}\nNode count: {znodes}")) }
    }

    #[test]
    fn only_evidence_that_holds_under_load_counts() {
        let count = |zxid, znodes| java(zxid, znodes, None, &[]);
        let counter = |zxid, mismatches| java(zxid, 5, Some(mismatches), &[]);
        let hash = |history: &[(u64, i64)]| java(0, 5, None, history);
        let (one, two) = (hash(&[(128, 1)]), hash(&[(128, 1), (256, 2)]));
        // Leader and member in the first round, and then in the second.
        for (samples, expected) in [
            ([ours(7, 1, 0), ours(6, 2, 0), ours(9, 3, 0), ours(8, 4, 0)], ""),
            ([ours(7, 1, 0), ours(6, 2, 0), ours(9, 3, 0), ours(9, 4, 0)], "is 0x4, not 0x3"),
            ([ours(7, 1, 0), ours(6, 2, 1), ours(9, 3, 0), ours(8, 4, 3)], "is rising"),
            ([ours(7, 1, 0), ours(6, 2, 1), ours(9, 3, 0), ours(9, 3, 2)], ""),
            ([counter(7, 0), counter(7, 4), counter(9, 0), counter(9, 4)], ""),
            ([counter(7, 4), counter(7, 4), counter(9, 6), counter(9, 6)], ""),
            ([count(7, 5), count(7, 6), count(7, 5), count(7, 6)], "has 6 znodes, not 5"),
            ([count(7, 5), count(7, 6), count(9, 5), count(9, 6)], ""),
            ([count(7, 5), count(6, 6), count(7, 5), count(6, 6)], ""),
            ([one.clone(), hash(&[(128, 9)]), two.clone(), hash(&[(256, 8)])], "was 0x8, not 0x2"),
            ([one, hash(&[(128, 9)]), two, hash(&[(128, 9), (256, 2)])], ""),
        ] {
            let found = evidence(1, &samples[..2], &samples[2..]).unwrap_or_default();
            assert!(
                found.ends_with(expected) && found.is_empty() == expected.is_empty(),
                "{found:?} for {expected:?}"
            );
        }
    }

    #[test]
    fn an_empty_hash_is_a_failure_only_from_a_leader_that_must_list_a_digest() {
        for (version, mode, zxid, expected) in [
            ("3.9.6", "leader", 0x2_0000_0081_u64, (true, true)),
            ("3.9.6", "leader", 0x2_0000_0005, (true, false)),
            ("3.9.6", "follower", 0x2_0000_0081, (true, false)),
            ("3.5.10", "leader", 0x2_0000_0081, (false, false)),
            ("3.9.7-rookeeper.0.3.0", "leader", 0x2_0000_0081, (false, false)),
        ] {
            let reply = format!("Zookeeper version: {version}\nMode: {mode}\nZxid: {zxid:#x}");
            let mut sample = Sample::default();

            sample.check_listed(&Row { srvr: Srvr::parse(&reply), ..Row::default() });

            assert_eq!((sample.lists_nothing, sample.failure.is_some()), expected, "{reply}");
        }
    }

    #[test]
    fn a_member_of_another_ensemble_differs_at_any_zxid() {
        let samples = ["a", "b"].map(|id| parse(&format!("Ensemble id: {id}")));
        assert!(evidence(1, &samples, &samples).unwrap().contains("ensemble b, not a"));
    }

    #[test]
    fn a_session_is_opened_only_where_it_can_tell_more() {
        let leader = ours(7, 1, 0);
        for (member, expected) in [
            (ours(7, 1, 3), [false, false]),
            (ours(6, 2, 0), [true, false]),
            (java(7, 5, Some(3), &[]), [true, true]),
            (java(7, 5, None, &[]), [false, false]),
        ] {
            let probes = [Probe::UnlessEqual, Probe::AfterMismatch];
            assert_eq!(probes.map(|probe| member.needs_probe(&leader, probe)), expected);
        }
    }
}
