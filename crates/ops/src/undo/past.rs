//! The state that an undo returns to.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use base::{SessionId, Zxid};
use formats::connect_string::split_chroot;
use inspect::applications::Recognizer;
use inspect::history::{
    Change, Depth, Listing, Moment, Operation, Point, Selection, Source, Znode,
};
use tree::Owner;

use super::deleted::{DeletedBy, DeletedZnodes};
use super::path_map::PathMap;
use crate::paths::parent_of;

/// Each box takes the memory that the scan has just freed for the same znode.
pub(super) type PastZnodes = PathMap<Box<Znode>>;

/// The chroot of a connect string. History has the server's paths, and a session has the client's.
#[derive(Clone, Debug)]
pub struct Chroot(pub(super) String);

impl Chroot {
    /// Takes the chroot from a connect string.
    #[must_use]
    pub fn of(servers: &str) -> Chroot {
        let (_, path) = split_chroot(servers);
        Chroot(path.trim_end_matches('/').to_owned())
    }

    /// Returns a connect string without its chroot.
    #[must_use]
    pub fn strip(servers: &str) -> &str {
        split_chroot(servers).0
    }

    /// Returns the server's path for one of the client.
    #[must_use]
    pub fn to_server(&self, path: &str) -> String {
        if path == "/" && !self.0.is_empty() { self.0.clone() } else { format!("{}{path}", self.0) }
    }

    /// Shows `recognizer` the server's path for one of the client, without a copy if they are equal.
    pub(crate) fn observe(&self, recognizer: &mut Recognizer, path: &str) {
        match self.0.is_empty() {
            true => recognizer.observe(path),
            false => recognizer.observe(&self.to_server(path)),
        }
    }

    /// Returns the client's path for one of the server that is inside the chroot.
    #[must_use]
    pub fn to_client<'p>(&self, path: &'p str) -> &'p str {
        path.strip_prefix(&self.0).filter(|rest| !rest.is_empty()).unwrap_or("/")
    }

    /// True if the client's path is in `/zookeeper`, which belongs to the ensemble.
    pub(super) fn is_reserved(&self, path: &str) -> bool {
        is_reserved_on_server(&self.to_server(path))
    }
}

fn is_reserved_on_server(path: &str) -> bool {
    path.split('/').nth(1) == Some("zookeeper")
}

/// The znodes that an undo is about.
pub struct Scope<'a> {
    /// The chroot of the client.
    pub chroot: Chroot,
    /// The client's path of the subtree.
    pub root: &'a str,
    /// `None` for the whole subtree.
    pub deleted_by: Option<&'a DeletedBy>,
}

/// A subtree at a moment, without its ephemeral znodes.
pub struct Past {
    pub(super) root: String,
    pub(super) chroot: Chroot,
    pub(super) at: Point,
    /// By the client's path. Each has the highest counter that its path has had since.
    pub(super) znodes: PastZnodes,
    pub(super) notes: Vec<String>,
    /// The end of the source, if it could be read that far. There may be gaps before it.
    pub(super) end: Option<Point>,
    /// The zxid and time of the first and the last later write of each znode that exists at the end.
    pub(super) later: BTreeMap<Arc<str>, [(Zxid, i64); 2]>,
    /// The later ranges that could not be read.
    pub(super) gaps: Vec<String>,
    /// The session and the paths that a [`DeletedBy`] selects.
    pub(super) deleted: Option<(SessionId, HashSet<Arc<str>>)>,
}

impl Past {
    /// Reads a subtree, if it fits in `bytes_max`. This blocks.
    pub fn read(
        source: &Source,
        Scope { chroot, root, deleted_by }: Scope<'_>,
        moment: Moment,
        bytes_max: usize,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Past, String> {
        if chroot.is_reserved(root) {
            return Err("/zookeeper belongs to the ensemble, and cannot be undone".to_owned());
        }
        let selection = Selection { path: chroot.to_server(root), depth: Depth::Subtree };

        let mut entries = Vec::new();
        let mut ephemerals = 0_usize;
        let mut keep = |path: String, znode: Znode| {
            if matches!(znode.owner(), Owner::Session(_)) {
                ephemerals += 1;
            } else if !is_reserved_on_server(&path) {
                entries.push((Arc::from(chroot.to_client(&path)), Box::new(znode)));
            }
        };
        let state = source.visit_state(&selection, moment, bytes_max, progress, &mut keep)?;

        let at = state.to;
        let mut znodes = PastZnodes::new(entries);
        let mut notes = state.notes;
        if ephemerals > 0 && deleted_by.is_none() {
            notes.push(format!("ephemeral znodes are not restored; there were {ephemerals}"));
        }

        // A parent may have given out more numbers between the moment and its deletion.
        let since = Some(Moment::Zxid(at.zxid));
        let listing = Listing { selection, since, has_values: deleted_by.is_some() };
        let mut writes = BTreeMap::new();
        let mut deleted = DeletedZnodes::default();
        let mut follow = |change: Change| {
            let path = chroot.to_client(&change.path);
            let stamp = (change.zxid, change.time_ms);
            match change.operation {
                Operation::Create | Operation::SetData => {
                    let (shared, _) = znodes.share(path);
                    writes.entry(shared).or_insert([stamp; 2])[1] = stamp;
                }
                Operation::Delete => drop(writes.remove(path)),
                Operation::SetAcl | Operation::Reconfig => {}
            }

            if let Some(counter) = change.parent_counter
                && let Some(parent) = parent_of(path).and_then(|parent| znodes.get_mut(parent))
            {
                parent.stat.cversion = parent.stat.cversion.max(counter);
            }

            match deleted_by.filter(|_| change.zxid > at.zxid) {
                Some(by) => {
                    let path = path.to_owned();
                    deleted.follow(by, change, &path, &znodes)
                }
                None => Ok(()),
            }
        };

        let later = match source {
            Source::Archive(path) if !path.is_file() || path.as_os_str() == "-" => {
                Err("an archive from a pipe is read only up to the moment".to_owned())
            }
            _ => source.changes_within(&listing, bytes_max, progress, &mut follow),
        };

        let end = later.as_ref().ok().map(|it| it.to);
        // Damage after the moment must not prevent the undo.
        let gaps = later.map_or_else(|error| vec![error], |summary| summary.missing);
        let deleted = deleted_by.map(|it| (it.session, deleted.finish(&mut znodes)));
        let root = root.to_owned();
        Ok(Past { root, chroot, at, znodes, notes, end, later: writes, gaps, deleted })
    }

    /// The client's paths that a [`DeletedBy`] has selected, if there is one.
    pub fn deleted_paths(&self) -> Option<impl Iterator<Item = &str>> {
        self.deleted.as_ref().map(|(_, paths)| paths.iter().map(|path| &**path))
    }
}
