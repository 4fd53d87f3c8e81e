//! Checks at synchronization that a learner's tree is a state of the leader's history (C-151).
//!
//! ZAB assumes that equal zxids mean equal history. That fails if members were restored from
//! different backups, or if an epoch was used twice after a quorum lost its data. So a learner
//! reports its tree's digest. One that has diverged gets a snapshot before it joins the epoch,
//! if the [rules](super::digests) already allow that.

use base::{Zxid, mutant};
use tree::Tree;
use wire::LogEntry;
use zab::{History, TreeCheck, TreeDigest};

use super::message::Entry;

/// `None` for a tree without transactions.
fn tree_digest(tree: &Tree) -> Option<TreeDigest> {
    let digest = if tree.options().digest_disabled { 0 } else { tree.digest() };
    (tree.last_zxid() > Zxid::ZERO).then_some(TreeDigest { zxid: tree.last_zxid(), digest })
}

/// The digest of a tree that ends at the start of an epoch.
pub(crate) fn epoch_start_digest(tree: &Tree) -> Option<TreeDigest> {
    tree_digest(tree).filter(|it| it.zxid.counter() == 0)
}

/// True if the tree may be the result of `rookeeper restore`, which ends at the start of an epoch and
/// without sessions, whatever the archive holds.
pub(crate) fn may_be_restored(tree: &Tree) -> bool {
    epoch_start_digest(tree).is_some() && tree.sessions().next().is_none()
}

/// True if the tree has no znode or data of a user.
pub(crate) fn is_blank(tree: &Tree) -> bool {
    let has_only = |path, names: &[&str]| {
        tree.node(path).is_none_or(|node| {
            // The count spares a large directory the listing.
            usize::try_from(node.child_count()).is_ok_and(|count| count <= names.len())
                && node.data().is_none_or(<[u8]>::is_empty)
                && node.children().all(|it| names.contains(&it))
        })
    };

    has_only("/", &["zookeeper"]) && has_only("/zookeeper", &["config", "quota"])
}

/// The digest that a learner reports. A leader sends a snapshot if it cannot compare the start of an
/// epoch, which is worth it only after a restore.
pub(crate) fn reported_digest(tree: &Tree) -> Option<TreeDigest> {
    tree_digest(tree).filter(|it| it.zxid.counter() > 0 || may_be_restored(tree))
}

/// Compares a learner's tree with this server's `tree` and `history`. `first` is the tree with which
/// the history begins, if that is at the start of an epoch: no transaction has its digest.
pub(crate) fn check_tree(
    learner: TreeDigest,
    tree: &Tree,
    history: &History<Entry>,
    first: Option<TreeDigest>,
) -> TreeCheck {
    mutant!(DivergedTreeKept, return TreeCheck::Unknown);

    // The start of an epoch is not a transaction, and has the tree of the one before it.
    let common = history.last_common(learner.zxid);
    let common = common.filter(|zxid| *zxid == learner.zxid || learner.zxid.counter() == 0);

    // A Java leader may have hashed paths in another encoding, so a logged digest counts against
    // the learner only if the encoding cannot matter.
    let logged = common.and_then(|zxid| logged_digest(zxid, tree, history));
    let logged = logged.filter(|digest| *digest == learner.digest || tree.has_portable_digest());

    let own = tree_digest(tree).filter(|own| Some(own.zxid) == common);
    let own = own.or(first.filter(|first| first.zxid == learner.zxid)).map(|own| own.digest);

    // One match suffices: Java logs some wrong digests, and this server's tree may be corrupt.
    // A server with digests disabled reports 0.
    let known = [logged, own].map(|it| it.filter(|digest| *digest != 0 && learner.digest != 0));
    match known {
        [None, None] if learner.zxid.counter() == 0 => TreeCheck::Suspect,
        [None, None] => TreeCheck::Unknown,
        _ if known.contains(&Some(learner.digest)) => TreeCheck::Matches,
        _ => TreeCheck::Differs,
    }
}

/// True if the last transaction of `tree` carries that tree's digest, so the tree is not corrupt.
pub(crate) fn is_tree_logged(tree: &Tree, history: &History<Entry>) -> bool {
    tree_digest(tree).is_some_and(|it| logged_digest(it.zxid, tree, history) == Some(it.digest))
}

/// The digest that a retained transaction carries.
fn logged_digest(zxid: Zxid, tree: &Tree, history: &History<Entry>) -> Option<u64> {
    let (_, entry) = history.after(Zxid(zxid.0 - 1)).next().filter(|(it, _)| *it == zxid)?;
    let digest = LogEntry::decode(entry, tree.options().limits).ok()?.digest?;
    Some(digest.tree_digest.cast_unsigned())
}
