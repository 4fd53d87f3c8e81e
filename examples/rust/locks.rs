//! Works while holding a lock.

use anyhow::Result;
use rookeeper_recipes::{Mutex, Sessions};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn run(sessions: &Sessions) -> Result<()> {
    let lock = Mutex::new(sessions, "/locks/report");
    let attempt = || async {
        let guard = lock.acquire().await?;
        guard.run(write_report()).await.inspect_err(|error| println!("stopped: {error}"))?;
        guard.release().await
    };
    retry(sessions, attempt).await?;

    println!("released the lock");
    Ok(())
}

async fn write_report() {
    println!("holding the lock");
    wait_for_enter().await;
}
