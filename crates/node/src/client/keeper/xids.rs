//! 64-bit xids (C-218). They are mapped to 32 bits as requests arrive, and back as replies enter the
//! outbox, so everything in between sees ZooKeeper's frames.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use wire::{Limits, OpCode, Reader, Record, ReplyHeader, RequestHeader};

const LENGTH_BYTES: usize = size_of::<u32>();

/// What a 64-bit xid adds to a frame.
const ADDED_BYTES: u32 = 4;

/// A request's length, xid and opcode.
const HEAD_BYTES: usize = 16;

/// The capacity that an empty queue of xids keeps.
const IDLE_XIDS: usize = 64;

/// The xid within the server. It is positive, because a logged cxid of 0 or less has a meaning.
fn narrow(xid: i64) -> i32 {
    let rest = i32::try_from(xid.rem_euclid(i32::MAX.into()));
    rest.ok().filter(|rest| *rest > 0).unwrap_or(i32::MAX)
}

/// Rewrites a stream of requests with 64-bit xids.
#[derive(Default)]
pub(in crate::client) struct WideRequests {
    /// The start of a request whose head is incomplete.
    head: Vec<u8>,
    /// The bytes of the current body that have yet to arrive.
    missing: usize,
}

impl WideRequests {
    /// Returns the next bytes with 32-bit xids, and the xids that their replies must have.
    pub(in crate::client) fn narrow(&mut self, mut bytes: &[u8]) -> (Vec<u8>, Vec<i64>) {
        let mut out = Vec::with_capacity(bytes.len() + HEAD_BYTES);
        let mut xids = Vec::new();
        while !bytes.is_empty() {
            let (body, rest) = bytes.split_at(self.missing.min(bytes.len()));
            out.extend_from_slice(body);
            self.missing -= body.len();

            let (head, rest) = rest.split_at(rest.len().min(HEAD_BYTES - self.head.len()));
            self.head.extend_from_slice(head);
            if let Some(body_bytes) = narrow_head(&self.head, &mut out, &mut xids) {
                self.missing = body_bytes;
                self.head.clear();
            }
            bytes = rest;
        }
        (out, xids)
    }
}

/// Appends a complete head to `out`, and returns the size of its body.
fn narrow_head(head: &[u8], out: &mut Vec<u8>, xids: &mut Vec<i64>) -> Option<usize> {
    let mut input = Reader::new(head, Limits::default());
    let length: u32 = input.read().ok()?;
    let Some(body_bytes) = (length as usize).checked_sub(HEAD_BYTES - LENGTH_BYTES) else {
        // An empty frame is malformed too, and closes the connection in its turn.
        0u32.write(out);
        return Some(usize::MAX);
    };

    let wide: i64 = input.read().ok()?;
    let op: i32 = input.read().ok()?;
    let xid = if op == OpCode::Ping.code() {
        ReplyHeader::PING_XID
    } else {
        xids.push(wide);
        narrow(wide)
    };

    (length - ADDED_BYTES).write(out);
    RequestHeader { xid, op }.write(out);
    Some(body_bytes)
}

/// The 64-bit xids of a connection's unanswered requests. The shell keeps it with the outbox.
#[derive(Debug, Default)]
pub struct WideReplies(VecDeque<i64>);

impl WideReplies {
    /// Adds the xids of requests that have arrived.
    pub fn expect(&mut self, xids: &[i64]) {
        self.0.extend(xids);
    }

    /// Gives 64-bit xids to the whole replies and events from `start` on. It works in place,
    /// because a reply can take a large share of the memory.
    pub fn widen(&mut self, out: &mut Vec<u8>, start: usize) {
        let mut frames = Vec::new();
        let mut end = start;
        while let mut input = Reader::new(&out[end..], Limits::default())
            && let (Ok(length), Ok(xid)) = (input.read::<u32>(), input.read())
        {
            frames.push((length, self.take(xid)));
            end += LENGTH_BYTES + length as usize;
        }

        // The frames move last to first, so that none overwrites one that has yet to move.
        let mut new_end = end + frames.len() * ADDED_BYTES as usize;
        out.resize(new_end, 0);
        for (length, xid) in frames.into_iter().rev() {
            let rest = length as usize - size_of::<i32>();
            out.copy_within(end - rest..end, new_end - rest);
            end -= LENGTH_BYTES + length as usize;
            new_end -= LENGTH_BYTES + size_of::<i64>() + rest;

            let (prefix, header) = out[new_end..].split_at_mut(LENGTH_BYTES);
            prefix.copy_from_slice(&(length + ADDED_BYTES).to_be_bytes());
            header[..size_of::<i64>()].copy_from_slice(&xid.to_be_bytes());
        }

        if self.0.is_empty() {
            self.0.shrink_to(IDLE_XIDS);
        }
    }

    /// The oldest xid is the answered one, unless a reply to authentication overtakes others.
    fn take(&mut self, xid: i32) -> i64 {
        // The fixed xids of events and pings are negative, and are not in the queue.
        if xid <= 0 {
            return xid.into();
        }

        let index = self.0.iter().position(|wide| narrow(*wide) == xid);
        index.and_then(|index| self.0.remove(index)).unwrap_or(xid.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(xid: &[u8], rest: &[u8]) -> Vec<u8> {
        [&u32::try_from(xid.len() + rest.len()).unwrap().to_be_bytes(), xid, rest].concat()
    }

    /// C-218
    #[test]
    fn xids_are_positive_inside_and_unchanged_outside_however_the_input_is_split() {
        let wide = [1, 0, -4, -300, 1 << 31, (1 << 32) - 2, 1 << 32, i64::MIN, i64::MAX];
        let rest = b"\0\0\0\x04body";
        let sent = wide.map(|xid| frame(&xid.to_be_bytes(), rest)).concat();
        assert!(wide.iter().all(|xid| narrow(*xid) > 0));
        for size in 1..=sent.len() {
            let (mut requests, mut replies) = (WideRequests::default(), WideReplies::default());
            let mut inside = Vec::from(*b"earlier");
            for (bytes, xids) in sent.chunks(size).map(|chunk| requests.narrow(chunk)) {
                inside.extend(bytes);
                replies.expect(&xids);
            }
            assert_eq!(
                inside[7..],
                wide.map(|xid| frame(&narrow(xid).to_be_bytes(), rest)).concat()
            );
            inside.extend(frame(&[0xff; 4], b"event"));
            replies.widen(&mut inside, 7);
            assert_eq!(inside, [&b"earlier"[..], &sent, &frame(&[0xff; 8], b"event")].concat());
            assert!(replies.0.is_empty());
        }
    }
}
