//! Keeper's reads: the flags, the lists, and its form of multiRead.
//!
//! As for ZooKeeper's lists, a long reply is measured, and written once its memory is reserved.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use tree::{AclCache, NodeRef, Tree};
use wire::keeper::{
    API_VERSION, FEATURE_FLAGS, KeeperRead, ListFilter, ListRequest, ROOT, SubtreeRequest,
};
use wire::{Buffer, ErrorCode, MultiHeader, OpCode, Perms, Record, Stat, path};

use crate::client::large_list::LargestList;
use crate::client::read::{ReadContext, TOO_LONG, exists, readable};
use crate::replica::Replica;

/// The most znodes that the listRecursive operations of one request visit (C-219). Its lists may
/// have this many children more than the tree has znodes, which only repetition exceeds.
const VISITS_MAX: usize = 1 << 20;

/// The most bytes of paths that a listRecursive holds for directories that it has yet to visit.
const QUEUED_BYTES_MAX: usize = 64 << 20;

/// Returns the reply body, if a read that has found no znode asks for the flags or the API version.
pub(in crate::client) fn read_flags(
    tree: &Tree,
    context: &ReadContext<'_>,
    op: OpCode,
    body: &[u8],
) -> Option<Vec<u8>> {
    let keeper = &context.conn.keeper;
    if !keeper.has_reads() || !matches!(op, OpCode::GetData | OpCode::Exists) {
        return None;
    }

    let data: &[u8] = match str::from_utf8(path::leading(body)?).ok()? {
        FEATURE_FLAGS | API_VERSION if tree.node(ROOT).is_some() => return None,
        FEATURE_FLAGS => &keeper.advertise().0.to_be_bytes(),
        // Version 1 has the filtered list, and version 2 adds multiRead.
        API_VERSION if keeper.is_clickhouse() => b"2",
        API_VERSION => b"1",
        _ => return None,
    };

    let mut out = Vec::new();
    if op == OpCode::GetData {
        Some(data).write(&mut out);
    }
    Stat { data_length: data.len().try_into().ok()?, ..Stat::default() }.write(&mut out);
    Some(out)
}

/// Appends the reply body for one of Keeper's opcodes. A request that fails as a whole sets no
/// watch.
#[inline(never)]
pub(in crate::client) fn read(
    replica: &Replica,
    context: &ReadContext<'_>,
    op: OpCode,
    body: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), ErrorCode> {
    let tree = &replica.tree;
    let acl_cache = AclCache::default();
    let context = &context.with_acl_cache(&acl_cache);

    let start = out.len();
    let run = |out: &mut Vec<u8>, bytes_max, is_measuring| {
        out.truncate(start);
        let out = Output { out, start, measured: 0, bytes_max, is_measuring };
        let mut pass = Pass {
            tree,
            context,
            out,
            children: tree.node_count() + VISITS_MAX,
            descendants: VISITS_MAX,
            largest: LargestList::default(),
        };
        pass.write_request(op, body).map(|watched| (watched, pass.out.len(), pass.largest))
    };

    // A short reply takes one pass. A long one is measured, and then written into reserved memory.
    let (watched, _, largest) = match run(out, context.list_bytes(), false) {
        Err(TOO_LONG) => {
            let measured = run(out, context.list_bytes_max, true);
            let (_, bytes, _) = measured.inspect_err(|_| report_too_long(context, op, body))?;
            if !(context.conn.reserve_reply)(out, bytes) {
                out.shrink_to_fit();
                return Err(ErrorCode::OperationTimeout);
            }
            run(out, bytes, false)?
        }
        result => result?,
    };
    context.report_list(largest);

    set_watches(replica, context, &watched);
    Ok(())
}

fn report_too_long(context: &ReadContext<'_>, op: OpCode, body: &[u8]) {
    // A malformed request has the same error code, and is not reported.
    if KeeperRead::parts(op, body, context.limits).all(|part| part.is_ok()) {
        (context.conn.report_long_read)(context.conn.session(), context.list_bytes_max);
    }
}

