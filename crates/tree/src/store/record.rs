//! The packed in-memory format of a node.
//!
//! ```text
//! record: u16 length | links | u32 ACL | u32 CRC | flags | u8 name length | name | stat
//!         | data, or overflow if LARGE
//! links:  u32 parent | u32 first child | u32 next | u32 previous | u32 number of children
//! overflow: u8 index of the entry with the data | u32 length of a LONG_NAME before that data
//! stat:   czxid, ctime | mzxid, mtime if CHANGED | pzxid if PARENT | owner if OWNED
//!         | version, cversion, aversion if VERSIONED
//! ```
//! Most nodes are never changed after their creation, so their stat takes 16 bytes instead of 60.
//! The fields that a lookup compares, parent and name, are in the first cache line.

use alloc::vec::Vec;

use base::Zxid;
use wire::StatPersisted;

use crate::acl::table::AclId;
use crate::store::NodeId;

/// A node's links to its parent, siblings and first child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Links {
    pub(crate) parent: NodeId,
    pub(crate) first_child: NodeId,
    pub(crate) next: NodeId,
    pub(crate) prev: NodeId,
    pub(crate) children: u32,
}

impl Links {
    pub(crate) const NONE: Links = Links {
        parent: NodeId::NONE,
        first_child: NodeId::NONE,
        next: NodeId::NONE,
        prev: NodeId::NONE,
        children: 0,
    };

    fn pack(&self) -> [u8; LINKS_LEN] {
        let ids = [self.parent, self.first_child, self.next, self.prev].map(|id| id.0);
        let mut packed = [0; LINKS_LEN];
        for (slot, value) in packed.chunks_exact_mut(4).zip(ids.into_iter().chain([self.children]))
        {
            slot.copy_from_slice(&value.to_le_bytes());
        }
        packed
    }
}

/// The fixed fields at the start of every record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) links: Links,
    pub(crate) acl: AclId,
    /// The CRC-32 of path, data and stat, which the node adds to the digest.
    pub(crate) crc: u32,
}

const LINKS_LEN: usize = 20;
const LINKS_AT: usize = 2;
const ACL_AT: usize = LINKS_AT + LINKS_LEN;
const CRC_AT: usize = ACL_AT + 4;
const FLAGS_AT: usize = CRC_AT + 4;
const NAME_LEN_AT: usize = FLAGS_AT + 1;
const NAME_AT: usize = NAME_LEN_AT + 1;
pub(super) const OVERFLOW_LEN: usize = 5;

/// The data is not null, though it may be empty.
const HAS_DATA: u8 = 1;
/// The data is stored outside the record.
const LARGE: u8 = 1 << 1;
/// `mzxid` or `mtime` differs from `czxid` or `ctime`.
const CHANGED: u8 = 1 << 2;
/// `pzxid` differs from `czxid`.
const PARENT: u8 = 1 << 3;
/// One of the three versions is not zero.
const VERSIONED: u8 = 1 << 4;
/// `ephemeral_owner` is not zero.
const OWNED: u8 = 1 << 5;
/// The name is stored outside the record too.
const LONG_NAME: u8 = 1 << 6;
const STAT: u8 = CHANGED | PARENT | VERSIONED | OWNED;

/// The longest name and data that are stored inline, in bytes.
pub(crate) const NAME_MAX: usize = 255;
pub(crate) const DATA_MAX: usize = 256;
/// The longest record, in bytes.
pub(crate) const RECORD_MAX: usize = NAME_AT + NAME_MAX + 60 + DATA_MAX;

/// True if name and data fit inline.
pub(crate) fn is_small(name: &[u8], data: Option<&[u8]>) -> bool {
    name.len() <= NAME_MAX && data.map_or(0, <[u8]>::len) <= DATA_MAX
}

