//! The questions of `doctor` to the running servers.

use std::time::Duration;

use cli::common::connection::ConnectionOptions;
use cli::common::local::connect_to_member;
use cli::common::runtime::block_on;
use command::{CommandResult, outln};
use config::ServerConfig;
use formats::escape::escape_field;
use ops::members::{Inspector, Members, Probe, Row};
use rookeeper_client::Server;
use server::{DataDirectory, DoctorReport};

use super::ensemble_check::{EnsembleCheck, java_release};

/// How long one server may take for one request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Prints the section for a member. A standalone server has none, and adds its problems to `data`.
pub(super) fn check_members(
    config: &ServerConfig,
    data: &mut DoctorReport,
) -> CommandResult<EnsembleCheck> {
    let Some(ensemble) = &config.ensemble else { return check_standalone(config, data) };
    outln!("\nensemble");

    let (mut inspector, own) = reach_own_server(config)?;
    inspector.ignores_java_digests = !data.has_portable_digest;
    let list = ensemble.membership.committed.to_text();
    let check = block_on(async {
        let members = inspector.locate_listed(&list, ensemble.my_id, &own).await;
        let mut rows = inspector.survey(&members).await;
        let found = inspector.find_divergences(&rows, Probe::UnlessEqual).await;
        found.mark(&mut rows);
        Ok(EnsembleCheck::new(&rows, &found, ensemble.my_id, config.features.digest))
    })?;

    check.lines.iter().for_each(|line| outln!("  {}", escape_field(line)));
    Ok(check)
}

fn check_standalone(
    config: &ServerConfig,
    data: &mut DoctorReport,
) -> CommandResult<EnsembleCheck> {
    if !data.is_running {
        return Ok(EnsembleCheck::default());
    }

    let row = ask_own_server(config)?;
    let java_release = java_release(&row);
    let Row { report, failure, unchecked, .. } = row;
    data.problems
        .extend(report.low_memory.map(|it| format!("the server runs, and {}", escape_field(&it))));

    let points =
        failure.map(|it| format!("{it}; see `rookeeper status`")).into_iter().chain(unchecked);
    let unchecked = points.map(|point| format!("the running server: {point}")).collect();
    Ok(EnsembleCheck { unchecked, java_release, ..EnsembleCheck::default() })
}

/// True if this very build is known to serve the data, so that no upgrade lies ahead.
pub(super) fn is_up_to_date(config: &ServerConfig) -> CommandResult<bool> {
    if !DataDirectory::is_in_use(&config.dirs.options()) {
        return Ok(false);
    }

    let build = server::version::full_version().split(',').next();
    Ok(ask_own_server(config)?.srvr.version.is_some_and(|it| it.split(',').next() == build))
}

fn ask_own_server(config: &ServerConfig) -> CommandResult<Row> {
    let (inspector, own) = reach_own_server(config)?;
    block_on(async { Ok(inspector.survey(&Members::single(own)).await.remove(0)) })
}

/// Prefers the local socket, which needs no TLS.
fn reach_own_server(config: &ServerConfig) -> CommandResult<(Inspector, Server)> {
    let own = connect_to_member(config, &ConnectionOptions::for_server(String::new()));
    Ok((Inspector::new(&own.settings, TIMEOUT), own.servers()?.remove(0)))
}
