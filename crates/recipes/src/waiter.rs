//! People standing in line: what locks, leases and elections have in common.
//!
//! Whoever wants something creates a numbered ephemeral znode in a folder. The lowest number comes first; everybody else watches the one
//! before, so that one departure wakes one who waits.
//!
//! # Invariants
//! - A [`Place`] is of one session. It is given up when it is dropped, and never taken over by a later session.
//! - Numbers are compared by their difference: they go on with the negative ones after 2^31 (ZOOKEEPER-4706).

use rookeeper_client::{DeleteError, ReadError, RequestError, Zxid};

use crate::error::{At, Error};
use crate::owned_node::OwnedNode;
use crate::sessions::{SessionHandle, join, name_of};

/// A million before numbers go on with the negative ones, which others take for the first (ZOOKEEPER-4706).
const SEQUENCE_WARN_THRESHOLD: i32 = i32::MAX - 1_000_000;

/// Somebody who stands in line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiter {
    /// The whole name of its znode.
    pub(crate) name: String,
    pub(crate) number: i32,
}

impl Waiter {
    /// The one whom a znode stands for whose name has one of these words before its number.
    pub(crate) fn parse(name: &str, markers: &[&str]) -> Option<Waiter> {
        let number = markers.iter().find_map(|marker| name.rsplit_once(marker)?.1.parse().ok())?;
        Some(Waiter { name: name.to_owned(), number })
    }

    /// How far it stands behind somebody else.
    fn distance_from(&self, other: i32) -> i32 {
        self.number.wrapping_sub(other)
    }
}

/// All who stand in line, the first of them first.
pub(crate) fn in_order(names: &[String], markers: &[&str]) -> Vec<Waiter> {
    let mut waiters: Vec<Waiter> =
        names.iter().filter_map(|name| Waiter::parse(name, markers)).collect();
    if let Some(any) = waiters.first().map(|waiter| waiter.number) {
        waiters.sort_by_key(|waiter| waiter.distance_from(any));
    }
    waiters
}

/// The words of lines that heed each other: of locks, of locks for reading and writing, of leaders, and of kazoo's. Two who use one path for two kinds
/// would both believe to be alone.
const KINDS: [&[&str]; 4] =
    [&["lock-"], &["__READ__", "__WRIT__"], &["latch-"], &["__lock__", "__rlock__"]];

/// Whether a znode stands in a line that does not heed the one with these words. Semaphores have folders there.
fn is_of_another_kind(name: &str, markers: &[&str]) -> bool {
    let others = KINDS.iter().filter(|kind| !kind.iter().any(|marker| markers.contains(marker)));
    name == "leases" || others.into_iter().any(|kind| Waiter::parse(name, kind).is_some())
}

/// A place in the line.
#[derive(Debug)]
pub(crate) struct WaiterNode {
    pub(crate) owned: OwnedNode,
    dir: String,
    /// The transaction that has created it.
    pub(crate) fencing_token: Zxid,
    number: i32,
    is_deleted: bool,
}

impl WaiterNode {
    /// Joins the line. The znode's name ends with `word` and its number.
    pub(crate) async fn create(
        session: &SessionHandle,
        dir: &str,
        marker: &str,
        data: &[u8],
    ) -> Result<WaiterNode, Error> {
        let wanted = join(dir, marker);
        let create = session.create(&wanted, data).ephemeral().sequential().protected();
        let created = session.create_with_parents(dir, create).await.at(dir)?;
        let name = name_of(&created.path);
        let number = Waiter::parse(name, &[marker]).map(|waiter| waiter.number);
        let number = number.ok_or_else(|| Error::foreign(&created.path, "it has no number"))?;
        if number > SEQUENCE_WARN_THRESHOLD {
            tracing::warn!(
                "{dir} has almost used up its numbers: programs on Curator and kazoo confuse their order once they are negative. Delete it when nobody uses it"
            );
        }
        Ok(WaiterNode::at(session, dir, (created.path, created.stat.czxid), number))
    }

