//! Read requests, which are answered from the local replica.

mod multi;
mod watches;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use base::{SessionId, mutant};
use tree::{AclCache, ConnId, NodeRef, Owner, Rules, Tree, Watches, mask_digests, permits};
use wire::{
    ClientInfo, DataResponse, ErrorCode, Id, Limits, MultiReadPart, MultiResult, OpCode, Perms,
    ReadRequest, Record, ReplyHeader, Text, WatchRequest, WriteRequest, lifetime, write_reply,
};

use self::multi::{MULTI_READ_BYTES_MAX, PART_HEADER_BYTES, multi_read};
pub use self::watches::{RestoredWatch, WatchType, restored_watches};
use self::watches::{check_watches, remove_watches, set_watches};
use super::keeper;
use super::large_list::LargestList;
use super::reply_tail::{ReplyTail, STAT_BYTES};
use super::state::ConnectionState;
use crate::replica::Replica;
use crate::settings::Settings;

/// The maximum reply size in bytes: it fits a frame's length field, with room for the header. It
/// exceeds every client's limit; only a list of tens of millions of children comes near it.
const REPLY_BYTES_MAX: usize = 1 << 30;

/// The error for a reply that exceeds its limit (C-026).
pub(super) const TOO_LONG: ErrorCode = ErrorCode::MarshallingError;

/// After a refused reply of this size, the output buffer is shrunk.
const LONG_REPLY_BYTES: usize = 1 << 20;

/// A list up to this fraction of its limit, or up to [`LONG_REPLY_BYTES`], is written in one pass.
/// A longer one is measured first, and its memory is reserved.
const UNRESERVED_DIVISOR: usize = 32;

/// The xid, operation and body of a read.
pub(super) type Read<'b> = (i32, OpCode, &'b [u8]);

/// The identity of a reader, and the rules that apply to its reads.
#[derive(Clone, Copy)]
pub struct ReadContext<'a> {
    /// The connection, which owns the watches that the read sets.
    pub(super) conn: &'a ConnectionState,
    session: SessionId,
    identities: &'a [Id<'static>],
    /// Cached ACL decisions, for a request that reads many nodes.
    acl_cache: Option<&'a AclCache>,
    rules: &'a Rules,
    pub(super) limits: Limits,
    pub(super) list_bytes_max: usize,
    list_cache_bytes: usize,
    /// True once the memory for a long list is reserved.
    is_reserved: bool,
}

impl<'a> ReadContext<'a> {
    /// The context of a connection with this session and these authenticated identities.
    #[must_use]
    pub fn new(
        settings: &'a Settings,
        conn: &'a ConnectionState,
        session: SessionId,
        identities: &'a [Id<'static>],
    ) -> ReadContext<'a> {
        ReadContext {
            conn,
            session,
            identities,
            acl_cache: None,
            rules: &settings.rules,
            limits: settings.limits,
            list_bytes_max: settings.list_bytes_max,
            list_cache_bytes: settings.list_cache_bytes,
            is_reserved: false,
        }
    }

    pub(super) fn with_acl_cache(self, acl_cache: &'a AclCache) -> ReadContext<'a> {
        ReadContext { acl_cache: Some(acl_cache), ..self }
    }

    /// The size of the longest list that may be written now.
    pub(super) fn list_bytes(&self) -> usize {
        if self.is_reserved {
            return self.list_bytes_max;
        }
        (self.list_bytes_max / UNRESERVED_DIVISOR).max(LONG_REPLY_BYTES).min(self.list_bytes_max)
    }

    pub(super) fn write_children(
        &self,
        node: NodeRef<'_>,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Result<usize, ErrorCode> {
        let is_short = self.conn.backpressure.is_memory_short();
        let cache_bytes_max = if is_short { 0 } else { self.list_cache_bytes };
        node.write_children(out, bytes_max, cache_bytes_max).ok_or(TOO_LONG)
    }

    /// Reports the largest list of a complete reply, if that list is large.
    pub(super) fn report_list(&self, largest: LargestList) {
        if let Some((path, bytes)) = largest.0
            && let Some(monitor) = &self.conn.list_monitor
        {
            monitor.on_large_list(self.session, &path, bytes);
        }
    }

    /// Reports a request whose reply exceeds its limit, with the first path that it names.
    fn report_refused(&self, request: &ReadRequest<'_>) {
        let path = if let ReadRequest::GetChildren(args) | ReadRequest::GetChildren2(args) = request
        {
            &args.path
        } else if let ReadRequest::MultiRead(parts) = request
            && let Some(MultiReadPart::GetChildren(args) | MultiReadPart::GetData(args)) =
                parts.first()
        {
            &args.path
        } else if let ReadRequest::GetEphemerals(prefix) = request {
            prefix.as_deref().unwrap_or("/")
        } else {
            return;
        };

        if let Some(monitor) = &self.conn.list_monitor {
            monitor.on_refused_list(self.session, path, self.list_bytes_max);
        }
    }

    pub(super) fn check_acl(&self, perms: i32, node: NodeRef<'_>) -> Result<(), ErrorCode> {
        if self.rules.skip_acl {
            return Ok(());
        }

        let schemes = &self.rules.schemes;
        let permitted = match self.acl_cache {
            Some(acl_cache) => acl_cache.permits(schemes, node.acl(), perms, self.identities),
            None => permits(schemes, node.acl(), perms, self.identities),
        };
        permitted.then_some(()).ok_or(ErrorCode::NoAuth)
    }
}