/// The parts of a name that are stored in the record and outside it. One of them is empty.
pub(crate) fn split_name(name: &[u8]) -> (&[u8], &[u8]) {
    if name.len() <= NAME_MAX { (name, &[]) } else { (&[], name) }
}

/// The length of the node's record, in bytes.
pub(crate) fn len(name: &[u8], data: Option<&[u8]>, stat: &StatPersisted) -> usize {
    let tail = if is_small(name, data) { data.map_or(0, <[u8]>::len) } else { OVERFLOW_LEN };
    NAME_AT + split_name(name).0.len() + stat_len(stat_flags(stat)) + tail
}

/// The length of a record without its name and data.
pub(super) fn fixed_len(was_set: bool, had_children: bool, has_owner: bool) -> usize {
    let changed = if was_set { CHANGED | VERSIONED } else { 0 };
    let parent = if had_children { PARENT | VERSIONED } else { 0 };
    let owned = if has_owner { OWNED } else { 0 };
    NAME_AT + stat_len(changed | parent | owned)
}

/// Appends a record with inline name and data.
pub(crate) fn put_small(
    header: &Header,
    name: &[u8],
    data: Option<&[u8]>,
    stat: &StatPersisted,
    out: &mut Vec<u8>,
) {
    put(header, has_data(data.is_some()), name, stat, data.unwrap_or_default(), out);
}

/// Refers to the part of a large node that is stored outside its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OverflowRef {
    pub(crate) index: u8,
    /// 0 if the name is in the record.
    pub(crate) name_len: u32,
    pub(crate) has_data: bool,
}

/// Appends a record whose data is stored outside it. `name` is the inline part of the name.
pub(crate) fn put_large(
    header: &Header,
    name: &[u8],
    overflow: OverflowRef,
    stat: &StatPersisted,
    out: &mut Vec<u8>,
) {
    let long_name = if overflow.name_len > 0 { LONG_NAME } else { 0 };
    let mut tail = [overflow.index; OVERFLOW_LEN];
    tail[1..].copy_from_slice(&overflow.name_len.to_le_bytes());
    put(header, LARGE | long_name | has_data(overflow.has_data), name, stat, &tail, out);
}

fn put(
    header: &Header,
    flags: u8,
    name: &[u8],
    stat: &StatPersisted,
    tail: &[u8],
    out: &mut Vec<u8>,
) {
    let flags = flags | stat_flags(stat);
    let len = u16::try_from(NAME_AT + name.len() + stat_len(flags) + tail.len());

    out.extend_from_slice(&len.expect("a record is shorter than 64 KiB").to_le_bytes());
    out.extend_from_slice(&header.links.pack());
    out.extend_from_slice(&header.acl.0.to_le_bytes());
    out.extend_from_slice(&header.crc.to_le_bytes());

    let name_len = u8::try_from(name.len()).expect("an inline name fits in 255 bytes");
    out.extend_from_slice(&[flags, name_len]);
    out.extend_from_slice(name);

    pack(stat, |field| out.extend_from_slice(field));
    out.extend_from_slice(tail);
}

/// The record at the front of `bytes`.
pub(crate) fn record_at(bytes: &[u8]) -> &[u8] {
    &bytes[..usize::from(u16::from_le_bytes(array(bytes)))]
}

pub(crate) fn overwrite_links(record: &mut [u8], links: &Links) {
    record[LINKS_AT..ACL_AT].copy_from_slice(&links.pack());
}

pub(crate) fn overwrite_acl(record: &mut [u8], acl: AclId) {
    record[ACL_AT..CRC_AT].copy_from_slice(&acl.0.to_le_bytes());
}

pub(crate) fn overwrite_crc(record: &mut [u8], crc: u32) {
    record[CRC_AT..FLAGS_AT].copy_from_slice(&crc.to_le_bytes());
}

