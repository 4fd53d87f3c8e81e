use std::time::Duration;

use rookeeper_recipes::{Error, Member, Sessions};

/// Joins a group, sends a heartbeat every 5 seconds, and counts the members.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let me = Member::join(&sessions, "/cluster", "machine-7", b"10.0.0.7");
    let me = me.heartbeat(Duration::from_secs(5));
    me.joined().await?;
    println!("{} members", me.members().len());
    Ok(())
}
