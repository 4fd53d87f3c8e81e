//! Implements a distributed lock with the plain client.
//!
//! Each contender creates an ephemeral sequential znode. The lowest sequence number holds the lock.
//! Every other contender watches its predecessor, so a release wakes only one waiter.
//!
//! Run with `cargo run --example lock localhost:2181`.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rookeeper_client::{Client, CreateError};

const LOCK: &str = "/lock";

/// Waits for the lock and returns the path of the lock znode.
async fn acquire(client: &Client) -> Result<String, Box<dyn Error + Send + Sync>> {
    // A protected create makes exactly one znode, even if the connection is lost meanwhile.
    let path = format!("{LOCK}/n-");
    let mine = client.create(&path, b"").ephemeral().sequential().protected().await?.path;
    let number = |name: &str| name.rsplit('-').next().unwrap_or_default().to_owned();
    loop {
        let mut names = client.children(LOCK).await?.names;
        names.sort_by_key(|name| number(name));
        let before = names.iter().take_while(|name| number(name) < number(&mine)).last();
        let Some(before) = before else { return Ok(mine) };
        let (exists, mut gone) = client.exists_and_watch(&format!("{LOCK}/{before}")).await?;
        if exists.is_some() {
            gone.next().await.ok_or("the session has ended")?;
        }
    }
}

/// Runs the example against `servers` and returns the number of lock acquisitions.
pub async fn run(servers: &str) -> Result<usize, Box<dyn Error + Send + Sync>> {
    let client = Client::connect(servers).await?;
    match client.create(LOCK, b"").await {
        Ok(_) | Err(CreateError::NodeExists) => {}
        Err(error) => return Err(error.into()),
    }
    // `inside` counts concurrent holders, which checks mutual exclusion.
    let (inside, turns) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let mut workers = Vec::new();
    for worker in 0..5 {
        let (client, inside, turns) =
            (Client::connect(servers).await?, inside.clone(), turns.clone());
        workers.push(tokio::spawn(async move {
            for _ in 0..4 {
                let held = acquire(&client).await?;
                assert_eq!(inside.fetch_add(1, Ordering::SeqCst), 0, "two workers hold the lock");
                println!("worker {worker} has the lock: {held}");
                tokio::task::yield_now().await;
                inside.fetch_sub(1, Ordering::SeqCst);
                turns.fetch_add(1, Ordering::SeqCst);
                client.delete(&held).await?;
            }
            Ok::<(), Box<dyn Error + Send + Sync>>(())
        }));
    }
    for worker in workers {
        worker.await??;
    }
    Ok(turns.load(Ordering::SeqCst))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "localhost:2181".into());
    println!("{} turns", run(&servers).await?);
    Ok(())
}
