//! Opens and closes sessions.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use rookeeper_client::{Client, ClientBuilder, Security};

/// How long to wait for a session to close. The session expires otherwise.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The settings of every session of a command or console.
#[derive(Clone, Debug, Default)]
pub struct ClientSettings {
    /// TLS and SASL.
    pub security: Security,
    /// The credentials to send.
    pub auth: Option<Credentials>,
    /// The size limit of a reply (`jute.maxbuffer`), if it is not the library's default.
    pub reply_bytes_max: Option<u32>,
}

impl ClientSettings {
    /// Prepares a session with `servers`.
    pub fn connect_to(&self, servers: &str) -> ClientBuilder {
        let mut connect = Client::connect(servers).security(self.security.clone());
        if let Some(Credentials { scheme, id }) = &self.auth {
            connect = connect.credentials(scheme, id.as_bytes());
        }
        match self.reply_bytes_max {
            Some(bytes) => connect.response_bytes_max(bytes),
            None => connect,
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
