//! Finds out who holds a lock, for the messages of `rookeeper lock` and `rookeeper elect`.

use std::time::Duration;

use ops::sessions::sequence_number;
use rookeeper_client::{Client, Node};
use rookeeper_recipes::{Error, LockKind};

/// Limit for a lookup, which only improves a message.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum number of holders to name.
const NAMED_MAX: usize = 5;

/// The maximum length of a holder's name, in characters.
const NAME_LENGTH_MAX: usize = 100;

/// A request for release replaces the holder's name with exactly this data, as Curator requires.
pub(super) const REVOKE: &[u8] = b"__REVOKE__";

/// Stands for a name that such a request has replaced.
pub(super) const ASKED_TO_RELEASE: &str = "was asked to release the lock";

/// Describes the other sessions that hold the lock whose znodes are children of `parent`. A
/// semaphore has `leases` holders; a lock has one, or all readers at the head of its queue.
///
/// Returns `None` if no other session holds the lock, or if the lookup fails.
pub(super) async fn describe(client: &Client, parent: &str, leases: usize) -> Option<String> {
    tokio::time::timeout(TIMEOUT, read_holders(client, parent, leases)).await.ok()?
}

async fn read_holders(client: &Client, parent: &str, leases: usize) -> Option<String> {
    let names = client.children(parent).await.ok()?.names;
    let mut queue: Vec<(u32, &String)> =
        names.iter().filter_map(|name| Some((sequence_number(name)?, name))).collect();
    queue.sort_unstable();

    let is_reader = |name: &str| name.contains("__READ__") || name.contains("__rlock__");
    let count = queue.iter().take_while(|(_, name)| is_reader(name)).count().max(leases);

    let own_session = client.status().session.map(|session| session.0);
    let mut holders = Vec::new();
    for (_, name) in queue.iter().take(count.min(NAMED_MAX)) {
        let path = format!("{}/{name}", parent.trim_end_matches('/'));
        let Ok(node) = client.get(&path).await else { continue };
        if Some(node.stat.ephemeral_owner) != own_session {
            holders.push(describe_holder(&node));
        }
    }

    let more = if count.min(queue.len()) > NAMED_MAX { " and others" } else { "" };
    (!holders.is_empty()).then(|| holders.join(", ") + more)
}

/// Names the owner of a lock's znode.
pub(super) fn describe_holder(node: &Node) -> String {
    let session = node.stat.ephemeral_owner;
    if node.data == REVOKE {
        return format!("session {session:#x}, which {ASKED_TO_RELEASE}");
    }
    let name: String = String::from_utf8_lossy(&node.data).chars().take(NAME_LENGTH_MAX).collect();
    format!("{name} (session {session:#x})").trim_start().to_owned()
}

/// Formats an error. If another kind of lock or election uses the path, says how to join it.
pub(super) fn explain(error: Error) -> String {
    if let Error::Foreign { path, .. } = &error
        && let Some((parent, name)) = path.rsplit_once('/')
        && let Some(kind) = LockKind::of_child(name)
    {
        let parent = if parent.is_empty() { "/" } else { parent };
        return format!(
            "{parent} is in use by {}; a different kind would not wait for it, so use that \
             command or another path",
            describe_kind(kind)
        );
    }
    error.to_string()
}

/// Names a kind of lock or election, with the commands that take part in it.
pub(super) fn describe_kind(kind: LockKind) -> String {
    let commands = match kind {
        LockKind::Mutex => "`lock` or `elect`, without an option for the kind",
        LockKind::ReadWrite => "`lock --read` or `lock --write`",
        LockKind::Semaphore => "`lock --permits COUNT`",
        LockKind::Latch => "`elect --latch`",
        LockKind::KazooLock => "`lock --kazoo` or `elect --kazoo`",
        LockKind::KazooSemaphore => "`lock --kazoo --permits COUNT`",
        _ => return kind.to_string(),
    };
    format!("{kind} ({commands})")
}
