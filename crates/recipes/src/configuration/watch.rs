//! Follows an application's settings.
//!
//! Caches only signal that something has changed. The settings are then loaded as a whole, because
//! a cache does not show the writes of one transaction together.

use std::time::Duration;

use futures_util::future::select_all;
use rookeeper_client::Transient;

use super::{Configuration, Settings};
use crate::cache::{Cache, Changes};
use crate::error::Error;
use crate::internal::sequence::{Sequence, Source, impl_stream};

/// Delay before the next load, after an error and while settings come from the cache file.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A stream of the settings, which yields whenever they change.
///
/// A canceled wait loses neither a change nor the progress of a load.
#[derive(Debug)]
#[must_use = "streams do nothing unless polled"]
pub struct SettingsWatch {
    items: Sequence<Result<Settings, Error>>,
}

impl SettingsWatch {
    pub(super) fn new(configuration: Configuration) -> SettingsWatch {
        let contexts = configuration.contexts();
        let caches = contexts.iter().map(|it| Cache::tree(&configuration.sessions, it)).collect();
        let follower = Follower { configuration, caches, next_load: NextLoad::Now, last: None };
        SettingsWatch { items: Sequence::new(follower) }
    }

    /// Returns the current settings on the first call, and waits for a change on later calls.
    /// Returns `None` once the client is closed.
    ///
    /// # Errors
    /// Returns an error if the first settings cannot be read, or later ones for a reason that
    /// retrying alone does not cure. The next call tries again.
    pub async fn next(&mut self) -> Result<Option<Settings>, Error> {
        self.items.next().await.transpose()
    }
}

impl_stream!(SettingsWatch, Result<Settings, Error>);

struct Follower {
    configuration: Configuration,
    caches: Vec<Cache>,
    next_load: NextLoad,
    last: Option<Settings>,
}

/// When the settings are loaded next.
enum NextLoad {
    Now,
    AfterDelay,
    /// These listeners report the changes since the last load began.
    AfterChange(Vec<Changes>),
    Never,
}

impl Source for Follower {
    type Item = Result<Settings, Error>;

    async fn next_item(&mut self) -> Option<Self::Item> {
        loop {
            self.wait_until_load_is_due().await?;

            // The load covers all earlier changes, however many there are.
            let changes = self.caches.iter().map(Cache::later_changes).collect();
            let loaded = self.configuration.load().await;
            self.next_load = match &loaded {
                Ok(settings) if !settings.is_stale => NextLoad::AfterChange(changes),
                Err(error) if error.is_final() => NextLoad::Never,
                Ok(_) | Err(_) => NextLoad::AfterDelay,
            };

            match loaded {
                Ok(settings) if self.is_reported(&settings) => {}
                Ok(settings) => return Some(Ok(self.last.insert(settings).clone())),
                Err(error) if error.is_closed() => return None,
                Err(error) if error.is_transient() && self.last.is_some() => {
                    tracing::info!(%error, "cannot reload the settings; retrying");
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl Follower {
    /// Returns `None` if no load can succeed any more.
    async fn wait_until_load_is_due(&mut self) -> Option<()> {
        match &mut self.next_load {
            NextLoad::Now => {}
            NextLoad::AfterDelay => self.configuration.sessions.current().sleep(RETRY_DELAY).await,
            NextLoad::AfterChange(changes) => {
                // If a cache has stopped or failed instead, the load reports the reason.
                select_all(changes.iter_mut().map(|changes| Box::pin(changes.next()))).await;

                // A cache that is still filling reports each key as a change.
                for cache in &self.caches {
                    let _ = cache.wait_until_complete().await;
                }
            }
            NextLoad::Never => return None,
        }
        Some(())
    }

    /// Returns true if the last settings had the same values. Their version may differ.
    fn is_reported(&self, now: &Settings) -> bool {
        let last = self.last.as_ref();
        last.is_some_and(|last| last.values == now.values && last.is_stale == now.is_stale)
    }
}