    /// The same place once more, for something else. Who has stood behind it has a greater fence.
    pub(crate) async fn create_at_same_position(
        before: &WaiterNode,
        dir: &str,
        marker: &str,
    ) -> Result<WaiterNode, Error> {
        let (session, number) = (&before.owned.session, before.number);
        let wanted = join(dir, &format!("{marker}{number:010}"));
        let create = session.create(&wanted, session.name.as_bytes()).ephemeral().protected();
        let created = create.await.at(&wanted)?;
        Ok(WaiterNode::at(session, dir, (created.path, before.fencing_token), number))
    }

    fn at(
        session: &SessionHandle,
        dir: &str,
        (path, fencing_token): (String, Zxid),
        number: i32,
    ) -> WaiterNode {
        let owned = OwnedNode { session: session.clone(), path };
        WaiterNode { owned, dir: dir.to_owned(), fencing_token, number, is_deleted: false }
    }

    /// The last before this one whose name has one of these words; an error if this one is gone.
    async fn predecessor(&self, markers: &[&str]) -> Result<Option<String>, Error> {
        let names = self.owned.session.children(&self.dir).await?;
        if !names.iter().any(|name| name == name_of(&self.owned.path)) {
            return Err(Error::Lost { path: self.owned.path.clone() });
        }
        let mut last: Option<Waiter> = None;
        for name in &names {
            match Waiter::parse(name, markers) {
                None if is_of_another_kind(name, markers) => {
                    let path = join(&self.dir, name);
                    return Err(Error::foreign(&path, "it stands in a line of another kind"));
                }
                None => {}
                Some(waiter) => {
                    let distance = waiter.distance_from(self.number);
                    if distance < 0
                        && last.as_ref().is_none_or(|it| distance > it.distance_from(self.number))
                    {
                        last = Some(waiter);
                    }
                }
            }
        }
        Ok(last.map(|waiter| join(&self.dir, &waiter.name)))
    }

    /// Whether nobody is before this one whose name has one of these words.
    pub(crate) async fn is_first(&self, markers: &[&str]) -> Result<bool, Error> {
        Ok(self.predecessor(markers).await?.is_none())
    }

    /// Waits until nobody is before this one whose name has one of these words.
    ///
    /// # Errors
    /// [`Error::Lost`] if somebody has deleted its znode.
    pub(crate) async fn wait_until_first(&self, markers: &[&str]) -> Result<(), Error> {
        while let Some(ahead) = self.predecessor(markers).await? {
            match self
                .owned
                .session
                .with_retry(|| self.owned.session.client.get_and_watch(&ahead))
                .await
            {
                // If the session ends, the next look says so.
                Ok((_, mut change)) => drop(change.next().await),
                Err(ReadError::NoNode) => {}
                Err(error) => return Err(error).at(&ahead),
            }
        }
        Ok(())
    }

    /// Leaves the line, and waits until that is done.
    ///
    /// # Errors
    /// When nobody knows whether it is. It is tried again in the background.
    pub(crate) async fn delete(mut self) -> Result<(), Error> {
        let deleted = self
            .owned
            .session
            .with_retry(|| self.owned.session.client.delete(&self.owned.path))
            .await;
        match deleted {
            // With its session it is gone as well.
            Ok(())
            | Err(DeleteError::NoNode | DeleteError::Failed(RequestError::SessionOver(_))) => {
                self.is_deleted = true;
                Ok(())
            }
            Err(error) => Err(error).at(&self.owned.path),
        }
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
    fn detects_waiters_of_other_recipes() {
        for (name, expected) in [
            ("_c_1-lock-0000000007", false),
            ("something else", false),
            ("_c_1-__READ__0000000007", true),
            ("x__lock__0000000001", true),
            ("leases", true),
        ] {
            assert_eq!(is_of_another_kind(name, &["lock-"]), expected, "{name}");
        }
        assert!(!is_of_another_kind("a__READ__0000000002", &["__WRIT__"]));
    }

    #[test]
    fn order_survives_sequence_wraparound() {
        let names = ["lock--2147483648", "lock-2147483647", "lock--2147483647", "lock-2147483646"];
        let expected = [i32::MAX - 1, i32::MAX, i32::MIN, i32::MIN + 1];
        assert_eq!(numbers(&names, &["lock-"]), expected);
        // Nine digits and a sign take ten places.
        assert_eq!(numbers(&["lock--000000005"], &["lock-"]), [-5]);
    }
}
