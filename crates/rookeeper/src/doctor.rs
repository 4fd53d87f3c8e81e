//! `rookeeper doctor`.

mod arguments;
mod ensemble_check;
mod java_server;
mod members;
mod security;
mod tls_peers;

use std::fs::File;
use std::io::ErrorKind;
use std::process::ExitCode;

use command::{CommandResult, outln};
use config::{
    JavaComparison, JmxExporter, LimitsPlace, ServerConfig, Severity, UnknownProtection,
    limits_file,
};
use formats::escape::{escape_field, escape_lines};
use server::{DoctorReport, EarlierServer, JmxRules, Origin, Progress};

use self::arguments::Request;
use self::ensemble_check::Release;
use self::security::SecurityReport;
use crate::serve::{configure, configure_existing};

pub(crate) use self::arguments::Arguments;

/// The results that scripts can see change, whatever the settings are.
const CORRECTIONS: &str = "after 0.2.0, `status` is degraded by an unanswered question or a known \
    loss, routine replaced.* copies are purged, `find --delete` refuses the znodes of known \
    applications, `lock` dies of its job's SIGINT, and canonicalize=true in krb5.conf changes the \
    id of our clients; see docs/reference/upgrade-notes.md";

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    check(&Request::parse(arguments)?)
}

/// Prints the report, and returns the exit code of its verdict. An error means that there is none.
fn check(request: &Request) -> CommandResult<ExitCode> {
    let config = match configure_existing(&request.words) {
        Ok(config) => config,
        Err(error) => {
            outln!(
                "configuration\n  refused: {}",
                escape_lines(&command::secrets::hide(&error.text))
            );
            outln!("\nRookeeper would not start with this configuration.");
            return Ok(ExitCode::from(error.exit_code));
        }
    };

    // A pipe cannot be read again.
    let is_file = request.file.as_ref().is_some_and(|it| it.is_file());
    print_configuration(&config);
    if is_file
        && !configure(&request.words).is_ok_and(|it| it.dirs.data_dir == config.dirs.data_dir)
    {
        outln!(
            "  ! the relative dataDir was found from the place of zoo.cfg, as {}; a server that \
             starts in the current directory would not use it",
            escape_field(&config.dirs.data_dir.to_string_lossy())
        );
    }
    print_upgrade_notes(request, &config)?;
    print_platform_gaps();

    // The environment of a Java server may be readable only for root. For all that follows, root's
    // permissions would hide what stops the server.
    let java = java_server::print_lost_settings(&request.words, &config);
    let java_release = java_server::find_release(&config);
    let caller = platform::host::user_id();
    crate::owner::become_owner(&config.dirs.options())?;
    if is_file
        && platform::host::user_id() != caller
        && let Err(error) = configure_existing(&request.words)
    {
        outln!("\nconfiguration, as the owner of the data reads it");
        outln!("  refused: {}", escape_lines(&command::secrets::hide(&error.text)));
        outln!("\nRookeeper would not start as the owner of the data. Nothing was changed.");
        return Ok(ExitCode::from(error.exit_code));
    }

    check_start(request, &config, java, java_release)
}

