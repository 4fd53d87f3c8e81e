//! Repeats the checks, and logs each finding when it appears and when it is gone.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use formats::escape::escape_field;
use formats::finding::{Finding, Severity};

use super::Health;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Starts the thread, which ends with the server. It is a thread of its own, because a check can
/// block on a network file system.
pub(crate) fn spawn_monitor(health: &Arc<Health>) -> io::Result<()> {
    // A strong reference would keep the data directory locked after the server has stopped.
    let health = Arc::downgrade(health);

    let check_until_stopped = move || {
        while let Some(health) = health.upgrade() {
            health.check();
            drop(health);
            thread::sleep(CHECK_INTERVAL);
        }
    };
    thread::Builder::new().name("health".into()).spawn(check_until_stopped).map(drop)
}

/// A problem's text changes only when it has become notably better or worse, so each text is new.
pub(super) fn log_changes(before: &[Finding], now: &[Finding]) {
    for new in now.iter().filter(|it| !before.contains(it)) {
        let finding = &*new.id;
        let text = new.to_string();
        let text = escape_field(&text);
        match new.severity {
            Severity::Error => tracing::error!(%finding, "{text}"),
            Severity::Note => tracing::warn!(%finding, "{text}"),
            Severity::Unchecked => tracing::info!(%finding, "{text}"),
        }
    }

    let mut gone: Vec<&str> = before.iter().map(|it| &*it.id).collect();
    gone.retain(|id| !now.iter().any(|it| it.id == *id));
    gone.dedup();
    for finding in gone {
        tracing::info!(%finding, "finding resolved");
    }
}
