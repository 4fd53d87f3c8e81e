//! Announces a server, or follows which servers are online.

use anyhow::Result;
use rookeeper_recipes::{Cache, PersistentNode, Sessions};

use crate::terminal::wait_for_enter;

pub async fn register(sessions: &Sessions, name: &str) -> Result<()> {
    let node = PersistentNode::new(sessions, &format!("/servers/{name}"), b"");
    node.created().await?;

    wait_for_enter().await;
    Ok(())
}

pub async fn follow(sessions: &Sessions) -> Result<()> {
    let servers = Cache::children(sessions, "/servers");
    let mut changes = servers.changes();
    while changes.next().await.is_some() {
        let entries = servers.entries();
        let names = entries.iter().filter_map(|entry| entry.path.strip_prefix("/servers/"));
        println!("online: [{}]", names.collect::<Vec<_>>().join(", "));
    }
    Ok(())
}
