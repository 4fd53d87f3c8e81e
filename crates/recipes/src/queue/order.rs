//! Queue orders: how item znodes are named and sorted.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The order and znode format of a queue. This trait is sealed.
pub trait Order: sealed::Sealed {}

pub(super) mod sealed {
    pub trait Sealed: Clone + std::fmt::Debug + Send + Sync + 'static {
        /// True if item data is wrapped in Curator's envelope.
        const HAS_ENVELOPE: bool = true;

        /// True if a new item is always taken after all existing ones.
        const IS_FIFO: bool = false;

        /// Parses an item's name into its primary sort key and sequence number. Returns `None` if
        /// it is not an item of this queue.
        fn rank(name: &str) -> Option<(i64, i32)>;

        /// Returns when an item becomes available, in milliseconds since the Unix epoch.
        fn due_ms(_rank: i64) -> i64 {
            i64::MIN
        }

        /// Returns the default parent of the claims of the queue at `dir`.
        fn claims_path(dir: &str) -> String {
            format!("{dir}-claims")
        }
    }
}

use sealed::Sealed;

/// First in, first out. Compatible with Curator's `DistributedQueue`.
#[derive(Clone, Copy, Debug)]
pub struct Fifo;

/// First in, first out, with ids by which items can be removed. Compatible with Curator's
/// `DistributedIdQueue`.
#[derive(Clone, Copy, Debug)]
pub struct ById;

/// Lowest priority value first. Compatible with Curator's `DistributedPriorityQueue`.
#[derive(Clone, Copy, Debug)]
pub struct ByPriority;

/// Each item becomes available at its due time. Compatible with Curator's `DistributedDelayQueue`.
#[derive(Clone, Copy, Debug)]
pub struct Delayed;

/// First in, first out, with raw item data. Compatible with Curator's `SimpleDistributedQueue` and
/// ZooKeeper's own queue recipe.
#[derive(Clone, Copy, Debug)]
pub struct Plain;

/// Lowest priority value first, with raw item data. Compatible with kazoo's `Queue`, and at the
/// path `PATH/entries` with its `LockingQueue` at `PATH`, whose claims it then shares.
#[derive(Clone, Copy, Debug)]
pub struct Kazoo;

impl Order for Fifo {}
impl Order for ById {}
impl Order for ByPriority {}
impl Order for Delayed {}
impl Order for Plain {}
impl Order for Kazoo {}

impl Sealed for Fifo {
    const IS_FIFO: bool = true;

    fn rank(name: &str) -> Option<(i64, i32)> {
        Some((0, name.strip_prefix("queue-")?.parse().ok()?))
    }
}

impl Sealed for Plain {
    const IS_FIFO: bool = true;
    const HAS_ENVELOPE: bool = false;

    fn rank(name: &str) -> Option<(i64, i32)> {
        Some((0, name.strip_prefix("qn-")?.parse().ok()?))
    }
}

impl Sealed for ById {
    const IS_FIFO: bool = true;

    fn rank(name: &str) -> Option<(i64, i32)> {
        Some((0, name.strip_prefix("queue-|")?.rsplit_once('|')?.1.parse().ok()?))
    }
}

impl ById {
    /// Replaces the characters that cannot appear in an item's name.
    pub(crate) fn sanitize(id: &str) -> String {
        id.replace(['/', '|'], "_")
    }

    pub(crate) fn name(id: &str) -> String {
        format!("queue-|{}|", ById::sanitize(id))
    }
}

impl Sealed for ByPriority {
    fn rank(name: &str) -> Option<(i64, i32)> {
        let (priority, number) = name.strip_prefix("queue-")?.split_at_checked(9)?;
        Some((i64::from_str_radix(priority, 16).ok()?, number.parse().ok()?))
    }
}

impl ByPriority {
    pub(super) fn name(priority: i32) -> String {
        format!("queue-{}{priority:08X}", i32::from(priority >= 0))
    }
}

impl Sealed for Delayed {
    fn rank(name: &str) -> Option<(i64, i32)> {
        let (due, number) = name.strip_prefix("queue-|")?.split_once('|')?;
        Some((i64::from_str_radix(due, 16).ok()?, number.parse().ok()?))
    }

    fn due_ms(rank: i64) -> i64 {
        rank
    }
}

impl Delayed {
    pub(super) fn name(due: SystemTime) -> String {
        format!("queue-|{:08X}|", unix_time_ms(due))
    }
}

impl Sealed for Kazoo {
    const HAS_ENVELOPE: bool = false;

    fn rank(name: &str) -> Option<(i64, i32)> {
        let (priority, number) = name.strip_prefix("entry-")?.split_once('-')?;
        Some((priority.parse().ok()?, number.parse().ok()?))
    }

    fn claims_path(dir: &str) -> String {
        match dir.strip_suffix("/entries") {
            Some(locking_queue) => format!("{locking_queue}/taken"),
            None => Fifo::claims_path(dir),
        }
    }
}

impl Kazoo {
    pub(super) fn name(priority: u16) -> String {
        format!("entry-{priority:03}-")
    }
}

pub(super) fn unix_time_ms(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// True if `name` is that of an item which only a queue of another order takes.
pub(super) fn is_of_another_order<O: Order>(name: &str) -> bool {
    let ranks = [Fifo::rank, ById::rank, ByPriority::rank, Plain::rank, Kazoo::rank];
    O::rank(name).is_none() && ranks.iter().any(|rank| rank(name).is_some())
}

/// Sorts items by rank and then by sequence number, allowing for wraparound.
pub(super) fn in_order<O: Order>(names: &[String]) -> Vec<(i64, &str)> {
    let mut items: Vec<((i64, i32), &str)> =
        names.iter().filter_map(|name| Some((O::rank(name)?, name.as_str()))).collect();
    let any = items.first().map_or(0, |((_, number), _)| *number);
    items.sort_by_key(|((rank, number), _)| (*rank, number.wrapping_sub(any)));
    items.into_iter().map(|((rank, _), name)| (rank, name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order<O: Order>(names: &[&str]) -> Vec<String> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        in_order::<O>(&names).into_iter().map(|(_, name)| name.to_owned()).collect()
    }

    #[test]
    fn item_names_match_curator() {
        let due = UNIX_EPOCH + Duration::from_millis(0x018B_CFE5_6800);
        assert_eq!(ByPriority::name(5), "queue-100000005");
        assert_eq!(ByPriority::name(-5), "queue-0FFFFFFFB");
        assert_eq!(Delayed::name(due), "queue-|18BCFE56800|");
        assert_eq!(ById::name("a/b|c"), "queue-|a_b_c|");
        assert_eq!(Kazoo::name(7), "entry-007-");
    }

    #[test]
    fn items_sort_by_rank_then_sequence() {
        let urgent = "queue-0FFFFFFFB0000000001";
        let names = ["queue-1000000050000000000", urgent, "queue-1000000010000000002", "else"];
        assert_eq!(order::<ByPriority>(&names), [urgent, names[2], names[0]]);
        let names =
            ["queue-|18BCFE56800|0000000000", "queue-|28BCFE56800|-000000001", "queue-0000000001"];
        assert_eq!(order::<Delayed>(&names), names[..2]);
        let names = ["queue--2147483648", "queue-2147483647"];
        assert_eq!(order::<Fifo>(&names), [names[1], names[0]]);
    }
}
