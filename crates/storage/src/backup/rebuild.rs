//! Builds the tree of a backup from streams, up to a zxid or a time.

use std::io::{self, Read};
use std::path::Path;

use base::Zxid;
use tree::{Replayed, Tree};

use super::stream::LogStream;
use crate::error::Error;
use crate::file_name::Compression;
use crate::snapshot::{SnapshotFile, load_snapshot_stream};

/// Where a restore stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestorePoint {
    /// After the last transaction.
    End,
    /// After this transaction.
    Zxid(Zxid),
    /// Before the first transaction with a later time, in milliseconds since 1970.
    Time(i64),
}

/// A tree that is being built from a snapshot and its logs.
pub struct Rebuild {
    /// The tree as of the last applied transaction.
    pub tree: Tree,
    /// The highest zxid of which the snapshot shows an effect. The tree is exact from there on.
    pub exact_from: Zxid,
    /// The time of the snapshot's last change to a znode, in milliseconds since 1970. `None` if
    /// that may have been a deletion or a new ACL, whose times are not kept.
    pub changed_ms: Option<i64>,
    /// False if the last recorded digest differs from the tree's.
    pub matches_digest: bool,
    missing_acls: Vec<String>,
    log: LogStream,
    point: RestorePoint,
    has_stopped: bool,
}

impl Rebuild {
    /// Loads the snapshot with this zxid. `name` stands for the stream in errors.
    ///
    /// # Errors
    /// Returns an error if the stream fails or is damaged.
    pub fn from_snapshot(
        input: impl Read + Send,
        name: &Path,
        (zxid, compression): (Zxid, Compression),
        point: RestorePoint,
    ) -> Result<Rebuild, Error> {
        let origin = SnapshotFile { path: name.to_owned(), zxid, compression, bytes: 0 };

        // The hash seed is fixed, so that each member writes the same snapshot.
        let mut loaded = load_snapshot_stream(input, &origin, tree::Options::default())?;

        let changes = LastChanges::find(&mut loaded.tree);
        let digest_zxid = loaded.digest.map_or(zxid, |(at, _)| at);
        let exact_from = zxid.max(digest_zxid).max(changes.zxid);

        let matches_digest = loaded.digest.is_none_or(|(_, sum)| sum == loaded.tree.digest())
            || !loaded.tree.has_portable_digest();

        Ok(Rebuild {
            changed_ms: changes.time_ms(exact_from),
            matches_digest,
            tree: loaded.tree,
            exact_from,
            missing_acls: loaded.missing_acls,
            log: LogStream::after(zxid),
            point,
            has_stopped: false,
        })
    }

    /// Reads the next log, which has no padding. Entries after the restore point are only checked.
    ///
    /// # Errors
    /// Returns an error if the stream fails, is damaged, or does not continue the earlier ones.
    pub fn replay(&mut self, input: impl Read) -> io::Result<()> {
        let mut log = self.log;
        log.read(input, &mut |entry| self.apply(entry))?;
        self.log = log;
        Ok(())
    }

    fn apply(&mut self, entry: &wire::LogEntry<'_>) {
        self.has_stopped |= match self.point {
            RestorePoint::End => false,
            RestorePoint::Zxid(zxid) => entry.header.zxid > zxid,
            RestorePoint::Time(time_ms) => entry.header.time_ms > time_ms,
        };

        if !self.has_stopped {
            // A digest covers the whole tree, so only the last comparison counts.
            self.matches_digest = self.tree.replay(entry) == Replayed::Applied;
        }
    }

    /// The last transaction that was read, whether applied or not.
    #[must_use]
    pub fn last_read(&self) -> Zxid {
        self.log.last()
    }

    /// The znodes that deny all access, because neither snapshot nor log has their ACL.
    pub fn lost_acls(&self) -> impl Iterator<Item = &str> {
        let is_closed = |path: &&str| {
            self.tree.node(path).is_some_and(|node| node.acl()[..] == tree::deny_all_acl())
        };
        self.missing_acls.iter().map(String::as_str).filter(is_closed)
    }
}

/// What the znodes of a tree show of its last changes.
struct LastChanges {
    /// The last change of any kind that has left its zxid in a znode.
    zxid: Zxid,
    /// The last change that has also left its time, and that time.
    timed: (Zxid, i64),
    has_set_acl: bool,
}

impl LastChanges {
    fn find(tree: &mut Tree) -> LastChanges {
        let mut last = LastChanges { zxid: Zxid::ZERO, timed: (Zxid::ZERO, 0), has_set_acl: false };

        let mut view = tree.view();
        view.visit(tree, |node| {
            // The configuration node carries a version that need not be a zxid of this log.
            if node.path != "/zookeeper/config" {
                last.zxid = last.zxid.max(node.stat.mzxid).max(node.stat.pzxid);
                last.timed = last.timed.max((node.stat.mzxid, node.stat.mtime));
                last.has_set_acl |= node.stat.aversion > 0;
            }
            true
        });
        drop(tree.end_view(&view));

        last
    }

    /// The time of the last change in a tree that is exact from `exact_from`, if it is known.
    fn time_ms(&self, exact_from: Zxid) -> Option<i64> {
        let (zxid, time_ms) = self.timed;

        // A new ACL leaves no zxid in its znode, so it may be later than all other changes.
        let is_last = zxid == exact_from || zxid == self.zxid && !self.has_set_acl;
        (is_last && zxid > Zxid::ZERO).then_some(time_ms)
    }
}
