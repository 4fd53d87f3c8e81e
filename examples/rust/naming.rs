//! Binds a name to an address, resolves it, or draws a unique number.

use anyhow::{Context, Result};
use rookeeper_recipes::{Names, Sessions, Target};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn bind(sessions: &Sessions, address: &str) -> Result<()> {
    let names = Names::new(sessions, "/names");
    let target = Target::at(&[address]);
    retry(sessions, || names.bind("shop/db", &target)).await?;

    println!("bound");
    wait_for_enter().await;
    Ok(())
}

pub async fn resolve(sessions: &Sessions) -> Result<()> {
    let names = Names::new(sessions, "/names");
    let target = retry(sessions, || names.resolve("shop/db")).await?;
    let target = target.context("shop/db is not bound")?;
    println!("{}", target.addresses.join("\n"));
    Ok(())
}

pub async fn number(sessions: &Sessions) -> Result<()> {
    let names = Names::new(sessions, "/names");
    println!("invoice {}", retry(sessions, || names.next_number("invoices")).await?);
    Ok(())
}
