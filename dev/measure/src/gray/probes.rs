//! The clients that measure a scenario's specific figure.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client::{Session, watch_body};
use harness::{ChildProcess, class_path, java, javac};
use wire::{CreateMode, ErrorCode, OpCode};

use super::client::{Client, receive};
use super::figure::{EVENT_DELAY, Figure, LOCK_FREE, OVERLAP, RECONNECT, TAKEOVER, Window};
use super::scenario::Probe;
use super::timeline::{at_each_member, join, sleep_until};
use crate::record::Measurements;

const PATH: &str = "/probe";
const SESSION_TIMEOUT_MS: i32 = 30_000;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Keeps a JVM from waiting for a name server, which a trial's network lacks.
pub const NO_DNS: &str = "-Djdk.net.hosts.file=/etc/hosts";

/// Runs a probe, given the servers by position.
pub type PreparedProbe = Box<dyn FnOnce(&[SocketAddr], Window) -> Result<Measurements> + Send>;

/// Does the part of a probe's start that would disturb a measurement.
pub fn prepare(probe: Probe, server: SocketAddr) -> Result<PreparedProbe> {
    Ok(match probe {
        Probe::DeadHolder => Box::new(measure_expiry),
        Probe::LeaderLatch => {
            let classes = javac::compile(&class_path("curator"), &["LatchPair"])?;
            let mut java = java(&classes, "LatchPair");
            java.env("JAVA_TOOL_OPTIONS", format!("-Dzookeeper.log.level=OFF {NO_DNS}"));
            let mut latches = ChildProcess::start(java.arg(server.to_string()))?;
            latches.wait_for_line("ready")?;
            Box::new(move |servers, window| measure_overlap(latches, servers, window))
        }
        Probe::IdleWatcher { ping_interval_ms, change_at_ms } => {
            Box::new(move |servers, window| {
                let ping_interval = Duration::from_millis(ping_interval_ms);
                measure_event_delay(servers, window, ping_interval, window.at_ms(change_at_ms))
            })
        }
        Probe::Reconnect { at_ms } => {
            Box::new(move |servers, window| measure_reconnect(servers, window, window.at_ms(at_ms)))
        }
    })
}

fn measure_expiry(servers: &[SocketAddr], window: Window) -> Result<Measurements> {
    let mut holder = Session::open(servers[1], SESSION_TIMEOUT_MS)?;
    holder.create(PATH, b"", CreateMode::Ephemeral)?;
    let mut contender = Client::open("contender", servers, 2, SESSION_TIMEOUT_MS)?;
    sleep_until(window.start);
    holder.ping()?;
    drop(holder);
    let freed = loop {
        match contender.call(OpCode::Exists, &watch_body(PATH, false), window.end) {
            Some(reply) if reply.header.err == ErrorCode::NoNode.code() => {
                break Some(Instant::now());
            }
            Some(_) => thread::sleep(POLL_INTERVAL),
            None => break None,
        }
    };
    Ok([window.time_until(window.start, freed).to_entry(LOCK_FREE)].into())
}

fn measure_overlap(
    mut latches: ChildProcess,
    servers: &[SocketAddr],
    window: Window,
) -> Result<Measurements> {
    let followers = Vec::from_iter(servers[1..].iter().map(SocketAddr::to_string)).join(",");
    latches.request(&format!("{} {followers}", servers[0]), "joined")?;
    ensure!(Instant::now() < window.start, "the latches started after the fault");
    let (mut released, mut acquired) = (None, None);
    while Instant::now() < window.end {
        let line = latches.request("", "leaders:")?;
        let now = Instant::now();
        released = if line.contains("holder") { None } else { released.or(Some(now)) };
        acquired = acquired.or(line.contains("contender").then_some(now));
        thread::sleep(POLL_INTERVAL / 10);
    }
    let overlap = acquired.map(|since| window.time_until(since, released)).unwrap_or_default();
    let takeover = window.time_until(window.start, acquired);
    Ok([overlap.to_entry(OVERLAP), takeover.to_entry(TAKEOVER)].into())
}

fn measure_event_delay(
    servers: &[SocketAddr],
    window: Window,
    ping_interval: Duration,
    change_at: Instant,
) -> Result<Measurements> {
    let watch = |member: usize| {
        let mut session = Session::open(servers[member], SESSION_TIMEOUT_MS)?;
        sleep_until(window.start);
        session.exists(PATH, true)?;
        let mut next_ping = window.start + ping_interval;
        loop {
            let frame = receive(&mut session.connection, &mut next_ping, ping_interval, window.end);
            match frame.context("an idle watcher lost its connection")? {
                Some(frame) if !frame.is_event() => {}
                event => return Ok(event.map(|_| Instant::now())),
            }
        }
    };
    thread::scope(|scope| {
        let watchers = scope.spawn(|| at_each_member(servers.len(), watch));
        sleep_until(change_at);
        let mut writer = Session::open(servers[0], SESSION_TIMEOUT_MS)?;
        let sent = Instant::now();
        writer.create(PATH, b"", CreateMode::Persistent)?;
        let delays = join(watchers)?.into_iter().map(|event| window.time_until(sent, event));
        Ok([Figure::worst(delays).to_entry(EVENT_DELAY)].into())
    })
}

fn measure_reconnect(servers: &[SocketAddr], window: Window, at: Instant) -> Result<Measurements> {
    let waits = at_each_member(servers.len(), |first| {
        let mut client = Client::open("moving reader", servers, first, SESSION_TIMEOUT_MS)?;
        sleep_until(at);
        client.disconnect();
        let reply = client.call(OpCode::GetData, &watch_body("/", false), window.end);
        let read = reply.map(|it| it.into_body().map(|_| Instant::now())).transpose()?;
        Ok(window.time_until(at, read))
    })?;
    Ok([Figure::worst(waits).to_entry(RECONNECT)].into())
}
