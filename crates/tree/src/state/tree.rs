//! The data tree: znodes and sessions, their read accessors, and the primitives that change them
//! (Java: `DataTree`).
//!
//! # Invariants
//! - The digest, the byte counts and the subtree totals are updated with every change to a node.
//! - `ephemerals` and `reapable` hold exactly the live ephemeral, container and TTL nodes.
//! - Each node holds one reference to its ACL in the ACL table.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Bound;

use base::{SessionId, Zxid};
use wire::{Acl, Perms, StatPersisted};

use crate::acl::table::{AclId, AclList, AclTable};
use crate::state::digest::{self, NodeDigest};
use crate::state::node_ref::NodeRef;
use crate::state::options::Options;
use crate::state::owner::Owner;
use crate::state::quota::{self, LimitedPaths};
use crate::state::usage::{SubtreeTotals, Usage};
use crate::store::chunk::Content;
use crate::store::{NodeId, PREFETCH_MAX, PathLookup, Store, fill_from};

/// The system nodes, which cannot be deleted.
pub(crate) const PROTECTED: [&str; 4] = ["/", "/zookeeper", quota::ROOT, CONFIG];
/// The node that holds the ensemble's configuration.
pub(crate) const CONFIG: &str = "/zookeeper/config";

/// The interval of the digest log, in transactions.
const DIGEST_LOG_INTERVAL: i64 = 128;
/// The maximum length of the digest log.
const DIGEST_LOG_LEN: usize = 1024;

/// A tree of this many nodes stays in the CPU's cache, so prefetching would only cost time.
const CACHED_NODES_MAX: usize = 4096;

/// A node to insert.
#[derive(Clone, Copy)]
pub(crate) struct NewNode<'a> {
    pub(crate) path: &'a str,
    /// The last component of `path`.
    pub(crate) name: &'a str,
    pub(crate) data: Option<&'a [u8]>,
    /// The caller has already acquired a reference to this ACL.
    pub(crate) acl: AclId,
    pub(crate) stat: StatPersisted,
    pub(crate) digest: NodeDigest,
}

/// Half of the range of a sequence counter.
const HIGH_COUNTER: i32 = i32::MAX / 2;

/// The TTL nodes that transactions have created and deleted, for the metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TtlChanges {
    /// The number of creations. Loading a snapshot creates nothing.
    pub created: u64,
    /// The number of deletions, by a client or by the reaper.
    pub deleted: u64,
}

/// The replicated state of a server: znodes and sessions.
///
/// Reads take `&self`. The state changes only through transactions: see
/// [`Tree::apply`](crate::Tree::apply).
pub struct Tree {
    pub(crate) options: Options,
    pub(crate) store: Store,
    pub(crate) acls: AclTable,
    pub(super) totals: SubtreeTotals,
    // These collections are ordered, so that they grow in small steps and can be read in slices.
    pub(crate) sessions: BTreeMap<SessionId, i32>,
    pub(crate) ephemerals: BTreeMap<SessionId, BTreeSet<NodeId>>,
    ephemeral_count: usize,
    /// Container and TTL nodes, which the reaper checks.
    pub(crate) reapable: BTreeSet<NodeId>,
    pub(crate) ttl_changes: TtlChanges,
    pub(crate) limited: LimitedPaths,
    pub(crate) digest: u64,
    pub(crate) last_zxid: Zxid,
    pub(crate) digest_log: VecDeque<(Zxid, u64)>,
    pub(crate) path_bytes: usize,
    has_portable_digest: bool,
    has_matched_last_digest: bool,
    /// The paths that have had a high sequence counter. Their znodes may have been deleted since.
    high_counters: BTreeSet<String>,
    pub(crate) data_bytes: usize,
    longest_value_bytes: usize,
}

impl Tree {
    /// Creates the tree of a new database, with the system nodes.
    #[must_use]
    pub fn new(options: Options) -> Tree {
        let mut tree = Tree::root_only(options);
        let stat = StatPersisted::default();
        let zookeeper = tree.insert_empty(NodeId::ROOT, "/zookeeper", AclId::OPEN, stat);
        tree.insert_empty(zookeeper, quota::ROOT, AclId::OPEN, stat);
        tree.add_config_node();
        tree
    }