/// Overwrites the stat in place if the new one has the same layout. Returns whether it did.
#[must_use]
pub(crate) fn overwrite_stat(record: &mut [u8], stat: &StatPersisted) -> bool {
    if record[FLAGS_AT] & STAT != stat_flags(stat) {
        return false;
    }

    let at = Record(record).stat_at();
    let mut rest = &mut record[at..];
    pack(stat, |field| {
        let place = rest.split_off_mut(..field.len());
        place.expect("a record is as long as its flags say").copy_from_slice(field);
    });
    true
}

/// Overwrites stat and inline data in place if both keep their size. Returns whether it did.
#[must_use]
pub(crate) fn overwrite(record: &mut [u8], data: Option<&[u8]>, stat: &StatPersisted) -> bool {
    let old = Record(record);
    if old.overflow().is_some() {
        return false;
    }

    // Null and empty data count as different sizes, because their flags differ.
    let is_same_size = old.data().map(<[u8]>::len) == data.map(<[u8]>::len);
    if !is_same_size || !overwrite_stat(record, stat) {
        return false;
    }

    let new = data.unwrap_or_default();
    let at = record.len() - new.len();
    record[at..].copy_from_slice(new);
    true
}

/// A record that this module has encoded.
#[derive(Clone, Copy)]
pub(crate) struct Record<'a>(pub(crate) &'a [u8]);

impl<'a> Record<'a> {
    pub(crate) fn header(self) -> Header {
        Header { links: self.links(), acl: self.acl(), crc: self.crc() }
    }

    pub(crate) fn links(self) -> Links {
        // Copy all links at once, for one bounds check instead of one per field.
        let packed: [u8; LINKS_LEN] = array(&self.0[LINKS_AT..]);
        let int = |at: usize| u32::from_le_bytes(array(&packed[at..]));
        Links {
            parent: NodeId(int(0)),
            first_child: NodeId(int(4)),
            next: NodeId(int(8)),
            prev: NodeId(int(12)),
            children: int(16),
        }
    }

    pub(crate) fn acl(self) -> AclId {
        AclId(self.int(ACL_AT))
    }

    pub(crate) fn crc(self) -> u32 {
        self.int(CRC_AT)
    }

    fn int(self, at: usize) -> u32 {
        u32::from_le_bytes(array(&self.0[at..]))
    }

    /// The reference to the data, or `None` if it is inline.
    pub(crate) fn overflow(self) -> Option<OverflowRef> {
        (self.flags() & LARGE != 0).then(|| OverflowRef {
            index: self.0[self.0.len() - OVERFLOW_LEN],
            name_len: self.int(self.0.len() - size_of::<u32>()),
            has_data: self.has_data(),
        })
    }

    /// The name, or nothing if it is too long for a record.
    pub(crate) fn name(self) -> &'a [u8] {
        &self.0[NAME_AT..][..usize::from(self.0[NAME_LEN_AT])]
    }

    /// The name, or `None` if it is too long for a record. Other bytes may follow the record.
    #[inline(always)]
    pub(crate) fn inline_name(self) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_first_chunk::<NAME_AT>()?;
        rest.get(..usize::from(head[NAME_LEN_AT])).filter(|_| head[FLAGS_AT] & LONG_NAME == 0)
    }

    /// The data of a small node.
    pub(crate) fn data(self) -> Option<&'a [u8]> {
        let at = self.stat_at() + stat_len(self.flags());
        self.has_data().then(|| &self.0[at..])
    }

    pub(crate) fn stat(self) -> StatPersisted {
        let flags = self.flags();
        let mut rest = &self.0[self.stat_at()..];

        // Each call consumes its field, so the calls must keep the order of `pack`.
        let mut long = |present: u8, otherwise: i64| {
            if flags & present == present { i64::from_le_bytes(take(&mut rest)) } else { otherwise }
        };
        let czxid = long(0, 0);
        let ctime = long(0, 0);
        let mzxid = long(CHANGED, czxid);
        let mtime = long(CHANGED, ctime);
        let pzxid = long(PARENT, czxid);
        let ephemeral_owner = long(OWNED, 0);

        let is_versioned = flags & VERSIONED != 0;
        let mut count = || if is_versioned { i32::from_le_bytes(take(&mut rest)) } else { 0 };
        StatPersisted {
            czxid: Zxid(czxid),
            mzxid: Zxid(mzxid),
            ctime,
            mtime,
            version: count(),
            cversion: count(),
            aversion: count(),
            ephemeral_owner,
            pzxid: Zxid(pzxid),
        }
    }

    fn flags(self) -> u8 {
        self.0[FLAGS_AT]
    }

    fn has_data(self) -> bool {
        self.flags() & HAS_DATA != 0
    }

    fn stat_at(self) -> usize {
        NAME_AT + usize::from(self.0[NAME_LEN_AT])
    }
}

