//! The port on which a pod reports its state, and learns which other pods reach it.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, iter, thread};

use formats::srvr::Mode;
use sha2::{Digest, Sha256};

use super::{pod, volume, votes};
use crate::Result;
use crate::founding::{Release, Report};
use crate::run::health::request;
use crate::run::variable;

const PORT: u16 = 2182;

/// The time for all pods to answer, with the name lookups. It bounds the delay of a member's start.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for a request to arrive, and for the local server's reply.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(1);
const BACKOFF: Duration = Duration::from_millis(100);
/// A pod that has not reached this one for so long counts as deleted.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// Returns the reports that arrive in time. A pod names its server as `from`.
pub(super) fn ask_all(release: &Release, from: Option<u8>) -> Vec<Report> {
    let (sender, replies) = mpsc::sync_channel(release.count.into());
    for (id, sender) in (1..=release.count).zip(iter::repeat(sender)) {
        let address = format!("{}:{PORT}", release.host(id));
        let host = fingerprint(&release.host(id));
        let word = from.map_or("conf".into(), |from| format!("conf {from} {host}"));
        // A lookup cannot be canceled, so its thread ends with the resolver's own timeout.
        thread::spawn(move || sender.send(request(&word, &address, ROUND_TIMEOUT)));
    }
    let deadline = Instant::now() + ROUND_TIMEOUT;
    let next = || replies.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
    iter::from_fn(next).filter_map(|reply| Report::parse(&reply?)).collect()
}

/// Stands for a host name, since older pods read only 64 bytes of a request.
fn fingerprint(host: &str) -> String {
    hex::encode(&Sha256::digest(host)[..8])
}

/// A file that is written whenever that server's pod reaches this pod's present address.
fn reached_path(from: u8) -> String {
    format!("/tmp/reached-{}-by-{from}", variable("POD_IPS").unwrap_or_default())
}

/// How long ago the pod of this server last reached this pod by its name.
pub(super) fn last_reached_by(from: u8) -> Option<Duration> {
    let time = fs::metadata(reached_path(from)).and_then(|it| it.modified()).ok()?;
    Some(time.elapsed().unwrap_or_default())
}

/// True if the pod of this server has reached this pod lately.
pub(super) fn is_heard(from: u8) -> bool {
    last_reached_by(from).is_some_and(|it| it < SILENCE_MAX)
}

/// Returns `replicaCount`, or the id of a higher server whose pod runs: the file can be outdated.
pub(super) fn count_pods(release: &Release) -> u8 {
    (release.count..=u8::MAX).rfind(|id| is_heard(*id)).unwrap_or(release.count)
}

/// An outdated DNS record can bring a request that is meant for another pod.
fn record_sender(request: &[u8], own_host: &str) -> Option<()> {
    let (from, to) = str::from_utf8(request).ok()?.strip_prefix("conf ")?.split_once(' ')?;
    let from = from.parse().ok().filter(|_| to == fingerprint(own_host))?;
    fs::write(reached_path(from), "\n").ok()
}

pub(super) fn own_report(has_server: bool) -> Result<Report> {
    let status = has_server.then(|| request("srvr", "127.0.0.1:2181", LOCAL_TIMEOUT)).flatten();
    let mode = status.as_deref().and_then(Mode::of_reply).unwrap_or_default();

    // The volume is read last, so that it has the identity of the ensemble that is served.
    let report = volume::read()?.report(&pod::release()?, pod::server_id()?, has_server);
    Ok(Report {
        is_serving: mode.is_serving(),
        is_leader: mode == Mode::Leader,
        is_asking: votes::is_asking(),
        revision: variable("CHART_REVISION"),
        problem: pod::read(pod::PROBLEM).ok(),
        ..report
    })
}

/// Answers on a thread, until this process ends or executes the server.
pub(super) fn serve(has_server: bool) {
    let bind = || TcpListener::bind(("::", PORT)).or_else(|_| TcpListener::bind(("0.0.0.0", PORT)));
    let mut listener = bind();

    thread::spawn(move || {
        loop {
            match listener.as_ref().map(TcpListener::accept) {
                Ok(Ok((stream, _))) => _ = answer(stream, has_server),
                // The starting process has the port until it executes the server.
                _ => {
                    thread::sleep(BACKOFF);
                    listener = listener.or_else(|_| bind());
                }
            }
        }
    });
}

/// No answer is the safe one, so a failure only closes the connection.
fn answer(mut stream: TcpStream, has_server: bool) -> Option<()> {
    stream.set_read_timeout(Some(LOCAL_TIMEOUT)).ok()?;
    stream.set_write_timeout(Some(LOCAL_TIMEOUT)).ok()?;
    let mut request = [0; 64];
    let count = stream.read(&mut request).ok().filter(|count| *count > 0)?;
    let report = own_report(has_server).ok()?;
    record_sender(&request[..count], &report.host);
    stream.write_all(report.render().as_bytes()).ok()
}
