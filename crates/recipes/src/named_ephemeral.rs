use std::time::Duration;

use rookeeper_client::{CreateError, Node, RequestError, Transient, Zxid};

use crate::error::Error;
use crate::owned_node::OwnedNode;
use crate::sessions::{RETRY_TIMEOUT, SessionHandle, parent_of};

/// Between two attempts.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// An ephemeral znode whose name others may have before and after. Dropped, it is deleted, and nobody else's is.
#[derive(Debug)]
pub(crate) struct NamedEphemeral {
    pub(crate) owned: OwnedNode,
    own: Ownership,
}

/// Which znode at a path is the own one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ownership {
    None,
    /// Whichever this session has created, if a request came through that was not answered.
    Unconfirmed,
    /// The one that this transaction has created.
    CreatedAt(Zxid),
}

impl NamedEphemeral {
    /// Creates it, and what is above it if that is missing.
    ///
    /// # Errors
    /// [`CreateError::NodeExists`] if there is one that somebody else has created.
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
                        // Nobody has carried it out.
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

    /// The znode that a request without an answer has created.
    async fn find_own_node(&self) -> Result<Option<Zxid>, RequestError> {
        let OwnedNode { session, path } = &self.owned;
        let node = session.sync_and_get(path).await.map_err(Error::failure)?;
        let own = node.filter(|node| self.own.matches(session, node));
        Ok(own.map(|node| node.stat.czxid))
    }

    /// Whether this is the znode that it has created.
    pub(crate) fn owns(&self, node: &Node) -> bool {
        self.own.matches(&self.owned.session, node)
    }

    /// Whether it goes with this session.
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
        let (own, OwnedNode { session, path }) = (self.own, &self.owned);
        if own != Ownership::None {
            let owner = session.clone();
            session.delete_in_background(path, move |node| own.matches(&owner, node));
        }
    }
}
