//! The port on which a pod reports its state, and the process that runs beside the server.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{iter, thread};

use super::{pod, volume};
use crate::Result;
use crate::founding::{Release, Report, find_conflict};
use crate::run::health::request;
use crate::run::log;

const PORT: u16 = 2182;

/// The time for all pods to answer, with the name lookups. It bounds the delay of a member's start.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for a request to arrive, and for the local server's reply.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(1);
const BACKOFF: Duration = Duration::from_millis(100);
const WATCH_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the reports that arrive in time.
pub(super) fn ask_all(release: &Release) -> Vec<Report> {
    let (sender, replies) = mpsc::sync_channel(release.count.into());
    for (id, sender) in (1..=release.count).zip(iter::repeat(sender)) {
        let address = format!("{}:{PORT}", release.host(id));
        // A lookup cannot be canceled, so its thread ends with the resolver's own timeout.
        thread::spawn(move || sender.send(request("conf", &address, ROUND_TIMEOUT)));
    }
    let deadline = Instant::now() + ROUND_TIMEOUT;
    let next = || replies.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
    iter::from_fn(next).filter_map(|reply| Report::parse(&reply?)).collect()
}

fn own_report(has_server: bool) -> Result<Report> {
    let status = has_server.then(|| request("srvr", "127.0.0.1:2181", LOCAL_TIMEOUT)).flatten();
    let is_leader = status.as_ref().is_some_and(|it| it.contains("\nMode: leader"));
    let is_serving =
        status.is_some_and(|it| it.contains("\nMode: ") && !it.contains("Mode: read-only"));
    // The volume is read last, so that it has the identity of the ensemble that is served.
    let report = volume::read()?.report(&pod::release()?, pod::server_id()?, has_server);
    Ok(Report { is_serving, is_leader, problem: pod::read(pod::PROBLEM).ok(), ..report })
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
    stream.read(&mut [0; 64]).ok().filter(|count| *count > 0)?;
    stream.write_all(own_report(has_server).ok()?.render().as_bytes()).ok()
}

/// Renews the key stores, and takes the pod out of the Service while another one serves a different
/// ensemble. Pods that start together may not have seen each other.
pub(super) fn watch() -> Result<ExitCode> {
    serve(true);
    let compare = || {
        let (release, id, own) = (pod::release()?, pod::server_id()?, own_report(true)?);
        let reports = if own.is_serving { ask_all(&release) } else { Vec::new() };
        pod::set_problem(find_conflict(&release, id, &own, &reports).as_deref())
    };
    loop {
        thread::sleep(WATCH_INTERVAL);
        for error in [pod::write_key_stores(), compare()].into_iter().filter_map(Result::err) {
            log(&format!("warning: {error}"));
        }
    }
}
