//! Session options and the initial connection.
//!
//! The default reply limit is far above Java's (C-054).

use std::future::IntoFuture;
use std::sync::Arc;
use std::time::Duration;

use session::{Session, Settings};
use wire::Limits;

use crate::address::{self, AddressError, Server, Source};
use crate::client::Client;
use crate::driver::Driver;
use crate::ensemble::tracker::{self, LastServers};
use crate::error::{RequestError, SessionEnd};
use crate::runtime::{BoxFuture, Runtime, Tokio};
use crate::security::Security;
use crate::shared::Shared;
use crate::srv;

/// The default size limit of a reply. It fits the names of about ten million children. The input
/// buffer grows only with the bytes received, so a high limit costs no memory.
const RESPONSE_BYTES_MAX: u32 = 256 << 20;

/// An error from establishing a session.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The connect string is invalid, or its SRV records were not found.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// No server granted a session within the connect timeout.
    #[error("failed to establish a session with {servers} within {} s{}", .patience.as_secs_f32(), format_last_error(.trouble.as_ref()))]
    Unreachable {
        /// The connect string.
        servers: String,
        /// The connect timeout that elapsed.
        patience: Duration,
        /// The server that failed last, and the reason.
        trouble: Option<String>,
    },
    /// The server or the KDC refused the SASL credentials.
    #[error("{cause}")]
    #[non_exhaustive]
    Sasl {
        /// The server, and why authentication failed.
        cause: String,
    },
    /// The session ended before its first request completed.
    #[error(transparent)]
    SessionOver(#[from] SessionEnd),
}

fn format_last_error(last_error: Option<&String>) -> String {
    last_error.map_or_else(String::new, |error| format!("; {error}"))
}

/// A builder for a [`Client`], created by `Client::connect`. Await it to connect.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// # async fn example() -> Result<(), rookeeper_client::ConnectError> {
/// let client = rookeeper_client::Client::connect("a:2181,b:2181,c:2181")
///     .session_timeout(Duration::from_secs(10))
///     .credentials("digest", b"user:password")
///     .await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
#[must_use = "does not connect until awaited or started"]
pub struct ClientBuilder {
    servers: String,
    session_timeout: Duration,
    connect_timeout: Duration,
    requests_max: usize,
    allow_read_only: bool,
    response_bytes_max: u32,
    credentials: Vec<(String, Vec<u8>)>,
    security: Security,
    /// `None` stands for [`Tokio`].
    runtime: Option<Arc<dyn Runtime>>,
    /// Set if the client follows the ensemble's configuration.
    followed: Option<LastServers>,
}

impl ClientBuilder {
    pub(crate) fn new(servers: &str) -> ClientBuilder {
        ClientBuilder {
            servers: servers.to_owned(),
            session_timeout: Duration::from_secs(30),
            connect_timeout: Duration::from_secs(15),
            requests_max: 10_000,
            allow_read_only: false,
            response_bytes_max: RESPONSE_BYTES_MAX,
            credentials: Vec::new(),
            security: Security::default(),
            runtime: None,
            followed: None,
        }
    }

    /// Sets the session timeout to request. The default is 30 seconds.
    ///
    /// The ensemble expires a session that sends nothing for this long. Servers clamp the value, by
    /// default to between 4 and 40 seconds.
    pub fn session_timeout(mut self, timeout: Duration) -> ClientBuilder {
        self.session_timeout = timeout;
        self
    }

    /// Sets how long to wait for a server. The default is 15 seconds.
    ///
    /// The timeout applies to the initial connection, and to each request made while disconnected.
    pub fn connect_timeout(mut self, timeout: Duration) -> ClientBuilder {
        self.connect_timeout = timeout;
        self
    }

    /// Sets the maximum number of requests in flight. Further requests wait. The default is 10,000.
    pub fn requests_max(mut self, count: usize) -> ClientBuilder {
        self.requests_max = count.max(1);
        self
    }

