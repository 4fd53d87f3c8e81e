//! Clients that keep requests in flight on one connection each, and check every reply and event.
//!
//! All create sequential znodes under one parent, and all watch it. The names therefore show the
//! order of the writes, and any write or event that is lost or repeated.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use base::Zxid;
use harness::client::{Frame, Session, create_body, encoded, event, reader, watch_body};
use harness::ensemble::TIMEOUT;
use harness::wait_until;
use wire::{
    AddWatchMode, AddWatchRequest, CreateMode, DeleteRequest, ErrorCode, OpCode, PathRequest, Stat,
    Text,
};

const PARENT: &str = "/queue";
const PREFIX: &str = "/queue/n";

/// The requests that each client repeats. The delete always fails.
const CYCLE: [OpCode; 7] = [
    OpCode::Create,
    OpCode::Create,
    OpCode::Sync,
    OpCode::Create,
    OpCode::Delete,
    OpCode::Exists,
    OpCode::Create,
];

/// The number of requests that each client keeps in flight.
const DEPTH: usize = 24;

/// What a client has seen so far.
#[derive(Default)]
struct Progress {
    replies: AtomicUsize,
    zxid: AtomicI64,
    has_ended: AtomicBool,
}

struct Pipeline {
    session: Session,
    /// The sequence numbers of this client's znodes.
    created: Vec<i32>,
}

/// Runs `fault` while a client at each of `addresses` writes, and goes on until each has seen
/// `elections` more epochs. No client may lose its connection.
pub fn check_connections_survive(
    addresses: &[SocketAddr],
    elections: u32,
    fault: impl FnOnce() -> Result<()>,
) -> Result<()> {
    Session::open(addresses[0], 30_000)?.create(PARENT, b"", CreateMode::Persistent)?;
    let mut clients = addresses.iter().map(|it| Pipeline::open(*it)).collect::<Result<Vec<_>>>()?;
    let progress: Vec<Progress> = addresses.iter().map(|_| Progress::default()).collect();
    let is_draining = &AtomicBool::new(false);
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (client, progress) in clients.iter_mut().zip(&progress) {
            threads.push(scope.spawn(move || {
                let result = client.run(progress, is_draining);
                progress.has_ended.store(true, Ordering::Release);
                result
            }));
        }
        let result = inject(&progress, elections, fault);
        is_draining.store(true, Ordering::Release);
        for (thread, address) in threads.into_iter().zip(addresses) {
            thread
                .join()
                .expect("the client does not panic")
                .with_context(|| format!("the client of {address}"))?;
        }
        result
    })?;
    let mut created: Vec<i32> = clients.iter().flat_map(|it| it.created.clone()).collect();
    created.sort_unstable();
    ensure!(created.iter().copied().eq(0..i32::try_from(created.len())?), "a write was repeated");
    clients.iter_mut().try_for_each(|client| client.check_end(&created))
}

fn inject(progress: &[Progress], elections: u32, fault: impl FnOnce() -> Result<()>) -> Result<()> {
    let epoch = |it: &Progress| Zxid(it.zxid.load(Ordering::Acquire)).epoch().0;
    let wait_for_all = |what: &str, condition: &dyn Fn(usize, &Progress) -> bool| {
        wait_until(what, TIMEOUT, || {
            let has_ended = progress.iter().any(|it| it.has_ended.load(Ordering::Acquire));
            ensure!(!has_ended, "a client has failed");
            Ok(progress.iter().enumerate().all(|(n, it)| condition(n, it)))
        })
    };
    let wait_for_replies = || {
        let replies = |it: &Progress| it.replies.load(Ordering::Acquire);
        let before: Vec<usize> = progress.iter().map(replies).collect();
        wait_for_all("all clients get replies", &|n, it| replies(it) >= before[n] + 2 * DEPTH)
    };
    wait_for_replies()?;
    let first = progress.iter().map(epoch).max().context("no client")?;
    fault()?;
    wait_for_all("all clients see the new epoch", &|_, it| epoch(it) >= first + elections)?;
    wait_for_replies()
}

impl Pipeline {
    fn open(address: SocketAddr) -> Result<Pipeline> {
        let mut session = Session::open(address, 30_000)?;
        session.sync("/")?;
        let watch =
            AddWatchRequest { path: PARENT.into(), mode: AddWatchMode::PersistentRecursive };
        session.call(OpCode::AddWatch, &encoded(&watch))?.into_body()?;
        Ok(Pipeline { session, created: Vec::new() })
    }

    fn run(&mut self, progress: &Progress, is_draining: &AtomicBool) -> Result<()> {
        let (mut in_flight, mut sent) = (VecDeque::new(), 0);
        loop {
            while in_flight.len() < DEPTH && !is_draining.load(Ordering::Acquire) {
                let op = CYCLE[sent % CYCLE.len()];
                in_flight.push_back((self.session.queue(op, &request_body(op)), op));
                sent += 1;
            }
            self.session.connection.flush()?;
            let Some((xid, op)) = in_flight.pop_front() else { return Ok(()) };
            let before = self.session.last_zxid;
            let reply = self.session.reply().with_context(|| format!("after zxid {before}"))?;
            let header = reply.header;
            ensure!(header.xid == xid && header.zxid >= before, "{header:?} for {xid} at {before}");
            self.check_reply(op, reply).with_context(|| format!("{op:?}: {header:?}"))?;
            progress.zxid.store(header.zxid.0, Ordering::Release);
            progress.replies.fetch_add(1, Ordering::Release);
        }
    }

    fn check_reply(&mut self, op: OpCode, reply: Frame) -> Result<()> {
        if op == OpCode::Delete {
            ensure!(reply.header.err == ErrorCode::NoNode.code());
            return Ok(());
        }
        let (body, last) = (reply.into_body()?, self.created.last().copied().unwrap_or(-1));
        if op == OpCode::Create {
            let number = sequence_number(&reader(&body).read::<Text<'_>>()?)?;
            ensure!(number > last, "znode {number} was created after {last}");
            self.created.push(number);
        } else if op == OpCode::Exists {
            let children = reader(&body).read::<Stat>()?.num_children;
            ensure!(children > last, "the read misses this client's znode {last}");
            let events = self.session.events.len();
            ensure!(
                events >= usize::try_from(children)?,
                "{children} znodes after {events} events"
            );
        }
        Ok(())
    }

    /// Checks that the server has exactly the acknowledged znodes, and has reported each in order.
    fn check_end(&mut self, created: &[i32]) -> Result<()> {
        self.session.sync("/")?;
        let stat = self.session.exists(PARENT, false)?.context("no parent")?;
        ensure!(
            created.len() == usize::try_from(stat.num_children)?,
            "{} of {stat:?}",
            created.len()
        );
        let events = self.session.events.iter().map(|frame| sequence_number(&event(frame)?.path));
        let events = events.collect::<Result<Vec<_>>>()?;
        ensure!(events == created, "the events of {} znodes are {events:?}", created.len());
        Ok(())
    }
}

fn request_body(op: OpCode) -> Vec<u8> {
    match op {
        OpCode::Create => create_body(PREFIX, None, CreateMode::PersistentSequential),
        OpCode::Delete => encoded(&DeleteRequest { path: "/missing".into(), version: -1 }),
        OpCode::Sync => encoded(&PathRequest { path: PARENT.into() }),
        _ => watch_body(PARENT, false),
    }
}

fn sequence_number(path: &str) -> Result<i32> {
    Ok(path.strip_prefix(PREFIX).with_context(|| path.to_owned())?.parse()?)
}
