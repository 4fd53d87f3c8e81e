//! Kafka-style metadata: a small state znode per partition, versioned sets, reads and watches.
//!
//! Each connection writes its own partitions, and reads and watches those of the next connection.
//! An event is followed by a read that sets the watch again. Of the other requests, half are reads,
//! a quarter are sets, and a quarter are sets in a multi that checks the controller's epoch.

use std::collections::VecDeque;
use std::fmt;

use base::Prng;

use super::model::{Expectation, Model, UNEXPECTED_EVENT, Verdict, require};
use super::request::{Request, Results, is_text};
use crate::mix::Operation;

const PARTITIONS_PER_TOPIC: u32 = 10;
const TOPICS: &str = "brokers/topics/topic-";

/// Connection `c` writes the partitions whose number is `c + 1` modulo the number of connections,
/// and watches those where it is `c`.
pub(super) struct Kafka {
    partitions: Vec<Partition>,
    /// For each connection, the partitions whose watch it has to set.
    unwatched: Vec<VecDeque<u32>>,
    random: Prng,
}

#[derive(Debug, Clone, Copy, Default)]
struct Partition {
    /// The version after all sets that were sent.
    sent: u32,
    /// The lowest version that the watcher may still read.
    floor: u32,
    /// True from the reply that confirms a watch until its event.
    is_watched: bool,
}

/// The path of a partition's znode, which is the parent of its state.
struct PartitionPath(u32);

/// The state of a partition at a version of its znode.
struct State(u32, u32);

impl Kafka {
    pub(super) fn new(partitions: u32, connections: usize) -> Self {
        let watched_by = |connection| (0..partitions).skip(connection).step_by(connections);
        Self {
            partitions: vec![Partition::default(); partitions as usize],
            unwatched: (0..connections).map(|it| watched_by(it).collect()).collect(),
            random: Prng::new(1),
        }
    }

    /// Picks one of the partitions that `watcher` watches.
    fn pick(&mut self, watcher: usize) -> u32 {
        let connections = self.unwatched.len();
        let count = (self.partitions.len() - watcher).div_ceil(connections);
        u32::try_from(watcher + self.random.pick(count) * connections).expect("below a u32")
    }

    /// A read has a `number` if it sets the watch.
    fn check_read(&mut self, expected: Expectation, results: &Results<'_>) -> Verdict {
        let version = results.version;
        let partition = &mut self.partitions[expected.item as usize];
        let state = State(expected.item, version);
        let is_written =
            version <= partition.sent && is_text(results.value, format_args!("{state}"));
        require(is_written, "the state was never written")?;

        require(version >= partition.floor, "the state is older than a previous read or event")?;
        let is_announced = !partition.is_watched || version == partition.floor;
        require(is_announced, "a watched state changed without an event")?;

        partition.floor = version;
        partition.is_watched |= expected.number.is_some();
        Ok(())
    }
}

