//! Takes part in an election until Enter is pressed.

use anyhow::Result;
use rookeeper_recipes::{LeaderLatch, Sessions};

use crate::terminal::wait_for_enter;

pub async fn run(sessions: &Sessions, name: &str) -> Result<()> {
    tokio::select! {
        outcome = take_part(sessions, name) => outcome,
        () = wait_for_enter() => Ok(()),
    }
}

async fn take_part(sessions: &Sessions, name: &str) -> Result<()> {
    let latch = LeaderLatch::new(sessions, "/master", name);
    let mut roles = latch.roles();
    while let Some(role) = roles.next().await {
        if role?.is_leader() {
            println!("{name} leads");
        } else {
            println!("{name} does not lead");
        }
    }
    Ok(())
}
