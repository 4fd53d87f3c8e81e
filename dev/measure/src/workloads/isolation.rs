//! Measures the latency of a light client while a heavy one uses the same ensemble.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use harness::client::{Session, create_body, encoded, watch_body};
use wire::{CreateMode, OpCode, PathRequest, SetDataRequest, WriteRequest};

use super::fixture::Fixture;
use super::report::{figures, load_figures};
use super::tool::RunLength;
use crate::record::Measurements;
use crate::row::HeavyClient;

pub(super) const SESSION_TIMEOUT_MS: i32 = 120_000;

/// How often the light client sends a get and a set.
const INTERVAL: Duration = Duration::from_millis(5);

/// The heavy client's connections, and the requests in flight on each.
const PIPELINED: (usize, usize) = (4, 8);

type Request = (OpCode, Vec<u8>);

/// A prepared heavy client. It returns its requests per second.
type Action<'a> = Box<dyn FnOnce() -> Result<f64> + Send + 'a>;

impl Fixture<'_> {
    pub(super) fn isolation(&self, heavy: HeavyClient) -> Result<Measurements> {
        let action = self.prepare(heavy)?;
        let mut light = Session::open(self.address(), SESSION_TIMEOUT_MS)?;
        let path = light.create("/light-", b"", CreateMode::EphemeralSequential)?;
        let (epoch, end) = (light.last_zxid.epoch(), Instant::now() + self.scale.measured);
        let (mut gets, mut sets) = (Vec::new(), Vec::new());
        let per_second = thread::scope(|scope| {
            let heavy = scope.spawn(action);
            while Instant::now() < end || !heavy.is_finished() {
                let started = Instant::now();
                light.get_data(&path, false)?;
                let between = Instant::now();
                light.set_data(&path, b"light")?;
                gets.push(between - started);
                sets.push(between.elapsed());
                thread::sleep(INTERVAL.saturating_sub(started.elapsed()));
            }
            heavy.join().map_err(|_| anyhow!("the heavy client panicked"))?
        })?;
        let elections = light.last_zxid.epoch().0 - epoch.0;
        light.close()?;
        Ok(figures([
            ("get_p99_us", percentile_us(&mut gets, 99)),
            ("get_max_us", percentile_us(&mut gets, 100)),
            ("set_p99_us", percentile_us(&mut sets, 99)),
            ("set_max_us", percentile_us(&mut sets, 100)),
            ("ops_per_s", per_second),
            ("elections", elections as f64),
        ]))
    }

    /// Does what the heavy client needs before the measurement.
    fn prepare(&self, heavy: HeavyClient) -> Result<Action<'_>> {
        let address = self.address();
        let (tree, measured) = (self.path().context("the setup has no tree")?, self.scale.measured);
        let mut session = Session::open(address, SESSION_TIMEOUT_MS)?;
        let own = session.create("/heavy-", b"", CreateMode::PersistentSequential)?;
        let create = create_body(&format!("{own}/n-"), Some(b""), CreateMode::PersistentSequential);
        let (create, list) =
            ((OpCode::Create, create), (OpCode::GetChildren, watch_body(&own, false)));
        if let HeavyClient::CreateAndList(count) | HeavyClient::Multis(count) = heavy {
            send_all(&mut session, &vec![create.clone(); self.scale.count(count) as usize])?;
        }
        let repeat = |shape, requests: Vec<Request>| -> Action<'_> {
            Box::new(move || flood(address, shape, &requests, measured))
        };
        Ok(match heavy {
            HeavyClient::Idle => Box::new(|| Ok(0.0)),
            HeavyClient::Load(traffic) => {
                let tool = self.tool();
                let length = RunLength::Time { measured, warm_up: Duration::ZERO };
                Box::new(move || {
                    Ok(load_figures(&tool.load(&traffic, length, Some(tree))?)?["ops_per_s"])
                })
            }
            HeavyClient::Count => {
                let body = encoded(&PathRequest { path: tree.into() });
                repeat(PIPELINED, vec![(OpCode::GetAllChildrenNumber, body)])
            }
            HeavyClient::CreateAndList(_) => repeat((4, 40), vec![create, list]),
            HeavyClient::Multis(_) => {
                let names = session.children(&own, false)?;
                let sets = names.iter().map(|name| set(format!("{own}/{name}"), b"0123456789"));
                repeat(PIPELINED, vec![request(&WriteRequest::Multi(sets.collect()))])
            }
            HeavyClient::LargeGets(bytes) => {
                session.set_data(&own, &vec![b'x'; self.scale.count(bytes) as usize])?;
                repeat(PIPELINED, vec![(OpCode::GetData, watch_body(&own, false))])
            }
            HeavyClient::LargeSets(bytes) => repeat(
                PIPELINED,
                vec![request(&set(own, &vec![b'x'; self.scale.count(bytes) as usize]))],
            ),
        })
    }
}

pub(super) fn set(path: String, data: &[u8]) -> WriteRequest<'_> {
    WriteRequest::SetData(SetDataRequest { path: path.into(), data: Some(data), version: -1 })
}

pub(super) fn request(write: &WriteRequest<'_>) -> Request {
    let mut body = Vec::new();
    write.write(&mut body);
    (write.op(), body)
}

pub(super) fn send_all(session: &mut Session, requests: &[Request]) -> Result<()> {
    for batch in requests.chunks(1000) {
        for (op, body) in batch {
            session.queue(*op, body);
        }
        session.connection.flush()?;
        batch.iter().try_for_each(|_| session.reply()?.into_body().map(drop))?;
    }
    Ok(())
}

/// Repeats the requests on each connection. Returns the replies per second.
fn flood(
    address: SocketAddr,
    (connections, in_flight): (usize, usize),
    requests: &[Request],
    length: Duration,
) -> Result<f64> {
    let started = Instant::now();
    let run = || {
        let (mut session, mut sent) = (Session::open(address, SESSION_TIMEOUT_MS)?, 0);
        for answered in 0.. {
            while sent < answered + in_flight && started.elapsed() < length {
                let (op, body) = &requests[sent % requests.len()];
                session.queue(*op, body);
                sent += 1;
            }
            if answered == sent {
                break;
            }
            session.connection.flush()?;
            session.reply()?.into_body()?;
        }
        session.close().map(|()| sent)
    };
    let replies = thread::scope(|scope| {
        let threads = Vec::from_iter((0..connections).map(|_| scope.spawn(run)));
        let results =
            threads.into_iter().map(|it| it.join().map_err(|_| anyhow!("a client panicked"))?);
        results.sum::<Result<usize>>()
    })?;
    Ok(replies as f64 / started.elapsed().as_secs_f64())
}

pub(super) fn percentile_us(waits: &mut [Duration], percent: usize) -> f64 {
    waits.sort_unstable();
    let rank = (waits.len() * percent).div_ceil(100);
    waits[..rank].last().map_or(0.0, |wait| wait.as_secs_f64() * 1e6)
}
