//! Looks for evidence that the servers are not those whose history was read.
//!
//! Java and standalone servers have no ensemble id. But each znode has the zxid and the time of its
//! creation and of its data, and the history of its own ensemble shows those transactions.

use base::Zxid;
use command::{CommandError, CommandResult};
use rookeeper_client::{Client, MultiError};

use super::present::Present;
use super::{Past, UndoOptions};
use crate::PathContext;

/// Why there is no plan.
#[derive(Debug)]
pub enum PlanError {
    /// The history belongs to another ensemble, by this evidence.
    OtherEnsemble(String),
    /// Any other cause.
    Failed(CommandError),
}

impl From<CommandError> for PlanError {
    fn from(error: CommandError) -> PlanError {
        PlanError::Failed(error)
    }
}

impl From<PlanError> for CommandError {
    fn from(error: PlanError) -> CommandError {
        match error {
            PlanError::OtherEnsemble(evidence) => {
                CommandError::new(format!("the history belongs to another ensemble: {evidence}"))
            }
            PlanError::Failed(error) => error,
        }
    }
}

impl Past {
    /// Returns a zxid that the client's server has applied. On the history's own servers, it is not
    /// before the end of the history.
    pub(super) async fn catch_up(&self, client: &Client) -> CommandResult<Zxid> {
        client.sync(&self.root).await.for_path(&self.root)?;
        if self.end.is_none_or(|end| end.zxid <= client.last_zxid() || end.zxid.counter() == 0) {
            return Ok(client.last_zxid());
        }

        // A log also has the transactions that await their fsync, and `sync` need not wait for
        // those. A multi does, even one that changes nothing.
        match client.multi().check("/", -1).await {
            Err(MultiError::Part { .. }) => {}
            checked => checked.for_path("/").map(drop)?,
        }
        Ok(client.last_zxid())
    }

    /// Compares the end of a source that is up to date with a zxid which the servers had reached
    /// before it was read.
    #[must_use]
    pub fn lacks(&self, reached: Zxid) -> Option<String> {
        // The start of an epoch is no transaction.
        let end = self.end.filter(|end| end.zxid < reached && reached.counter() != 0)?;
        Some(format!("it ends at {end}, and the servers are at {reached}"))
    }

    /// Compares the history with the present, which the servers have at `zxid` or later. Before
    /// znodes are pruned, the ensemble id or one of them must also be known to the history.
    pub(super) fn contradicts(
        &self,
        present: &Present,
        zxid: Zxid,
        options: &UndoOptions,
    ) -> Option<String> {
        let end = self.end.unwrap_or(self.at);
        if end.zxid > zxid && end.zxid.counter() != 0 {
            return Some(format!("the servers are only at {zxid}, and have not reached {end}"));
        }

        let complete_to = if self.gaps.is_empty() { end } else { self.at };
        let mut has_match = options.has_same_id;
        let mut doubt = None;
        for (path, now) in present.znodes.iter().filter(|(_, it)| it.stat.czxid != Zxid::ZERO) {
            let then = self
                .znodes
                .get(path)
                .map(|it| [(it.stat.czxid, it.stat.ctime), (it.stat.mzxid, it.stat.mtime)]);
            let later = self.later.get(path);
            let stamps =
                [("creation", now.stat.czxid, now.ctime), ("data", now.stat.mzxid, now.mtime)];

            for (what, zxid, time_ms) in stamps {
                let evidence = || format!("it does not show the {what} of {path} at {zxid}");
                if then.iter().chain(later).any(|it| it.contains(&(zxid, time_ms))) {
                    has_match = true;
                } else if zxid <= complete_to.zxid {
                    return Some(evidence());
                } else if options.prunes || Some(time_ms) < complete_to.time_ms {
                    // An earlier time can also come from a leader whose clock is behind.
                    doubt.get_or_insert_with(evidence);
                }
            }
        }

        doubt.filter(|_| !has_match)
    }
}
