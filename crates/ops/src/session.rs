//! Opens and closes sessions.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use rookeeper_client::{Client, ClientBuilder, Sasl, Security, Server, Tokio};

use crate::local::{LocalMember, LocalRuntime};

/// How long to wait for a session to close. The session expires otherwise.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The settings of every session of a command or console.
#[derive(Clone, Debug, Default)]
pub struct ClientSettings {
    /// TLS and SASL.
    pub security: Security,
    /// The credentials to send.
    pub auth: Option<Credentials>,
    /// What a user of the console has signed in with, in addition.
    pub login: Login,
    /// The size limit of a reply (`jute.maxbuffer`), if it is not the library's default.
    pub reply_bytes_max: Option<u32>,
    /// The member that is reached as a local operator, without TLS and SASL.
    pub local: Option<LocalMember>,
}

impl ClientSettings {
    /// The local member, if `servers` names it and no other.
    #[must_use]
    pub fn local_member(&self, servers: &[Server]) -> Option<&LocalMember> {
        self.local.as_ref().filter(|it| std::slice::from_ref(&it.address) == servers)
    }

    /// Prepares a session with `servers`.
    pub fn connect_to(&self, servers: &str) -> ClientBuilder {
        let connect = Client::connect(servers);
        let mut connect = match self.local_member(&connect.servers().unwrap_or_default()) {
            Some(member) => {
                connect.runtime(Arc::new(LocalRuntime(member.clone(), Tokio::default())))
            }
            None => connect.security(self.security.clone()),
        };

        if let Some(Credentials { scheme, id }) = &self.auth {
            connect = connect.credentials(scheme, id.as_bytes());
        }
        let connect = self.login.apply(connect);

        match self.reply_bytes_max {
            Some(bytes) => connect.response_bytes_max(bytes),
            None => connect,
        }
    }
}

/// What a user has signed in with.
#[derive(Clone, Debug, Default)]
pub enum Login {
    /// Nothing.
    #[default]
    Anonymous,
    /// Credentials for an auth packet.
    Auth(Credentials),
    /// A SASL login, which replaces any other.
    Sasl(Sasl),
}

impl Login {
    /// Adds this login to a session.
    pub fn apply(&self, connect: ClientBuilder) -> ClientBuilder {
        match self {
            Login::Anonymous => connect,
            Login::Auth(Credentials { scheme, id }) => connect.credentials(scheme, id.as_bytes()),
            Login::Sasl(sasl) => connect.sasl(sasl.clone()),
        }
    }
}

/// The value of `--auth`.
#[derive(Clone)]
pub struct Credentials {
    /// The authentication scheme, such as `digest`.
    pub scheme: String,
    /// What the scheme takes, such as `user:password`.
    pub id: String,
}

impl FromStr for Credentials {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once(':');
        let (scheme, id) = parts.ok_or("expected SCHEME:ID, such as digest:user:password")?;
        Ok(Credentials { scheme: scheme.to_owned(), id: id.to_owned() })
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("scheme", &self.scheme).finish_non_exhaustive()
    }
}

/// Closes a session, and waits up to [`CLOSE_TIMEOUT`].
pub async fn close_session(client: &Client) {
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, client.close()).await;
}
