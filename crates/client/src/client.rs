//! The `Client` handle: session status, authentication and the common request path.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base::Zxid;
use session::{Input, OversizedReply, Request, Watching};
use wire::{OpCode, PathRequest, Record, path};

use crate::connect::ClientBuilder;
use crate::connect_failure::ConnectFailure;
use crate::error::{AccessError, Refusal, RequestError};
use crate::runtime::Runtime;
use crate::shared::{Response, Shared, unlock_and_wake};
use crate::status::{State, Status, StatusWatch};

/// A handle to a ZooKeeper session.
///
/// Cloning is cheap, and clones share the session. The session is closed when the last clone and
/// the last [`Watch`](crate::Watch) are dropped.
#[derive(Clone)]
#[must_use = "dropping the last handle closes the session"]
pub struct Client(Arc<Handle>);

struct Handle {
    shared: Arc<Shared>,
    /// False for the client's own background task, which must not keep the session open.
    owns_session: bool,
}

impl Drop for Handle {
    fn drop(&mut self) {
        if self.owns_session {
            self.shared.handle_and_wake(Input::Closed);
        }
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("status", &self.status()).finish_non_exhaustive()
    }
}

impl Client {
    /// Returns a builder for a new session. Await it to connect.
    ///
    /// `servers` is a ZooKeeper connect string: `host:port,host:port`, optionally followed by a
    /// chroot path that all other paths are relative to. The default port is 2181.
    ///
    /// `dns-srv://name`, also with an optional chroot, takes the servers from the SRV records of the
    /// name, whatever their priority and weight. It needs Linux, and always uses the system's
    /// resolver. See [`ClientBuilder::srv_refresh_interval`].
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example() -> Result<(), rookeeper_client::ConnectError> {
    /// let client = rookeeper_client::Client::connect("localhost:2181/my/application").await?;
    /// # Ok(()) }
    /// ```
    pub fn connect(servers: &str) -> ClientBuilder {
        ClientBuilder::new(servers)
    }

    pub(crate) fn new(shared: Arc<Shared>) -> Client {
        Client(Arc::new(Handle { shared, owns_session: true }))
    }

    /// Returns a handle that neither keeps the session open nor closes it.
    pub(crate) fn unowned(&self) -> Client {
        Client(Arc::new(Handle { shared: self.0.shared.clone(), owns_session: false }))
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.0.shared
    }

    /// Returns the current status of the session.
    #[must_use]
    pub fn status(&self) -> Status {
        *self.shared().status.borrow()
    }

    /// Returns the session timeout that the server granted, or the requested one until then.
    #[must_use]
    pub fn session_timeout(&self) -> Duration {
        to_duration(self.shared().core().session.timeout_ms())
    }

    /// Returns how long the ensemble keeps the session at least, if it hears nothing more from this
    /// client. Zero means that the session may have expired, or was never granted.
    ///
    /// The result comes from the clock, so it is right even after a pause of this process, when the
    /// [status](Self::status) is still stale. It does not show that a session was closed.
    ///
    /// A member that is cut off from its leader answers pings and reads for some seconds more, and
    /// the result is then too long. A [`sync`](Self::sync) every quarter of the timeout prevents
    /// that for an otherwise idle client.
    #[must_use]
    pub fn time_until_expiry(&self) -> Duration {
        let deadline_ms = self.shared().core().session.deadline_ms();
        to_duration(deadline_ms - self.shared().now_ms())
    }

    /// Returns the chroot of the connect string, or `/` if it has none.
    #[must_use]
    pub fn chroot(&self) -> String {
        self.shared().chroot.to_server("/").into_owned()
    }

    /// Checks that the chroot exists. Without it, every path is absent and none can be created.
    ///
    /// # Errors
    /// Returns [`RequestError::NoChroot`] if it does not exist, or the error of the lookup.
    pub async fn check_chroot(&self) -> Result<(), RequestError> {
        let chroot = self.chroot();
        if chroot == "/" {
            return Ok(());
        }

        match self.exists("/").await {
            Ok(None) => Err(RequestError::NoChroot { chroot }),
            // Only an existing znode has an ACL.
            Ok(Some(_)) | Err(AccessError::NoAuth) => Ok(()),
            Err(AccessError::Failed(failure)) => Err(failure),
        }
    }

    /// Returns the server that failed last and the reason, or `None` while connected.
    #[must_use]
    pub fn last_connect_error(&self) -> Option<String> {
        self.last_connect_failure().map(|failure| failure.message)
    }

    /// Returns [`last_connect_error`](Self::last_connect_error) together with its typed cause.
    #[must_use]
    pub fn last_connect_failure(&self) -> Option<ConnectFailure> {
        let is_connected = matches!(self.status().state, State::Connected | State::ReadOnly);
        self.shared().core().last_connect_failure.clone().filter(|_| !is_connected)
    }

    /// Returns the size limit of a reply in bytes. See
    /// [`ClientBuilder::response_bytes_max`](crate::ClientBuilder::response_bytes_max).
    #[must_use]
    pub fn response_bytes_max(&self) -> u32 {
        self.shared().core().session.limits().frame_bytes_max
    }

    /// Returns and clears the path, size and limit of the last reply that caused
    /// [`RequestError::TooLong`].
    ///
    /// Such a reply also closes the connection, so other requests in flight fail with
    /// [`RequestError::ConnectionLost`].
    #[must_use]
    pub fn take_oversized_reply(&self) -> Option<OversizedReply> {
        let mut reply = self.shared().core().session.take_oversized_reply()?;
        reply.path = reply.path.map(|path| self.shared().chroot.to_client(&path).to_owned());
        Some(reply)
    }

    /// Returns the highest zxid that this session has seen in a reply.
    ///
    /// The session never observes an older state, even after it moves to another server.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.shared().core().session.zxid()
    }