/// True if the request is answered from the local replica, so that it may bypass the core while the
/// connection's gate is open. False for `sync`: only the core knows whether it needs other servers.
pub(super) fn is_read(op: OpCode) -> bool {
    mutant!(
        SyncSkipsLeader,
        if op == OpCode::Sync {
            return true;
        }
    );

    !op.is_write()
        && (op.is_client_request() || op.is_keeper())
        && !matches!(op, OpCode::Sync | OpCode::Auth | OpCode::Sasl | OpCode::Admin)
}

/// Answers one read: appends any missed watch events and then the reply to `out`. The caller must
/// hold the replica's read lock, and must complete the reply with `tail` if that is set.
///
/// Returns the bytes of data or child names that it has read, if it is a successful read of those
/// from a single znode.
pub fn read(
    replica: &Replica,
    context: &ReadContext<'_>,
    (xid, op, body): Read<'_>,
    out: &mut Vec<u8>,
    tail: &mut Option<ReplyTail>,
) -> Option<usize> {
    let xid = if op == OpCode::Ping { ReplyHeader::PING_XID } else { xid };
    let header = ReplyHeader { xid, zxid: replica.tree.last_zxid(), err: 0 };
    let start = out.len();

    let outcome = match ReadRequest::decode(op, body, context.limits) {
        Ok(ReadRequest::SetWatches(set)) => {
            set_watches(replica, context, &set, out);
            write_reply(out, header, |_| {});
            return None;
        }
        Ok(ReadRequest::GetData(args)) => get_data(replica, context, header, &args, out, tail),
        Ok(ReadRequest::GetAcl(args)) if body.ends_with(lifetime::QUESTION) => {
            acl_with_lifetime(&replica.tree, context, header, &args.path, out).map(|()| None)
        }
        Ok(request) => {
            let reply = wire::begin_frame(out);
            header.write(out);

            let body_start = out.len();
            let outcome = match respond(replica, context, &request, out) {
                Err(TOO_LONG) => respond_long(replica, context, &request, body_start, out),
                outcome => outcome,
            };

            if out.len() - start <= REPLY_BYTES_MAX {
                wire::end_frame(out, reply);
                outcome
            } else {
                Err(ErrorCode::MarshallingError)
            }
        }
        Err(_) if op.is_keeper() => {
            let mut outcome = Ok(None);
            write_reply(out, header, |out| {
                let body_start = out.len();
                outcome = keeper::read(replica, context, op, body, out)
                    .map(|()| (op != OpCode::KeeperMultiRead).then(|| out.len() - body_start));
            });
            outcome
        }
        Err(_) => Err(ErrorCode::MarshallingError),
    };

    match outcome {
        Ok(bytes_read) => bytes_read,
        Err(code) => {
            discard_reply(out, start);
            let header = ReplyHeader { err: code.code(), ..header };
            write_failure(&replica.tree, context, header, op, body, out);
            None
        }
    }
}

