//! The state of each member, and the health of their ensemble.

use command::CommandError;
use formats::escape::escape_field;
use formats::finding::{Finding, Kind, join};
use formats::member_report::{MemberReport, Question};
use futures_util::future::join_all;
use rookeeper_client::Server;
use serde::{Serialize, Serializer};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::discovery::{Origin, Target};
use super::divergence::SECOND_LEADER;
use super::{Answer, HistoryStart, Inspector, Members, Mode, Srvr, WordError};

const NOT_ZOOKEEPER: &str = "the response is not ZooKeeper's";

const DOWN: &str =
    "the server is down or cannot be reached; start it, or check its address and the firewall";

const SILENT: &str =
    "the server accepts connections, but is paused or overloaded; check its machine and its log";

const UNCONFIRMED: &str = "whether the server at this guessed port is that member: it has not \
    named its id; name all members with --server";

/// The state of one server.
#[derive(Default, Serialize)]
pub struct Row {
    /// The server's id, if it is known.
    pub id: Option<i64>,
    /// Its client address, if that is known.
    pub address: Option<String>,
    /// What it reports. After an `error`, only the mode is set.
    #[serde(flatten)]
    pub srvr: Srvr,
    /// Transactions behind the leader.
    pub lag: Option<u64>,
    /// Why it reports nothing.
    pub error: Option<String>,
    /// What its own checks and the comparison with the other members have found.
    #[serde(flatten, serialize_with = "serialize_findings")]
    pub findings: Vec<Finding>,
    /// The questions that it has not answered, although it runs.
    pub unchecked: Vec<String>,
    /// Why `srvr` has failed, without advice.
    #[serde(skip)]
    pub failure: Option<WordError>,
    /// The member that has named its role, if the server itself could not be asked.
    pub witness: Option<i64>,
    /// Its answer to [`Question::Cause`], apart from the findings.
    #[serde(skip)]
    pub report: MemberReport,
    /// The start of the member's history, if `srvrhistory` has reported one.
    pub history: Option<HistoryStart>,
    #[serde(skip)]
    pub(crate) server: Option<Server>,
}

impl Row {
    /// What is wrong or notable about the server, with the remedies, as escaped lines.
    pub fn problems(&self) -> impl Iterator<Item = String> {
        // An obstacle is the row's error too.
        let error = self.error.clone().filter(|_| !self.has(Kind::KeptOut));
        let describe = |it: &Finding| escape_field(&format!("{it} [{}]", it.id)).into_owned();
        error.into_iter().chain(self.findings.iter().map(describe))
    }

    /// True if it has a finding of this kind.
    #[must_use]
    pub fn has(&self, kind: Kind) -> bool {
        self.findings.iter().any(|finding| finding.is(kind))
    }

    /// True if a comparison has shown that its tree differs. A second leader shows no such thing: a
    /// Java leader that was paused still claims its role for a moment.
    #[must_use]
    pub fn has_other_tree(&self) -> bool {
        let mut differences = self.findings.iter().filter(|it| it.is(Kind::TreeDiffers));
        differences.any(|finding| !finding.problem.starts_with(SECOND_LEADER))
    }

    /// True if the server may well be up, but could not be asked. `error` has the reason.
    #[must_use]
    pub fn is_unasked(&self) -> bool {
        self.srvr.mode == Mode::Unknown || self.witness.is_some()
    }

    fn set_report(&mut self, mut report: MemberReport) {
        let obstacle = join(report.find(Kind::KeptOut).into_iter());
        self.error = obstacle.or(self.error.take());
        self.id = self.id.or(report.id);
        self.findings.append(&mut report.findings);
        self.report = report;
    }
}

/// Adds `findings`, and the keys that have one text for each sort of them.
fn serialize_findings<S: Serializer>(all: &[Finding], serializer: S) -> Result<S::Ok, S::Error> {
    let (errors, others): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.is_error());
    let divergences = errors.iter().copied().filter(|it| it.is(Kind::TreeDiffers));
    let warnings =
        errors.iter().copied().filter(|it| !it.is(Kind::TreeDiffers) && !it.is(Kind::KeptOut));

    let keys = json!({
        "divergence": join(divergences),
        "warning": join(warnings),
        "note": join(others.into_iter()),
        "findings": all.iter().map(Finding::to_json).collect::<Vec<_>>(),
    });
    keys.serialize(serializer)
}

impl Inspector {
    /// Returns the state of each server, with the findings that it has.
    pub async fn survey(&self, members: &Members) -> Vec<Row> {
        self.survey_with(members, Question::Cause).await
    }

    /// Like [`survey`](Self::survey), but each server first repeats its checks.
    pub async fn survey_anew(&self, members: &Members) -> Vec<Row> {
        self.survey_with(members, Question::Recheck).await
    }

