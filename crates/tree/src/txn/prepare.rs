//! Validates write requests and turns them into transactions (Java: `PrepRequestProcessor`).
//!
//! # Invariants
//! - Preparing reads the tree and changes only the overlay.
//! - Every request yields exactly one log entry. A rejected request yields an error transaction.
//! - Checks run in ZooKeeper's order, so clients get the same error codes.

use alloc::format;
use alloc::vec::Vec;

use base::{SessionId, Zxid};
use bstr::ByteSlice;
use wire::{
    Acl, CheckTxn, CheckVersionRequest, CloseSessionTxn, CreateContainerTxn, CreateMode,
    CreateRequest, CreateTtlTxn, CreateTxn, DeleteRequest, DeleteTxn, ErrorCode, Id, OpCode, Perms,
    Record, SetAclRequest, SetAclTxn, SetDataRequest, SetDataTxn, StatPersisted, Text, Txn,
    TxnDigest, TxnHeader, WriteRequest,
};

use crate::acl::auth::Authenticator;
use crate::acl::permission::{AclCache, effective_acl, is_open};
use crate::acl::table::AclList;
use crate::state::digest;
use crate::state::owner::{Owner, TTL_MS_MAX};
use crate::state::quota;
use crate::state::tree::{CONFIG, PROTECTED, Tree, length};
use crate::store::PREFETCH_MAX;
use crate::txn::keeper::Removals;
use crate::txn::overlay::{Overlay, PendingNode};

/// The settings that decide whether a request is accepted.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The authentication schemes.
    pub schemes: Authenticator,
    /// Whether ACL checks are skipped (`zookeeper.skipACL`).
    pub skip_acl: bool,
    /// Whether hard quotas are enforced (`zookeeper.enforceQuota`).
    pub enforce_quota: bool,
    /// Whether closeSession transactions omit the paths (`closeSessionTxn.enabled=false`).
    pub close_session_without_paths: bool,
    /// Whether reconfig is enabled (`reconfigEnabled`).
    pub reconfig_enabled: bool,
    /// The longest log entry that every reader of the log accepts, in bytes; 0 means no limit. A
    /// request that would exceed it is rejected (C-005). Java writes such an entry, and then fails
    /// to restart (ZOOKEEPER-4306) or loses its quorum (ZOOKEEPER-3496).
    pub entry_bytes_max: usize,
    /// The longest log entry that ZooKeeper before 3.5.7 reads, in bytes. What such a server would
    /// not write, a digest or the paths of a closeSession, never takes an entry beyond it (C-221).
    pub old_entry_bytes_max: Option<usize>,
    /// `multiRead.maxOps`, if it is set.
    pub multi_read_ops_max: Option<u32>,
    /// `multiRead.maxResponseBytes`, if it is set.
    pub multi_read_bytes_max: Option<u64>,
}

impl Rules {
    /// True if ZooKeeper before 3.5.7 can read a log entry of this length.
    #[must_use]
    pub fn fits_old_servers(&self, entry_bytes: usize) -> bool {
        self.old_entry_bytes_max.is_none_or(|max| entry_bytes <= max)
    }

    /// The value of [`Rules::entry_bytes_max`] that rejects what an old member could not read.
    #[must_use]
    pub fn entry_bytes_max_with_old_member(&self) -> usize {
        // That limit counts the digest, which the longest entries omit.
        let old = self.old_entry_bytes_max.map_or(usize::MAX, |max| max + digest::LOGGED_LEN);
        self.entry_bytes_max.min(old)
    }
}

/// The sender of a request, and the zxid and time of its transaction.
#[derive(Clone, Copy, Debug)]
pub struct TxnContext<'r> {
    /// The session; 0 for the server itself.
    pub session: SessionId,
    /// The request's xid; 0 for the server itself.
    pub cxid: i32,
    /// The transaction's zxid.
    pub zxid: Zxid,
    /// The wall clock, in milliseconds.
    pub wall_ms: i64,
    /// The authenticated identities of the connection.
    pub identities: &'r [Id<'static>],
}

