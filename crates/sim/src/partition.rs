use std::fmt;

/// How the network between servers comes apart, seen from the server that is struck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionShape {
    /// It neither hears others nor is heard by them.
    Isolated,
    /// The others do not hear it, but it hears them.
    NoOutbound,
    /// It does not hear the others, but they hear it.
    NoInbound,
    /// It and the next do not hear each other; the rest hear both.
    Pair,
    /// It and half of the others do not hear the rest, nor are they heard.
    Split,
    /// The same, but that one server hears both sides and is heard by them.
    Bridge,
    /// Nobody is heard by the next: everybody hears other servers than it is heard by.
    OneWay,
    /// Everybody hears its two neighbours only: of five, each sees another majority.
    Ring,
}

impl PartitionShape {
    pub(crate) const ALL: [PartitionShape; 8] = {
        use PartitionShape::*;
        [Isolated, NoOutbound, NoInbound, Pair, Split, Bridge, OneWay, Ring]
    };

    /// Whether nothing gets from one to another of so many servers. They are counted from the one that is struck.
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
            PartitionShape::Ring => !is_next(from, to) && !is_next(to, from),
        }
    }
}

impl fmt::Display for PartitionShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PartitionShape::Isolated => "nothing reaches or leaves it",
            PartitionShape::NoOutbound => "no other server hears it",
            PartitionShape::NoInbound => "it hears no other server",
            PartitionShape::Pair => "it and the next do not hear each other",
            PartitionShape::Split => "it and half of the others do not hear the rest",
            PartitionShape::Bridge => "two halves hear each other by way of one server only",
            PartitionShape::OneWay => "no server is heard by the next",
            PartitionShape::Ring => "each server hears its neighbours only",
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
        assert_eq!(PartitionShape::ALL.map(blocked), [8, 4, 4, 2, 12, 8, 5, 10]);
    }
}