    async fn survey_with(&self, members: &Members, question: Question) -> Vec<Row> {
        let targets = &members.targets;
        let mut rows = join_all(targets.iter().map(|target| self.inspect(target, question))).await;
        doubt_guesses(&mut rows, targets);
        add_reported_roles(&mut rows, targets);
        set_lags(&mut rows);

        // Otherwise it is known that there is a quorum. Java logs such a connection as an error.
        if !rows.iter().any(|row| row.srvr.mode.is_serving()) {
            join_all(rows.iter_mut().zip(targets).map(|(row, it)| self.find_process(row, it)))
                .await;
        }
        rows
    }

    /// Finds out whether a member without a known client port runs.
    async fn find_process(&self, row: &mut Row, target: &Target) {
        let Some(election) = target.election.as_ref().filter(|_| target.server.is_none()) else {
            return;
        };

        let connect = TcpStream::connect((base::resolvable_host(&election.host), election.port));
        if let Ok(Ok(_)) = timeout(self.timeout, connect).await {
            row.failure = Some(WordError::Unanswered("it runs, at an unknown client port".into()));
        }
    }

    async fn inspect(&self, target: &Target, question: Question) -> Row {
        let mut row = Row { id: target.id, server: target.server.clone(), ..Row::default() };
        let Some(server) = &target.server else {
            row.error = Some(format!("its client port is unknown; {}", self.address_advice()));
            return row;
        };

        // The files of a server that is not a member may no longer name its client port.
        row.address =
            Some(if server.port == 0 { "local socket".into() } else { server.to_string() });

        match self.srvr(server).await {
            Ok(srvr) if srvr.mode != Mode::Unknown => row.srvr = srvr,
            Ok(_) => {
                self.set_failure(&mut row, target, WordError::Unanswered(NOT_ZOOKEEPER.into()))
            }
            Err(error) => self.set_failure(&mut row, target, error),
        }

        if target.origin.get() == Origin::Guess && row.srvr.mode.is_serving() {
            if self.find_id(server).await == target.id {
                target.origin.set(Origin::Confirmed);
            } else {
                row.unchecked.push(UNCONFIRMED.into());
            }
        }

        self.ask_causes(&mut row, server, question).await;
        row
    }

    async fn ask_causes(&self, row: &mut Row, server: &Server, question: Question) {
        // A server that does not serve names no version.
        let subject = match row.srvr.mode {
            Mode::NotServing => "why it does not serve",
            _ if row.srvr.is_rookeeper() => "its findings",
            _ => return,
        };

        match self.ask(server, question).await {
            Ok(Answer::Report(srvr, report)) => {
                // It has lost its quorum between the two questions.
                if row.srvr.mode.is_serving() && !srvr.mode.is_serving() {
                    row.srvr = srvr;
                    row.error = Some(WordError::NotServing.to_string());
                }
                row.set_report(report);
            }
            Ok(Answer::NotOffered) => {}
            Err(error) => row.unchecked.push(describe_unanswered(subject, &error)),
        }
    }

    fn set_failure(&self, row: &mut Row, target: &Target, error: WordError) {
        row.srvr.mode = error.mode();
        row.error = Some(match error {
            WordError::Unreachable(_) | WordError::Silent(_) | WordError::Unanswered(_)
                if target.origin.get() == Origin::Guess =>
            {
                format!("{error}; this port is a guess; {}", self.address_advice())
            }
            WordError::Unreachable(_) => format!("{error}; {DOWN}"),
            WordError::Silent(_) => format!("{error}; {SILENT}"),
            _ => error.to_string(),
        });
        row.failure = Some(error);
    }

    /// How to reach a member that lists no port for this kind of client.
    fn address_advice(&self) -> String {
        let advice = "name all members with --server, and omit --config";
        match self.settings.security.tls() {
            Some(_) => advice.to_owned(),
            None => format!("if it serves only TLS, add the TLS options; otherwise {advice}"),
        }
    }
}

/// An entry of [`Row::unchecked`].
pub(super) fn describe_unanswered(subject: &str, cause: &impl std::fmt::Display) -> String {
    format!("{subject}: {cause}; try again")
}

/// Silence at a guessed port shows that a member is down only if the guess was right for another.
fn doubt_guesses(rows: &mut [Row], targets: &[Target]) {
    if targets.iter().any(|target| target.origin.get() == Origin::Confirmed) {
        return;
    }
    for (row, target) in rows.iter_mut().zip(targets) {
        if target.origin.get() == Origin::Guess && row.srvr.mode == Mode::Down {
            row.srvr.mode = Mode::Unknown;
        }
    }
}

/// Gives a member that could not be asked the role that another one knows it to have.
fn add_reported_roles(rows: &mut [Row], targets: &[Target]) {
    for (index, target) in targets.iter().enumerate() {
        let reported = rows.iter().find_map(|it| it.id.zip(it.report.mode_of(target.id?)));
        let row = &mut rows[index];
        let is_in_doubt = row.srvr.mode == Mode::Unknown
            || row.srvr.mode == Mode::Down && target.origin.get() == Origin::Guess;

        if is_in_doubt && let Some((witness, mode)) = reported {
            row.srvr.mode = mode;
            row.witness = Some(witness);
            row.server = None;
        }
    }
}

