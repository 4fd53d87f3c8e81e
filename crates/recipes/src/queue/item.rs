//! A claimed queue item: acknowledgment, release and loss detection.

use std::future::Future;
use std::time::Duration;

use rookeeper_client::{
    Create, Delete, ErrorCode, MultiError, Node, RequestError, SessionEnd, Set, Zxid,
};

use crate::error::{At, Error};
use crate::internal::owned_node::OwnedNode;
use crate::sessions::{RETRY_TIMEOUT, SessionHandle};

/// Delay between attempts to acknowledge an item.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A claimed queue item. If it is dropped before [`done`](QueueItem::done), it becomes available
/// again.
#[derive(Debug)]
#[must_use = "dropping the item returns it to the queue"]
pub struct QueueItem {
    session: SessionHandle,
    item: String,
    /// The item's version, which is its number of claims including this one.
    version: i32,
    /// The number of deliveries including this one. It is `None` while the claim is in flight.
    pub(super) attempts: Option<u32>,
    /// The path of the claim znode, and the data that identifies this claim.
    claim: (String, String),
    items: Vec<Vec<u8>>,
    /// The zxid of the claim.
    pub(super) fencing_token: Zxid,
    is_done: bool,
}

impl QueueItem {
    pub(super) fn new(
        session: &SessionHandle,
        (item, version): (String, i32),
        claim: (String, String),
        items: Vec<Vec<u8>>,
    ) -> QueueItem {
        QueueItem {
            session: session.clone(),
            item,
            version,
            claim,
            items,
            fencing_token: Zxid::ZERO,
            attempts: None,
            is_done: false,
        }
    }

    pub(crate) fn session(&self) -> &SessionHandle {
        &self.session
    }

    /// Returns the payloads: one item, or all items of a batch.
    #[must_use]
    pub fn items(&self) -> &[Vec<u8>] {
        &self.items
    }

    /// Returns the path of the item's znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.item
    }

    /// Returns a token that is greater than that of every earlier claim. External resources can use
    /// it to reject earlier consumers.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.fencing_token
    }

    /// Returns how many times the item was taken, including this time.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.attempts.unwrap_or(1)
    }

    /// Waits until another consumer may have the item, because the session was lost, or the claim
    /// or the item was deleted.
    pub fn lost(&self) -> impl Future<Output = ()> + Send + use<> {
        let owned = |path: &String| OwnedNode { session: self.session.clone(), path: path.clone() };
        let claim = owned(&self.claim.0);
        let item = owned(&self.item);
        let claim_id = self.claim.1.clone();

        async move {
            tokio::select! {
                biased;
                () = claim.lost() => {}
                // The next consumer's claim has the same path.
                () = claim.watch_data(|data| data != claim_id.as_bytes()) => {}
                () = item.watch_data(|_| false) => {}
            }
        }
    }

    /// Acknowledges the item and removes it from the queue.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if the claim was lost, for example with the session, and another
    /// consumer may have the item. After [`RequestError::ConnectionLost`], the item may have been
    /// removed.
    pub async fn done(self) -> Result<(), Error> {
        self.done_with(&[], &[]).await
    }

    /// Removes the item, and applies `sets` and `creates` in the same transaction.
    pub(crate) async fn done_with(
        mut self,
        sets: &[Set<'_>],
        creates: &[Create<'_>],
    ) -> Result<(), Error> {
        let client = &self.session.client;
        let claim = &self.claim.0;
        let delete = Delete::new(&self.item).version(self.version);

        let mut may_be_done = false;
        let runtime = client.runtime();
        let start = runtime.now();
        loop {
            let multi = client.multi().delete(delete).delete(Delete::new(claim));
            let multi = sets.iter().fold(multi, |multi, set| multi.set(*set));
            match creates.iter().fold(multi, |multi, create| multi.create(*create)).await {
                Ok(_) => break,
                Err(MultiError::Part { .. }) if may_be_done && !self.exists().await? => break,
                Err(error)
                    if is_lost(&error)
                        && (!may_be_done || matches!(error, MultiError::Part { .. })) =>
                {
                    return Err(Error::Lost { path: self.item.clone() });
                }
                // Limit the retries: an oversized request also appears as a connection loss, every
                // time.
                Err(MultiError::Failed(failure))
                    if failure.is_transient() && runtime.now() - start < RETRY_TIMEOUT =>
                {
                    may_be_done = true;
                    self.session.sleep(RETRY_DELAY).await;
                }
                Err(_) if may_be_done => return Err(RequestError::ConnectionLost).at(&self.item),
                Err(error) => return Err(error).at(&self.item),
            }
        }

        self.is_done = true;
        Ok(())
    }

    /// Sets the data at `path`, provided that no other consumer has claimed the item.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another consumer has.
    pub(crate) async fn write(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        let client = &self.session.client;
        let write = || client.multi().check(&self.item, self.version).set(Set::new(path, data));
        match self.session.with_retry(write).await {
            Err(error) if is_lost(&error) => Err(Error::Lost { path: self.item.clone() }),
            written => written.at(path).map(drop),
        }
    }

    /// Returns true if the item is still in the queue, claimed or not.
    pub(crate) async fn exists(&self) -> Result<bool, Error> {
        Ok(self.session.sync_and_get(&self.item).await?.is_some())
    }
}

/// Returns true if the claim was lost: the item or claim changed, or the session expired.
fn is_lost(error: &MultiError) -> bool {
    match error {
        MultiError::Part { code, .. } => matches!(code, ErrorCode::NoNode | ErrorCode::BadVersion),
        MultiError::Failed(failure) => {
            matches!(failure, RequestError::SessionOver(SessionEnd::Expired))
        }
        _ => false,
    }
}

impl Drop for QueueItem {
    fn drop(&mut self) {
        if self.is_done {
            return;
        }
        // Check the data first: another consumer may soon have a claim at this path.
        let (path, claim_id) = std::mem::take(&mut self.claim);
        let is_own = move |node: &Node| node.data == claim_id.as_bytes();
        if self.attempts.is_some() {
            return self.session.delete_in_background(&path, is_own);
        }

        // The claim stays until its delivery is taken back, so that the next consumer counts right.
        let session = self.session.clone();
        let item = std::mem::take(&mut self.item);
        self.session.client.runtime().spawn(Box::pin(async move {
            if let Ok(Some(claim)) = session.sync_and_get(&path).await
                && is_own(&claim)
                && let Err(error) = discount_delivery(&session, &item).await
            {
                tracing::warn!(%error, "a canceled take may count as a delivery");
            }
            session.delete_in_background(&path, is_own);
        }));
    }
}

/// Increments the item's ACL version. The expected version keeps a retry from counting twice.
async fn discount_delivery(session: &SessionHandle, item: &str) -> Result<(), Error> {
    let client = &session.client;
    let (acl, stat) = session.with_retry(|| client.acl(item)).await.at(item)?;
    session
        .with_retry(|| client.set_acl(item, &acl).version(stat.aversion))
        .await
        .at(item)
        .map(drop)
}