/// Appends the reply to getData, or its start if the value is large.
#[inline]
fn get_data(
    replica: &Replica,
    context: &ReadContext<'_>,
    header: ReplyHeader,
    args: &WatchRequest<'_>,
    out: &mut Vec<u8>,
    tail: &mut Option<ReplyTail>,
) -> Result<Option<usize>, ErrorCode> {
    let node = readable(&replica.tree, context, &args.path)?;
    if args.watch {
        replica.watches.with(|it| it.watch_data(Some(node), context.conn.id, &args.path));
    }

    let data = node.data();
    match ReplyTail::begin(header, node, out) {
        Some(rest) => *tail = Some(rest),
        None => write_reply(out, header, |out| DataResponse { data, stat: node.stat() }.write(out)),
    }
    Ok(Some(data.map_or(0, <[u8]>::len)))
}

/// Removes the unfinished reply from `start` on, and frees the memory of a long one.
fn discard_reply(out: &mut Vec<u8>, start: usize) {
    let was_long = out.len() - start > LONG_REPLY_BYTES;
    out.truncate(start);
    if was_long {
        out.shrink_to_fit();
    }
}

/// Appends the reply to a read that has failed with the error in `header`.
fn write_failure(
    tree: &Tree,
    context: &ReadContext<'_>,
    header: ReplyHeader,
    op: OpCode,
    body: &[u8],
    out: &mut Vec<u8>,
) {
    // Keeper's flags are not stored in the tree, so a read of them has found no znode.
    if header.err == ErrorCode::NoNode.code()
        && let Some(flags) = keeper::read_flags(tree, context, op, body)
    {
        write_reply(out, ReplyHeader { err: 0, ..header }, |out| out.extend(flags));
        return;
    }

    if op == OpCode::Exists && header.err == ErrorCode::NoNode.code() {
        context.conn.record_absent_reply();
    }

    let writes_in_multi_read = op == OpCode::MultiRead
        && WriteRequest::decode(OpCode::Multi, body, context.limits).is_ok();
    write_reply(out, header, |out| {
        // Java detects this only after it has started to write the reply (C-017).
        if writes_in_multi_read {
            MultiResult::write_end(out);
        }
    });
}

/// Writes a long list again from `body_start`, into memory that is reserved for it. A buffer that
/// grows step by step can take twice its size, and no budget counts it until it is complete.
#[cold]
fn respond_long(
    replica: &Replica,
    context: &ReadContext<'_>,
    request: &ReadRequest<'_>,
    body_start: usize,
    out: &mut Vec<u8>,
) -> Result<Option<usize>, ErrorCode> {
    let acl_cache = AclCache::default();
    let context = ReadContext { acl_cache: Some(&acl_cache), is_reserved: true, ..*context };
    let Some(bytes) = measure_list(&replica.tree, &context, request) else {
        context.report_refused(request);
        return Err(TOO_LONG);
    };

    out.truncate(body_start);
    if !(context.conn.reserve_reply)(out, bytes) {
        out.shrink_to_fit();
        return Err(ErrorCode::OperationTimeout);
    }

    respond(replica, &context, request, out)
}

