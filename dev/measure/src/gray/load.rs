//! The readers and writers of every scenario, and the gaps that they see.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client::{Session, encoded, watch_body};
use wire::{CreateMode, OpCode, SetDataRequest};

use super::client::Client;
use super::figure::{DROPPED, EXPIRED, Figure, NO_WRITES, READ_GAP, WRITE_GAP, Window};
use super::scenario::Load;
use super::timeline::{at_each_member, join, log, sleep_until};
use crate::record::Measurements;

const PATH: &str = "/load";
const BULK_PATH: &str = "/bulk";
const SESSION_TIMEOUT_MS: i32 = 10_000;
const WARM_UP_REQUESTS: usize = 10;

/// A request that a client repeats.
struct Task {
    role: &'static str,
    op: OpCode,
    body: Vec<u8>,
    interval: Duration,
}

/// What one client has seen.
struct History {
    replies: Vec<Instant>,
    dropped: u32,
    expired: u32,
}

/// Creates the znodes, and sends requests to each server so that a JVM has loaded its classes.
pub fn prepare(servers: &[SocketAddr]) -> Result<()> {
    let mut session = Session::open(servers[0], SESSION_TIMEOUT_MS)?;
    for path in [PATH, BULK_PATH] {
        session.create(path, b"", CreateMode::Persistent)?;
    }
    session.close()?;
    servers.iter().try_for_each(|server| {
        let mut session = Session::open(*server, SESSION_TIMEOUT_MS)?;
        for _ in 0..WARM_UP_REQUESTS {
            session.set_data(PATH, b"")?;
            session.get_data(PATH, false)?;
        }
        session.close()
    })
}

/// Writes 2 MB/s.
pub fn write_bulk(server: SocketAddr, seconds: u32) -> Result<()> {
    let (mut session, data) = (Session::open(server, SESSION_TIMEOUT_MS)?, vec![7; 100_000]);
    let start = Instant::now();
    for number in 0..seconds * 20 {
        sleep_until(start + number * Duration::from_millis(50));
        session.set_data(BULK_PATH, &data)?;
    }
    session.close()
}

/// Runs a reader and a writer from each of `servers` until the window ends.
pub fn measure(load: Load, servers: &[SocketAddr], window: Window) -> Result<Measurements> {
    let interval = Duration::from_millis(if load == Load::Frequent { 2 } else { 200 });
    let read =
        Task { role: "reader", op: OpCode::GetData, body: watch_body(PATH, false), interval };
    let write = Task::write("writer", PATH, 100, interval);
    let bulk = Task::write("bulk writer", BULK_PATH, 100_000, Duration::from_millis(5));
    let run = |task: &Task, count| at_each_member(count, |first| task.run(servers, first, window));
    let (readers, writers) = thread::scope(|scope| {
        let readers = scope.spawn(|| run(&read, servers.len()));
        let writers = scope.spawn(|| run(&write, servers.len()));
        if load == Load::Heavy {
            bulk.run(servers, 0, window)?;
        }
        anyhow::Ok((join(readers)?, join(writers)?))
    })?;
    let worst =
        |all: &[History]| Figure::worst(all.iter().map(|it| window.longest_gap(&it.replies)));
    let sum = |count: fn(&History) -> u32| {
        Figure::exact(readers.iter().chain(&writers).map(count).sum::<u32>().into())
    };
    Ok(Measurements::from([
        window.longest_gap(writers.iter().flat_map(|it| &it.replies)).to_entry(NO_WRITES),
        worst(&writers).to_entry(WRITE_GAP),
        worst(&readers).to_entry(READ_GAP),
        sum(|it| it.dropped).to_entry(DROPPED),
        sum(|it| it.expired).to_entry(EXPIRED),
    ]))
}

impl Task {
    fn write(role: &'static str, path: &str, bytes: usize, interval: Duration) -> Self {
        let data = vec![7; bytes];
        let body = encoded(&SetDataRequest { path: path.into(), data: Some(&data), version: -1 });
        Self { role, op: OpCode::SetData, body, interval }
    }

    fn run(&self, servers: &[SocketAddr], first: usize, window: Window) -> Result<History> {
        let name = format!("{} {first}", self.role);
        let mut client = Client::open(self.role, servers, first, SESSION_TIMEOUT_MS)?;
        ensure!(Instant::now() < window.start, "{name} connected after the fault");
        let mut replies = Vec::new();
        while let Some(reply) = client.call(self.op, &self.body, window.end) {
            if let Some(gap) =
                replies.last().map(Instant::elapsed).filter(|it| it.as_millis() > 500)
            {
                log(&format!("{name}: reply after {gap:.2?}"));
            }
            match reply.into_body() {
                Ok(_) => replies.push(Instant::now()),
                Err(error) => log(&format!("{name}: {error}")),
            }
            thread::sleep(self.interval);
        }
        log(&format!("{name}: {} replies", replies.len()));
        Ok(History { replies, dropped: client.dropped, expired: client.expired })
    }
}
