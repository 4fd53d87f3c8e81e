//! Publishes a setting and watches it from another session.
//!
//! Run with `cargo run --example configuration localhost:2181`.

use std::error::Error;

use rookeeper_client::{Client, CreateError};

const SETTINGS: &str = "/settings";

/// Prints each observed value of the setting until it equals `last`.
async fn follow(client: Client, last: &str) -> Result<Vec<String>, Box<dyn Error + Send + Sync>> {
    let mut seen = Vec::new();
    loop {
        // The read and the watch are atomic, so no later change is missed.
        let (settings, mut change) = client.get_and_watch(SETTINGS).await?;
        let text = String::from_utf8_lossy(&settings.data).into_owned();
        println!("version {}: {text}", settings.stat.version);
        seen.push(text);
        if seen.last().is_some_and(|text| text == last) {
            return Ok(seen);
        }
        // Intermediate values may be skipped, but the latest one is always read.
        change.next().await.ok_or("the session has ended")?;
    }
}

/// Runs the example against `servers` and returns the observed values.
pub async fn run(servers: &str) -> Result<Vec<String>, Box<dyn Error + Send + Sync>> {
    let publisher = Client::connect(servers).await?;
    match publisher.create(SETTINGS, b"colour=blue").await {
        Ok(_) | Err(CreateError::NodeExists) => {}
        Err(error) => return Err(error.into()),
    }
    let subscriber = Client::connect(servers).await?;
    let following = tokio::spawn(follow(subscriber, "colour=red"));
    for colour in ["green", "yellow", "red"] {
        publisher.set(SETTINGS, format!("colour={colour}").as_bytes()).await?;
    }
    following.await?
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "localhost:2181".into());
    run(&servers).await.map(drop)
}
