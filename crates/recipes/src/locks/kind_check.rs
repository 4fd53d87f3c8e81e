//! Detects that recipes which do not exclude each other use one path.
//!
//! A newcomer that finds another kind fails. Curator and kazoo make no such check, so a holder also
//! watches the path. It can only warn: giving up would let any stray client stop a leader.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rookeeper_client::ErrorCode;

use crate::error::{At, Error};
use crate::internal::owned_node::is_ephemeral;
use crate::locks::kind::LockKind;
use crate::sessions::{SessionHandle, join};

/// The time before a holder's first listing, and the least time between two. A short hold thus
/// costs no request, and a long wait queue is not listed for each arrival.
const LISTING_INTERVAL: Duration = Duration::from_secs(1);

/// The path of a lock or election, and the kind that this client expects there.
#[derive(Debug)]
pub(crate) struct KindCheck {
    path: String,
    pub(crate) kind: LockKind,
    /// True while the last listing showed another kind, so that one mix gets one warning.
    is_mixed: AtomicBool,
}

impl KindCheck {
    pub(crate) fn new(path: &str, kind: LockKind) -> KindCheck {
        KindCheck { path: path.to_owned(), kind, is_mixed: AtomicBool::new(false) }
    }

    /// Lists the path, and fails if another kind uses it.
    pub(crate) async fn list_and_reject_others(
        &self,
        session: &SessionHandle,
    ) -> Result<(), Error> {
        match session.children(&self.path).await {
            // A semaphore needs no permission on its path, only on the znodes below.
            Err(error) if error.code() == Some(ErrorCode::NoAuth) => Ok(()),
            names => self.reject_others(session, &names?).await,
        }
    }

    /// Fails if one of `names`, the children of the path, is of another kind.
    pub(crate) async fn reject_others(
        &self,
        session: &SessionHandle,
        names: &[String],
    ) -> Result<(), Error> {
        let Some((path, other)) = self.find_other(session, names).await? else { return Ok(()) };
        let what = format!("the znode belongs to {other}, which does not exclude {}", self.kind);
        Err(Error::foreign(&path, what))
    }

    /// Logs a warning whenever another kind starts to use the path.
    pub(crate) async fn warn_of_others(&self, session: &SessionHandle) -> Infallible {
        session.sleep(LISTING_INTERVAL).await;
        loop {
            let interval = session.client.runtime().sleep(LISTING_INTERVAL);
            // The holder detects a lost session elsewhere, and any other error only costs a warning.
            let _ = self.warn_and_wait_for_change(session).await;
            interval.await;
        }
    }

    async fn warn_and_wait_for_change(&self, session: &SessionHandle) -> Result<(), Error> {
        let listed = session.client.children_and_watch(&self.path).await;
        let (children, mut change) = listed.at(&self.path)?;

        let other = self.find_other(session, &children.names).await?;
        let was_mixed = self.is_mixed.swap(other.is_some(), Ordering::Relaxed);
        if let Some((znode, other)) = other.filter(|_| !was_mixed) {
            tracing::warn!(
                znode,
                "participant of another kind appeared; {other} does not wait for {}, so both may \
                 lead or hold the lock",
                self.kind
            );
        }

        change.next().await;
        Ok(())
    }

    /// Returns the path and the kind of a child that is of another kind.
    async fn find_other(
        &self,
        session: &SessionHandle,
        names: &[String],
    ) -> Result<Option<(String, LockKind)>, Error> {
        let mut others = names.iter().filter_map(|name| {
            let kind = LockKind::of_child(name).filter(|kind| *kind != self.kind)?;
            Some((join(&self.path, name), kind))
        });
        let Some(first) = others.next() else { return Ok(None) };
        if first.1 != LockKind::KazooSemaphore {
            return Ok(Some(first));
        }
        if let Some(certain) = others.find(|(_, kind)| *kind != LockKind::KazooSemaphore) {
            return Ok(Some(certain));
        }

        // The path of a nested lock can look like a lease, as a hash does, but is not ephemeral.
        let stat = session.with_retry(|| session.client.exists(&first.0)).await.at(&first.0)?;
        Ok(stat.is_some_and(|stat| is_ephemeral(stat.ephemeral_owner)).then_some(first))
    }
}