/// The size of the list in a reply. `None` if it exceeds its limit, or the reply has no list.
fn measure_list(
    tree: &Tree,
    context: &ReadContext<'_>,
    request: &ReadRequest<'_>,
) -> Option<usize> {
    const INT_BYTES: usize = size_of::<i32>();

    let add = |sum: usize, bytes| Some(sum + bytes).filter(|sum| *sum <= context.list_bytes_max);

    // A multiRead can name one large directory many times, so each is measured only once.
    let mut measured = BTreeMap::new();
    let mut part_bytes = |part: &MultiReadPart<'_>| {
        let (MultiReadPart::GetChildren(args) | MultiReadPart::GetData(args)) = part;
        readable(tree, context, &args.path).map_or(INT_BYTES, |node| match part {
            MultiReadPart::GetChildren(_) => {
                *measured.entry(String::from(&*args.path)).or_insert_with(|| node.children_bytes())
            }
            MultiReadPart::GetData(_) => {
                INT_BYTES + node.data().map_or(0, <[u8]>::len) + STAT_BYTES
            }
        })
    };

    match request {
        ReadRequest::GetChildren(args) | ReadRequest::GetChildren2(args) => {
            add(0, tree.node(&args.path)?.children_bytes())
        }
        ReadRequest::GetEphemerals(prefix) => {
            ephemeral_paths(tree, context.session, prefix.as_deref())
                .try_fold(INT_BYTES, |sum, path| add(sum, INT_BYTES + path.len()))
        }
        ReadRequest::MultiRead(parts) => parts.iter().try_fold(0, |sum, part| {
            add(sum, PART_HEADER_BYTES + part_bytes(part))
                .filter(|sum| *sum <= MULTI_READ_BYTES_MAX)
        }),
        ReadRequest::Ping
        | ReadRequest::Exists(_)
        | ReadRequest::GetData(_)
        | ReadRequest::GetAcl(_)
        | ReadRequest::GetAllChildrenNumber(_)
        | ReadRequest::Sync(_)
        | ReadRequest::CheckWatches(_)
        | ReadRequest::RemoveWatches(_)
        | ReadRequest::SetWatches(_)
        | ReadRequest::AddWatch(_)
        | ReadRequest::WhoAmI => None,
    }
}

/// Appends the reply body, and returns the result of [`read`].
fn respond(
    replica: &Replica,
    context: &ReadContext<'_>,
    request: &ReadRequest<'_>,
    out: &mut Vec<u8>,
) -> Result<Option<usize>, ErrorCode> {
    let tree = &replica.tree;
    let mut bytes_read = None;
    let watch =
        |node, path: &str, wanted, add: fn(&mut Watches, Option<NodeRef<'_>>, ConnId, &str)| {
            if wanted {
                replica.watches.with(|watches| add(watches, node, context.conn.id, path));
            }
        };

    match request {
        ReadRequest::Ping => {}
        ReadRequest::SetWatches(_) | ReadRequest::GetData(_) => {
            unreachable!("`read` answers these")
        }
        ReadRequest::Sync(sync) => sync.path.write(out),
        ReadRequest::Exists(args) => {
            let found = exists(tree, context, &args.path);
            if matches!(found, Ok(_) | Err(ErrorCode::NoNode)) {
                watch(found.ok(), &args.path, args.watch, Watches::watch_data);
            }
            found?.stat().write(out);
            bytes_read = Some(0);
        }
        ReadRequest::GetAcl(args) => acl(tree, context, &args.path, out).map(drop)?,
        ReadRequest::GetChildren(args) => {
            // The watch is set after the list is written, so that a refused list leaves none.
            let node = readable(tree, context, &args.path)?;
            bytes_read = Some(children(context, node, &args.path, out)?);
            watch(Some(node), &args.path, args.watch, Watches::watch_children);
        }
        ReadRequest::GetChildren2(args) => {
            let node = readable(tree, context, &args.path)?;
            bytes_read = Some(children(context, node, &args.path, out)?);
            watch(Some(node), &args.path, args.watch, Watches::watch_children);
            node.stat().write(out);
        }
        ReadRequest::GetAllChildrenNumber(args) => {
            let count = readable(tree, context, &args.path)?.descendant_count();
            // Java compares paths as strings, so even the root is a descendant of the empty path
            // (C-025).
            let count = count + usize::from(args.path.is_empty());
            i32::try_from(count).unwrap_or(i32::MAX).write(out);
        }
        ReadRequest::GetEphemerals(prefix) => ephemerals(tree, context, prefix.as_deref(), out)?,
        ReadRequest::MultiRead(parts) => multi_read(tree, context, parts, out)?,
        ReadRequest::CheckWatches(args) => check_watches(replica, context, args)?,
        ReadRequest::RemoveWatches(args) => remove_watches(replica, context, args)?,
        ReadRequest::AddWatch(args) => {
            replica.watches.with(|watches| {
                watches.watch_persistent(tree, context.conn.id, &args.path, args.mode);
            });
            0i32.write(out);
        }
        ReadRequest::WhoAmI => who_am_i(context, out),
    }
    Ok(bytes_read)
}