fn set_lags(rows: &mut [Row]) {
    let leaders = rows.iter().filter(|row| row.srvr.mode == Mode::Leader);
    let Some(leader) = leaders.filter_map(|row| row.srvr.zxid).max() else { return };
    for row in rows.iter_mut().filter(|row| row.srvr.mode.is_serving()) {
        // A serving member whose last zxid is from an older epoch lacks only the current epoch.
        let epoch_start = leader >> 32 << 32;
        row.lag = row.srvr.zxid.map(|zxid| leader.saturating_sub(zxid.max(epoch_start)));
    }
}

/// Returns the health and its exit code. A member serves only while the ensemble has a quorum.
pub fn assess(rows: &[Row], has_members: bool) -> (&'static str, u8) {
    let count = |mode: Mode| rows.iter().filter(|row| row.srvr.mode == mode).count();
    let serving = rows.iter().filter(|row| row.srvr.mode.is_serving()).count();
    let has_valid_roles = match has_members {
        true => count(Mode::Leader) == 1 && count(Mode::Standalone) == 0,
        false => count(Mode::Standalone) == rows.len(),
    };

    // These listen, but could not be asked. As a majority, they may serve without the others.
    let is_listening =
        |row: &&Row| matches!(row.failure, Some(WordError::NeedsTls | WordError::Unanswered(_)));
    let may_have_quorum = 2 * rows.iter().filter(is_listening).count() > rows.len();

    match serving {
        0 if count(Mode::Down) + count(Mode::Unknown) == rows.len()
            && !(has_members && may_have_quorum) =>
        {
            ("unreachable", CommandError::UNAVAILABLE)
        }
        0 if !may_have_quorum => ("unavailable", 3),
        _ if rows.iter().any(|row| row.has(Kind::TreeDiffers)) => ("diverged", 1),
        _ if rows.iter().any(|row| row.findings.iter().any(Finding::is_error)) => ("degraded", 1),
        _ if rows.iter().any(|row| row.is_unasked() || !row.unchecked.is_empty()) => {
            ("degraded", 1)
        }
        _ if serving == rows.len() && has_valid_roles => ("healthy", 0),
        _ => ("degraded", 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(mode: Mode, zxid: u64) -> Row {
        Row { srvr: Srvr { mode, ..Srvr::parse(&format!("Zxid: {zxid:#x}")) }, ..Row::default() }
    }

    #[test]
    fn a_plain_client_is_told_that_a_member_may_need_tls() {
        let inspector =
            Inspector::new(&crate::ClientSettings::default(), std::time::Duration::ZERO);
        let advice = inspector.address_advice();
        assert!(advice.contains("TLS options") && advice.contains("omit --config"), "{advice}");
    }

    #[test]
    fn a_second_leader_is_no_proof_of_another_tree() {
        for (problem, expected) in [(SECOND_LEADER, false), ("its digest differs", true)] {
            let findings = vec![Finding::new(Kind::TreeDiffers, problem.to_owned(), "")];
            assert_eq!(Row { findings, ..Row::default() }.has_other_tree(), expected);
        }
    }

    #[test]
    fn lag_counts_transactions_of_the_leaders_epoch() {
        let mut rows = [0x2_0000_0005, 0x2_0000_0003, 0x2_0000_0006, 0x1_0000_0009]
            .map(|zxid| row(Mode::Follower, zxid));
        rows[0].srvr.mode = Mode::Leader;
        set_lags(&mut rows);
        assert_eq!(rows.map(|row| row.lag), [0, 2, 0, 5].map(Some));
    }

    #[test]
    fn an_unasked_majority_is_not_called_unavailable() {
        let behind_tls = || Row { failure: Some(WordError::NeedsTls), ..Row::default() };
        let looking = || row(Mode::NotServing, 0);

        assert_eq!(assess(&[looking(), behind_tls(), behind_tls()], true), ("degraded", 1));
        assert_eq!(
            assess(&[row(Mode::Down, 0), behind_tls(), behind_tls()], true),
            ("degraded", 1)
        );
        assert_eq!(assess(&[behind_tls()], false), ("unreachable", 125));
        assert_eq!(assess(&[looking(), looking(), behind_tls()], true), ("unavailable", 3));
    }

    #[test]
    fn exit_code_reflects_health() {
        for (modes, has_members, exit_code) in [
            (&[Mode::Standalone][..], false, 0),
            (&[Mode::Leader, Mode::Follower, Mode::Observer], true, 0),
            (&[Mode::Leader, Mode::Follower, Mode::Down], true, 1),
            (&[Mode::Leader, Mode::Follower, Mode::Leader], true, 1),
            (&[Mode::Follower], false, 1),
            (&[Mode::Other("read-only".into()), Mode::NotServing, Mode::Down], false, 3),
            (&[Mode::Down], false, 125),
        ] {
            let rows: Vec<Row> = modes.iter().map(|mode| row(mode.clone(), 0)).collect();
            assert_eq!(assess(&rows, has_members).1, exit_code, "{modes:?}");
        }
    }
}