    /// Returns the runtime that provides this client's connections, time, tasks and randomness.
    ///
    /// Code built on the client should use it too, so that it also runs under simulation.
    #[must_use]
    pub fn runtime(&self) -> &Arc<dyn Runtime> {
        &self.shared().runtime
    }

    /// Subscribes to changes of the session status.
    ///
    /// # Examples
    /// ```no_run
    /// # use rookeeper_client::{Client, State};
    /// # async fn example(client: Client) {
    /// let mut status = client.status_watch();
    /// while let Some(status) = status.changed().await {
    ///     match status.state {
    ///         State::Suspended => println!("disconnected: pause exclusive work"),
    ///         State::Lost | State::Expired => println!("locks may have been lost"),
    ///         state => println!("{state:?}"),
    ///     }
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn status_watch(&self) -> StatusWatch {
        StatusWatch::new(self.shared().status.subscribe())
    }

    /// Closes the session for all clones and waits for the server to confirm.
    ///
    /// The session's ephemeral znodes are then deleted. If the client is disconnected, it does not
    /// notify a server, and they remain until the session expires.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) {
    /// client.close().await;
    /// # }
    /// ```
    pub async fn close(&self) {
        self.shared().handle_and_wake(Input::Closed);
        self.status_watch().wait_for(|status| status.state.is_terminal()).await;
    }

    /// Gives up a session in [`State::Lost`], which then ends as [`State::Expired`]. Returns
    /// `false`, and does nothing, in any other state.
    ///
    /// A server that has lost its data refuses every client that has seen a newer zxid, and never
    /// reports the session as expired. The `Sessions` of `rookeeper-recipes` detect that case.
    pub fn abandon(&self) -> bool {
        let mut core = self.shared().core();
        let was_lost = core.session.abandon();
        unlock_and_wake(core);
        was_lost
    }

    /// Adds credentials to the session, like `addAuthInfo` in the Java client.
    ///
    /// They apply to all later requests and are sent again after each reconnect. If the server
    /// rejects them, the session ends in [`State::AuthFailed`].
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: rookeeper_client::Client) {
    /// client.authenticate("digest", b"user:password");
    /// # }
    /// ```
    pub fn authenticate(&self, scheme: &str, credentials: &[u8]) {
        let now_ms = self.shared().now_ms();
        let mut core = self.shared().core();
        core.session.authenticate(now_ms, scheme, credentials);
        unlock_and_wake(core);
    }

    /// Waits for the first reply from a server.
    pub(crate) async fn wait_until_connected(&self, timeout: Duration) -> Result<(), RequestError> {
        let start = self.shared().runtime.now();
        loop {
            // Any request would do.
            match self
                .call::<RequestError>(OpCode::Sync, encode(&PathRequest { path: "/".into() }))
                .await
            {
                Err(RequestError::ConnectionLost)
                    if self.shared().runtime.now() - start < timeout => {}
                Err(RequestError::ConnectionLost) => return Err(RequestError::Unreachable),
                Err(failure @ (RequestError::Unreachable | RequestError::SessionOver(_))) => {
                    return Err(failure);
                }
                Ok(_) | Err(_) => return Ok(()),
            }
        }
    }

    /// Validates `path` and prepends the chroot.
    pub(crate) fn server_path<'p>(&self, path: &'p str) -> Result<Cow<'p, str>, RequestError> {
        let invalid = |reason| RequestError::InvalidPath { path: path.to_owned(), reason };
        path::validate(path).map_err(invalid)?;
        Ok(self.shared().chroot.to_server(path))
    }

    /// Sends a request that sets no watch, and waits for the response.
    pub(crate) async fn call<E: From<RequestError> + From<Refusal>>(
        &self,
        op: OpCode,
        body: Vec<u8>,
    ) -> Result<Response, E> {
        let request = Request { op, body, watching: Watching::Unchanged };
        let response = self.shared().request(request, None).await?;
        check_status(response)
    }
}

/// Converts milliseconds to a duration. A negative number becomes zero.
fn to_duration(time_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(time_ms).unwrap_or(0))
}

/// Turns a response with an error code into an error.
pub(crate) fn check_status<E: From<Refusal>>(response: Response) -> Result<Response, E> {
    if response.err == 0 { Ok(response) } else { Err(Refusal(response.err).into()) }
}

/// Returns an empty request body, in which a small request fits without reallocation.
pub(crate) fn new_body() -> Vec<u8> {
    const BODY_BYTES: usize = 256;
    Vec::with_capacity(BODY_BYTES)
}

/// Encodes a record as a request body.
pub(crate) fn encode<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut body = new_body();
    record.write(&mut body);
    body
}
