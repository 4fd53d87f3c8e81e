use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base::Zxid;
use session::{Input, OversizedReply, Request, Watching};
use wire::{OpCode, PathRequest, Record, path};

use crate::connect::ClientBuilder;
use crate::error::{Refusal, RequestError};
use crate::runtime::Runtime;
use crate::shared::{Response, Shared, unlock_and_wake};
use crate::status::{State, Status, StatusWatch};

/// A session with ZooKeeper. Clones are the same session; it ends with the last of them, and with the last [`Watch`](crate::Watch).
#[derive(Clone)]
pub struct Client(Arc<Handle>);

struct Handle(Arc<Shared>);

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.handle_and_wake(Input::Closed);
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("status", &self.status()).finish_non_exhaustive()
    }
}

impl Client {
    /// A session with one of these servers: `host:port,host:port`, and perhaps the path of the part of the tree that the client is to take for
    /// the whole.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), rookeeper_client::ConnectError> {
    /// let client = rookeeper_client::Client::connect("localhost:2181/my/application").await?;
    /// # Ok(()) }
    /// ```
    pub fn connect(servers: &str) -> ClientBuilder {
        ClientBuilder::new(servers)
    }

    pub(crate) fn new(shared: Arc<Shared>) -> Client {
        Client(Arc::new(Handle(shared)))
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.0.0
    }

    /// How the session stands.
    #[must_use]
    pub fn status(&self) -> Status {
        *self.shared().status.borrow()
    }

    /// While no server serves the session: which was asked last, and why it does not.
    #[must_use]
    pub fn last_connect_error(&self) -> Option<String> {
        let is_connected = matches!(self.status().state, State::Connected | State::ReadOnly);
        self.shared().core().last_connect_error.clone().filter(|_| !is_connected)
    }

    /// The longest response that is taken, in bytes ([`Connect::response_bytes_max`](crate::Connect::response_bytes_max)).
    #[must_use]
    pub fn response_bytes_max(&self) -> u32 {
        self.shared().core().session.limits().frame_bytes_max
    }

    /// Returns and clears the path, size and limit of the last reply that caused
    /// [`Failure::TooLong`]. Such a reply also closes the connection, so other requests in flight
    /// fail with [`Failure::ConnectionLost`].
    #[must_use]
    pub fn take_oversized_reply(&self) -> Option<OversizedReply> {
        let mut reply = self.shared().core().session.take_oversized_reply()?;
        reply.path = reply.path.map(|path| self.shared().chroot.to_client(&path).to_owned());
        Some(reply)
    }

    /// The newest transaction that any answer has shown to this session. It never sees an older state, at whatever server.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.shared().core().session.zxid()
    }

    /// Where this client's connections, time, tasks and chance come from: what is built on it takes them from there as well.
    #[must_use]
    pub fn runtime(&self) -> &Arc<dyn Runtime> {
        &self.shared().runtime
    }

    /// Follows how the session stands.
    ///
    /// ```no_run
    /// # use rookeeper_client::{Client, State};
    /// # async fn example(client: Client) {
    /// let mut status = client.status_watch();
    /// while let Some(status) = status.changed().await {
    ///     match status.state {
    ///         State::Suspended => println!("not served: stop what others must not do at the same time"),
    ///         State::Lost | State::Expired => println!("others may have taken over"),
    ///         state => println!("{state:?}"),
    ///     }
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn status_watch(&self) -> StatusWatch {
        StatusWatch::new(self.shared().status.subscribe())
    }

    /// Ends the session, for all clones, and waits until the server has done so: its ephemeral znodes are gone then. Without a connection at this moment nobody is told, and they go when
    /// the session expires.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) {
    /// client.close().await;
    /// # }
    /// ```
    pub async fn close(&self) {
        self.shared().handle_and_wake(Input::Closed);
        self.status_watch().wait_for(|status| status.state.is_terminal()).await;
    }

    /// Proves to be somebody else as well, to this server and to all later ones. Requests that are made from now on may rely on it. If the server does not believe
    /// it, the session is over ([`State::AuthFailed`]).
    ///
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

    /// Waits for the first answer.
    pub(crate) async fn wait_until_connected(&self, timeout: Duration) -> Result<(), RequestError> {
        let start = self.shared().runtime.now();
        loop {
            // Anything would do.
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

    /// What servers call this path.
    pub(crate) fn server_path<'p>(&self, path: &'p str) -> Result<Cow<'p, str>, RequestError> {
        let invalid = |reason| RequestError::InvalidPath { path: path.to_owned(), reason };
        path::validate(path).map_err(invalid)?;
        Ok(self.shared().chroot.to_server(path))
    }

    /// The answer to a request that leaves no watch.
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

/// The answer, if it is not a refusal.
pub(crate) fn check_status<E: From<Refusal>>(response: Response) -> Result<Response, E> {
    if response.err == 0 { Ok(response) } else { Err(Refusal(response.err).into()) }
}

/// A record as the body of a request.
pub(crate) fn encode<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut body = Vec::new();
    record.write(&mut body);
    body
}