    /// Adds `/zookeeper/config` if it is missing, as in the data of ZooKeeper 3.4.
    pub(crate) fn add_config_node(&mut self) {
        if let (Some(parent), None) = (self.store.find("/zookeeper"), self.store.find(CONFIG)) {
            let read_only = self.acls.acquire(Some(&[Acl::world(Perms::READ)]));
            let stat = StatPersisted { aversion: -1, ..StatPersisted::default() };
            self.insert_empty(parent, CONFIG, read_only, stat);
        }
    }

    /// Creates a tree that has only a root.
    pub(crate) fn root_only(options: Options) -> Tree {
        let stat = StatPersisted::default();
        let digest = NodeDigest::of("", Some(b""), &stat);
        let crc = if options.digest_disabled { 0 } else { digest.0 };
        let root = Content { name: "", data: Some(b""), stat, acl: AclId::OPEN, crc };

        Tree {
            options,
            store: Store::new(options.hash_seed, &root),
            acls: AclTable::new(options.hash_seed),
            totals: SubtreeTotals::new(options.hash_seed),
            sessions: BTreeMap::new(),
            ephemerals: BTreeMap::new(),
            ephemeral_count: 0,
            reapable: BTreeSet::new(),
            ttl_changes: TtlChanges::default(),
            limited: LimitedPaths::default(),
            digest: crc.into(),
            last_zxid: Zxid::ZERO,
            digest_log: VecDeque::new(),
            path_bytes: 1,
            has_portable_digest: true,
            has_matched_last_digest: false,
            high_counters: BTreeSet::new(),
            data_bytes: 0,
            longest_value_bytes: 0,
        }
    }

