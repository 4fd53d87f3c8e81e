//! The options that select clients.

use std::net::SocketAddr;

use command::{CommandError, CommandResult, eprint_line};
use ops::close_session;
use ops::members::Members;
use ops::sessions::{SessionRow, TraceFilter, find_owner, parse_session_id};
use rookeeper_client::{Client, SessionId};
use tree::IpRange;

use crate::common::connection::ConnectionOptions;
use crate::common::session::{explain_session_error, open_session, parse_path};

const DESCRIPTION_CHARS_MAX: usize = 200;

// A doc comment would replace the help of the subcommands.
#[derive(clap::Args)]
pub(super) struct ClientFilter {
    /// Only clients at this address: IP, IP/BITS or IP:PORT.
    #[arg(long, value_parser = parse_address)]
    address: Option<Address>,

    /// Only clients with an identity that contains this text, such as digest:alice.
    #[arg(long, value_name = "TEXT")]
    identity: Option<String>,

    /// Only the sessions of the member with this id.
    #[arg(long, value_name = "ID")]
    pub(super) member: Option<i64>,

    /// Only this session, with its ephemeral znodes and watches.
    #[arg(long, value_parser = parse_session_id, allow_negative_numbers = true)]
    id: Option<SessionId>,

    /// Only the session that owns this ephemeral znode, or holds the lock at this path.
    #[arg(long, value_name = "PATH", value_parser = parse_path, conflicts_with = "id")]
    pub(super) owner_of: Option<String>,
}

#[derive(Clone)]
enum Address {
    /// With the text that it was parsed from.
    Range(IpRange, String),
    Socket(SocketAddr),
}

impl ClientFilter {
    /// The session that `--id` or `--owner-of` names.
    pub(super) async fn find_session(
        &self,
        connection: &ConnectionOptions,
    ) -> CommandResult<Option<SessionId>> {
        let Some(path) = &self.owner_of else { return Ok(self.id) };
        let client = open_session(connection).await?;
        let found = find_owner(&client, path).await;
        let found = found.map_err(|error| explain_session_error(&client, error));
        let description = match &found {
            Ok((_, owned)) => read_description(&client, owned).await,
            Err(_) => None,
        };
        close_session(&client).await;

        let (owner, owned) = found?;
        if owned != *path {
            eprint_line(&format!("rookeeper: showing the owner of the first child, {owned}"));
        }
        if let Some(description) = description {
            eprint_line(&format!("rookeeper: the holder describes itself as {description:?}"));
        }
        Ok(Some(owner))
    }

    /// Fails if `--member` would match nothing because there is no such member.
    pub(super) fn check_member(&self, members: &Members) -> CommandResult {
        match self.member.filter(|id| members.is_complete && !members.contains(*id)) {
            Some(id) => Err(CommandError::new(format!("the ensemble has no member {id}"))),
            None => Ok(()),
        }
    }

    /// The filter with which servers select the same clients. `only` is the session that was found.
    pub(super) fn to_trace_filter(&self, only: Option<SessionId>) -> TraceFilter {
        let (network, port) = match &self.address {
            Some(Address::Range(_, text)) => (text.clone(), 0),
            Some(Address::Socket(socket)) => (socket.ip().to_string(), socket.port().into()),
            None => Default::default(),
        };

        let session = only.unwrap_or(SessionId::NONE);
        let identity = self.identity.clone().unwrap_or_default();
        TraceFilter { session, network, port, identity, ..TraceFilter::default() }
    }

    pub(super) fn matches(&self, row: &SessionRow) -> bool {
        let has_identity = |text| row.identities.iter().flatten().any(|it| it.contains(text));
        let has_address = |address: &Address| match address {
            Address::Range(range, _) => row.ip.is_some_and(|ip| range.contains(&ip.to_string())),
            Address::Socket(socket) => row.address == Some(socket.to_string()),
        };
        self.address.as_ref().is_none_or(has_address)
            && self.identity.as_deref().is_none_or(has_identity)
            && self.member.is_none_or(|member| row.member == Some(member))
    }
}

/// The text in a holder's znode, where recipes put a host name or an id. An ACL may hide it, and a
/// request to release the lock replaces it.
async fn read_description(client: &Client, path: &str) -> Option<String> {
    let node = client.get(path).await.ok()?;
    let text = str::from_utf8(&node.data).ok().filter(|it| !matches!(*it, "" | "__REVOKE__"))?;
    Some(text.chars().take(DESCRIPTION_CHARS_MAX).collect())
}

fn parse_address(text: &str) -> Result<Address, &'static str> {
    let range = || IpRange::parse(text).map(|range| Address::Range(range, text.into()));
    let address = text.parse().ok().map(Address::Socket).or_else(range);
    address.ok_or("expected an IP address, such as 10.0.0.7, 10.0.0.0/24 or 10.0.0.7:51234")
}
