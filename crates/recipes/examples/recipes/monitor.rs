use std::time::Duration;

use rookeeper_recipes::{Error, Member, MemberChange, Monitor, Sessions};

/// Monitors a group with 5-second heartbeats, and suspects a member that misses three.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let _member = Member::join(&sessions, "/machines", "machine-7", b"10.0.0.7")
        .heartbeat(Duration::from_secs(5));
    let mut monitor = Monitor::new(&sessions, "/machines", Duration::from_secs(15));
    while let Some(change) = monitor.next().await {
        println!("{change:?}");
        if matches!(change, MemberChange::Joined(..)) {
            break;
        }
    }
    Ok(())
}
