use rookeeper_recipes::{Error, Queue, Sessions};

/// Passes a message through a queue. If its consumer dies, another consumer receives it.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let letters = Queue::new(&sessions, "/letters");
    letters.put(b"hello").await?;

    let letter = letters.take().await?;
    assert_eq!(letter.items(), [b"hello"]);
    letter.done().await
}
