//! Znodes that are taken from one place and put into another.

use std::collections::{BTreeMap, BTreeSet};

use rookeeper_client::{Acl, Client, CreateError, ErrorCode, Id, Node, Perms, ReadError, SetError};

use crate::complaint::{About, Complaint, see_path};
use crate::walk::{Subtree, for_each, progress};

/// What is copied of a znode.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Held {
    pub(crate) data: Option<Vec<u8>>,
    /// None if nobody has said: open to all where it is new, and left as it is elsewhere.
    pub(crate) acl: Option<Vec<Acl<'static>>>,
    pub(crate) version: i32,
}

impl Held {
    /// None if the znode is ephemeral or was deleted.
    async fn read(client: &Client, path: &str) -> Result<Option<Held>, Complaint> {
        let (node, (acl, _)) = match tokio::try_join!(client.get(path), client.acl(path)) {
            Err(ReadError::NoNode) => return Ok(None),
            read => read.about(path)?,
        };
        let Node { data, is_null, stat } = node;
        let data = (!is_null).then_some(data);
        let held = Held { data, acl: Some(acl), version: stat.version };
        Ok((stat.ephemeral_owner == 0).then_some(held))
    }

    /// Whether not everybody may do everything.
    pub(crate) fn is_closed(&self) -> bool {
        self.acl.as_ref().is_some_and(|acl| *acl != [Acl::world(Perms::ALL)])
    }

    /// Sees that it can be written elsewhere.
    ///
    /// # Errors
    /// When who may use it is not told in full.
    pub(crate) fn see_that_all_is_known(&self, path: &str) -> Result<(), Complaint> {
        let is_masked =
            |entry: &Acl<'_>| entry.id.scheme() == "digest" && entry.id.name().ends_with(":x");
        if self.acl.iter().flatten().any(is_masked) {
            let why =
                "the hashes in its ACL are shown to administrators alone, and cannot be copied";
            return Err(Complaint::new(format!("{path}: {why}")));
        }
        Ok(())
    }

