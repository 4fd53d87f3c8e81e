//! Reports each line of standard input as a machine's status, or watches all machines.

use std::time::Duration;

use anyhow::Result;
use rookeeper_recipes::{Member, MemberChange, Monitor, Sessions};

use crate::retry::retry;
use crate::terminal::read_line;

pub async fn report(sessions: &Sessions, name: &str) -> Result<()> {
    let machine =
        retry(sessions, || Member::create(sessions, "/machines", name, b"started")).await?;
    let machine = machine.heartbeat(Duration::from_secs(5));
    while let Some(status) = read_line().await {
        machine.set(status.as_bytes());
    }
    Ok(())
}

pub async fn watch(sessions: &Sessions) -> Result<()> {
    let mut monitor = Monitor::new(sessions, "/machines", Duration::from_secs(15));
    while let Some(change) = monitor.next().await {
        match change {
            MemberChange::Joined(name, status) | MemberChange::Updated(name, status) => {
                println!("{name}: {}", String::from_utf8_lossy(&status));
            }
            MemberChange::Left(name) => println!("{name} is down"),
            MemberChange::Suspected(name) => println!("{name} is silent"),
            MemberChange::Recovered(name) => println!("{name} is back"),
        }
    }
    Ok(())
}