fn has_data(has: bool) -> u8 {
    if has { HAS_DATA } else { 0 }
}

/// The flags of the stat fields that differ from their defaults and must be stored.
fn stat_flags(stat: &StatPersisted) -> u8 {
    let flag = |flag: u8, is_present: bool| u8::from(is_present) * flag;
    flag(CHANGED, (stat.mzxid != stat.czxid) | (stat.mtime != stat.ctime))
        | flag(PARENT, stat.pzxid != stat.czxid)
        | flag(VERSIONED, stat.version | stat.cversion | stat.aversion != 0)
        | flag(OWNED, stat.ephemeral_owner != 0)
}

/// Passes the stored fields of the stat to `put`, in order.
#[inline(always)]
fn pack(stat: &StatPersisted, mut put: impl FnMut(&[u8])) {
    let flags = stat_flags(stat);
    put(&stat.czxid.0.to_le_bytes());
    put(&stat.ctime.to_le_bytes());

    if flags & CHANGED != 0 {
        put(&stat.mzxid.0.to_le_bytes());
        put(&stat.mtime.to_le_bytes());
    }
    if flags & PARENT != 0 {
        put(&stat.pzxid.0.to_le_bytes());
    }
    if flags & OWNED != 0 {
        put(&stat.ephemeral_owner.to_le_bytes());
    }
    if flags & VERSIONED != 0 {
        for count in [stat.version, stat.cversion, stat.aversion] {
            put(&count.to_le_bytes());
        }
    }
}

fn stat_len(flags: u8) -> usize {
    let optional = |flag: u8, length: usize| usize::from(flags & flag != 0) * length;
    16 + optional(CHANGED, 16) + optional(PARENT, 8) + optional(OWNED, 8) + optional(VERSIONED, 12)
}

fn take<const N: usize>(rest: &mut &[u8]) -> [u8; N] {
    let taken = array(rest);
    *rest = &rest[N..];
    taken
}

