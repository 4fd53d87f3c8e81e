//! Lets clients on this machine use the `cluster` commands, for `rookeeper ensemble`.

use std::time::Duration;

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::{Acl, Client, Id, Perms, RequestError, Server, SetAclError};

use super::admin::CONFIG;
use crate::members::Inspector;
use crate::{ClientSettings, Credentials};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SRVR_TIMEOUT: Duration = Duration::from_secs(1);

/// Grants the loopback addresses the right to write `/zookeeper/config`, with the super user's
/// `user:password`. Waits until the ensemble has a quorum. `timeout` is that of the session.
///
/// # Errors
/// If `servers` are invalid, reject a request, or have no quorum within `limit`.
pub async fn allow_local_reconfig(
    servers: &str,
    super_user: &str,
    timeout: Duration,
    limit: Duration,
) -> CommandResult {
    let servers = Client::connect(servers).servers().map_err(CommandError::new)?;
    let auth = Some(Credentials { scheme: "digest".into(), id: super_user.into() });
    let inspector = Inspector::new(&ClientSettings { auth, ..Default::default() }, timeout);

    let granting = async {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let Some(server) = find_serving(&servers).await else { continue };
            let result = inspector.in_session(server, grant).await.map_err(CommandError::new)?;
            if !result.as_ref().is_err_and(RequestError::is_transient) {
                return result.map_err(CommandError::new);
            }
        }
    };

    let late = |_| CommandError::new(format!("no quorum within {} s", limit.as_secs()));
    tokio::time::timeout(limit, granting).await.map_err(late)?
}

/// Uses `srvr`, because a client that is refused during an election backs off.
async fn find_serving(servers: &[Server]) -> Option<&Server> {
    let inspector = Inspector::new(&ClientSettings::default(), SRVR_TIMEOUT);
    let words = servers.iter().map(|server| inspector.srvr(server));
    servers.get(join_all(words).await.iter().position(Result::is_ok)?)
}

async fn grant(client: &Client) -> Result<(), RequestError> {
    let (mut acl, _) = client.acl(CONFIG).await?;
    let [ipv4, ipv6] =
        ["127.0.0.1", "::1"].map(|ip| Acl { perms: Perms::WRITE, id: Id::new("ip", ip) });
    if acl.contains(&ipv4) {
        return Ok(());
    }

    acl.extend([ipv4, ipv6]);
    match client.set_acl(CONFIG, &acl).await {
        // An older Java leader has no IPv6 in ACLs.
        Err(SetAclError::InvalidAcl) => client.set_acl(CONFIG, &acl[..acl.len() - 1]).await?,
        result => result?,
    };
    Ok(())
}
