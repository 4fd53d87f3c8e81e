//! Records traffic metrics for replies, events, reads and writes.

use bstr::ByteSlice;
use metrics::{Counter, Recorder, SummarySet};
use tree::{Change, ChangeKind};
use wire::{ReplyHeader, path};

/// The wire size of a stat, which is added to the size of each read.
const STAT_BYTES: usize = 68;

/// The offset of the error code in a reply, after the xid and the zxid.
const ERROR_OFFSET: usize = 12;

/// How often a connection has had each error code. The server sends only a few different ones.
#[derive(Debug, Default)]
pub(crate) struct ErrorCounts(Vec<(i32, i64)>);

impl ErrorCounts {
    #[cold]
    pub(crate) fn add(&mut self, code: i32) {
        match self.0.iter_mut().find(|(known, _)| *known == code) {
            Some((_, count)) => *count += 1,
            None => {
                self.0.reserve_exact(1);
                self.0.push((code, 1));
            }
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (i32, i64)> {
        self.0.iter().copied()
    }
}

/// The payload and the stated length of each frame of some output. The last may lack its tail.
#[inline]
pub(super) fn sent_frames(mut frames: &[u8]) -> impl Iterator<Item = (&[u8], u32)> {
    std::iter::from_fn(move || {
        let (head, rest) = frames.split_first_chunk::<4>()?;
        let len = u32::from_be_bytes(*head);
        let (payload, remaining) = rest.split_at(rest.len().min(len as usize));
        frames = remaining;
        Some((payload, len))
    })
}

/// Records the replies and events in a sequence of frames. Returns their number.
pub(crate) fn record_sent(recorder: &Recorder, frames: &[u8], errors: &mut ErrorCounts) -> u64 {
    let mut packets = 0;
    for (payload, len) in sent_frames(frames) {
        record_packet(recorder, payload, len.into(), errors);
        packets += 1;
    }
    packets
}

fn record_packet(recorder: &Recorder, payload: &[u8], bytes: u64, errors: &mut ErrorCounts) {
    recorder.packet_sent();
    recorder.response_encoded(bytes);

    match payload.first_chunk().map(|xid| i32::from_be_bytes(*xid)) {
        Some(ReplyHeader::NOTIFICATION_XID) => recorder.add(Counter::WatchBytes, bytes),
        // As in Java, ping and auth replies do not count as response bytes.
        Some(ReplyHeader::PING_XID | ReplyHeader::AUTH_XID) | None => {}
        Some(_) => recorder.add(Counter::ResponseBytes, bytes),
    }

    let error = payload.get(ERROR_OFFSET..).and_then(|rest| rest.first_chunk());
    if let Some(code) = error.map(|code| i32::from_be_bytes(*code)).filter(|code| *code != 0) {
        recorder.error_sent(code);
        errors.add(code);
    }
}

/// Records a read that returned `bytes` from the znode whose path starts the request's `body`.
pub(crate) fn record_read(recorder: &Recorder, body: &[u8], bytes: usize) {
    if let Some(path) = path::leading(body) {
        record_namespace(
            recorder,
            SummarySet::ReadPerNamespace,
            path,
            path.len() + bytes + STAT_BYTES,
        );
    }
}

/// Records a change to a znode.
pub(crate) fn record_write(recorder: &Recorder, change: &Change<'_>) {
    let path = change.path.as_bytes();
    if change.kind == ChangeKind::Deleted
        && namespace(path).is_some_and(|name| name.len() + 1 == path.len())
    {
        return recorder.release_namespace(&change.path[1..]);
    }
    let bytes = path.len() + change.data_bytes;
    record_namespace(recorder, SummarySet::WritePerNamespace, path, bytes);
}

fn record_namespace(recorder: &Recorder, set: SummarySet, path: &[u8], bytes: usize) {
    if let Some(namespace) = namespace(path) {
        recorder.sample_set(set, namespace, bytes as u64);
    }
}

/// The first component of a path. It is not validated, because this runs for every read.
fn namespace(path: &[u8]) -> Option<&[u8]> {
    let names = path.strip_prefix(b"/")?;
    let len = names.find_byte(b'/').unwrap_or(names.len());
    (len > 0).then(|| &names[..len])
}

#[cfg(test)]
mod tests {
    use metrics::Metrics;

    use super::*;
    use base::Zxid;
    use wire::{EventType, WatcherEvent, write_reply};

    #[test]
    fn frames_are_classified_by_xid() {
        let metrics = Metrics::new();
        let mut out = Vec::new();
        WatcherEvent::new(EventType::NodeDeleted, "/a").write_framed(Zxid(5), &mut out);
        let event = out.len() as u64 - 4;
        for xid in [ReplyHeader::PING_XID, 7] {
            write_reply(&mut out, ReplyHeader { xid, zxid: Zxid(5), err: 0 }, |_| {});
        }
        assert_eq!(record_sent(&metrics.recorder(), &out, &mut ErrorCounts::default()), 3);
        let snapshot = metrics.snapshot();
        assert_eq!(snapshot.counter(Counter::WatchBytes), event);
        assert_eq!(snapshot.counter(Counter::ResponseBytes), 16);
        let server = snapshot.server();
        assert_eq!((server.packets_sent, server.response_bytes.count), (3, 3));
        assert_eq!(server.last_response_bytes, Some(16));
    }

    #[test]
    fn a_read_counts_path_data_and_stat_under_its_namespace() {
        let metrics = Metrics::new();
        let recorder = metrics.recorder();
        record_read(&recorder, b"\0\0\0\x04/a/b\0", 10);
        record_read(&recorder, b"\0\0\0\x01/\0", 10);
        record_read(&recorder, b"\0\0\xff\xff/a", 10);
        let sets = metrics.snapshot();
        let sets = sets.summary_set(SummarySet::ReadPerNamespace);
        assert_eq!(sets.keys().map(|key| &**key).collect::<Vec<_>>(), ["a"]);
        assert_eq!((sets["a"].count, sets["a"].sum), (1, 82));
    }
}
