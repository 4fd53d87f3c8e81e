//! The wait queue that underlies locks, semaphores and elections.
//!
//! Each waiter creates an ephemeral sequential znode under a common parent. The lowest sequence
//! number goes first. Every other waiter watches its predecessor, which avoids the herd effect.
//!
//! # Invariants
//! - A [`WaiterNode`] belongs to one session. It is deleted when dropped, and never adopted by a
//!   later session.
//! - No waiter of this library has an exhausted number. Those of other libraries may, so numbers are
//!   compared by wrapping difference (ZOOKEEPER-4706).

use rookeeper_client::{DeleteError, ReadError, RequestError, Zxid};

use crate::error::{At, Error};
use crate::internal::owned_node::OwnedNode;
use crate::locks::kind_check::KindCheck;
use crate::sessions::{SessionHandle, join, name_of};

/// One million below the end of the sequence numbers.
const SEQUENCE_WARN_THRESHOLD: i32 = i32::MAX - 1_000_000;

const EXHAUSTED: &str = "its sequence numbers are exhausted; delete the znode while it is unused";

/// A waiter, parsed from its znode's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiter {
    /// The full name of the znode.
    pub(crate) name: String,
    pub(crate) number: i32,
}

impl Waiter {
    /// Parses a name that ends with one of `markers` and a sequence number.
    pub(crate) fn parse(name: &str, markers: &[&str]) -> Option<Waiter> {
        let number = markers.iter().find_map(|marker| name.rsplit_once(marker)?.1.parse().ok())?;
        Some(Waiter { name: name.to_owned(), number })
    }

    /// Returns the wrapping distance from the sequence number `other`, negative if this waiter is
    /// earlier.
    fn distance_from(&self, other: i32) -> i32 {
        self.number.wrapping_sub(other)
    }
}

/// Returns the waiters among `names`, in queue order.
pub(crate) fn in_order(names: &[String], markers: &[&str]) -> Vec<Waiter> {
    let mut waiters: Vec<Waiter> =
        names.iter().filter_map(|name| Waiter::parse(name, markers)).collect();
    if let Some(any) = waiters.first().map(|waiter| waiter.number) {
        waiters.sort_by_key(|waiter| waiter.distance_from(any));
    }
    waiters
}

/// This client's znode in a wait queue.
#[derive(Debug)]
pub(crate) struct WaiterNode {
    pub(crate) owned: OwnedNode,
    dir: String,
    pub(crate) kind_check: KindCheck,
    /// The zxid that created the znode.
    pub(crate) fencing_token: Zxid,
    number: i32,
    is_deleted: bool,
}

impl WaiterNode {
    /// Joins the queue with a znode whose name ends with `marker` and a sequence number.
    pub(crate) async fn create(
        session: &SessionHandle,
        dir: &str,
        marker: &str,
        data: &[u8],
        kind_check: KindCheck,
    ) -> Result<WaiterNode, Error> {
        let wanted = join(dir, marker);
        let create = session.create(&wanted, data).ephemeral().sequential().protected();
        let created = session.create_with_parents(dir, create).await.at(dir)?;

        let name = name_of(&created.path);
        let number = Waiter::parse(name, &[marker]).map(|waiter| waiter.number);
        let number = number
            .ok_or_else(|| Error::foreign(&created.path, "the name has no sequence number"))?;
        let node =
            WaiterNode::at(session, dir, (created.path, created.stat.czxid), number, kind_check);

        // Apache ZooKeeper repeats the highest number, and also the negative ones that it gives to
        // concurrent creates. Two waiters would then both be first (C-223).
        if !(0..i32::MAX).contains(&number) {
            node.delete().await?;
            return Err(Error::foreign(dir, EXHAUSTED));
        }
        if number > SEQUENCE_WARN_THRESHOLD {
            tracing::warn!(
                "sequence numbers almost exhausted under {dir}; delete the znode while it is unused"
            );
        }

        Ok(node)
    }

    /// Creates a znode with another marker and the same sequence number and fencing token as
    /// `before`. Later waiters therefore still have greater tokens.
    pub(crate) async fn create_at_same_position(
        before: &WaiterNode,
        dir: &str,
        marker: &str,
    ) -> Result<WaiterNode, Error> {
        let session = &before.owned.session;
        let number = before.number;
        let wanted = join(dir, &format!("{marker}{number:010}"));
        let create = session.create(&wanted, session.name.as_bytes()).ephemeral().protected();
        let created = create.await.at(&wanted)?;

        let kind_check = KindCheck::new(dir, before.kind_check.kind);
        Ok(WaiterNode::at(session, dir, (created.path, before.fencing_token), number, kind_check))
    }

