//! Keeps the list of members current for a live view.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::{Inspector, Members, Seeds};

/// How often the members are looked up, and how often while that has not succeeded.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(30);
const DISCOVERY_RETRY: Duration = Duration::from_secs(3);

/// The members, and when they were looked up.
#[derive(Default)]
pub struct MemberCache {
    found: RefCell<Option<(Rc<Members>, Instant)>>,
    is_in_doubt: Cell<bool>,
}

impl MemberCache {
    /// The result of the last lookup, however old. This asks no server.
    #[must_use]
    pub fn last_found(&self) -> Option<Rc<Members>> {
        self.found.borrow().as_ref().map(|(members, _)| members.clone())
    }

    /// Makes the next lookup as early as after a failed one.
    pub fn expire_soon(&self) {
        self.is_in_doubt.set(true);
    }

    /// Returns the members. The last complete list stays in use while the ensemble has no quorum.
    pub async fn get(&self, inspector: &Inspector, seeds: &Seeds) -> Rc<Members> {
        let known = self.found.borrow().clone();
        if let Some((members, looked_up)) = &known {
            let is_certain = members.is_complete && !self.is_in_doubt.get();
            if looked_up.elapsed() < if is_certain { DISCOVERY_INTERVAL } else { DISCOVERY_RETRY } {
                return members.clone();
            }
        }

        // A view can outlive the servers that it was started with.
        let known = known.map(|(members, _)| members).filter(|members| members.is_complete);
        let mut found = inspector.discover(seeds.get().await).await;
        if let Some(known) = known.as_ref().filter(|_| !found.is_complete) {
            found = inspector.discover(known.addresses().map(|it| it.1.clone()).collect()).await;
        }
        inspector.forget_removed(&mut found).await;

        let members = known.filter(|_| !found.is_complete).unwrap_or_else(|| Rc::new(found));
        self.found.replace(Some((members.clone(), Instant::now())));
        self.is_in_doubt.set(false);
        members
    }
}
