//! The options that filter and sort sessions.

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use command::{CommandError, CommandResult, eprint_line};
use ops::close_session;
use ops::members::Members;
use ops::sessions::{Order, SessionRow, Survey, find_owner, parse_session_id};
use rookeeper_client::{Client, SessionId};
use tree::IpRange;

use crate::common::connection::ConnectionOptions;
use crate::common::session::{explain_session_error, open_session, parse_path};

const DESCRIPTION_CHARS_MAX: usize = 200;

// A doc comment would replace the help of the subcommands.
#[derive(clap::Args)]
pub(super) struct Selection {
    /// The order; the highest figure comes first.
    #[arg(long, value_name = "KEY", default_value = "requests")]
    #[arg(value_parser = PossibleValuesParser::new(Order::ALL.map(|it| it.name)).try_map(|it| Order::parse(&it)))]
    pub(super) sort: Order,

    /// Print only the first N sessions.
    #[arg(long, value_name = "N")]
    pub(super) limit: Option<NonZeroUsize>,

    /// Only clients at this address: IP, IP/BITS or IP:PORT.
    #[arg(long, value_parser = parse_address)]
    address: Option<Address>,

    /// Only clients with an identity that contains this text, such as digest:alice.
    #[arg(long, value_name = "TEXT")]
    identity: Option<String>,

    /// Only the sessions of the member with this id.
    #[arg(long, value_name = "ID")]
    member: Option<i64>,

    /// Only this session, with its ephemeral znodes and watches.
    #[arg(long, value_parser = parse_session_id, allow_negative_numbers = true)]
    id: Option<SessionId>,

    /// Only the session that owns this ephemeral znode, or holds the lock at this path.
    #[arg(long, value_name = "PATH", value_parser = parse_path, conflicts_with = "id")]
    owner_of: Option<String>,

    /// The time over which rates are measured.
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = parse_interval)]
    pub(super) interval: Duration,
}

#[derive(Clone)]
enum Address {
    Range(IpRange),
    Socket(SocketAddr),
}

impl Selection {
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

    /// Filters, sorts and shortens the sessions. Returns the number that matched.
    pub(super) fn apply(
        &self,
        survey: &mut Survey,
        only: Option<SessionId>,
    ) -> CommandResult<usize> {
        let rows = &mut survey.sessions;
        if let Some(id) = only.filter(|_| rows.is_empty()) {
            if survey.problems.is_empty() {
                return Err(CommandError::new(format!("session {id} does not exist")));
            }
            // Its znode has shown that it exists.
            rows.extend(self.owner_of.is_some().then(|| SessionRow::unknown(id)));
        }

        rows.retain(|row| self.matches(row));
        self.sort.sort(rows);

        let total = rows.len();
        rows.truncate(self.limit.map_or(total, NonZeroUsize::get));
        Ok(total)
    }

    fn matches(&self, row: &SessionRow) -> bool {
        let has_identity = |text| row.identities.iter().flatten().any(|it| it.contains(text));
        let has_address = |address: &Address| match address {
            Address::Range(range) => row.ip.is_some_and(|ip| range.contains(&ip.to_string())),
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
    let range = || IpRange::parse(text).map(Address::Range);
    let address = text.parse().ok().map(Address::Socket).or_else(range);
    address.ok_or("expected an IP address, such as 10.0.0.7, 10.0.0.0/24 or 10.0.0.7:51234")
}

fn parse_interval(text: &str) -> Result<Duration, &'static str> {
    let interval = crate::common::duration::parse(text)?;
    let is_valid = (Duration::from_millis(100)..=Duration::from_secs(3600)).contains(&interval);
    is_valid.then_some(interval).ok_or("expected seconds from 0.1 to 3600")
}
