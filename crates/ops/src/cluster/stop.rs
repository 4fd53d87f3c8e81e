//! Collects the evidence for `cluster ok-to-stop`. `stop_rules` judges it.
//!
//! It needs neither the right to reconfigure nor a password: the members' reports name the quorum,
//! and a session is opened only to see a transaction commit.

use std::collections::BTreeMap;

use command::{CommandError, CommandResult};
use formats::rehearsal;
use futures_util::future::join_all;
use rookeeper_client::{Client, ErrorCode, Server};
use tokio::time::{Instant, sleep, timeout};

use super::admin::POLL_INTERVAL;
use super::stop_rules::{Evidence, StopAnswer};
use crate::is_connection_error;
use crate::members::{Inspector, Members, Mode, Probe, Row, assess, find_quorums};

/// Answers whether the ensemble keeps serving if server `id` stops now.
///
/// # Errors
/// Returns an error if no server responds.
pub async fn check_stop(
    inspector: &Inspector,
    members: &Members,
    id: i64,
) -> CommandResult<StopAnswer> {
    // This round makes every member load its stores. Only a later rehearsal meets all of them.
    let rows = inspector.survey_anew(members).await;
    let reloaded = Instant::now();
    check_any_responds(&rows, members)?;

    let (divergences, synced) = tokio::join!(
        inspector.find_divergences(&rows, Probe::UnlessEqual),
        find_synced(inspector, &rows, id)
    );

    let deadline = Instant::now().max(reloaded + rehearsal::INTERVAL) + inspector.timeout;
    let mut goals = BTreeMap::new();
    loop {
        // Both are read before the survey, which a silent member draws out. Afterwards, an old
        // rehearsal could look new, and the others would get no second round.
        let since_reload = reloaded.elapsed();
        let is_last = Instant::now() >= deadline;

        let mut rows = inspector.survey_anew(members).await;
        divergences.mark(&mut rows);

        // Under load a disk is always a little behind. It is in sync if it reaches this point.
        for (id, zxid) in rows.iter().filter_map(|row| row.id.zip(row.srvr.zxid)) {
            goals.entry(id).or_insert(zxid);
        }

        let quorums = find_quorums(rows.iter().filter(|row| row.srvr.mode.is_member()), members);
        let evidence = Evidence {
            rows: &rows,
            quorums: &quorums,
            synced: &synced,
            goals: &goals,
            since_reload,
        };
        let answer = evidence.judge(id);
        if !answer.may_improve || is_last {
            return Ok(answer);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn check_any_responds(rows: &[Row], members: &Members) -> CommandResult {
    if assess(rows, members.is_complete).1 != CommandError::UNAVAILABLE {
        return Ok(());
    }

    let cause = |row: &Row| Some(format!("{}: {}", row.address.as_ref()?, row.error.as_ref()?));
    let causes: Vec<String> = rows.iter().filter_map(cause).collect();
    Err(CommandError::unavailable(format!("no server responds: {}", causes.join("; "))))
}

/// The ids of the voters other than `stopping` through which a transaction commits.
async fn find_synced(inspector: &Inspector, rows: &[Row], stopping: i64) -> Vec<i64> {
    let check = async |row: &Row| {
        let id = row.id.filter(|id| *id != stopping)?;
        let votes = matches!(row.srvr.mode, Mode::Leader | Mode::Follower);
        commits(inspector, row.server.as_ref().filter(|_| votes)?).await.then_some(id)
    };
    join_all(rows.iter().map(check)).await.into_iter().flatten().collect()
}

/// A local session is no transaction, so this also sends one that changes nothing. A refusal is as
/// good an answer: a failed write takes a zxid too, and a server that requires a login has granted
/// the session first.
async fn commits(inspector: &Inspector, server: &Server) -> bool {
    let write = async |client: &Client| {
        let reply = timeout(inspector.timeout, async { client.multi().check("/", -1).await }).await;
        let is_refusal = |code: Option<ErrorCode>| code.is_some() && !is_connection_error(code);
        reply.is_ok_and(|reply| reply.map_or_else(|error| is_refusal(error.code()), |_| true))
    };
    inspector.in_session(server, write).await.unwrap_or(false)
}
