//! The encoded lines of one trace, until its command has confirmed them.

use std::collections::VecDeque;

use base::ServerId;
use wire::Record;
use wire::trace::TracePage;

/// A page is copied in the core's turn, and must stay below a client's default limit of 1 MiB.
const PAGE_BYTES: usize = 128 << 10;

/// A bounded queue that drops new lines. Those cost nothing to build, unlike dropped old ones.
pub(super) struct LineBuffer {
    lines: VecDeque<Box<[u8]>>,
    /// The number of the oldest line.
    first: i64,
    bytes: usize,
    bytes_max: usize,
    lost: i64,
}

fn cost(line: &[u8]) -> usize {
    size_of::<Box<[u8]>>() + line.len()
}

impl LineBuffer {
    pub(super) fn new(bytes_max: usize) -> LineBuffer {
        LineBuffer { lines: VecDeque::new(), first: 0, bytes: 0, bytes_max, lost: 0 }
    }

    /// Returns true if a line may be pushed, and counts it as lost otherwise.
    pub(super) fn admit(&mut self) -> bool {
        let has_room = self.bytes < self.bytes_max;
        self.lost += i64::from(!has_room);
        has_room
    }

    pub(super) fn push(&mut self, line: Vec<u8>) {
        self.bytes += cost(&line);
        self.lines.push_back(line.into());
    }

    /// True if the next page is full, or half of the room is taken.
    pub(super) fn has_backlog(&self) -> bool {
        self.bytes >= PAGE_BYTES.min(self.bytes_max / 2)
    }

    /// Frees the lines before `cursor`. A page whose reply was lost is so sent again.
    pub(super) fn confirm(&mut self, cursor: i64) {
        while self.first < cursor
            && let Some(line) = self.lines.pop_front()
        {
            self.first += 1;
            self.bytes -= cost(&line);
        }
    }

    pub(super) fn encode_page(&self, members: Vec<ServerId>, is_scanning: bool) -> Vec<u8> {
        let mut lines = Vec::new();
        let mut next = self.first;
        let mut bytes = 0;
        for line in &self.lines {
            if bytes >= PAGE_BYTES {
                break;
            }
            lines.push(Some(&line[..]));
            next += 1;
            bytes += cost(line);
        }

        let has_more = is_scanning || lines.len() < self.lines.len();
        let mut out = Vec::with_capacity(bytes);
        TracePage { next, has_more, lost: self.lost, members, lines }.write(&mut out);
        out
    }
}

#[cfg(test)]
mod tests {
    use wire::{Limits, Reader};

    use super::*;

    /// The cursor, the loss and the first byte of each line.
    fn poll(buffer: &mut LineBuffer, cursor: i64) -> (i64, i64, Vec<u8>) {
        buffer.confirm(cursor);
        let bytes = buffer.encode_page(Vec::new(), false);
        let page: TracePage<'_> = Reader::new(&bytes, Limits::new(u32::MAX, 0)).read().unwrap();
        (page.next, page.lost, page.lines.iter().map(|line| line.unwrap()[0]).collect())
    }

    #[test]
    fn a_page_is_repeated_until_it_is_confirmed_and_a_full_buffer_counts_its_losses() {
        let mut buffer = LineBuffer::new(3 * PAGE_BYTES / 2);
        for number in 0..5 {
            if buffer.admit() {
                buffer.push(vec![number; PAGE_BYTES / 2]);
            }
        }

        assert_eq!(poll(&mut buffer, 0), (2, 2, vec![0, 1]));
        assert_eq!(poll(&mut buffer, 0), (2, 2, vec![0, 1]));
        assert_eq!(poll(&mut buffer, 2), (3, 2, vec![2]));
        assert_eq!(poll(&mut buffer, i64::MAX), (3, 2, vec![]));
        assert!(buffer.admit());
    }
}
