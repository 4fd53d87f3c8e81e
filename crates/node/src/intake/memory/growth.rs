//! Classifies writes by what they add to the tree.

use base::SessionId;
use tree::Tree;
use wire::{Acl, CreateMode, WriteRequest};

/// The entries of an ACL that are compared one by one.
const SHORT_ACL: usize = 4;

/// A directory with more children than this is probably where the tree is being filled.
const CROWDED_CHILDREN: i32 = 100;

/// True if the write fails, unless another one changes its znode first.
pub(super) fn is_futile(tree: &Tree, write: &WriteRequest<'_>) -> bool {
    match write.as_create() {
        Some(create) => {
            !CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential)
                && tree.node(&create.path).is_some()
        }
        None => write.path().is_some_and(|path| tree.node(path).is_none()),
    }
}

/// True if the write may make the tree larger.
pub(super) fn may_grow(tree: &Tree, write: &WriteRequest<'_>) -> bool {
    match write {
        // Applications create their parent znodes at startup, and must still get `NodeExists`.
        WriteRequest::Create(_) | WriteRequest::Keeper(_) => {
            let Some(create) = write.as_create() else { return false };
            let is_sequential =
                CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential);

            // The node may be deleted first, so a create with another ACL or more data can still
            // add memory.
            let has_same_acl = has_acl(tree, &create.path, create.acl.as_deref());
            is_sequential || !has_same_acl || is_larger(tree, &create.path, create.data)
        }
        WriteRequest::SetData(set) => is_larger(tree, &set.path, set.data),
        WriteRequest::SetAcl(set) => !has_acl(tree, &set.path, set.acl.as_deref()),
        WriteRequest::Multi(parts) => parts.iter().any(|part| may_grow(tree, part)),
        WriteRequest::Delete(_)
        | WriteRequest::DeleteContainer(_)
        | WriteRequest::Check(_)
        | WriteRequest::Reconfig(_)
        | WriteRequest::CloseSession => false,
    }
}

/// True if the znode is missing, or has less data than this.
fn is_larger(tree: &Tree, path: &str, data: Option<&[u8]>) -> bool {
    let len = |data: Option<&[u8]>| data.map_or(0, <[u8]>::len);
    tree.node(path).is_none_or(|node| len(data) > len(node.data()))
}

/// True if the znode exists, and this ACL adds nothing to its own.
fn has_acl(tree: &Tree, path: &str, acl: Option<&[Acl<'_>]>) -> bool {
    let Some((node, acl)) = tree.node(path).zip(acl) else { return false };
    if node.acl()[..] == *acl {
        return true;
    }

    // An `auth` entry stands for the client's identities, which all of its znodes share.
    let is_known =
        |entry: &Acl<'_>| entry.id.scheme() == "auth" || node.acl().iter().any(|own| own == entry);
    acl.len() <= node.acl().len().min(SHORT_ACL) && acl.iter().all(is_known)
}

/// True if the write must not take effect without a refused one before it. The others are those
/// that locks need.
pub(super) fn may_rely_on_earlier(write: &WriteRequest<'_>) -> bool {
    match write.as_create().and_then(|create| CreateMode::from_code(create.flags)) {
        Some(mode) => !mode.is_ephemeral() && mode != CreateMode::Container,
        None => matches!(
            write,
            WriteRequest::SetData(_) | WriteRequest::SetAcl(_) | WriteRequest::Multi(_)
        ),
    }
}

/// The eighths of the reserve that a write can fill. The less it looks like part of a lock or an
/// election, the fewer they are.
pub(super) fn claim(tree: &Tree, write: &WriteRequest<'_>, session: SessionId) -> usize {
    let is_holder = tree.ephemeral_count_of(session) > 0
        || write.parts().iter().any(WriteRequest::makes_ephemeral);

    let growing = write.parts().iter().filter(|part| may_grow(tree, part));
    growing.map(|part| claim_of_part(tree, part, is_holder)).min().unwrap_or(0)
}

/// The claim of one operation. `is_holder` tells whether its session has or creates an ephemeral.
fn claim_of_part(tree: &Tree, part: &WriteRequest<'_>, is_holder: bool) -> usize {
    let create = part.as_create();
    let is_empty = create.and_then(|it| it.data).is_none_or(<[u8]>::is_empty);
    let eighths = match create.and_then(|it| CreateMode::from_code(it.flags)) {
        Some(mode) if mode.is_ephemeral() => 8,
        Some(CreateMode::Container) => 7,
        // Hadoop and Kafka record the winner of an election.
        _ if is_holder && !matches!(part, WriteRequest::SetAcl(_)) => 7,
        // The parent of a lock.
        Some(CreateMode::Persistent) if is_empty => 6,
        _ => return 0,
    };

    let parent = part.path().and_then(|path| path.rfind('/').map(|at| &path[..at.max(1)]));
    let children = parent.and_then(|it| tree.node(it)).map_or(0, |it| it.child_count());
    if children > CROWDED_CHILDREN { eighths - 4 } else { eighths }
}
