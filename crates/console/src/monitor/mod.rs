//! Samples the members of an ensemble, with or without a tab, and remembers the last 24 hours.
//!
//! - `reader`: asks one member for a `Reading`.
//! - `store`: turns readings into `series` and `events`. It has no clock and does no I/O.
//!
//! # Invariants
//! - A sample uses only `srvr` and `mntr`. Finding members needs `conf` or a session, so it is left
//!   to the requests of tabs, and a sample uses what those have found.
//! - The console's own server is read without a connection.

mod events;
mod reader;
mod reading;
mod series;
mod store;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use ops::members::{Inspector, MemberCache, Members, Seeds};
use rookeeper_client::Server;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

pub(crate) use self::reader::Demand;
use self::reader::Reader;
pub(crate) use self::reading::Reading;
pub(crate) use self::series::RETENTION_MS;
use self::store::{Now, Store};
use crate::host::HostStatus;

/// The time between two samples while no tab asks for more.
const INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Monitor {
    reader: Reader,
    seeds: Seeds,
    members: Rc<MemberCache>,
    /// The console's own server, which is then the only seed.
    host: Option<Box<dyn HostStatus>>,
    store: RefCell<Store>,
    /// When the next sample is due. It is locked during a sample, which keeps them in order.
    due: Mutex<Instant>,
    started: Instant,
}

impl Monitor {
    pub(crate) fn new(
        inspector: Inspector,
        seeds: Seeds,
        members: Rc<MemberCache>,
        host: Option<Box<dyn HostStatus>>,
    ) -> Monitor {
        Monitor {
            reader: Reader::new(inspector),
            seeds,
            members,
            host,
            store: RefCell::new(Store::new(wall_ms())),
            due: Mutex::new(Instant::now()),
            started: Instant::now(),
        }
    }

    /// Takes a sample whenever no tab has caused one for [`INTERVAL`].
    pub(crate) async fn run(self: Rc<Self>) {
        loop {
            let due = *self.due.lock().await;
            if Instant::now() < due {
                sleep_until(due).await;
            } else {
                self.sample(Demand::Background).await;
            }
        }
    }

    /// Reads all members, and records the result.
    pub(crate) async fn sample(&self, demand: Demand) -> Vec<Reading> {
        let mut due = self.due.lock().await;
        let members = self.list_members().await;

        *due = Instant::now() + INTERVAL;
        let now = self.now();
        let read = |(id, server)| self.read(id, server, demand);
        let readings = join_all(members.addresses().map(read)).await;
        self.reader.retain(&members);

        let mut store = self.store.borrow_mut();
        for (alias, server) in members.aliases() {
            store.rename(&alias.to_string(), &server.to_string());
        }
        store.record(now, &readings);
        readings
    }

    /// Reads one member, and records nothing.
    pub(crate) async fn read(&self, id: Option<i64>, server: &Server, demand: Demand) -> Reading {
        let mut reading = match &self.host {
            Some(host) if self.seeds.get().await.contains(server) => {
                Reader::parse_own(server, host.usage().as_deref())
            }
            _ => self.reader.read(server, demand).await,
        };
        reading.name.id = id;
        reading
    }

    /// The members that are known without asking any server.
    async fn list_members(&self) -> Rc<Members> {
        let seeds = self.seeds.get().await;
        let found = self.members.last_found();

        let membership = self.host.as_ref().and_then(|host| host.membership());
        let Some(((id, list), own)) = membership.zip(seeds.first()) else {
            return found.unwrap_or_else(|| Rc::new(Members::named(seeds)));
        };

        // A tab has checked the guessed ports, but a reconfiguration may have come since.
        let current = found.filter(|found| found.has_list(&list));
        current.unwrap_or_else(|| Rc::new(Members::listed(&list, id, own)))
    }

    /// Takes in whether a comparison has found that a member's tree differs.
    pub(crate) fn record_divergence(&self, address: &str, is_diverged: bool) {
        self.store.borrow_mut().record_divergence(wall_ms(), address, is_diverged);
    }

    /// The series of the last `range_ms`, and the events.
    pub(crate) fn describe(&self, range_ms: i64) -> Value {
        self.store.borrow().describe(wall_ms(), range_ms)
    }

    fn now(&self) -> Now {
        Now { mono_ms: whole_ms(self.started.elapsed()), wall_ms: wall_ms() }
    }
}

/// Milliseconds since 1970.
pub(crate) fn wall_ms() -> i64 {
    whole_ms(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

fn whole_ms(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