/// Prints the sections that depend on the permissions of the server's user, and the verdict.
fn check_start(
    request: &Request,
    config: &ServerConfig,
    java: Option<JavaComparison>,
    java_release: Option<Release>,
) -> CommandResult<ExitCode> {
    let security = SecurityReport::collect(config);
    if !security.lines.is_empty() {
        outln!("\nsecurity");
        security.lines.iter().for_each(|line| outln!("  {}", escape_field(line)));
    }
    if let Some(exporter) = &config.http.jmx_exporter {
        print_jmx_rules(exporter);
    }
    let has_valid_limits = print_client_limits(&cli::ensemble::limits::place(config));

    let heading = format!("\ndata in {}", escape_field(&config.dirs.data_dir.to_string_lossy()));
    let mut report = match with_progress(|progress| DoctorReport::collect(config, progress)) {
        Ok(report) => report,
        Err(error) => {
            outln!("{heading}\n  refused: {error}");
            outln!("\nRookeeper would not start. Nothing was changed.");
            return Ok(ExitCode::from(error.exit_code()));
        }
    };
    let ensemble = members::check_members(config, &mut report)?;

    let is_migration = request.shows_all
        || java.is_some()
        || ensemble.has_java
        || EarlierServer::find(config) == Some(EarlierServer::Java);
    if is_migration && !report.differences.is_empty() {
        outln!("\ndifferences from Apache ZooKeeper");
        report.differences.iter().for_each(|line| outln!("  ! {line}"));
    }

    let has_3_10 = java_release.max(ensemble.java_release) >= Some([3, 10, 0]);
    if (has_3_10 || request.shows_all) && !config.newer_defaults.is_empty() {
        outln!("\ndefaults that differ from ZooKeeper 3.10 (C-234)");
        config.newer_defaults.iter().for_each(|line| outln!("  ! {line}"));
    }

    let java = java.unwrap_or_default();
    let mut unchecked =
        [unchecked_settings(config, &java), security.unchecked, ensemble.unchecked].concat();
    java_server::check_charset(
        &request.words,
        java.charset,
        is_migration,
        &mut report,
        &mut unchecked,
    );
    report.notes.extend(find_unreadable_locks(config));
    outln!("{heading}");
    print_data_report(&report);

    // The verdict names the gravest reservation.
    let reservations = [
        (report.loss.is_some(), " without a vote, and resync from the leader"),
        (security.has_errors || !report.problems.is_empty(), ", but not serve all clients"),
        (ensemble.has_errors, ", but the ensemble has errors"),
        (java.lost.iter().any(|it| it.is_protection), ", but lose security settings"),
        (!has_valid_limits, ", but not use this limits file"),
    ];
    let reservation = reservations.into_iter().find_map(|(applies, text)| applies.then_some(text));
    print_verdict(config, reservation, &unchecked);
    Ok(if reservation.is_some() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// The unknown protections of both servers, and what could not be read of the Java server.
fn unchecked_settings(config: &ServerConfig, java: &JavaComparison) -> Vec<String> {
    let own = &config.unknown_protections;
    let only_of_java =
        java.unknown_protections.iter().filter(|theirs| !own.iter().any(|it| it.key == theirs.key));
    let describe = |setting: &UnknownProtection| setting.to_string();

    let gaps = java.gaps.iter().cloned().chain(only_of_java.map(describe));
    own.iter()
        .map(describe)
        .chain(gaps.map(|gap| format!("settings of the Java server: {gap}")))
        .collect()
}

fn print_verdict(config: &ServerConfig, reservation: Option<&str>, unchecked: &[String]) {
    let user = if is_root_in_foreign_directory(config) { " as root" } else { "" };
    let doubt = if unchecked.is_empty() { "" } else { ", but not everything was checked" };
    outln!("\nRookeeper would start{user}{}. Nothing was changed.", reservation.unwrap_or(doubt));

    if !unchecked.is_empty() {
        outln!("\nnot checked");
        unchecked.iter().for_each(|point| outln!("  ? {}", escape_field(point)));
    }
}

/// True if the checks had root's permissions, and so say nothing about the directory's owner.
fn is_root_in_foreign_directory(config: &ServerConfig) -> bool {
    !platform::IS_WINDOWS
        && platform::host::effective_uid() == 0
        && config.dirs.data_dir.metadata().is_ok_and(|it| platform::file::owner(&it) != 0)
}

/// A server starts without a lock file that it cannot open, such as one that root has left.
fn find_unreadable_locks(config: &ServerConfig) -> Vec<String> {
    let mut dirs = vec![&config.dirs.data_dir, &config.dirs.data_log_dir];
    dirs.dedup();

    dirs.into_iter()
        .map(|dir| dir.join("version-2/rookeeper.lock"))
        .filter(|path| File::open(path).is_err_and(|it| it.kind() == ErrorKind::PermissionDenied))
        .map(|path| {
            format!(
                "cannot open {}, so a second server may not be refused; chown it to the server's user",
                escape_field(&path.to_string_lossy())
            )
        })
        .collect()
}

/// Names the settings whose effect has changed, if an earlier release may have run here.
fn print_upgrade_notes(request: &Request, config: &ServerConfig) -> CommandResult {
    let has_run = EarlierServer::find(config) == Some(EarlierServer::Rookeeper);
    if request.shows_all || (has_run && !members::is_up_to_date(config)?) {
        let of_limits = cli::ensemble::limits::place(config).upgrade_note();
        config.upgrade_notes.iter().chain(&of_limits).for_each(|note| outln!("  ! {note}"));
        outln!("  - {CORRECTIONS}");
    }
    Ok(())
}

fn print_configuration(config: &ServerConfig) {
    outln!("configuration");
    match &config.ensemble {
        Some(ensemble) => outln!("  {}", ensemble.describe_ids()),
        None => outln!("  standalone"),
    }
    if let Some(ensemble) = config.ensemble.as_ref().filter(|it| it.files.is_some()) {
        outln!("  configuration version {}", ensemble.membership.committed.version);
        if let Some(pending) = &ensemble.membership.pending {
            outln!("  ! version {} is pending; an election needs its quorum too", pending.version);
        }
    }

    if config.listen.has_plain_port {
        outln!("  client port {}", config.listen.port);
    }
    if let Some(secure) = config.listen.secure {
        outln!("  secure client port {}", secure.port);
    }
    match &config.http.admin {
        Some(admin) => outln!("  admin server on {}:{}", admin.host, admin.port),
        None => outln!(
            "  no admin server; ZooKeeper 3.5 to 3.9 open port 8080 by default, Rookeeper with \
             admin.enableServer=true"
        ),
    }
    if let Some(prometheus) = &config.http.prometheus {
        outln!("  Prometheus endpoint on {}:{}", prometheus.host, prometheus.port);
    }
    if let Some(JmxExporter { host, port, .. }) = &config.http.jmx_exporter {
        outln!("  JMX exporter on {}:{port}", escape_field(host));
    }

    if config.access.has_local_operators && !platform::IS_WINDOWS {
        outln!("  the server's user and root are its superusers (rookeeper.localOperators)");
    }
    for notice in &config.notices {
        let mark = if notice.severity == Severity::Warning { "!" } else { "-" };
        outln!("  {mark} {}", escape_field(&notice.text));
    }
}

fn print_platform_gaps() {
    let gaps = platform::gaps();
    if !gaps.is_empty() {
        outln!("\nthis system is supported for development only");
        gaps.iter().for_each(|gap| outln!("  ! {gap}"));
    }
}

fn print_jmx_rules(JmxExporter { port, rules, .. }: &JmxExporter) {
    outln!("\nrules of the JMX exporter in {}", escape_field(&rules.to_string_lossy()));
    match JmxRules::load(rules) {
        Ok(rules) => {
            outln!("  rules: {}; there are no jvm_* series", rules.count());
            rules.warning().iter().for_each(|warning| outln!("  ! {}", escape_field(warning)));
        }
        Err(cause) => outln!("  ! port {port} stays closed: {}", escape_field(&cause)),
    }
}

/// Returns false if the file is invalid.
fn print_client_limits(place: &LimitsPlace) -> bool {
    let Some(content) = place.read().transpose() else { return true };
    outln!("\nclient limits in {}", escape_field(&place.path.to_string_lossy()));

    let saved = place.saved_rules();
    let rules = content.and_then(|it| limits_file::parse_replacement(&it, saved.len()));
    if let Err(error) = &rules {
        outln!("  refused: {error}\n  the server uses the last valid rules instead:");
    }

    match &rules.as_ref().unwrap_or(&saved)[..] {
        [] => outln!("  no rules"),
        rules => rules.iter().for_each(|rule| outln!("  {}", limits_file::format_rule(rule))),
    }
    rules.is_ok()
}

fn print_data_report(report: &DoctorReport) {
    match report.origin {
        Origin::FirstStart => outln!("  empty; the server creates a new database"),
        Origin::Unformatted => outln!("  no database; the server gets a snapshot from the leader"),
        Origin::Snapshot(_) | Origin::LogOnly => {
            let DoctorReport { zxid, znodes, sessions, ephemerals, .. } = report;
            outln!("  {znodes} znodes as of {zxid}, {sessions} sessions, {ephemerals} ephemerals");
        }
    }

    if let (Some(accepted), Some(current)) = (report.epochs.accepted, report.epochs.current) {
        outln!("  currentEpoch {current}, acceptedEpoch {accepted}");
    }
    if let Some(id) = report.ensemble_id {
        outln!("  ensemble id {id}");
    }

    report.notes.iter().for_each(|note| outln!("  ! {note}"));
    match &report.loss {
        Some(loss) => outln!("  error: {loss}"),
        None => report.problems.iter().for_each(|problem| outln!("  error: {problem}")),
    }
}

/// Loads the data, with a progress line on a terminal, since a large database takes long to read.
pub(crate) fn with_progress<T>(load: impl FnOnce(&mut dyn FnMut(Progress)) -> T) -> T {
    let mut line = command::Progress::message();
    load(&mut |progress| {
        line.set_label(match progress {
            Progress::Snapshot { read, of } => format!("  snapshot: {}%", read * 100 / of.max(1)),
            Progress::Log { txns, .. } => format!("  log: {txns} transactions"),
            Progress::Saving { written } => format!("  new snapshot: {written} bytes"),
        });
    })
}