fn find<'t>(tree: &'t Tree, path: &str) -> Result<NodeRef<'t>, ErrorCode> {
    tree.node(path).ok_or(ErrorCode::NoNode)
}

pub(super) fn readable<'t>(
    tree: &'t Tree,
    context: &ReadContext<'_>,
    path: &str,
) -> Result<NodeRef<'t>, ErrorCode> {
    let node = find(tree, path)?;
    context.check_acl(Perms::READ, node)?;
    Ok(node)
}

pub(super) fn exists<'t>(
    tree: &'t Tree,
    context: &ReadContext<'_>,
    path: &str,
) -> Result<NodeRef<'t>, ErrorCode> {
    if path.contains('\0') {
        return Err(ErrorCode::BadArguments);
    }
    readable(tree, context, path)
}

/// Appends the list of a getChildren reply, and returns the total length of the names.
fn children(
    context: &ReadContext<'_>,
    node: NodeRef<'_>,
    path: &str,
    out: &mut Vec<u8>,
) -> Result<usize, ErrorCode> {
    let start = out.len();
    let name_bytes = context.write_children(node, context.list_bytes(), out)?;

    let mut largest = LargestList::default();
    largest.record(path, out.len() - start);
    context.report_list(largest);
    Ok(name_bytes)
}

/// Appends the body of a getACL reply, and returns the node.
fn acl<'t>(
    tree: &'t Tree,
    context: &ReadContext<'_>,
    path: &str,
    out: &mut Vec<u8>,
) -> Result<NodeRef<'t>, ErrorCode> {
    let node = find(tree, path)?;
    context.check_acl(Perms::READ | Perms::ADMIN, node)?;

    // A digest entry contains the hash of a password, which only an administrator may see.
    match context.check_acl(Perms::ADMIN, node) {
        Ok(()) => node.acl().to_vec().write(out),
        Err(_) => mask_digests(node.acl()).write(out),
    }
    node.stat().write(out);
    Ok(node)
}

/// Appends the reply to a getACL that also asks for the node's type (C-257).
#[inline(never)]
fn acl_with_lifetime(
    tree: &Tree,
    context: &ReadContext<'_>,
    header: ReplyHeader,
    path: &str,
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let reply = wire::begin_frame(out);
    header.write(out);
    let node = acl(tree, context, path, out)?;

    let answer = match Owner::read(node.stat_persisted().ephemeral_owner, tree.options().types) {
        Owner::Container => lifetime::CONTAINER,
        Owner::Ttl(ttl_ms) => ttl_ms,
        Owner::Persistent | Owner::Session(_) => 0,
    };
    answer.write(out);
    wire::end_frame(out, reply);
    Ok(())
}

/// Lists the session's ephemeral nodes. A prefix other than empty or `/` is matched as a string,
/// not by path components.
fn ephemeral_paths<'t>(
    tree: &'t Tree,
    session: SessionId,
    prefix: Option<&'t str>,
) -> impl Iterator<Item = String> + 't {
    let prefix = prefix.unwrap_or_default();
    // Java's `trim` also removes control characters.
    let all = matches!(prefix.trim_matches(|c| c <= ' '), "" | "/");
    tree.ephemerals_with_prefix(session, if all { "" } else { prefix })
}

fn ephemerals(
    tree: &Tree,
    context: &ReadContext<'_>,
    prefix: Option<&str>,
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let start = out.len();
    let mut count = 0i32;
    count.write(out);

    for path in ephemeral_paths(tree, context.session, prefix) {
        Text::Owned(path).write(out);
        count += 1;
        if out.len() - start > context.list_bytes() {
            return Err(TOO_LONG);
        }
    }

    out[start..][..size_of::<i32>()].copy_from_slice(&count.to_be_bytes());
    Ok(())
}

fn who_am_i(context: &ReadContext<'_>, out: &mut Vec<u8>) {
    let to_info = |id: &Id<'static>| ClientInfo {
        auth_scheme: Text::Owned(id.scheme().into()),
        user: Text::Owned(context.rules.schemes.user_name(id)),
    };
    context.identities.iter().map(to_info).collect::<Vec<ClientInfo<'_>>>().write(out);
}