impl Model for Kafka {
    fn build_initial(&self, number: u32, request: &mut Request) -> bool {
        if number as usize >= self.partitions.len() {
            return false;
        }

        if number == 0 {
            request.create(format_args!("controller_epoch"), format_args!("1"));
            for path in ["brokers", "brokers/topics", "config", "config/topics"] {
                request.create_empty(format_args!("{path}"));
            }
        }

        if number.is_multiple_of(PARTITIONS_PER_TOPIC) {
            let topic = number / PARTITIONS_PER_TOPIC;
            let config = format_args!(r#"{{"version":1,"config":{{}}}}"#);
            request.create(format_args!("config/topics/topic-{topic}"), config);
            request.create(format_args!("{TOPICS}{topic}"), format_args!(r#"{{"version":3}}"#));
            request.create_empty(format_args!("{TOPICS}{topic}/partitions"));
        }

        let path = PartitionPath(number);
        request.create_empty(format_args!("{path}"));
        request.create(format_args!("{path}/state"), format_args!("{}", State(number, 0)));
        true
    }

    fn build_next(&mut self, connection: usize, request: &mut Request) -> Expectation {
        let unwatched = self.unwatched[connection].pop_front();
        let draw = self.random.below(4);
        if unwatched.is_some() || draw < 2 {
            let item = unwatched.unwrap_or_else(|| self.pick(connection));
            request.get(format_args!("{}/state", PartitionPath(item)), unwatched.is_some());
            return Expectation { operation: Operation::Get, item, number: unwatched };
        }

        let operation = if draw == 2 { Operation::Set } else { Operation::MultiSet };
        if operation == Operation::MultiSet {
            request.check_unchanged(format_args!("controller_epoch"));
        }

        let item = self.pick((connection + 1) % self.unwatched.len());
        let sent = &mut self.partitions[item as usize].sent;
        let path = PartitionPath(item);
        let state = State(item, *sent + 1);
        request.set(format_args!("{path}/state"), format_args!("{state}"), *sent);
        *sent += 1;
        Expectation { operation, item, number: Some(*sent) }
    }

    fn check(&mut self, expected: Expectation, results: &Results<'_>) -> Verdict {
        match expected.operation {
            Operation::Get => self.check_read(expected, results),
            _ => {
                require(expected.number == Some(results.version), "unexpected version in the stat")
            }
        }
    }

    fn handle_event(&mut self, connection: usize, path: &[u8]) -> Verdict {
        let item = parse_state_path(path).ok_or(UNEXPECTED_EVENT)?;
        let partition = self.partitions.get_mut(item as usize).ok_or(UNEXPECTED_EVENT)?;
        let is_own = item as usize % self.unwatched.len() == connection;
        require(
            is_own && partition.is_watched && partition.sent > partition.floor,
            UNEXPECTED_EVENT,
        )?;
        partition.is_watched = false;
        partition.floor += 1;
        self.unwatched[connection].push_back(item);
        Ok(())
    }
}

/// Returns the number of the partition whose state is at `path`.
fn parse_state_path(path: &[u8]) -> Option<u32> {
    let numbers = str::from_utf8(path).ok()?.strip_prefix(TOPICS)?.strip_suffix("/state")?;
    let (topic, rest) = numbers.split_once('/')?;
    let partition = rest.strip_prefix("partitions/")?.parse().ok()?;
    topic.parse::<u32>().ok()?.checked_mul(PARTITIONS_PER_TOPIC)?.checked_add(partition)
}

impl fmt::Display for PartitionPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic = self.0 / PARTITIONS_PER_TOPIC;
        let partition = self.0 % PARTITIONS_PER_TOPIC;
        write!(f, "{TOPICS}{topic}/partitions/{partition}")
    }
}

impl fmt::Display for State {
    /// The leader's id is the partition's number, so that no two partitions have the same state.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(leader, epoch) = self;
        write!(
            f,
            r#"{{"controller_epoch":1,"leader":{leader},"version":1,"leader_epoch":{epoch},"isr":[1,2,3]}}"#
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: &[u8] = b"brokers/topics/topic-1/partitions/2/state";

    /// Checks a reply with the state of `partition` to a read of partition 12.
    fn read(kafka: &mut Kafka, partition: u32, version: u32, watch: bool) -> Verdict {
        let value = State(partition, version).to_string();
        let expected =
            Expectation { operation: Operation::Get, item: 12, number: watch.then_some(12) };
        kafka.check(expected, &Results { value: value.as_bytes(), version, ..Results::default() })
    }

    /// Connection 0 watches partition 12 at version 0, and one set of it was sent.
    fn watching() -> Kafka {
        let mut kafka = Kafka::new(20, 2);
        kafka.unwatched[0].clear();
        read(&mut kafka, 12, 0, true).unwrap();
        kafka.partitions[12].sent = 1;
        kafka
    }

    #[test]
    fn an_event_makes_the_watcher_set_its_watch_again() {
        let mut kafka = watching();
        kafka.handle_event(0, PATH).unwrap();
        let mut request = Request::new("");
        kafka.build_next(0, &mut request);
        assert!(request.finish().2.ends_with(&[PATH, &[1]].concat()));
        assert!(read(&mut kafka, 12, 0, true).unwrap_err().contains("older"));
        read(&mut kafka, 12, 1, true).unwrap();
    }

    #[test]
    fn detects_missing_misdirected_and_repeated_events() {
        let mut kafka = watching();
        assert!(read(&mut kafka, 12, 1, false).unwrap_err().contains("without an event"));
        assert_eq!(kafka.handle_event(1, PATH), Err(UNEXPECTED_EVENT));
        kafka.handle_event(0, PATH).unwrap();
        assert_eq!(kafka.handle_event(0, PATH), Err(UNEXPECTED_EVENT));
    }

    #[test]
    fn detects_states_that_were_never_written() {
        for (partition, version) in [(13, 0), (12, 2)] {
            let problem = read(&mut watching(), partition, version, false).unwrap_err();
            assert!(problem.contains("never written"), "{problem}");
        }
    }
}
