//! Loads the limits file, and reloads it when it changes. The last valid content is saved,
//! for a start with an invalid file.
//!
//! A thread compares the file's content at intervals. Unlike times and notifications, that detects
//! every kind of replacement, such as the swap of a symbolic link in a Kubernetes volume.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::{LimitsPlace, ServerConfig, limits_file};
use crate::driver::Driver;
use crate::net::client_limits::ClientLimits;
use crate::runtime::Stage;

/// A change takes effect once two consecutive reads agree, so that a writer can finish.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The result of [`LimitsPlace::read`].
type Content = Result<Option<Vec<u8>>, String>;

pub(super) struct LimitsFile {
    pub(super) limits: Arc<ClientLimits>,
    place: LimitsPlace,
    last_read: Content,
    /// The content that was last applied or rejected.
    handled: Content,
}

impl LimitsFile {
    pub(super) fn load(config: &ServerConfig) -> LimitsFile {
        let place = LimitsPlace::new(config, platform::host::effective_uid());
        let content = place.read();
        let limits = Arc::new(ClientLimits::new(place.saved_rules()));
        let file = LimitsFile { limits, place, last_read: content.clone(), handled: content };
        if file.apply() && file.handled != Ok(None) {
            file.log_loaded();
        }
        file
    }

    fn rule_count(&self) -> usize {
        self.limits.table.lock().rules().len()
    }

    /// Starts the thread that reloads the file. Shutdown does not wait for it.
    pub(super) fn spawn_reloader(
        mut self,
        driver: &Arc<Driver>,
        stage: watch::Receiver<Stage>,
    ) -> io::Result<()> {
        // A strong reference would keep the data directory locked after the server has stopped.
        let driver = Arc::downgrade(driver);

        let reload_until_closing = move || {
            loop {
                thread::sleep(POLL_INTERVAL);
                let is_dropped = stage.has_changed().is_err();
                if is_dropped || *stage.borrow() >= Stage::Closing {
                    return;
                }

                if self.reload()
                    && let Some(driver) = driver.upgrade()
                {
                    let clients: Vec<_> = driver.lock().clients.values().cloned().collect();
                    clients.iter().for_each(|client| client.waker.wake());
                    self.log_loaded();
                }
            }
        };

        thread::Builder::new().name("limits".into()).spawn(reload_until_closing).map(drop)
    }

    fn log_loaded(&self) {
        let path = self.place.path.display();
        tracing::info!(rules = self.rule_count(), %path, "loaded client limits");
    }

    /// Reads the file. Returns true if new rules are in force.
    fn reload(&mut self) -> bool {
        let before = std::mem::replace(&mut self.last_read, self.place.read());
        if self.last_read != before || self.last_read == self.handled {
            return false;
        }
        self.handled = before;
        self.apply()
    }

    /// Puts the handled content in force, and returns true, if it is valid.
    fn apply(&self) -> bool {
        let path = self.place.path.display();
        let result = self.handled.clone().and_then(|bytes| {
            let rules =
                bytes.as_ref().map(|it| limits_file::parse_replacement(it, self.rule_count()));
            self.limits.replace(rules.transpose()?.unwrap_or_default());
            if let Err(error) = self.save(bytes) {
                let path = self.place.saved_path.display();
                tracing::warn!(%path, %error, "cannot save the client limits");
            }
            Ok(())
        });

        *self.limits.file_error.lock() = result.clone().err();
        if let Err(error) = &result {
            let rules = self.rule_count();
            if rules == 0 {
                tracing::error!(%path, %error, rules, "invalid limits file; no rules are in force");
            } else {
                tracing::error!(%path, %error, rules, "invalid limits file; the previous rules stay in force");
            }
        }
        result.is_ok()
    }

    fn save(&self, content: Option<Vec<u8>>) -> io::Result<()> {
        match content {
            _ if self.place.saved() == content => Ok(()),
            Some(bytes) => platform::file::replace(&self.place.saved_path, 0o640, &bytes),
            None => std::fs::remove_file(&self.place.saved_path),
        }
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
        let mut file = LimitsFile::load(&config);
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
            let restarted = (reads == 2).then(|| LimitsFile::load(&config));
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

    #[test]
    #[cfg(unix)]
    fn the_group_may_write_the_file_and_its_copy_but_others_may_not() {
        let folder = tempfile::tempdir().unwrap();
        let config = ServerConfig::with_defaults(None, 0, folder.path().into());
        let place = LimitsFile::load(&config).place;

        for (file_mode, copy_mode, rules) in
            [(0o664, 0o666, 1), (0o666, 0o664, 1), (0o666, 0o666, 0)]
        {
            for (path, mode) in [(&place.path, file_mode), (&place.saved_path, copy_mode)] {
                fs::write(path, "a watches=5").unwrap();
                platform::file::set_mode(&fs::File::open(path).unwrap(), mode).unwrap();
            }
            assert_eq!(LimitsFile::load(&config).rule_count(), rules);
        }
    }
}
