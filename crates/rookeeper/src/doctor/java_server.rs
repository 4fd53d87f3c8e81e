//! The checks of `doctor` for a migration: what changes when Rookeeper replaces a Java server.

use std::io;
use std::path::PathBuf;

use cli::common::server_config::read_command_line;
use config::{Charset, CommandLine, JavaComparison, JavaProcess, LogFormat, ServerConfig};
use formats::finding::{Finding, Kind};
use metrics::jmx::JmxRules;
use ops::members::parse_release;
use platform::process::Process;
use server::DryRun;

use super::ensemble_check::Release;
use super::report::{Check, Report};

const CARRY_OVER: &str = "if you need it, put a flag into SERVER_JVMFLAGS, or a key into zoo.cfg";

/// What later checks need to know of the running Java server.
pub(super) struct JavaServer {
    pub(super) release: Option<Release>,
    pub(super) charset: Option<Charset>,
}

/// Compares the settings and the ports with those of the Java server that uses the data, if one
/// does.
pub(super) fn compare(
    words: &[String],
    config: &ServerConfig,
    report: &mut Report,
) -> Option<JavaServer> {
    let java = JavaProcess::find(&config.dirs.options())?;
    let title = format!("settings of the running Java server, process {}", java.pid);
    let mut check = Check::new("java-server", title);

    let compared = read_command_line(words).and_then(|own| JavaComparison::new(&java, &own));
    let unknown = |gap| JavaComparison { gaps: vec![gap], ..JavaComparison::default() };
    let JavaComparison { lost, mut gaps, unknown_protections, charset } =
        compared.unwrap_or_else(|error| unknown(error.to_string()));
    let ports = PortChanges::find(java, config).unwrap_or_else(|error| {
        gaps.push(format!("cannot list its ports ({error}); run doctor as its user"));
        PortChanges::default()
    });

    // The check of the configuration has named those that both servers have.
    let own = &config.unknown_protections;
    let only_of_java =
        unknown_protections.iter().filter(|it| !own.iter().any(|own| own.key == it.key));
    gaps.extend(only_of_java.map(ToString::to_string));

    check.fact(match (lost.len(), gaps.is_empty() && own.is_empty()) {
        (0, false) => "not fully compared".to_owned(),
        (0, true) if ports.closing.is_empty() && ports.opening.is_empty() => {
            "all carry over".to_owned()
        }
        (0, true) => "the properties and keys carry over, but not the ports".to_owned(),
        (count, _) => format!("settings that would be lost: {count}"),
    });
    let is_advised = config.notices.iter().any(|notice| notice.text.ends_with(LogFormat::ADVICE));
    if config.log_format == LogFormat::Text && !is_advised {
        check.fact(format!("- {}", LogFormat::ADVICE));
    }

    for setting in lost {
        let kind = if setting.is_protection { Kind::ProtectionLost } else { Kind::SettingLost };
        check.findings.push(Finding::new(kind, setting.text, CARRY_OVER));
    }
    check.findings.extend(ports.findings());
    let unchecked = gaps.iter().map(|gap| Finding::of_message(Kind::NotChecked, gap));
    check.findings.extend(unchecked.map(|it| it.at("settings of the Java server")));

    report.add(check);
    Some(JavaServer { release: find_release(java), charset })
}

/// True if only Java has run on the data: there are logs, but not the lock file that every release
/// of Rookeeper leaves.
pub(super) fn has_left_data(config: &ServerConfig) -> bool {
    if config.dirs.data_dir.join("version-2").join(storage::LOCK_FILE).exists() {
        return false;
    }

    let Ok(files) = config.dirs.data_log_dir.join("version-2").read_dir() else { return false };
    files.flatten().any(|file| file.file_name().to_string_lossy().starts_with("log."))
}

/// The ports on which only one of the two servers listens.
#[derive(Default)]
struct PortChanges {
    closing: Vec<u16>,
    opening: Vec<u16>,
}

impl PortChanges {
    /// Asks the system, because agents and the JVM itself open ports that no setting names.
    fn find(java: JavaProcess, config: &ServerConfig) -> io::Result<Self> {
        let theirs = Process(java.pid).listening_ports()?;
        let mut own = config.ports();
        if let Some(exporter) = &config.http.jmx_exporter
            && JmxRules::load(&exporter.rules).is_err()
        {
            own.remove(&exporter.port);
        }

        // Java opens these ports only while it has a certain role.
        let is_for_role = |port: &u16| {
            config.ensemble.as_ref().is_some_and(|ensemble| {
                ensemble.observer_master_port == Some(*port)
                    || ensemble.address.peers.iter().any(|peer| peer.quorum_port == *port)
            })
        };
        Ok(Self {
            closing: theirs.difference(&own).copied().collect(),
            opening: own.difference(&theirs).copied().filter(|it| !is_for_role(it)).collect(),
        })
    }

    fn findings(&self) -> impl Iterator<Item = Finding> {
        let opening = self.opening.iter().map(|port| {
            let problem =
                format!("port {port} will open: Rookeeper would listen on it, and Java does not");
            Finding::new(Kind::PortChanges, problem, "turn it off, or check the firewall")
        });
        let closing = self.closing.iter().map(|port| {
            let problem =
                format!("port {port} will close: Java listens on it, and Rookeeper would not");
            let remedy = "check what uses it; with JMX on, a JVM also listens on random ports";
            Finding::new(Kind::PortChanges, problem, remedy)
        });
        opening.chain(closing)
    }
}

/// The release in the name of the jar that the Java server has open. A server that serves only TLS
/// would not tell `doctor` its version.
fn find_release(java: JavaProcess) -> Option<Release> {
    let release = |file: &PathBuf| {
        let name = file.file_name()?.to_str()?;
        parse_release(name.strip_prefix("zookeeper-")?.strip_suffix(".jar")?)
    };
    Process(java.pid).open_files().ok()?.iter().find_map(release)
}

/// Reports digest logins that Java has read in another charset. No hash shows whether its password
/// is ASCII, so only the operator can rule that out, with a flag among the arguments.
pub(super) fn check_charset(
    words: &[String],
    config: &ServerConfig,
    of_java: Option<Charset>,
    is_migration: bool,
    data: &DryRun,
) -> Option<Finding> {
    let of_flags = |line: Result<CommandLine, _>| Charset::of_flags(&line.ok()?);
    let is_confirmed = of_flags(CommandLine::read(words, |_| None)).is_some_and(|it| it.is_utf8);
    let has_digest_logins = config.access.super_digest.is_some() || data.has_digest_acls;
    if is_confirmed || !has_digest_logins {
        return None;
    }

    let Some(Charset { source, is_utf8 }) = of_java.or(of_flags(read_command_line(words))) else {
        let subject = "the charset of digest logins: no Java server runs";
        let remedy = "if one has hashed logins that are not ASCII in another charset than UTF-8, they \
                      get NoAuth; rule that out with -Dfile.encoding=UTF-8 (C-222)";
        return is_migration.then(|| Finding::unchecked(subject, remedy));
    };

    let problem = format!(
        "Java reads digest logins by {source}, and Rookeeper as UTF-8, so a user or password that is \
         not ASCII would get NoAuth"
    );
    let remedy = "first add an ASCII login to the ACLs of such a client, and switch to it; once all are \
                  ASCII, run `rookeeper doctor -Dfile.encoding=UTF-8 zoo.cfg` (C-222)";
    (!is_utf8).then(|| Finding::new(Kind::LoginCharset, problem, remedy))
}
