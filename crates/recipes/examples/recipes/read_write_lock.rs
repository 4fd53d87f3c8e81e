use rookeeper_recipes::{Error, ReadWriteLock, Sessions};

/// Downgrades a write lock to a read lock, with no other writer in between.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let catalogue = ReadWriteLock::new(&sessions, "/locks/catalogue");
    let writing = catalogue.write().await?;
    assert!(catalogue.try_read().await?.is_none());

    let reading = writing.downgrade().await?;
    let another = catalogue.read().await?;
    another.release().await?;
    reading.release().await
}
