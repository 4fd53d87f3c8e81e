use rookeeper_recipes::{DoubleBarrier, Error, Sessions};

/// Two participants start together and leave when both have finished.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let race = DoubleBarrier::new(&sessions, "/race", 2);
    let runner = async |name| {
        let inside = race.enter(name).await?;
        println!("{name} runs");
        inside.leave().await
    };
    let (one, other) = tokio::join!(runner("hare"), runner("tortoise"));
    one.and(other)
}
