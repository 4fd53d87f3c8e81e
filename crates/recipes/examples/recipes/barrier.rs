use rookeeper_recipes::{Barrier, Error, Sessions};

/// Blocks all waiters while a migration runs.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let migration = Barrier::new(&sessions, "/migration");
    migration.set().await?;
    let (waited, removed) = tokio::join!(migration.wait(), migration.remove());
    waited.and(removed)
}
