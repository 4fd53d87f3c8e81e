//! Builds log and snapshot files that Rookeeper never writes itself: those of other servers, older
//! releases or faulty disks.

use base::{SessionId, Zxid};
use simd_adler32::Adler32;
use wire::{Acl, Buffer, CreateTxn, LogEntry, Perms, Record, StatPersisted, Text, Txn, TxnHeader};

/// The header of every log file: `ZKLG`, version 2, and an unused database id.
pub const LOG_HEADER: [u8; 16] = *b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0";

/// The base timestamp of the transactions, in milliseconds.
pub const TIME_MS: i64 = 1_700_000_000_000;

/// Builds a log file from framed entries.
#[must_use]
pub fn log(entries: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = LOG_HEADER.to_vec();
    entries.iter().for_each(|entry| bytes.extend_from_slice(entry));
    bytes
}

/// Builds a framed log entry without a digest.
#[must_use]
pub fn entry(zxid: i64, session: SessionId, txn: Txn<'_>) -> Vec<u8> {
    let mut framed = Vec::new();
    storage::frame_entry(&payload(zxid, session, txn), &mut framed);
    framed
}

/// Builds an entry that creates a znode with an open ACL, without a session.
#[must_use]
pub fn create(zxid: i64, path: &str) -> Vec<u8> {
    entry(zxid, SessionId::NONE, Txn::Create(created(path)))
}

/// Builds a create transaction with an open ACL.
#[must_use]
pub fn created(path: &str) -> CreateTxn<'_> {
    CreateTxn {
        path: path.into(),
        data: Some(b"data"),
        acl: Some(vec![Acl::world(Perms::ALL)]),
        ephemeral: false,
        parent_cversion: -1,
    }
}

/// Builds the unframed payload of a log entry.
#[must_use]
pub fn payload(zxid: i64, session: SessionId, txn: Txn<'_>) -> Vec<u8> {
    let header = TxnHeader {
        session,
        cxid: 1,
        zxid: Zxid(zxid),
        time_ms: TIME_MS + zxid,
        op: txn.op().code(),
    };
    let mut payload = Vec::new();
    LogEntry { header, txn, digest: None }.write(&mut payload);
    payload
}

/// A node of a [`Snapshot`].
#[derive(Clone, Debug)]
pub struct Node {
    /// The path, which is empty for the root.
    pub path: String,
    /// The data.
    pub data: Option<Vec<u8>>,
    /// The ACL's id in the snapshot, or -1 for none.
    pub acl: i64,
    /// The stat.
    pub stat: StatPersisted,
}

/// An uncompressed snapshot without the optional sections after the tree, as servers before 3.6
/// wrote it.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// Sessions, with their timeouts in milliseconds.
    pub sessions: Vec<(SessionId, i32)>,
    /// ACLs with their ids.
    pub acls: Vec<(i64, Vec<Acl<'static>>)>,
    /// Nodes, the root first, parents before children.
    pub nodes: Vec<Node>,
}

impl Snapshot {
    /// Returns the tree of a new database, with open ACLs.
    #[must_use]
    pub fn fresh() -> Snapshot {
        const PATHS: [&str; 4] = ["", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];
        let node = |path: &str| Node {
            path: path.into(),
            data: Some(Vec::new()),
            acl: -1,
            stat: StatPersisted::default(),
        };
        Snapshot { nodes: PATHS.map(node).into(), ..Snapshot::default() }
    }

    /// Serializes the snapshot file.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        const HEADER: &[u8] = b"ZKSN\0\0\0\x02\xff\xff\xff\xff\xff\xff\xff\xff";
        let mut out = HEADER.to_vec();
        write_count(self.sessions.len(), &mut out);
        for (session, timeout_ms) in &self.sessions {
            session.write(&mut out);
            timeout_ms.write(&mut out);
        }
        write_count(self.acls.len(), &mut out);
        for (number, list) in &self.acls {
            number.write(&mut out);
            list.write(&mut out);
        }
        for node in &self.nodes {
            Text::from(node.path.as_str()).write(&mut out);
            let data: Buffer<'_> = node.data.as_deref();
            data.write(&mut out);
            node.acl.write(&mut out);
            node.stat.write(&mut out);
        }
        let end = Text::from("/");
        end.write(&mut out);
        let mut sum = Adler32::new();
        sum.write(&out);
        i64::from(sum.finish()).write(&mut out);
        end.write(&mut out);
        out
    }
}

fn write_count(count: usize, out: &mut Vec<u8>) {
    i32::try_from(count).expect("fixture files are small").write(out);
}