    async fn write(
        &self,
        client: &Client,
        path: &str,
        acl: Option<&[Acl<'static>]>,
        overwrites: bool,
    ) -> Result<(), Complaint> {
        let data = self.data.as_deref().unwrap_or_default();
        let mut create = client.create(path, data);
        if let Some(acl) = acl {
            create = create.acl(acl);
        }
        if self.data.is_none() {
            create = create.without_data();
        }
        match create.await {
            Err(CreateError::NodeExists) if overwrites => {
                // Nobody is to read for a moment what is not for him.
                if let Some(acl) = acl {
                    client.set_acl(path, acl).await.about(path)?;
                }
                self.set_data(client, path).await.about(path)
            }
            created => created.about(path).map(drop),
        }
    }

    async fn set_data(&self, client: &Client, path: &str) -> Result<(), SetError> {
        let set = client.set(path, self.data.as_deref().unwrap_or_default());
        let set = if self.data.is_none() { set.without_data() } else { set };
        set.await.map(drop)
    }

    /// Writes to `/`, which always exists, without overwriting anything: the data is set only if
    /// `/` has none and has the same ACL. Returns whether `/` now equals this znode.
    async fn fill_root(&self, client: &Client) -> Result<bool, Complaint> {
        let root = match Held::read(client, "/").await {
            Err(complaint) if complaint.code == Some(ErrorCode::NoAuth) => None,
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
            set => set.about("/").map(|()| true),
        }
    }
}

/// The znodes that [`take`] skipped.
#[derive(Clone, Copy)]
pub(crate) struct LeftOut {
    pub(crate) count: usize,
    /// How many of them this session may not read. The others are ephemeral or were deleted.
    pub(crate) unreadable: usize,
}

/// All below a znode that lasts, by its path from there; and how many are left out.
pub(crate) async fn take(
    client: &Client,
    root: &str,
) -> Result<(BTreeMap<String, Held>, LeftOut), Complaint> {
    let mut paths = Subtree::load(client, see_path(root)?).await?.open_paths()?;
    if root == "/" {
        // Each server has its own.
        paths.retain(|path| !path.starts_with("/zookeeper/") && path != "/zookeeper");
    }
    let count = paths.len();
    let below =
        |path: &str| path[root.trim_end_matches('/').len()..].trim_end_matches('/').to_owned();
    let mut progress = progress("reading", count);
    let held = for_each(&mut progress, paths, |path: String| {
        let (client, below) = (client.clone(), below(&path));
        async move { Ok((below, Held::read(&client, &path).await?)) }
    });
    let (mut taken, mut unreadable) = (BTreeMap::new(), 0);
    for read in held.await {
        match read {
            Ok((below, held)) => taken.extend(held.map(|held| (below, held))),
            Err(Complaint { code: Some(ErrorCode::NoAuth), .. }) => unreadable += 1,
            Err(complaint) => return Err(complaint),
        }
    }
    let left_out = LeftOut { count: count - taken.len(), unreadable };
    Ok((taken, left_out))
}

/// The result of [`put`].
pub(crate) struct Written {
    pub(crate) count: usize,
    /// True if the target is `/`, and it kept data or an ACL that differs from the source's.
    pub(crate) root_differs: bool,
}

/// Creates all of this below a path, parents first and the others at once.
pub(crate) async fn put(
    client: &Client,
    target: &str,
    mut all: BTreeMap<String, Held>,
    overwrites: bool,
) -> Result<Written, Complaint> {
    for (below, held) in &all {
        held.see_that_all_is_known(below)?;
    }
    let root = if target == "/" && !overwrites { all.remove("") } else { None };
    let count = put_all(client, target, all, overwrites).await?;
    let Some(root) = root else { return Ok(Written { count, root_differs: false }) };
    let is_equal = root.fill_root(client).await?;
    Ok(Written { count: count + usize::from(is_equal), root_differs: !is_equal })
}

async fn put_all(
    client: &Client,
    target: &str,
    all: BTreeMap<String, Held>,
    overwrites: bool,
) -> Result<usize, Complaint> {
    let mut progress = progress("writing", all.len());
    let parents: BTreeSet<String> =
        all.keys().filter_map(|below| Some(below.rsplit_once('/')?.0.to_owned())).collect();
    let own = own_acl(client).await;
    let mut levels: BTreeMap<usize, Vec<(String, Held)>> = BTreeMap::new();
    // Until all is there that is below them, these are for this session alone.
    let mut unfinished: BTreeMap<String, Vec<Acl<'static>>> = BTreeMap::new();
    for (below, mut held) in all {
        let path = format!("{}{below}", target.trim_end_matches('/'));
        let path = if path.is_empty() { "/".to_owned() } else { path };
        if held.is_closed() && parents.contains(&below) && own.is_some() {
            let acl = std::mem::replace(&mut held.acl, own.clone());
            unfinished.insert(path.clone(), acl.unwrap_or_default());
        }
        levels.entry(below.matches('/').count()).or_default().push((path, held));
    }
    let (mut written, mut trouble) = (BTreeSet::new(), None);
    for level in levels.into_values() {
        let outcomes = for_each(&mut progress, level, |(path, held)| {
            let client = client.clone();
            async move {
                let acl = held.acl.as_deref();
                (held.write(&client, &path, acl, overwrites).await, path)
            }
        });
        for (outcome, path) in outcomes.await {
            // One that was there may have lost its ACL before it refused the data.
            if outcome.is_ok() || overwrites {
                written.insert(path);
            }
            trouble = trouble.or(outcome.err());
        }
        if trouble.is_some() {
            break;
        }
    }
    // Whatever has gone wrong below them: those who may use them are not to stay locked out.
    for (path, acl) in unfinished.into_iter().rev().filter(|(path, _)| written.contains(path)) {
        let opened = client.set_acl(&path, &acl).await.about(&path);
        trouble = trouble.or(opened.err());
    }
    trouble.map_or(Ok(written.len()), Err)
}

/// What lets this session do everything, and others nothing. Servers before 3.7 do not say who it is.
async fn own_acl(client: &Client) -> Option<Vec<Acl<'static>>> {
    let ids = client.who_am_i().await.ok()?;
    let has_proved = ids.iter().any(|id| id.scheme() != "ip");
    let own = if has_proved { Id::new("auth", "") } else { ids.into_iter().next()? };
    Some(vec![Acl { perms: Perms::ALL, id: own }])
}
