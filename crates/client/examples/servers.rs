//! Tracks a changing set of servers with ephemeral znodes.
//!
//! Run with `cargo run --example servers localhost:2181`.

use std::error::Error;

use rookeeper_client::{Client, CreateError};
use tokio::sync::mpsc::{Receiver, Sender, channel};

const SERVERS: &str = "/servers";

/// Registers `address` for the lifetime of the returned client's session.
async fn register(servers: &str, address: &str) -> Result<Client, Box<dyn Error + Send + Sync>> {
    let client = Client::connect(servers).await?;
    let path = format!("{SERVERS}/server-");
    client.create(&path, address.as_bytes()).ephemeral().sequential().protected().await?;
    Ok(client)
}

/// Sends the list of registered addresses, now and after each change.
async fn follow(
    client: Client,
    updates: Sender<Vec<String>>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    loop {
        let (children, mut change) = client.children_and_watch(SERVERS).await?;
        let mut addresses = Vec::new();
        for name in children.names {
            // The znode may have been deleted since the listing.
            if let Ok(node) = client.get(&format!("{SERVERS}/{name}")).await {
                addresses.push(String::from_utf8_lossy(&node.data).into_owned());
            }
        }
        addresses.sort();
        if updates.send(addresses).await.is_err() {
            return Ok(());
        }
        change.next().await.ok_or("the session has ended")?;
    }
}

/// Waits until exactly `count` servers are registered.
async fn wait_for(count: usize, states: &mut Receiver<Vec<String>>) -> Vec<String> {
    while let Some(addresses) = states.recv().await {
        println!("servers: {addresses:?}");
        if addresses.len() == count {
            return addresses;
        }
    }
    Vec::new()
}

/// Runs the example against `servers` and returns the addresses that were registered.
pub async fn run(servers: &str) -> Result<Vec<String>, Box<dyn Error + Send + Sync>> {
    let client = Client::connect(servers).await?;
    match client.create(SERVERS, b"").await {
        Ok(_) | Err(CreateError::NodeExists) => {}
        Err(error) => return Err(error.into()),
    }
    let (updates, mut states) = channel(8);
    let following = tokio::spawn(follow(client, updates));
    let mut up = Vec::new();
    for number in 1..=3 {
        up.push(register(servers, &format!("10.0.0.{number}:80")).await?);
    }
    let all = wait_for(up.len(), &mut states).await;
    for server in up {
        server.close().await;
    }
    wait_for(0, &mut states).await;
    following.abort();
    Ok(all)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "localhost:2181".into());
    run(&servers).await.map(drop)
}