    /// Also accepts servers in read-only mode (`readonlymode.enabled`), which have lost quorum and
    /// may serve stale data.
    pub fn allow_read_only(mut self) -> ClientBuilder {
        self.allow_read_only = true;
        self
    }

    /// Keeps the server list equal to the ensemble's members, like Curator's `EnsembleTracker`.
    ///
    /// The client watches `/zookeeper/config`, whatever its chroot, and passes the members' client
    /// addresses to [`Client::update_servers`]. It keeps its list if a member has no client
    /// address, or if it would have to move and no listed server is reachable and serving.
    ///
    /// Clones of this builder share the last list, so a session that replaces an expired one finds
    /// the ensemble even if every server of the connect string is gone.
    pub fn follow_config(mut self) -> ClientBuilder {
        self.followed.get_or_insert_default();
        self
    }

    /// Sets the time between lookups of a `dns-srv://` name. The default is 60 seconds, and zero
    /// turns the refresh off.
    ///
    /// A changed list takes effect when the session next needs a server. If a lookup fails or finds
    /// no records, the list stays.
    pub fn srv_refresh_interval(mut self, interval: Duration) -> ClientBuilder {
        self.security.dns.srv_refresh_interval = Some(interval);
        self
    }

    /// The size limit of a reply in bytes, like `jute.maxbuffer` in ZooKeeper's Java client. The
    /// default is 256 MiB.
    pub fn response_bytes_max(mut self, bytes: u32) -> ClientBuilder {
        self.response_bytes_max = bytes;
        self
    }

    /// Adds credentials, which are sent on every connection. For the `digest` scheme they have the
    /// form `user:password`.
    pub fn credentials(mut self, scheme: &str, credentials: &[u8]) -> ClientBuilder {
        self.credentials.push((scheme.to_owned(), credentials.to_owned()));
        self
    }

    /// Encrypts every connection with TLS.
    ///
    /// A failed handshake counts as a failed connection, so the client tries the other servers.
    #[cfg(feature = "tls")]
    pub fn tls(mut self, tls: crate::Tls) -> ClientBuilder {
        self.security.tls = Some(tls);
        self
    }

    /// Authenticates every connection with SASL.
    #[cfg(feature = "sasl")]
    pub fn sasl(mut self, sasl: crate::Sasl) -> ClientBuilder {
        self.security.sasl = Some(sasl);
        self
    }

    /// Replaces the TLS and SASL settings with those from the Java client's properties. Their
    /// DNS settings apply too.
    pub fn security(mut self, mut security: Security) -> ClientBuilder {
        let interval = &mut security.dns.srv_refresh_interval;
        *interval = interval.or(self.security.dns.srv_refresh_interval);

        self.security = security;
        self
    }

    /// Replaces Tokio as the source of connections, time, tasks and randomness.
    pub fn runtime(mut self, runtime: Arc<dyn Runtime>) -> ClientBuilder {
        self.runtime = Some(runtime);
        self
    }

    /// Returns the servers in the connect string. One with `dns-srv://` lists none; see
    /// [`find_servers`](Self::find_servers).
    ///
    /// # Errors
    /// Returns an error if the connect string is invalid.
    pub fn servers(&self) -> Result<Vec<Server>, AddressError> {
        match address::parse(&self.servers)?.0 {
            Source::Listed(servers) => Ok(servers),
            Source::Srv(_) => Ok(Vec::new()),
        }
    }

    /// Returns the servers that the connect string stands for, of which there is at least one. With
    /// `dns-srv://`, this blocks while the system's resolver looks them up.
    ///
    /// # Errors
    /// Returns an error if the connect string is invalid, or its SRV records are not found.
    pub fn find_servers(&self) -> Result<Vec<Server>, AddressError> {
        match address::parse(&self.servers)?.0 {
            Source::Listed(servers) => Ok(servers),
            Source::Srv(name) => srv::look_up_blocking(&name),
        }
    }

