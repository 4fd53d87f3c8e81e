use rookeeper_recipes::{Error, Semaphore, Sessions};

/// Allows at most two concurrent downloads.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let downloads = Semaphore::new(&sessions, "/downloads", 2);
    let (one, other) = (downloads.acquire().await?, downloads.acquire().await?);
    assert!(downloads.try_acquire().await?.is_none());
    one.release().await?;
    other.release().await
}
