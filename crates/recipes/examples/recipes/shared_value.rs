use rookeeper_recipes::{Error, SharedValue, Sessions};

/// Appends a word to a value that other processes also update.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let words = SharedValue::new(&sessions, "/words");
    let now = words.update(|now| Some([now.unwrap_or_default(), b"hello "].concat())).await?;
    assert_eq!(words.get().await?, now);
    Ok(())
}
