//! Whom a running member lists, and how many servers it syncs.

use rookeeper_client::Member;

use super::{Inspector, Mode, Row};

/// What one member says about the other servers. It is empty if the member does not serve.
#[derive(Default)]
pub struct Roster {
    /// Its `server.N` lines. Empty if they cannot be read, as with ZooKeeper 3.4.
    pub members: Vec<Member>,
    /// The number of its learners, if it tells. Apache ZooKeeper does only in `mntr`.
    pub learners: Option<usize>,
}

impl Inspector {
    /// Asks the member of a surveyed row for its roster.
    pub async fn read_roster(&self, row: &Row) -> Roster {
        let Some(server) = row.server.as_ref().filter(|_| row.srvr.mode.is_member()) else {
            return Roster::default();
        };

        let learners = if row.report.has_checks {
            Some(row.report.followers.len() + row.report.observers.len())
        } else {
            let mntr = self.mntr(server).await.ok();
            let count = mntr.and_then(|mntr| match row.srvr.mode {
                // Before 3.6, the second name counted all learners.
                Mode::Leader => mntr.get("zk_learners").or_else(|| mntr.get("zk_followers")),
                _ => mntr.get("zk_synced_observers"),
            });
            count.and_then(|count| usize::try_from(count).ok())
        };
        Roster { members: self.read_list(server).await, learners }
    }
}
