use rookeeper_recipes::{Counter, Error, IdAllocator, Sessions};

/// Numbers that no other program gets, a thousand for one request.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let ids = IdAllocator::new(Counter::long(&sessions, "/counters/ids"), 1000);
    assert_ne!(ids.next().await?, ids.next().await?);
    Ok(())
}
