//! Keeps the largest of any number of subtrees, in bounded memory.

use std::cmp::Reverse;

use super::totals::Usage;

/// What makes a subtree large.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Its estimated memory.
    Memory,
    /// The number of its znodes.
    Znodes,
    /// The length of its data.
    Data,
}

impl Order {
    /// Sorts the largest first, and so a parent before its children.
    fn key(self, usage: &Usage) -> (Reverse<(u64, u64)>, &str) {
        let size = match self {
            Order::Memory => usage.memory_bytes,
            Order::Znodes => usage.znodes,
            Order::Data => usage.bytes,
        };
        (Reverse((size, usage.memory_bytes)), &usage.path)
    }
}

/// The largest subtrees among those that were offered.
pub struct Largest {
    order: Order,
    limit: usize,
    /// Up to twice the limit, so that selecting takes constant time per offer.
    kept: Vec<Usage>,
    /// The largest subtree that was dropped. No smaller one needs to be copied.
    dropped: Option<Usage>,
}

impl Largest {
    /// Keeps up to `limit` subtrees.
    #[must_use]
    pub fn new(order: Order, limit: usize) -> Largest {
        Largest { order, limit, kept: Vec::new(), dropped: None }
    }

    /// Keeps this subtree, if it is among the largest so far.
    pub fn offer(&mut self, usage: &Usage) {
        let order = self.order;
        if self.dropped.as_ref().is_some_and(|it| order.key(it) < order.key(usage)) {
            return;
        }

        self.kept.push(usage.clone());
        if self.kept.len() > self.limit.saturating_mul(2) {
            self.kept.select_nth_unstable_by(self.limit, |a, b| order.key(a).cmp(&order.key(b)));
            self.dropped = self.kept.drain(self.limit..).next();
        }
    }

    /// Returns the subtrees, largest first.
    #[must_use]
    pub fn into_sorted(self) -> Vec<Usage> {
        let Largest { order, limit, mut kept, .. } = self;
        kept.sort_unstable_by(|a, b| order.key(a).cmp(&order.key(b)));
        kept.truncate(limit);
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_are_kept_in_whatever_order_they_come() {
        for step in [1, 37, 100] {
            let mut largest = Largest::new(Order::Znodes, 3);
            for number in 0..101 {
                largest.offer(&Usage { znodes: number * step % 101, ..Usage::default() });
            }

            let sizes: Vec<u64> = largest.into_sorted().iter().map(|it| it.znodes).collect();
            assert_eq!(sizes, [100, 99, 98]);
        }
    }
}
