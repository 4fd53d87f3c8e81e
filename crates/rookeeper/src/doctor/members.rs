//! The questions of `doctor` to the running servers.

use std::time::Duration;

use cli::common::connection::ConnectionOptions;
use cli::common::local::connect_to_member;
use cli::common::runtime::block_on;
use command::CommandResult;
use config::{Ensemble, ServerConfig};
use formats::finding::{Finding, Kind};
use ops::members::{Inspector, Members, Probe, Row};
use rookeeper_client::Server;
use server::DryRun;

use super::ensemble_check::{EnsembleCheck, java_release, weigh};
use super::report::Check;
use super::unlisted::{self, OwnServer};

/// How long one server may take for one request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Asks the members, or a standalone server that runs. `known` are the findings in this server's
/// files.
pub(super) fn check_members(
    config: &ServerConfig,
    data: &DryRun,
    known: &[Finding],
) -> CommandResult<EnsembleCheck> {
    let Some(ensemble) = &config.ensemble else { return check_standalone(config, data, known) };

    let (mut inspector, own) = reach_own_server(config)?;
    inspector.ignores_java_digests = !data.has_portable_digest;
    let list = ensemble.membership.committed.to_text();
    block_on(async {
        let members = inspector.locate_listed(&list, ensemble.my_id, &own).await;
        let mut rows = inspector.survey_anew(&members).await;
        let found = inspector.find_divergences(&rows, Probe::UnlessEqual).await;
        found.mark(&mut rows);

        rows.iter_mut().for_each(|row| drop_known(row, known, Some(ensemble.my_id)));
        let mut result = EnsembleCheck::new(&rows, &found, ensemble.my_id, config.features.digest);

        let peers = select_peers(config, ensemble, &rows);
        result.check.findings.extend(server::check_joining(config, &peers, data.zxid.0 > 0).await);

        if ensemble.strict_membership {
            let members = list.lines().filter_map(|line| line.parse().ok()).collect();
            let own = OwnServer { id: ensemble.my_id, members, has_data: data.zxid.0 > 0 };
            result.check.findings.extend(check_unlisted(&inspector, &own, &rows).await);
        }
        Ok(result)
    })
}

/// The serving voters with which the configuration is tried. Apache ZooKeeper logs the end of such
/// a connection as a warning, so a legacy server is tried only for TLS or SASL.
fn select_peers(config: &ServerConfig, ensemble: &Ensemble, rows: &[Row]) -> Vec<i64> {
    let is_secured = config.tls.quorum.is_some() || ensemble.sasl.is_some();
    let is_tried =
        |row: &&Row| row.srvr.mode.is_member() && (is_secured || row.report.rehearsal.is_some());

    let voters = ensemble.membership.committed.quorum.voters().map(|voter| voter.0);
    let others = voters.filter(|id| *id != ensemble.my_id);
    others.filter(|id| rows.iter().filter(is_tried).any(|row| row.id == Some(*id))).collect()
}

async fn check_unlisted(inspector: &Inspector, own: &OwnServer, rows: &[Row]) -> Vec<Finding> {
    if own.is_on_loopback() {
        return Vec::new();
    }

    let mut rosters = Vec::new();
    for row in rows {
        rosters.push(inspector.read_roster(row).await);
    }
    unlisted::check(own, rows, &rosters)
}

fn check_standalone(
    config: &ServerConfig,
    data: &DryRun,
    known: &[Finding],
) -> CommandResult<EnsembleCheck> {
    let mut result = EnsembleCheck::empty(Check::new("running-server", "the running server"));
    if data.ports_in_use.is_empty() {
        return Ok(result);
    }

    let mut row = ask_own_server(config)?;
    drop_known(&mut row, known, None);
    result.java_release = java_release(&row);

    let failure =
        row.failure.map(|it| Finding::unchecked(it.to_string(), "see `rookeeper status`"));
    let unanswered = row.unchecked.iter().map(|it| Finding::of_message(Kind::NotChecked, it));
    let findings =
        row.findings.into_iter().map(|it| weigh(it, true)).chain(failure).chain(unanswered);
    result.check.findings.extend(findings.map(|it| it.at("the running server")));
    Ok(result)
}

/// Removes what the files have shown too. All members have the same counters, for example.
fn drop_known(row: &mut Row, known: &[Finding], own_id: Option<i64>) {
    let is_own = row.id == own_id;
    row.findings.retain(|finding| {
        // A running member knows more about what keeps it out than its files do.
        let is_shown = |it: &Finding| it.id == finding.id && !it.is(Kind::KeptOut);
        let is_shared = finding.is(Kind::CounterHigh) || finding.is(Kind::CounterExhausted);
        !((is_own || is_shared) && known.iter().any(is_shown))
    });
}

fn ask_own_server(config: &ServerConfig) -> CommandResult<Row> {
    let (inspector, own) = reach_own_server(config)?;
    block_on(async { Ok(inspector.survey_anew(&Members::single(own)).await.remove(0)) })
}

/// Prefers the local socket, which needs no TLS.
fn reach_own_server(config: &ServerConfig) -> CommandResult<(Inspector, Server)> {
    let own = connect_to_member(config, &ConnectionOptions::for_server(String::new()));
    Ok((Inspector::new(&own.settings, TIMEOUT), own.servers()?.remove(0)))
}
