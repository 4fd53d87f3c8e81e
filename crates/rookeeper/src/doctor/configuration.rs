//! The checks of `doctor` that read only the settings, and the files that they name.

use cli::common::local::limits_place;
use config::{JmxExporter, ServerConfig, Severity, limits_file};
use formats::finding::{Finding, Kind};
use metrics::jmx::JmxRules;

use super::arguments::Request;
use super::report::Check;
use crate::serve::configure;

pub(super) fn check_settings(request: &Request, config: &ServerConfig) -> Check {
    let mut check = Check::new("configuration", "configuration");
    describe_role(config, &mut check);
    describe_ports(config, &mut check);

    for notice in &config.notices {
        match notice.severity {
            Severity::Warning => {
                check.findings.push(Finding::of_message(Kind::Setting, &notice.text))
            }
            Severity::Note => check.fact(format!("- {notice}")),
        }
    }
    let unknown = config.unknown_protections.iter();
    check.findings.extend(unknown.map(|it| Finding::of_message(Kind::NotChecked, &it.to_string())));

    let data_dir = &config.dirs.data_dir;
    let is_found_here = || configure(&request.words).is_ok_and(|it| it.dirs.data_dir == *data_dir);
    if request.can_read_again() && !is_found_here() {
        check.findings.push(Finding::new(
            Kind::Setting,
            format!(
                "the relative dataDir was found from the place of zoo.cfg, as {}",
                data_dir.display()
            ),
            "a server that starts in the current directory would not use it",
        ));
    }

    let gaps = platform::gaps().into_iter();
    let describe = |gap| format!("this system is supported for development only: {gap}");
    check
        .findings
        .extend(gaps.map(|gap| Finding::of_message(Kind::DevelopmentOnly, &describe(gap))));
    check
}

fn describe_role(config: &ServerConfig, check: &mut Check) {
    let Some(ensemble) = &config.ensemble else { return check.fact("standalone") };
    check.fact(ensemble.describe_ids());

    if ensemble.files.is_some() {
        check.fact(format!("configuration version {}", ensemble.membership.committed.version));
        let pending = ensemble.membership.pending.iter().map(|pending| pending.version);
        check.facts.extend(
            pending.map(|it| format!("version {it} is pending; an election needs its quorum too")),
        );
    }
}

fn describe_ports(config: &ServerConfig, check: &mut Check) {
    if config.listen.has_plain_port {
        check.fact(format!("client port {}", config.listen.port));
    }
    if let Some(secure) = config.listen.secure {
        check.fact(format!("secure client port {}", secure.port));
    }
    match &config.http.admin {
        Some(admin) => check.fact(format!("admin server on {}:{}", admin.host, admin.port)),
        None => check.fact("no admin server; admin.enableServer=true opens it"),
    }
    if let Some(prometheus) = &config.http.prometheus {
        check.fact(format!("Prometheus endpoint on {}:{}", prometheus.host, prometheus.port));
    }
    if let Some(exporter) = &config.http.jmx_exporter {
        check.fact(format!("JMX exporter on {}:{}", exporter.host(), exporter.port));
    }

    if config.access.has_local_operators && !platform::IS_WINDOWS {
        let text = "the server's user and root are its superusers (rookeeper.localOperators)";
        check.details.push(text.into());
    }
}

pub(super) fn check_jmx_rules(JmxExporter { port, rules, .. }: &JmxExporter) -> Check {
    let mut check =
        Check::new("jmx-rules", format!("rules of the JMX exporter in {}", rules.display()));

    let warning = match JmxRules::load(rules) {
        Ok(rules) => {
            check.fact(format!("rules: {}; there are no jvm_* series", rules.count()));
            rules.warning()
        }
        Err(cause) => Some(format!("port {port} stays closed: {cause}")),
    };
    check.findings.extend(warning.map(|it| Finding::of_message(Kind::Setting, &it)));
    check
}

pub(super) fn check_client_limits(config: &ServerConfig) -> Check {
    let place = limits_place(config);
    let mut check =
        Check::new("client-limits", format!("client limits in {}", place.path.display()));
    let Some(content) = place.read().transpose() else { return check };

    let saved = place.saved_rules();
    let rules = content.and_then(|it| limits_file::parse_replacement(&it, saved.len()));
    if let Err(error) = &rules {
        let problem = format!("{} is refused: {error}", place.path.display());
        let remedy =
            "correct it; until then the server uses the last valid rules, which are listed below";
        check.findings.push(Finding::new(Kind::LimitsFileInvalid, problem, remedy));
    }

    match &rules.as_ref().unwrap_or(&saved)[..] {
        [] => check.fact("no rules"),
        rules => check.facts.extend(rules.iter().map(limits_file::format_rule)),
    }
    check
}
