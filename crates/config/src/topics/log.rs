//! The format of the server's log, and what Java's logging configuration implies for it.

use std::path::{Path, PathBuf};

use formats::text::decode_lossy;

use super::prelude::*;
use crate::HostEnv;

topic! { "Log";
    /// With `zookeeper`, the [log](../operations/monitoring.md#logs) has Java's layout and local
    /// time, and goes to standard output in place of standard error.
    FORMAT: Raw = property("rookeeper.logFormat").raw("text or zookeeper", "`text`");
}

/// The layout of the log's lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    Text,
    ZooKeeper,
}

impl LogFormat {
    /// For the operator of a Java server.
    pub const ADVICE: &str =
        "if a program reads ZooKeeper's log, set rookeeper.logFormat=zookeeper for Java's layout";

    pub(crate) fn read(settings: &Settings) -> Result<LogFormat, ConfigError> {
        let Some(setting) = settings.get(&FORMAT) else { return Ok(LogFormat::Text) };
        match setting.value.trim().to_ascii_lowercase().as_str() {
            "text" => Ok(LogFormat::Text),
            "zookeeper" => Ok(LogFormat::ZooKeeper),
            _ => Err(setting.invalid("write text or zookeeper")),
        }
    }
}

/// Adds the notices about Java's logging configuration: beside `zoo_cfg`, or where a flag says.
pub(crate) fn check_java_logging(
    zoo_cfg: &Path,
    settings: &Settings,
    config: &ServerConfig,
    env: &impl HostEnv,
) {
    let named =
        ["logback.configurationFile", "log4j.configuration"].into_iter().filter_map(|name| {
            Some(PathBuf::from(settings.property(name)?.value.trim_start_matches("file:")))
        });
    let beside = ["logback.xml", "log4j.properties"].map(|name| zoo_cfg.with_file_name(name));
    let read = |path: PathBuf| Some((decode_lossy(&env.read(&path).ok()?), path));
    let files: Vec<_> = named.chain(beside).filter_map(read).collect();

    if let Some((_, path)) = files.first().filter(|_| settings.get(&FORMAT).is_none()) {
        let text = format!("{} is not read; {}", path.display(), LogFormat::ADVICE);
        settings.add_notice(Notice::note(text));
    }

    if config.audit.as_ref().is_some_and(|audit| audit.file.is_none())
        && let Some((_, path)) = files.iter().find(|(text, _)| has_audit_logger(text))
    {
        settings.add_notice(Notice::warning(format!(
            "the audit appender in {} gets no lines; set rookeeper.audit.file to its file",
            path.display()
        )));
    }
}

/// True if the logger is named outside the comments of XML and of properties.
fn has_audit_logger(text: &str) -> bool {
    let active = text.split("-->").filter_map(|part| part.split("<!--").next());
    let mut lines =
        active.flat_map(str::lines).filter(|it| !it.trim_start().starts_with(['#', '!']));
    lines.any(|line| line.contains("org.apache.zookeeper.audit"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CommandLine;
    use crate::fixtures::FakeEnv;

    #[test]
    fn an_audit_appender_without_the_key_gets_a_warning() {
        let xml = "<logger name=\"org.apache.zookeeper.audit.Slf4jAuditLogger\"/>";
        let property = "log4j.logger.org.apache.zookeeper.audit.Log4jAuditLogger=INFO, A";
        for (name, text, line, expected) in [
            ("logback.xml", format!("<!-- a -->\r\n{xml}"), "", true),
            ("logback.xml", format!("<!--\n{xml}\n-->"), "", false),
            ("logback.xml", xml.into(), "rookeeper.audit.file=/a", false),
            ("log4j.properties", property.into(), "", true),
            ("log4j.properties", format!("# {property}"), "", false),
        ] {
            let lines = format!("dataDir=/d\nclientPort=1\naudit.enable=true\n{line}");
            let env = FakeEnv(&[("zoo.cfg", lines.as_bytes()), (name, text.as_bytes())]);
            let config =
                ServerConfig::from_file("/zoo.cfg".as_ref(), &CommandLine::default(), &env);
            let notices = format!("{:?}", config.unwrap().notices);
            assert_eq!(notices.contains("set rookeeper.audit.file"), expected, "{text}");
            assert!(notices.contains("rookeeper.logFormat=zookeeper"), "{notices}");
        }
    }
}
