//! Reads a subtree into memory and writes it elsewhere, for `cp`, `mv`, `diff`, `export` and
//! `import`.

use std::collections::{BTreeMap, BTreeSet};

use rookeeper_client::{
    Acl, Client, CreateError, Delete, ErrorCode, Id, Node, Perms, ReadError, SetError,
};

use crate::error::{PathContext, ShellError, check_path};
use crate::walk::{Subtree, error_of, for_each, progress};

/// The data, ACL and version of a znode.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeCopy {
    pub(crate) data: Option<Vec<u8>>,
    /// `None` if unspecified: a new znode gets the open ACL, and an existing one keeps its ACL.
    pub(crate) acl: Option<Vec<Acl<'static>>>,
    pub(crate) version: i32,
}

impl NodeCopy {
    /// None if the znode is ephemeral or was deleted.
    async fn read(client: &Client, path: &str) -> Result<Option<NodeCopy>, ShellError> {
        let (node, (acl, _)) = match tokio::try_join!(client.get(path), client.acl(path)) {
            Err(ReadError::NoNode) => return Ok(None),
            read => read.for_path(path)?,
        };
        let Node { data, is_null, stat } = node;
        let data = (!is_null).then_some(data);
        let copy = NodeCopy { data, acl: Some(acl), version: stat.version };
        Ok((stat.ephemeral_owner == 0).then_some(copy))
    }

    /// True if an ACL is specified and is not the open ACL.
    pub(crate) fn has_restricted_acl(&self) -> bool {
        self.acl.as_ref().is_some_and(|acl| *acl != [Acl::world(Perms::ALL)])
    }

    /// Checks that the ACL can be copied.
    ///
    /// # Errors
    /// Returns an error if the server masked a digest hash, as it does without ADMIN permission.
    pub(crate) fn check_acl_not_masked(&self, path: &str) -> Result<(), ShellError> {
        let is_masked =
            |entry: &Acl<'_>| entry.id.scheme() == "digest" && entry.id.name().ends_with(":x");
        if self.acl.iter().flatten().any(is_masked) {
            let why = "cannot copy the ACL; reading its digest hashes requires ADMIN permission";
            return Err(ShellError::new(format!("{path}: {why}")));
        }
        Ok(())
    }

