//! Blocking lookups with a deadline: name resolution, and CRLs and OCSP responses over HTTP.

use std::io::{self, Read};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{NextTimeout, TcpConnector};
use ureq::{Agent, Error};

use super::download::{Download, SMALL_BYTES_MAX};
use crate::store::FILE_BYTES_MAX;

/// The limit on lookup threads, including those whose caller has given up.
const LOOKUPS_MAX: usize = 64;

/// The size of the input and output buffers of a request, and so the limit on an HTTP head.
const BUFFER_BYTES: usize = 32 << 10;

static LOOKUPS: AtomicUsize = AtomicUsize::new(0);

struct LookupSlot;

impl Drop for LookupSlot {
    fn drop(&mut self) {
        LOOKUPS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Runs a call that has no timeout of its own on another thread, and waits until `deadline`.
pub(super) fn run_until<T: Send + 'static>(
    deadline: Instant,
    call: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let running = LOOKUPS.fetch_add(1, Ordering::Relaxed);
    let slot = LookupSlot;
    if running >= LOOKUPS_MAX {
        return Err(io::Error::other("too many lookups are pending"));
    }
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().name("tls-lookup".into()).spawn(move || {
        let _slot = slot;
        let _ = sender.send(call());
    })?;
    receiver.recv_timeout(time_left(deadline)?).map_err(|_| io::ErrorKind::TimedOut)?
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
}

/// GETs an `http:` URL, or POSTs an OCSP request to it.
pub(super) fn http(url: &str, ocsp: Option<&[u8]>, deadline: Instant) -> io::Result<Download> {
    if !url.starts_with("http://") || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(io::Error::other("not an http: URL"));
    }

    let config = Config::builder().proxy(None).max_redirects(0).http_status_as_error(false);
    let config = config.input_buffer_size(BUFFER_BYTES).output_buffer_size(BUFFER_BYTES);
    let config = config.timeout_global(Some(time_left(deadline)?)).build();
    let agent = Agent::with_parts(config, TcpConnector::default(), LimitedResolver(deadline));

    let post = || agent.post(url).content_type("application/ocsp-request");
    let (reply, bytes_max) = match ocsp {
        Some(body) => (post().send(body), SMALL_BYTES_MAX),
        None => (agent.get(url).call(), FILE_BYTES_MAX),
    };
    let reply = reply.map_err(to_io)?;
    if reply.status() != 200 {
        return Err(io::Error::other("the HTTP status is not 200"));
    }

    let mut body = reply.into_body().into_reader();
    Download::read(bytes_max, deadline, |chunk| body.read(chunk).map_err(|it| to_io(it.into())))
}

fn to_io(error: Error) -> io::Error {
    if let Error::Timeout(_) = error { io::ErrorKind::TimedOut.into() } else { error.into_io() }
}

/// Resolves names until a deadline. ureq alone would leave any number of threads behind.
#[derive(Debug)]
struct LimitedResolver(Instant);

impl Resolver for LimitedResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        _: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        let uri = uri.clone();
        let config = config.clone();
        let never = NextTimeout::default();
        run_until(self.0, move || Ok(DefaultResolver::default().resolve(&uri, &config, never)))?
    }
}
