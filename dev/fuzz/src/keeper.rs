//! The fuzz target for ClickHouse Keeper's extensions.

use sim::StandaloneHarness;
use wire::keeper::{ANY_STAT, FEATURE_FLAGS, WIDE_XIDS_VERSION};
use wire::{Acl, Frames, Limits, MultiHeader, OpCode, Perms, Record, Text};

use crate::requests::{connects, framed};

/// Sends the input as all bytes of a connection, then restarts the server.
pub(crate) fn connection(bytes: &[u8]) {
    count_replies(bytes);
}

fn count_replies(bytes: &[u8]) -> usize {
    let mut server = StandaloneHarness::with_keeper_extensions();
    let output = server.receive(bytes);
    server.assert_restarts();
    let mut frames = Frames::new(&output, Limits::default());
    let count = std::iter::from_fn(|| frames.next_frame().ok()?).count();
    assert_eq!(frames.consumed(), output.len(), "the output is not a sequence of frames");
    count
}

fn encoded<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.write(&mut bytes);
    bytes
}

fn requests() -> Vec<(OpCode, Vec<u8>)> {
    let at = |op, path: &str, rest: &[u8]| (op, [&encoded(&Text::from(path)), rest].concat());
    let create = [vec![0; 4], encoded(&vec![Acl::world(Perms::ALL)]), vec![0; 4]].concat();
    let creates = ["/a", "/a/b", "/a/b/c"].map(|path| at(OpCode::CreateIfNotExists, path, &create));
    let reads = [
        at(OpCode::GetData, FEATURE_FLAGS, &[0]),
        at(OpCode::Exists, "/b", &[1]),
        at(OpCode::FilteredList, "/a", &[1, 1]),
        at(OpCode::ListWithData, "/a", &[0, 0, 1, 1]),
        at(OpCode::ListRecursive, "/", &[0, 0, 0, 9]),
    ];
    let writes = [
        at(OpCode::CheckNotExists, "/b", &[0; 4]),
        at(OpCode::CheckStat, "/a", &[vec![0; 4], encoded(&ANY_STAT)].concat()),
        at(OpCode::TryRemove, "/a/b", &[0; 4]),
        at(OpCode::RemoveRecursive, "/a", &[0, 0, 0, 9]),
    ];
    let multi = |op, parts: &[(OpCode, Vec<u8>)]| {
        let header = |op: &OpCode| encoded(&MultiHeader { op: op.code(), done: false, err: -1 });
        let parts = parts.iter().flat_map(|(op, body)| [header(op), body.clone()]);
        (op, parts.chain([encoded(&MultiHeader::END)]).flatten().collect())
    };
    let multis =
        [multi(OpCode::MultiRead, &reads), multi(OpCode::Multi, &[&creates[..], &writes].concat())];
    [&reads[..1], &creates, &reads[1..], &multis, &writes].concat()
}

/// Each request on a connection with 32-bit xids, and on one with 64-bit xids.
pub(crate) fn connections() -> Vec<Vec<u8>> {
    let narrow = framed(&connects().concat());
    let wide = [&narrow[..4], &WIDE_XIDS_VERSION.to_be_bytes(), &[0], &narrow[8..]].concat();
    let stream = |(mut bytes, high): (Vec<u8>, &[u8])| {
        for (xid, (op, body)) in (1i32..).zip(requests()) {
            bytes.extend(framed(
                &[high, &xid.to_be_bytes(), &op.code().to_be_bytes(), &body].concat(),
            ));
        }
        assert!(count_replies(&bytes) > requests().len(), "an example is not answered");
        bytes
    };
    vec![stream((narrow, &[])), stream((wide, &[0, 0, 0, 1]))]
}