fn set_watches(replica: &Replica, context: &ReadContext<'_>, parts: &[KeeperRead<'_>]) {
    for part in parts {
        // The lock is taken for each path, so that other readers can set watches meanwhile.
        replica.watches.with(|watches| {
            let node = replica.tree.node(part.path());
            if matches!(part, KeeperRead::List(_)) {
                watches.watch_children(node, context.conn.id, part.path());
            } else {
                watches.watch_data(node, context.conn.id, part.path());
            }
        });
    }
}

/// A reply body of limited size, which is either written or only measured.
struct Output<'o> {
    out: &'o mut Vec<u8>,
    start: usize,
    /// The bytes that were counted and not kept.
    measured: usize,
    bytes_max: usize,
    is_measuring: bool,
}

impl Output<'_> {
    fn len(&self) -> usize {
        self.measured + self.out.len() - self.start
    }

    fn check_size(&mut self) -> Result<(), ErrorCode> {
        if self.is_measuring {
            self.measured = self.len();
            self.out.truncate(self.start);
        }
        if self.len() <= self.bytes_max { Ok(()) } else { Err(TOO_LONG) }
    }

    fn put<'r>(&mut self, record: &impl Record<'r>) -> Result<(), ErrorCode> {
        record.write(self.out);
        self.check_size()
    }

    fn put_buffer(&mut self, buffer: Buffer<'_>) -> Result<(), ErrorCode> {
        if !self.is_measuring {
            return self.put(&buffer);
        }
        self.measured += size_of::<u32>() + buffer.map_or(0, <[u8]>::len);
        self.check_size()
    }

    /// Writes a vector. `write` appends its elements, and returns their number.
    fn put_vector(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<u32, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let at = self.out.len();
        self.put(&0u32)?;

        let count = write(self)?.to_be_bytes();
        if !self.is_measuring {
            self.out[at..][..count.len()].copy_from_slice(&count);
        }
        Ok(())
    }

    fn put_each<T>(
        &mut self,
        items: impl Iterator<Item = T>,
        write: impl Fn(&mut Self, T) -> Result<(), ErrorCode>,
    ) -> Result<(), ErrorCode> {
        self.put_vector(|out| {
            let mut count = 0;
            for item in items {
                write(out, item)?;
                count += 1;
            }
            Ok(count)
        })
    }
}

/// One pass over a request.
struct Pass<'p> {
    tree: &'p Tree,
    context: &'p ReadContext<'p>,
    out: Output<'p>,
    /// The children that lists may still visit.
    children: usize,
    /// The znodes that recursive lists may still visit.
    descendants: usize,
    largest: LargestList,
}

