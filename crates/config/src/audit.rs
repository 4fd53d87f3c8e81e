//! The settings of the audit log. One that cannot be honored stops the start.

use std::path::PathBuf;

use super::error::ConfigError;
use formats::number::{is_boolean, is_true};
use super::settings::Settings;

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
    pub(crate) fn from_settings(settings: &mut Settings) -> Result<Option<Audit>, ConfigError> {
        let file = settings.property("zookeeper.rookeeper.audit.file");
        let file = file.filter(|file| !file.value.trim().is_empty());
        match settings.property("zookeeper.audit.enable") {
            Some(it) if !is_boolean(&it.value) => return Err(it.invalid("write true or false")),
            Some(it) if is_true(&it.value) => {}
            _ => {
                if let Some(file) = file {
                    settings.add_notice(file.warning("has no effect without audit.enable=true"));
                }
                return Ok(None);
            }
        }
        match settings.property("zookeeper.audit.impl.class") {
            Some(class) if !LOGGERS.contains(&class.value.trim()) => Err(class.invalid(
                "Java classes cannot be loaded; remove the key, and collect the lines from the \
                 log or from rookeeper.audit.file",
            )),
            _ => Ok(Some(Audit { file: file.map(|file| file.value.trim().into()) })),
        }
    }
}
