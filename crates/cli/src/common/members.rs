//! Finds the members for the commands that must also work without a quorum.

use std::time::Duration;

use command::CommandResult;
use ops::members::{Inspector, Members};

use crate::common::connection::ConnectionOptions;

/// Returns the members, and an inspector whose timeout is `timeout` unless `--timeout` is given.
pub(crate) async fn find_members(
    connection: &ConnectionOptions,
    timeout: Duration,
) -> CommandResult<(Inspector, Members)> {
    let mut inspector = connection.inspector(timeout);

    // The health needs no operator, so the client port can stand in for the local socket.
    if let Some(local) = &inspector.settings.local
        && local.connect().await.is_err()
    {
        inspector.settings.local = None;
    }

    // A member that does not serve names no others, but its configuration does.
    let servers = connection.servers()?;
    let mut members = inspector.discover(servers.clone()).await;
    let membership = connection.member.as_ref().and_then(|it| it.membership.as_ref());
    if let Some((id, list)) = membership.filter(|_| !members.is_complete) {
        members = inspector.locate_listed(list, *id, &servers[0]).await;
    }
    Ok((inspector, members))
}
