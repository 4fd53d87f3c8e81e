//! The agents among a JVM's flags. The server takes the place of one: Prometheus's JMX exporter.

use std::path::PathBuf;

use crate::{CommandLine, Notice, Origin, ServerConfig};

const AGENT_FLAGS: [&str; 3] = ["-javaagent:", "-agentlib:", "-agentpath:"];

/// The property that opens the port for remote JMX.
pub(crate) const REMOTE_JMX_PORT: &str = "com.sun.management.jmxremote.port";

/// A flag that loads an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Agent {
    origin: Origin,
    /// The flag without its options, which often include a password.
    name: String,
    exporter: Option<JmxExporter>,
}

/// The options of the JMX exporter's agent: `[HOST:]PORT:RULES`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JmxExporter {
    /// The address to listen on, if the options name one.
    pub(crate) host: Option<String>,
    /// The port.
    pub port: u16,
    /// The rule file, which only the server and `doctor` read.
    pub rules: PathBuf,
    /// True if the jar's name has a version below 1.0, which drops repeated series.
    pub is_version_0: bool,
}

impl Agent {
    /// Returns `None` for any other flag.
    pub(crate) fn parse(flag: &str, origin: &Origin) -> Option<Agent> {
        AGENT_FLAGS.iter().find(|prefix| flag.starts_with(**prefix))?;
        let (name, options) = flag.split_once('=').unwrap_or((flag, ""));

        // Deployments rename the jar, for example to `jmx-exporter.jar`.
        let jar = name.rsplit('/').next().unwrap_or(name).to_ascii_lowercase();
        let is_exporter =
            jar.contains("jmx") && (jar.contains("prometheus") || jar.contains("exporter"));

        let exporter = JmxExporter::parse(options, jar.contains("-0.")).filter(|_| is_exporter);
        Some(Agent { origin: origin.clone(), name: name.to_owned(), exporter })
    }

    pub(crate) fn is_exporter(&self) -> bool {
        self.exporter.is_some()
    }

    /// Describes an agent of a Java server, unless this server serves its port too.
    pub(crate) fn describe_loss(&self, own: &CommandLine) -> Option<String> {
        let Agent { origin, name, exporter } = self;
        let Some(exporter) = exporter else {
            return Some(format!("{origin}: {name} has no effect in Rookeeper"));
        };

        let mut ports = own.agents.iter().filter_map(|it| Some(it.exporter.as_ref()?.port));
        let is_kept = ports.any(|port| port == exporter.port);
        (!is_kept).then(|| format!("{origin}: {name}=... would be lost"))
    }

    fn warning(&self, text: &str) -> Notice {
        Notice::warning(format!("{}: {} {text}", self.origin, self.name))
    }
}

impl JmxExporter {
    /// The address to listen on.
    #[must_use]
    pub fn host(&self) -> &str {
        self.host.as_deref().unwrap_or("0.0.0.0")
    }

    fn parse(options: &str, is_version_0: bool) -> Option<JmxExporter> {
        let at = |host: Option<&str>, rest: &str| {
            let (port, rules) = rest.split_once(':').filter(|(_, rules)| !rules.is_empty())?;
            Some(JmxExporter {
                host: host.map(Into::into),
                port: port.parse().ok()?,
                rules: rules.into(),
                is_version_0,
            })
        };

        // An IPv6 address has brackets.
        let host_end = options.find("]:").filter(|_| options.starts_with('[')).map(|end| end + 1);
        let (host, rest) = options.split_at(host_end.or_else(|| options.find(':'))?);
        at(None, options).or_else(|| at(Some(host), &rest[1..]))
    }
}

