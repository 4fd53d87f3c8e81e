//! `rookeeper doctor`.

mod java_server;
mod members;
mod security;
mod tls_peers;

use std::process::ExitCode;

use server::config::{LimitsPlace, ServerConfig, Severity, limits_file};
use server::{DoctorReport, Origin, Progress};
use tools::{escape_field, escape_lines, outln};

use self::security::SecurityReport;
use crate::serve::configure;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper doctor conf/zoo.cfg
  rookeeper doctor -Djute.maxbuffer=4194304 /etc/zookeeper/zoo.cfg")]
pub(crate) struct Arguments {
    /// The arguments of `rookeeper server`: a zoo.cfg file and any -Dname=value properties.
    #[arg(
        value_name = "ZOO.CFG",
        required = true,
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let config = match configure(&arguments.words) {
        Ok(config) => config,
        Err(error) => {
            outln!(
                "configuration\n  refused: {}",
                escape_lines(&tools::secrets::hide(&error.text))
            );
            outln!("\nRookeeper would not start with this configuration.");
            return ExitCode::from(error.exit_code);
        }
    };
    print_configuration(&config);
    print_platform_gaps();
    let java = java_server::print_lost_settings(&arguments.words, &config);
    let security = SecurityReport::collect(&config);
    if !security.lines.is_empty() {
        outln!("\nsecurity");
        security.lines.iter().for_each(|line| outln!("  {}", escape_field(line)));
    }
    let has_valid_limits = print_client_limits(&crate::limits::place(&config));
    let examined = with_progress(|progress| DoctorReport::collect(&config, progress));
    if let Some(report) = examined.as_ref().ok().filter(|it| !it.differences.is_empty()) {
        outln!("\ndifferences from Apache ZooKeeper");
        report.differences.iter().for_each(|line| outln!("  ! {line}"));
    }
    let has_member_errors =
        examined.as_ref().is_ok_and(|data| members::print_members(&config, data));
    outln!("\ndata in {}", escape_field(&config.dirs.data_dir.to_string_lossy()));
    match examined {
        Ok(mut report) => {
            java_server::check_charset(&arguments.words, java.charset, &mut report);
            report.problems.extend(members::find_low_memory(&config, &report));
            print_data_report(&report);
            if let Some(loss) = &report.loss {
                outln!("  error: {loss}");
                outln!(
                    "\nRookeeper would start without a vote, and resync from the leader. Nothing was changed."
                );
                return ExitCode::FAILURE;
            }
            if security.has_errors || !report.problems.is_empty() {
                report.problems.iter().for_each(|problem| outln!("  error: {problem}"));
                outln!("\nRookeeper would start, but not serve all clients. Nothing was changed.");
                return ExitCode::FAILURE;
            }
            if has_member_errors {
                outln!(
                    "\nRookeeper would start, but the ensemble has errors. Nothing was changed."
                );
                return ExitCode::FAILURE;
            }
            if java.lost.iter().any(|setting| setting.is_protection) {
                outln!("\nRookeeper would start, but lose security settings. Nothing was changed.");
                return ExitCode::FAILURE;
            }
            if !has_valid_limits {
                outln!(
                    "\nRookeeper would start, but not use this limits file. Nothing was changed."
                );
                return ExitCode::FAILURE;
            }
            outln!("\nRookeeper would start. Nothing was changed.");
            ExitCode::SUCCESS
        }
        Err(error) => {
            outln!("  refused: {error}");
            outln!("\nRookeeper would not start. Nothing was changed.");
            ExitCode::from(error.exit_code())
        }
    }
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
            "  no admin server; Apache ZooKeeper opens port 8080 by default, Rookeeper with \
             admin.enableServer=true"
        ),
    }
    if let Some(prometheus) = &config.http.prometheus {
        outln!("  Prometheus endpoint on {}:{}", prometheus.host, prometheus.port);
    }
    if config.access.has_local_operators && !platform::IS_WINDOWS {
        outln!("  the server's user and root are its superusers (rookeeper.localOperators)");
    }
    for note in &config.upgrade_notes {
        outln!("  ! {note}");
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
}

/// Loads the data, with a progress line on a terminal, since a large database takes long to read.
pub(crate) fn with_progress<T>(load: impl FnOnce(&mut dyn FnMut(Progress)) -> T) -> T {
    let mut line = tools::Progress::message();
    load(&mut |progress| {
        line.set_label(match progress {
            Progress::Snapshot { read, of } => format!("  snapshot: {}%", read * 100 / of.max(1)),
            Progress::Log { txns, .. } => format!("  log: {txns} transactions"),
            Progress::Saving { written } => format!("  new snapshot: {written} bytes"),
        });
    })
}
