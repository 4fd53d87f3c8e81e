//! Loads `rookeeper.limitsFile`, and reloads it when it changes. The last valid content is saved,
//! for a start with an invalid file.
//!
//! A thread compares the file's content at intervals. Unlike times and notifications, that detects
//! every kind of replacement, such as the swap of a symbolic link in a Kubernetes volume.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::{ServerConfig, limits_file};
use crate::driver::Driver;
use crate::net::client_limits::ClientLimits;
use crate::runtime::{Stage, closing, single_threaded};

/// A change takes effect once two consecutive reads agree, so that a writer can finish.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The file's bytes, or why they cannot be read.
type Content = Result<Vec<u8>, String>;

pub(super) struct LimitsFile {
    pub(super) limits: Arc<ClientLimits>,
    path: PathBuf,
    saved_path: PathBuf,
    last_read: Content,
    /// The content that was last applied or rejected.
    handled: Content,
}

impl LimitsFile {
    /// Returns `None` if no file is configured.
    pub(super) fn load(config: &ServerConfig) -> Option<LimitsFile> {
        let (path, data_dir) = (config.limits_file.clone()?, &config.dirs.data_dir);
        let (content, saved_path) =
            (limits_file::read(&path), data_dir.join(limits_file::SAVED_NAME));
        let limits = Arc::new(ClientLimits::new(limits_file::saved_rules(data_dir)));
        let file =
            LimitsFile { limits, path, saved_path, last_read: content.clone(), handled: content };
        if file.apply() {
            file.log_loaded();
        }
        Some(file)
    }

    fn rule_count(&self) -> usize {
        self.limits.table.lock().rules().len()
    }

    /// Starts the thread that reloads the file. Shutdown does not wait for it.
    pub(super) fn spawn_reloader(
        mut self,
        driver: &Arc<Driver>,
        mut stage: watch::Receiver<Stage>,
    ) -> io::Result<()> {
        // A strong reference would keep the data directory locked after the server has stopped.
        let (runtime, driver) = (single_threaded()?, Arc::downgrade(driver));
        let reloading = async move {
            while tokio::time::timeout(POLL_INTERVAL, closing(&mut stage)).await.is_err() {
                if self.reload()
                    && let Some(driver) = driver.upgrade()
                {
                    let clients: Vec<_> = driver.lock().clients.values().cloned().collect();
                    clients.iter().for_each(|client| client.waker.wake());
                    self.log_loaded();
                }
            }
        };
        thread::Builder::new()
            .name("limits".into())
            .spawn(move || runtime.block_on(reloading))
            .map(drop)
    }

    fn log_loaded(&self) {
        tracing::info!(rules = self.rule_count(), path = %self.path.display(), "loaded client limits");
    }

    /// Reads the file. Returns true if new rules are in force.
    fn reload(&mut self) -> bool {
        let before = std::mem::replace(&mut self.last_read, limits_file::read(&self.path));
        if self.last_read != before || self.last_read == self.handled {
            return false;
        }
        self.handled = before;
        self.apply()
    }

    /// Puts the handled content in force, and returns true, if it is valid.
    fn apply(&self) -> bool {
        let path = self.path.display();
        let result = self.handled.clone().and_then(|bytes| {
            self.limits.replace(limits_file::parse_replacement(&bytes, self.rule_count())?);
            if let Err(error) = self.save(&bytes) {
                tracing::warn!(path = %self.saved_path.display(), %error, "cannot save the client limits");
            }
            Ok(())
        });
        *self.limits.file_error.lock() = result.clone().err();
        if let Err(error) = &result {
            tracing::error!(%path, %error, rules = self.rule_count(), "invalid limits file; the previous rules stay in force");
        }
        result.is_ok()
    }

    fn save(&self, bytes: &[u8]) -> io::Result<()> {
        if limits_file::read(&self.saved_path).is_ok_and(|saved| saved == bytes) {
            return Ok(());
        }
        platform::file::replace(&self.saved_path, 0o644, bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_a_complete_and_valid_file_replaces_the_rules() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("limits.conf");
        let mut config = ServerConfig::with_defaults(None, 0, folder.path().into());
        config.limits_file = Some(path.clone());
        fs::write(&path, "a watches=5").unwrap();
        let mut file = LimitsFile::load(&config).unwrap();
        for (text, reads, watches, is_valid) in [
            (Some("a watches=1"), 1, Some(5), true),
            (Some("a watches=100"), 2, Some(100), true),
            (Some(""), 2, Some(100), false),
            (Some("a watches=7\nb wat"), 2, Some(100), false),
            (None, 2, Some(100), false),
            (Some("a watches=100"), 2, Some(100), true),
            (Some("# none"), 2, None, true),
        ] {
            text.map_or_else(|| fs::remove_file(&path), |text| fs::write(&path, text)).unwrap();
            for _ in 0..reads {
                file.reload();
            }
            let restarted = (reads == 2).then(|| LimitsFile::load(&config).unwrap());
            for LimitsFile { limits, .. } in restarted.iter().chain([&file]) {
                let in_force = limits.table.lock().rules().first().and_then(|it| it.rule.watches);
                assert_eq!(
                    (in_force, limits.file_error.lock().is_none()),
                    (watches, is_valid),
                    "{text:?}"
                );
            }
        }
    }
}