impl TxnContext<'_> {
    fn header(&self, op: OpCode) -> TxnHeader {
        TxnHeader {
            session: self.session,
            cxid: self.cxid,
            zxid: self.zxid,
            time_ms: self.wall_ms,
            op: op.code(),
        }
    }
}

/// A multi that triggers more quota recounts than this is rejected (C-039).
const RECOUNTS_MAX: usize = 16;

/// The read-only inputs for preparing one request.
pub(super) struct Preparer<'p> {
    pub(super) tree: &'p Tree,
    rules: &'p Rules,
    pub(super) context: &'p TxnContext<'p>,
    acl_cache: AclCache,
}

impl Overlay {
    /// Appends the log entry for `request` to `out`. A request that fails becomes an error
    /// transaction, which uses a zxid like any other.
    ///
    /// Checks run in ZooKeeper's order (`PrepRequestProcessor`), and the first failure wins.
    pub fn prepare(
        &mut self,
        tree: &Tree,
        rules: &Rules,
        context: &TxnContext<'_>,
        request: &WriteRequest<'_>,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        let is_multi = matches!(request, WriteRequest::Multi(_) | WriteRequest::Keeper(_));
        context.header(if is_multi { OpCode::Multi } else { request.op() }).write(out);

        let preparer = Preparer { tree, rules, context, acl_cache: AclCache::default() };
        self.begin();
        let prepared = if is_multi {
            self.multi(&preparer, request.parts(), out)
        } else {
            preparer.single(self, request).map(|txn| txn.write(out))
        };

        let record_bytes = out.len() - start;
        let entry_bytes = record_bytes + digest::LOGGED_LEN;
        let fits_old = rules.fits_old_servers(entry_bytes);
        let too_long = rules.entry_bytes_max > 0 && entry_bytes > rules.entry_bytes_max;
        match prepared {
            // A closeSession cannot be rejected. Omit the paths: each server then finds the
            // ephemerals itself.
            Ok(()) if (too_long || !fits_old) && matches!(request, WriteRequest::CloseSession) => {
                out.truncate(start);
                context.header(OpCode::CloseSession).write(out);
            }
            // An old server can read this entry only without the digest, which is optional.
            Ok(()) if !too_long && !fits_old && rules.fits_old_servers(record_bytes) => {}
            Ok(()) if !too_long => self.write_digest(tree, out),
            refused => {
                let code = refused.err().unwrap_or(ErrorCode::BadArguments);
                self.rollback(tree);
                out.truncate(start);
                Self::prepare_error(context, code, out);
            }
        }
    }

    /// Appends the error transaction for a request that has already failed.
    pub fn prepare_error(context: &TxnContext<'_>, code: ErrorCode, out: &mut Vec<u8>) {
        context.header(OpCode::Error).write(out);
        Txn::Error(code.code()).write(out);
    }

    /// Appends the log entry that sets the ensemble's configuration to `text`. Returns false, and
    /// appends an error transaction instead, if the sender may not write `/zookeeper/config`.
    pub fn prepare_reconfig(
        &mut self,
        tree: &Tree,
        rules: &Rules,
        context: &TxnContext<'_>,
        text: &str,
        out: &mut Vec<u8>,
    ) -> bool {
        let preparer = Preparer { tree, rules, context, acl_cache: AclCache::default() };
        self.begin();
        let prepared = preparer.reconfig(self, text.as_bytes());

        match &prepared {
            Ok(txn) => {
                context.header(OpCode::Reconfig).write(out);
                txn.write(out);
                self.write_digest(tree, out);
            }
            Err(code) => Self::prepare_error(context, *code, out),
        }
        prepared.is_ok()
    }

