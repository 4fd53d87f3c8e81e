//! Who is cut off when a part of the memory is used up.

use node::WatchLock;

use super::Part;
use crate::client::Client;
use crate::hub::Hub;

impl Hub {
    /// Looks how much memory is used, and cuts off who takes too much of it. No lock may be held.
    pub(crate) fn see_to_memory(&self) {
        self.memory.measure();
        self.see_to_arrears();
        let hoarders = self.replica.read().watches.with(|it| it.hoarders(Part::AWAITED.bytes()));
        for conn in hoarders {
            let Some(client) = self.look().clients.get(&conn).cloned() else { continue };
            // In this order: it is shown nothing of which it was not told.
            cut_off(&client, "client watches too many paths that are not there");
            self.replica.read().watches.with(|watches| watches.remove_conn(conn));
        }
    }

    /// Where many are a little behind, those go who have been so for longest: whoever listens has caught up since. No lock may be held.
    pub(crate) fn see_to_arrears(&self) {
        let (arrears, bytes_max) = (&self.memory.arrears, Part::BEHIND.bytes());
        if arrears.bytes() <= bytes_max {
            return;
        }
        let clients: Vec<_> = self.look().clients.values().cloned().collect();
        let behind = clients.iter().filter_map(|it| Some((it.outbox.lock().behind_since()?, it)));
        let mut behind: Vec<_> = behind.collect();
        behind.sort_unstable_by_key(|(since, _)| *since);
        for (_, client) in behind.iter().take_while(|_| arrears.bytes() > bytes_max / 4 * 3) {
            cut_off(client, "client does not listen");
        }
    }
}

fn cut_off(client: &Client, why: &str) {
    tracing::warn!(peer = %client.peer, "{why}: cut off");
    client.outbox.lock().abort();
    client.waker.wake();
}
