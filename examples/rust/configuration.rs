//! Publishes a setting, or prints it after each change.

use anyhow::Result;
use rookeeper_recipes::{Configuration, Sessions};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn publish(sessions: &Sessions, size: &str) -> Result<()> {
    let orders = Configuration::new(sessions, "orders", &[]);
    let settings = [("pool.size", Some(size))];
    retry(sessions, || orders.publish("orders", &settings)).await?;

    println!("published");
    wait_for_enter().await;
    Ok(())
}

pub async fn subscribe(sessions: &Sessions) -> Result<()> {
    let mut updates = Configuration::new(sessions, "orders", &[]).follow();
    while let Some(settings) = updates.next().await? {
        if let Some(size) = settings.get("pool.size") {
            println!("pool.size={size}");
        }
    }
    Ok(())
}