    /// Returns the client immediately and connects in the background.
    ///
    /// A `dns-srv://` name is looked up until it has records. Meanwhile,
    /// [`Client::last_connect_error`] has the reason.
    ///
    /// # Errors
    /// Returns an error if the connect string is invalid.
    pub fn start(self) -> Result<Client, AddressError> {
        self.start_with(None)
    }

    /// `found` is the result of the SRV lookup, if that has been made.
    fn start_with(self, found: Option<Vec<Server>>) -> Result<Client, AddressError> {
        let (source, chroot) = address::parse(&self.servers)?;
        let mut servers = match &source {
            Source::Listed(servers) => servers.clone(),
            Source::Srv(_) => found.clone().unwrap_or_default(),
        };
        if let Some(last) = &self.followed {
            last.add_to(&mut servers);
        }

        let settings = Settings {
            servers: servers.len(),
            timeout_ms: i32::try_from(self.session_timeout.as_millis()).unwrap_or(i32::MAX),
            // The client enforces the limit with a semaphore, so that callers wait instead of
            // failing.
            requests_max: usize::MAX,
            connect_timeout_ms: i64::try_from(self.connect_timeout.as_millis()).unwrap_or(i64::MAX),
            may_be_read_only: self.allow_read_only,
            limits: Limits::new(self.response_bytes_max, self.response_bytes_max),
        };

        let runtime = self.chosen_runtime();
        let now_ms = i64::try_from(runtime.now().as_millis()).unwrap_or(i64::MAX);
        let mut session = Session::new(settings, runtime.random(), now_ms);
        session.adapt_to_old_servers();
        for (scheme, credentials) in &self.credentials {
            session.authenticate(now_ms, scheme, credentials);
        }
        if self.security.has_sasl() {
            session.require_sasl();
        }

        let shared =
            Shared::new(runtime, (servers, chroot), session, self.requests_max, self.security);
        let shared = Arc::new(shared);
        shared.runtime.spawn(Box::pin(Driver::new(shared.clone())));

        let client = Client::new(shared);
        if let Source::Srv(name) = source {
            srv::follow(&client, name, found);
        }
        if let Some(last) = self.followed {
            client.runtime().spawn(Box::pin(tracker::run(client.unowned(), last)));
        }
        Ok(client)
    }

    fn chosen_runtime(&self) -> Arc<dyn Runtime> {
        let tokio = || Arc::new(Tokio::new(self.security.dns.keeps_address_order)) as _;
        self.runtime.clone().unwrap_or_else(tokio)
    }

    /// Looks up the servers of a `dns-srv://` name, within the connect timeout.
    async fn look_up_srv(&self) -> Result<Option<Vec<Server>>, AddressError> {
        let (Source::Srv(name), _) = address::parse(&self.servers)? else { return Ok(None) };
        let timeout = self.chosen_runtime().sleep(self.connect_timeout);

        tokio::select! {
            biased;
            found = srv::look_up(&name) => found.map(Some),
            () = timeout => Err(srv::lookup_error(&name, &"timed out")),
        }
    }

    async fn connect(self) -> Result<Client, ConnectError> {
        let servers = self.servers.clone();
        let timeout = self.connect_timeout;
        let found = self.look_up_srv().await?;
        let client = self.start_with(found)?;

        match client.wait_until_connected(timeout).await {
            Ok(()) => Ok(client),
            Err(RequestError::SessionOver(end)) => Err(match client.last_connect_error() {
                Some(cause) if end == SessionEnd::AuthFailed => ConnectError::Sasl { cause },
                _ => end.into(),
            }),
            Err(_) => Err(ConnectError::Unreachable {
                servers,
                patience: timeout,
                trouble: client.last_connect_error(),
            }),
        }
    }
}

impl IntoFuture for ClientBuilder {
    type Output = Result<Client, ConnectError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.connect())
    }
}
