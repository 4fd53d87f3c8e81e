use rookeeper_recipes::{Error, Sessions, Shards};

/// Processes this worker's share of the partitions: all four if it is the only worker.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let mut mine = Shards::join(&sessions, "/partitions", "worker-7", &["a", "b", "c", "d"]);
    for _ in 0..4 {
        let Some(shard) = mine.next().await else { break };
        let name = shard.name().to_owned();
        shard.run(async { println!("working on {name}") }).await?;
    }
    Ok(())
}