    /// The zxid of the last applied transaction.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// The options that the tree was created with.
    #[must_use]
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The digest over all nodes; 0 when digests are disabled.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// The digests of every 128th transaction, the latest 1024 of them, for comparing servers.
    pub fn digest_log(&self) -> impl Iterator<Item = (Zxid, u64)> + '_ {
        self.digest_log.iter().copied()
    }

    /// Records that the transaction `zxid` was applied.
    pub(crate) fn advance_zxid(&mut self, zxid: Zxid) {
        self.last_zxid = self.last_zxid.max(zxid);
    }

    /// Adds the current digest to the digest log if `zxid` falls on the interval.
    pub(crate) fn log_digest(&mut self, zxid: Zxid) {
        if zxid.0 % DIGEST_LOG_INTERVAL == 0 && !self.options.digest_disabled {
            self.digest_log.push_back((zxid, self.digest));
            if self.digest_log.len() > DIGEST_LOG_LEN {
                self.digest_log.pop_front();
            }
        }
    }

    /// The number of nodes as Java reports it, with the root counted twice.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.store.len() + 1
    }

    /// Length of all paths and all data, in bytes.
    #[must_use]
    pub fn data_size(&self) -> usize {
        self.path_bytes + self.data_bytes
    }

    /// The length of the longest value that a znode has had since the tree was loaded, in bytes.
    #[must_use]
    pub fn longest_value_bytes(&self) -> usize {
        self.longest_value_bytes
    }

    /// The schemes that the ACLs of this tree use.
    #[must_use]
    pub fn acl_schemes(&self) -> BTreeSet<String> {
        let mut schemes = BTreeSet::new();
        for (_, list) in self.acls.all() {
            schemes.extend(list.iter().map(|entry| entry.id.scheme().into()));
        }
        schemes
    }

    /// The slice of the distinct ACLs with this number, from 0; `None` after the last one. The tree
    /// may change between two calls.
    #[must_use]
    pub fn acl_slice(&self, number: usize) -> Option<Vec<AclList>> {
        self.acls.slice(number)
    }

    /// The number of entries in the longest ACL of this tree.
    #[must_use]
    pub fn longest_acl(&self) -> usize {
        self.acls.all().map(|(_, list)| list.len()).max().unwrap_or(0)
    }

    /// False once the tree has had a path that is not ASCII. Java hashes paths in the JVM's default
    /// charset, so its digest of an equal tree may then differ (C-222).
    #[must_use]
    pub fn has_portable_digest(&self) -> bool {
        self.has_portable_digest
    }

    /// Compares the tree with the digest of the log entry that it ends with. Returns its own digest
    /// minus that one.
    pub fn compare_digest(&mut self, logged: u64) -> u64 {
        self.has_matched_last_digest = self.digest == logged;
        self.digest.wrapping_sub(logged)
    }

    /// True if the last [`Tree::compare_digest`] has found no difference.
    #[must_use]
    pub fn has_matched_last_digest(&self) -> bool {
        self.has_matched_last_digest
    }

    /// The path and the value of each sequence counter that has used half of its range.
    pub fn high_counters(&self) -> impl Iterator<Item = (&str, i32)> {
        self.high_counters.iter().filter_map(|path| {
            let counter = self.store.node(self.store.find(path)?).stat().cversion;
            (counter > HIGH_COUNTER).then_some((path.as_str(), counter))
        })
    }

    /// Remembers the znode at `path` if its counter is high, so that no check has to visit the
    /// tree.
    #[inline]
    pub(crate) fn record_counter(&mut self, path: &str, counter: i32) {
        if counter > HIGH_COUNTER {
            self.add_high_counter(path);
        }
    }

    #[cold]
    fn add_high_counter(&mut self, path: &str) {
        let path = if path.is_empty() { "/" } else { path };
        if !self.high_counters.contains(path) {
            self.high_counters.insert(path.into());
        }
    }

    /// Number of ephemeral nodes.
    #[must_use]
    pub fn ephemeral_count(&self) -> usize {
        self.ephemeral_count
    }

    /// Returns the changes since the last call, including those of replayed transactions.
    pub fn take_ttl_changes(&mut self) -> TtlChanges {
        core::mem::take(&mut self.ttl_changes)
    }

    /// Number of sessions.
    #[must_use]
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    /// All sessions with their timeouts in milliseconds.
    pub fn sessions(&self) -> impl Iterator<Item = (SessionId, i32)> + '_ {
        self.sessions.iter().map(|(id, timeout_ms)| (*id, *timeout_ms))
    }

    /// The sessions from `start` on with their timeouts, in the order of their ids.
    pub fn sessions_from(&self, start: Bound<SessionId>) -> impl Iterator<Item = (SessionId, i32)> {
        self.sessions.range((start, Bound::Unbounded)).map(|(id, timeout_ms)| (*id, *timeout_ms))
    }

    /// Whether the session exists, as of the last transaction.
    #[must_use]
    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// The node at `path`. As in Java the empty path names the root.
    #[must_use]
    pub fn node(&self, path: &str) -> Option<NodeRef<'_>> {
        self.store.find(path).map(|id| self.node_ref(id))
    }

    /// The size of a prefetch batch: more than the cache misses that a CPU can overlap, and few
    /// enough that the fetched data is still cached when it is used.
    pub const PREFETCH_MAX: usize = PREFETCH_MAX;

    /// Prefetches the nodes at the first [`Tree::PREFETCH_MAX`] of these paths, for lookups that
    /// follow immediately. The paths need not exist or be valid.
    pub fn prefetch<'p>(&self, paths: impl Iterator<Item = &'p [u8]>) {
        if self.store.len() <= CACHED_NODES_MAX {
            return;
        }

        let mut batch = [&[][..]; PREFETCH_MAX];
        let batch = fill_from(&mut batch, paths);

        // A single lookup gains nothing.
        if batch.len() > 1 {
            self.store.prefetch(batch);
        }
    }

    /// Paths of the session's ephemeral nodes, in no order.
    pub fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = String> + '_ {
        self.ephemerals.get(&session).into_iter().flatten().map(|id| self.store.path(*id))
    }

    /// Sessions that own ephemeral nodes, in no order.
    pub fn ephemeral_owners(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.ephemerals.keys().copied()
    }

    /// The paths with a quota that sort after `path`, in order.
    pub fn quota_paths_after<'t>(&'t self, path: &str) -> impl Iterator<Item = &'t str> + use<'t> {
        self.limited.after(path)
    }

    /// The limits and the usage of the quota on `path`.
    #[must_use]
    pub fn quota(&self, path: &str) -> Option<(quota::Limits, quota::Limits)> {
        let read = |path: &str| Some(quota::Limits::parse(self.node(path)?.data()?));
        let limits = read(&quota::limits_path(path))?;
        let usage = read(&quota::stats_path(path)).unwrap_or(quota::Limits::usage(0, 0));
        Some((limits, usage))
    }

    fn insert_empty(
        &mut self,
        parent: NodeId,
        path: &str,
        acl: AclId,
        stat: StatPersisted,
    ) -> NodeId {
        let name = path.rsplit_once('/').map_or(path, |(_, name)| name);
        let data = Some(&b""[..]);
        let digest = self.digest_of(path, self.digest_prefix(path, data), &stat);

        let lookup = self.store.lookup(path);
        self.insert_node(parent, lookup, &NewNode { path, name, data, acl, stat, digest })
    }

    /// Adds a node below `parent`, without touching the parent's stat.
    pub(crate) fn insert_node(
        &mut self,
        parent: NodeId,
        lookup: PathLookup,
        new_node: &NewNode<'_>,
    ) -> NodeId {
        let id = self.insert_unindexed(parent, new_node);
        self.store.index(id, lookup);
        id
    }

    /// Like `insert_node`, but does not add the node to the index.
    pub(crate) fn insert_unindexed(&mut self, parent: NodeId, new_node: &NewNode<'_>) -> NodeId {
        let NewNode { path, name, data, acl, stat, digest } = *new_node;
        let content = Content { name, data, stat, acl, crc: digest.0 };
        let id = self.store.insert(parent, &content);

        self.digest = self.digest.wrapping_add(digest.0.into());
        self.has_portable_digest &= name.is_ascii();

        let data_len = data.map_or(0, <[u8]>::len);
        self.path_bytes += path.len();
        self.data_bytes += data_len;
        self.longest_value_bytes = self.longest_value_bytes.max(data_len);
        self.totals.record_insertion(&self.store, parent, data_len);

        match Owner::read(stat.ephemeral_owner, self.options.types) {
            Owner::Persistent => {}
            Owner::Session(session) => {
                self.ephemerals.entry(session).or_default().insert(id);
                self.ephemeral_count += 1;
            }
            Owner::Container | Owner::Ttl(_) => {
                self.reapable.insert(id);
            }
        }
        id
    }

    /// Removes a childless node, without touching its parent's stat. Returns the length of its data
    /// in bytes.
    pub(crate) fn remove_node(&mut self, id: NodeId, path: &str) -> usize {
        let node = self.store.node(id);
        let stat = node.stat();
        let data_len = node.data_len();
        let acl = node.acl();
        self.digest = self.digest.wrapping_sub(node.crc().into());

        // The totals read the node, so they are updated while the store still holds it.
        self.totals.record_removal(&self.store, id);
        self.store.remove(id, path);
        self.acls.release(acl);

        self.path_bytes -= path.len();
        self.data_bytes -= data_len;

        match Owner::read(stat.ephemeral_owner, self.options.types) {
            Owner::Persistent => {}
            Owner::Session(session) => self.remove_ephemeral(session, id),
            Owner::Container => {
                self.reapable.remove(&id);
            }
            Owner::Ttl(_) => {
                self.reapable.remove(&id);
                self.ttl_changes.deleted += 1;
            }
        }
        data_len
    }

    fn remove_ephemeral(&mut self, session: SessionId, id: NodeId) {
        if let Some(ids) = self.ephemerals.get_mut(&session) {
            self.ephemeral_count -= usize::from(ids.remove(&id));
            if ids.is_empty() {
                self.ephemerals.remove(&session);
            }
        }
    }

    /// Changes a node's stat, and updates the digest.
    pub(crate) fn update_stat(
        &mut self,
        id: NodeId,
        path: &str,
        f: impl FnOnce(&mut StatPersisted),
    ) {
        let node = self.store.node(id);
        let before = node.stat();
        let old_crc = node.crc();

        let mut after = before;
        f(&mut after);

        let is_in_digest = self.is_in_digest(path);
        let crc = if is_in_digest { digest::with_new_stat(old_crc, &before, &after) } else { 0 };
        self.store.set_stat(id, &after, crc);
        self.digest = digest::replace(self.digest, old_crc, crc);
    }

    /// Replaces a node's data, changes its stat, and updates the digest.
    pub(crate) fn update_data(
        &mut self,
        id: NodeId,
        path: &str,
        data: Option<&[u8]>,
        f: impl FnOnce(&mut StatPersisted),
    ) {
        self.update_hashed_data(id, path, data, self.digest_prefix(path, data), f);
    }

    /// Like `update_data`, with the [`Tree::digest_prefix`] of the path and the new data. Returns
    /// the length of the old data in bytes, and the new stat.
    pub(crate) fn update_hashed_data(
        &mut self,
        id: NodeId,
        path: &str,
        data: Option<&[u8]>,
        prefix: u32,
        f: impl FnOnce(&mut StatPersisted),
    ) -> (usize, StatPersisted) {
        debug_assert_eq!(prefix, self.digest_prefix(path, data), "wrong CRC for {path}");

        let node = self.store.node(id);
        let mut stat = node.stat();
        let old_crc = node.crc();
        let old_len = node.data_len();

        f(&mut stat);
        let NodeDigest(crc) = self.digest_of(path, prefix, &stat);
        self.store.set(id, data, &stat, crc);
        self.digest = digest::replace(self.digest, old_crc, crc);

        let new_len = data.map_or(0, <[u8]>::len);
        if new_len != old_len {
            self.data_bytes = self.data_bytes - old_len + new_len;
            self.longest_value_bytes = self.longest_value_bytes.max(new_len);

            let change = Usage { nodes: 0, bytes: signed(new_len) - signed(old_len) };
            self.totals.record_change(&self.store, self.store.node(id).links().parent, change);
        }

        (old_len, stat)
    }

    /// The CRC-32 of path and data, or 0 if the node is not part of the digest.
    pub(crate) fn digest_prefix(&self, path: &str, data: Option<&[u8]>) -> u32 {
        if self.is_in_digest(path) { digest::prefix(path, data) } else { 0 }
    }

    /// The contribution to the digest of a node with this [`Tree::digest_prefix`].
    pub(crate) fn digest_of(&self, path: &str, prefix: u32, stat: &StatPersisted) -> NodeDigest {
        if !self.is_in_digest(path) {
            return NodeDigest::default();
        }
        NodeDigest(digest::contribution(prefix, stat))
    }

    /// True if the node at `path` is part of the digest.
    pub(crate) fn is_in_digest(&self, path: &str) -> bool {
        !self.options.digest_disabled && digest::is_included(path)
    }

    /// Recounts the usage of the subtree at `path` into its stats node, if there is one.
    pub(crate) fn recount_quota(&mut self, path: &str) {
        let Some(stats) = self.store.find(&quota::stats_path(path)) else {
            return;
        };

        let used = self.store.find(path).map(|top| self.usage(top)).unwrap_or_default();
        let text = quota::Limits::usage(used.nodes, used.bytes).to_string();
        self.update_data(stats, &quota::stats_path(path), Some(text.as_bytes()), |_| {});
    }

    /// The number of nodes and bytes of data in a subtree.
    pub(super) fn usage(&self, top: NodeId) -> Usage {
        if top == NodeId::ROOT {
            return Usage { nodes: signed(self.store.len()), bytes: signed(self.data_bytes) };
        }

        let mut usage = self.totals.below(&self.store, top);
        usage += Usage::of_node(self.store.node(top).data_len());
        usage
    }
}

/// A length as the signed integer that the protocol and the files use.
pub(crate) fn length(bytes: &[u8]) -> i64 {
    signed(bytes.len())
}

pub(crate) fn signed(length: usize) -> i64 {
    i64::try_from(length).unwrap_or(i64::MAX)
}
