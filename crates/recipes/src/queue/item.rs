use std::future::Future;
use std::time::Duration;

use rookeeper_client::{
    Create, Delete, ErrorCode, MultiError, RequestError, SessionEnd, Set, Zxid,
};

use crate::error::{At, Error};
use crate::owned_node::OwnedNode;
use crate::sessions::{RETRY_TIMEOUT, SessionHandle};

/// Between two attempts to say that something is done.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// An item that was taken. Dropped before it is [`done`](Taken::done), it is there again for others.
#[derive(Debug)]
#[must_use = "what is dropped is there again for others"]
pub struct QueueItem {
    session: SessionHandle,
    item: String,
    /// How often it was taken, this time included.
    version: i32,
    /// The znode that says who has it, and what it holds if this is the one.
    claim: (String, String),
    items: Vec<Vec<u8>>,
    /// The transaction that has made it this one's.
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
            is_done: false,
        }
    }

    pub(crate) fn session(&self) -> &SessionHandle {
        &self.session
    }

    /// What it holds: one item, or several that were put together.
    #[must_use]
    pub fn items(&self) -> &[Vec<u8>] {
        &self.items
    }

    /// Its znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.item
    }

    /// Greater than that of everybody who has taken anything before. Who is given it can refuse earlier ones.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.fencing_token
    }

    /// How often it was taken, this time included.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        u32::try_from(self.version).unwrap_or(1)
    }

    /// Waits until others may have it: this session was not heard for its whole timeout, or somebody has taken it back, or out of the queue.
    pub fn lost(&self) -> impl Future<Output = ()> + Send + use<> {
        let owned = |path: &String| OwnedNode { session: self.session.clone(), path: path.clone() };
        let (claim, item, claim_id) =
            (owned(&self.claim.0), owned(&self.item), self.claim.1.clone());
        async move {
            tokio::select! {
                biased;
                () = claim.lost() => {}
                // The next who takes it has a claim of the same name.
                () = claim.watch_data(|data| data != claim_id.as_bytes()) => {}
                () = item.watch_data(|_| false) => {}
            }
        }
    }

    /// Takes it out of the queue.
    ///
    /// # Errors
    /// [`Error::Lost`] if somebody else has got it meanwhile, since this session was not heard for too long; it is theirs then. With
    /// [`Failure::ConnectionLost`] it may have been taken out.
    pub async fn done(self) -> Result<(), Error> {
        self.done_with(&[], &[]).await
    }

    /// Takes it out of the queue, and does something else in the same transaction.
    pub(crate) async fn done_with(
        mut self,
        sets: &[Set<'_>],
        creates: &[Create<'_>],
    ) -> Result<(), Error> {
        let (client, claim) = (&self.session.client, &self.claim.0);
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
                // What is too long for the servers fails so, too, however often it is tried.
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

    /// Does something for as long as nobody else has it.
    ///
    /// # Errors
    /// [`Error::Lost`] if somebody does.
    pub(crate) async fn write(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        let client = &self.session.client;
        let write = || client.multi().check(&self.item, self.version).set(Set::new(path, data));
        match self.session.with_retry(write).await {
            Err(error) if is_lost(&error) => Err(Error::Lost { path: self.item.clone() }),
            written => written.at(path).map(drop),
        }
    }

    /// Whether it is still in the queue, whoever has it.
    pub(crate) async fn exists(&self) -> Result<bool, Error> {
        Ok(self.session.sync_and_get(&self.item).await?.is_some())
    }
}

/// Whether somebody else has it: the item or the claim is another, or the session that had it is over.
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
        // Another may have a claim of this name soon.
        let (path, claim_id) = std::mem::take(&mut self.claim);
        self.session.delete_in_background(&path, move |node| node.data == claim_id.as_bytes());
    }
}
