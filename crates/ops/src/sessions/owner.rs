//! Finds the session behind a path.

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, SessionId};

use crate::PathContext;

/// The digits at the end of a sequential znode's name.
const SEQUENCE_DIGITS: usize = 10;

/// Returns the owner of an ephemeral znode, and the znode's path. For the parent znode of a lock or
/// an election, that is its first sequential child.
pub async fn find_owner(client: &Client, path: &str) -> CommandResult<(SessionId, String)> {
    let owner_of = async |path: &str| {
        let stat = client.exists(path).await.for_path(path)?;
        CommandResult::Ok(stat.map(|stat| SessionId(stat.ephemeral_owner)))
    };

    let missing = || CommandError::new(format!("{path}: the znode does not exist"));
    let owner = owner_of(path).await?.ok_or_else(missing)?;
    if owner != SessionId::NONE {
        return Ok((owner, path.to_owned()));
    }

    let mut names = client.children(path).await.for_path(path)?.names;
    names.retain(|name| sequence_number(name).is_some());
    names.sort_by_cached_key(|name| sequence_number(name));
    for name in names {
        let child = format!("{}/{name}", path.trim_end_matches('/'));
        match owner_of(&child).await? {
            // The holder has just released the lock.
            None => {}
            Some(SessionId::NONE) => break,
            Some(owner) => return Ok((owner, child)),
        }
    }

    Err(CommandError::new(format!("{path} is not ephemeral, and is not a lock with a holder")))
}

/// The counter at the end of a sequential znode's name.
pub fn sequence_number(name: &str) -> Option<u32> {
    name.get(name.len().checked_sub(SEQUENCE_DIGITS)?..)?.parse().ok()
}
