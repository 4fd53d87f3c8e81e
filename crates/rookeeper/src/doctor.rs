//! `rookeeper doctor`: runs the checks, and gives the verdict. Only `report` prints.
//!
//! The facts come from `config`, from the server's dry run of its start, and from the checks that
//! a running server also makes (`server::health`). What only `doctor` says is decided here.

mod arguments;
mod configuration;
mod data;
mod differences;
mod ensemble_check;
mod java_server;
mod members;
mod report;
mod security;
mod tls_peers;
mod unlisted;

use std::process::ExitCode;

use cli::common::server_config::config_error;
use command::{CommandError, CommandResult};
use config::ServerConfig;
use formats::finding::{Finding, Kind, Severity};
use server::DryRun;

use self::arguments::Request;
use self::java_server::JavaServer;
use self::report::{Check, Report, Verdict};
use crate::serve::configure_existing;

pub(crate) use self::arguments::Arguments;
pub(crate) use self::data::with_progress;

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    let request = Request::parse(arguments)?;
    let mut report = Report::default();
    let verdict = check(&request, &mut report)?;

    if request.prints_json {
        report.print_json(&verdict);
    } else {
        report.print_text(&verdict, request.shows_all);
    }
    Ok(verdict.exit_code.into())
}

/// An error means that there is no verdict.
fn check(request: &Request, report: &mut Report) -> CommandResult<Verdict> {
    let config = match read_config(request) {
        Ok(config) => config,
        Err(error) => {
            let sentence = "Rookeeper would not start with this configuration.";
            return Ok(refuse_configuration(report, &error, sentence));
        }
    };
    report.add(configuration::check_settings(request, &config));

    // The environment of a Java server may be readable only for root. For all that follows, root's
    // permissions would hide what stops the server.
    let java = java_server::compare(&request.words, &config, report);
    let caller = platform::host::user_id();
    crate::owner::become_owner(&config.dirs.options())?;
    if request.can_read_again()
        && platform::host::user_id() != caller
        && let Err(error) = read_config(request)
    {
        let sentence = "Rookeeper would not start as the owner of the data. Nothing was changed.";
        return Ok(refuse_configuration(report, &error, sentence));
    }

    check_start(request, &config, java.as_ref(), report)
}

/// Reads the configuration, and refuses what the server would.
fn read_config(request: &Request) -> CommandResult<ServerConfig> {
    let config = configure_existing(&request.words)?;
    config.check_protections().map_err(|error| config_error(&error))?;
    Ok(config)
}

fn refuse_configuration(report: &mut Report, error: &CommandError, sentence: &str) -> Verdict {
    let mut check = Check::new("start", "start");
    check
        .findings
        .push(Finding::of_message(Kind::StartRefused, &command::secrets::hide(&error.text)));
    report.add(check);
    Verdict { sentence: sentence.into(), would_start: false, exit_code: error.exit_code }
}

/// Runs the checks that depend on the permissions of the server's user.
fn check_start(
    request: &Request,
    config: &ServerConfig,
    java: Option<&JavaServer>,
    report: &mut Report,
) -> CommandResult<Verdict> {
    report.add(security::check(config));
    if let Some(exporter) = &config.http.jmx_exporter {
        report.add(configuration::check_jmx_rules(exporter));
    }
    report.add(configuration::check_client_limits(config));

    let data = match with_progress(|progress| DryRun::run(config, progress)) {
        Ok(data) => data,
        Err(error) => {
            let mut check = data::new_check(config);
            check.findings = data::explain_refusal(config, &error);
            report.add(check);

            let sentence = "Rookeeper would not start. Nothing was changed.".into();
            return Ok(Verdict { sentence, would_start: false, exit_code: error.exit_code() });
        }
    };
    let mut of_data = data::describe(config, &data);

    // The running server's own findings are mostly those that the files have just shown.
    let known: Vec<Finding> = report.findings().chain(&of_data.findings).cloned().collect();
    let members = members::check_members(config, &data, &known)?;
    if members.others_serve {
        data::advise_joining(&mut of_data);
    }
    report.add(of_data);
    report.add(members.check);

    let is_migration = request.shows_all
        || java.is_some()
        || members.has_java
        || java_server::has_left_data(config);
    let java_release = java.and_then(|it| it.release).max(members.java_release);
    let charset = java.and_then(|it| it.charset.clone());

    let mut differences = differences::list(config, &data, is_migration, request.shows_all);
    differences.findings.extend(java_server::check_charset(
        &request.words,
        config,
        charset,
        is_migration,
        &data,
    ));
    report.add(differences);
    if java_release >= Some([3, 10, 0]) || request.shows_all {
        report.add(differences::list_newer_defaults(config));
    }

    Ok(judge(config, report))
}

/// The verdict on a server that would start. It names the gravest reservation.
fn judge(config: &ServerConfig, report: &Report) -> Verdict {
    // An operator who looks for "would start" must not go on.
    if report.findings().any(|it| it.is(Kind::RehearsalFailed)) {
        let sentence = "Rookeeper could not join the running members. Nothing was changed.".into();
        return Verdict { sentence, would_start: true, exit_code: 1 };
    }

    let has_error = |name| report.has_errors_in(name);
    let fails_clients =
        ["security", "data", "running-server", "differences"].into_iter().any(has_error);

    let reservations = [
        (
            report.findings().any(|it| it.is(Kind::DataDamaged)),
            " without a vote, and resync from the leader",
        ),
        (fails_clients, ", but not serve all clients"),
        (has_error("ensemble"), ", but the ensemble has errors"),
        (has_error("java-server"), ", but lose security settings"),
        (has_error("client-limits"), ", but not use this limits file"),
    ];
    let reservation = reservations.into_iter().find_map(|(applies, text)| applies.then_some(text));

    let is_complete = !report.findings().any(|finding| finding.severity == Severity::Unchecked);
    let doubt = if is_complete { "" } else { ", but not everything was checked" };
    let user = if is_root_in_foreign_directory(config) { " as root" } else { "" };
    let sentence = format!(
        "Rookeeper would start{user}{}. Nothing was changed.",
        reservation.unwrap_or(doubt)
    );
    Verdict { sentence, would_start: true, exit_code: reservation.is_some().into() }
}

/// True if the checks had root's permissions, and so say nothing about the directory's owner.
fn is_root_in_foreign_directory(config: &ServerConfig) -> bool {
    !platform::IS_WINDOWS
        && platform::host::effective_uid() == 0
        && config.dirs.data_dir.metadata().is_ok_and(|it| platform::file::owner(&it) != 0)
}
