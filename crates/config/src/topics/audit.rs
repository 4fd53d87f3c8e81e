//! The settings of the audit log. One that cannot be honored stops the start.

use std::path::PathBuf;

use super::prelude::*;

topic! { "Audit log";
    /// Log each write of this server's clients in the [audit
    /// log](../operations/security.md#audit-log).
    ENABLE: Strict = property("audit.enable").strict();
    /// With the audit log enabled, any class but Java's own logger stops the start.
    CLASS: Raw = property("audit.impl.class").raw("class", "Java's own logger");
    /// A separate file for the audit lines.
    FILE: Raw = property("rookeeper.audit.file").raw("path", "the server's log");
}

/// Java's own loggers, of 3.7 and later and of 3.6. Both write the format that this server writes.
const LOGGERS: [&str; 2] =
    ["org.apache.zookeeper.audit.Slf4jAuditLogger", "org.apache.zookeeper.audit.Log4jAuditLogger"];

/// An enabled audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Audit {
    /// `rookeeper.audit.file`. With `None`, the lines go to the server's log.
    pub file: Option<PathBuf>,
}

impl Audit {
    /// Returns `None` unless `audit.enable` is true.
    pub(crate) fn read(settings: &Settings) -> Result<Option<Audit>, ConfigError> {
        let file = settings.get(&FILE).filter(|file| !file.value.trim().is_empty());
        if !settings.get(&ENABLE)? {
            if let Some(file) = file {
                settings.add_notice(file.warning("has no effect without audit.enable=true"));
            }
            return Ok(None);
        }

        match settings.get(&CLASS) {
            Some(class) if !LOGGERS.contains(&class.value.trim()) => Err(class.invalid(
                "Java classes cannot be loaded; remove the key, and collect the lines from the \
                 log or from rookeeper.audit.file",
            )),
            _ => Ok(Some(Audit { file: file.map(|file| file.value.trim().into()) })),
        }
    }
}
