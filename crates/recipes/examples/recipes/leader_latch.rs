use rookeeper_recipes::{Error, LeaderLatch, Role, Sessions};

/// Waits for leadership. Leader-only work must stop whenever the role is not `Leading`.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let latch = LeaderLatch::new(&sessions, "/reports/leader", "worker-7");
    let mut roles = latch.roles();
    while let Some(role) = roles.next().await {
        match role? {
            Role::Leading(fencing_token) => {
                println!("leading with fencing token {fencing_token}");
                break;
            }
            Role::Suspended(_) | Role::Following => println!("not leading"),
        }
    }
    Ok(())
}
