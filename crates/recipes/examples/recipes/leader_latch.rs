use rookeeper_recipes::{Error, LeaderLatch, Role, Sessions};

/// Waits for leadership. Leader-only work must stop whenever the role is not `Leading`.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let mut latch = LeaderLatch::new(&sessions, "/reports/leader", "worker-7");
    while let Some(role) = latch.changed().await {
        match role {
            Role::Leading(_) => break,
            Role::Suspended(_) | Role::Following => println!("not leading"),
        }
    }
    println!("leading");
    Ok(())
}