    /// Appends the log entry that creates a session with the given timeout in milliseconds.
    pub fn prepare_session(
        &mut self,
        tree: &Tree,
        context: &TxnContext<'_>,
        timeout_ms: i32,
        out: &mut Vec<u8>,
    ) {
        context.header(OpCode::CreateSession).write(out);
        Txn::CreateSession(timeout_ms).write(out);
        self.write_digest(tree, out);
    }

    fn write_digest(&self, tree: &Tree, out: &mut Vec<u8>) {
        if !tree.options().digest_disabled {
            let tree_digest = self.digest().cast_signed();
            TxnDigest { version: digest::VERSION, tree_digest }.write(out);
        }
    }

    /// Prepares a multi atomically: the first operation that fails rolls back the earlier ones.
    ///
    /// # Errors
    /// Returns an error for the whole request if an operation is undecodable, or if the multi is
    /// too long or triggers too many quota recounts.
    fn multi(
        &mut self,
        preparer: &Preparer<'_>,
        parts: &[WriteRequest<'_>],
        out: &mut Vec<u8>,
    ) -> Result<(), ErrorCode> {
        let recounted = parts.iter().filter(|part| quota::triggers_recount(part));
        if recounted.count() > RECOUNTS_MAX {
            return Err(ErrorCode::BadArguments);
        }

        // The number of records is filled in at the end, because a removeRecursive adds some.
        let begin = out.len();
        0i32.write(out);

        let mut has_failed = false;
        let mut removals = None;
        for (index, part) in parts.iter().enumerate() {
            if index % PREFETCH_MAX == 0 {
                let next = parts[index..].iter().take(PREFETCH_MAX);
                preparer.tree.prefetch(next.filter_map(|part| part.path().map(str::as_bytes)));
            }

            let prepared = if has_failed {
                Err(ErrorCode::RuntimeInconsistency)
            } else if let WriteRequest::Keeper(write) = part {
                let removals = removals.get_or_insert_with(|| Removals::new(preparer.rules, parts));
                preparer.keeper_write(self, write, removals, out)
            } else {
                preparer.single(self, part)
            };

            // The caller rolls back the earlier operations, which Java leaves pending (C-233).
            if matches!(prepared, Err(ErrorCode::MarshallingError)) {
                return Err(ErrorCode::MarshallingError);
            }

            let txn = prepared.unwrap_or_else(|code| {
                has_failed = true;
                Txn::Error(code.code())
            });
            write_part(&txn, out);

            let bytes_max = preparer.rules.entry_bytes_max;
            if bytes_max > 0 && out.len() - begin > bytes_max {
                return Err(ErrorCode::BadArguments);
            }
        }

        // A multi decoded from a frame always has a count that fits.
        let count = parts.len() + removals.map_or(0, |removals| removals.extra_records);
        let count = i32::try_from(count).unwrap_or(i32::MAX).to_be_bytes();
        out[begin..][..count.len()].copy_from_slice(&count);

        // A failed multi is logged with its records, but none of them is applied.
        if has_failed {
            self.rollback(preparer.tree);
        }
        Ok(())
    }
}

impl Preparer<'_> {
    fn single<'a>(
        &self,
        overlay: &mut Overlay,
        request: &WriteRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        match request {
            WriteRequest::Create(create) => self.create(overlay, create),
            WriteRequest::Delete(delete) => self.delete(overlay, delete),
            WriteRequest::DeleteContainer(delete) => self.reap(overlay, &delete.path),
            WriteRequest::SetData(set) => self.set_data(overlay, set),
            WriteRequest::SetAcl(set) => self.set_acl(overlay, set),
            WriteRequest::Check(check) => self.check(overlay, check),
            WriteRequest::CloseSession => Ok(self.close_session(overlay)),
            WriteRequest::Reconfig(_) if !self.rules.reconfig_enabled => {
                Err(ErrorCode::ReconfigDisabled)
            }
            WriteRequest::Reconfig(_) | WriteRequest::Multi(_) | WriteRequest::Keeper(_) => {
                Err(ErrorCode::Unimplemented)
            }
        }
    }

    pub(super) fn create<'a>(
        &self,
        overlay: &mut Overlay,
        create: &CreateRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        let mode = self.create_mode(create)?;
        let parent_path = parent_of(&create.path)?;
        let counter = wire::counter::requested(create)?;

        let schemes = &self.rules.schemes;
        let identities = self.context.identities;
        let acl = match counter {
            // No watcher may read the interim child, so none is told of it.
            Some(_) => Vec::from([Acl::world(Perms::DELETE)]),
            None => effective_acl(schemes, create.acl.as_deref(), identities)?,
        };

        let mut parent = overlay.node(self.tree, parent_path)?;
        self.check_permission(Perms::CREATE, &parent.acl)?;

        // The counter stays at its maximum. Equal numbers would give two clients one lock (C-223).
        if mode.is_sequential() && parent.stat().cversion == i32::MAX {
            return Err(ErrorCode::BadArguments);
        }

        // The path is validated with its sequence number, which makes `/queue/` a valid request.
        let path = if mode.is_sequential() {
            Text::Owned(format!("{}{:010}", create.path, parent.stat().cversion))
        } else {
            create.path.clone()
        };
        validate(&path)?;
        if overlay.node(self.tree, &path).is_ok() {
            return Err(ErrorCode::NodeExists);
        }
        if let Owner::Session(_) = self.owner_of(&parent) {
            return Err(ErrorCode::NoChildrenForEphemerals);
        }

        quota::validate(&path, create.data)?;
        let data_len = create.data.map_or(0, length);
        self.check_quota(overlay, &path, data_len, 1)?;

        // A counter at its maximum leaves the parent's stat alone (C-223). Apply has the same rule;
        // otherwise the digests would differ.
        let zxid = self.context.zxid;
        let parent_cversion = self.next_counter(&parent, counter)?;
        if parent_cversion > parent.stat().cversion {
            parent.update_stat(|stat| {
                stat.cversion = parent_cversion;
                stat.pzxid = zxid;
            });
        }
        parent.children += 1;

        let owner = self.owner_for(create, mode);
        let prefix = self.tree.digest_prefix(&path, create.data);
        let node =
            PendingNode::new(self.new_stat(owner), overlay.to_acl_list(&acl), prefix, data_len);

        overlay.add_hint(zxid, parent.id, prefix);
        overlay.change(self.tree, parent_path, zxid, parent);
        overlay.change(self.tree, &path, zxid, node);

        Ok(create_txn(create, path, acl, owner, parent_cversion))
    }

    /// Returns the parent's counter after a create, which may ask for a higher one (C-209).
    fn next_counter(&self, parent: &PendingNode, requested: Option<i32>) -> Result<i32, ErrorCode> {
        let next = parent.stat().cversion.saturating_add(1);
        let Some(requested) = requested else { return Ok(next) };

        self.check_permission(Perms::ADMIN, &parent.acl)?;
        let has_room = (0..i32::MAX).contains(&parent.stat().cversion);
        if has_room { Ok(next.max(requested)) } else { Err(ErrorCode::BadArguments) }
    }

    /// Returns the create mode if it is valid for the operation. Java accepts a createTTL with a
    /// non-TTL mode and a negative TTL, which no server can apply (C-004). Rookeeper rejects it.
    fn create_mode(&self, create: &CreateRequest<'_>) -> Result<CreateMode, ErrorCode> {
        let mode = CreateMode::from_code(create.flags).ok_or(ErrorCode::BadArguments)?;
        if mode.has_ttl() && !self.tree.options().types.enabled {
            return Err(ErrorCode::Unimplemented);
        }

        let with_ttl = create.op == OpCode::CreateTtl;
        let in_range = (1..=TTL_MS_MAX).contains(&create.ttl_ms);
        match (with_ttl, mode.has_ttl()) {
            (true, true) if in_range => Ok(mode),
            (false, false) => Ok(mode),
            (true | false, _) => Err(ErrorCode::BadArguments),
        }
    }

    /// The opcode, not the mode, makes a container or TTL node.
    fn owner_for(&self, create: &CreateRequest<'_>, mode: CreateMode) -> Owner {
        if create.op == OpCode::CreateContainer {
            Owner::Container
        } else if create.op == OpCode::CreateTtl {
            Owner::Ttl(create.ttl_ms)
        } else if mode.is_ephemeral() {
            Owner::Session(self.context.session)
        } else {
            Owner::Persistent
        }
    }

    fn new_stat(&self, owner: Owner) -> StatPersisted {
        let zxid = self.context.zxid;
        let time = self.context.wall_ms;
        StatPersisted {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time,
            mtime: time,
            ephemeral_owner: owner.write(),
            ..StatPersisted::default()
        }
    }

    pub(super) fn delete<'a>(
        &self,
        overlay: &mut Overlay,
        delete: &DeleteRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        let parent_path = deletable_parent_of(&delete.path)?;
        let parent = overlay.node(self.tree, parent_path)?;
        self.check_permission(Perms::DELETE, &parent.acl)?;

        let node = overlay.node(self.tree, &delete.path)?;
        next_version(node.stat().version, delete.version)?;
        if node.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }

        overlay.add_hint(self.context.zxid, node.id, 0);
        overlay.change(self.tree, &delete.path, self.context.zxid, node.deleted());
        self.update_parent_on_delete(overlay, parent_path, parent);
        Ok(Txn::Delete(DeleteTxn { path: delete.path.clone() }))
    }

    /// Prepares the deletion of an expired container or TTL node. Fails if the node now has
    /// children or is ephemeral.
    fn reap<'a>(&self, overlay: &mut Overlay, path: &Text<'a>) -> Result<Txn<'a>, ErrorCode> {
        let parent_path = deletable_parent_of(path)?;
        let parent = overlay.node(self.tree, parent_path)?;
        if self.context.session != SessionId::NONE {
            // An older member forwards this from a client, which needs the permission (C-049).
            self.check_permission(Perms::DELETE, &parent.acl)?;
        }

        let node = overlay.node(self.tree, path)?;
        if node.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        if let Owner::Session(_) = self.owner_of(&node) {
            return Err(ErrorCode::BadVersion);
        }

        overlay.add_hint(self.context.zxid, node.id, 0);
        self.remove(overlay, path, parent_path, node);
        Ok(Txn::DeleteContainer(DeleteTxn { path: path.clone() }))
    }

    pub(super) fn remove(
        &self,
        overlay: &mut Overlay,
        path: &str,
        parent_path: &str,
        node: PendingNode,
    ) {
        let zxid = self.context.zxid;
        overlay.change(self.tree, path, zxid, node.deleted());
        if let Ok(parent) = overlay.node(self.tree, parent_path) {
            self.update_parent_on_delete(overlay, parent_path, parent);
        }
    }

    fn update_parent_on_delete(&self, overlay: &mut Overlay, path: &str, mut parent: PendingNode) {
        parent.children -= 1;
        parent.update_stat(|stat| stat.pzxid = self.context.zxid);
        overlay.change(self.tree, path, self.context.zxid, parent);
    }

    fn set_data<'a>(
        &self,
        overlay: &mut Overlay,
        set: &SetDataRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        validate(&set.path)?;
        let mut node = overlay.node(self.tree, &set.path)?;
        self.check_permission(Perms::WRITE, &node.acl)?;

        quota::validate(&set.path, set.data)?;
        let data_len = set.data.map_or(0, length);
        self.check_quota(overlay, &set.path, data_len - node.data_len, 0)?;
        let version = next_version(node.stat().version, set.version)?;

        let prefix = self.tree.digest_prefix(&set.path, set.data);
        node.set_data(prefix, version, self.context.zxid, self.context.wall_ms);
        node.data_len = data_len;

        overlay.add_hint(self.context.zxid, node.id, prefix);
        overlay.change(self.tree, &set.path, self.context.zxid, node);
        Ok(Txn::SetData(SetDataTxn { path: set.path.clone(), data: set.data, version }))
    }

    fn reconfig<'a>(&self, overlay: &mut Overlay, text: &'a [u8]) -> Result<Txn<'a>, ErrorCode> {
        let mut node = overlay.node(self.tree, CONFIG)?;
        self.check_permission(Perms::WRITE, &node.acl)?;

        // The header, the path and the digest of the entry take less than this.
        let entry_bytes = text.len() + 128;
        if (1..entry_bytes).contains(&self.rules.entry_bytes_max) {
            return Err(ErrorCode::BadArguments);
        }

        let prefix = self.tree.digest_prefix(CONFIG, Some(text));
        node.set_data(prefix, -1, self.context.zxid, self.context.wall_ms);
        node.data_len = length(text);

        overlay.change(self.tree, CONFIG, self.context.zxid, node);
        Ok(Txn::Reconfig(SetDataTxn { path: CONFIG.into(), data: Some(text), version: -1 }))
    }

    fn set_acl<'a>(
        &self,
        overlay: &mut Overlay,
        set: &SetAclRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        validate(&set.path)?;
        let acl = effective_acl(&self.rules.schemes, set.acl.as_deref(), self.context.identities)?;

        let mut node = overlay.node(self.tree, &set.path)?;
        self.check_permission(Perms::ADMIN, &node.acl)?;
        let version = next_version(node.stat().aversion, set.version)?;

        // Later requests are checked against the new ACL even before it is applied (C-027).
        node.acl = overlay.to_acl_list(&acl);
        node.update_stat(|stat| stat.aversion = version);

        overlay.change(self.tree, &set.path, self.context.zxid, node);
        Ok(Txn::SetAcl(SetAclTxn { path: set.path.clone(), acl: Some(acl), version }))
    }

    pub(super) fn check<'a>(
        &self,
        overlay: &Overlay,
        check: &CheckVersionRequest<'a>,
    ) -> Result<Txn<'a>, ErrorCode> {
        validate(&check.path)?;
        let node = overlay.node(self.tree, &check.path)?;
        self.check_permission(Perms::READ, &node.acl)?;

        let version = next_version(node.stat().version, check.version)?;
        Ok(Txn::Check(CheckTxn { path: check.path.clone(), version }))
    }

    /// The parents' pending state is updated along with the deleted ephemerals (C-019).
    fn close_session(&self, overlay: &mut Overlay) -> Txn<'static> {
        let paths = overlay.ephemerals(self.tree, self.context.session);
        for path in &paths {
            if let (Ok(parent), Ok(node)) = (parent_of(path), overlay.node(self.tree, path)) {
                self.remove(overlay, path, parent, node);
            }
        }

        if self.rules.close_session_without_paths {
            return Txn::CloseSession(None);
        }
        let paths = paths.iter().map(|path| Text::Owned((&**path).into())).collect();
        Txn::CloseSession(Some(CloseSessionTxn { paths }))
    }

    pub(super) fn owner_of(&self, node: &PendingNode) -> Owner {
        Owner::read(node.stat().ephemeral_owner, self.tree.options().types)
    }

    #[inline]
    pub(super) fn check_permission(&self, perms: i32, acl: &AclList) -> Result<(), ErrorCode> {
        let schemes = &self.rules.schemes;
        let identities = self.context.identities;
        let permitted = is_open(acl)
            || self.rules.skip_acl
            || self.acl_cache.permits(schemes, acl, perms, identities);
        permitted.then_some(()).ok_or(ErrorCode::NoAuth)
    }

    /// Enforces hard limits against the applied usage, as in Java. Soft limits are only for
    /// monitoring.
    fn check_quota(
        &self,
        overlay: &mut Overlay,
        path: &str,
        bytes: i64,
        count: i64,
    ) -> Result<(), ErrorCode> {
        if !self.rules.enforce_quota {
            return Ok(());
        }
        let Some(top) = self.tree.limited.covering(path) else {
            return Ok(());
        };

        // A quota without both a limits and a stats node is not enforced.
        let read = |path: &str| Some(quota::Limits::parse(self.tree.node(path)?.data()?));
        let Some(limits) = read(&quota::limits_path(top)) else { return Ok(()) };
        let Some(used) = read(&quota::stats_path(top)) else { return Ok(()) };

        let projected = used.plus(count, bytes);
        let exceeds = |limit: Option<(i64, bool)>, projected: i64, more: i64| {
            more != 0 && matches!(limit, Some((limit, true)) if projected > limit)
        };
        let exceeded = exceeds(limits.count_limit(), projected.count, count)
            || exceeds(limits.bytes_limit(), projected.bytes, bytes);
        if !exceeded {
            return Ok(());
        }

        overlay.exceeded_quota = Some(path.into());
        Err(ErrorCode::QuotaExceeded)
    }
}

