//! Registers an instance of a service, or picks one that accepts requests.

use anyhow::Result;
use rookeeper_recipes::{OUT_OF_SERVICE, ServiceInstance, Services, Sessions, Strategy};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn register(sessions: &Sessions, host: &str) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let instance = ServiceInstance::new("orders", host, host, 8080).with_metadata(&[]);
    let mut registration = retry(sessions, || services.register(instance.clone())).await?;
    println!("up");
    wait_for_enter().await;

    registration.update(|instance| instance.with_status(OUT_OF_SERVICE)).await?;
    println!("out of service");
    wait_for_enter().await;

    Ok(registration.unregister().await?)
}

pub async fn pick(sessions: &Sessions) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let orders = retry(sessions, || services.provider("orders", Strategy::RoundRobin)).await?;
    match orders.pick() {
        Some(instance) => println!("calling {}", instance.uri()),
        None => println!("no instance is up"),
    }
    Ok(())
}
