use rookeeper_recipes::{Error, Mutex, Sessions, acquire_all};

/// Locks two accounts together, as a transfer between them would.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let accounts = ["/locks/alice", "/locks/bob"].map(|path| Mutex::new(&sessions, path));
    for held in acquire_all(&accounts).await? {
        held.release().await?;
    }
    Ok(())
}
