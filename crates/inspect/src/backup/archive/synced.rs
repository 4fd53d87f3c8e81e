//! How far an ensemble has committed, and whether the files of a member reach that far.

use base::{SessionId, Zxid};
use storage::BackupFiles;

use super::installation::{Installation, Members};
use crate::Result;

/// The result of a `sync`, whose session stays open until the data is selected.
pub struct Synced {
    /// The server's address, for messages.
    pub server: String,
    /// A committed zxid that the archive must reach.
    pub zxid: Zxid,
    /// The session. Only the data of the same installation can show it.
    pub session: Option<SessionId>,
    /// The members that the server lists, if they can be read.
    pub members: Option<Members>,
}

impl Synced {
    /// True if the files reach the synced zxid. The start of an epoch names no transaction.
    pub fn is_in(&self, selected: &BackupFiles) -> bool {
        selected.range.last >= self.zxid
            || self.zxid.counter() == 0 && selected.epoch >= self.zxid.epoch()
    }

    /// True if the server cannot be of the installation `origin`. A missing session proves that
    /// only for a standalone server, because members do not log local sessions.
    pub fn is_foreign(&self, selected: &BackupFiles, origin: &Installation) -> bool {
        !selected.has_session
            && match (&self.members, &origin.members) {
                (Some(theirs), Some(ours)) => !theirs.overlaps(ours),
                (Some(one), None) | (None, Some(one)) => one.is_standalone(),
                (None, None) => false,
            }
    }

    /// Fails if the files lag behind the server, or belong to another installation.
    pub fn check(&self, selected: &BackupFiles, origin: &Installation, remedy: &str) -> Result<()> {
        let Synced { server, zxid, .. } = self;
        if self.is_foreign(selected, origin) {
            return Err(format!(
                "mismatch: the server {} belongs to another installation than the source \
                 ({origin}); correct --server or ROOKEEPER_SERVER, or pass --no-sync",
                self.describe()
            ));
        }
        if !self.is_in(selected) {
            return Err(format!(
                "the source ({origin}) ends at {}, but {server} has committed {zxid}, so the \
                 source lags or belongs to another installation; {remedy}",
                selected.range.last
            ));
        }
        Ok(())
    }

    fn describe(&self) -> String {
        let members = self.members.as_ref().map_or_else(|| "unknown".into(), Members::to_string);
        format!("{} (members {members})", self.server)
    }

    /// For files that reach the synced zxid, but do not show the session.
    pub fn describe_doubt(&self, origin: &Installation) -> String {
        let level =
            if self.members.is_some() && origin.members.is_some() { "note" } else { "warning" };
        format!(
            "{level}: the data does not show the session on {}; unless that server has local \
             sessions, it belongs to another installation",
            self.describe()
        )
    }
}
