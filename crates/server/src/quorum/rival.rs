//! Holds a second server with a member's `myid` while the first one's connection is probed (C-152).
//!
//! The election protocol has no ping. So the link sends its vote again, and TCP closes the
//! connection unless the other end acknowledges that in time. A paused process still does.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use base::ServerId;
use bytes::BytesMut;
use engine::{Caller, Ground};
use tokio::time::{Instant, sleep_until};

use super::directory::Directory;
use crate::net::dialer::is_wildcard;
use crate::net::transport::Transport;

/// How long the first server may take to acknowledge the probe.
pub(super) const PROBE_TIMEOUT_MS: u32 = 1000;

/// How long the second server waits. TCP has given up on a dead connection by then.
const HOLD: Duration = Duration::from_millis(1500);

/// For how long a refused server is refused again without another probe.
const VERDICT_LIFETIME: Duration = Duration::from_secs(10);

/// A caller that asks for this many callbacks within [`LOG_INTERVAL`], while the listed server has
/// its connection, is not that server.
const CALLBACKS_MAX: u32 = 3;

/// The shortest interval between log lines about one member's id.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The server at the other end of a connection, which claims to be `server` at these addresses.
pub(super) fn identify(
    transport: &Transport,
    server: ServerId,
    addresses: Vec<String>,
    directory: &Directory,
) -> io::Result<Caller> {
    let source: IpAddr = transport.socket().peer_addr()?.ip().to_canonical();
    let listed = directory.endpoints(server, |peer| peer.election_port);
    let is_listed = |address: &String| match address.rsplit_once(':') {
        Some((host, port)) if is_wildcard(host) => {
            listed.iter().any(|it| port.parse() == Ok(it.port))
        }
        _ => directory.election_addresses(server).contains(address),
    };

    Ok(Caller {
        source,
        names_listed_address: addresses.iter().any(is_listed),
        has_listed_source: listed.iter().any(|endpoint| endpoint.host.resolves_to(source)),
        addresses,
    })
}

/// A connection with an admitted server, which may be kept.
pub(super) struct Call {
    pub(super) caller: Caller,
    pub(super) transport: Transport,
    /// The bytes received after the handshake.
    pub(super) received: BytesMut,
    /// Why the caller is admitted.
    pub(super) ground: Ground,
}

/// The second server that calls under one member's id, if there is one.
#[derive(Default)]
pub(super) struct Rival {
    /// The call, and when the probe of the first server's connection ends.
    held: Option<(Call, Instant)>,
    /// The last caller that was refused, and when.
    refused: Option<(Caller, Instant)>,
    /// A caller's needless callback requests: when they began, and their number.
    callbacks: Option<(Caller, Instant, u32)>,
    logged_at: Option<Instant>,
}

impl Rival {
    /// Holds a call, in place of an earlier one. Returns true if a probe must begin. A caller that
    /// was just refused is refused at once, so that it backs off.
    pub(super) fn hold(&mut self, call: Call) -> bool {
        let is_recent = |at: &Instant| at.elapsed() < VERDICT_LIFETIME;
        if self.refused.as_ref().is_some_and(|(it, at)| *it == call.caller && is_recent(at)) {
            return false;
        }
        let due = self.held.take().map(|(_, due)| due);
        self.held = Some((call, due.unwrap_or_else(|| Instant::now() + HOLD)));
        due.is_none()
    }

    /// Takes the held call, because the first server's connection has ended.
    pub(super) fn take(&mut self) -> Option<Call> {
        self.refused = None;
        self.held.take().map(|(call, _)| call)
    }

    /// Waits until the first server's connection has outlived the probe.
    pub(super) async fn expired(&self) {
        match &self.held {
            Some((_, due)) => sleep_until(*due).await,
            None => std::future::pending().await,
        }
    }

    /// Closes the held call, because `first` still answers.
    pub(super) fn refuse(&mut self, server: ServerId, first: Option<&Caller>) {
        if let Some((Call { caller, .. }, first)) = self.take().zip(first) {
            self.log(server, first, &caller);
            self.refused = Some((caller, Instant::now()));
        }
    }

    /// Counts a callback request that has arrived while this server was connected to `first`.
    pub(super) fn record_callback(&mut self, server: ServerId, first: &Caller, caller: &Caller) {
        if caller.names_listed_address && caller.has_listed_source {
            return;
        }
        let earlier = self.callbacks.take();
        let earlier =
            earlier.filter(|(it, since, _)| it == caller && since.elapsed() < LOG_INTERVAL);
        let (since, count) = earlier.map_or((Instant::now(), 1), |(_, at, count)| (at, count + 1));
        self.callbacks = Some((caller.clone(), since, count));
        if count >= CALLBACKS_MAX {
            self.log(server, first, caller);
        }
    }

    fn log(&mut self, server: ServerId, first: &Caller, second: &Caller) {
        if self.logged_at.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            self.logged_at = Some(Instant::now());
            tracing::error!(
                server = server.0,
                first = first.to_string(),
                second = second.to_string(),
                "refused a second server with this myid, because the first one still answers; stop \
                 the second, or give it its own myid and an empty data directory"
            );
        }
    }
}
