//! The [`Conditions`] that only the server sees, so that any client can run under them.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Result;
use devtools::conditions::{Conditions, Switch};

/// Every request is counted against this rule, and no test reaches one of its limits.
const GENEROUS_RULE: &str = "generous requestsPerSecond=10000000 bytesPerSecond=16g \
    sessions=100000 watches=10000000 ephemerals=10000000\n";

/// The limit of a small container. The server's buffers are shares of it.
pub const MEMORY_LIMIT_MIB: u32 = 128;

/// The name of the audit log in a server's folder.
pub const AUDIT_FILE: &str = "audit.log";

/// The system property, as `key=value`, for the number of I/O threads.
pub fn threads_property(conditions: Conditions) -> Option<String> {
    conditions.threads.map(|count| format!("zookeeper.nio.numSelectorThreads={count}"))
}

/// The system properties for all conditions but TLS, SASL and the role. The files that they name
/// are in `folder`.
///
/// # Errors
/// Returns an error if the limits file cannot be written.
pub fn properties(conditions: Conditions, folder: &Path) -> Result<Vec<String>> {
    let mut properties = Vec::from_iter(threads_property(conditions));
    if conditions.has(Switch::Keeper) {
        properties.push("zookeeper.rookeeper.keeperExtensions=true".into());
    }
    if conditions.has(Switch::MemoryLimit) {
        properties.push(format!("zookeeper.rookeeper.memoryLimit={MEMORY_LIMIT_MIB}m"));
    }

    if conditions.has(Switch::Audit) {
        let file = folder.join(AUDIT_FILE);
        properties.push("zookeeper.audit.enable=true".into());
        properties.push(format!("zookeeper.rookeeper.audit.file={}", file.display()));
    }

    if conditions.has(Switch::ClientLimit) {
        let path = folder.join("generous.conf");
        fs::create_dir_all(folder)?;
        // The server refuses a file that its group can write, as it could under `umask 002`.
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o644).open(&path)?;
        file.write_all(GENEROUS_RULE.as_bytes())?;
        properties.push(format!("zookeeper.rookeeper.limitsFile={}", path.display()));
    }
    Ok(properties)
}
