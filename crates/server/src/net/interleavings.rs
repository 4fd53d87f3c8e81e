//! Runs the real read gate and outbox under shuttle's scheduler, with a connection's task on one
//! thread and the core on another. Shuttle treats every atomic access as sequentially consistent,
//! so this checks the order of the steps, not the choice of memory orderings.

#[path = "../../../node/src/client/gate.rs"]
mod gate;

use std::cell::OnceCell;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::sync::Arc;

use metrics::{Metrics, Recorder};
use shuttle::scheduler::RandomScheduler;
use shuttle::sync::mpsc::{Receiver, Sender, channel};
use shuttle::sync::{Mutex, atomic};
use shuttle::{Config, FailurePersistence, Runner, thread};

use self::gate::ReadGate;
use super::buffer_pool::BufferPool;
use super::outbox::{Flushed, Outbox};
use super::send_buffer::Socket;
use crate::memory::OutputBudget;

/// Capital letters are writes, and the others are reads. The reply to a request is its letter.
const REQUESTS: &[u8] = b"AbCDef";

/// Schedules for each combination of a limit and a full socket.
const SCHEDULES: usize = base::sample_or(100, 500);

thread_local! {
    // Shuttle runs all of its threads on the test's thread.
    static RECORDER: Recorder = Metrics::new().recorder();
}

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    LeaveBeforeAppend,
    PauseWithoutSecondCheck,
}

/// Accepts one byte per write, and is full once, when it has `full_at` bytes.
#[derive(Default)]
struct FakeSocket {
    sent: parking_lot::Mutex<Vec<u8>>,
    full_at: parking_lot::Mutex<Option<usize>>,
}

impl Socket for FakeSocket {
    fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        let mut sent = self.sent.lock();
        if self.full_at.lock().take_if(|full_at| *full_at == sent.len()).is_some() {
            return Err(ErrorKind::WouldBlock.into());
        }
        sent.push(bytes[0]);
        Ok(1)
    }

    fn shutdown(&self, _: Shutdown) {
        panic!("the outbox has closed the connection");
    }
}

struct Connection {
    gate: ReadGate,
    outbox: Mutex<Outbox<FakeSocket>>,
    in_flight_max: usize,
    bug: Option<Bug>,
}

impl Connection {
    fn append(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut outbox = self.outbox.lock().unwrap();
        RECORDER.with(|recorder| outbox.append(recorder, write));
    }

    fn flush(&self) -> Flushed {
        self.outbox.lock().unwrap().flush()
    }

    /// Flushes, and returns true if the task must wait, as `Connection::poll` does.
    fn poll_paused(&self) -> bool {
        while self.flush() == Flushed::Blocked {}
        let can_read = || self.gate.in_flight() < self.in_flight_max;
        let first = OnceCell::new();
        match self.bug {
            Some(Bug::PauseWithoutSecondCheck) => {
                self.gate.pause_unless(|| *first.get_or_init(can_read))
            }
            _ => self.gate.pause_unless(can_read),
        }
    }

    /// A task that is never woken leaves both threads waiting, which shuttle reports as a deadlock.
    fn run_task(&self, core: Sender<u8>, wakes: &Receiver<()>) {
        for &request in REQUESTS {
            while self.poll_paused() {
                wakes.recv().unwrap();
            }
            if request.is_ascii_lowercase() && self.gate.is_open() {
                self.append(|out| out.push(request));
            } else {
                self.gate.enter();
                core.send(request).unwrap();
            }
        }
        drop(core);
        self.poll_paused();
        wakes.iter().for_each(|()| _ = self.poll_paused());
    }

    /// Replies as `Connection::append_reply` in `node` and `ConnectionHandle::flush` do.
    fn run_core(&self, inbox: &Receiver<u8>, waker: &Sender<()>) {
        for request in inbox {
            if self.bug == Some(Bug::LeaveBeforeAppend) {
                self.gate.leave();
                self.append(|out| out.push(request));
            } else {
                self.append(|out| {
                    out.push(request);
                    self.gate.leave();
                });
            }
            if self.flush() != Flushed::All || self.gate.take_paused() {
                waker.send(()).unwrap();
            }
        }
    }
}

fn run(bug: Option<Bug>, in_flight_max: usize, full_at: usize) {
    let socket = Arc::new(FakeSocket { full_at: Some(full_at).into(), ..FakeSocket::default() });
    let budget =
        OutputBudget::new(0, Arc::new(node::Backpressure::new(node::LoadLimits::UNLIMITED)));
    let outbox = Outbox::new(socket.clone(), &budget, &BufferPool::default());
    let gate = ReadGate::default();
    let outbox = Mutex::new(outbox);
    let connection = Arc::new(Connection { gate, outbox, in_flight_max, bug });
    let (core, inbox) = channel();
    let (waker, wakes) = channel();
    let shared = connection.clone();
    thread::spawn(move || shared.run_core(&inbox, &waker));
    connection.run_task(core, &wakes);
    assert_eq!(*socket.sent.lock(), REQUESTS, "replies are lost or out of order");
}

fn check(bug: Option<Bug>) {
    let mut config = Config::new();
    (config.silence_warnings, config.failure_persistence) = (true, FailurePersistence::None);
    for in_flight_max in 1..=2 {
        for full_at in 0..=REQUESTS.len() {
            let scheduler = RandomScheduler::new_from_seed(full_at as u64, SCHEDULES);
            Runner::new(scheduler, config.clone()).run(move || run(bug, in_flight_max, full_at));
        }
    }
}

#[test]
fn replies_keep_their_order_and_a_paused_task_is_woken() {
    check(None);
}

#[test]
#[should_panic(expected = "out of order")]
fn leaving_the_gate_before_appending_is_caught() {
    check(Some(Bug::LeaveBeforeAppend));
}

#[test]
#[should_panic(expected = "deadlock")]
fn pausing_without_the_second_check_is_caught() {
    check(Some(Bug::PauseWithoutSecondCheck));
}
