//! Chooses the lines that stay when `rookeeper.writers` is rewritten, in two passes over the file.
//!
//! A quarter of the size limit goes to each of: open connections, the newest closed ones, and equal
//! shares for the clients' hosts. So a storm of short sessions pushes out only its own hosts' lines.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Key, Writer};

/// Hosts are counted in this many buckets, which bounds the memory.
const BUCKETS: usize = 4096;

/// The sizes of the lines that the second pass has yet to see.
pub(super) struct Selection {
    quota_bytes: usize,
    open: BTreeMap<Key, usize>,
    open_bytes: usize,
    closed_bytes: usize,
    host_bytes: Vec<usize>,
    share_bytes: Option<usize>,
}

impl Selection {
    pub(super) fn new(bytes_max: usize) -> Selection {
        Selection {
            quota_bytes: bytes_max / 4,
            open: BTreeMap::new(),
            open_bytes: 0,
            closed_bytes: 0,
            host_bytes: vec![0; BUCKETS],
            share_bytes: None,
        }
    }

    /// The first pass.
    pub(super) fn count(&mut self, writer: &Writer, bytes: usize) {
        // A writer's later line supersedes its earlier one.
        self.open_bytes -= self.open.remove(&writer.key()).unwrap_or(0);

        if writer.end.is_some() {
            self.closed_bytes += bytes;
            self.host_bytes[bucket(writer)] += bytes;
        } else {
            self.open.insert(writer.key(), bytes);
            self.open_bytes += bytes;
        }
    }

    /// The second pass. Returns true if the line stays.
    pub(super) fn select(&mut self, writer: &Writer, bytes: usize) -> bool {
        // The newest lines stay: a line fits if it and all later ones of its kind do.
        let take = |rest: &mut usize| std::mem::replace(rest, rest.saturating_sub(bytes));
        let quota = self.quota_bytes;

        if writer.end.is_none() {
            return self.open.remove(&writer.key()).is_some()
                && take(&mut self.open_bytes) <= quota;
        }

        let share = *self.share_bytes.get_or_insert_with(|| fair_share(&self.host_bytes, quota));
        let is_recent = take(&mut self.closed_bytes) <= quota;
        let is_within_share = take(&mut self.host_bytes[bucket(writer)]) <= share;
        is_recent || is_within_share
    }
}

fn bucket(writer: &Writer) -> usize {
    let ip = match writer.address.ip() {
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    };
    crc32fast::hash(&ip.octets()) as usize % BUCKETS
}

/// The largest cap on each demand with which their sum fits in `rest` (max-min fairness).
fn fair_share(demands: &[usize], mut rest: usize) -> usize {
    let mut demands = demands.to_vec();
    demands.sort_unstable();

    for (index, demand) in demands.iter().enumerate() {
        let share = rest / (demands.len() - index);
        if *demand > share {
            return share;
        }
        rest -= demand;
    }
    usize::MAX
}