fn array<const N: usize>(bytes: &[u8]) -> [u8; N] {
    *bytes.first_chunk().expect("a record is as long as its flags say")
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: Header = Header {
        links: Links {
            parent: NodeId(1),
            first_child: NodeId(2),
            next: NodeId(3),
            prev: NodeId(u32::MAX),
            children: 5,
        },
        acl: AclId(6),
        crc: 0xfedc_ba98,
    };

    #[test]
    fn header_is_overwritten_in_place() {
        let mut bytes = Vec::new();
        put_small(&HEAD, b"name", Some(b"data"), &stat(VERSIONED), &mut bytes);
        assert_eq!(Record(&bytes).header(), HEAD);
        overwrite_links(&mut bytes, &Links::NONE);
        overwrite_acl(&mut bytes, AclId::OPEN);
        overwrite_crc(&mut bytes, 7);
        let record = Record(&bytes);
        let header = Header { links: Links::NONE, acl: AclId::OPEN, crc: 7 };
        assert_eq!((record.header(), record.stat()), (header, stat(VERSIONED)));
        assert_eq!((record.name(), record.data()), (&b"name"[..], Some(&b"data"[..])));
        bytes.extend_from_slice(b"next");
        assert_eq!(record_at(&bytes).len(), bytes.len() - 4);
    }

    /// A stat with distinct values in the fields that `parts` selects, and defaults in the others.
    fn stat(parts: u8) -> StatPersisted {
        let mut stat = StatPersisted {
            czxid: Zxid(7),
            mzxid: Zxid(7),
            pzxid: Zxid(7),
            ctime: -5,
            mtime: -5,
            ..StatPersisted::default()
        };
        if parts & CHANGED != 0 {
            (stat.mzxid, stat.mtime) = (Zxid(i64::MAX), i64::MIN);
        }
        if parts & PARENT != 0 {
            stat.pzxid = Zxid(9);
        }
        if parts & VERSIONED != 0 {
            (stat.version, stat.cversion, stat.aversion) = (i32::MIN, 3, -1);
        }
        if parts & OWNED != 0 {
            stat.ephemeral_owner = -77;
        }
        stat
    }

    fn all_stats() -> impl Iterator<Item = StatPersisted> {
        (0..=u8::MAX).filter(|parts| parts & !STAT == 0).map(stat)
    }

    #[test]
    fn small_record_round_trips() {
        for stat in all_stats() {
            for data in [None, Some(&b""[..]), Some(&[9; DATA_MAX])] {
                for name in [&b""[..], b"n", &[b'n'; NAME_MAX]] {
                    let mut bytes = Vec::new();
                    put_small(&HEAD, name, data, &stat, &mut bytes);
                    let record = Record(&bytes);
                    assert_eq!(record.overflow(), None);
                    assert_eq!((record.name(), record.data(), record.stat()), (name, data, stat));
                    assert!(bytes.len() <= RECORD_MAX);
                }
            }
        }
    }

    #[test]
    fn large_record_round_trips() {
        for stat in all_stats() {
            for (name, name_len, has_data) in [(None, u32::MAX, false), (Some(&b"n"[..]), 0, true)]
            {
                let overflow = OverflowRef { index: 31, name_len, has_data };
                let mut bytes = Vec::new();
                put_large(&HEAD, name.unwrap_or_default(), overflow, &stat, &mut bytes);
                let record = Record(&bytes);
                assert_eq!(record.inline_name(), name);
                assert_eq!((record.overflow(), record.stat()), (Some(overflow), stat));
            }
        }
    }

    #[test]
    fn data_is_overwritten_only_with_the_same_length() {
        let (plain, counted) = (stat(0), stat(VERSIONED));
        let cases = [
            (Some(&b"new."[..]), plain, true),
            (Some(b"longer"), plain, false),
            (Some(b""), plain, false),
            (None, plain, false),
            (Some(b"new."), counted, false),
        ];
        for (data, stat, fits) in cases {
            let mut bytes = Vec::new();
            put_small(&HEAD, b"name", Some(b"data"), &plain, &mut bytes);
            assert_eq!(overwrite(&mut bytes, data, &stat), fits, "{data:?}");
            let expected = if fits { data } else { Some(&b"data"[..]) };
            assert_eq!((Record(&bytes).data(), Record(&bytes).name()), (expected, &b"name"[..]));
        }
    }

    #[test]
    fn stat_is_overwritten_only_with_the_same_layout() {
        for before in all_stats() {
            for after in all_stats() {
                let mut bytes = Vec::new();
                put_small(&HEAD, b"name", Some(b"data"), &before, &mut bytes);
                let fits = stat_flags(&before) == stat_flags(&after);
                assert_eq!(overwrite_stat(&mut bytes, &after), fits);
                let record = Record(&bytes);
                assert_eq!(record.stat(), if fits { after } else { before });
                assert_eq!((record.name(), record.data()), (&b"name"[..], Some(&b"data"[..])));
            }
        }
    }
}
