use rookeeper_recipes::{Error, MultiLock, Mutex, Sessions};

/// Locks two accounts together, as a transfer between them would.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let accounts = ["/locks/alice", "/locks/bob"].map(|path| Mutex::new(&sessions, path));
    let held = MultiLock::new(&accounts).acquire().await?;
    held.run(async { println!("transferring") }).await?;
    held.release().await
}