    fn at(
        session: &SessionHandle,
        dir: &str,
        (path, fencing_token): (String, Zxid),
        number: i32,
        kind_check: KindCheck,
    ) -> WaiterNode {
        let owned = OwnedNode { session: session.clone(), path };
        let dir = dir.to_owned();
        WaiterNode { owned, dir, kind_check, fencing_token, number, is_deleted: false }
    }

    /// Returns the path of the closest earlier waiter with one of `markers`. Fails if this waiter's
    /// znode is gone, or another kind of recipe uses the path.
    async fn predecessor(&self, markers: &[&str]) -> Result<Option<String>, Error> {
        let names = self.owned.session.children(&self.dir).await?;
        if !names.iter().any(|name| name == name_of(&self.owned.path)) {
            return Err(Error::Lost { path: self.owned.path.clone() });
        }

        self.kind_check.reject_others(&self.owned.session, &names).await?;

        let waiters = names.iter().filter_map(|name| Waiter::parse(name, markers));
        let earlier = waiters.filter(|waiter| waiter.distance_from(self.number) < 0);
        let last = earlier.max_by_key(|waiter| waiter.distance_from(self.number));
        Ok(last.map(|waiter| join(&self.dir, &waiter.name)))
    }

    /// Returns true if no earlier waiter has one of `markers`.
    pub(crate) async fn is_first(&self, markers: &[&str]) -> Result<bool, Error> {
        Ok(self.predecessor(markers).await?.is_none())
    }

    /// Waits until no earlier waiter has one of `markers`.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if this waiter's znode was deleted.
    pub(crate) async fn wait_until_first(&self, markers: &[&str]) -> Result<(), Error> {
        while let Some(ahead) = self.predecessor(markers).await? {
            match self
                .owned
                .session
                .with_retry(|| self.owned.session.client.get_and_watch(&ahead))
                .await
            {
                // If the session ends, the next listing reports it.
                Ok((_, mut change)) => drop(change.next().await),
                Err(ReadError::NoNode) => {}
                Err(error) => return Err(error).at(&ahead),
            }
        }
        Ok(())
    }

    /// Deletes the znode and waits for the result. Returns false if it was gone already.
    ///
    /// # Errors
    /// Returns an error if the deletion cannot be confirmed. It is then retried in the background.
    pub(crate) async fn delete(mut self) -> Result<bool, Error> {
        let OwnedNode { session, path } = &self.owned;
        let mut attempts = 0;
        let attempt = || {
            attempts += 1;
            session.client.delete(path)
        };

        let was_present = match session.with_retry(attempt).await {
            Ok(()) => true,
            // An ephemeral znode ends with its session. An unanswered attempt may have deleted it.
            Err(DeleteError::NoNode | DeleteError::Failed(RequestError::SessionOver(_))) => {
                attempts > 1
            }
            Err(error) => return Err(error).at(path),
        };
        self.is_deleted = true;
        Ok(was_present)
    }
}

impl Drop for WaiterNode {
    fn drop(&mut self) {
        if !self.is_deleted {
            self.owned.session.client.delete_guaranteed(&self.owned.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(names: &[&str], markers: &[&str]) -> Vec<i32> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        in_order(&names, markers).iter().map(|waiter| waiter.number).collect()
    }

    #[test]
    fn waiters_are_parsed_from_znode_names() {
        let names = ["_c_1-lock-0000000007", "x-lock-0000000003", "lease-0000000001", "lock-", "a"];
        assert_eq!(numbers(&names, &["lock-"]), [3, 7]);
        let names = ["a__READ__0000000002", "b__WRIT__0000000001"];
        assert_eq!(numbers(&names, &["__READ__", "__WRIT__"]), [1, 2]);
    }

    #[test]
    fn order_survives_sequence_wraparound() {
        let names = ["lock--2147483648", "lock-2147483647", "lock--2147483647", "lock-2147483646"];
        let expected = [i32::MAX - 1, i32::MAX, i32::MIN, i32::MIN + 1];
        assert_eq!(numbers(&names, &["lock-"]), expected);
        // The sign counts toward the width of ten characters.
        assert_eq!(numbers(&["lock--000000005"], &["lock-"]), [-5]);
    }
}
