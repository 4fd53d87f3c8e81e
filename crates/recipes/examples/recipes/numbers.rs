use rookeeper_recipes::{Counter, Error, IdAllocator, Sessions};

/// Allocates unique ids, reserving a thousand at a time.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let ids = IdAllocator::new(Counter::long(&sessions, "/counters/ids"), 1000);
    assert_ne!(ids.next().await?, ids.next().await?);
    Ok(())
}
