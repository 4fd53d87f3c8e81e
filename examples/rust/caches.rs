//! Keeps the prices in memory, and looks up each product that is typed.

use anyhow::Result;
use rookeeper_recipes::{Cache, Sessions};

use crate::terminal::read_line;

pub async fn run(sessions: &Sessions) -> Result<()> {
    let prices = Cache::tree(sessions, "/shop/prices");
    prices.wait_until_complete().await?;

    println!("Type a product.");
    while let Some(product) = read_line().await {
        match prices.get(&format!("/shop/prices/{product}")) {
            Some(price) => println!("{product}: {}", String::from_utf8_lossy(&price.data)),
            None => println!("{product}: unknown"),
        }
    }
    Ok(())
}
