//! The web console: serves the page in `web/`, and runs its requests as a ZooKeeper client.
//!
//! - `web/`, beside `src/`: the page, with a folder per view. Only `lib/dom.js` builds elements.
//! - `api/`: runs the page's requests, with the subtree and status code of `ops`.
//! - `listener`, `app`: accept browsers, and route each request to an asset or to the API.
//! - `monitor/`: samples the members, and keeps their figures and events for 24 hours.
//! - `host`: what the server in the console's process gives it.
//! - `guard`: checks every request.
//! - `tabs`: keeps one session per browser tab and ensemble.
//! - `limits`: derives the limits of requests from the console's memory.
//!
//! # Invariants
//! - Each browser tab has its own ZooKeeper session, with the credentials entered there.
//! - The console's identity is available only to holders of its access token. So is its address,
//!   if the servers are known to be Rookeeper; otherwise users of its own machine have that too.
//! - Ensembles share only the port and the access token. The URL of a request selects one.
//! - It sets no lasting watch, and sends only pings, `srvr` and `mntr` while no page asks for more.
//! - Connections, sessions, request bodies, traces and subtree operations are bounded.

mod api;
mod app;
mod assets;
mod ensemble;
mod error;
pub mod fuzz;
mod guard;
mod host;
mod limits;
mod listener;
mod monitor;
mod socket;
mod tabs;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::thread;

pub use httpd::is_host_name;
use ops::Credentials;
use rookeeper_client::AddressError;

use crate::app::App;
pub use crate::ensemble::Ensemble;
use crate::guard::Guard;
pub use crate::host::{HostFiles, HostStatus};
use crate::limits::Limits;

/// The port of the console, unless another is chosen.
pub const DEFAULT_PORT: u16 = 8180;

/// The settings of a console.
pub struct Options {
    /// The address to bind.
    pub listen: SocketAddr,
    /// One ensemble, or several with distinct names. The first is shown at the start.
    pub ensembles: Vec<Ensemble>,
    /// The host names, besides `localhost`, under which browsers may reach the console.
    pub allowed_hosts: Vec<String>,
    /// The access token. Without one, a random token is made if the settings need it.
    pub token: Option<String>,
    /// The key and certificate for HTTPS.
    pub https: Option<tls::Context>,
    /// True if all servers are of this release, so that a session can give up its address.
    pub has_own_servers: bool,
    /// The memory that the console may use. It determines the limits of requests.
    pub memory_bytes: usize,
    /// Returns how much of `memory_bytes` is free now. A server's tree can take a part of it.
    pub available_memory: fn(usize) -> usize,
}

impl Options {
    /// The settings of a plain console on loopback.
    #[must_use]
    pub fn on_loopback(port: u16, ensemble: Ensemble, memory_bytes: usize) -> Options {
        Options {
            listen: SocketAddr::from(([127, 0, 0, 1], port)),
            ensembles: vec![ensemble],
            allowed_hosts: Vec::new(),
            token: None,
            https: None,
            has_own_servers: false,
            memory_bytes,
            available_memory: |bytes| bytes,
        }
    }

    fn limits(&self) -> Limits {
        Limits::new(self.memory_bytes)
    }

    /// The credentials with which a session gives up the rights of its address (C-181). A local
    /// proxy can look exactly like a local browser, so only the token earns those rights.
    fn relay_credentials(&self) -> Option<Credentials> {
        (self.has_own_servers && self.token.is_none())
            .then(|| Credentials { scheme: "rookeeper-relay".into(), id: String::new() })
    }

    /// True if a user of the console would gain something: the address of another machine, which
    /// `ip` ACLs and firewalls may trust, or the identity that the console was started with.
    fn needs_token(&self) -> bool {
        let is_remote = !self.listen.ip().is_loopback() || !self.allowed_hosts.is_empty();
        is_remote || self.ensembles.iter().any(Ensemble::has_identity)
    }
}

/// Why a console did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The connect string is invalid.
    #[error(transparent)]
    Servers(#[from] AddressError),
    /// The port is not available.
    #[error("cannot listen on {0}: {1}")]
    Listen(SocketAddr, io::Error),
    /// The system refused a resource.
    #[error(transparent)]
    System(#[from] io::Error),
}

/// A console whose port is open.
pub struct Console {
    listener: TcpListener,
    options: Options,
    url: String,
}

impl Console {
    /// Opens the port.
    pub fn bind(mut options: Options) -> Result<Console, StartError> {
        for ensemble in &options.ensembles {
            ensemble.settings.connect_to(&ensemble.servers).servers()?;
        }

        let listener = TcpListener::bind(options.listen)
            .map_err(|error| StartError::Listen(options.listen, error))?;
        listener.set_nonblocking(true)?;

        let mut fragment = String::new();
        if options.token.is_none() && options.needs_token() {
            let token = options.token.insert(guard::random_token()?);
            fragment = format!("#token={token}");
        }

        let address = listener.local_addr()?;
        let host = match options.allowed_hosts.first() {
            Some(name) if !address.ip().is_loopback() => format!("{name}:{}", address.port()),
            _ if address.ip().is_unspecified() => format!("localhost:{}", address.port()),
            _ => address.to_string(),
        };
        let scheme = if options.https.is_some() { "https" } else { "http" };
        Ok(Console { listener, options, url: format!("{scheme}://{host}/{fragment}") })
    }

    /// The address of the port.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// The address to open in a browser. It includes the access token if that is random.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Serves on this thread. Returns only if the system refuses a resource at the start.
    pub fn serve(self) -> io::Result<()> {
        let Console { listener, mut options, .. } = self;
        let relay = options.relay_credentials();
        for ensemble in &mut options.ensembles {
            ensemble.settings.auth.clone_from(&relay);
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let https = options.https.take();
        let guard = Guard::new(&options);
        let limits = options.limits();
        let app = App::new(options, guard);

        let tasks = tokio::task::LocalSet::new();
        for monitor in app.monitors() {
            tasks.spawn_local(monitor.run());
        }
        tasks.block_on(&runtime, listener::serve(listener, https, limits, app))
    }

    /// Serves on a new thread until the process ends, and passes a failure to `report`.
    pub fn spawn(self, report: fn(&io::Error)) {
        let serve = move || self.serve().unwrap_or_else(|error| report(&error));
        if let Err(error) = thread::Builder::new().name("console".into()).spawn(serve) {
            report(&error);
        }
    }
}

#[cfg(test)]
mod tests {
    use ops::ClientSettings;
    use rookeeper_client::{Sasl, Security};

    use super::*;

    /// C-124
    #[test]
    fn a_token_is_needed_where_the_console_has_something_to_lend() {
        let local = || Options::on_loopback(0, Ensemble::default(), 0);
        assert!(!local().needs_token());
        assert!(Options { listen: ([0, 0, 0, 0], 0).into(), ..local() }.needs_token());
        assert!(Options { allowed_hosts: vec!["proxy".into()], ..local() }.needs_token());
        let security = Security::from_properties_with([("", ""); 0], Sasl::password("a", "b"));
        let settings = ClientSettings { security: security.unwrap(), ..Default::default() };
        let ensembles = vec![Ensemble::default(), Ensemble { settings, ..Ensemble::default() }];
        assert!(Options { ensembles, ..local() }.needs_token());
    }
}
