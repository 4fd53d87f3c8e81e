use rookeeper_recipes::{Counter, Error, Sessions};

/// Increments a counter that is shared with other processes.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let orders = Counter::long(&sessions, "/counters/orders");
    let mine = orders.add(1).await?;
    assert!(orders.get().await? >= mine);
    Ok(())
}
