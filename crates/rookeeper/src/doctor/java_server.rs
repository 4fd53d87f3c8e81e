//! The section of `doctor` that compares the settings with those of a running Java server.

use std::io;
use std::path::PathBuf;

use cli::common::server_config::read_command_line;
use command::outln;
use config::{Charset, CommandLine, JavaComparison, JavaProcess, LogFormat, ServerConfig};
use formats::escape::escape_field;
use ops::members::parse_release;
use platform::process::Process;
use server::{DoctorReport, JmxRules};

use super::ensemble_check::Release;

/// Prints the section if a Java server uses the data.
pub(super) fn print_lost_settings(
    words: &[String],
    config: &ServerConfig,
) -> Option<JavaComparison> {
    let java = JavaProcess::find(&config.dirs.options())?;
    outln!("\nsettings of the running Java server, process {}", java.pid);
    let compared = read_command_line(words).and_then(|own| JavaComparison::new(&java, &own));
    let unknown = |gap| JavaComparison { gaps: vec![gap], ..JavaComparison::default() };
    let mut compared = compared.unwrap_or_else(|error| unknown(error.to_string()));

    let ports = PortChanges::find(java, config).unwrap_or_else(|error| {
        compared.gaps.push(format!("cannot list its ports ({error}); run doctor as its user"));
        PortChanges::default()
    });

    let JavaComparison { lost, gaps, unknown_protections, .. } = &compared;
    let is_complete =
        gaps.is_empty() && unknown_protections.is_empty() && config.unknown_protections.is_empty();
    if !is_complete {
        outln!("  ! not fully compared; see the end of this report");
    }
    for setting in lost {
        let mark = if setting.is_protection { "error:" } else { "!" };
        outln!("  {mark} {}", escape_field(&setting.text));
    }

    if !lost.is_empty() {
        outln!("  Put the flags that you need into SERVER_JVMFLAGS, and the keys into zoo.cfg.");
    } else if is_complete && ports.closing.is_empty() && ports.opening.is_empty() {
        outln!("  all carry over");
    } else if is_complete {
        outln!("  the properties and keys carry over, but not these ports");
    }
    ports.print();

    let is_advised = config.notices.iter().any(|notice| notice.text.ends_with(LogFormat::ADVICE));
    if config.log_format == LogFormat::Text && !is_advised {
        outln!("  - {}", LogFormat::ADVICE);
    }
    Some(compared)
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

    fn print(&self) {
        for port in &self.opening {
            outln!("  ! port {port} will open: Rookeeper would listen on it, and Java does not");
        }
        for port in &self.closing {
            outln!("  ! port {port} will close: Java listens on it, and Rookeeper would not");
        }
        if !self.closing.is_empty() {
            outln!(
                "  Check what uses these ports. With JMX on, a JVM also listens on random ones."
            );
        }
    }
}

/// The release in the name of the jar that the Java server has open. A server that serves only TLS
/// would not tell `doctor` its version.
pub(super) fn find_release(config: &ServerConfig) -> Option<Release> {
    let java = JavaProcess::find(&config.dirs.options())?;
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
    of_java: Option<Charset>,
    is_migration: bool,
    report: &mut DoctorReport,
    unchecked: &mut Vec<String>,
) {
    let of_flags = |line: Result<CommandLine, _>| Charset::of_flags(&line.ok()?);
    let is_confirmed = of_flags(CommandLine::read(words, |_| None)).is_some_and(|it| it.is_utf8);
    if is_confirmed || !report.has_digest_logins {
        return;
    }

    let Some(Charset { source, is_utf8 }) = of_java.or(of_flags(read_command_line(words))) else {
        let note = "the charset of digest logins: no Java server runs; if one has hashed logins that \
                    are not ASCII in another charset than UTF-8, they get NoAuth; rule that out \
                    with -Dfile.encoding=UTF-8 (C-222)";
        unchecked.extend(is_migration.then(|| note.to_owned()));
        return;
    };
    if is_utf8 {
        return;
    }

    report.problems.push(format!(
        "Java reads digest logins by {}, and Rookeeper as UTF-8, so a user or password that is not \
         ASCII would get NoAuth; first add an ASCII login to the ACLs of such a client, and switch \
         to it; once all are ASCII, run `rookeeper doctor -Dfile.encoding=UTF-8 zoo.cfg` (C-222)",
        escape_field(&source)
    ));
}
