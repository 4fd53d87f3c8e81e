//! The participants that use Curator or kazoo.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, bail};
use harness::{ForeignClient, wait_for};

use super::participant::{Action, DEADLINE, Participant, Seat};
use super::table::{Column, Entry};

/// A program that many threads send commands to.
pub struct SharedClient {
    client: Mutex<ForeignClient>,
    next_ticket: AtomicUsize,
}

impl SharedClient {
    pub fn new(client: ForeignClient) -> SharedClient {
        SharedClient { client: Mutex::new(client), next_ticket: AtomicUsize::new(0) }
    }

    /// Runs a command in the program's background, so that one which blocks holds up no other.
    fn run(&self, command: &str) -> Result<String> {
        let call = |line: String| self.client.lock().expect("no caller panics").call(&line);
        let ticket = self.next_ticket.fetch_add(1, Ordering::Relaxed);
        call(format!("begin {ticket} {command}"))?;

        wait_for(&format!("`{command}` returns"), DEADLINE, || {
            Ok(Some(call(format!("outcome {ticket}"))?).filter(|outcome| outcome != "pending"))
        })
    }
}

pub struct ForeignParticipant<'b>(Seat<'b>);

impl<'b> ForeignParticipant<'b> {
    pub fn new(seat: Seat<'b>) -> Self {
        ForeignParticipant(seat)
    }
}

impl Participant for ForeignParticipant<'_> {
    fn perform(&mut self, action: Action) -> Result<String> {
        let Seat { bench, entry, path, id } = self.0;
        let kind = kind_of(entry)?;
        let command = match (action, kind) {
            (Action::Acquire, _) => format!("acquire {kind} {path} {id}"),
            (Action::Release, _) => format!("release {path} {id}"),
            (Action::Put(_, item), "delay") => format!("put delay {path} 0:{item}"),
            (Action::Put(_, item), "queue" | "simple") if entry.column == Column::Curator => {
                format!("put {kind} {path} {item}")
            }
            (Action::Put(priority, item), _) => format!("put {kind} {path} {priority}:{item}"),
            (Action::Take(count), _) => format!("take {kind} {path} {count}"),
            (Action::SetBarrier, _) => format!("set-barrier {path}"),
            (Action::RemoveBarrier, _) => format!("remove-barrier {path}"),
            (Action::AwaitBarrier, _) => format!("wait-on-barrier {path}"),
            (Action::Increment, "value") => format!("append {path} 1"),
            (Action::Increment, "ids") => format!("numbers {path}-numbers/ids 1"),
            (Action::Increment, _) => format!("add {kind} {path} 1"),
            (Action::List, "service") => format!("instances {path} orders"),
            (Action::List, _) => format!("members {path}"),
        };

        let client = if entry.column == Column::Curator { &bench.curator } else { &bench.kazoo };
        let outcome = client.run(&command)?.replace(['[', ']', '\'', ','], "");
        // An instance's address follows its name.
        let words = outcome.split(' ').filter_map(|word| word.split('@').next());
        Ok(words.collect::<Vec<_>>().join(" "))
    }
}

/// Returns the word by which the entry's program knows its recipe.
fn kind_of(entry: &Entry) -> Result<&'static str> {
    Ok(match (entry.column, entry.name.as_str()) {
        (Column::Curator, "InterProcessMutex") => "mutex",
        (Column::Curator, "InterProcessMultiLock") => "multi",
        (Column::Curator, "InterProcessReadWriteLock read") => "read",
        (Column::Curator, "InterProcessReadWriteLock write") => "write",
        (Column::Curator, "InterProcessSemaphoreV2") => "lease",
        (Column::Curator, "InterProcessSemaphoreMutex") => "semaphore",
        (Column::Curator, "LeaderSelector") => "selector",
        (Column::Curator, "LeaderLatch") => "latch",
        (Column::Curator, "DistributedQueue") => "queue",
        (Column::Curator, "DistributedPriorityQueue") => "priority",
        (Column::Curator, "DistributedDelayQueue") => "delay",
        (Column::Curator, "DistributedIdQueue") => "id",
        (Column::Curator, "SimpleDistributedQueue") => "simple",
        (Column::Curator, "DistributedBarrier") => "gate",
        (Column::Curator, "DistributedDoubleBarrier") => "barrier",
        (Column::Curator, "DistributedAtomicLong") => "long",
        (Column::Curator, "DistributedAtomicInteger") => "int",
        (Column::Curator, "SharedCount") => "shared",
        (Column::Curator, "SharedValue") => "value",
        (Column::Curator, "CachedAtomicLong") => "ids",
        (Column::Curator, "GroupMember") => "member",
        (Column::Curator, "ServiceDiscovery") => "service",
        (Column::Curator, "PersistentNode") => "node",
        (Column::Curator, "PersistentTtlNode") => "ttl",

        (Column::Kazoo, "Lock") => "lock",
        (Column::Kazoo, "ReadLock") => "read",
        (Column::Kazoo, "WriteLock") => "write",
        (Column::Kazoo, "Semaphore") => "lease",
        (Column::Kazoo, "Election") => "election",
        (Column::Kazoo, "Queue") => "queue",
        (Column::Kazoo, "LockingQueue") => "locking",
        (Column::Kazoo, "Barrier") => "gate",
        (Column::Kazoo, "DoubleBarrier") => "barrier",
        (Column::Kazoo, "Counter") => "text",
        (Column::Kazoo, "Counter(support_curator=True)") => "int",
        (Column::Kazoo, "Party") => "member",
        _ => bail!("no driver for {entry}"),
    })
}