/// The transaction of an accepted create. Its type tells whether the reply has a stat.
fn create_txn<'a>(
    create: &CreateRequest<'a>,
    path: Text<'a>,
    acl: Vec<Acl<'a>>,
    owner: Owner,
    parent_cversion: i32,
) -> Txn<'a> {
    let data = create.data;
    let acl = Some(acl);

    match owner {
        Owner::Container => {
            Txn::CreateContainer(CreateContainerTxn { path, data, acl, parent_cversion })
        }
        Owner::Ttl(ttl_ms) => {
            Txn::CreateTtl(CreateTtlTxn { path, data, acl, parent_cversion, ttl_ms })
        }
        Owner::Persistent | Owner::Session(_) => {
            let ephemeral = matches!(owner, Owner::Session(_));
            let txn = CreateTxn { path, data, acl, ephemeral, parent_cversion };
            if create.op == OpCode::Create { Txn::Create(txn) } else { Txn::Create2(txn) }
        }
    }
}

/// Appends one record of a multi.
pub(super) fn write_part(txn: &Txn<'_>, out: &mut Vec<u8>) {
    txn.op().code().write(out);
    let start = wire::begin_frame(out);
    txn.write(out);
    wire::end_frame(out, start);
}

pub(super) fn validate(path: &str) -> Result<(), ErrorCode> {
    wire::path::validate(path).map_err(|_| ErrorCode::BadArguments)
}

/// The part before the last slash. Empty for the root and its children.
pub(super) fn parent_of(path: &str) -> Result<&str, ErrorCode> {
    let bytes = path.as_bytes();
    match bytes.rfind_byte(b'/') {
        Some(slash) if bytes.find_byte(0).is_none() => Ok(&path[..slash]),
        Some(_) | None => Err(ErrorCode::BadArguments),
    }
}

pub(super) fn deletable_parent_of(path: &str) -> Result<&str, ErrorCode> {
    match parent_of(path) {
        Ok(_) if PROTECTED.contains(&path) => Err(ErrorCode::BadArguments),
        parent => parent,
    }
}

/// Returns the next version if `expected` is the current one, or -1 for any.
fn next_version(current: i32, expected: i32) -> Result<i32, ErrorCode> {
    if expected != -1 && expected != current {
        return Err(ErrorCode::BadVersion);
    }

    // As in ZooKeeper 3.10, -1 is skipped: a request that expected it would check nothing. The
    // transaction carries the result, so members of any release apply the same version.
    Ok(if current == -2 { 0 } else { current.wrapping_add(1) })
}