/// Selects the exporter whose port the server opens. Returns warnings of all that stops answering.
pub(crate) fn configure(line: &CommandLine, config: &mut ServerConfig) -> Vec<Notice> {
    let mut notices = Vec::new();
    for agent in &line.agents {
        match (&agent.exporter, &config.http.jmx_exporter) {
            (None, _) => notices.push(agent.warning(
                "is not run, so its ports stay closed and it reports nothing; only the JMX \
                 exporter's agent is served, with the options [HOST:]PORT:RULES",
            )),
            (Some(exporter), Some(served)) if exporter == served => {}
            (Some(exporter), Some(_)) => notices.push(agent.warning(&format!(
                "is a second JMX exporter, so port {} stays closed",
                exporter.port
            ))),
            (Some(exporter), None) if config.ports().contains(&exporter.port) => {
                let port = exporter.port;
                notices
                    .push(agent.warning(&format!("is not served, because port {port} is taken")));
            }
            (Some(exporter), None) => config.http.jmx_exporter = Some(exporter.clone()),
        }
    }

    let served = config.http.jmx_exporter.as_ref();
    let is_lost = |agent: &&Agent| served.is_none() || agent.exporter.as_ref() != served;
    notices.extend(line.foreign_agents.iter().filter(is_lost).map(warn_of_foreign));

    let remote = line.properties.get(REMOTE_JMX_PORT).or(line.foreign.get(REMOTE_JMX_PORT));
    notices.extend(remote.map(|port| {
        port.warning(
            "there is no JMX, so this port stays closed, also to an exporter in another process; \
             run the exporter as an agent, or use the Prometheus endpoint",
        )
    }));
    notices
}

fn warn_of_foreign(agent: &Agent) -> Notice {
    let Some(JmxExporter { port, .. }) = &agent.exporter else {
        return agent.warning("is not run, so its ports stay closed and it reports nothing");
    };
    agent.warning(&format!(
        "does not open port {port}; this variable is not read, so put the flag into SERVER_JVMFLAGS"
    ))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Severity;
    use crate::fixtures::FakeEnv;

    const FLAG: &str = "-javaagent:/opt/jmx_prometheus_javaagent-1.0.1.jar";

    fn read(variable: &str, flags: &str) -> ServerConfig {
        let line = CommandLine::read(&[], |name| (name == variable).then(|| flags.into())).unwrap();
        ServerConfig::default_for(Path::new("data"), 2181, &line, &FakeEnv(&[])).unwrap()
    }

    #[test]
    fn the_options_name_a_host_a_port_and_a_file() {
        for (options, host, rules) in [
            ("9404:/a.yml", None, "/a.yml"),
            ("10.0.0.1:9404:a=b.yml", Some("10.0.0.1"), "a=b.yml"),
            ("[::1]:9404:C:\\a.yml", Some("[::1]"), "C:\\a.yml"),
        ] {
            let config = read("JVMFLAGS", &format!("{FLAG}={options} {FLAG}={options}"));
            let expected = JmxExporter {
                host: host.map(Into::into),
                port: 9404,
                rules: rules.into(),
                is_version_0: false,
            };
            assert_eq!(config.http.jmx_exporter, Some(expected));
            assert_eq!(config.notices, []);
        }
    }

    #[test]
    fn what_stops_answering_gets_a_warning() {
        for (variable, flags, expected) in [
            ("JVMFLAGS", "-javaagent:/a/jolokia.jar=9404:s3cret".into(), "jolokia.jar is not run"),
            ("JVMFLAGS", format!("{FLAG}=99999:a.yml"), "[HOST:]PORT:RULES"),
            ("JVMFLAGS", format!("{FLAG}=2181:a.yml"), "port 2181 is taken"),
            ("KAFKA_OPTS", format!("{FLAG}=9404:a.yml"), "does not open port 9404"),
            ("JVMFLAGS", format!("-D{REMOTE_JMX_PORT}=9999"), "9999: there is no JMX"),
            ("JMXPORT", "9999".into(), "9999: there is no JMX"),
        ] {
            let config = read(variable, &flags);
            assert_eq!(config.http.jmx_exporter, None, "{flags}");

            let warning = config.notices.iter().find(|it| it.severity == Severity::Warning);
            let text = &warning.expect(&flags).text;
            assert!(text.contains(expected) && !text.contains("s3cret"), "{text}");
        }
    }
}
