//! Ephemeral znodes with a fixed name, which other clients may own before and afterward.
//!
//! Ownership is checked before deletion: by `czxid`, or by session if the create got no reply.

use std::time::Duration;

use rookeeper_client::{CreateError, Node, RequestError, Transient, Zxid};

use crate::error::Error;
use crate::internal::owned_node::OwnedNode;
use crate::sessions::{RETRY_TIMEOUT, SessionHandle, parent_of};

/// Delay between create attempts.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// An ephemeral znode with a reusable name. Dropping it deletes the znode if it is still this one.
#[derive(Debug)]
pub(crate) struct NamedEphemeral {
    pub(crate) owned: OwnedNode,
    own: Ownership,
}

/// How to recognize the owned znode at the path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ownership {
    None,
    /// A create may have succeeded without a reply, so any znode of this session matches.
    Unconfirmed,
    /// The znode with this `czxid`.
    CreatedAt(Zxid),
}

impl NamedEphemeral {
    /// Creates the znode and any missing parents.
    ///
    /// # Errors
    /// Returns [`CreateError::NodeExists`] if another owner's znode exists.
    pub(crate) async fn create(
        session: &SessionHandle,
        path: &str,
        data: &[u8],
    ) -> Result<NamedEphemeral, CreateError> {
        let owned = OwnedNode { session: session.clone(), path: path.to_owned() };
        let mut named = NamedEphemeral { owned, own: Ownership::None };
        session.wait_for_cleanup(path).await;

        let start = session.client.runtime().now();
        loop {
            let before = std::mem::replace(&mut named.own, Ownership::Unconfirmed);
            let create = session.create(path, data).ephemeral();
            match session.create_with_parents(parent_of(path), create).await {
                Ok(created) => {
                    named.own = Ownership::CreatedAt(created.stat.czxid);
                    return Ok(named);
                }
                Err(error)
                    if error.is_transient()
                        && session.client.runtime().now() - start < RETRY_TIMEOUT =>
                {
                    if error != RequestError::ConnectionLost.into() {
                        // This attempt was not applied.
                        named.own = before;
                    }
                    session.sleep(RETRY_DELAY).await;
                }
                Err(CreateError::NodeExists) if before == Ownership::Unconfirmed => {
                    named.own =
                        named.find_own_node().await?.map_or(Ownership::None, Ownership::CreatedAt);
                    return if named.own == Ownership::None {
                        Err(CreateError::NodeExists)
                    } else {
                        Ok(named)
                    };
                }
                Err(error) => {
                    if error != RequestError::ConnectionLost.into() {
                        named.own = before;
                    }
                    return Err(error);
                }
            }
        }
    }

    /// Returns the `czxid` of the znode that an unanswered create made, if any.
    async fn find_own_node(&self) -> Result<Option<Zxid>, RequestError> {
        let OwnedNode { session, path } = &self.owned;
        let node = session.sync_and_get(path).await.map_err(Error::failure)?;
        let own = node.filter(|node| self.own.matches(session, node));
        Ok(own.map(|node| node.stat.czxid))
    }

    /// Returns true if `node` is the znode that this value created.
    pub(crate) fn owns(&self, node: &Node) -> bool {
        self.own.matches(&self.owned.session, node)
    }

    /// Returns true if the znode belongs to the given session.
    pub(crate) fn belongs_to(&self, session: &SessionHandle) -> bool {
        self.owned.session.session_id() == session.session_id()
    }
}

impl Ownership {
    fn matches(self, session: &SessionHandle, node: &Node) -> bool {
        match self {
            Ownership::None => false,
            Ownership::Unconfirmed => Some(node.stat.ephemeral_owner) == session.session_id(),
            Ownership::CreatedAt(zxid) => node.stat.czxid == zxid,
        }
    }
}

impl Drop for NamedEphemeral {
    fn drop(&mut self) {
        let own = self.own;
        let OwnedNode { session, path } = &self.owned;
        if own != Ownership::None {
            let owner = session.clone();
            session.delete_in_background(path, move |node| own.matches(&owner, node));
        }
    }
}