    async fn write(
        &self,
        client: &Client,
        path: &str,
        own: Option<&[Acl<'static>]>,
        overwrite: bool,
    ) -> Result<(), ShellError> {
        let data = self.data.as_deref().unwrap_or_default();
        let mut create = client.create(path, data);
        if let Some(acl) = self.acl.as_deref() {
            create = create.acl(acl);
        }
        if self.data.is_none() {
            create = create.without_data();
        }
        match create.await {
            Err(CreateError::NodeExists) if overwrite => self.overwrite(client, path, own).await,
            created => created.for_path(path).map(drop),
        }
    }

    /// Sets the ACL first, so that the new data is never readable under the old ACL. A restricted
    /// ACL may forbid the write, so the identity in `own` may write until the data is set.
    async fn overwrite(
        &self,
        client: &Client,
        path: &str,
        own: Option<&[Acl<'static>]>,
    ) -> Result<(), ShellError> {
        let Some(acl) = self.acl.as_deref() else {
            return self.set_data(client, path).await.for_path(path);
        };
        let mut interim = acl.to_vec();
        if let Some([own]) = own.filter(|own| self.has_restricted_acl() && *own != acl) {
            interim.push(Acl { perms: Perms::WRITE | Perms::ADMIN, id: own.id.clone() });
        }
        client.set_acl(path, interim.as_slice()).await.for_path(path)?;
        let written = self.set_data(client, path).await.for_path(path);
        if interim.len() == acl.len() {
            return written;
        }
        written.and(client.set_acl(path, acl).await.for_path(path).map(drop))
    }

    async fn set_data(&self, client: &Client, path: &str) -> Result<(), SetError> {
        let set = client.set(path, self.data.as_deref().unwrap_or_default());
        let set = if self.data.is_none() { set.without_data() } else { set };
        set.await.map(drop)
    }

    /// Writes to `/`, which always exists, without overwriting anything: the data is set only if
    /// `/` has none and has the same ACL. Returns whether `/` now equals this znode.
    async fn fill_root(&self, client: &Client) -> Result<bool, ShellError> {
        let root = match NodeCopy::read(client, "/").await {
            Err(error) if error.code == Some(ErrorCode::NoAuth) => None,
            read => read?,
        };
        let Some(root) = root else { return Ok(false) };
        if self.acl.is_some() && self.acl != root.acl {
            return Ok(false);
        }
        if root.data == self.data {
            return Ok(true);
        }
        if root.data.is_some_and(|data| !data.is_empty()) {
            return Ok(false);
        }
        match self.set_data(client, "/").await {
            Err(SetError::NoAuth) => Ok(false),
            set => set.for_path("/").map(|()| true),
        }
    }
}

/// The znodes that [`read_subtree`] skipped.
#[derive(Clone, Copy)]
pub struct Skipped {
    /// Their number.
    pub count: usize,
    /// How many of them this session may not read. The others are ephemeral or were deleted.
    pub unreadable: usize,
}

/// Reads a subtree. Returns its znodes by relative path, and the number that were skipped as
/// ephemeral, unreadable or deleted.
pub async fn read_subtree(
    client: &Client,
    root: &str,
) -> Result<(BTreeMap<String, NodeCopy>, Skipped), ShellError> {
    let mut paths = Subtree::load(client, check_path(root)?).await?.readable_paths()?;
    if root == "/" {
        // `/zookeeper` belongs to the ensemble and is not copied.
        paths.retain(|path| !path.starts_with("/zookeeper/") && path != "/zookeeper");
    }
    let count = paths.len();
    let below =
        |path: &str| path[root.trim_end_matches('/').len()..].trim_end_matches('/').to_owned();
    let mut progress = progress("reading", count);
    let copy = for_each(&mut progress, paths, error_of, |path: String| {
        let (client, below) = (client.clone(), below(&path));
        async move { Ok((below, NodeCopy::read(&client, &path).await?)) }
    });
    let (mut copies, mut unreadable) = (BTreeMap::new(), 0);
    for read in copy.await {
        match read {
            Ok((below, copy)) => copies.extend(copy.map(|copy| (below, copy))),
            Err(ShellError { code: Some(ErrorCode::NoAuth), .. }) => unreadable += 1,
            Err(error) => return Err(error),
        }
    }
    let skipped = Skipped { count: count - copies.len(), unreadable };
    Ok((copies, skipped))
}

/// The result of [`write_subtree`].
pub struct WriteSummary {
    /// The number of znodes written.
    pub count: usize,
    /// True if the target is `/`, and it kept data or an ACL that differs from the source's.
    pub root_differs: bool,
}

/// Creates the znodes at `target`, level by level, with concurrent requests within a level.
pub async fn write_subtree(
    client: &Client,
    target: &str,
    mut all: BTreeMap<String, NodeCopy>,
    overwrite: bool,
) -> Result<WriteSummary, ShellError> {
    for (below, copy) in &all {
        copy.check_acl_not_masked(below)?;
    }
    let root = if target == "/" && !overwrite { all.remove("") } else { None };
    let count = write_levels(client, target, all, overwrite).await?;
    let Some(root) = root else { return Ok(WriteSummary { count, root_differs: false }) };
    let is_equal = root.fill_root(client).await?;
    Ok(WriteSummary { count: count + usize::from(is_equal), root_differs: !is_equal })
}

async fn write_levels(
    client: &Client,
    target: &str,
    all: BTreeMap<String, NodeCopy>,
    overwrite: bool,
) -> Result<usize, ShellError> {
    let mut progress = progress("writing", all.len());
    let parents: BTreeSet<String> =
        all.keys().filter_map(|below| Some(below.rsplit_once('/')?.0.to_owned())).collect();
    let own = own_acl(client).await;
    let mut levels: BTreeMap<usize, Vec<(String, NodeCopy)>> = BTreeMap::new();
    // A parent with a restricted ACL is accessible only to this client's identity until its
    // children are written. These are the ACLs to set afterward.
    let mut deferred_acls: BTreeMap<String, Vec<Acl<'static>>> = BTreeMap::new();
    for (below, mut copy) in all {
        let path = format!("{}{below}", target.trim_end_matches('/'));
        let path = if path.is_empty() { "/".to_owned() } else { path };
        if copy.has_restricted_acl() && parents.contains(&below) && own.is_some() {
            let acl = std::mem::replace(&mut copy.acl, own.clone());
            deferred_acls.insert(path.clone(), acl.unwrap_or_default());
        }
        levels.entry(below.matches('/').count()).or_default().push((path, copy));
    }
    let (mut written, mut first_error) = (BTreeSet::new(), None);
    for level in levels.into_values() {
        let write = |(path, copy): (String, NodeCopy)| {
            let (client, own) = (client.clone(), own.clone());
            async move { (copy.write(&client, &path, own.as_deref(), overwrite).await, path) }
        };
        let outcomes = for_each(&mut progress, level, |(outcome, _)| error_of(outcome), write);
        for (outcome, path) in outcomes.await {
            // An existing znode may have had its ACL replaced before the data write failed.
            if outcome.is_ok() || overwrite {
                written.insert(path);
            }
            first_error = first_error.or(outcome.err());
        }
        if first_error.is_some() {
            break;
        }
    }
    // Set the final ACLs even after an error, so that their users are not locked out.
    for (path, acl) in deferred_acls.into_iter().rev().filter(|(path, _)| written.contains(path)) {
        let restored = client.set_acl(&path, &acl).await.for_path(&path);
        first_error = first_error.or(restored.err());
    }
    first_error.map_or(Ok(written.len()), Err)
}

/// Fails if copying `source` to `target` would write into the source.
pub fn check_target_outside(source: &str, target: &str) -> Result<(), ShellError> {
    let inside = target.strip_prefix(source.trim_end_matches('/'));
    if inside.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')) {
        return Err(ShellError::new(format!(
            "the target {target} is inside the source subtree {source}"
        )));
    }
    Ok(())
}

/// Returns the paths and versions of the znodes that were read from `source`, parents first.
#[must_use]
pub fn source_versions(source: &str, nodes: &BTreeMap<String, NodeCopy>) -> Vec<(String, i32)> {
    let root = source.trim_end_matches('/');
    nodes.iter().map(|(below, node)| (format!("{root}{below}"), node.version)).collect()
}

/// Deletes the source of a move, given its [`source_versions`]. The deletes are conditional: a
/// znode created or changed since the copy is not at the target, so it must stay.
pub async fn delete_copied(
    client: &Client,
    source: &str,
    copied: &[(String, i32)],
) -> Result<(), ShellError> {
    for copied in copied.rchunks(1000) {
        let deletes = copied.iter().rev().fold(client.multi(), |multi, (path, version)| {
            multi.delete(Delete::new(path).version(*version))
        });
        deletes.await.map_err(|error| {
            ShellError::new(format!(
                "failed to delete {source} after copying; some or all of it remains: {error}"
            ))
        })?;
    }
    Ok(())
}

/// Returns the relative paths at which two subtrees differ, each with `left` or `right` if only
/// that side has it, and otherwise with `other`. An unspecified ACL equals any.
#[must_use]
pub fn differences<'a>(
    left: &'a BTreeMap<String, NodeCopy>,
    right: &'a BTreeMap<String, NodeCopy>,
) -> Vec<(&'a str, &'static str)> {
    let is_equal = |one: &NodeCopy, other: &NodeCopy| {
        one.data == other.data && (one.acl == other.acl || one.acl.is_none() || other.acl.is_none())
    };
    let all: BTreeSet<&String> = left.keys().chain(right.keys()).collect();
    let compare = |path: &'a String| match (left.get(path), right.get(path)) {
        (Some(one), Some(other)) => (!is_equal(one, other)).then_some((path.as_str(), "other")),
        (Some(_), None) => Some((path.as_str(), "left")),
        (None, _) => Some((path.as_str(), "right")),
    };
    all.into_iter().filter_map(compare).collect()
}

/// Returns an ACL that grants everything to this client's identity only. Returns `None` for servers
/// before 3.7, which lack `whoAmI`.
async fn own_acl(client: &Client) -> Option<Vec<Acl<'static>>> {
    let ids = client.who_am_i().await.ok()?;
    let is_authenticated = ids.iter().any(|id| id.scheme() != "ip");
    let own = if is_authenticated { Id::new("auth", "") } else { ids.into_iter().next()? };
    Some(vec![Acl { perms: Perms::ALL, id: own }])
}
