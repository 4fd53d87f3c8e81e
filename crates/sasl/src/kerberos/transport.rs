//! Asks the KDCs of a realm one after the other, until any of them answers.
//!
//! As in MIT's library, a KDC that was asked can answer until the deadline. So the waits between
//! two KDCs can be short, and a slow KDC is still of use.
//!
//! A replica may lack a new principal or key. So such a refusal counts only if the KDCs before its
//! sender give no other reply.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::basics::lock;
use super::config::Config;
use super::locator::find_kdcs;
use super::request::{Reply, Request, Target};
use crate::{Error, Result};

const PORT: u16 = 88;

/// How long the first KDC has the request to itself. Usually it answers, and each further KDC would
/// count a wrong key toward the account's lockout once more.
const FIRST_WAIT: Duration = Duration::from_millis(750);

/// The wait for each further KDC, which is what a silent one costs.
const NEXT_WAIT: Duration = Duration::from_millis(250);

/// The waits before all KDCs are asked again, because a datagram may have been lost.
const RESEND_WAITS: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(3)];

/// Remembers where the last request to each realm went, so that silent KDCs delay only one request.
#[derive(Default)]
pub(crate) struct Transport {
    /// The KDC that last answered, or else the one at which the time ran out.
    last_asked: Mutex<BTreeMap<String, Target>>,
}

impl Transport {
    /// Returns the first reply of a KDC. Only the system's resolver can exceed `deadline`.
    pub(crate) fn send(
        &self,
        config: &Config,
        realm: &str,
        bytes: &[u8],
        deadline: Instant,
    ) -> Result<Vec<u8>> {
        let listed = find_kdcs(config, realm)?;
        let mut kdcs = listed.clone();
        let last = lock(&self.last_asked).get(realm).cloned();
        let (last_kdc, last_address) = last.map(|it| (it.kdc, it.address)).unzip();
        begin_with(&mut kdcs, last_kdc);

        let udp_limit = config.default_value("udp_preference_limit").and_then(|it| it.parse().ok());
        let fits_udp = bytes.len() <= udp_limit.unwrap_or(1465);
        let mut request = Request::new(bytes, fits_udp, deadline).map_err(|error| {
            Error::transient(format!("cannot ask the KDCs of {realm}: {error}"))
        })?;

        let reply =
            ask_in_turn(&mut request, &kdcs, last_address).or_else(|| ask_again(&mut request));
        let reply = reply.map(|reply| confirm_refusal(&mut request, &listed, reply));

        let next_first = reply.as_ref().map(|reply| &reply.sender).or(request.last_target());
        if let Some(target) = next_first {
            lock(&self.last_asked).insert(realm.into(), target.clone());
        }

        reply.map(|reply| reply.bytes).ok_or_else(|| {
            Error::transient(format!("no KDC of {realm} answers ({})", request.failure()))
        })
    }
}

/// Asks each address of each KDC. The name of a domain has the addresses of all its KDCs.
fn ask_in_turn(
    request: &mut Request<'_>,
    kdcs: &[String],
    first_address: Option<SocketAddr>,
) -> Option<Reply> {
    for kdc in kdcs {
        // A name is resolved only in its turn, because a lookup can be slow.
        let mut addresses = resolve(kdc).unwrap_or_else(|error| {
            request.record_failure(kdc, &error);
            Vec::new()
        });
        begin_with(&mut addresses, first_address);

        for address in addresses {
            let wait = if request.is_pending() { NEXT_WAIT } else { FIRST_WAIT };
            let reply = request.ask(Target { kdc: kdc.clone(), address }, wait);
            if reply.is_some() || request.has_expired() {
                return reply;
            }
        }

        if request.has_expired() {
            break;
        }
    }
    None
}

/// Returns `reply`, unless it may be an outdated refusal and an earlier KDC answers too.
fn confirm_refusal(request: &mut Request<'_>, listed: &[String], mut reply: Reply) -> Reply {
    while reply.may_be_outdated() {
        let position = listed.iter().position(|kdc| *kdc == reply.sender.kdc);
        let earlier = &listed[..position.unwrap_or(0)];
        request.cancel_from(&reply.sender, earlier);

        let unasked = Vec::from_iter(earlier.iter().filter(|it| !request.has_asked(it)).cloned());
        match ask_in_turn(request, &unasked, None).or_else(|| request.wait(Duration::MAX)) {
            Some(other) => reply = other,
            None => break,
        }
    }
    reply
}

/// Repeats the request a few times, and then waits for as long as a reply can come.
fn ask_again(request: &mut Request<'_>) -> Option<Reply> {
    for wait in RESEND_WAITS {
        let reply = request.wait(wait);
        if reply.is_some() || request.has_expired() {
            return reply;
        }
        request.resend();
    }
    request.wait(Duration::MAX)
}

fn resolve(kdc: &str) -> io::Result<Vec<SocketAddr>> {
    let kdc = ["tcp/", "udp/"].iter().find_map(|prefix| kdc.strip_prefix(prefix)).unwrap_or(kdc);
    let with_port = kdc.to_socket_addrs();
    Ok(with_port.or_else(|_| (kdc.trim_matches(['[', ']']), PORT).to_socket_addrs())?.collect())
}

/// Rotates the list to `first`, if it has that item.
fn begin_with<T: PartialEq>(list: &mut [T], first: Option<T>) {
    let position = list.iter().position(|item| Some(item) == first.as_ref());
    list.rotate_left(position.unwrap_or(0));
}
