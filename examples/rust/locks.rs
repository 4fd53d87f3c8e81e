//! Works while holding a lock.

use anyhow::Result;
use rookeeper_recipes::{Mutex, Sessions};

use crate::terminal::wait_for_enter;

pub async fn run(sessions: &Sessions) -> Result<()> {
    let guard = Mutex::new(sessions, "/locks/report").acquire().await?;
    guard.run(write_report()).await?;
    guard.release().await?;

    println!("released the lock");
    Ok(())
}

async fn write_report() {
    println!("holding the lock");
    wait_for_enter().await;
}
