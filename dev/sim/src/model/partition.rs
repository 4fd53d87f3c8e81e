//! The shapes of network partitions between servers.

use std::fmt;

/// The links that a partition blocks, relative to the target server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionShape {
    /// The target can neither send nor receive.
    Isolated,
    /// The target can receive but not send.
    NoOutbound,
    /// The target can send but not receive.
    NoInbound,
    /// Only the link between the target and the next server is blocked, in both directions.
    Pair,
    /// The servers are split into two halves.
    Split,
    /// The servers are split into two halves, but one server reaches both.
    Bridge,
    /// No server can send to the next one, so all connectivity is asymmetric.
    OneWay,
    /// Each server reaches only its two neighbors. With five servers, each sees a different
    /// majority.
    Ring,
    /// The target reaches only the next server.
    OneNeighbor,
    /// No server reaches any other.
    Total,
}

impl PartitionShape {
    pub(crate) const ALL: [PartitionShape; 10] = {
        use PartitionShape::*;
        [Isolated, NoOutbound, NoInbound, Pair, Split, Bridge, OneWay, Ring, OneNeighbor, Total]
    };

    /// True if traffic from `from` to `to` is blocked. Indices are relative to the target, which is
    /// 0.
    pub(crate) fn blocks(self, from: usize, to: usize, servers: usize) -> bool {
        let in_other_halves = |of: usize| from.max(to) < of && (from < of / 2) != (to < of / 2);
        let is_next = |one: usize, other: usize| (one + 1) % servers == other;
        match self {
            _ if from == to => false,
            PartitionShape::Isolated => from == 0 || to == 0,
            PartitionShape::NoOutbound => from == 0,
            PartitionShape::NoInbound => to == 0,
            PartitionShape::Pair => in_other_halves(2),
            PartitionShape::Split => in_other_halves(servers),
            PartitionShape::Bridge => in_other_halves(servers - 1),
            PartitionShape::OneWay => is_next(from, to),
            PartitionShape::OneNeighbor => from.min(to) == 0 && from.max(to) > 1,
            PartitionShape::Total => true,
            PartitionShape::Ring => !is_next(from, to) && !is_next(to, from),
        }
    }
}

impl fmt::Display for PartitionShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PartitionShape::Isolated => "the server is isolated from its peers",
            PartitionShape::NoOutbound => "the server's outbound peer traffic is dropped",
            PartitionShape::NoInbound => "the server's inbound peer traffic is dropped",
            PartitionShape::Pair => "the server is partitioned from the next one",
            PartitionShape::Split => "the ensemble is split in half",
            PartitionShape::Bridge => "only one server reaches both halves",
            PartitionShape::OneWay => "traffic from each server to the next is dropped",
            PartitionShape::OneNeighbor => "the server reaches only the next one",
            PartitionShape::Total => "all peer traffic is dropped",
            PartitionShape::Ring => "each server reaches only its neighbors",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shape_blocks_the_expected_number_of_links() {
        let blocked =
            |shape: PartitionShape| (0..25).filter(|way| shape.blocks(way / 5, way % 5, 5)).count();
        assert_eq!(PartitionShape::ALL.map(blocked), [8, 4, 4, 2, 12, 8, 5, 10, 6, 20]);
    }
}
