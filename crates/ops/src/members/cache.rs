//! Keeps the list of members current for a live view.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::{Inspector, Members, Seeds};

/// How often the members are looked up, and how often while that has not succeeded.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(30);
const DISCOVERY_RETRY: Duration = Duration::from_secs(3);

/// The members, and when to look them up again.
#[derive(Default)]
pub struct MemberCache(RefCell<Option<(Rc<Members>, Instant)>>);

impl MemberCache {
    /// The result of the last lookup, however old. This asks no server.
    #[must_use]
    pub fn last_found(&self) -> Option<Rc<Members>> {
        self.0.borrow().as_ref().map(|(members, _)| members.clone())
    }

    /// Returns the members. The last complete list stays in use while the ensemble has no quorum.
    pub async fn get(&self, inspector: &Inspector, seeds: &Seeds) -> Rc<Members> {
        let known = self.0.borrow().clone();
        if let Some((members, due)) = &known
            && Instant::now() < *due
        {
            return members.clone();
        }

        let found = inspector.discover(seeds.get().await).await;
        let members = match known {
            Some((members, _)) if members.is_complete && !found.is_complete => members,
            _ => Rc::new(found),
        };

        let interval = if members.is_complete { DISCOVERY_INTERVAL } else { DISCOVERY_RETRY };
        self.0.replace(Some((members.clone(), Instant::now() + interval)));
        members
    }
}
