//! The authenticators that were accepted and are still within the clock skew.
//!
//! A full cache forgets the first entry to expire of the principal that holds the most. From then
//! on it rejects every authenticator of that principal that expires no later.
//!
//! # Invariants
//! - No replay is accepted.
//! - A principal loses an entry only while no other holds more, so a flood harms only its sender.
//! - A principal's last entry is never forgotten, so `capacity` also bounds the principals.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use super::basics::Principal;
use crate::{Result, bail};

/// The hash of a principal. Two with the same hash merely have one share.
type Owner = u64;

pub(crate) struct ReplayCache {
    /// Owner, expiry in Unix seconds, and MAC.
    seen: BTreeSet<(Owner, u64, [u8; 12])>,
    shares: BTreeMap<Owner, Share>,
    capacity: usize,
    /// When expired entries were last removed, in Unix seconds.
    swept: u64,
}

/// One principal's part of the cache.
#[derive(Default)]
struct Share {
    entries: usize,
    /// The latest expiry of an entry that was forgotten early.
    forgotten_until: u64,
}

impl ReplayCache {
    pub(crate) const fn new(capacity: usize) -> Self {
        Self { seen: BTreeSet::new(), shares: BTreeMap::new(), capacity, swept: 0 }
    }

    /// Records an authenticator, or returns an error if it may be a replay.
    pub(crate) fn insert(
        &mut self,
        client: &Principal,
        expiry: u64,
        mac: [u8; 12],
        now: u64,
    ) -> Result<()> {
        if self.swept != now {
            self.remove_expired(now);
        }

        let owner = owner_of(client);
        if self.shares.len() >= self.capacity && !self.shares.contains_key(&owner) {
            bail!("the replay cache is full; too many principals log in within clockskew");
        }

        let share = self.shares.entry(owner).or_default();
        if expiry <= share.forgotten_until {
            bail!("this principal has filled the replay cache with newer authenticators");
        }
        if !self.seen.insert((owner, expiry, mac)) {
            bail!("the authenticator is a replay");
        }

        share.entries += 1;
        if self.seen.len() > self.capacity {
            self.shrink_largest_share();
        }
        Ok(())
    }

    fn remove_expired(&mut self, now: u64) {
        self.swept = now;
        self.seen.retain(|(owner, expiry, _)| {
            let is_expired = *expiry < now;
            if is_expired && let Some(share) = self.shares.get_mut(owner) {
                share.entries -= 1;
            }
            !is_expired
        });
        self.shares.retain(|_, share| share.entries > 0);
    }

    fn shrink_largest_share(&mut self) {
        if let Some((&owner, share)) = self.shares.iter_mut().max_by_key(|(_, it)| it.entries)
            && let Some(&first) = self.seen.range((owner, 0, [0; 12])..).next()
        {
            self.seen.remove(&first);
            *share = Share { entries: share.entries - 1, forgotten_until: first.1 };
        }
    }
}

/// Ignores case, because Active Directory issues tickets for every spelling of a name.
fn owner_of(client: &Principal) -> Owner {
    let mut hasher = DefaultHasher::new();
    client.to_string().to_lowercase().hash(&mut hasher);
    hasher.finish()
}