impl<'p> Pass<'p> {
    /// Returns the parts whose watches must be set.
    fn write_request<'b>(
        &mut self,
        op: OpCode,
        body: &'b [u8],
    ) -> Result<Vec<KeeperRead<'b>>, ErrorCode> {
        let is_multi = op == OpCode::KeeperMultiRead;
        let mut watched = Vec::new();
        for part in KeeperRead::parts(op, body, self.context.limits) {
            let part = part.map_err(|_| ErrorCode::MarshallingError)?;
            let found = self.find(&part);
            if is_multi {
                self.out.put(&part.result_header(found.err().map_or(0, ErrorCode::code)))?;
            }

            match found {
                Ok(node) => self.write_part(&part, node)?,
                Err(code) if !is_multi || code == TOO_LONG => return Err(code),
                // Only `exists` can watch a missing znode.
                Err(ErrorCode::NoNode) if matches!(part, KeeperRead::Exists(_)) => {}
                Err(_) => continue,
            }

            if part.has_watch() {
                watched.push(part);
            }
        }

        if is_multi {
            self.out.put(&MultiHeader::END)?;
        }
        Ok(watched)
    }

    /// Returns the part's znode, if the client may read all that the result shows.
    fn find(&mut self, part: &KeeperRead<'_>) -> Result<NodeRef<'p>, ErrorCode> {
        let find = if matches!(part, KeeperRead::Exists(_)) { exists } else { readable };
        let node = find(self.tree, self.context, part.path())?;

        if let KeeperRead::List(list) = part {
            spend(&mut self.children, node.child_count().unsigned_abs() as usize)?;
            if list.reads_children() {
                listed(node, list).try_for_each(|it| self.context.check_acl(Perms::READ, it))?;
            }
        }
        Ok(node)
    }

    fn write_part(&mut self, part: &KeeperRead<'_>, node: NodeRef<'_>) -> Result<(), ErrorCode> {
        match part {
            KeeperRead::Exists(_) => self.out.put(&node.stat()),
            KeeperRead::GetData(_) => {
                self.out.put_buffer(node.data())?;
                self.out.put(&node.stat())
            }
            KeeperRead::List(list) => self.write_list(list, node),
            KeeperRead::ListRecursive(list) => {
                let start = self.out.len();
                self.write_descendants(list, node)?;
                self.largest.record(&list.path, self.out.len() - start);
                Ok(())
            }
        }
    }

    fn write_list(&mut self, list: &ListRequest<'_>, node: NodeRef<'_>) -> Result<(), ErrorCode> {
        let out = &mut self.out;
        let start = out.len();
        if list.reads_children() || out.is_measuring {
            out.put_each(listed(node, list), |out, it| out.put_buffer(Some(it.name().as_bytes())))?;
        } else {
            self.context.write_children(node, out.bytes_max - out.len(), out.out)?;
            out.check_size()?;
        }
        self.largest.record(&list.path, out.len() - start);

        if list.op != OpCode::GetChildren {
            out.put(&node.stat())?;
        }
        if list.op == OpCode::ListWithData {
            let children = |is_wanted| listed(node, list).take_while(move |_| is_wanted);
            out.put_each(children(list.with_stat), |out, it| out.put(&it.stat()))?;
            out.put_each(children(list.with_data), |out, it| out.put_buffer(it.data()))?;
        }
        Ok(())
    }

    /// Lists the readable descendants breadth first. Only the client's limit ends that silently.
    fn write_descendants(
        &mut self,
        list: &SubtreeRequest<'_>,
        top: NodeRef<'_>,
    ) -> Result<(), ErrorCode> {
        let mut queue = VecDeque::from([(String::from(list.path.trim_end_matches('/')), top)]);
        let mut free_bytes = QUEUED_BYTES_MAX.min(self.context.list_bytes_max);
        let mut count = 0;

        self.out.put_vector(|out| {
            while let Some((parent_path, parent)) = queue.pop_front() {
                free_bytes += parent_path.len();
                let mut children = parent.child_nodes();
                while count < list.limit
                    && let Some(child) =
                        next_readable(self.context, &mut children, &mut self.descendants)?
                {
                    let path = format!("{parent_path}/{}", child.name());
                    out.put_buffer(Some(path.as_bytes()))?;
                    count += 1;

                    let directory = (child.child_count() > 0).then_some(path);
                    spend(&mut free_bytes, directory.as_ref().map_or(0, String::len))?;
                    queue.extend(directory.map(|path| (path, child)));
                }
            }
            Ok(count)
        })
    }
}

fn next_readable<'t>(
    context: &ReadContext<'_>,
    nodes: impl Iterator<Item = NodeRef<'t>>,
    visits: &mut usize,
) -> Result<Option<NodeRef<'t>>, ErrorCode> {
    for node in nodes {
        spend(visits, 1)?;
        if context.check_acl(Perms::READ, node).is_ok() {
            return Ok(Some(node));
        }
    }
    Ok(None)
}

fn spend(budget: &mut usize, amount: usize) -> Result<(), ErrorCode> {
    *budget = budget.checked_sub(amount).ok_or(TOO_LONG)?;
    Ok(())
}

fn listed<'t>(parent: NodeRef<'t>, list: &ListRequest<'_>) -> impl Iterator<Item = NodeRef<'t>> {
    parent.child_nodes().filter(|child| match list.filter {
        ListFilter::All => true,
        ListFilter::Persistent => child.stat().ephemeral_owner == 0,
        ListFilter::Ephemeral => child.stat().ephemeral_owner != 0,
    })
}
